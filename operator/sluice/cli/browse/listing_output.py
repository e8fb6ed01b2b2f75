"""``topic list``, ``topic show`` and ``group list`` as text for people."""

import re
from collections.abc import Iterator
from dataclasses import replace

from sluice.browse.listings import describe_topic, list_groups, list_topics
from sluice.cli.browse.group_table import format_groups, format_number, list_trouble_reasons, name_owner
from sluice.cli.browse.listing_session import ListingTarget, run_listing
from sluice.cli.browse.options import AccessFlags
from sluice.cli.printing import format_fields, format_table, join_sections
from sluice.plan.browse.group_views import GroupListing
from sluice.plan.browse.topic_views import TopicDetails, TopicListing, TopicRow
from sluice.plan.text import format_bytes, format_count, join_some
from sluice.plan.times import format_duration


def run_topic_list(flags: AccessFlags, output: str | None, *, watch: bool, internal: bool) -> int:
    """Print a cluster's topics, and return the exit code."""

    async def read(target: ListingTarget) -> TopicListing:
        listing = await list_topics(target.kube, target.session, target.namespace, target.cluster)
        shown = tuple(row for row in listing.topics if internal or not row.internal)
        return replace(listing, topics=shown, notes=listing.notes + _note_hidden(len(listing.topics), shown, "topic"))

    return run_listing(flags, None, read, _format_topics, output, watch=watch)


def _format_topics(listing: TopicListing) -> str:
    """The table of topics. It has a column for holds only if a topic is held."""
    has_holds = any(topic.holds for topic in listing.topics)
    headings = ["TOPIC", "PARTITIONS", "REPLICAS", "OFFSETS", "SIZE", "OBJECT"]
    if has_holds:
        headings.append("HELD BY")
    rows = []
    for topic in listing.topics:
        cells = [topic.name, topic.partitions, topic.replicas, format_number(topic.offsets), _size(topic.bytes)]
        cells.append(name_owner(topic.object))
        if has_holds:
            cells.append(join_some([hold.label for hold in topic.holds]) or "-")
        rows.append([*cells, _list_faults(topic)])
    return format_table([*headings, "TROUBLE"], rows, wrap_last=True)


def run_group_list(flags: AccessFlags, output: str | None, *, watch: bool, internal: bool) -> int:
    """Print a cluster's groups, and return the exit code."""

    async def read(target: ListingTarget) -> GroupListing:
        listing = await list_groups(target.kube, target.session, target.namespace, target.cluster)
        shown = tuple(row for row in listing.groups if internal or not row.internal)
        return replace(listing, groups=shown, notes=listing.notes + _note_hidden(len(listing.groups), shown, "group"))

    return run_listing(flags, None, read, lambda listing: format_groups(listing.groups), output, watch=watch)


def run_topic_show(topic: str, flags: AccessFlags, output: str | None, *, watch: bool) -> int:
    """Print all about a topic, and return the exit code."""
    return run_listing(flags, topic, lambda target: describe_topic(*target), _format_topic, output, watch=watch)


def _format_topic(details: TopicDetails) -> str:
    partitions = format_table(
        ("PARTITION", "LEADER", "REPLICAS", "IN SYNC", "START", "END", "SIZE"), _list_partition_rows(details)
    )
    settings = format_table(("SETTING", "SOURCE", "VALUE"), _list_setting_rows(details), wrap_last=True)
    groups = format_groups(details.groups, details.topic.name)
    access = format_table(("PRINCIPAL", "USER", "READ", "WRITE"), _list_access_rows(details), wrap_last=True)
    return join_sections(
        format_fields(_list_topic_fields(details)),
        partitions,
        settings,
        groups or "No consumer group that reads this topic was found.",
        access or "No ACL was found that lets a user read or write this topic.",
    )


def _list_topic_fields(details: TopicDetails) -> list[tuple[str, str | None]]:
    topic = details.topic
    about = details.schema.as_json() if details.schema else {}
    fields = [
        ("Topic", topic.name),
        ("Cluster", details.cluster),
        ("Object", name_owner(topic.object)),
        ("Partitions", format_number(topic.partitions)),
        ("Replicas", format_number(topic.replicas)),
        ("Offsets", format_number(topic.offsets) or "unknown"),
        ("Size", _size(topic.bytes) or "unknown"),
        ("Schema", ", ".join(f"{name} {value}" for name, value in about.items() if value is not None)),
        *(("Held by", hold.describe()) for hold in topic.holds),
        ("Trouble", _list_faults(replace(topic, object=None))),
    ]
    if topic.object:
        fields += [("Trouble", str(trouble)) for trouble in topic.object.troubles]
    return fields


def _list_partition_rows(details: TopicDetails) -> Iterator[tuple[object, ...]]:
    for row in details.partitions or ():
        leader = "none" if row.leader is None else row.leader
        yield row.partition, leader, _join(row.replicas), _join(row.in_sync), row.start, row.end, _size(row.bytes)


def _list_setting_rows(details: TopicDetails) -> Iterator[tuple[object, ...]]:
    """The topic's own settings, and the most important defaults."""
    settings = details.settings or ()
    has_no_cleanup = any((setting.name, setting.value) == ("cleanup.policy", "") for setting in settings)
    for setting in settings:
        if not setting.own and setting.name not in ("cleanup.policy", "retention.ms", "min.insync.replicas"):
            continue
        value = _explain_setting(setting.name, setting.value)
        if has_no_cleanup and setting.name in ("retention.ms", "retention.bytes"):
            value = f"{value}, not in effect"
        yield setting.name, "topic" if setting.own else "default", value


def _list_access_rows(details: TopicDetails) -> Iterator[tuple[object, ...]]:
    for entry in details.access:
        yield entry.principal, entry.user or "-", _hosts(entry.read), _hosts(entry.write)


def _explain_setting(name: str, value: str | None) -> str | None:
    """A setting's value, followed by a readable form if it is a number of milliseconds or bytes."""
    if name == "cleanup.policy" and value == "":
        return "empty (Kafka neither deletes nor compacts records)"
    if name in ("retention.ms", "retention.bytes") and value == "-1":
        return f"{value} (no limit)"
    # Longer numbers stand for "never".
    if value is None or not re.fullmatch(r"[0-9]{4,15}", value):
        return value
    if name.endswith(".ms"):
        return f"{value} ({format_duration(int(value) / 1000)})"
    return f"{value} ({format_bytes(int(value))})" if name.endswith(".bytes") else value


def _note_hidden(count: int, shown: tuple[object, ...], noun: str) -> tuple[str, ...]:
    notes = []
    if count > len(shown):
        hidden = format_count(count - len(shown), f"internal {noun}", "are")
        notes.append(f"{hidden} hidden: use --all to list everything.")
    if not shown:
        notes.append(f"No {noun} was found.")
    return tuple(notes)


def _list_faults(topic: TopicRow) -> str:
    faults = {
        "not in Kafka": topic.in_kafka is False,
        f"{topic.offline} without a leader": topic.offline,
        f"{topic.under_replicated} under-replicated": topic.under_replicated,
    }
    return ", ".join([*filter(faults.get, faults), *list_trouble_reasons(topic.object)])


def _hosts(hosts: tuple[str, ...]) -> str:
    if not hosts:
        return "no"
    named = ", ".join(host.removeprefix("!") for host in hosts if host != "*")
    if not named:
        return "yes"
    return f"yes, except from {named}" if "*" in hosts else f"from {named}"


def _size(size: int | None) -> str | None:
    return None if size is None else format_bytes(size)


def _join(brokers: tuple[int, ...]) -> str:
    return ",".join(map(str, brokers))
