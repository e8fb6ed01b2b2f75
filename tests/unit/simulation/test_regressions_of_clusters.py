"""Histories that once found defects in the operation of large clusters.

The checks of the theme run after each act and at the end of a story, and fail the test if a guarantee is broken.
"""

from harness.simulation.history import story


def test_stray_folders_are_deleted_and_a_grown_volume_does_not_stall_the_cluster():
    with story("production", 476) as simulation:
        simulation.outages.lose_machine(node=200, time="20m")
        simulation.replicas.delete_topic()
        simulation.outages.fill_disk(node=303, time="2h")
        simulation.replicas.rebalance()
        simulation.outages.drain(node=203, machines=2, patience=16)
        simulation.changes.change_pods(group=1, restarted=0)
        simulation.episodes.drain_replaced_pool(patience=20)
        simulation.outages.lose_zone(zone="a", time="3h", is_deleted=False)


def test_finished_moves_are_no_longer_throttled():
    with story("production", 2) as simulation:
        simulation.cluster.wait(time="15m")
        simulation.changes.tune(key="num.replica.fetchers", factor=None, then=0.01)
        simulation.outages.grow_volume(node=101)
        simulation.cluster.wait(time="2h")
        simulation.changes.scale(by=-1)
        simulation.outages.lose_zone(zone="b", time="20m", is_deleted=True)
        simulation.outages.grow_volume(node=102)
        simulation.cluster.wait(time="15m", then=0.01)


def test_controllers_are_spread_over_zones():
    with story("production", 3) as simulation:
        simulation.episodes.lose_upgraded_machine(restarted=3, time="20m", then=0.03)


def test_a_pod_that_cannot_be_scheduled_does_not_roll_an_upgrade_back():
    with story("production", 3) as simulation:
        simulation.episodes.lose_upgraded_machine(restarted=2, time="3h", then=0)


def test_a_second_change_does_not_undo_the_running_upgrade():
    with story("production", 5) as simulation:
        simulation.outages.drain(node=1, machines=2, patience=24, then=0)
        simulation.changes.scale(by=1)
        simulation.episodes.lose_upgraded_machine(restarted=2, time="20m")
        simulation.outages.reboot_machine(node=200, recovery="5m")
        simulation.changes.change_pods(group=1, restarted=2)
        simulation.changes.replace_controllers()


def test_the_metric_of_replication_lag_shows_a_lagging_follower():
    with story("production", 33) as simulation:
        simulation.outages.lag(node=0, time="8m")
        simulation.outages.lag(node=300, time="8m", then=0)
        simulation.cluster.kill_operator_after(writes=5, then=0.01)
        simulation.replicas.rebalance()
        simulation.cluster.wait(time="2h", then=0)


def test_an_upgrade_leaves_a_broker_alone_that_recovers_its_logs():
    with story("production", 12) as simulation:
        simulation.outages.make_next_stop_unclean(node=300, recovery="4h")
        simulation.episodes.lose_upgraded_machine(restarted=2, time="20m")


def test_a_replaced_broker_does_not_block_drains():
    with story("production", 88) as simulation:
        simulation.episodes.roll_with_unclean_stop(node=200, recovery="25m")
        simulation.episodes.lose_broker_for_hours(node=301)
        simulation.changes.set_throttle(rate=524288000)


def test_a_new_broker_applies_the_default_settings_of_the_cluster():
    with story("production", 31) as simulation:
        simulation.changes.tune(key="num.replica.fetchers", factor=2, then=0)
        simulation.episodes.drain_during_roll(node=100, patience=0)
        simulation.cluster.wait(time="15m", then=0)


def test_a_rebalance_leaves_each_partition_on_as_many_racks_as_possible():
    with story("production", 19) as simulation:
        simulation.changes.add_racks(restarted=3)


def test_an_eviction_and_a_restart_do_not_take_two_nodes_down():
    with story("production", 2) as simulation:
        simulation.episodes.drain_during_roll(node=201, patience=12, then=0.01)


def test_the_brokers_of_a_removed_pool_are_protected_from_evictions():
    with story("production", 62) as simulation:
        simulation.episodes.drain_replaced_pool(patience=10)


def test_moves_do_not_starve_each_other():
    with story("production", 4) as simulation:
        simulation.busy_moves.move_busy_partitions(cause="drain", node=300, traffic_begins="later")


def test_the_volumes_of_a_pool_that_is_being_replaced_still_grow():
    with story("production", 8) as simulation:
        simulation.volumes.fill_disks_of_replaced_pool(is_stopped=True)


def test_a_broker_that_refills_its_disk_does_not_roll_an_upgrade_back():
    with story("production", 8) as simulation:
        simulation.catching_up.upgrade_busy_broker(node=2, time="3h")


def test_a_hung_broker_can_be_evicted():
    with story("production", 11) as simulation:
        simulation.evictions.hang(node=103, time="20m")


def test_replacing_a_listener_does_not_cut_off_its_clients():
    with story("production", 18) as simulation:
        simulation.listeners.replace_listener(changes_port=True, is_broken=True, restarted=0)


def test_an_erasure_lists_the_volume_of_a_removed_broker():
    with story("production", 26) as simulation:
        simulation.leftovers.remove_lost_broker()


def test_a_refused_or_terminating_object_does_not_stop_the_upkeep_of_the_cluster():
    with story("production", 28) as simulation:
        simulation.changes.scale(by=-1)
        simulation.refusals.hold_object(kind="NetworkPolicy", index=7, time="5h", trouble="none", then=0.01)
        simulation.drains.undrain_stopped_broker(node=0, then=0.01)


def test_a_node_that_cannot_restart_is_not_evicted():
    with story("production", 30) as simulation:
        simulation.evictions.delete_claim(node=2, time="10m")


def test_the_last_copy_of_a_partition_is_kept_after_a_restore_of_the_controllers():
    with story("production", 35) as simulation:
        simulation.last_copies.restore_controllers(loses="topic", then_shrinks=False, then=0.03)


def test_a_rolling_restart_lets_a_waiting_drain_go_first():
    with story("production", 59) as simulation:
        simulation.episodes.lose_upgraded_machine(restarted=3, time="20m")
        simulation.episodes.lose_broker_for_hours(node=201)
        simulation.cluster.wait(time="3m")
        simulation.outages.lose_zone(zone="a", time="3h", is_deleted=False)
        simulation.removed_ids.remove_broker(position=0)
        simulation.refusals.hold_object(kind="StatefulSet", index=10, time="10m", trouble="lost broker", then=0.03)
        simulation.episodes.drain_during_slow_roll(patience=14, is_tainted=False, then=0)
