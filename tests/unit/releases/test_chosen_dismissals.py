"""The previous release's operator finds today's dismissal in the ledger, and gives up no other dead letter."""

import pytest

from harness.simulation.simulation import Simulation
from harness.simulation.subjects.cluster import ExternalCluster
from harness.simulation.subjects.contracts.model import list_records
from harness.simulation.subjects.letters.mornings import Team
from harness.simulation.subjects.replays.episodes import apply_topic
from harness.simulation.subjects.replays.workers import ReplayWorkers
from sluice.journal import ledger
from tests.support.released_code import run_in_release

LETTERS = 10
CHOSEN = [(0, 0), (0, 3), (1, 2)]


def dismiss_today(needs_approval):
    """The ReplayJob's spec, the ledger that this release leaves, and the id of the dead-letter topic."""
    with Simulation([ExternalCluster, ReplayWorkers], 1) as simulation:
        team = Team(simulation, "orders")
        team.apply_group("orders")
        team.fail(LETTERS)
        if needs_approval:
            apply_topic(simulation, "orders", {"partitions": 2, "replayPolicy": {"approvals": 1}})
        positions = [{"partition": partition, "offset": offset} for partition, offset in CHOSEN]
        spec = {"mode": "Dismiss", "source": {"deadLettersOf": "orders", "positions": positions}}
        attempt = simulation.workers.create("hopeless", spec)
        simulation.wait(20)
        assert attempt.phase == ("AwaitingApproval" if needs_approval else "Completed")
        entries = [(record.key, record.value) for _, record in list_records(simulation.kafka, ledger.TOPIC)]
        return spec, entries, simulation.kafka.topics[team.letters].id


def apply_again_and_redrive(spec, entries, topic_id, count):
    """Apply the dismissal where it needs no approval. Return its phase, and what a Redrive then doesn't send."""
    from harness.simulation.kafka.batches import NewRecord
    from harness.simulation.simulation import Simulation
    from harness.simulation.subjects.cluster import ExternalCluster
    from harness.simulation.subjects.letters.mornings import Team
    from harness.simulation.subjects.replays.workers import ReplayWorkers
    from sluice.journal import ledger

    with Simulation([ExternalCluster, ReplayWorkers], 1) as simulation:
        kafka = simulation.kafka
        team = Team(simulation, "orders")
        team.apply_group("orders")
        team.fail(count)
        if ledger.TOPIC not in kafka.topics:
            kafka.create_topic(ledger.TOPIC, 1, dict(ledger.CONFIG))
        for key, value in entries:
            value = value.replace(topic_id.encode(), kafka.topics[team.letters].id.encode())
            kafka.produce(ledger.TOPIC, 0, NewRecord(key, value))
        attempt = simulation.workers.create("hopeless", spec)
        simulation.wait(60)
        result = team.run("redrive", "--accept-reordering", "--yes")
        assert result.exit_code == 0, result.output
        return attempt.phase, sorted(team.failed[value] for value in team.list_waiting())


@pytest.mark.parametrize(("needs_approval", "expected_phase"), [(False, "AlreadyCompleted"), (True, "Completed")])
def test_the_previous_release_gives_up_exactly_the_chosen_dead_letters_once(needs_approval, expected_phase):
    stored = dismiss_today(needs_approval)

    phase, unsent = run_in_release(apply_again_and_redrive, *stored, LETTERS)

    assert phase == expected_phase
    assert unsent == CHOSEN
