"""Histories that once found defects in standbys and promotions.

The checks of the theme run after each act and at the end of a story, and fail the test if a guarantee is broken.
"""

from harness.simulation.history import story


def test_a_failover_on_a_copy_of_the_bucket_leaves_the_real_archive_alone():
    with story("standby", 5) as simulation:
        simulation.visitors.rehearse_on_copy(afterwards="real bucket")


def test_a_standby_keeps_its_good_copy_of_a_topic_whose_archive_is_damaged():
    with story("standby", 6) as simulation:
        simulation.obstacles.lose_packs(mode="Failover", cause="hold")


def test_a_restore_for_staging_does_not_take_the_archive():
    with story("standby", 9) as simulation:
        simulation.visitors.restore_for_staging(is_primary_down=True)


def test_a_reopened_primary_is_not_reported_as_closed():
    with story("standby", 15) as simulation:
        simulation.promotions.switch_over(
            step=0,
            side="primary",
            fault="bucket",
            writes=5,
            twist=None,
            accident="lost map records",
            sequel="archive taken back",
        )


def test_a_cluster_that_was_once_promoted_becomes_a_standby_again():
    with story("standby", 18) as simulation:
        simulation.visitors.rehearse_on_copy(afterwards="own topics left")


def test_residency_stops_the_copy_and_not_the_failover():
    with story("standby", 22) as simulation:
        simulation.obstacles.move_standby_out_of_residency(mode="Failover", then=0.01)


def test_a_promotion_that_is_left_in_git_does_not_close_the_primary():
    with story("standby", 23) as simulation:
        simulation.visitors.rehearse_on_copy(afterwards="same manifest")


def test_a_leaderless_partition_does_not_block_a_failover_that_gives_its_topic_up():
    with story("standby", 26) as simulation:
        simulation.obstacles.lose_leader_on_standby(name="shop-orders", mode="Failover")


def test_the_metrics_that_brokers_write_do_not_block_a_switchover():
    with story("standby", 30) as simulation:
        simulation.obstacles.let_brokers_report_metrics()


def test_a_standby_keeps_the_topics_that_a_lost_acl_hides():
    with story("standby", 42) as simulation:
        simulation.obstacles.hide_topics(mode="Switchover", name="shop-ledger", days=0, then=0.01)


def test_a_standby_keeps_a_topic_of_which_the_primary_has_lost_a_few_records():
    with story("standby", 4) as simulation:
        simulation.promotions.switch_over(
            step=6,
            side="standby",
            fault="restore of objects",
            writes=2,
            twist=None,
            accident=None,
            sequel="restoreFrom removed and reverted",
        )
        simulation.promotions.fail_over(
            lost="region", step=None, writes=2, accident=None, is_power_cut=False, sequel=None
        )
        simulation.damage.cause(accident="lost records", name="shop-orders", is_busy=False)
        simulation.following.catch_up()
        simulation.clients.work(variant=909)
        simulation.changes.hold(name="shop-customers")
        simulation.clients.work(variant=790)
        simulation.changes.release(then=0.01)
        simulation.clients.move_group(to="zero")
        simulation.changes.pass_days(days=1)
        simulation.outages.wait(seconds=12)
        simulation.changes.elect_unclean_leader(name="shop-orders", then=0.01)
        simulation.following.catch_up()


def test_a_standby_keeps_its_copy_of_a_log_that_the_primary_has_lost():
    with story("standby", 12) as simulation:
        simulation.losses.lose_and_decide(
            what="whole and groups",
            scope="partition",
            name="shop-customers",
            is_busy=False,
            seconds=0,
            days=8,
            decision="switchover",
            then=0,
        )


def test_a_standby_keeps_the_groups_that_the_primary_has_lost():
    with story("standby", 19) as simulation:
        simulation.visitors.open_second_standby(approvals=0, is_behind=False)
        simulation.damage.cause(accident="lost records", name="shop-orders", is_busy=False)
        simulation.changes.pass_days(days=8, then=0.03)
        simulation.clients.work(variant=644)
        simulation.changes.hold(name="shop-customers")
        simulation.losses.lose(what="end", scope="partition", name="shop-ledger", is_busy=False, then=35)
        simulation.clients.work(variant=665)
        simulation.requests.miss_deadline(step=0, loses_bucket=True, then=0.01)
        simulation.clients.work(variant=583)
        simulation.outages.wait(seconds=5)
        simulation.promotions.cancel_switchover(step=6, side="primary", writes=None)
        simulation.following.catch_up()
        simulation.losses.lose(what="end", scope="topic", name="shop-orders", is_busy=False)
        simulation.losses.lose(what="whole and groups", scope="topic", name="shop-ledger", is_busy=False)
