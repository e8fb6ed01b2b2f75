"""Which mutations a function has, and how they are identified."""

from textwrap import dedent

import pytest

from bench.mutants.functions import list_functions
from bench.mutants.mutations import Mutation, mutate_function


def mutate(source: str, module: str = "guards") -> list[Mutation]:
    return list(mutate_function(list_functions(module, dedent(source))[-1], writers={"describe_size"}))


def list_changes(*body: str) -> list[str]:
    source = "async def check(size):\n" + "".join(f"    {line}\n" for line in body)
    return [mutation.describe() for mutation in mutate(source)]


def test_a_guard_has_the_mutations_of_mutmut_and_the_typical_mistakes() -> None:
    assert list_changes("if any(size) < 2:", "    await stop()", "    raise Full") == [
        "if (any(size) < 2){+ and False+}:",
        "if (any(size) < 2){+ or True+}:",
        "if any([-size-]{+None+}) < 2:",
        "if [-any-]{+all+}(size) < 2:",
        "if any(size) [-<-]{+<=+} 2:",
        "if any(size) < [-2-]{+3+}:",
        "[-await stop()-]{+pass+}",
        "[-raise Full-]{+pass+}",
    ]


@pytest.mark.parametrize(
    "body",
    [
        ['"""Check the size."""'],
        ['logger.info("%s", size + 1)'],
        ["if size > 1:", "    self._context.metrics.replace(size)"],
        ['return f"{size + 1} records"'],
        ['return "too " + name(size - 1)'],
        ['return "one record" if size == 1 else "many records"'],
        ['return ", ".join(size[:3])'],
        ["return describe_size(size * 2)"],
        ['unit = "byte" if size == 1 else "bytes"', 'return f"{size} {unit}"'],
        ['return Problem(message=size or "none")'],
        ['size: Literal["big"]'],
    ],
)
def test_messages_and_logging_are_left_out(body: list[str]) -> None:
    assert list_changes(*body) == []


@pytest.mark.parametrize(
    ("body", "change"),
    [
        (['return size == "too big"'], 'return size == "[-too big-]{+TOO BIG+}"'),
        (['return size.get("a key")'], 'return size.get("[-a key-]{+A KEY+}")'),
        (['return size["metadata"]'], 'return size["[-metadata-]{+METADATA+}"]'),
        (['return "it is full" if size else None'], 'return "it is full" if (size){+ and False+} else None'),
        (["more = size + 1", 'logger.info("%s", more)', "return more"], "more = size [-+-]{+-+} 1"),
        (["count = await delete(1)", 'logger.info("%s", count)'], "count = await delete([-1-]{+2+})"),
    ],
)
def test_keys_and_decisions_are_no_messages(body: list[str], change: str) -> None:
    assert change in list_changes(*body)


def test_an_event_can_be_removed_but_its_text_is_left_out() -> None:
    assert list_changes('events.publish(size, "Full")') == ['[-events.publish(size, "Full")-]{+pass+}']


def test_ids_are_distinct_and_survive_a_move_and_other_changes_to_the_function() -> None:
    before = mutate("class Gate:\n  def check(self, a):\n    if a:\n      return max(a, 0, 0)\n")
    after = mutate(
        """
        import os

        class Gate:
            def check(self, a):
                import sys
                if a:
                    import re
                    return max(  # the greatest
                        a,
                        0,
                        0,
                    )
        """,
        module="moved",
    )

    assert len({mutation.id for mutation in before}) == len(before)
    assert [mutation.id for mutation in after] == [mutation.id for mutation in before]
    assert [mutation.lines.start for mutation in after if mutation.kind == "number"] == [11, 12]
