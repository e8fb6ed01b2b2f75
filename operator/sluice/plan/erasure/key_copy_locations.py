"""Places outside a topic to which replays, consumer groups or Sluice itself may have brought a key.

Replays' ranges and filters are ignored: a replay may have copied records of the key that the topic no longer has.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final, NamedTuple

from sluice.api.body import spec_of, status_of
from sluice.api.erasure import Copy
from sluice.api.erasure_terms import CopyPlace
from sluice.api.objects import key_of
from sluice.api.storage_status import BrokerVolume, BrokerVolumeState
from sluice.plan.ownership import EVERY_NAMESPACE
from sluice.plan.released_messages import translate_copy_place
from sluice.plan.replicas.broker_volumes import name_unused_volume
from sluice.plan.replicas.stray_folders import StrayFolder
from sluice.plan.text import format_count, name_items

MOST_COPIES: Final = 200
Spec = Mapping[str, Any]


class ClusterTopic(NamedTuple):
    """A topic; ``cluster`` is namespace/name of a MessagingCluster, the same one for all that share a Kafka."""

    cluster: str
    topic: str


CopyRoute = tuple[ClusterTopic, ClusterTopic, str]
"""The topic that records came from, the topic that they went to, and a sentence on how."""


@dataclass(frozen=True, kw_only=True)
class CopyingReplay:
    """A replay (Copy or Redrive) that may have copied a key, known from its ReplayJob or from the audit log.

    Attributes:
        job: namespace/name.
        spec: the ReplayJob's spec, or the audit entry of its plan, which has the same fields.
        begun: whether the replay has started to copy.
        copying: whether the replay has started, or may still start.
        exists: whether the ReplayJob still exists.
    """

    job: str
    source: str
    target: str
    spec: Spec
    begun: bool = True
    copying: bool = True
    exists: bool = False


def dead_letter_routes(group: Spec, cluster: str) -> Iterator[CopyRoute]:
    """The routes from each topic of a ConsumerGroup (an unparsed object) to its dead-letter topic."""
    meta, spec, status = group["metadata"], spec_of(group), status_of(group)
    if (dead := (spec.get("deadLetters") or {}).get("topic")) is not None:
        for name in sorted({*(spec.get("topics") or ()), *(status.get("topicIds") or ())}):
            why = f"ConsumerGroup {meta['namespace']}/{meta['name']} uses it for dead letters of {name}"
            yield ClusterTopic(cluster, name), ClusterTopic(cluster, dead), why


class _CopyFields(NamedTuple):
    """The fields of a `Copy`, in a form that can be hashed."""

    kind: CopyPlace
    where: str
    why: str


def trace_copies(
    start: ClusterTopic, replays: Sequence[CopyingReplay], key: bytes | None, of_groups: Sequence[CopyRoute] = ()
) -> list[Copy]:
    """Follow the routes from topic ``start`` to all places that may have the ``key`` (None if no longer known).

    A route is a source topic, a target topic and a sentence on how records get there. ``of_groups`` are the routes to
    the dead-letter topics of consumer groups.
    """
    routes = list(of_groups)
    for replay in replays:
        if replay.copying:
            routes += _copy_routes(replay)
    reached, places = _follow_routes(start, routes)
    # If `start` is a dead-letter topic, the topics that its records came from may have the key too.
    for source, target, _ in of_groups:
        if target == start and source not in reached:
            places.append(
                _CopyFields(CopyPlace.TOPIC, _label(source, start), f"{start.topic} contains its dead letters")
            )
    for replay in replays:
        places += _trace_replay(replay, start, reached, key)
    return [Copy(place=place.kind, where=place.where, why=place.why) for place in dict.fromkeys(places)]


def _follow_routes(start: ClusterTopic, routes: Sequence[CopyRoute]) -> tuple[list[ClusterTopic], list[_CopyFields]]:
    """The topics that records of ``start`` can have reached, with ``start`` itself, and a place for each route."""
    reached = [start]
    places = []
    for topic in reached:  # the list grows during the loop
        for source, target, why in routes:
            if source != topic or target == start:
                continue
            places.append(_CopyFields(CopyPlace.TOPIC, _label(target, start), why))
            if target not in reached:
                reached.append(target)
    return reached, places


def _trace_replay(
    replay: CopyingReplay, start: ClusterTopic, reached: Sequence[ClusterTopic], key: bytes | None
) -> Iterator[_CopyFields]:
    """The places that may have the erased key because of one replay, apart from the topics downstream of ``start``.

    If the replay writes to ``start``, its source and that source's other targets may have the key. Sluice's own records
    of the replay may have it too. ``reached`` are the downstream topics, which are already listed.
    """
    routes = list(_copy_routes(replay))
    sources_of_start = {source for source, target, _ in routes if target == start}
    for source, target, why in routes:
        feeds_start = source in sources_of_start
        if feeds_start and source not in reached and replay.copying:
            if target == start:
                yield _CopyFields(CopyPlace.TOPIC, _label(source, start), _describe_source(replay, start))
            else:  # its dead letters, or the target of a replay whose dead letters these are
                yield _CopyFields(CopyPlace.TOPIC, _label(target, start), why)
        if feeds_start or source in reached:
            for where, cause in _places_in_sluice(replay, key):
                yield _CopyFields(CopyPlace.OTHER, where, cause)


def _describe_source(replay: CopyingReplay, topic: ClusterTopic) -> str:
    if replay.begun:
        return f"it is a source of {topic.topic}, through ReplayJob {replay.job}"
    return f"ReplayJob {replay.job} is about to copy its records to {topic.topic}"


def list_namespaces(clusters: Iterable[Spec]) -> set[str]:
    """The namespaces that may use any of these MessagingClusters (unparsed objects), or `EVERY_NAMESPACE`."""
    return {
        namespace
        for body in clusters
        for namespace in (body["metadata"]["namespace"], *(spec_of(body).get("allowedNamespaces") or ()))
    }


def may_use(namespace: str, cluster: Spec) -> bool:
    """Whether a namespace may use a MessagingCluster, and so may learn its name."""
    return not list_namespaces([cluster]).isdisjoint({namespace, EVERY_NAMESPACE})


def list_unread_clusters(namespace: str, own: Sequence[Spec], unread: Collection[Sequence[Spec]]) -> list[Copy]:
    """The Kafka clusters whose past replays are unknown. Each is given as the MessagingClusters that lead to it.

    Only those that the erasure's ``namespace`` may use are named. Another one is counted if some namespace may use both
    it and the erasure's ``own`` Kafka cluster, because only then can a replay copy records there.
    """
    copies = []
    others = 0
    sources = list_namespaces(own)
    for clusters in unread:
        usable = [key_of(body) for body in clusters if may_use(namespace, body)]
        if usable:
            why = "Sluice couldn't read its audit log or ledger, so earlier replays into this cluster aren't listed"
            copies.append(Copy(place=CopyPlace.OTHER, where=str(usable[0]), why=why))
        elif EVERY_NAMESPACE in sources or sources & list_namespaces(clusters):
            others += 1
    if others:
        why = (
            f"Sluice couldn't check whether another namespace has replayed records to "
            f"{format_count(others, 'cluster')} that this namespace can't use. The operator's log has the details"
        )
        copies.append(Copy(place=CopyPlace.OTHER, where="unchecked clusters", why=why))
    return copies


def list_stray_copies(topic: str, disks: Mapping[int, Sequence[StrayFolder] | None]) -> list[Copy]:
    """The disks with stray folders of a topic, or of a previous topic of its name, and the disks that weren't checked.

    ``disks`` has each broker's stray folders, or None if the broker didn't answer.
    """
    copies = []
    for broker, folders in sorted(disks.items()):
        if count := sum(folder.may_be_of(topic) for folder in folders or ()):
            why = (
                f"it contained {format_count(count, 'stray folder')} of {topic} (leftover replica data), which the "
                "erasure doesn't remove. status.strayFolders of the MessagingCluster lists the folders that still "
                "exist. To delete them, run kubectl sluice node delete-stray"
            )
            copies.append(Copy(place=CopyPlace.OTHER, where=f"the disk of broker {broker}", why=why))
    if unseen := [str(broker) for broker, folders in sorted(disks.items()) if folders is None]:
        why = (
            f"Sluice couldn't check these disks for stray folders of {topic} (leftover replica data). A broker has "
            "stray folders if its replicas were moved while it was down. It reports them only while it is running "
            "with the image of Sluice 0.4.0 or later"
        )
        copies.append(Copy(place=CopyPlace.OTHER, where=f"unchecked disks of {name_items('broker', unseen)}", why=why))
    return copies


def list_volume_copies(topic: str, volumes: Iterable[BrokerVolume]) -> list[Copy]:
    """The volumes that no broker uses any longer. Nothing can read them, so each may contain any topic."""
    return [
        Copy(
            place=CopyPlace.OTHER,
            where=f"unchecked {name_unused_volume(volume)}",
            why=f"broker {volume.broker} no longer uses this volume, so the erasure doesn't remove any records of "
            f"{topic} from it. Delete the volume",
        )
        for volume in volumes
        if volume.state is not BrokerVolumeState.IN_USE
    ]


def list_lasting_copies(copies: Iterable[Copy]) -> list[Copy]:
    """The topics and Archives among stored copies. They outlive the objects through which they were found."""
    lasting = (CopyPlace.TOPIC, CopyPlace.ARCHIVE)
    return [copy for copy in copies if (copy.place or translate_copy_place(copy.where)) in lasting]


def merge_copies(known: Iterable[Copy], since: Sequence[Copy]) -> list[Copy]:
    """Add to a new list of copies (``since``) the places that only the earlier search, which had the key, found."""
    named = {copy.where for copy in since}
    return truncate_copies([*since, *(copy for copy in known if copy.where not in named)])


def truncate_copies(found: Sequence[Copy]) -> list[Copy]:
    """Cut a list of copies to what fits into a status; a last entry counts the rest."""
    if len(found) <= MOST_COPIES:
        return list(found)
    more = Copy(
        place=CopyPlace.OTHER,
        where=format_count(len(found) - MOST_COPIES, "more place"),
        why="kubectl sluice audit lists all replays",
    )
    return [*found[:MOST_COPIES], more]


def _copy_routes(replay: CopyingReplay) -> Iterator[CopyRoute]:
    source = replay.spec.get("source") or {}
    for entry in source.get("topics") or [source]:
        name = entry.get("topic")
        if name is not None:
            yield from _list_routes_of_source(replay, name)


def _list_routes_of_source(replay: CopyingReplay, name: str) -> Iterator[CopyRoute]:
    """The routes from one source topic of a replay and, if it contains dead letters, from their origins to it."""
    source = ClusterTopic(replay.source, name)
    job = f"ReplayJob {replay.job}"
    copies = "copied" if replay.begun else "is about to copy"
    why = f"{job} {copies} records of {name} there"
    if (replay.spec.get("target") or {}).get("schema", "Keep") != "Keep":
        why += ", and may have changed schema ids in their keys"
    for target in _list_targets(replay.spec, name):
        yield source, ClusterTopic(replay.target, target), why
    dead_letters = (replay.spec.get("validation") or {}).get("deadLetterTopic")
    if dead_letters is not None:
        yield source, ClusterTopic(replay.target, dead_letters), f"{job} uses it for dead letters of {name}"
    for route in _list_redrive_routes(replay.spec):
        origin = route["origin"]
        yield ClusterTopic(replay.source, origin), source, f"it contains dead letters of {origin}, which {job} redrives"


def _list_targets(spec: Spec, source: str) -> list[str]:
    """The topics to which a replay copies the records of one source topic."""
    target = spec.get("target") or {}
    targets = [route["topic"] for route in target.get("topics") or () if route["source"] == source]
    if "topic" in target:
        targets.append(target["topic"])
    targets += [route.get("target") or route["origin"] for route in _list_redrive_routes(spec)]
    return targets


def _list_redrive_routes(spec: Spec) -> Sequence[Spec]:
    return (spec.get("redrive") or {}).get("topics") or ()


def _places_in_sluice(replay: CopyingReplay, key: bytes | None) -> Iterator[tuple[str, str]]:
    """Places in which Sluice itself keeps the key, or may keep it."""
    job = f"ReplayJob {replay.job}"
    if replay.exists and (replay.spec.get("validation") or {}).get("samples") == "Full":
        yield job, "its status, Events and workers' logs may quote records (validation.samples: Full)"
    text = key.decode(errors="replace") if key else None
    if text is not None and any(text in value for value in _all_strings(replay.spec.get("select"))):
        if replay.exists:
            yield job, "its spec.select contains the key"
        else:
            yield (
                "the audit log",
                (f"spec.select of {job} contained the key, and entries in the audit log are never deleted"),
            )


def _all_strings(value: Any) -> Iterable[str]:
    if isinstance(value, Mapping):
        value = list(value.values())
    if isinstance(value, list):
        return [text for part in value for text in _all_strings(part)]
    return [value] if isinstance(value, str) else []


def _label(where: ClusterTopic, start: ClusterTopic) -> str:
    return f"topic {where.topic}" + ("" if where.cluster == start.cluster else f" of MessagingCluster {where.cluster}")
