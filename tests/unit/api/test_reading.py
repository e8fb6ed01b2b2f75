"""Objects that another release of Sluice has written, or whose CRD is another release's."""

from typing import Any

import pytest
from pydantic import ValidationError

from sluice.api.cluster import MessagingClusterStatus
from sluice.api.objects import KINDS, InvalidSpecError, parse
from sluice.api.reading import read, read_what_is_known
from sluice.api.user import UserSpec

USER = {"clusterRef": {"name": "demo"}}
NODE = {"id": 1, "name": "demo-n-1", "pool": "n", "ready": True, "current": True}


def body(kind: str, spec: dict[str, Any], **metadata: Any) -> dict[str, Any]:
    made = {"name": "a", "namespace": "ns", "uid": "u", "creationTimestamp": "2026-11-23T00:00:00Z", **metadata}
    return {"kind": kind, "metadata": made, "spec": spec}


def test_fields_of_a_later_release_are_named_and_ignored() -> None:
    found, unknown = read(UserSpec, {**USER, "novelty": {"a": 1}, "quotas": {"burst": 1}})
    assert found == UserSpec.model_validate({**USER, "quotas": {}})
    assert set(unknown) == {"novelty", "quotas.burst"}


def test_a_spec_that_lacks_what_is_needed_is_unreadable() -> None:
    with pytest.raises(ValidationError):
        read(UserSpec, {"novelty": 1})


def test_a_replay_is_left_alone_if_a_field_may_say_what_not_to_copy() -> None:
    spec = {**USER, "source": {"topic": "a", "skipSecrets": True}, "target": {"topic": "b"}}
    with pytest.raises(InvalidSpecError, match=r"spec\.source\.skipSecrets: this operator is older than the CRDs"):
        parse(body("ReplayJob", spec))
    assert parse(body("ReplayJob", spec, deletionTimestamp="2026-11-24T00:00:00Z")).spec.source.topic == "a"
    assert parse(body("ReplayJob", spec), to_act=False).unknown == ("source.skipSecrets",), "the command can suspend it"


@pytest.mark.parametrize("kind", [kind for kind in KINDS if kind not in ("MessagingCluster", "ReplayJob")])
def test_what_is_deleted_is_read_as_far_as_it_can_be(kind: str) -> None:
    """Its cluster and its name are enough to take back what it has in Kafka."""
    spec = {**USER, "acls": "none", "partitions": "many", "topics": ["t"], "startPosition": 7, "later": 1}
    spec |= {"reason": "r", "until": "never", "topic": "t", "secretName": "s", "allowEarlyCompaction": 7}
    previous = {"namespace": "ns", "name": "t", "spec": {}}
    spec |= {"topicName": "t", "topicId": "id", "deletedAt": "2026-11-24T00:00:00Z", "former": previous, "window": 7}
    if kind == "Archive":
        spec |= {"topics": {}, "storage": {"url": "s3://b"}, "encryption": {}, "keep": "7d", "lock": 7}
    with pytest.raises(InvalidSpecError):
        parse(body(kind, spec))
    assert parse(body(kind, spec, deletionTimestamp="2026-11-24T00:00:00Z")).spec.cluster_ref.name == "demo"


def test_a_status_is_read_as_far_as_it_is_known() -> None:
    """Used-up tokens and ids count, however much else has changed."""
    strange = [{**NODE, "transfer": "Odd"}, *({"id": number} for number in range(12)), {**NODE, "id": 2, "later": 1}]
    said = {"finalize": "token", "clusterId": "id", "upgrade": {"phase": "Odd"}, "nodes": strange, "later": 1}
    found = read_what_is_known(MessagingClusterStatus, said)
    assert found is not None
    assert (found.finalize, found.cluster_id, found.upgrade) == ("token", "id", None)
    assert [node.id for node in found.nodes] == [1, 2]
