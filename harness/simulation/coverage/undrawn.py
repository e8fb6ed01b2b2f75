"""The fields on which no check of the simulation depends, each with the reason, and with the tests that have it."""

UNDRAWN = {
    "DeletedTopic.floors.earlierConsent": "It matters only if a class is lowered twice to the same `keep`, the second"
    " time after the Topic's deletion. tests/unit/simulation/test_minimum_retentions.py has that for a Topic's own.",
    "DeletedTopic.former.retention.lateRecords": "It is read only to repair drift while a restored Topic waits for a"
    " consent, which no history draws.",
    "DeletedTopic.former.retention.untilConsumedBy.atMost": "Kafka's `retention.ms` decides on the consent. This copy"
    " only words the advice, and repairs drift while a restored Topic waits for that consent.",
    "ReplayJob.mode": "Each mode needs fields that the others forbid, so a spec with another mode is refused as a"
    " whole. The themes `copying` and `redrives` run all three.",
    "ReplayJob.source.range.to.at": "Its only value is the default. The theme `copying` draws it in overrides.",
    "ReplayJob.source.topics.topic": "It has to equal an entry's `source` in `target.topics`, so a spec in which only"
    " one of them differs is refused as a whole. The theme `copying` checks the records of each pair.",
    "ReplayJob.target.topics.source": "The same as for `ReplayJob.source.topics.topic`.",
    "MessagingCluster.deletionProtection": "The theme `operations` checks it, but the measure can't show that:"
    " the operator reads it from the stored object, and only a parsed spec is misread."
    " tests/unit/simulation/test_cluster_deletion.py has it as well.",
    "MessagingCluster.allowListenerOutage": "Only the webhook reads it, from the unparsed request. The themes `open`,"
    " `endpoints` and `production` set it, and tests/unit/simulation/test_listener_changes.py has the refusal.",
    "MessagingCluster.failover.allowMinInSyncReplicas": "It takes away the eligible replicas on which the remedies of"
    " the theme `sickness` rely. tests/unit/simulation/test_sick_leader_settings.py has both outcomes.",
    "Archive.clusterRef.namespace": "Its only valid value is its default. tests/unit/handlers/test_archives.py has the"
    " refusal of others.",
    "DeletedTopic.clusterRef.namespace": "In the DeletedTopic that Sluice acts on, it equals its default. It only marks"
    " the copy in the Topic's namespace, which tests/unit/engine/window/test_windows.py shows to have no effect.",
}
"""By the field's path. A path names one field, so that a new field beside it can't be forgotten."""
