"""The doctor's notes on what it couldn't read: one for missing permissions, and one for kinds that aren't installed."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Final

from sluice.api.base import GROUP
from sluice.api.objects import KINDS, Key
from sluice.plan.doctor.finding import DoctorFinding, Severity

_REASON: Final = "NotLookedAt"
_BLOCKS: Final = "nothing, but the doctor can't check these objects for problems"


@dataclass(frozen=True)
class FailedRead:
    """A request of the doctor that the API server has rejected.

    Attributes:
        kind: such as ``Pod``, or ``Pod/portforward`` for a subresource.
        namespace: None for a request in all namespaces, and for a kind that has none.
        readable_in: the namespace in which the doctor read the kind instead.
        is_unknown_kind: the API server doesn't know the kind. Otherwise, a permission is missing.
    """

    verb: str
    kind: str
    namespace: str | None
    readable_in: str | None = None
    is_unknown_kind: bool = False

    def __str__(self) -> str:
        if self.is_unknown_kind:
            return "the API server doesn't know this kind"
        return f"you don't have permission to {self.verb} them{self.place}"

    @property
    def place(self) -> str:
        """The namespaces of the request, as the end of a sentence."""
        if self.readable_in is not None:
            return f" outside of namespace {self.readable_in}"
        return "" if self.namespace is None else f" in namespace {self.namespace}"

    @property
    def resource(self) -> str:
        """The kind as roles and kubectl refer to it, such as ``topics.sluice.dev`` or ``pods/portforward``."""
        if self.kind in KINDS:
            return f"{KINDS[self.kind].plural}.{GROUP}"
        kind, slash, subresource = self.kind.lower().partition("/")
        plural = f"{kind}es" if kind.endswith("s") else f"{kind}s"
        return plural + slash + subresource

    def format_check(self) -> str:
        """The command that answers ``no`` for as long as the permission is missing."""
        resource = self.resource.replace("/", " --subresource=")
        scope = "-A" if self.namespace is None else f"-n {self.namespace}"
        return f"kubectl auth can-i {self.verb} {resource} {scope}"


def diagnose_unread(cluster: Key, hidden: Mapping[str, FailedRead]) -> Iterator[DoctorFinding]:
    """At most two findings, however many requests have failed."""
    # Without the cluster's own object, finding no problem doesn't mean much.
    severity = Severity.WARNING if cluster.kind in hidden else Severity.NOTE
    reads = sorted(hidden.values(), key=lambda read: (read.kind != cluster.kind, read.readable_in is None, read.kind))
    if forbidden := [read for read in reads if not read.is_unknown_kind]:
        what = (
            f"you don't have permission to {_list_permissions(forbidden)}. For a complete diagnosis, ask somebody "
            "who has these permissions to run the doctor"
        )
        yield DoctorFinding(
            severity=severity,
            about=cluster,
            reason=_REASON,
            what=what,
            blocks=_BLOCKS,
            next=forbidden[0].format_check(),
        )
    if unknown := [read.resource for read in reads if read.is_unknown_kind]:
        what = f"the API server doesn't know {', '.join(unknown)}, so Sluice's CRDs are missing or out of date"
        yield DoctorFinding(
            severity=Severity.NOTE, about=cluster, reason=_REASON, what=what, blocks=_BLOCKS, next="kubectl get crds"
        )


def _list_permissions(reads: list[FailedRead]) -> str:
    resources: dict[tuple[str, str], list[str]] = {}
    for read in reads:
        resources.setdefault((read.verb, read.place), []).append(read.resource.removesuffix(f".{GROUP}"))
    parts = []
    for (verb, place), names in resources.items():
        purpose = " (a dry run that tests the operator's webhook)" if verb == "create" else ""
        parts.append(f"{verb} {', '.join(names)}{place}{purpose}")
    return "; ".join(parts)
