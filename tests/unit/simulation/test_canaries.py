"""Stories of canaries that clients judge, and of soaks. Each episode checks its own outcome."""

import pytest

from harness.simulation.history import story
from harness.simulation.subjects.operations.cluster import PROMPTLY, SAMPLE_INTERVAL, SAMPLING


def _list_setbacks(simulation):
    """The reasons of the ``Ready`` condition with which an upgrade was paused for its clients, or rolled back."""
    reasons = {notice.reason for notice in simulation.notices if notice.source == "condition"}
    return reasons & {"ClientsFailing", "UpgradeRolledBack"}


@pytest.mark.parametrize(
    ("change", "death"),
    [
        ("request limit", None),
        ("request limit, synchronous", "75s"),
        ("one group's mechanism", "100s"),
        ("authorizer", "25s"),
        ("session limit", "8 writes"),
    ],
)
def test_a_canary_that_refuses_clients_is_rolled_back(change, death):
    with story("operations", 1) as simulation:
        simulation.verdicts.refuse_clients(change=change, is_noisy=True, death=death)
        assert "UpgradeRolledBack" in _list_setbacks(simulation)


def test_a_rollback_names_a_dynamic_setting_that_has_changed_recently():
    with story("operations", 1) as simulation:
        simulation.verdicts.refuse_by_dynamic_setting()
        assert "max.connections.per.ip" in " ".join(simulation.cluster.read_upgrade()["evidence"])


@pytest.mark.parametrize(("moment", "is_judged"), [("step", True), ("last soak", False)])
def test_clients_judge_a_soak_only_while_unchanged_brokers_exist(moment, is_judged):
    with story("operations", 1) as simulation:
        simulation.verdicts.refuse_later(moment=moment)
        assert ("UpgradeRolledBack" in _list_setbacks(simulation)) == is_judged


@pytest.mark.parametrize(
    ("change", "is_rolled_back"),
    [
        ("closed connections", False),
        ("failed logins", True),
        ("silent partition", True),
        ("behind health checks", True),
        ("silent group", True),
    ],
)
def test_a_pause_has_a_deadline_only_for_failed_logins_and_silence(change, is_rolled_back):
    with story("operations", 1) as simulation:
        simulation.verdicts.pause_for_clients(change=change, ending="deadline")
        assert ("UpgradeRolledBack" in _list_setbacks(simulation)) == is_rolled_back


def test_a_canary_whose_topic_has_fallen_silent_continues_when_the_records_come_back():
    with story("operations", 1) as simulation:
        simulation.verdicts.pause_for_clients(change="blocked connections", ending="recovery")
        assert _list_setbacks(simulation) == {"ClientsFailing"}


def test_a_second_change_is_not_blamed_for_a_job_that_ended_before_it():
    with story("operations", 1) as simulation:
        simulation.verdicts.change_again_after_job()
        assert _list_setbacks(simulation) == set()


def test_a_second_change_does_not_hide_a_silent_topic():
    with story("operations", 1) as simulation:
        simulation.verdicts.edit_paused_upgrade(change="blocked connections", edit="unrelated")
        assert "ClientsFailing" in _list_setbacks(simulation)


@pytest.mark.parametrize(("change", "soak"), [("silent partition", 60), ("old TLS", 300)])
def test_a_pause_ends_in_a_rollback_although_the_refused_producer_has_given_up(change, soak):
    with story("operations", 1) as simulation:
        simulation.verdicts.give_up_in_pause(change=change, soak=soak, patience=90)
        assert _list_setbacks(simulation) == {"ClientsFailing", "UpgradeRolledBack"}


@pytest.mark.parametrize(("change", "soak"), [("record size", 1), ("old TLS", 20), (None, 1)])
def test_a_soak_of_seconds_ends_in_a_verdict(change, soak):
    with story("operations", 1) as simulation:
        simulation.verdicts.soak_briefly(change=change, soak=soak)
        assert ("UpgradeRolledBack" in _list_setbacks(simulation)) == bool(change)


@pytest.mark.parametrize(("fault", "since"), [("errors", "change"), ("no response", "change"), ("no response", "soak")])
def test_counters_roll_a_canary_back_although_offsets_cannot_be_read(fault, since):
    with story("operations", 1) as simulation:
        simulation.verdicts.hide_offsets(fault=fault, since=since, change="record size")
        assert "UpgradeRolledBack" in _list_setbacks(simulation)


@pytest.mark.parametrize("since", ["change", "soak"])
def test_offsets_that_cannot_be_read_are_not_taken_for_an_idle_cluster(since):
    with story("operations", 1) as simulation:
        simulation.verdicts.hide_offsets(fault="errors", since=since, change=None)
        assert not any("no client" in notice.text for notice in simulation.notices)


def test_the_busy_topic_among_many_judges_the_canary_of_a_cluster_that_has_grown():
    with story("operations", 1) as simulation:
        simulation.verdicts.refuse_among_many_topics(change="request limit", has_grown=True)
        assert "UpgradeRolledBack" in _list_setbacks(simulation)


@pytest.mark.parametrize("sequel", ["load", "upgrade"])
def test_an_acceptance_covers_neither_other_checks_nor_the_next_upgrade(sequel):
    with story("operations", 1) as simulation:
        simulation.verdicts.accept_break(change="failed logins", sequel=sequel)
        assert _list_setbacks(simulation) == {"ClientsFailing", "UpgradeRolledBack"}


def test_removing_a_listener_in_use_pauses_until_a_person_accepts_it():
    with story("operations", 1) as simulation:
        simulation.verdicts.remove_listener(users="producers")
        assert _list_setbacks(simulation) == {"ClientsFailing"}


@pytest.mark.parametrize(
    ("event", "background"),
    [
        ("job ends", "loud noise on one broker"),
        ("consumer is killed", "faint noise"),
        ("topic is deleted", "steady"),
        ("errors of a restart", "bursts"),
    ],
)
def test_harmless_events_in_a_soak_neither_pause_nor_roll_back(event, background):
    with story("operations", 1) as simulation:
        simulation.verdicts.change_harmlessly(event=event, background=background)
        assert not _list_setbacks(simulation)


def test_an_idle_cluster_reports_that_no_client_has_tested_the_canary():
    with story("operations", 1) as simulation:
        simulation.verdicts.change_idle_cluster(has_groups=True)
        assert "no client" in simulation.cluster.read_upgrade()["clients"]


def test_a_canary_is_not_blamed_for_a_broker_that_hangs():
    with story("operations", 1) as simulation:
        simulation.verdicts.lose_other_broker(is_bad=False)
        assert "UpgradeRolledBack" not in _list_setbacks(simulation)


def test_sampling_does_not_delay_the_repair_of_a_node():
    with story("operations", 1) as simulation:
        simulation.sampling.repair_broken_node(node=1, is_sampling=True)
        assert simulation.cluster.read_upgrade()["phase"] == "Complete"


def test_the_canary_is_the_broker_that_clients_use():
    with story("operations", 1) as simulation:
        simulation.sampling.choose_canary(rank=1, rival="without groups")
        assert simulation.cluster.restarts[0].node == 2


def test_each_soak_runs_in_full_after_minutes_of_catching_up():
    with story("operations", 1) as simulation:
        simulation.soaks.catch_up_slowly(catch_up=320, soak=300)
        canary, second, *_ = simulation.cluster.restarts
        assert second.stopped - canary.back >= 320 + 300 - 3


def test_a_last_soak_of_a_day_ends_though_nodes_restart_every_seven_hours():
    with story("operations", 1) as simulation:
        simulation.soaks.restart_in_long_last_soak()
        assert simulation.cluster.read_upgrade()["phase"] == "Complete"


@pytest.mark.parametrize(
    ("skew", "node", "is_bad"),
    [("busier", 1, False), ("nearly full", 0, False), ("slower", 1, False), ("busier", 1, True)],
)
def test_a_broker_that_was_always_different_is_compared_with_itself(skew, node, is_bad):
    with story("operations", 1) as simulation:
        simulation.soaks.upgrade_skewed_broker(skew=skew, node=node, is_bad=is_bad)
        assert ("UpgradeRolledBack" in _list_setbacks(simulation)) == is_bad


@pytest.mark.parametrize("upgrade", ["default", "no check of clients", "only the probe"])
def test_a_new_operator_measures_a_slow_broker_before_the_change(upgrade):
    with story("operations", 1) as simulation:
        simulation.soaks.upgrade_skewed_broker(
            skew="slower", node=1, is_bad=False, upgrade=upgrade, is_new_operator=True
        )
        assert not _list_setbacks(simulation)


def test_a_probe_that_rarely_runs_delays_a_change_by_a_minute_at_most():
    with story("operations", 1) as simulation:
        cluster = simulation.cluster
        cluster.begin_episode()
        simulation.probe.turn_on(intervalSeconds=3600)
        put_back = cluster.change_revision()
        cluster.apply()
        assert cluster.pass_time(SAMPLING + PROMPTLY, until=lambda: cluster.restarts, jumps=(SAMPLE_INTERVAL,))
        simulation.probe.turn_off()
        put_back()
        cluster.end_episode()
