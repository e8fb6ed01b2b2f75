"""Pods of workers that have exited."""

from typing import Any


def pod(message: str, finished: str = "2026-01-01T00:00:00Z", exit_code: int = 1) -> dict[str, Any]:
    ended = {"exitCode": exit_code, "message": message, "finishedAt": finished}
    return {"status": {"containerStatuses": [{"name": "worker", "state": {"terminated": ended}}]}}
