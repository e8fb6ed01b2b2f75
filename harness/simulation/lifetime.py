"""Kills an operator after a given number of side effects, so that tests can check its recovery from each one."""

from typing import Any

import pytest


class KilledError(Exception):
    """The operator dies here."""


class Lifetime:
    """How many effects an operator outlives: it dies as soon as it has done one more. ``left`` None: it lives on."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.left: int | None = None
        self._monkeypatch = monkeypatch

    def counts(self, owner: Any, *names: str) -> None:
        """Have these functions of an object, a class or a module be effects."""
        for name in names:
            self._monkeypatch.setattr(owner, name, self._counted(getattr(owner, name)))

    def _counted(self, effect: Any) -> Any:
        async def call(*args: Any, **kwargs: Any) -> Any:
            done = await effect(*args, **kwargs)
            if self.left is not None:
                self.left -= 1
                if self.left < 0:
                    raise KilledError
            return done

        return call
