"""Histories that once found defects in retention, Erasures and recoveries.

The checks of the theme run after each act and at the end of a story, and fail the test if a guarantee is broken.
"""

from harness.simulation.history import story


def test_compaction_that_is_configured_under_a_hold_removes_no_record_without_a_confirmation():
    with story("retention", 112) as simulation:
        simulation.episodes.configure_while_held(name="customers", before="for ever", during="compacted")


def test_a_restored_topic_is_not_deleted_when_a_backup_brings_its_deletion_window_back():
    with story("retention", 15) as simulation:
        simulation.episodes.go_back_into_window(name="customers", since="restore", statuses=True)


def test_restoring_a_topic_that_was_deleted_by_mistake_brings_its_offsets_back():
    with story("retention", 3) as simulation:
        simulation.episodes.delete_by_mistake(name="orders", window="30d", with_group=True)


def test_the_date_of_an_erasure_remains_true_when_its_topic_is_deleted():
    with story("erasures", 22) as simulation:
        simulation.erasures.erase_and_delete(name="orders", window="30d", key="text", limited=False)


def test_an_erasure_lists_the_dead_letter_topic_as_a_copy():
    with story("erasures", 19) as simulation:
        simulation.erasures.declare_dead_letters(name="orders")
        simulation.erasures.erase(name="orders", key="text", given="hex")


def test_backfilled_records_keep_their_minimum_retention_when_the_class_is_lowered():
    with story("retention", 17) as simulation:
        simulation.episodes.backfill_and_lower_class(name="customers", keep="21d", age="very late")


def test_lowering_a_class_shortens_only_the_topics_that_were_shown_for_review():
    with story("retention", 4) as simulation:
        simulation.episodes.review_and_lower_class(name="customers", paused=True)


def test_producers_of_a_restored_topic_are_not_refused_after_a_restore_without_statuses():
    with story("retention", 14) as simulation:
        simulation.episodes.go_back_into_window(name="customers", since="restore, and a backup", statuses=False)


def test_a_hold_that_is_in_effect_raises_no_alarm_while_kafka_refuses_to_describe_settings():
    with story("retention", 18) as simulation:
        simulation.faults.skip(time="40d")
        simulation.episodes.release_while_refused(name="customers", request="DescribeConfigs")


def test_an_erasure_in_a_deleted_topic_is_not_stuck_on_a_request_that_kafka_refuses():
    with story("erasures", 14) as simulation:
        simulation.erasures.erase_and_delete(name="customers", window="3d", key="number 9", limited=True)


def test_finished_rewinds_and_minimum_retentions_outlast_a_restore_and_a_new_cluster_name():
    with story("recoveries", 1) as simulation:
        simulation.workers.end_pod(how="evict")
        simulation.finished.rewind(to="the start")
        simulation.finished.rewind(to="the start")
        simulation.kept.leave_class(state="waits")
        simulation.pointers.fail(then=0.01)


def test_after_a_restore_a_redrive_of_pointers_sends_only_records_that_have_failed():
    with story("recoveries", 1) as simulation:
        simulation.pointers.fail(then=0.01)
