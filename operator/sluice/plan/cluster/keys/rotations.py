"""The lifetimes of a cluster's certificates and CAs, when their rotation is due, and the record of each rotation.

The record is stored beside the new private key.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Final

from pydantic import BaseModel, ConfigDict, ValidationError

from sluice.api.certificates import KeysStatus, KeyStatus, Subject
from sluice.api.cluster import MessagingClusterSpec
from sluice.api.duration import milliseconds
from sluice.api.keys import ClusterKeys
from sluice.api.maintenance import MaintenanceWindow
from sluice.plan.cluster.keys.certificates import AUTHORITY_LIFETIME, LIFETIME
from sluice.plan.maintenance_windows import maintenance_permission

_OVERLAP: Final = timedelta(days=7)
_LAST_MOMENT: Final = timedelta(days=1)
_KEPT: Final = 10
"""Rotations that can wait for the audit log."""
_LONGEST_REASON: Final = 1000
_TOO_EARLY: Final = "it was set before the cluster had status.keys. Give it a new value, or remove it"
_EXTERNAL: Final = "Sluice doesn't manage the certificates of an external cluster. Remove the annotation"
_WITHOUT_KEYS: Final = (
    "the brokers can't reload certificates yet. When the cluster has status.keys, give the annotation a new value"
)


@dataclass(frozen=True)
class CertificateLife:
    """The validity period of a certificate."""

    since: datetime
    ends: datetime

    @property
    def last_moment(self) -> datetime:
        """The time shortly before expiry at which the successor takes over without further waiting."""
        return self.ends - min(_LAST_MOMENT, (self.ends - self.since) / 20)


@dataclass(frozen=True)
class KeyPolicy:
    """``spec.keys`` with its defaults. ``windows``: maintenance windows that renewals wait for, if any."""

    keys: ClusterKeys
    windows: Sequence[MaintenanceWindow] = ()

    @classmethod
    def of(cls, spec: MessagingClusterSpec) -> KeyPolicy:
        """The policy of a cluster; the defaults without ``spec.keys``."""
        keys = spec.keys or ClusterKeys()
        return cls(keys, spec.maintenance_windows if keys.in_maintenance_windows else ())

    def configured_lifetime(self, subject: Subject) -> timedelta | None:
        """The lifetime that ``spec.keys`` sets for brokers' certificates or a CA; None if it sets none."""
        return _length(
            {
                Subject.CERTIFICATES: self.keys.certificate_lifetime,
                Subject.CA: self.keys.ca_lifetime,
                Subject.CLIENTS_CA: self.keys.clients_ca_lifetime,
                Subject.QUORUM_CA: self.keys.quorum_ca_lifetime,
            }[subject]
        )

    def lifetime(self, subject: Subject) -> timedelta:
        """The lifetime of a new certificate or CA: as configured, or the default."""
        return self.configured_lifetime(subject) or (
            LIFETIME if subject is Subject.CERTIFICATES else AUTHORITY_LIFETIME
        )

    @property
    def overlap(self) -> timedelta:
        """Time that clients get to read a new CA before it signs."""
        configured = _length(self.keys.ca_overlap)
        return min(_OVERLAP, self.lifetime(Subject.CA) / 4) if configured is None else configured

    def renew_at(self, subject: Subject, life: CertificateLife, now: datetime) -> datetime | None:
        """The time to renew a certificate or CA, which is after two thirds of its life. None: only on request.

        The renewal waits for a maintenance window, but for at most half of the remaining life. The listeners' CA
        (`Subject.CA`) also leaves enough time for clients to read its successor.
        """
        # Clients may have pinned a CA of ten years. One that was created under an old lifetime must not just expire.
        is_lasting = self.configured_lifetime(subject) is None and life.ends - life.since >= AUTHORITY_LIFETIME
        if subject in (Subject.CA, Subject.CLIENTS_CA) and is_lasting:
            return None
        due = life.since + min(self.lifetime(subject), life.ends - life.since) * 2 / 3
        if not self.windows or (window := maintenance_permission(self.windows, None, None, max(due, now))).open:
            return due
        latest = due + (life.ends - due) / 2
        if subject is Subject.CA:
            latest = max(due, min(latest, life.last_moment - self.overlap))
        return min(window.opens or latest, latest)


def _length(duration: str | None) -> timedelta | None:
    return None if duration is None else timedelta(milliseconds=milliseconds(duration))


class Rotation(BaseModel):
    """One replacement of brokers' certificates or of a CA. ``number`` counts the rotations of that subject."""

    model_config = ConfigDict(frozen=True)

    number: int
    at: datetime
    why: str
    by: str | None = None


class RotationHistory(BaseModel):
    """The latest rotations of brokers' certificates or of one CA, and the last request that was carried out."""

    model_config = ConfigDict(frozen=True)

    request: str | None = None
    rotations: tuple[Rotation, ...] = ()

    @classmethod
    def read(cls, text: str | None) -> RotationHistory:
        """The history in an annotation; an empty one if that is missing or damaged."""
        try:
            return cls.model_validate_json(text or "{}")
        except ValidationError:
            return cls()

    @property
    def number(self) -> int:
        """Number of the latest rotation; 0 before the first."""
        return self.rotations[-1].number if self.rotations else 0

    @property
    def latest(self) -> datetime | None:
        """Time of the latest rotation."""
        return self.rotations[-1].at if self.rotations else None

    def unaudited(self, status: KeyStatus) -> list[Rotation]:
        """Rotations that the audit log may lack."""
        return [rotation for rotation in self.rotations if rotation.number > (status.rotations or 0)]


def status_before(subject: Subject, annotations: Mapping[str, str], status: KeysStatus | None) -> KeyStatus:
    """The recorded status of a CA or of brokers' certificates. A request that predates status.keys is refused."""
    if status is not None:
        return status.of(subject)
    request = annotations.get(subject.annotation)
    return KeyStatus(request=request, refused=_TOO_EARLY) if request else KeyStatus()


def describe_ignored_requests(
    annotations: Mapping[str, str], status: KeysStatus | None, *, external: bool = False
) -> list[str]:
    """Warnings on annotations that request a key rotation and have no effect."""
    asked = {subject: value for subject in Subject if (value := annotations.get(subject.annotation))}
    if status is None:
        reasons = dict.fromkeys(asked, _EXTERNAL if external else _WITHOUT_KEYS)
    else:
        reasons = {key: status.of(key).refused or "" for key in asked if status.of(key).request == asked[key]}
    return [f"the annotation {subject.annotation} has no effect: {why}" for subject, why in reasons.items() if why]


def open_rotation_request(
    subject: Subject, annotations: Mapping[str, str], history: RotationHistory, status: KeyStatus
) -> str | None:
    """The value of a rotation annotation that neither the history nor the status has recorded; else None."""
    value = annotations.get(subject.annotation) or None
    return None if value in (history.request, status.request) else value


def plan_key_rotation(
    subject: Subject,
    annotations: Mapping[str, str],
    history: RotationHistory,
    status: KeyStatus,
    renew_at: datetime | None,
    now: datetime,
) -> RotationHistory | None:
    """The history with one more rotation of a CA or of brokers' certificates, if requested or due; else None.

    A user requests a rotation with an annotation. The text after the first word of its value is the reason.
    """
    number = max(history.number, status.rotations or 0) + 1
    if (request := open_rotation_request(subject, annotations, history, status)) is not None:
        why = request.partition(" ")[2].strip()[:_LONGEST_REASON] or "it was requested without a reason"
        rotation = Rotation(number=number, at=now, why=why, by=annotations.get(subject.asked_by))
    elif renew_at is not None and now >= renew_at:
        rotation = Rotation(number=number, at=now, why="two thirds of its lifetime have passed")
    else:
        return None
    return RotationHistory(request=request or history.request, rotations=(*history.rotations, rotation)[-_KEPT:])
