"""The switchover: a producer and a consumer group move to a standby while they are running.

Two namespaces represent the regions. Both get the manifests of the disaster demo.
"""

import json
import os
import shlex
from functools import partial
from typing import Final

from demo import check, data
from demo.closing import print_next_commands
from demo.disaster import ARCHIVE, CLUSTER, GROUP, TOPIC, USER, Disaster, prepare_demo
from demo.progress import Step, Steps
from demo.quickstart import ROOT
from demo.run import show_readiness, tell
from harness.scenarios import archives, kafka
from harness.scenarios.kubectl import Body, is_ready
from harness.scenarios.region_clients import RegionClients, measure_gap
from harness.waiting import wait_until

FOLDER: Final = ROOT / "build" / "demo" / "switchover"
EAST: Final = "sluice-east"
WEST: Final = "sluice-west"
TOTAL_STEPS: Final = 13
FOLLOW: Final = {"op": "add", "path": "/spec/restoreFrom", "value": {"archive": {"name": ARCHIVE}, "follow": True}}
_NEXT_COMMANDS: Final = (
    f"kubectl sluice -n {WEST} standby show {CLUSTER}",
    f"kubectl sluice -n {EAST} status",
    f"kubectl sluice -n {WEST} archive show {ARCHIVE}",
)


def run_demo(steps: Steps) -> None:
    """Run all steps.

    Raises:
        StepFailedError: one failed.
    """
    east = prepare_demo(steps, FOLDER, EAST, WEST)
    flights = create_primary(east)
    move_clients(east, create_standby(east, WEST), flights)
    print_next_commands(steps, _NEXT_COMMANDS)


def create_primary(east: Disaster) -> list[kafka.Read]:
    """Create the primary and archive the flights. Returns the flights as the primary has stored them."""
    east.create_cluster()
    east.confirm_key()
    flights = _produce_flights(east)
    east.wait_for_restore_point()
    return flights


def move_clients(east: Disaster, west: Disaster, flights: list[kafka.Read]) -> None:
    """Switch over under load, and check the result."""
    steps = east.steps
    with (
        RegionClients(east.cluster.client(), "east", TOPIC, GROUP) as old,
        RegionClients(west.cluster.client(), "west", TOPIC, GROUP, retry_seconds=1, lags=False) as new,
    ):
        with steps.step("Start clients in both regions") as step:
            _wait_for_clients(step, old)
            wait_until(lambda: bool(new.errors), "the standby rejects the producer")
            step.result(f"in the east, a producer writes {old.rate} records a second, and {GROUP} is far behind")
            step.result("in the west, the standby rejects the same clients, which keep trying")
        with steps.step("Switch over") as step:
            command = ("sluice", "standby", "switchover", CLUSTER, "--yes")
            step.say(f"kubectl {' '.join(command)}")
            for line in (f"$ kubectl {' '.join(command)}", *west.space.run(*command).splitlines()):
                step.result(line)
            _wait_for_clients(step, new)
            step.result(f"the clients now work in the west, after {measure_gap(old, new):.0f} s without writes")
        with steps.step("Check every record and the group") as step:
            step.say(f"{GROUP} reads the remaining records")
            new.stop_producing()
            wait_until(new.has_caught_up, f"{GROUP} has read all records", every=1)
            old.stop()
            new.stop()
            step.say(f"reading {TOPIC} with another client")
            tell(step, check.check_switchover(east.events, flights, west.cluster.read(TOPIC), old, new))
    west.wait_for_next_timeline()


def _produce_flights(east: Disaster) -> list[kafka.Read]:
    with east.steps.step("Produce the flights") as step:
        client, total = east.cluster.client(), len(east.events)
        data.produce(client, TOPIC, east.events, lambda done: step.say(f"{done:,} of {total:,} acknowledged"))
        step.result(f"{total:,} flights are in {TOPIC}")
        step.say("reading all records, for the check")
        return east.cluster.read(TOPIC)


def create_standby(east: Disaster, namespace: str) -> Disaster:
    """Create a standby, list it in the primary's Archive, and wait until a switchover is possible."""
    with east.steps.step("Create a standby") as step:
        west = east.copy_to(namespace, FOLLOW)
        west.apply("before")
        step.result(f"$ kubectl apply -k {os.path.relpath(west.folder)}")
        seen = partial(show_readiness, step, "standby")
        standby_id = _get_standby(west.space.wait("messagingcluster", CLUSTER, _has_started, seen=seen))["id"]
        patch = (
            "patch",
            archives.KIND,
            ARCHIVE,
            "--type=merge",
            "-p",
            json.dumps({"spec": {"standbys": [standby_id]}}),
        )
        east.space.run(*patch)
        step.result(f"$ kubectl -n {east.namespace} {shlex.join(patch)}")
        west.space.wait("messagingcluster", CLUSTER, _can_switch_over, seen=seen)
        west.space.wait("secret", f"{USER}-kafka", lambda body: body is not None)
        command = ("sluice", "standby", "show", CLUSTER)
        for line in (f"$ kubectl {' '.join(command)}", *west.space.run(*command).splitlines()):
            step.result(line)
        return west


def _get_standby(cluster: Body | None) -> Body:
    return dict((cluster or {}).get("status", {}).get("restore", {}).get("standby", {}))


def _has_started(cluster: Body | None) -> bool:
    return bool(_get_standby(cluster))


def _can_switch_over(cluster: Body | None) -> bool:
    standby = _get_standby(cluster)
    return is_ready(cluster) and standby.get("state") == "Following" and not standby.get("switchoverBlockers")


def _wait_for_clients(step: Step, clients: RegionClients) -> None:
    step.say(f"waiting for the clients in the {clients.name}")
    wait_until(clients.is_working, lambda: f"the clients work; the producer's errors are {dict(clients.errors)}")
