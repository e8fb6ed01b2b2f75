"""Source of a Copy or a Redrive: one topic, or several with a target each; and the plan for each topic."""

from typing import Annotated, Final

from pydantic import Field, model_validator

from sluice.api.base import Model, cel, pattern_message, rules
from sluice.api.choices import OnExpired
from sluice.api.replay_positions import MOST_POSITIONS, DeadLetterPosition
from sluice.api.replay_range import ORDERED, End, Range, Start
from sluice.api.replay_target import MAX_TOPICS
from sluice.api.topic_names import NOT_A_TOPIC_NAME, TOPIC_NAME

_ONE_OR_SEVERAL: Final = (
    "source needs exactly one of the fields topic, topics (for several topics) and deadLettersOf (in a Redrive): set "
    "one of them"
)
_ONE_ID: Final = (
    "source.archive.topicId is the id of one topic: remove it, or create a ReplayJob with source.topic for each topic"
)
_OVERRIDES: Final = (
    "source.range.overrides can't be used with source.topics: set the fields from, to and partitions in the entries of "
    "source.topics instead"
)
_POSITIONS_OR_RANGE: Final = "source.positions can't be combined with source.range: remove one of the two"
_IS_DEFAULT_RANGE: Final = (
    "has(self.range.from.at) && self.range.from.at == 'Earliest' && has(self.range.to.at) && "
    "(!has(self.range.partitions) || self.range.partitions.size() == 0) && "
    "(!has(self.range.overrides) || self.range.overrides.size() == 0) && self.range.latenessSeconds == 3600 && "
    "(!has(self.range.readToEnd) || !self.range.readToEnd)"
)


class SourceTopic(Model):
    """One of several topics that are replayed together."""

    model_config = rules(*ORDERED)

    topic: str = Field(
        min_length=1,
        max_length=249,
        pattern=TOPIC_NAME,
        json_schema_extra=pattern_message(f"source.topics.topic {NOT_A_TOPIC_NAME}"),
        description="Name of the topic in Kafka.",
    )
    from_: Start | None = Field(
        alias="from",
        default=None,
        description="Where the replay starts in this topic (inclusive). Overrides `range.from`.",
    )
    to: End | None = Field(
        default=None, description="Where the replay ends in this topic (exclusive). Overrides `range.to`."
    )
    partitions: list[Annotated[int, Field(ge=0)]] = Field(
        default_factory=list,
        max_length=1000,
        description="Partitions of this topic to replay. Overrides `range.partitions`.",
    )

    def within(self, common: Range) -> Range:
        """The range to replay of this topic: ``common``, overridden by the topic's own settings."""
        own = {"from_": self.from_, "to": self.to, "partitions": self.partitions}
        return common.model_copy(update={name: value for name, value in own.items() if value})


class SourceArchive(Model):
    """The Archive that a replay reads before it continues in Kafka."""

    name: str = Field(
        min_length=1,
        max_length=253,
        description="Name of an Archive of the source cluster, in the cluster's namespace.",
    )
    topic_id: str | None = Field(
        default=None,
        min_length=1,
        max_length=64,
        description=(
            "Kafka's id of the topic, if the archive contains several topics with this name. Default: the topic that "
            "now has this name in Kafka, if it is archived, and otherwise the topic that was archived last."
        ),
    )


class Source(Model):
    """Source of the records."""

    model_config = rules(
        cel("[has(self.topic), has(self.topics), has(self.deadLettersOf)].exists_one(one, one)", _ONE_OR_SEVERAL),
        cel(
            "!has(self.topics) || !has(self.range) || !has(self.range.overrides) || self.range.overrides.size() == 0",
            _OVERRIDES,
        ),
        cel("!has(self.topics) || !has(self.archive) || !has(self.archive.topicId)", _ONE_ID),
        cel(f"!has(self.positions) || !has(self.range) || ({_IS_DEFAULT_RANGE})", _POSITIONS_OR_RANGE),
    )

    topic_: str | None = Field(
        alias="topic",
        default=None,
        min_length=1,
        max_length=249,
        pattern=TOPIC_NAME,
        json_schema_extra=pattern_message(f"source.topic {NOT_A_TOPIC_NAME}"),
        description="Name of the topic in Kafka.",
    )
    topics: list[SourceTopic] | None = Field(
        default=None,
        min_length=1,
        max_length=MAX_TOPICS,
        description=(
            "Several topics to replay together, with one plan. Use it instead of `topic`, with `mode: Copy`. Set "
            "each topic's target in `target.topics`."
        ),
        json_schema_extra={"x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": ["topic"]},
    )
    dead_letters_of: str | None = Field(
        default=None,
        min_length=1,
        max_length=253,
        description=(
            "Name of a ConsumerGroup in this namespace. Use it instead of `topic`, with `mode: Redrive`. It is "
            "required with `mode: Dismiss`. The group's `deadLetters.topic` is used as the source, and is recorded in "
            "`status.sourceTopic`."
        ),
    )
    archive: SourceArchive | None = Field(
        default=None,
        description=(
            "With `mode: Copy`: reads records from this Archive, and the rest of the range from Kafka. The topic "
            "doesn't have to exist in Kafka any more."
        ),
    )
    range: Range = Field(default=Range(), description="The part of each topic that is replayed.")
    positions: list[DeadLetterPosition] | None = Field(
        default=None,
        min_length=1,
        max_length=MOST_POSITIONS,
        description=(
            "With `mode: Dismiss`: the dead letters to give up. Use it instead of `range`. All other dead letters "
            "continue to wait. Positions that no longer wait are left out, with a warning in the plan."
        ),
    )
    on_expired: OnExpired = Field(
        default=OnExpired.FAIL,
        description=(
            "What happens if retention deletes records of the range before they are copied. With `Fail`, the replay "
            "fails and reports the missing offsets. With `Skip`, it continues with the remaining records, and counts "
            "the missing offsets in `progress.expired`. To continue a failed replay, delete it and apply it again with "
            "`Skip`. `Fail` also refuses a Copy if Kafka has already deleted the start of the range, or if part of the "
            "range is missing from its `archive`."
        ),
    )

    @model_validator(mode="after")
    def _one_or_several(self) -> Source:
        # `with_source_topic` adds the topic to the name of a group.
        if ((self.topic_ or self.dead_letters_of) is None) == (self.topics is None):
            raise ValueError(_ONE_OR_SEVERAL)
        if self.topics is not None and self.range.overrides:
            raise ValueError(_OVERRIDES)
        if self.topics is not None and self.archive is not None and self.archive.topic_id is not None:
            raise ValueError(_ONE_ID)
        if self.positions is not None and self.range != Range():
            raise ValueError(_POSITIONS_OR_RANGE)
        return self

    @property
    def topic(self) -> str:
        """The single source topic; raises `LookupError` if there are several (use `ReplayJobSpec.parts`)."""
        if self.topic_ is None:
            raise LookupError("it has several topics: ask its parts")
        return self.topic_
