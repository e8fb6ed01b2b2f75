"""Histories that once found defects in Copies, Redrives and Rewinds.

The checks of the theme run after each act and at the end of a story, and fail the test if a guarantee is broken.
"""

from harness.simulation.history import story


def test_a_copy_into_a_held_compacted_topic_replaces_no_newer_value():
    with story("replays", 13) as simulation:
        simulation.faults.kill_operator_after(writes=9)
        simulation.copies.hold_target()
        simulation.copies.copy(target="compacted", name="a", span="today", option="skip present")


def test_a_dead_letter_comes_back_with_its_key_headers_and_timestamp():
    with story("redrives", 1) as simulation:
        simulation.redrives.redrive(kind="copies", which="all")


def test_a_redrive_of_pointers_by_key_sends_each_selected_record_once():
    with story("redrives", 2) as simulation:
        simulation.redrives.redrive(kind="pointers", which="key a")


def test_a_rewind_to_the_last_snapshot_counts_each_record_that_the_group_skips():
    with story("redrives", 12) as simulation:
        simulation.rewinds.rewind(to="the start", named=False, only_back=True)
        simulation.rewinds.rewind(to="the last snapshot", named=False, only_back=False)


def test_a_rewind_leaves_the_internal_topics_of_kafka_streams_as_they_are():
    with story("redrives", 3) as simulation:
        simulation.rewinds.aggregate_with_streams()
        simulation.rewinds.rewind(to="the start", named=False, only_back=False)


def test_a_copy_keeps_its_frozen_range_when_its_handling_of_errors_changes():
    with story("replays", 31) as simulation:
        simulation.copies.copy(target="plain", name="a", span="all", option="fail at bad values")
        simulation.copies.produce(count=4, age="2d", kind="plain")
        simulation.copies.change_on_error()


def test_following_the_advice_after_a_change_of_range_copies_all_that_was_requested():
    with story("replays", 15) as simulation:
        simulation.copies.copy_first(target="plain", span="today", option="fail at bad values")
        simulation.copies.produce(count=4, age="0s", kind="plain")
        simulation.copies.change_range(span="until tomorrow")
        simulation.copies.follow_advice()


def test_a_copy_whose_source_is_created_again_copies_everything_or_reports_what_is_missing():
    with story("replays", 14) as simulation:
        simulation.copies.copy(target="plain", name="b", span="all", option="skip present")
        simulation.copies.create_source_again()
        simulation.copies.apply_earlier_spec(back=2)
        simulation.copies.follow_advice()


def test_sluice_does_not_make_a_group_repeat_an_at_most_once_topic():
    with story("policies", 1) as simulation:
        simulation.lost.lose(
            delivery="AtMostOnce", start="Time", protection="snapshots", loss="expiry", is_kept=False, death=2, then=35
        )


def test_a_redrive_to_another_topic_puts_each_key_into_its_partition():
    with story("letters", 3) as simulation:
        simulation.routes.move_and_send_on(partitions=7, partitioner="CRC32", dies_after=7, then=0.01)


def test_a_topic_keeps_its_policy_in_its_deletion_window():
    with story("policies", 8) as simulation:
        simulation.guarded.copy(
            mode="Redrive",
            policy="the topic asks for two",
            residency="anywhere",
            target="eu",
            abroad="anywhere",
            delivery="ExactlyOnce",
            confirmation=True,
            of_sibling=False,
            fate="is deleted",
            early=False,
            glass=False,
            death=None,
        )


def test_dead_letters_that_a_filtered_redrive_has_sent_are_no_longer_counted():
    with story("triage", 1) as simulation:
        simulation.redrives.send_some(
            group="shop-billing", select="shop.BadCard", span="waiting before a time", trouble="worker dies at write 3"
        )


def test_dead_letters_that_a_filtered_redrive_has_sent_are_not_sent_again():
    with story("triage", 1) as simulation:
        simulation.redrives.send_some(
            group="shop-mailing", select="two causes", span="waiting", trouble="worker dies at write 3"
        )


def test_dead_letters_that_were_given_up_are_not_sent_after_a_recovery():
    with story("triage", 6) as simulation:
        simulation.backlog.read_reasons()
        simulation.backlog.restart_operator()
        simulation.backlog.fail(count=1)
        simulation.dismissals.give_up(group="shop-billing", which="all", trouble=None)
        simulation.redrives.send_all(group="shop-billing")
        simulation.redrives.send_some(group="shop-billing", select="two causes", span="waiting", trouble=None, then=35)
        simulation.recoveries.note_time()
        simulation.recoveries.recover(way="failover", delay=4)
        simulation.redrives.send_all(group="shop-billing", then=0)


def test_a_dismissal_does_not_count_dead_letters_that_were_sent():
    with story("triage", 8) as simulation:
        simulation.redrives.send_some(
            group="shop-refunding", select="all", span="waiting in partition 1", trouble="operator dies at write 15"
        )
        simulation.redrives.send_some(
            group="shop-billing",
            select="shop.BadCard",
            span="waiting before a time",
            trouble="deleted while the operator dies",
        )
        simulation.backlog.read_reasons()
        simulation.dismissals.give_up(group="shop-billing", which="all", trouble=None)


def test_dead_letters_are_not_sent_again_after_a_switchover():
    with story("triage", 9) as simulation:
        simulation.redrives.send_some(
            group="shop-billing", select="one key", span="from an offset", trouble=None, then=0.01
        )
        simulation.dismissals.give_up(group="shop-billing", which="the first two", trouble=None, then=0)
        simulation.backlog.fail(count=9, then=0)
        simulation.redrives.send_all(group="shop-billing", then=0.03)
        simulation.backlog.fail(count=9, then=35)
        simulation.redrives.send_some(group="shop-billing", select="one key", span="waiting", trouble=None)
        simulation.recoveries.recover(way="switchover", delay=12, then=35)
        simulation.backlog.fail(count=1)
        simulation.redrives.send_all(group="shop-billing")


def test_a_redrive_that_has_no_room_to_record_more_loses_no_dead_letter_behind_an_aborted_transaction():
    with story("careless_groups", 2197) as simulation:
        simulation.shop.open(
            neighbour="shares the origin", in_transactions=True, retention="forever", has_little_room=True
        )
        simulation.rewinds.rewind(group="shipping", to="2d", stops="later", then=35)
        simulation.redrives.redrive(group="shipping", select="some keys")


def test_another_groups_recent_dead_letter_does_not_hide_that_a_redrive_would_follow_newer_records():
    with story("careless_groups", 2064) as simulation:
        simulation.shop.open(neighbour="shares the dead-letter topic")
        simulation.redrives.redrive(group="shipping", span="between offsets")
