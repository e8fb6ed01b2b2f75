"""What a node was before is kept with what it is."""

from datetime import UTC, datetime
from typing import Any

from sluice.api.cluster import NodePool, PodTemplate, Role, Storage
from sluice.manifests import revision
from sluice.manifests.node import Node
from sluice.manifests.statefulset import NodeFileSources, files_of, node_stateful_set, revision_of

POOL = NodePool(name="nodes", roles=[Role.BROKER, Role.CONTROLLER], replicas=3, storage=Storage(size="1Gi"))
SINCE = datetime(2026, 11, 25, tzinfo=UTC)


def stateful_set(image: str = "kafka:1", config: str = "config-a", tls: str = "tls-a") -> dict[str, Any]:
    return node_stateful_set(
        Node(cluster="demo", namespace="here", pool=POOL, id=0),
        image=image,
        files=NodeFileSources(config, tls, "identity"),
        template=PodTemplate(),
        client_ports={"tls": 9093},
        memory_limit=None,
        owner={},
    )


def test_another_certificate_is_no_upgrade_and_anything_else_is() -> None:
    assert revision.has_same_design(stateful_set(), stateful_set(tls="tls-b"))
    assert not revision.has_same_design(stateful_set(), stateful_set(image="kafka:2"))
    assert not revision.has_same_design(stateful_set(), stateful_set(config="config-b"))


def test_a_node_goes_back_to_exactly_what_it_was() -> None:
    old, new = stateful_set(), stateful_set(image="kafka:2", config="config-b")
    upgraded = revision.upgraded_revision(new, old, SINCE)
    assert revision_of(upgraded) == revision_of(new)
    assert revision.all_files_of(upgraded) == {"config-a", "config-b", "tls-a", "identity"}, "nothing of it is deleted"
    previous = revision.previous_revision(upgraded)
    assert previous is not None
    assert previous.since == SINCE
    assert revision.rollback_revision(new, previous) == old


def test_a_node_goes_back_with_todays_certificate() -> None:
    old, new = stateful_set(), stateful_set(image="kafka:2", tls="tls-b")
    previous = revision.previous_revision(revision.upgraded_revision(new, old, SINCE))
    assert previous is not None
    back = revision.rollback_revision(new, previous)
    assert files_of(back) == {"config-a", "tls-b", "identity"}
    assert back["spec"]["template"]["spec"]["containers"][0]["image"] == "kafka:1"
    assert revision_of(back) not in (revision_of(old), revision_of(new)), "its pod has to be made anew"
    assert revision.has_same_design(back, old)


def test_a_node_that_is_not_upgraded_yet_gets_new_certificates_too() -> None:
    old = stateful_set()
    assert revision.kept_revision(stateful_set(image="kafka:2"), old) is old
    renewed = revision.kept_revision(stateful_set(image="kafka:2", tls="tls-b"), old)
    assert files_of(renewed) == {"config-a", "tls-b", "identity"}
    assert revision.has_same_design(renewed, old)


def test_a_node_that_was_told_to_stop_comes_back_as_what_it_was() -> None:
    """Though what another release makes of it waits for its window."""
    old = stateful_set()
    stopped = {**old, "spec": {**old["spec"], "replicas": 0}}
    assert revision.kept_revision(stateful_set(image="kafka:2"), stopped) == old


def test_a_damaged_note_is_no_way_back() -> None:
    damaged = stateful_set()
    damaged["metadata"]["annotations"]["sluice.dev/previous"] = "{}"
    assert revision.previous_revision(damaged) is None
