"""A stub of the API server's access reviews."""

from collections.abc import Mapping
from typing import Any


class AccessReviews:
    """Answers and records access reviews: ``allowed`` has users with their verbs."""

    def __init__(self, *allowed: tuple[str, str], error: Exception | None = None) -> None:
        self._allowed = set(allowed)
        self._error = error
        self.asked: list[Mapping[str, Any]] = []

    async def create(self, body: Mapping[str, Any]) -> dict[str, Any]:
        self.asked.append(body["spec"])
        if self._error:
            raise self._error
        spec = body["spec"]
        return {"status": {"allowed": (spec["user"], spec["resourceAttributes"]["verb"]) in self._allowed}}
