"""An incident in the terminal: from a consumer that mishandled some records to their replay."""

import json
import shlex
from datetime import UTC, datetime

from demo import data, flights
from demo.quickstart import NAMESPACE, SOURCE
from harness.manual.docs import ROOT, blocks
from harness.scenarios import kafka, objects
from harness.scenarios.browser import read_dashboard, run_dashboard
from harness.scenarios.cluster import KafkaCluster
from harness.scenarios.flights import FLIGHTS, MISHANDLED
from harness.scenarios.kubectl import Kubectl


def test_one_airlines_mishandled_records_are_found_inspected_and_replayed(solo: KafkaCluster, space: Kubectl) -> None:
    prefix = f"incident-{space.namespace[-4:]}-"
    source, target, group, user = (prefix + stem for stem in ("departures", "retry", "billing", "on-call"))
    acls = [
        {"resource": kind, "name": prefix, "pattern": "Prefixed", "operations": ["Read"]} for kind in ("Topic", "Group")
    ]
    space.apply([objects.topic(name, solo.reference, partitions=3) for name in (source, target)])
    space.apply(objects.user(user, solo.reference, acls=acls))
    for kind, name in (("topic", source), ("topic", target), ("user.sluice.dev", user)):
        space.wait_ready(kind, name)
    solo.produce(source, FLIGHTS)
    # The consumer has no ConsumerGroup. It has committed every record, and dropped UA's from 02:00 to 06:00.
    assert kafka.consume_as_group(solo.client() | {"auto.offset.reset": "earliest"}, group, source, 4320) == 4320

    (listed,) = json.loads(space.run("sluice", "group", "list", "-o", "json"))["groups"]
    assert (listed["name"], listed["lag"]) == (group, 0)
    timeline = space.run("sluice", "topic", "timeline", source)
    assert "4,320 offsets from 2013-03-02T00:00:00Z" in timeline
    assert group in timeline

    hours = ("--from", "2013-03-02T02:00:00Z", "--to", "2013-03-02T06:00:00Z")
    search = space.attempt(
        "sluice", "topic", "search", source, *hours, "--where", "value.carrier == 'UA'", "-o", "json"
    )
    assert search.returncode == 0, search.stderr
    assert "(100%)" in search.stderr
    shown = [json.loads(line)["value"] for line in search.stdout.splitlines()]
    assert sorted(shown, key=lambda value: value["flight"]) == [json.loads(one.value) for one in MISHANDLED]

    (command,) = (line for line in search.stderr.splitlines() if "kubectl sluice replay create" in line)
    space.run(*({"NAME": "united", "TARGET": target}.get(word, word) for word in shlex.split(command)[1:]))
    assert "Completed, 144 records" in space.run("sluice", "replay", "watch", "united", timeout=300)

    assert sorted(one.content for one in solo.read(target)) == sorted(
        (one.key, one.value, one.timestamp, one.headers) for one in MISHANDLED
    )
    assert f"{space.namespace}/united" in space.run("sluice", "topic", "timeline", source)


def test_the_search_in_the_readme_finds_records_among_the_demos_flights(solo: KafkaCluster, space: Kubectl) -> None:
    user = f"readme-{space.namespace[-4:]}"
    acls = [{"resource": "Topic", "name": SOURCE, "operations": ["Read"]}]
    space.apply([objects.topic(SOURCE, solo.reference, partitions=6), objects.user(user, solo.reference, acls=acls)])
    space.wait_ready("topic", SOURCE)
    space.wait_ready("user.sluice.dev", user)
    winter = flights.events(row for row in flights.read_rows() if row["month"] in ("1", "2"))
    events = flights.within(winter, datetime(2013, 1, 31, tzinfo=UTC), datetime(2013, 2, 3, tzinfo=UTC))
    data.produce(solo.client(), SOURCE, events, lambda _: None)

    section = (ROOT / "README.md").read_text(encoding="utf-8").partition("## Find the records")[2]
    commands = [shlex.split(line, comments=True) for line in blocks(section, "sh")[0].replace("\\\n", "").splitlines()]
    assert all(words[words.index("-n") + 1] == NAMESPACE for words in commands)
    *printing, dashboard = ([space.namespace if word == NAMESPACE else word for word in line[1:]] for line in commands)
    status, timeline, found = (space.run(*words) for words in printing)
    assert "no Sluice objects found" not in status
    assert f"{len(events):,} offsets from 2013-01-31" in timeline
    hour = flights.within(events, datetime(2013, 2, 1, 11, tzinfo=UTC), datetime(2013, 2, 1, 12, tzinfo=UTC))
    united = sorted(one.value.decode() for one in hour if one.carrier == "UA")
    assert united
    assert sorted(line.rpartition("  ")[2] for line in found.splitlines()) == united

    # The command only prints its address, and opens no browser. Leaving the block sends the signal of Ctrl-C.
    with run_dashboard(space, dashboard) as address:
        assert "<title>Sluice</title>" in read_dashboard(address, "/")
        scope = json.loads(read_dashboard(address, "/api/scope"))
    assert (scope["namespace"], scope["missing"]) == (space.namespace, [])
    assert scope["clusters"][0] == f"{solo.space.namespace}/{solo.name}"  # the cluster that the page opens
