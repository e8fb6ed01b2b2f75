"""The settings that a process needs to draw many histories, quickly and repeatably."""

import gc
import os
import sys


def prepare_process():
    """Start again if the hash seed isn't fixed: the order of sets is part of a history."""
    if os.environ.get("PYTHONHASHSEED") != "0":
        os.execve(sys.executable, sys.orig_argv, os.environ | {"PYTHONHASHSEED": "0"})  # noqa: S606
    gc.freeze()  # what was imported stays, and needn't be searched for garbage again and again
    gc.set_threshold(50_000)
