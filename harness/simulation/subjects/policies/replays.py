"""Copies, Redrives, Rewinds and Erasures of topics that ask for approvals, stay in a region, or forbid repeats."""

from harness.simulation.kafka import NewRecord
from harness.simulation.subject import Subject, action
from harness.simulation.subjects.cluster import CLUSTER, CLUSTER_REF
from harness.simulation.subjects.policies.clusters import ABROAD, DEATHS, FATES, SIBLING, to_reference
from harness.simulation.subjects.replays.redrives import write_letter
from harness.simulation.subjects.users.credentials import encode_values
from sluice.api.objects import Key

_APPROVALS = "nothing begins without the approvals that a topic's policy asks for"
_RESIDENCY = "records stay within the regions of their topic"
_REPEATS = "a replay repeats records in an AtMostOnce topic only with a consent"
_ALLOWED = "what a topic's policy allows is carried out"
_REQUESTER = "admin"
_RECORDS = 3
_OVERRIDE = "dee used the break-glass override: nobody is awake"
_REGIONS = {"anywhere": None, "eu": ["eu"], "eu and us": ["eu", "us"]}
_POLICIES = {
    "nobody asks": {},
    "the topic asks for one": {"topic": 1},
    "the topic asks for two": {"topic": 2, "cluster": 1},
    "the cluster asks": {"cluster": 1},
    "the target asks": {"target": 1},
}
_DELIVERIES = (None, "AtLeastOnce", "ExactlyOnce", *["AtMostOnce"] * 3)


def _write_policy(approvals):
    return {"approvals": approvals} if approvals else None


class GuardedReplays(Subject):
    """The Topics that are read belong to the namespace ``billing``, and the replays to ``shop``."""

    name = "guarded"

    def _begin(self, death, policy, owner=CLUSTER):
        """Returns the approvals that each party asks for."""
        clusters, asked = self.simulation.clusters, _POLICIES[policy]
        clusters.death = death
        clusters.configure(owner, replayPolicy=_write_policy(asked.get("cluster")))
        return asked

    @action(
        4,
        always=True,
        mode=("Copy", "Copy", "Redrive"),
        policy=(*_POLICIES, "the cluster asks"),
        residency=("anywhere", "eu", "eu", "eu and us"),
        target=("anywhere", "eu", "eu", "eu", "eu and us"),
        abroad=(None, None, None, "eu", "eu", *_REGIONS),
        delivery=_DELIVERIES,
        confirmation=(False, True, True),
        of_sibling=(False, False, False, True),
        fate=FATES,
        early=(False, True),
        glass=(False, False, True),
        death=DEATHS,
    )
    def copy(
        self,
        mode="Copy",
        policy="nobody asks",
        residency="anywhere",
        target="anywhere",
        abroad=None,
        delivery=None,
        confirmation=False,
        of_sibling=False,
        fate="stays",
        early=True,
        glass=False,
        death=None,
    ):
        """``abroad``: the regions of another cluster that has the target. ``early``: the fate precedes the replay."""
        simulation, clusters = self.simulation, self.simulation.clusters
        owner, abroad = SIBLING if of_sibling else CLUSTER, abroad if mode == "Copy" else None
        asked = self._begin(death, policy, owner)
        abroad = abroad if residency != "anywhere" else abroad and "anywhere"
        if abroad:
            # A cluster in a region that the target's own residency forbids couldn't have that Topic.
            target = "eu and us" if (abroad, target) == ("eu and us", "eu") else target
            clusters.configure(ABROAD, regions=_REGIONS[abroad])
        source_key = clusters.create_topic(
            "patients", "billing", owner, residency=_REGIONS[residency], replayPolicy=_write_policy(asked.get("topic"))
        )
        fields = {"residency": _REGIONS[target], "replayPolicy": _write_policy(asked.get("target"))}
        target_key = clusters.create_topic("copy", "shop", ABROAD if abroad else CLUSTER, delivery=delivery, **fields)
        log = (clusters.kafka_abroad if abroad else simulation.kafka).find_partition(target_key.name, 0)
        spec = self._fill_source(mode, source_key.name, target_key.name)
        if abroad:
            spec["target"]["clusterRef"] = to_reference(ABROAD)
        before = len(list(log.records()))
        clusters.befall(source_key, fate if early else "stays")
        attempt = self._create(source_key, spec, target_key.name if confirmation else None)

        def has_begun():
            return attempt.has_begun or len(list(log.records())) > before

        allowed = set(_REGIONS[residency] or ())
        places = [_REGIONS[name] for name in (target, abroad) if name]
        if allowed and not all(regions and set(regions) <= allowed for regions in places):
            self._expect_refusal(attempt, _RESIDENCY, "must stay within")
        elif delivery == "AtMostOnce" and not confirmation:
            self._expect_refusal(attempt, _REPEATS, "allowRepeatsIn")
        else:
            self._approve(attempt.key, max([0, *asked.values()]), has_begun, glass, source_key, None if early else fate)
            self._expect(attempt.key, lambda: attempt.phase == "Completed")
            self._expect(attempt.key, lambda: len(list(log.records())) == before + _RECORDS)
        simulation.workers.remove(attempt)
        if abroad:  # its residency would keep the cluster from getting other regions
            simulation.edit(target_key, {"deletionPolicy": "Retain"})
        if abroad:
            clusters.clean_up(target_key)
        else:
            clusters.clean_up()

    def _fill_source(self, mode, source, target):
        """Write the records, and return the spec that sends them to the target."""
        kafka = self.simulation.kafka
        records = [NewRecord(b"key", b"value %d" % number) for number in range(_RECORDS)]
        if mode == "Copy":
            kafka.produce(source, 0, *records)
            return {"source": {"topic": source}, "target": {"topic": target}}
        kafka.produce(source, 0, *(write_letter("spring", target, one) for one in kafka.produce(target, 0, *records)))
        redrive = {"format": "Spring", "topics": [{"origin": target}]}
        spec = {"mode": mode, "source": {"topic": source}, "redrive": redrive}
        return spec | {"provenance": "Headers", "ordering": "AcceptReordering"}

    @action(
        2,
        always=True,
        policy=tuple(_POLICIES)[:4],
        to=("Earliest", "Earliest", "Latest"),
        delivery=_DELIVERIES,
        confirmation=(False, True),
        fate=FATES,
        early=(False, True),
        glass=(False, False, True),
        death=DEATHS,
    )
    def rewind(self, policy, to, delivery, confirmation, fate, early=True, glass=False, death=None):
        simulation, clusters, kafka = self.simulation, self.simulation.clusters, self.simulation.kafka
        asked = self._begin(death, policy)
        key = clusters.create_topic("sms", "billing", delivery=delivery, replayPolicy=_write_policy(asked.get("topic")))
        group, place = f"reader-of-{key.name}", (key.name, 0)
        kafka.produce(*place, *[b"value"] * _RECORDS)
        kafka.commit(group, {place: 1})
        clusters.befall(key, fate if early else "stays")
        spec = {"mode": "Rewind", "rewind": {"group": group, "to": {"at": to}}}
        attempt = self._create(key, spec, key.name if confirmation else None)

        def has_moved():
            return kafka.groups[group].offsets[place] != 1

        if delivery == "AtMostOnce" and to == "Earliest" and not confirmation:
            self._expect_refusal(attempt, _REPEATS, "allowRepeatsIn")
        else:
            self._approve(attempt.key, max([0, *asked.values()]), has_moved, glass, key, None if early else fate)
            self._expect(attempt.key, lambda: attempt.phase == "Completed" and has_moved())
        simulation.workers.remove(attempt)
        clusters.clean_up()

    @action(0.7, always=True, policy=tuple(_POLICIES)[1:4], glass=(False, True), death=DEATHS)
    def erase(self, policy, glass, death=None):
        simulation, clusters = self.simulation, self.simulation.clusters
        asked = self._begin(death, policy)
        fields = {"config": {"cleanup.policy": "compact"}, "replayPolicy": _write_policy(asked.get("topic"))}
        topic = clusters.create_topic("customers", "shop", retention=None, **fields)
        simulation.kafka.produce(topic.name, 0, NewRecord(b"ada", b"her address"))
        log, key = simulation.kafka.find_partition(topic.name, 0), Key("Erasure", "shop", topic.name)
        secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"namespace": "shop", "name": key.name}}
        simulation.kubectl("apply", secret | {"type": "sluice.dev/erasure-key", "data": encode_values({"key": "ada"})})
        simulation.apply(*key, {"clusterRef": CLUSTER_REF, "topic": topic.name, "secretName": key.name})
        clusters.settle()
        self._approve(key, max(asked.values()), lambda: log.end > 1, glass, topic, None)
        self._expect(key, lambda: log.end > 1)
        clusters.clean_up(key)

    def _create(self, topic, spec, confirmation):
        attempt = self.simulation.workers.create(
            topic.name, spec | ({"allowRepeatsIn": [confirmation]} if confirmation else {})
        )
        if attempt is None:
            self.simulation.violate(_ALLOWED, self.simulation.notices[-1].text)
        self.simulation.clusters.settle()
        return attempt

    def _expect(self, key, is_done):
        for _ in range(30):
            if is_done():
                return
            self.simulation.wait(2)
        self.simulation.violate(_ALLOWED, f"{key}: {self.simulation.get_condition(key)}")

    def _expect_refusal(self, attempt, promise, words):
        if attempt.phase != "Refused" or words not in attempt.message:
            details = f"{attempt.key} is {attempt.phase}{self._describe_window(attempt.key.name)}: {attempt.message}"
            self.simulation.violate(promise, details)

    def _describe_window(self, topic):
        deleted = self.simulation.kubernetes.peek_all("DeletedTopic")
        is_deleted = any(body["spec"]["topicName"] == topic for body in deleted)
        return ", in the topic's deletion window" if is_deleted else ""

    def _approve(self, key, needed, has_begun, glass, topic, fate):
        """Give the approvals one by one, or break the glass. The Topic meets its ``fate`` while the object waits."""
        simulation, clusters = self.simulation, self.simulation.clusters
        if needed and fate not in (None, "stays"):
            clusters.befall(topic, fate)
            simulation.skip(90, looks=1)
        approvers = []
        if needed:
            approvers = [_REQUESTER, "bob", "carol"][: needed + 1]
        for given, user in enumerate(approvers):
            status = simulation.get_status(key)
            if has_begun() or status.get("phase") != "AwaitingApproval":
                details = f"{key} has {max(0, given - 1)} of {needed}, and is {status.get('phase')}"
                details += f"{self._describe_window(topic.name)}: {simulation.get_condition(key).get('message')}"
                simulation.violate(_APPROVALS if has_begun() else _ALLOWED, details)
                return
            if glass and given == needed:
                self._break_glass(key)
                return
            plan = (status.get("plan") or status["rewind"])["hash"]
            simulation.annotate(key, {"sluice.dev/approve": f"{plan} by {user}"}, user=user)
            clusters.settle()

    def _break_glass(self, key):
        simulation = self.simulation
        simulation.annotate(key, {"sluice.dev/break-glass": "nobody is awake"}, user="dee")
        simulation.wait(2)
        events = [one for one in simulation.find_notices(key) if (one.type, one.reason) == ("Warning", "GlassBroken")]
        counts = [
            sample.value
            for family in simulation.operator.parts.metrics.registry.collect()
            for sample in family.samples
            if sample.name == "sluice_replay_glass_broken_total" and sample.labels["name"] == key.name
        ]
        if counts != [1] or not any(_OVERRIDE in one.text for one in events):
            simulation.violate("a broken glass has an Event and an alert", f"{key}: {counts}, {events}")
