"""Noticing that a worker's credentials were renewed: the kubelet changes the files under a running worker."""

import asyncio
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from typing import Final

from sluice.kafka.settings import ConnectionSettings
from sluice.kafka.tokens import TOKEN_FILES
from sluice.worker.errors import BadPlanError

FILES: Final = ("ca.crt", "user.crt", "user.key", "username", "password", *TOKEN_FILES)
_REREAD_SECONDS: Final = 1.0


def read_files(folder: Path) -> dict[str, str]:
    """Contents of the files that exist in ``folder``.

    The files change all at once, possibly during a read. Two reads with the same result are consistent.

    Raises:
        BadPlanError: a file can't be read.
    """
    files, before = _read(folder), None
    while files != before:
        files, before = _read(folder), files
    return files


def _read(folder: Path) -> dict[str, str]:
    files = {}
    for name in FILES:
        try:
            files[name] = (folder / name).read_text()
        except FileNotFoundError:
            continue
        except (OSError, ValueError) as error:
            raise BadPlanError(f"credentials can't be read: {error}") from error
    return files


async def await_renewal(
    read: Callable[[], tuple[ConnectionSettings, ...]], has_other_news: Callable[[], bool] = lambda: False
) -> None:
    """Poll ``read`` until it returns other settings than at first. Unreadable credentials count as unchanged.

    A new token doesn't count: open connections reauthenticate with it. ``has_other_news`` ends the wait too.

    Raises:
        BadPlanError: the credentials can't be read at first.
    """

    def read_without_tokens() -> list[ConnectionSettings]:
        return [replace(settings, tokens=None) for settings in read()]

    shown = read_without_tokens()
    while True:
        await asyncio.sleep(_REREAD_SECONDS)
        try:
            if read_without_tokens() != shown or has_other_news():
                return
        except BadPlanError:
            continue
