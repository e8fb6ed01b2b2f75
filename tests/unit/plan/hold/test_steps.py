"""The order of steps: whatever is held and freed, a topic loses its policy only behind its rules, and gets it back."""

from dataclasses import dataclass, field

from hypothesis import given
from hypothesis import strategies as st

from sluice.api.objects import Key
from sluice.plan.hold.deny_acls import cluster_deny_acls, topic_deny_acls
from sluice.plan.hold.steps import HoldFacts, HoldMemory, HoldState, HoldStep, next_hold_step
from sluice.plan.kafka_types import AclBinding, ConfigValue, PartitionDescription, TopicDescription

TOPICS = ("a", "b", "c")
BEFORE = {"a": None, "b": "compact", "c": "compact,delete"}
"""Policies that the topics have of their own."""
THEIRS = topic_deny_acls("a", ["Delete"]) | cluster_deny_acls(["Alter"])
"""Rules that somebody else has created before."""


@dataclass
class Cluster:
    """What outlives the operator: Kafka's settings and rules, and the holds' statuses."""

    policies: dict[str, str | None] = field(default_factory=lambda: dict(BEFORE))
    rules: set[AclBinding] = field(default_factory=set)
    memories: dict[Key, HoldMemory] = field(default_factory=dict)

    def seen(self) -> HoldFacts:
        topics = {
            name: TopicDescription(
                name, f"id-{name}", (PartitionDescription(id=0, leader=0, leader_epoch=0, replicas=(0,), isr=(0,)),)
            )
            for name in TOPICS
        }
        config = {
            name: {"cleanup.policy": ConfigValue("delete" if own is None else own, own is not None)}
            for name, own in self.policies.items()
        }
        return HoldFacts(topics=topics, config=config, denied=frozenset(self.rules), known=frozenset(self.rules))

    def do(self, step: HoldStep) -> None:
        assert sum(map(bool, (step.memories, step.deny, step.allow, step.config))) == 1
        self.memories.update(step.memories)
        self.rules |= set(step.deny)
        self.rules -= set(step.allow)
        self.policies.update(step.config)
        for name, own in self.policies.items():
            assert own != "" or self.rules >= cluster_deny_acls() | topic_deny_acls(name), f"{name} isn't protected"


Wanted = dict[Key, frozenset[str]]
wanted_at_once = st.dictionaries(
    st.sampled_from([Key("RetentionHold", "legal", name) for name in ("x", "y", "z")]),
    st.frozensets(st.sampled_from(TOPICS), min_size=1),
)


@given(st.lists(st.tuples(wanted_at_once, st.integers(0, 8)), min_size=1, max_size=8), st.booleans())
def test_holds_that_come_and_go_while_the_operator_dies(history: list[tuple[Wanted, int]], ruled: bool) -> None:
    cluster = Cluster(rules=set(THEIRS) if ruled else set())
    for wanted, steps in [*history, (history[-1][0], 100), ({}, 100)]:
        for _ in range(steps):  # then the next change comes, or the operator dies: nothing else is remembered
            keys = sorted(wanted.keys() | cluster.memories.keys())
            holds = [
                HoldState(key, wanted.get(key, frozenset()), cluster.memories.get(key, HoldMemory())) for key in keys
            ]
            step = next_hold_step(holds, cluster.seen())
            if step is None:
                break
            cluster.do(step)
        if steps == 100:
            held = set[str]().union(*wanted.values())
            assert cluster.policies == {name: "" if name in held else own for name, own in BEFORE.items()}
            assert cluster.rules == cluster.seen().rules(held) | (THEIRS if ruled else set())
