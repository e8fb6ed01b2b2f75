"""Who asked for a rotation or a revocation is recorded by admission, and by nobody else."""

from __future__ import annotations

from typing import Any

from sluice.handlers.users import record_askers

REVOKE, BY = "sluice.dev/revoke", "sluice.dev/revoked-by"


def patched(now: dict[str, str], before: dict[str, str]) -> dict[str, Any]:
    patch: dict[str, Any] = {}
    record_askers({"metadata": {"annotations": now}}, {"metadata": {"annotations": before}}, "ann", patch)
    return dict(patch.get("metadata", {}).get("annotations", {}))


def test_whoever_sets_a_new_value_is_recorded_whatever_they_claim() -> None:
    assert patched({REVOKE: "2", BY: "bob"}, {REVOKE: "1", BY: "bob"}) == {BY: "ann"}


def test_the_record_cannot_be_changed_or_made_up() -> None:
    assert patched({REVOKE: "1", BY: "cem"}, {REVOKE: "1", BY: "bob"}) == {BY: "bob"}
    assert patched({BY: "cem"}, {}) == {BY: None}
