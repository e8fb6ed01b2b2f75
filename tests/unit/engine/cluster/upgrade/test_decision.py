"""What nodes are to run, by what Kubernetes shows of them."""

from datetime import datetime, timedelta
from typing import Any

import pytest

from sluice.api.upgrade import Upgrade, UpgradePhase, UpgradeStatus
from sluice.engine.cluster.step_values import NodesView
from sluice.engine.cluster.upgrade.decision import view_revisions
from sluice.manifests import revision
from sluice.plan.cluster.upgrade.health_analysis import list_health_objections, track_upgraded_nodes
from tests.unit.engine.cluster.node_objects import NODES, NOW, make_stateful_set, objects_of


def images(seen: NodesView) -> list[str]:
    return [body["spec"]["template"]["spec"]["containers"][0]["image"] for _, body in sorted(seen.bodies.items())]


@pytest.mark.parametrize(
    ("asked", "word", "image"),
    [("spec", False, "kafka:1"), ("spec", True, "kafka:2"), ("a correction", False, "kafka:2")],
)
def test_while_nothing_works_nodes_get_at_once_what_somebody_asked_for_and_another_release_only_by_a_word(
    asked: str, word: bool, image: str
) -> None:
    targets = {node.id: make_stateful_set(node, image="kafka:2", asked=asked, release="2") for node in NODES}
    objects = objects_of(*map(make_stateful_set, NODES))
    seen = view_revisions(objects, NODES, targets, None, "t", {}, NOW, at_once=True, releases_too=word)
    assert images(seen) == [image] * 3


def test_a_word_counts_until_every_node_has_what_it_was_said_for() -> None:
    """Nodes that don't work are restarted one after the other, each at a look of its own."""
    targets = {node.id: make_stateful_set(node, image="kafka:2", release="2") for node in NODES}
    used = []
    for done in range(4):
        objects = objects_of(*(targets[node.id] if node.id < done else make_stateful_set(node) for node in NODES))
        seen = view_revisions(objects, NODES, targets, None, "t", {}, NOW, at_once=True, releases_too=True)
        used.append(seen.used_roll_token("now", None))
    assert used == [None, None, None, "now"]


def test_an_upgrade_that_begins_as_another_ends_leads_back_to_what_that_one_made() -> None:
    """As where old controllers stop once all nodes know the new ones: that changes the nodes' configuration."""
    done = UpgradeStatus(phase=UpgradePhase.COMPLETE, target="t", what="image kafka:2", started_at="")
    begun = done.model_copy(update={"phase": UpgradePhase.PROGRESSING})
    present = [
        revision.upgraded_revision(make_stateful_set(node, image="kafka:2"), make_stateful_set(node), NOW)
        for node in NODES
    ]
    # The last node is as it has to be already.
    targets = {node.id: make_stateful_set(node, image=f"kafka:{2 if node.id == 2 else 3}") for node in NODES}
    after = view_revisions(objects_of(*present), NODES, targets, done, "t", {}, NOW)
    assert images(after) == ["kafka:2"] * 3
    assert [revision.previous_revision(body) for body in after.bodies.values()] == [None] * 3
    later = view_revisions(objects_of(*after.bodies.values()), NODES, targets, begun, "t", {}, NOW)
    assert images(later) == ["kafka:2"] * 3
    assert not any(member.rolling_back for member in later.members)


def written(time: datetime) -> str:
    return time.strftime("%Y-%m-%dT%H:%M:%SZ")


class Canary:
    """An upgraded node whose container ends again and again."""

    def __init__(self) -> None:
        self.now, self.restarts = NOW, 0
        self.known = UpgradeStatus(phase=UpgradePhase.PROGRESSING, target="t", what="image kafka:2", started_at="")
        self.ready = {"type": "Ready", "status": "True", "lastTransitionTime": written(NOW)}

    def ends(self, message: str, reason: str = "Error") -> None:
        """And Kubernetes waits before it starts the next one."""
        self.restarts += 1
        self.ready = {"type": "Ready", "status": "False", "lastTransitionTime": self.ready["lastTransitionTime"]}
        times = {"startedAt": written(self.now), "finishedAt": written(self.now)}
        self.last = {"terminated": {"exitCode": 255, "reason": reason, "message": message, **times}}

    def held_against(self, after: timedelta, **state: Any) -> list[str]:
        """What speaks against the upgrade some time later, with the container in this state."""
        self.now += after
        target = make_stateful_set(NODES[0], image="kafka:2")
        container = {"name": "kafka", "restartCount": self.restarts, "lastState": self.last, "state": state}
        pod = {
            "kind": "Pod",
            "metadata": {"name": NODES[0].pod, "annotations": target["metadata"]["annotations"]},
            "spec": {},
            "status": {"conditions": [self.ready], "containerStatuses": [container]},
        }
        objects = objects_of(revision.upgraded_revision(target, make_stateful_set(NODES[0]), NOW), pod)
        members = view_revisions(objects, NODES[:1], {0: target}, self.known, "t", {}, self.now).members
        nodes = track_upgraded_nodes(members, self.known.nodes, None, Upgrade(), self.now)
        self.known = self.known.model_copy(update={"nodes": nodes})
        return list_health_objections(members, nodes, Upgrade(), self.now)


REFUSED = "Invalid value 0 for configuration queued.max.requests: Value must be at least 1"
BACK_OFF = {"waiting": {"reason": "CrashLoopBackOff"}}


def test_a_disk_that_was_full_for_hours_and_has_grown_is_not_held_against_the_upgrade() -> None:
    canary, soon = Canary(), timedelta(seconds=5)
    canary.ends("fenced\ndisk full: 0 MiB of 1024 MiB are free")
    assert canary.held_against(soon, **BACK_OFF) == []
    assert canary.held_against(timedelta(hours=5), running={}) == []
    canary.ends('the disk is tried again\ndisk-values: {"retry":true}', "Completed")
    for _ in range(20):
        assert canary.held_against(soon, **BACK_OFF) == []
    assert canary.held_against(timedelta(minutes=5), running={}) == [], "it recovers its log"
    canary.ends("it crashed")
    assert canary.held_against(soon, running={}) == [
        "the container of demo-nodes-0 was restarted 3 times: exit code 255"
    ]


def test_an_upgrade_that_is_rolled_back_names_the_setting_that_kafka_refused() -> None:
    canary = Canary()
    canary.ends(f"the process ended by itself with exit code 1\nfatal: {REFUSED}\n")
    assert canary.held_against(timedelta(seconds=5), running={}) == [
        f"the container of demo-nodes-0 was restarted once: {REFUSED}"
    ]


def test_an_upgrade_that_is_rolled_back_for_want_of_memory_says_so() -> None:
    canary = Canary()
    canary.ends('{"brokerEpoch":42}', "OOMKilled")
    [why] = canary.held_against(timedelta(seconds=5), running={})
    assert why.endswith("was restarted once: OOMKilled, exit code 255")


def test_a_machine_that_is_started_again_is_not_held_against_the_upgrade() -> None:
    canary = Canary()
    canary.ends("", "Unknown")
    assert canary.held_against(timedelta(minutes=5), running={}) == []
    assert canary.held_against(timedelta(minutes=6), running={}) == [
        "demo-nodes-0 wasn't ready within 600 s: it is starting"
    ]
