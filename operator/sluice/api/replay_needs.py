"""Requirements on a ReplayJob's spec by mode, as messages for users whose spec breaks them."""

from typing import Final

COPY_NEEDS: Final = (
    "mode Copy needs source and target, and can't have rewind or redrive: correct these fields, or set mode to Rewind "
    "or Redrive"
)
REDRIVE_NEEDS: Final = (
    "mode Redrive needs source and redrive, and can't have target, rewind, skipPresent or ordering: SkipSuperseded"
)
REWIND_NEEDS: Final = (
    "mode Rewind needs rewind, and copies nothing: remove source, target, redrive, select, headers, provenance, "
    "validation, excludeReplayed, skipPresent, ordering, pace, parallelism, backoffLimit and template"
)
DISMISS_NEEDS: Final = (
    "mode Dismiss needs source.deadLettersOf, and sends nothing: remove target, redrive, rewind, select, headers, "
    "provenance, validation, excludeReplayed, skipPresent, ordering, allowRepeatsIn, pace, parallelism, backoffLimit, "
    "activeDeadlineSeconds and template"
)
POSITIONS_NEED_DISMISS: Final = (
    "source.positions works only with mode Dismiss: remove it, and select the records with source.range or select"
)
ANOTHER_CLUSTER: Final = "target.clusterRef refers to the source's cluster: remove it, or set another cluster"
ONTO_ITSELF: Final = (
    "dead letters can't be sent to the topic that they are read from: set another target in redrive.topics"
)
ONLY_REDRIVE: Final = (
    "source.deadLettersOf works only in mode Redrive or Dismiss: set one of these modes, or use source.topic instead"
)
ARCHIVE_NEEDS_COPY: Final = (
    "source.archive works only in mode Copy: copy the dead letters from the archive into a topic first, and redrive "
    "them from there"
)
LOOKS_AT_SAME_PARTITION: Final = (
    "ordering: SkipSuperseded and skipPresent can't be used with this target.partitioning, because they search the "
    "target partition with the same number, while the records go to other partitions. Remove ordering: SkipSuperseded "
    "and skipPresent, or set target.partitioning: Preserve"
)
CONVERTS_FIELDS: Final = (
    "skipPresent.by: Field can't be used with target.schema: Translate or Migrate, because source and target have "
    "different schemas: use by: Provenance or Header"
)
SEVERAL_TOPICS: Final = (
    "in mode Copy, each topic of source.topics needs an entry in target.topics, and vice versa: set a target for each "
    "source topic"
)
# Records of two topics would have no order between them, and, from another cluster, one position for both.
OWN_TARGETS: Final = "two source topics can't go to one target: create a separate ReplayJob for each source topic"
COPY_ONTO_ITSELF: Final = (
    "a topic can't be copied onto itself or onto another source topic of the same replay, because records would be "
    "duplicated: choose another target. To make a consumer group read records again, use kubectl sluice group rewind, "
    "or mode: Rewind. To read an earlier topic of that name from an archive, set source.archive.topicId"
)
NO_DEAD_LETTERS_THERE: Final = (
    "validation.deadLetterTopic can't be a source or a target of the replay: choose another topic"
)
