"""Keeps Python's garbage collector from going through the imported modules again and again."""

import gc


def freeze_heap() -> None:
    """Collect garbage now, and exclude all surviving objects from later garbage collections.

    Call it only once, before the work begins: a frozen object that is part of a cycle is never freed.
    """
    gc.collect()
    gc.freeze()
