"""Stories of an Archive that is older than its keep, or has lost a pack."""

from harness.simulation.history import story
from harness.simulation.subjects.archives.storage import ARCHIVE


def test_the_oldest_point_stays_whole_while_kafka_deletes_the_records_that_it_has():
    with story("archives", 1) as simulation:
        simulation.clients.create_clicks(then=12)
        simulation.expiry.pass_days(days=1, then=0)
        simulation.clients.delete_clicks(again=False, then=12)
        for _ in range(3):
            simulation.expiry.pass_days(days=1, then=0)
            points = simulation.get_status(ARCHIVE)["olderPoints"]
            assert points["wholeSince"] == points["oldest"]
        assert simulation.now - simulation.contents.points[min(simulation.contents.points)].time_ms / 1000 > 3 * 86_400


def test_the_writer_copies_a_lost_pack_again_and_a_replay_then_reads_all_records():
    with story("archives", 1) as simulation:
        simulation.clients.produce(name="orders", kind="committed", age="0s", then=12)
        simulation.faults.lose_pack_and_verify(back=1, then=0)
        verified = simulation.get_condition(ARCHIVE, "Verified")
        assert (verified["status"], verified["reason"]) == ("True", "Repaired")
        assert "orders-0" in verified["message"]
        simulation.replays.replay(source="orders", span="all", option="none", skips=False, then=20)
        status = simulation.get_status(simulation.replays.all[0].key)
        assert (status["phase"], status["progress"]["records"], bool(simulation.storage.spoiled)) == (
            "Completed",
            8,
            True,
        )
