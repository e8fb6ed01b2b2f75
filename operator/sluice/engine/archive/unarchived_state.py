"""The step that finds Kafka Streams applications whose input is archived, but whose internal topics aren't."""

from collections import defaultdict
from collections.abc import Collection, Iterable
from dataclasses import replace

from sluice.engine.archive.step_values import ArchiveScan
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaError
from sluice.plan.archive.unarchived_state import describe_unarchived_state
from sluice.plan.streams_applications import StreamsApplication, find_streams_applications, has_internal_name


async def find_unarchived_state(scan: ArchiveScan) -> None:
    """Step: add these applications to the selection's report. Kafka is only queried if the names suggest one."""
    selection = scan.selection
    names = [name for name in selection.unselected if has_internal_name(name)]
    if not names or scan.point is None or scan.point.point is None:
        return
    readers = {
        group
        for group, offsets in scan.point.point.groups.items()
        if any(place.topic_id in selection.names for place in offsets)
    }
    applications = find_streams_applications(readers, names)
    if applications:
        applications = await confirm_applications(scan.admin, applications, readers)
    message = describe_unarchived_state(applications, scan.archive.spec.topics.prefixes)
    scan.selection = replace(selection, unarchived_state=message)


async def confirm_applications(
    admin: KafkaAdmin, suspected: list[StreamsApplication], readers: Collection[str]
) -> list[StreamsApplication]:
    """Check with Kafka which of the Streams applications that were ``suspected`` from topic names are real.

    Topics that belong to other groups, or that only have a similar name, are left out. Only the applications of the
    groups in ``readers`` are returned.
    """
    names = [topic for each in suspected for topic in (*each.changelogs, *each.repartitions)]
    try:
        groups: Iterable[str] = await admin.list_groups()
        configs = await admin.each_topic_config(dict.fromkeys(names))
        committed = await admin.each_group_offsets(dict.fromkeys(each.id for each in suspected))
    except KafkaError:  # names are then the only evidence, and the Archive's other steps continue
        return suspected

    read_by: dict[str, set[str]] = defaultdict(set)
    for group, offsets in committed.found.items():
        for place in offsets:
            read_by[place.topic].add(group)
    settings = {}
    for name, config in configs.found.items():
        settings[name] = {key: setting.value for key, setting in config.items() if setting.overridden and setting.value}
    confirmed = find_streams_applications({*groups, *readers}, names, read_by=read_by, settings=settings)
    return [application for application in confirmed if application.id in readers]
