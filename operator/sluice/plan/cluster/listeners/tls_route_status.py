"""Whether Gateways lead clients to a cluster: read from the status of its TLSRoutes."""

from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from enum import Enum, auto
from typing import Final, NamedTuple

from sluice.api.body import Body, status_of
from sluice.api.reasons import Reason
from sluice.manifests import labels
from sluice.plan.problem import Problem
from sluice.plan.text import name_items

KNOWN_VERSIONS: Final = ("v1", "v1alpha3", "v1alpha2")
"""Versions of TLSRoute, the preferred one first. The fields that Sluice uses are the same in all."""
NOT_INSTALLED: Final = Problem(
    Reason.GATEWAY_API_MISSING,
    "the TLSRoute API isn't installed in this Kubernetes cluster, so clients can't connect to listeners of type "
    "TLSRoute. Install the CRDs of the Gateway API. TLSRoute is in the standard channel since release 1.5, and in the "
    "experimental channel in earlier releases",
    waiting=True,
)


class Gateway(NamedTuple):
    """Namespace and name of a Gateway."""

    namespace: str
    name: str


class RouteTrouble(Enum):
    """The reason that a Gateway doesn't serve a route."""

    ABSENT = auto()
    SILENT = auto()
    REFUSED = auto()
    NO_BROKER = auto()


@dataclass(frozen=True)
class UnservedRoute:
    """The state of a route that a Gateway doesn't serve; ``words``: the Gateway's message for the first such route."""

    gateway: Gateway
    section: str
    trouble: RouteTrouble
    words: str = field(default="", compare=False)


_CONDITIONS: Final = {"Accepted": RouteTrouble.REFUSED, "ResolvedRefs": RouteTrouble.NO_BROKER}
_REASONS: Final = {
    RouteTrouble.ABSENT: Reason.GATEWAY_NOT_FOUND,
    RouteTrouble.SILENT: Reason.WAITING_FOR_GATEWAY,
    RouteTrouble.REFUSED: Reason.ROUTE_REFUSED,
    RouteTrouble.NO_BROKER: Reason.ROUTE_UNRESOLVED,
}


def gateways_of(routes: Iterable[Body]) -> list[Gateway]:
    """Every Gateway that a route names."""
    return sorted({_parent(ref, route)[0] for route in routes for ref in route["spec"]["parentRefs"]})


def unserved_listeners(routes: Iterable[Body], absent: Collection[Gateway]) -> frozenset[str]:
    """Names of listeners with a TLSRoute that a Gateway doesn't serve. ``absent``: Gateways that don't exist."""
    return frozenset(
        route["metadata"]["labels"][labels.LISTENER]
        for route in routes
        if any(True for _ in _unserved_gateways(route, absent))
    )


def route_problems(routes: Iterable[Body], absent: Collection[Gateway]) -> list[Problem]:
    """Problems that keep Gateways from routing clients to brokers. Routes with the same trouble make one problem."""
    by_answer: dict[UnservedRoute, list[str]] = {}
    for route in routes:
        for answer in _unserved_gateways(route, absent):
            by_answer.setdefault(answer, []).append(route["metadata"]["name"])
    # Gateways may fix any of these without a change of the cluster.
    return [
        Problem(_REASONS[answer.trouble], _describe_trouble(answer, names), waiting=True)
        for answer, names in by_answer.items()
    ]


def _describe_trouble(answer: UnservedRoute, names: Sequence[str]) -> str:
    listener = f", listener {answer.section}," if answer.section else ""
    gateway, routes = f"Gateway {'/'.join(answer.gateway)}", name_items("TLSRoute", names)
    match answer.trouble:
        case RouteTrouble.ABSENT:
            return f"{gateway} doesn't exist, so clients can't connect: create it, or correct tlsRoute.parentRefs"
        case RouteTrouble.SILENT:
            return (
                f"{gateway}{listener} hasn't reported a status for {routes} yet. If this persists, check that the "
                "Gateway exists and that its controller supports TLSRoutes"
            )
        case RouteTrouble.REFUSED:
            return (
                f"{gateway}{listener} doesn't accept {routes}: {answer.words}. Correct the Gateway, or the listener's "
                "tlsRoute"
            )
        case RouteTrouble.NO_BROKER:
            return f"{gateway}{listener} can't resolve the backend of {routes}: {answer.words}"


def _unserved_gateways(route: Body, absent: Collection[Gateway]) -> Iterator[UnservedRoute]:
    """Each Gateway that doesn't serve the present generation of a route. ``absent``: Gateways that don't exist."""
    generation = route["metadata"].get("generation", 1)
    answers = status_of(route).get("parents") or ()
    for reference in route["spec"]["parentRefs"]:
        parent = gateway, section = _parent(reference, route)
        if gateway in absent:
            # (Controllers may leave their last entry in the status.)
            yield UnservedRoute(gateway, section, RouteTrouble.ABSENT)
            continue
        troubles = [
            _read_trouble(answer.get("conditions") or (), generation)
            for answer in answers
            if _parent(answer["parentRef"], route) == parent
        ]
        # Several controllers may answer for one Gateway: one that serves the route is enough.
        if None not in troubles:
            trouble, words = next((found for found in troubles if found is not None), (RouteTrouble.SILENT, ""))
            yield UnservedRoute(gateway, section, trouble, words)


def _read_trouble(conditions: Iterable[Body], generation: int) -> tuple[RouteTrouble, str] | None:
    """The trouble that a controller's conditions report, and their message; None if the controller serves the route."""
    by_type = {cond["type"]: cond for cond in conditions if cond.get("observedGeneration", generation) >= generation}
    for name, trouble in _CONDITIONS.items():
        if (condition := by_type.get(name)) is not None and condition["status"] == "False":
            return trouble, ": ".join(filter(None, (condition.get("reason"), condition.get("message"))))
    accepted = by_type.get("Accepted")
    return None if accepted is not None and accepted["status"] == "True" else (RouteTrouble.SILENT, "")


def _parent(reference: Body, route: Body) -> tuple[Gateway, str]:
    """The Gateway that a parent reference names, and the name of its listener."""
    namespace = reference.get("namespace") or route["metadata"]["namespace"]
    return Gateway(namespace, reference["name"]), reference.get("sectionName") or ""
