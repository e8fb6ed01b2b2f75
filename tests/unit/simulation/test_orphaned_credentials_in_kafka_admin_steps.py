"""A cluster that Sluice runs regularly removes the logins that workers have left behind."""

from harness.simulation.history import story


def test_the_logins_of_deleted_replays_and_archives_are_removed_and_others_stay():
    orphans = {"sluice-replay-0123456789ab", "sluice-archive-0123456789ab"}
    with story("small", 1) as simulation:
        for name in (*orphans, "alice"):
            simulation.kafka.set_password(name, "secret")
        simulation.skip(2 * 660)
        assert simulation.kafka.credentials.keys() & {*orphans, "alice"} == {"alice"}
