"""Voters of a cluster's KRaft quorum: new controllers are added and old ones removed, one at a time."""

from collections.abc import Collection, Container, Iterable, Mapping
from dataclasses import dataclass

from sluice.api.body import MutableBody
from sluice.api.cluster import Role
from sluice.engine.cluster.objects import ClusterObjects
from sluice.engine.cluster.step_values import DesiredNodes, KafkaView, NodesView, VoterState
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaError
from sluice.manifests import labels, names
from sluice.manifests.node import Node
from sluice.plan.cluster.nodes.controllers import (
    AddVoter,
    LeavingControllers,
    VoterWait,
    can_remove_controllers,
    next_voter_change,
)
from sluice.plan.kafka_types import QuorumDescription


@dataclass(frozen=True)
class WantedController:
    """A controller that the spec asks for, and where the others reach it."""

    name: str
    host: str
    port: int = names.CONTROLLER_PORT


async def change_voters(
    admin: KafkaAdmin, wanted: Mapping[int, WantedController], leaving: Collection[int], quorum: QuorumDescription
) -> VoterState:
    """Change the quorum's voters as far as that is possible now.

    Changes follow each other without a pause: a quorum of two voters tolerates no failure.

    Args:
        wanted: controllers that the spec asks for, by id.
        leaving: ids of other controllers that still run, or may.

    Raises:
        KafkaError: Kafka doesn't describe the quorum after a change has failed.
    """
    name_by_id = {id_: controller.name for id_, controller in wanted.items()}
    changes = []
    try:
        while not isinstance(step := next_voter_change(name_by_id, leaving, quorum), VoterWait | None):
            if isinstance(step, AddVoter):
                address = wanted[step.controller]
                await admin.add_voter(
                    step.controller, step.directory_id, (names.CONTROLLER_LISTENER, address.host, address.port)
                )
                changes.append(f"{address.name} was added to the controller quorum as a voter")
            else:
                await admin.remove_voter(step.controller, step.directory_id)
                changes.append(
                    f"{name_by_id[step.controller]} has an empty disk, so it was removed from the quorum's voters. It "
                    "becomes a voter again as soon as it has caught up"
                    if step.controller in name_by_id
                    else f"controller {step.controller} has stopped, and was removed from the quorum's voters"
                )
            quorum = await admin.describe_quorum()
    except KafkaError as error:  # an election, or a concurrent change of the voters
        quorum = await admin.describe_quorum()  # a change that timed out may have been made all the same
        return VoterState(quorum, changes, f"the voters of the controller quorum can't be changed yet: {error.message}")
    return VoterState(quorum, changes, step.why if step is not None else "")


def wanted_controllers(nodes: Iterable[Node], leaving: Collection[int]) -> dict[int, WantedController]:
    """Controllers that the spec asks for, by id. ``leaving``: ids of nodes that it no longer has."""
    return {
        node.id: WantedController(node.name, node.host)
        for node in nodes
        if node.is_controller and node.id not in leaving
    }


def old_controllers(objects: ClusterObjects, wanted: Container[int]) -> dict[int, bool]:
    """For each existing controller that isn't ``wanted``, by id: whether its StatefulSet is scaled to 0."""
    return {
        id_: body["spec"].get("replicas") == 0
        for id_, body in _controllers(objects, "StatefulSet").items()
        if id_ not in wanted
    }


def running_controllers(objects: ClusterObjects) -> set[int]:
    """Ids of controllers that have a pod, or a StatefulSet that isn't scaled to 0."""
    stopped_by_id = old_controllers(objects, ())
    return {*_controllers(objects, "Pod"), *(id_ for id_, stopped in stopped_by_id.items() if not stopped)}


def observe_departure(
    objects: ClusterObjects, desired: DesiredNodes, kafka: KafkaView, view: NodesView
) -> LeavingControllers:
    """Inputs for deciding when old controllers are removed."""
    staying = wanted_controllers(desired.nodes, desired.leaving)
    asked = sum(pool.replicas for pool in objects.cluster.spec.node_pools or () if Role.CONTROLLER in pool.roles)
    return LeavingControllers(
        stop_requested=old_controllers(objects, staying),
        wanted={id_: controller.name for id_, controller in staying.items()},
        quorum=kafka.votes.quorum if kafka.votes is not None else None,
        settled=view.at_rest and all(member.current or member.release_only for member in view.members),
        forgets=can_remove_controllers(kafka.identity.format_version),
        postponed=len(staying) < asked,
        stopping=frozenset(node.id for node in view.nodes if node.stopping),
    )


def _controllers(objects: ClusterObjects, kind: str) -> dict[int, MutableBody]:
    return {
        int(body["metadata"]["labels"][labels.NODE_ID]): body
        for body in objects.all(kind)
        if labels.CONTROLLER in body["metadata"].get("labels", {})
    }


async def settle_votes(
    objects: ClusterObjects, admin: KafkaAdmin, desired: DesiredNodes, quorum: QuorumDescription
) -> VoterState:
    """Bring the KRaft quorum's voters to the controllers of the spec, as far as that is possible now."""
    wanted = wanted_controllers(desired.nodes, desired.leaving)
    return await change_voters(admin, wanted, running_controllers(objects) - wanted.keys(), quorum)
