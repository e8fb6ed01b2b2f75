"""Finds the objects of one Strimzi cluster in the input, and reports all other objects."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Final

from sluice.api.body import Body
from sluice.plan.importing.conversion import Conversion
from sluice.plan.importing.strimzi_fields import UnconvertibleError
from sluice.plan.importing.strimzi_objects import (
    CLUSTER_LABELS,
    STRIMZI_GROUPS,
    STRIMZI_KINDS,
    find_cluster_label,
    get_part,
    list_objects,
    name_object,
)
from sluice.plan.text import join_some

_KAFKA: Final = "Kafka"
_POOL: Final = "KafkaNodePool"
REPOSITORY_KINDS: Final = (_KAFKA, _POOL, *STRIMZI_KINDS)
FILE_CLUES: Final = (*STRIMZI_GROUPS, _POOL, *STRIMZI_KINDS, f"kind: {_KAFKA}")
"""A file without any of these texts has no object to convert. The word Kafka alone is in most files."""
_CLIENT_KINDS: Final = ("KafkaBridge", "KafkaConnect", "KafkaConnector", "KafkaMirrorMaker", "KafkaMirrorMaker2")


@dataclass
class StrimziObjects:
    """A Kafka object, and the objects that belong to it."""

    kafka: Body
    pools: list[Body] = field(default_factory=list)
    topics_and_users: list[Body] = field(default_factory=list)


def select_cluster(documents: Iterable[Any], chosen: str | None, report: Conversion) -> StrimziObjects:
    """The objects of the only Kafka in the documents, or of the ``chosen`` one.

    Raises:
        UnconvertibleError: the input doesn't define exactly one such cluster.
    """
    bodies = _keep_convertible(list_objects(documents), report)
    kafkas = [body for body in bodies if body["kind"] == _KAFKA]
    name = _choose_name(kafkas, chosen, report)
    has_others = any(_find_owner(body) not in (None, name) for body in bodies)
    own = []
    of_others: dict[str, list[str]] = {}
    for body in bodies:
        owner = _find_owner(body)
        if owner is None and has_others:
            report.stops.append(
                f"{name_object(body)}: it isn't assigned to a Kafka cluster: add the label {CLUSTER_LABELS[0]}"
            )
        elif owner in (None, name):
            own.append(body)
        else:
            of_others.setdefault(str(owner), []).append(name_object(body))
    for owner, objects in of_others.items():
        # A label that matches no Kafka may be a mistake, or Kustomize may replace it.
        is_known = any(_read_name(kafka) == owner for kafka in kafkas)
        section = report.ignored if is_known or chosen is not None else report.left_out
        section.append(f"{join_some(objects)}: part of the Kafka cluster {owner}, not of {name}")
    return StrimziObjects(
        kafka=_keep_one_of_each(own, _KAFKA)[0],
        pools=_keep_one_of_each(own, _POOL),
        topics_and_users=[body for body in own if body["kind"] in STRIMZI_KINDS],
    )


def _keep_convertible(bodies: Iterable[Body], report: Conversion) -> list[Body]:
    """The objects of the Strimzi kinds that Sluice converts. All other objects are added to the ``report``."""
    kept = []
    others_by_kind: dict[str, dict[str, None]] = {}
    for body in bodies:
        kind, called = str(body.get("kind")), name_object(body)
        is_of_strimzi = str(body.get("apiVersion")).partition("/")[0] in STRIMZI_GROUPS
        if is_of_strimzi and kind in REPOSITORY_KINDS:
            kept.append(body)
        elif is_of_strimzi and kind in _CLIENT_KINDS:
            report.left_out.append(
                f"{called}: Sluice has no such kind. Keep Strimzi's Cluster Operator for it, and move it like any"
                " other client"
            )
        elif is_of_strimzi and kind == "KafkaRebalance":
            report.left_out.append(f"{called}: Sluice has no such kind. Run kubectl sluice rebalance instead")
        elif is_of_strimzi or kind.lower() in map(str.lower, REPOSITORY_KINDS):
            report.left_out.append(
                f"{called}: Sluice converts the kinds {', '.join(REPOSITORY_KINDS)} of {STRIMZI_GROUPS[0]}, but this"
                f" object has kind {body.get('kind') or '(none)'} and apiVersion {body.get('apiVersion') or '(none)'}"
            )
        elif _contains_strimzi_object(body):
            report.left_out.append(f"{called}: it contains Strimzi's objects. Render it, and convert the output")
        else:
            others_by_kind.setdefault(kind, {})[called] = None
    if others_by_kind:
        examples = [join_some(list(others), 2) for others in others_by_kind.values()]
        report.ignored.append(f"other kinds: {', '.join(examples)}")
    return kept


def _contains_strimzi_object(part: Any) -> bool:
    """Whether an object such as a Template or a HelmRelease has a manifest to convert somewhere inside."""
    if isinstance(part, list):
        return any(map(_contains_strimzi_object, part))
    if not isinstance(part, Mapping):
        return False
    if part.get("kind") in REPOSITORY_KINDS and "spec" in part:
        return True
    return any(map(_contains_strimzi_object, part.values()))


def _choose_name(kafkas: Sequence[Body], chosen: str | None, report: Conversion) -> str:
    names = sorted({_read_name(kafka) for kafka in kafkas})
    if not names:
        missing = "the input contains no Kafka object. Add it, or leave out --with-cluster"
        raise UnconvertibleError(". ".join([missing, *report.left_out]))
    if chosen is None and len(names) > 1:
        raise UnconvertibleError(
            f"the input contains several Kafka clusters ({', '.join(names)}). Convert one at a time, for example with"
            f" --strimzi-cluster {names[0]}"
        )
    if chosen is not None and chosen not in names:
        raise UnconvertibleError(f"the input has no Kafka {chosen}: set --strimzi-cluster to one of {', '.join(names)}")
    return chosen or names[0]


def _keep_one_of_each(bodies: Iterable[Body], kind: str) -> list[Body]:
    by_name: dict[str, Body] = {}
    for body in bodies:
        if body["kind"] == kind and by_name.setdefault(_read_name(body), body) != body:
            raise UnconvertibleError(
                f"the input contains different objects called {name_object(body)}. If one is a patch, convert the"
                " output of kubectl kustomize. Otherwise, convert each environment separately"
            )
    return list(by_name.values())


def _find_owner(body: Body) -> str | None:
    return _read_name(body) if body["kind"] == _KAFKA else find_cluster_label(body)


def _read_name(body: Body) -> str:
    if not (name := get_part(body, "metadata").get("name")):
        raise UnconvertibleError(f"a {body['kind']} has no metadata.name")
    return str(name)
