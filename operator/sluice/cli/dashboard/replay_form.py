"""The fields that the page sends, and the ReplayJob that they stand for."""

import re
from dataclasses import replace
from datetime import UTC, datetime
from typing import Annotated, Any, Final, Literal

from pydantic import AfterValidator, AwareDatetime, BaseModel, BeforeValidator, ConfigDict, Field, NonNegativeInt
from pydantic.alias_generators import to_camel

from sluice.api.objects import Key
from sluice.api.replay_risks import Risk
from sluice.browse.cluster_and_topic_lookup import parse_key
from sluice.browse.session import BrowseError
from sluice.cli.replay.create import ReplayFlags, SelectionFlags, replay_manifest
from sluice.cli.usage_errors_and_suggestions import describe_bad_name

_WAIT_SECONDS: Final = 600
"""Time to stop a group's consumers after a Rewind is started, as with ``group rewind``."""
_TIME_WITHOUT_ZONE: Final = re.compile(
    r"(?P<prefix>time:|snapshot:.*@)?(?P<day>\d{4}-\d\d-\d\d)[ Tt](?P<hour>\d\d?)(?P<rest>:\d\d(:\d\d(\.\d+)?)?)"
)


def _require_object_name(name: str) -> str:
    if refusal := describe_bad_name("object", name):
        raise ValueError(refusal)
    return name


ObjectName = Annotated[str, AfterValidator(_require_object_name)]


def _add_zone(text: str) -> str:
    """A time without a time zone is in UTC, because the page says that all its times are."""
    time = _TIME_WITHOUT_ZONE.fullmatch(text.strip())
    if time is None:
        return text.strip()
    return f"{time['prefix'] or ''}{time['day']}T{time['hour']:0>2}{time['rest']}Z"


TypedBound = Annotated[str, AfterValidator(_add_zone)]
ChosenPartition = Annotated[NonNegativeInt | None, BeforeValidator(lambda chosen: None if chosen == "" else chosen)]


class PageScope(BaseModel):
    """The namespace that the page works in."""

    model_config = ConfigDict(alias_generator=to_camel)

    namespace: ObjectName


class ClusterForm(PageScope):
    """A cluster, and the User that the person has chosen, if any."""

    cluster: str
    user: str | None = None

    @property
    def cluster_key(self) -> Key:
        """The MessagingCluster."""
        return parse_key("MessagingCluster", self.cluster, self.namespace)


class TopicForm(ClusterForm):
    """A topic, by its name in Kafka."""

    topic: str


class PartitionForm(TopicForm):
    """A topic, and one of its partitions unless all are meant."""

    partition: ChosenPartition = None

    @property
    def partitions(self) -> tuple[int, ...] | None:
        """The partitions to read; None for all."""
        return None if self.partition is None else (self.partition,)


class RecordForm(TopicForm):
    """A record, by its position as Sluice prints it."""

    position: str


class GroupForm(ClusterForm):
    """A group, by its id in Kafka."""

    group: str = Field(min_length=1)


class TimelineForm(TopicForm):
    """The time that a timeline shows, in Unix milliseconds: from ``start`` to ``end``, or the ``last`` up to now."""

    start: int | None = Field(default=None, ge=0, lt=2**53)
    end: int | None = Field(default=None, ge=0, lt=2**53)
    last: int | None = Field(default=None, gt=0, lt=2**40)
    buckets: int = Field(ge=2, le=1000)


class SearchForm(PartitionForm):
    """A range and a selection, typed as for ``topic search``. An empty field isn't set."""

    start: TypedBound = Field(default="", alias="from")
    end: TypedBound = Field(default="", alias="to")
    key: str = ""
    key_match: Literal["", "prefix", "regex"] = ""
    header: str = ""
    text: str = ""
    where: str = ""
    read_to_end: bool = True
    unevaluated: str = ""

    def build_selection(self, on_error: str | None = None) -> SelectionFlags:
        """The one selection that both the search and its replay get."""
        keys = {self.key_match: [self.key]} if self.key else {}
        return SelectionFlags(
            keys=keys.get("", ()),
            key_prefixes=keys.get("prefix", ()),
            key_regex=self.key if "regex" in keys else None,
            headers=[self.header] if self.header else (),
            text=self.text or None,
            where=self.where or None,
            on_error=on_error,
        )


class SelectedBytes(BaseModel):
    """The words of a selection for ``--hex``."""

    model_config = ConfigDict(alias_generator=to_camel)

    keys: list[str]
    key_prefixes: list[str]
    headers: list[str]
    text: str | None


class JobForm(ClusterForm):
    """A ReplayJob to be. The server has sent the last two fields, in its first answer about this form.

    Attributes:
        accept: the risks whose boxes the person has checked.
        manifest: the manifest that the page shows.
        now: the time from which that manifest counts an age such as ``6h``.
    """

    name: str
    accept: tuple[Risk, ...] = ()
    manifest: str = ""
    now: AwareDatetime = Field(default_factory=lambda: datetime.now(UTC))


class RewindForm(JobForm):
    """A Rewind, typed as for ``group rewind``. Without a ``topic``, the group moves in all of its topics."""

    group: str
    end: TypedBound = Field(alias="to")
    topic: str = ""
    partition: ChosenPartition = None
    only_back: bool = False
    only_forward: bool = False


class CopyForm(SearchForm, JobForm):
    """The replay of a search. The last three fields are as that search has reported them."""

    target: str
    ordering: Literal["Refuse", "AcceptReordering", "SkipSuperseded"] = "Refuse"
    partitioning: Literal["Preserve", "ByKey"] = "Preserve"
    exclude_on_error: bool = False
    skip_expired: bool = False
    as_bytes: SelectedBytes | None = None

    def build_selection(self, on_error: str | None = None) -> SelectionFlags:
        """The selection of the search, in the bytes that it has found the typed words to stand for."""
        typed = super().build_selection(on_error)
        return typed if self.as_bytes is None else replace(typed, **self.as_bytes.model_dump(), hex=True)


def _list_rewound_topics(form: RewindForm) -> tuple[str, ...]:
    if form.partition is None:
        return (form.topic,) if form.topic else ()
    return (f"{form.topic}:{form.partition}",)


def _list_rewind_flags(form: RewindForm) -> ReplayFlags:
    return ReplayFlags(
        name=form.name,
        cluster=form.cluster.removeprefix(f"{form.namespace}/"),
        source=None,
        target=None,
        start=None,
        end=form.end or None,
        accept=form.accept,
        rewind=form.group,
        topics=_list_rewound_topics(form),
        only_back=form.only_back,
        only_forward=form.only_forward,
        wait_seconds=_WAIT_SECONDS,
        now=form.now,
    )


def _list_copy_flags(form: CopyForm) -> ReplayFlags:
    return ReplayFlags(
        name=form.name,
        cluster=form.cluster.removeprefix(f"{form.namespace}/"),
        source=form.topic,
        target=form.target,
        start=form.start or None,
        end=form.end or None,
        accept=form.accept,
        accept_reordering=form.ordering == "AcceptReordering",
        skip_superseded=form.ordering == "SkipSuperseded",
        selection=form.build_selection("Exclude" if form.exclude_on_error else None),
        read_to_end=None if form.read_to_end else False,
        skip_expired=form.skip_expired,
        by_key=form.partitioning == "ByKey",
        partitions=form.partitions or (),
    )


def build_manifest(form: CopyForm | RewindForm) -> dict[str, Any]:
    """The ReplayJob that ``replay create`` builds from the same words.

    Raises:
        BrowseError: the replay is invalid.
    """
    flags = _list_rewind_flags(form) if isinstance(form, RewindForm) else _list_copy_flags(form)
    return build_from_flags(flags, form.namespace)


def build_from_flags(flags: ReplayFlags, namespace: str) -> dict[str, Any]:
    """The ReplayJob of these flags, in a namespace.

    Raises:
        BrowseError: the replay is invalid.
    """
    if refusal := describe_bad_name("ReplayJob", flags.name):
        raise BrowseError(refusal)
    try:
        manifest = replay_manifest(flags)
    except ValueError as error:
        raise BrowseError(str(error)) from error
    manifest["metadata"]["namespace"] = namespace
    return manifest
