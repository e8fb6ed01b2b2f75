"""Finds new ACLs that would lock out other clients, in clusters with ``allow.everyone.if.no.acl.found=true``.

Such a cluster allows everything on a resource without ACLs. The first ACL on it, whoever it is for, locks out all other
clients.
"""

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator
from typing import Final

from sluice.plan.kafka_types import AclBinding
from sluice.plan.replay.ledger_key import run_of_user
from sluice.plan.user.acl_coverage import WILDCARD, acl_covers
from sluice.plan.user.login_names import login_stem

SETTING: Final = "allow.everyone.if.no.acl.found"
_USER: Final = "User:"
_TRIAL_NAMES: Final = ("sluice-acl-check", "acl-check", "check-acl", "0-acl-check", "_acl-check", "zz-acl-check")


class ExistingAcls:
    """A cluster's ACLs, maybe tens of thousands, indexed by resource. The index omits replays' temporary ACLs."""

    def __init__(self, acls: Iterable[AclBinding] = ()) -> None:
        self.acls = frozenset(acls)
        self._principals: dict[tuple[str, str, str], set[str]] = defaultdict(set)
        self._prefix_lengths: set[int] = set()
        for acl in self.acls:
            if run_of_user(acl.principal.removeprefix(_USER)) is None:
                self._principals[acl.resource, acl.pattern, acl.name].add(_fold_rotated(acl.principal))
                if acl.pattern == "Prefixed":
                    self._prefix_lengths.add(len(acl.name))

    def find_first_acls(self, wanted: Iterable[AclBinding]) -> set[AclBinding]:
        """The ``wanted`` ACLs on resources for which no other user has an ACL."""
        return {acl for acl in wanted if all(who <= {acl.principal} for who in self._list_covering(acl))}

    def _list_covering(self, acl: AclBinding) -> Iterator[set[str]]:
        """Principals with ACLs that cover this ACL, as `acl_covers` defines it."""
        patterns = [("Literal", WILDCARD), (acl.pattern, acl.name)]
        if acl.name != WILDCARD:
            patterns += [("Prefixed", acl.name[:size]) for size in self._prefix_lengths if size <= len(acl.name)]
        for pattern, name in patterns:
            yield self._principals.get((acl.resource, pattern, name), set())


def _fold_rotated(principal: str) -> str:
    """Map a principal from a rotation to its User's principal, so that they count as one."""
    stem = login_stem(principal.removeprefix(_USER))
    return principal if stem is None else f"{_USER}{stem}"


def name_without_acls(resource: str, acls: Collection[AclBinding]) -> str | None:
    """A name of this resource type that no ACL applies to; None if there are ACLs for all names.

    A user without super user permissions may describe it only if the cluster allows everybody where there are no ACLs.
    """
    trials = (AclBinding(resource, name, "Literal", "", "", "", "") for name in _TRIAL_NAMES)
    return next((trial.name for trial in trials if not any(acl_covers(acl, trial) for acl in acls)), None)


def list_resources(acls: Iterable[AclBinding]) -> str:
    """The resources of ACLs in words: ``Group billing, Topic orders-*``."""
    return ", ".join(
        sorted({f"{acl.resource} {acl.name}{WILDCARD if acl.pattern == 'Prefixed' else ''}" for acl in acls})
    )


def lockout_warning(alone: Collection[AclBinding], *, certain: bool) -> str:
    """The message for a User whose ACLs are the only ones on a resource; empty if there are none.

    ``alone`` are these ACLs. ``certain``: the cluster is known to have ``allow.everyone.if.no.acl.found=true``.
    """
    if not alone:
        return ""
    only = f"only this User has ACLs on {list_resources(alone)}"
    if certain:
        return (
            f"{only}, so all other clients are denied access. This Kafka cluster allows everyone to use a resource "
            f"only while the resource has no ACLs ({SETTING}=true). Create ACLs for the other clients too, or remove "
            "this User's ACLs"
        )
    return f"{only}. If this Kafka cluster has {SETTING}=true, all other clients are denied access"
