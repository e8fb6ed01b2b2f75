"""Notices that a later release has written, before its upgrade was rolled back."""

from sluice.plan.group.notices import stored_notices


def test_fields_and_reasons_of_a_later_release_are_passed_over():
    lost = {"reason": "OffsetsLost", "at": "2026-11-24T10:00:00Z", "message": "they have expired", "loss": True}
    body = {"status": {"notices": [lost | {"partitions": 3}, lost | {"reason": "SomethingNew"}]}}
    assert [one.manifest() for one in stored_notices(body)] == [lost]
