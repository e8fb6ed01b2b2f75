"""ReplayJob: one bounded replay, run to completion.

This module contains the spec. `sluice.api.replay` adds the status, which a listing of replays doesn't have to load.
"""

from enum import StrEnum

from pydantic import Field, ValidationInfo, field_validator, model_validator

from sluice.api import replay_needs as needs
from sluice.api.base import ClusterReference, Model, cel, rules
from sluice.api.pods import WorkerPodTemplate
from sluice.api.replay_pace import Pace
from sluice.api.replay_redrive import Redrive
from sluice.api.replay_rewind import Rewind
from sluice.api.replay_risks import Risk
from sluice.api.replay_selection import HeaderChanges, Provenance, Selection, SkipPresent
from sluice.api.replay_source import Source, SourceArchive
from sluice.api.replay_target import Target, TargetPartitioning
from sluice.api.replay_validation import Validation
from sluice.api.topic_names import TopicName


class Ordering(StrEnum):
    """Policy for a replay that puts old values after newer ones."""

    REFUSE = "Refuse"
    ACCEPT_REORDERING = "AcceptReordering"
    SKIP_SUPERSEDED = "SkipSuperseded"


class Mode(StrEnum):
    """Mode of a replay."""

    COPY = "Copy"
    REWIND = "Rewind"
    REDRIVE = "Redrive"
    DISMISS = "Dismiss"


class ReplayJobSpec(Model):
    """One replay. After it is created, only the fields that control how it runs can be changed."""

    model_config = rules(
        cel(
            "self.mode == oldSelf.mode && has(self.source) == has(oldSelf.source) && has(self.target) == "
            "has(oldSelf.target) && has(self.rewind) == has(oldSelf.rewind) && has(self.redrive) == "
            "has(oldSelf.redrive) && (!has(self.redrive) || self.redrive == oldSelf.redrive) && (!has(self.source) || "
            "self.source == oldSelf.source) && (!has(self.target) || self.target == oldSelf.target) && "
            "(!has(self.rewind) || self.rewind == oldSelf.rewind) && self.clusterRef == oldSelf.clusterRef && "
            "self.ordering == oldSelf.ordering && self.dryRun == oldSelf.dryRun && has(self.runId) == "
            "has(oldSelf.runId) && (!has(self.runId) || self.runId == oldSelf.runId)",
            "a replay can't be changed after it was created: delete it, or create another ReplayJob",
        ),
        cel(
            "self.mode != 'Copy' || (has(self.source) && has(self.target) && !has(self.rewind) && !has(self.redrive))",
            needs.COPY_NEEDS,
        ),
        cel(
            "self.mode != 'Rewind' || (has(self.rewind) && !has(self.source) && !has(self.target) && "
            "!has(self.redrive) && self.ordering == 'Refuse' && self.parallelism == 1 && self.backoffLimit == 6 && "
            "!has(self.select) && !has(self.headers) && !has(self.validation) && self.provenance == 'None' && "
            "!self.excludeReplayed && !has(self.skipPresent) && !has(self.pace) && !has(self.template))",
            needs.REWIND_NEEDS,
        ),
        cel(
            "self.mode != 'Redrive' || (has(self.source) && has(self.redrive) && "
            "!has(self.target) && !has(self.rewind) && !has(self.skipPresent) && self.ordering != 'SkipSuperseded')",
            needs.REDRIVE_NEEDS,
        ),
        cel(
            "self.mode != 'Dismiss' || (has(self.source) && has(self.source.deadLettersOf) && !has(self.target) && "
            "!has(self.redrive) && !has(self.rewind) && self.ordering == 'Refuse' && self.parallelism == 1 && "
            "self.backoffLimit == 6 && !has(self.select) && !has(self.headers) && !has(self.validation) && "
            "self.provenance == 'None' && !self.excludeReplayed && !has(self.skipPresent) && !has(self.pace) && "
            "!has(self.template) && !has(self.allowRepeatsIn) && !has(self.activeDeadlineSeconds))",
            needs.DISMISS_NEEDS,
        ),
        cel(
            "!has(self.redrive) || !has(self.source) || !has(self.source.topic) || !self.redrive.topics.exists(t, "
            "(has(t.target) ? t.target : t.origin) == self.source.topic)",
            needs.ONTO_ITSELF,
        ),
        cel(
            "has(self.select) == has(oldSelf.select) && has(self.headers) == has(oldSelf.headers) && "
            "(!has(self.headers) || self.headers == oldSelf.headers) && "
            "(self.mode == 'Redrive' || self.provenance == oldSelf.provenance) && "
            "self.excludeReplayed == oldSelf.excludeReplayed && has(self.skipPresent) == has(oldSelf.skipPresent) && "
            "(!has(self.skipPresent) || self.skipPresent == oldSelf.skipPresent) && has(self.validation) == "
            "has(oldSelf.validation) && (!has(self.validation) || self.validation == oldSelf.validation)",
            "the fields that select or change records can't be changed after a replay was created: delete it, or "
            "create another ReplayJob",
        ),
        cel(
            "!has(self.source) || (has(self.source.topics) == (has(self.target) && has(self.target.topics)) && "
            "(!has(self.source.topics) || (self.source.topics.size() == self.target.topics.size() && "
            "self.source.topics.all(s, self.target.topics.exists(t, t.source == s.topic)))))",
            needs.SEVERAL_TOPICS,
        ),
        cel(
            "!has(self.target) || !has(self.target.topics) || self.target.topics.all(t, "
            "self.target.topics.exists_one(o, o.topic == t.topic))",
            needs.OWN_TARGETS,
        ),
        cel(
            "!has(self.source) || !has(self.target) || has(self.target.clusterRef) || (has(self.source.archive) && "
            "has(self.source.archive.topicId)) || (has(self.source.topic) && has(self.target.topic) ? "
            "self.source.topic != self.target.topic : !has(self.source.topics) || !has(self.target.topics) || "
            "!self.target.topics.exists(t, self.source.topics.exists(s, s.topic == t.topic)))",
            needs.COPY_ONTO_ITSELF,
        ),
        cel(
            "!has(self.validation) || !has(self.validation.deadLetterTopic) || !has(self.source) || !has(self.target) "
            "|| ((has(self.target.clusterRef) || (has(self.source.topic) ? self.source.topic != "
            "self.validation.deadLetterTopic : !has(self.source.topics) || !self.source.topics.exists(s, s.topic == "
            "self.validation.deadLetterTopic))) && (has(self.target.topic) ? self.target.topic != "
            "self.validation.deadLetterTopic : !self.target.topics.exists(t, t.topic == "
            "self.validation.deadLetterTopic)))",
            needs.NO_DEAD_LETTERS_THERE,
        ),
        cel(
            "!has(self.validation) || !has(self.validation.deadLetterTopic) || !has(self.redrive) || "
            "!has(self.source) || ((!has(self.source.topic) || self.source.topic != self.validation.deadLetterTopic) "
            "&& !self.redrive.topics.exists(t, (has(t.target) ? t.target : t.origin) == "
            "self.validation.deadLetterTopic))",
            needs.NO_DEAD_LETTERS_THERE,
        ),
        cel(
            "!has(self.target) || !has(self.target.clusterRef) || self.target.clusterRef.name != self.clusterRef.name "
            "|| (has(self.target.clusterRef.__namespace__) ? !has(self.clusterRef.__namespace__) || "
            "self.target.clusterRef.__namespace__ != self.clusterRef.__namespace__ : "
            "has(self.clusterRef.__namespace__))",
            needs.ANOTHER_CLUSTER,
        ),
        cel(
            "!has(self.target) || self.target.partitioning == 'Preserve' || (self.ordering != 'SkipSuperseded' && "
            "!has(self.skipPresent))",
            needs.LOOKS_AT_SAME_PARTITION,
        ),
        cel(
            "has(self.allowRepeatsIn) == has(oldSelf.allowRepeatsIn) && (!has(self.allowRepeatsIn) || "
            "self.allowRepeatsIn == oldSelf.allowRepeatsIn)",
            "allowRepeatsIn can't be changed after a replay was created: delete it, or create another ReplayJob",
        ),
        cel(
            "has(self.accept) == has(oldSelf.accept) && (!has(self.accept) || self.accept == oldSelf.accept)",
            "accept can't be changed after a replay was created: delete it, or create another ReplayJob",
        ),
        cel(
            "!has(self.target) || !has(self.target.schema) || self.target.schema == 'Keep' || !has(self.skipPresent) "
            "|| !has(self.skipPresent.field)",
            needs.CONVERTS_FIELDS,
        ),
        cel(
            "self.mode == 'Redrive' || self.mode == 'Dismiss' || !has(self.source) || !has(self.source.deadLettersOf)",
            needs.ONLY_REDRIVE,
        ),
        cel("self.mode == 'Copy' || !has(self.source) || !has(self.source.archive)", needs.ARCHIVE_NEEDS_COPY),
        cel("self.mode == 'Dismiss' || !has(self.source) || !has(self.source.positions)", needs.POSITIONS_NEED_DISMISS),
    )

    cluster_ref: ClusterReference = Field(
        description=(
            "The cluster that contains the source. It also contains the target, unless `target.clusterRef` is set."
        )
    )
    mode: Mode = Field(
        default=Mode.COPY,
        description=(
            "`Copy`: copies records from `source` to `target`. `Redrive`: sends the dead letters in `source` back to "
            "their topics, as set in `redrive`. `Rewind`: moves the committed offsets of a consumer group, as set in "
            "`rewind`. `Dismiss`: gives up the waiting dead letters of `source.deadLettersOf`, or those in `source.positions`, "
            "so that they no longer wait. It sends and deletes nothing."
        ),
    )
    source_: Source | None = Field(
        alias="source", default=None, description="The records to replay. Used in every mode except `Rewind`."
    )
    target_: Target | None = Field(
        alias="target", default=None, description="Where the records are copied to. Used with `mode: Copy`."
    )
    redrive_: Redrive | None = Field(
        alias="redrive",
        default=None,
        description="The format of the dead letters, and the topics that they are sent to. Used with `mode: Redrive`.",
    )
    rewind_: Rewind | None = Field(
        alias="rewind",
        default=None,
        description="The consumer group to move, and its new offsets. Used with `mode: Rewind`.",
    )
    select: Selection | None = Field(
        default=None, description="Filters that select which records of the range are copied. Default: all records."
    )
    exclude_replayed: bool = Field(
        default=False,
        description=(
            "If true, records that a replay wrote are skipped. They are recognized by the header `sluice-replay-job` "
            "or `sluice-replay-count`."
        ),
    )
    skip_present: SkipPresent | None = Field(
        default=None,
        description=(
            "Skips records that are already in the target, so that overlapping replays don't create duplicates."
        ),
    )
    headers: HeaderChanges | None = Field(default=None, description="Headers to remove or rename in the copies.")
    provenance: Provenance = Field(
        default=Provenance.NONE,
        validate_default=True,
        description=(
            "Whether each copy gets headers that identify where it came from. `Headers` adds three headers, replacing "
            "any with the same names. `sluice-replay-job` is the ReplayJob's namespace/name, and its `runId` if set. "
            "`sluice-replay-count` is the number of times that the record was replayed. `sluice-replay-source` is the "
            "original topic/partition/offset. In a copy to another cluster, it is prefixed with the source cluster's "
            "namespace/name and a slash. A Redrive always adds these headers."
        ),
    )
    validation: Validation | None = Field(
        default=None,
        description=(
            "Validates values against `spec.schema` of the target's Topic object. If this field isn't set, values "
            "aren't validated."
        ),
    )
    ordering: Ordering = Field(
        default=Ordering.REFUSE,
        description=(
            "What to do if the target has newer records or active producers, so that the replay would write old values "
            "after newer ones. `Refuse` refuses the replay. `AcceptReordering` copies all records. `SkipSuperseded` "
            "skips a record if the target contains a record with the same key and the same or a later timestamp."
        ),
    )
    allow_repeats_in: list[TopicName] | None = Field(
        default=None,
        min_length=1,
        max_length=200,
        description=(
            "Allows this replay to deliver records again in the listed topics, although they are set to `delivery: "
            "AtMostOnce`. This applies both to copying records and to moving a group back. Use the topics' names in "
            "Kafka."
        ),
        json_schema_extra={"x-kubernetes-list-type": "set"},
    )
    accept: list[Risk] | None = Field(
        default=None,
        min_length=1,
        max_length=32,
        description=(
            "Codes of the risks that this replay may take. Sluice refuses a replay that would lose, repeat, misplace "
            "or alter records, and the refusal lists the codes. Approvers and the audit log see what was accepted."
        ),
        json_schema_extra={"x-kubernetes-list-type": "set"},
    )
    dry_run: bool = Field(
        default=False,
        description=(
            "If true, Sluice only makes the plan and shows it in the status. No records are copied, and no offsets are "
            "moved."
        ),
    )
    run_id: str | None = Field(
        default=None,
        min_length=1,
        max_length=64,
        description=(
            "Distinguishes runs of the same replay. A completed replay doesn't run again with the same name and spec, "
            "so set a new `runId` to repeat it."
        ),
    )
    pace: Pace | None = Field(
        default=None,
        description=(
            "Speed limits. Without them, the replay runs as fast as the brokers allow. You can change the limits while "
            "the replay runs. Workers apply a change once the kubelet has delivered it, usually within a minute."
        ),
    )
    parallelism: int = Field(
        default=1,
        ge=1,
        le=100,
        description=(
            "Number of workers. Partitions are distributed among the workers by size. If you change this while the "
            "replay runs, the remaining work is redistributed."
        ),
    )
    backoff_limit: int = Field(
        default=6,
        ge=0,
        le=1000,
        description=(
            "How many times failed workers may be restarted, in total for all workers. Kafka outages and lost "
            "Kubernetes nodes don't count."
        ),
    )
    template: WorkerPodTemplate | None = Field(
        default=None,
        description="Settings for the worker pods. If you change them while the replay runs, the pods are replaced.",
    )
    active_deadline_seconds: int | None = Field(
        default=None,
        ge=1,
        description=(
            "Time limit in seconds, after which the replay fails. As with a Kubernetes Job, the timer stops while the "
            "replay is suspended, and restarts from zero when it is resumed."
        ),
    )
    ttl_seconds_after_finished: int | None = Field(
        default=None,
        ge=0,
        description=(
            "Number of seconds after which a finished ReplayJob is deleted. By default, it is kept. A ReplayJob that "
            "was refused, or a Rewind that has failed, is always kept unless it is a dry run, because a GitOps tool "
            "would apply it again and so repeat the attempt."
        ),
    )

    @field_validator("provenance")
    @classmethod
    def _mark_redriven_records(cls, provenance: Provenance, info: ValidationInfo) -> Provenance:
        """A Redrive counts replays in these headers. Its hashes are the same whether or not its manifest says so."""
        return Provenance.HEADERS if info.data.get("mode") is Mode.REDRIVE else provenance

    @model_validator(mode="after")
    def _fits_its_mode(self) -> ReplayJobSpec:
        self._check_parts_of_mode()
        if self.source_ is not None and (problem := self._explain_bad_topics()):
            raise ValueError(problem)
        if self.source_ and self.source_.dead_letters_of and self.mode not in (Mode.REDRIVE, Mode.DISMISS):
            raise ValueError(needs.ONLY_REDRIVE)
        self._check_options()
        return self

    def _check_parts_of_mode(self) -> None:
        """Raise `ValueError` unless the spec has exactly the parts that its mode uses."""
        parts = {"source": self.source_, "target": self.target_, "redrive": self.redrive_, "rewind": self.rewind_}
        present = {name for name, part in parts.items() if part is not None}
        if self.mode is Mode.COPY and present != {"source", "target"}:
            raise ValueError(needs.COPY_NEEDS)
        if self.mode is Mode.REWIND and (present != {"rewind"} or self._has_copy_options):
            raise ValueError(needs.REWIND_NEEDS)
        if self.mode is Mode.REDRIVE and (present != {"source", "redrive"} or not self._fits_redrive):
            raise ValueError(needs.REDRIVE_NEEDS)
        if self.mode is Mode.DISMISS and (present != {"source"} or self._has_copy_options or not self._fits_dismissal):
            raise ValueError(needs.DISMISS_NEEDS)

    @property
    def _has_copy_options(self) -> bool:
        """Whether a field that only applies to copying records differs from its default."""
        return bool(
            self.ordering != Ordering.REFUSE
            or self.parallelism != 1
            or self.backoff_limit != 6
            or self.select
            or self.headers
            or self.validation
            or self.pace
            or self.template
            or self.exclude_replayed
            or self.skip_present
            or self.provenance is not Provenance.NONE
        )

    def _check_options(self) -> None:
        """Raise `ValueError` if two fields can't be used together."""
        if self.archive is not None and self.mode is not Mode.COPY:
            raise ValueError(needs.ARCHIVE_NEEDS_COPY)
        if self.source_ and self.source_.positions and self.mode is not Mode.DISMISS:
            raise ValueError(needs.POSITIONS_NEED_DISMISS)
        if self.redrive_ and self.source_ and self.source_.topic_ in self.redrive_.targets:
            raise ValueError(needs.ONTO_ITSELF)
        searches_target = self.ordering is Ordering.SKIP_SUPERSEDED or self.skip_present is not None
        if searches_target and self.target_ and self.target_.partitioning is not TargetPartitioning.PRESERVE:
            raise ValueError(needs.LOOKS_AT_SAME_PARTITION)
        if self.converts and self.skip_present and self.skip_present.field:
            raise ValueError(needs.CONVERTS_FIELDS)

    def _explain_bad_topics(self) -> str | None:
        """The reason to refuse the source and target lists of a replay of several topics, or None."""
        read = None if self.source_ is None else self.source_.topics
        written = None if self.target_ is None else self.target_.topics
        if read is None and written is None:
            return None
        if {entry.topic for entry in read or ()} != {pair.source for pair in written or ()}:
            return needs.SEVERAL_TOPICS
        targets = [pair.topic for pair in written or ()]
        return needs.OWN_TARGETS if len(set(targets)) < len(targets) else None

    @property
    def _fits_redrive(self) -> bool:
        return self.skip_present is None and self.ordering is not Ordering.SKIP_SUPERSEDED

    @property
    def _fits_dismissal(self) -> bool:
        unfit = self.allow_repeats_in or self.active_deadline_seconds
        return self.source.dead_letters_of is not None and not unfit

    @property
    def source(self) -> Source:
        """The source of a Copy, a Redrive or a dismissal. Use it only in these modes."""
        return _require_part(self.source_)

    @property
    def archive(self) -> SourceArchive | None:
        """The Archive that is read, or None."""
        return None if self.source_ is None else self.source_.archive

    @property
    def target(self) -> Target:
        """The target of a Copy. Use it only in this mode."""
        return _require_part(self.target_)

    @property
    def converts(self) -> bool:
        """Whether it is a Copy that translates schema ids or migrates values."""
        return self.target_ is not None and self.target_.converts

    @property
    def redrive(self) -> Redrive:
        """The settings of a Redrive. Use them only in this mode."""
        return _require_part(self.redrive_)

    @property
    def parts(self) -> list[ReplayJobSpec]:
        """Split a replay of several topics into one spec for each source topic; ``[self]`` for a single topic."""
        if self.source_ is None or self.source_.topics is None:
            return [self]
        goals = {pair.source: pair.topic for pair in self.target.topics or ()}
        return [
            self.model_copy(
                update={
                    "source_": Source(
                        topic_=entry.topic,
                        archive=self.archive,
                        range=entry.within(self.source.range),
                        on_expired=self.source.on_expired,
                    ),
                    "target_": self.target.model_copy(update={"topic_": goals[entry.topic], "topics": None}),
                }
            )
            for entry in sorted(self.source_.topics, key=lambda entry: entry.topic)
        ]

    @property
    def sources(self) -> list[str]:
        """Names of the topics that a Copy or a Redrive reads; none until `source.deadLettersOf` is looked up."""
        if self.source.topics is not None:
            return sorted(entry.topic for entry in self.source.topics)
        return [] if self.source.topic_ is None else [self.source.topic_]

    @property
    def targets(self) -> list[str]:
        """Names of the topics that a Copy's or a Redrive's records go to; none for a dismissal."""
        if self.mode is Mode.DISMISS:
            return []
        return self.redrive.targets if self.mode is Mode.REDRIVE else [part.target.topic for part in self.parts]

    @property
    def rewind(self) -> Rewind:
        """The settings of a Rewind. Use them only in this mode."""
        return _require_part(self.rewind_)


def _require_part[Part: Model](part: Part | None) -> Part:
    if part is None:
        raise LookupError("it is a ReplayJob of another mode")
    return part
