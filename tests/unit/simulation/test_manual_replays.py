"""Each replay of the manual completes on the topics that its page describes, and none has to accept a risk."""

import contextlib
import copy
import json
import re
import textwrap
from datetime import datetime

import pytest
import yaml

from harness.manual.docs import ROOT, blocks
from harness.simulation.subject import to_seconds
from harness.simulation.subjects.contracts.model import HASHES
from sluice.api.objects import Key
from tests.unit.releases.recording.stories import NOW, ReplayRecorder, list_examples, make_simulation

with contextlib.chdir(ROOT):
    EXAMPLES = list_examples()
TEACHES_ACCEPT = "docs/guides/replay.md"
DAY = 86_400
SECONDS = datetime.fromisoformat(NOW).timestamp()
FEBRUARY = datetime.fromisoformat("2013-02-02T12:00:00Z").timestamp()
TIMES = (FEBRUARY, *(SECONDS - age for age in (35 * DAY, 8 * DAY, 7 * DAY - 30, 3 * DAY, 20 * 3600, 1800)))
"""A busy topic always has a record that is about to expire."""


def list_declared_topics(file):
    """The partitions and the retention of the Topics on a page and in the demo, by cluster and topic, and by topic."""
    declared = {}
    for path in (ROOT / "examples/quickstart/topics.yaml", ROOT / file):
        text = path.read_text()
        documents = re.findall(r"(?ms)^ *apiVersion: .*?(?=^ *(?:---|```|EOF)$|\Z)", text)
        for body in (yaml.safe_load(textwrap.dedent(one)) for one in documents if "kind: Topic\n" in one):
            spec = body["spec"]
            retention = spec.get("config", {}).get("retention.ms", "7d")
            config = {"retention.ms": -1 if retention in ("-1", "forever") else int(to_seconds(retention) * 1000)}
            name = spec.get("topicName", body["metadata"]["name"])
            declared[spec["clusterRef"]["name"], name] = spec.get("partitions", 1), config
            declared.setdefault(name, declared[spec["clusterRef"]["name"], name])
    return declared


class DescribedCopy(ReplayRecorder):
    """Gives a Copy realistic topics, where the recorder's have three partitions and keep everything.

    A source that the page doesn't declare has Kafka's default retention. A target that it doesn't declare is like its
    source. If the example sets an ``ordering``, the target has another producer.
    """

    def __init__(self, simulation, example):
        super().__init__(simulation, example)
        self._declared = list_declared_topics(example["file"])

    def _add_source(self, topic):
        kafka = self.simulation.kafka
        usual = 3, {"retention.ms": "-1"} if "archive" in self.text else {}
        partitions, config = self._declared.get((self.cluster, topic)) or self._declared.get(topic, usual)
        kafka.create_topic(topic, partitions, config | {"message.timestamp.after.max.ms": 30 * DAY * 1000})
        # The tutorial's reader has just created the topic.
        for time in TIMES[-1:] if self.example["file"] == "docs/tutorial.md" else TIMES:
            self._write(kafka, topic, time)

    def _write(self, kafka, topic, time, customers=24):
        value = json.dumps({"id": "lamp", "cents": 15000, "amount": 150})
        headers = (("country", b"SE"), ("carrier", b"HA"), ("sluice-replay-job", b"shop/inc-4711"))
        for key in (b"customer-%d" % number for number in range(customers)):
            partition = HASHES["Murmur2"](key) % len(kafka.topics[topic].partitions)
            kafka.produce(topic, partition, (key, value, headers, time * 1000))

    def _add_topics(self, spec):
        super()._add_topics(spec)
        target = spec["target"]
        cluster = target.get("clusterRef", {}).get("name", self.cluster)
        kafka = list(self.kafkas.values())[-1]
        for pair in target.get("topics") or [{"source": spec["source"]["topic"], "topic": target["topic"]}]:
            if "schema" not in target and "validation" not in spec:
                source = self.simulation.kafka.topics[pair["source"]]
                like_source = len(source.partitions), source.config
                kafka.delete_topic(pair["topic"])
                kafka.create_topic(pair["topic"], *self._declared.get((cluster, pair["topic"]), like_source))
            if "ordering" in spec:
                self._write(kafka, pair["topic"], self.simulation.now, customers=12)


def is_copy(example):
    if command := example.get("command"):
        return command[0] == "replay" and not {"--redrive", "--dead-letters-of"}.intersection(command)
    return example["manifest"]["spec"].get("mode", "Copy") == "Copy"


@pytest.mark.parametrize("example", EXAMPLES, ids=[f"{index}-{one['file']}" for index, one in enumerate(EXAMPLES)])
def test_an_example_completes_without_accepting_a_risk(example):
    with make_simulation() as simulation:
        reader = (DescribedCopy if is_copy(example) else ReplayRecorder)(simulation, copy.deepcopy(example))
        reader.prepare()
        reader.jump_to(SECONDS)
        manifest = reader.example["manifest"]
        key = Key("ReplayJob", reader.namespace, manifest["metadata"]["name"])

        simulation.apply_manifest(manifest, user="ann")
        status = reader.await_phase(key, "AwaitingApproval")
        simulation.annotate(key, {"sluice.dev/approve": (status.get("plan") or status["rewind"])["hash"]}, user="bob")
        status = reader.await_phase(key, "Completed")

        assert "accept" not in manifest["spec"]
        assert not is_copy(example) or status["progress"]["records"] > 0


def test_only_the_guide_that_teaches_accept_shows_it():
    pages = [ROOT / "README.md", ROOT / "docs/tutorial.md", *(ROOT / "docs/guides").glob("*.md")]
    code = {page: "".join(blocks(page.read_text(), "", "sh", "console", "yaml")) for page in pages}
    code |= {path: path.read_text() for path in (ROOT / "examples").rglob("*.yaml")}

    showing = [path for path, text in code.items() if re.search(r"(?m)^ *accept:|^(\$ )?kubectl .*--accept[ =]", text)]

    assert showing == [ROOT / TEACHES_ACCEPT]
