"""After a rollback, the previous release's operator gives up no dead letter that a dismissal hasn't chosen."""

import pytest

from harness.simulation.kubernetes.chart import load_crds
from harness.simulation.simulation import Simulation
from harness.simulation.subjects.cluster import ExternalCluster
from harness.simulation.subjects.contracts.model import list_records
from harness.simulation.subjects.letters.mornings import Team
from harness.simulation.subjects.replays.episodes import apply_topic
from harness.simulation.subjects.replays.workers import ReplayWorkers
from sluice.journal import ledger
from tests.support.released_code import run_in_release

LETTERS = 10
CHOICES = {"scattered": [(0, 0), (0, 3), (1, 2)], "adjacent": [(0, 0), (0, 1), (1, 3)]}


def dismiss_today(places, needs_approval):
    """The ReplayJob and the ledger that this release leaves."""
    with Simulation([ExternalCluster, ReplayWorkers], 1) as simulation:
        team = Team(simulation, "orders")
        team.apply_group("orders")
        team.fail(LETTERS)
        if needs_approval:
            apply_topic(simulation, "orders", {"partitions": 2, "replayPolicy": {"approvals": 1}})
        positions = [{"partition": partition, "offset": offset} for partition, offset in places]
        spec = {"mode": "Dismiss", "source": {"deadLettersOf": "orders", "positions": positions}}
        attempt = simulation.workers.create("hopeless", spec)
        simulation.wait(20)
        assert attempt.phase == ("AwaitingApproval" if needs_approval else "Completed")
        entries = [(record.key, record.value) for _, record in list_records(simulation.kafka, ledger.TOPIC)]
        return simulation.get(attempt.key), entries, simulation.kafka.topics[team.letters].id


def roll_back(job, entries, topic_id, count, crds):
    """Run the operator on that state, where no approval is needed any more. Returns what a Redrive then sends."""
    from sluice.api.objects import Key
    from sluice.journal import ledger
    from tests.simulation.kafka import NewRecord
    from tests.simulation.kubernetes import kinds
    from tests.simulation.simulation import Simulation
    from tests.simulation.subjects.cluster import ExternalCluster
    from tests.simulation.subjects.letters.mornings import Team
    from tests.simulation.subjects.replays.workers import ReplayWorkers

    if crds is not None:
        kinds.load_crds = lambda: crds
    with Simulation([ExternalCluster, ReplayWorkers], 1) as simulation:
        violate = simulation.violate
        # With newer CRDs, the unknown field is an error of the ReplayJob.
        simulation.violate = lambda check, details: "older than the CRDs" in str(details) or violate(check, details)
        kafka = simulation.kafka
        team = Team(simulation, "orders")
        team.apply_group("orders")
        team.fail(count)
        if ledger.TOPIC not in kafka.topics:
            kafka.create_topic(ledger.TOPIC, 1, dict(ledger.CONFIG))
        for key, value in entries:
            value = value.replace(topic_id.encode(), kafka.topics[team.letters].id.encode())
            kafka.produce(ledger.TOPIC, 0, NewRecord(key, value))
        del job["metadata"]["resourceVersion"]
        stored = simulation.kubernetes.put(job)
        simulation.wait(60)
        key = Key("ReplayJob", "shop", "hopeless")
        outcome = simulation.get_condition(key, "Ready").get("reason")
        assert simulation.get_condition(team.key, "DeadLettersWithinLimit")["status"] == "True"
        result = team.run("redrive", "--accept-reordering", "--yes")
        assert result.exit_code == 0, result.output
        unsent = sorted(team.failed[value] for value in team.list_waiting())
        return "positions" in stored["spec"]["source"], outcome, unsent


@pytest.mark.parametrize(("choice", "still_given_up"), [("scattered", []), ("adjacent", [(0, 0), (0, 1)])])
def test_a_completed_dismissal_gives_up_at_most_its_own_dead_letters(choice, still_given_up):
    state = dismiss_today(CHOICES[choice], needs_approval=False)
    assert run_in_release(roll_back, *state, LETTERS, None) == (False, "Completed", still_given_up)


@pytest.mark.parametrize(("keeps_crds", "outcome"), [(False, "Refused"), (True, "InvalidSpec")])
def test_a_dismissal_that_awaits_approval_gives_up_nothing(keeps_crds, outcome):
    state = dismiss_today(CHOICES["scattered"], needs_approval=True)
    crds = load_crds() if keeps_crds else None
    assert run_in_release(roll_back, *state, LETTERS, crds) == (keeps_crds, outcome, [])
