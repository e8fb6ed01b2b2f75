"""Drawn specs of a Copy. A field is set only if the model says that it changes the result."""

from datetime import UTC, datetime

from harness.replay_checks.copy_rules import COUNT, EXPRESSIONS, FURTHER_EXPRESSIONS, JOB
from harness.simulation.kubernetes.values import merge_patch
from harness.simulation.subjects.copying import model
from harness.simulation.subjects.copying.topics import FRAMED_SOURCE, SOURCES, TARGETS

OTHER_CLUSTER_REF = {"name": "test", "namespace": "kafka"}
_FORMS = ("offset", "time", "ago", "at", "snapshot", "snapshotAt", "snapshotAt")
_KEY_CONDITIONS = (
    {"exact": ["a", "customer-7", "customer-17", "grün", ""]},
    {"prefix": ["customer-1", "a", "grü"]},
    {"regex": "7$|^.$|^gr.n"},
    {"hashRange": {"to": 60}},
    {"hashRange": {"from": 25, "to": 80}},
    {"hashRange": {"from": 40, "to": 90}},
)
_HEADER_CONDITIONS = (
    {"name": "tenant"},
    {"name": "tenant", "exact": ["acme", "other", ""]},
    {"name": "tenant", "prefix": ["acme", "x"]},
    {"name": "tenant", "regex": "me$|^o"},
    {"name": "internal", "absent": True},
)
_HEADER_CHANGES = (
    {"drop": ["internal", "event-id"]},
    {"rename": {"tenant": "customer"}},
    {"drop": ["tenant", COUNT], "rename": {"internal": "tenant", JOB: "first-job"}},
)
_WAYS_TO_RECOGNIZE = (
    {"by": "Provenance"},
    {"by": "Header", "header": "event-id"},
    {"by": "Header", "header": "event-id"},
    {"by": "Field", "field": "value.order.id"},
    {"by": "Field", "field": "value['order-id']"},
)
_RISKS_OF_STARTS = frozenset({"StartDeleted", "UndatedRecords", "EmptyUndatedRange"})
_TRIES = 4
_FEWEST_RECORDS = 4


def write_time(milliseconds):
    return datetime.fromtimestamp(milliseconds / 1000, UTC).isoformat(timespec="milliseconds").replace("+00:00", "Z")


class SpecDrawer:
    """Draws one spec: first its topics, and then one field after the other."""

    def __init__(self, chance, situation):
        self._chance, self._situation = chance, situation
        self._spec = self._draw_topics()
        while (prediction := self._predict(self._spec)).refusals:
            self._spec = self._draw_topics()
        self._prediction = prediction

    def draw(self):
        chance = self._chance
        self._add_range()
        self._add(0.3, lambda: {"select": {"key": chance.choice(_KEY_CONDITIONS)}})
        self._add(0.3, lambda: {"select": {"headers": chance.sample(_HEADER_CONDITIONS, chance.randint(1, 2))}})
        self._add(0.8 if FRAMED_SOURCE in self._list_sources() else 0.3, self._draw_expression)
        self._add(0.2, lambda: {"excludeReplayed": True})
        self._add(0.15, lambda: {"select": {"latestPerKey": True}})
        self._add(0.4, lambda: {"skipPresent": chance.choice(_WAYS_TO_RECOGNIZE)})
        self._add(0.3, lambda: {"ordering": "SkipSuperseded"})
        self._add(0.3, lambda: {"headers": chance.choice(_HEADER_CHANGES)})
        self._add(0.35, lambda: {"provenance": "Headers"})
        self._add(0.3, lambda: {"runId": "first"})
        for odds, changes in ((0.25, {"parallelism": 2}), (0.08, {"dryRun": True})):
            if chance.random() < odds:
                self._spec |= changes
        if "TombstonesMissing" in self._predict(self._spec).doubts:  # the model knows which ones are left out
            self._spec |= {"accept": [*self._spec.get("accept", ()), "TombstonesMissing"]}
        careless = merge_patch(self._spec, self._draw_careless_change()) if chance.random() < 0.15 else self._spec
        return self._spec if self._predict(careless).is_ambiguous else careless

    def _predict(self, spec):
        return model.predict("drawn", spec, self._situation)

    def _list_sources(self):
        return [source for source, _, _ in model.list_topic_pairs(self._spec)]

    def _add(self, odds, draw_change):
        """With these odds, make a change that has an effect, is valid, and leaves records to copy."""
        before = self._prediction
        for _ in range(_TRIES if self._chance.random() < odds else 0):
            spec = merge_patch(self._spec, draw_change())
            after = self._predict(spec)
            is_enough = after.counts["records"] >= max(_FEWEST_RECORDS, before.counts["records"] / 3)
            if is_enough and not after.is_ambiguous and list(after.copies.values()) != list(before.copies.values()):
                self._spec, self._prediction = spec, after
                return

    def _draw_topics(self):
        chance = self._chance
        sources = chance.choice((["orders"],) * 6 + (["refunds"], ["invoices"]) + (None,) * 5)
        sources = sources or chance.sample(sorted(SOURCES), chance.choice((2, 3, 3)))
        targets = chance.sample(sorted(TARGETS), len(sources))
        source, target = {"topic": sources[0]}, {"topic": targets[0]}
        if len(sources) > 1:
            source = {"topics": [{"topic": name} for name in sources]}
            target = {"topics": [{"source": a, "topic": b} for a, b in zip(sources, targets, strict=True)]}
        if (True, targets[0]) in self._situation.targets and chance.random() < 0.5:
            target["clusterRef"] = OTHER_CLUSTER_REF
        pairs = [{"source": number, "target": chance.randrange(3)} for number in range(3)]
        explicit = {"partitioning": "Explicit"}
        ways = (
            {"partitioning": "ByKey"},
            explicit | {"partition": chance.randrange(2)},
            explicit | {"partitions": pairs},
        )
        spec = {"source": source, "target": target | chance.choice((*ways, *[{}] * 5))}
        # Each target has newer records than the sources, and their keys are in random partitions.
        spec["ordering"] = "AcceptReordering"
        prediction = self._predict(spec)
        return spec | ({"accept": ["KeysSplit"]} if "KeysSplit" in (*prediction.refusals, *prediction.doubts) else {})

    def _add_range(self):
        chance, source = self._chance, self._spec["source"]
        for side in ("from", "to"):
            self._add(0.7, lambda side=side: self._change_source({"range": {side: self._draw_bound(side)}}))
        if "topics" in source:
            for index in range(len(source["topics"])):
                self._add(0.25, lambda at=index: self._change_entry(at, {"partitions": [chance.randrange(2)]}))
                for side in ("from", "to"):
                    self._add(0.75, lambda at=index, side=side: self._change_entry(at, {side: self._draw_bound(side)}))
            self._add(0.15, lambda: {"source": {"range": {"partitions": [0, 1]}}})
            return
        count = SOURCES[source["topic"]]
        self._add(0.2, lambda: {"source": {"range": {"partitions": chance.sample(range(count), count - 1)}}})
        for partition in chance.sample(range(count), count - 1):
            for side in ("from", "to"):
                self._add(
                    0.7, lambda at=partition, side=side: self._change_override(at, {side: self._draw_bound(side)})
                )

    def _change_source(self, changes):
        """The change, with the confirmations that its start needs if records are deleted or have no timestamp."""
        prediction = self._predict(merge_patch(self._spec, {"source": changes}))
        if any("onExpired" in one for one in prediction.refusals):
            changes = changes | {"onExpired": "Skip"}
        risks = _RISKS_OF_STARTS.intersection([*prediction.refusals, *prediction.doubts])
        return {"source": changes} | ({"accept": sorted({*risks, *self._spec.get("accept", ())})} if risks else {})

    def _change_entry(self, index, changes):
        entries = self._spec["source"]["topics"]
        return self._change_source({"topics": [one | changes if one is entries[index] else one for one in entries]})

    def _change_override(self, partition, changes):
        overrides = {one["partition"]: one for one in self._spec["source"].get("range", {}).get("overrides", ())}
        overrides[partition] = overrides.get(partition, {"partition": partition}) | changes
        return self._change_source({"range": {"overrides": list(overrides.values())}})

    def _draw_bound(self, side):
        """A start in the first half of the records, or an end in the second. It is often just at a record."""
        chance, situation = self._chance, self._situation
        records = [one for name in self._list_sources() for log in situation.sources[name] for one in log.records]

        def choose(values):
            middle = len(values := sorted(values) or [0]) // 2
            return chance.choice(values[: middle + 1] if side == "from" else values[middle:])

        time_ms = choose(record.timestamp for record in records if 0 < record.timestamp < situation.now * 1000)
        match chance.choice(_FORMS):
            case "offset":
                return {"offset": choose(record.offset for record in records)}
            case "time":
                return {"time": write_time(time_ms + chance.choice((0, 0, 1)))}
            case "ago":
                return {"ago": f"{int(situation.now - time_ms / 1000) // 60}m"}
            case "at":
                return {"at": "Earliest" if side == "from" else "Latest"}
        early, late, of_rewind = situation.snapshots[:2], situation.snapshots[2:4], situation.snapshots[4:]
        snapshot = chance.choice((early if side == "from" else late) + of_rewind)
        if snapshot.name and (snapshot.is_of_rewind or chance.random() < 0.35):
            return {"snapshot": snapshot.name}
        delay, within = chance.choice(((0, {}), (600, {}), (9000, {"within": "3h"})))
        time = write_time((snapshot.time + (delay if snapshot.name else 0)) * 1000)
        return {"snapshotAt": {"group": snapshot.group, "time": time, **(within if snapshot.name else {})}}

    def _draw_expression(self):
        chance = self._chance
        rule = {"cel": chance.choice([*EXPRESSIONS, *FURTHER_EXPRESSIONS])}
        rule |= chance.choice(({}, {"onError": "Exclude"}, {"onError": "Include"}))
        if FRAMED_SOURCE in self._list_sources() and rule["cel"].startswith("value"):
            rule["framing"] = "Confluent"
        return {"select": {"value": rule}}

    def _draw_careless_change(self):
        """A change that is often a reason to refuse the replay, or leaves its range empty."""
        chance, situation, source = self._chance, self._situation, self._spec["source"]
        first = situation.snapshots[0]

        def at(seconds, **fields):
            return {"snapshotAt": {"group": first.group, "time": write_time(seconds * 1000), **fields}}

        starts = (
            {"at": "Waiting"},
            {"offset": 0},
            {"offset": 99},
            {"snapshot": "billing-20260101t000000z"},
            at(first.time - 1),
            at(first.time + 600, within="5m"),
            at(first.time + 9000),
            at(int(situation.now) + 3600),
            at(first.time, group="nobody"),
            {"snapshot": situation.snapshots[1].name},
        )
        # A merge patch keeps the previous form of a bound unless it is removed.
        start = dict.fromkeys(_FORMS) | chance.choice(starts)
        if "snapshotAt" in source.get("range", {}).get("from", {}) and start["snapshotAt"]:
            start["snapshotAt"] = {"within": None} | start["snapshotAt"]

        def start_one_at(bound, common):
            """Give the first topic or partition a start of its own, and the range these fields."""
            if "topics" in source:
                entry, *others = source["topics"]
                return {"source": {"range": common, "topics": [entry | {"from": bound}, *others]}}
            return {"source": {"range": common | {"overrides": [{"partition": 0, "from": bound}]}}}

        renamed = {"topic": "narrow"} if "topic" in source else {}
        return chance.choice(
            (
                *[{"source": {"range": {"from": start}}}] * 5,
                {"source": {"range": {"from": dict.fromkeys(_FORMS) | {"at": "Waiting"}}}},
                start_one_at({"at": "Waiting"}, {}),
                start_one_at({"offset": 6}, {"to": dict.fromkeys(_FORMS) | {"offset": 5}}),
                {"source": {"range": {"partitions": [1, 2]}}},
                {"source": {"range": {"latenessSeconds": 0}}},
                {"source": {"onExpired": "Fail"}, "accept": None},
                {"target": renamed},
                {"target": {"partitioning": "Explicit", "partition": None, "partitions": [{"source": 0, "target": 3}]}},
                {"ordering": "Refuse"},
                {"ordering": "SkipSuperseded"},
            )
        )
