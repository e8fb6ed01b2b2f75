"""The node pools of a converted cluster, from KafkaNodePools, or from the brokers and ZooKeeper of a Kafka object."""

import re
from collections.abc import Collection, Sequence
from dataclasses import dataclass
from itertools import count
from typing import Any, Final

from sluice.manifests import labels
from sluice.plan.cluster.storage.volumes import quantity_bytes
from sluice.plan.importing.strimzi_cluster.jvm import convert_jvm
from sluice.plan.importing.strimzi_cluster.pod_templates import LabelTranslation, convert_pod_template, drop_empty
from sluice.plan.importing.strimzi_cluster.report import FieldOutcome, FieldReport, copy_marks
from sluice.plan.importing.strimzi_fields import StrimziFields, UnconvertibleError
from sluice.plan.importing.strimzi_objects import get_part

_BROKER: Final = "broker"
_CONTROLLER: Final = "controller"
_LONGEST_NAME: Final = 20
_LONGEST_WITH_CLUSTER: Final = 46
_SHORTEST_GRACE_SECONDS: Final = 45
_SIZE_FOR_EPHEMERAL: Final = "10Gi"


@dataclass(frozen=True, kw_only=True)
class _OldPool:
    """Nodes of the old cluster that are alike. ``shared`` has the settings that apply where ``own`` has none."""

    name: str
    roles: list[str]
    replicas: int
    own: StrimziFields
    shared: StrimziFields
    container: str = "kafkaContainer"

    def find(self, name: str) -> StrimziFields:
        """The reader for a setting of these nodes."""
        return (self.own if self.own.has(name) else self.shared).inside(name)

    def find_template(self, name: str) -> StrimziFields:
        """The reader for one part of the template. A pool replaces each part separately."""
        own = self.own.inside("template")
        return (own if own.has(name) else self.shared.inside("template")).inside(name)


def convert_node_pools(
    spec: StrimziFields, pools: Sequence[StrimziFields], old_name: str, cluster: str, report: FieldReport
) -> dict[str, Any]:
    """The fields ``nodePools``, ``template`` and ``deletionPolicy``, from a Kafka's spec and its KafkaNodePools."""
    old_pools = _list_old_pools(spec, pools, report)
    names: dict[str, str] = {}
    for old in old_pools:
        names[old.name] = _choose_name(old.name, cluster, names.values())
        if names[old.name] != old.name:
            report.conversion.notes.append(
                f"{old.own.owner}: the pool is called {names[old.name]}, because Sluice doesn't allow the old name"
            )
    translation = _translate_labels(old_name, cluster, names, has_zookeeper=spec.has("zookeeper"))
    converted = [_convert_pool(old, names[old.name], translation, report) for old in old_pools]
    _make_controllers_odd(converted, cluster, spec.owner, report)
    _assign_zones(converted, spec.inside("kafka").inside("rack"), report)
    shared_template = _share_template(converted)
    return {"nodePools": converted, "template": shared_template, "deletionPolicy": _convert_deletion(old_pools, report)}


def _list_old_pools(spec: StrimziFields, pools: Sequence[StrimziFields], report: FieldReport) -> list[_OldPool]:
    """The groups of nodes in a Strimzi cluster, each of which becomes a node pool.

    These are the KafkaNodePools that have nodes. Without any KafkaNodePool, the brokers come from the Kafka object's
    ``spec``. If no pool has controllers, ZooKeeper's nodes become a pool of controllers.

    Raises:
        UnconvertibleError: the result would have no brokers or no controllers.
    """
    kafka = spec.inside("kafka")
    found = []
    for pool in pools:
        pool_spec = pool.inside("spec")
        if replicas := _count_replicas(pool_spec):
            name = pool.inside("metadata").require_text("name")
            found.append(
                _OldPool(
                    name=name,
                    roles=[str(role) for role in pool_spec.take_list("roles")],
                    replicas=replicas,
                    own=pool_spec,
                    shared=kafka,
                )
            )
        else:
            for name in pool_spec.list_names():
                report.add(FieldOutcome.HARMLESS, pool_spec, name, "the pool has no nodes")
    if not pools and kafka.has("replicas"):
        found.append(
            _OldPool(name="brokers", roles=[_BROKER], replicas=_count_replicas(kafka), own=kafka, shared=kafka)
        )
    if not any(_CONTROLLER in pool.roles for pool in found) and spec.has("zookeeper"):
        zookeeper = spec.inside("zookeeper")
        replicas = _count_replicas(zookeeper)
        found.append(
            _OldPool(
                name="controllers",
                roles=[_CONTROLLER],
                replicas=replicas,
                own=zookeeper,
                shared=zookeeper,
                container="zookeeperContainer",
            )
        )
        report.conversion.notes.append(f"{spec.owner}: a pool of controllers takes the place of ZooKeeper")
    for role in (_BROKER, _CONTROLLER):
        if not any(role in pool.roles for pool in found):
            raise UnconvertibleError(
                f"{spec.owner}: the input has no nodes with the role {role}. Add the cluster's KafkaNodePools, with"
                " the Kafka's name in the label strimzi.io/cluster"
            )
    return found


def _count_replicas(fields: StrimziFields) -> int:
    if (replicas := fields.take_number("replicas")) is None:
        raise fields.reject("replicas", "is missing")
    return replicas


def _choose_name(wanted: str, cluster: str, taken: Collection[str]) -> str:
    """The closest name that Sluice allows for a pool, and that no other pool has."""
    longest = min(_LONGEST_NAME, max(_LONGEST_WITH_CLUSTER - len(cluster), 1))
    stem = re.sub(r"[^a-z0-9-]", "-", wanted.lower())
    if not stem[0].isalpha():
        stem = f"pool-{stem}"
    name = stem[:longest].rstrip("-")
    numbers = count(2)
    while name in taken:
        suffix = f"-{next(numbers)}"
        name = stem[: longest - len(suffix)].rstrip("-") + suffix
    return name


def _translate_labels(old_name: str, cluster: str, names: dict[str, str], *, has_zookeeper: bool) -> LabelTranslation:
    """Map the labels of the Strimzi cluster's pods to those of the new cluster's pods, for rewriting selectors.

    ``names`` maps the old names of the node pools to the new ones.
    """
    all_nodes = (labels.CLUSTER, cluster)
    brokers = (labels.BROKER, "true")
    controllers = (labels.CONTROLLER, "true")
    translated = {
        ("strimzi.io/cluster", old_name): all_nodes,
        ("strimzi.io/kind", "Kafka"): all_nodes,
        ("strimzi.io/name", f"{old_name}-kafka"): brokers if has_zookeeper else all_nodes,
        ("strimzi.io/name", f"{old_name}-zookeeper"): controllers,
        ("strimzi.io/component-type", "kafka"): brokers if has_zookeeper else all_nodes,
        ("strimzi.io/component-type", "zookeeper"): controllers,
        ("strimzi.io/broker-role", "true"): brokers,
        ("strimzi.io/controller-role", "true"): controllers,
        (labels.INSTANCE, old_name): all_nodes,
        (labels.NAME, "zookeeper"): controllers,
    }
    if has_zookeeper:
        # Controllers have this label too, and a rule for the brokers must not count them.
        translated[labels.NAME, "kafka"] = brokers
    for old, new in names.items():
        translated["strimzi.io/pool-name", old] = (labels.POOL, new)
    return LabelTranslation(cluster, translated)


def _convert_pool(old: _OldPool, name: str, translation: LabelTranslation, report: FieldReport) -> dict[str, Any]:
    resources = old.find("resources")
    pod = old.find_template("pod")
    return drop_empty(
        {
            "name": name,
            "roles": old.roles,
            "replicas": old.replicas,
            "storage": _convert_storage(old, report),
            "resources": drop_empty({part: resources.take(part) for part in ("requests", "limits")}),
            "jvm": convert_jvm(old.find("jvmOptions"), resources, name, report),
            "template": convert_pod_template(pod, old.find_template(old.container), translation, report),
            "terminationGracePeriodSeconds": _convert_grace_period(pod, report),
        }
    )


def _convert_grace_period(pod: StrimziFields, report: FieldReport) -> int | None:
    seconds = pod.take_number("terminationGracePeriodSeconds")
    if seconds is None or seconds >= _SHORTEST_GRACE_SECONDS:
        return seconds
    difference = f"Sluice gives a node at least {_SHORTEST_GRACE_SECONDS} seconds to stop"
    report.add(FieldOutcome.DIFFERENT, pod, "terminationGracePeriodSeconds", difference)
    return None


def _list_volumes(old: _OldPool) -> list[StrimziFields]:
    storage = old.own.inside("storage")
    if storage.require_text("type") != "jbod":
        return [storage]
    if not (volumes := storage.each("volumes")):
        raise storage.reject("volumes", "is missing")
    return volumes


def _convert_storage(old: _OldPool, report: FieldReport) -> dict[str, Any]:
    """A pool's ``storage``. Several JBOD volumes become one, with their total size and the class of the largest."""
    volumes = _list_volumes(old)
    sizes = {volume: _read_size(volume, report) for volume in volumes}
    largest = max(volumes, key=lambda volume: quantity_bytes(sizes[volume]))
    size = sizes[largest]
    if len(volumes) > 1:
        total = sum(map(quantity_bytes, sizes.values()))
        size = f"{-(-total // 2**30)}Gi"
        difference = f"each of Sluice's nodes has one volume, so it has the total size of {size}"
        report.add(FieldOutcome.DIFFERENT, old.own.inside("storage"), "volumes", difference)
    marks = copy_marks(old.find_template("persistentVolumeClaim").inside("metadata"), report, reserved=[labels.NAME])
    return drop_empty(
        {
            "size": size,
            "storageClassName": largest.take_text("class"),
            "volumeAttributesClassName": largest.take_text("volumeAttributesClass"),
            **marks,
        }
    )


def _read_size(volume: StrimziFields, report: FieldReport) -> str:
    type_ = volume.require_text("type")
    if type_ == "persistent-claim":
        name, size = "size", volume.require_text("size")
    elif type_ == "ephemeral":
        name, size = "sizeLimit", volume.take_text("sizeLimit") or _SIZE_FOR_EPHEMERAL
        difference = f"Sluice has no ephemeral storage, so each node gets a volume of {size}. Check storage.size"
        report.add(FieldOutcome.DIFFERENT, volume, "type", difference)
    else:
        raise volume.reject("type", f"is {type_}: set persistent-claim, ephemeral or jbod")
    try:
        quantity_bytes(size)
    except ValueError:
        raise volume.reject(name, f"is {size}: set a quantity such as 100Gi") from None
    return size


def _convert_deletion(old_pools: Sequence[_OldPool], report: FieldReport) -> str | None:
    """The ``deletionPolicy``: Delete if every persistent volume has ``deleteClaim``, and otherwise None."""
    claims = [volume for old in old_pools for volume in _list_volumes(old) if volume.peek("type") != "ephemeral"]
    deleted = [claim for claim in claims if claim.take_flag("deleteClaim", default=False)]
    if deleted and deleted == claims:
        difference = (
            "converted to deletionPolicy: Delete, so deleting the MessagingCluster also deletes its volumes and"
            " credentials. To keep them, remove deletionPolicy"
        )
        for claim in deleted:
            report.add(FieldOutcome.DIFFERENT, claim, "deleteClaim", difference)
        return "Delete"
    for claim in deleted:
        advice = "Sluice keeps all volumes of a cluster or none. To delete them all with it, set deletionPolicy: Delete"
        report.add(FieldOutcome.MISSING, claim, "deleteClaim", advice)
    return None


def _make_controllers_odd(pools: list[dict[str, Any]], cluster: str, owner: str, report: FieldReport) -> None:
    """If the number of controllers is even, add one by changing ``pools`` in place.

    The new controller joins a pool without brokers, which is created if there is none.
    """
    with_role = [pool for pool in pools if _CONTROLLER in pool["roles"]]
    controllers = sum(pool["replicas"] for pool in with_role)
    if controllers % 2 == 1:
        return
    grown = next((pool for pool in with_role if _BROKER not in pool["roles"]), None)
    if grown is None:
        name = _choose_name("controllers", cluster, [pool["name"] for pool in pools])
        grown = with_role[0] | {"name": name, "roles": [_CONTROLLER], "replicas": 0}
        pools.append(grown)
    grown["replicas"] += 1
    report.conversion.notes.append(
        f"{owner}: Sluice needs an odd number of controllers, so pool {grown['name']} adds one to the {controllers}"
    )


def _assign_zones(pools: Sequence[dict[str, Any]], rack: StrimziFields, report: FieldReport) -> None:
    """Set ``rackTopologyKey`` and ``zones`` in the converted ``pools``, if the Strimzi cluster has a ``rack``.

    Strimzi uses the zone in which a pod happens to run. Sluice needs a list, which only a node affinity can supply.
    """
    if (key := rack.take_text("topologyKey")) is None:
        return
    if rack.peek("type") == "topology-label":
        rack.take("type")
    for pool in pools:
        pool["rackTopologyKey"] = key
        if zones := _find_required_zones(get_part(pool, "template"), key):
            pool["zones"] = zones
        else:
            advice = "replicas aren't spread over racks until you list this label's values in zones of each node pool"
            report.add(FieldOutcome.MISSING, rack, "topologyKey", advice)


def _find_required_zones(template: Any, key: str) -> list[str]:
    affinity = StrimziFields(template, "template").inside("affinity").inside("nodeAffinity")
    zones: list[str] = []
    for term in affinity.inside("requiredDuringSchedulingIgnoredDuringExecution").each("nodeSelectorTerms"):
        rules = [rule for rule in term.each("matchExpressions") if rule.peek("key") == key]
        if len(rules) != 1 or rules[0].peek("operator") != "In":
            return []
        zones += map(str, rules[0].take_list("values"))
    return list(dict.fromkeys(zones))


def _share_template(pools: Sequence[dict[str, Any]]) -> dict[str, Any] | None:
    """Remove the pools' templates if they are all the same, and return that template."""
    template = pools[0].get("template")
    if any(pool.get("template") != template for pool in pools):
        return None
    for pool in pools:
        pool.pop("template", None)
    return template
