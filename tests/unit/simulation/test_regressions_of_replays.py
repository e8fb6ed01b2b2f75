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
