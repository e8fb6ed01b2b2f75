"""Requests to a replay by annotation: the new requests, and the desired state that follows from them.

The desired state is recorded before any action, and carried out from observed state. If an operator dies in between,
its successor finds the desired state and repeats the action.

Admission records who made each request, or changed the pace. Requests are mainly brakes: every user who may change a
ReplayJob may use them, even while no webhook answers. Only the record of the user is guarded.
"""

import hashlib
import json
import re
from collections.abc import Mapping, Sequence
from datetime import UTC, datetime
from enum import StrEnum
from typing import Any, Final

from pydantic import TypeAdapter, ValidationError

from sluice.api.base import GROUP, Model
from sluice.api.body import annotations_of, spec_of, status_of
from sluice.api.objects import ReplayJob
from sluice.api.replay import ReplayControl, ReplayPhase, Wanted
from sluice.api.replay_pace import Pace
from sluice.api.replay_spec import Mode
from sluice.plan.times import parse_zoned_time

REMEMBERED: Final = 32
"""Number of handled tokens that the status keeps; tokens that are still in annotations are never dropped."""
_DIGITS: Final = 12
_TIME: Final = re.compile(r"\d{4}-\d{2}-\d{2}[Tt]\d{2}:\d{2}:\d{2}(\.\d+)?([Zz]|[+-]\d{2}:\d{2})")
STEERED_BY: Final = f"{GROUP}/steered-by"
"""Annotation that records who controlled the replay: JSON, a list of `RecordedAct`, the latest last."""
_PACE: Final = "pace"
_MAX_REASON: Final = 1000


class ControlAct(StrEnum):
    """Requests to a replay, each made by giving an annotation a new value (token); a revocation's is its reason."""

    SUSPEND = "suspend"
    RESUME = "resume"
    CANCEL = "cancel"
    REVOKE = "revoke"
    UNDO = "undo"

    @property
    def annotation(self) -> str:
        """The annotation by which a user makes this request."""
        return f"{GROUP}/{self.value}"


STEERING: Final = (ControlAct.SUSPEND, ControlAct.RESUME, ControlAct.CANCEL, ControlAct.REVOKE)
"""Requests that apply to a replay before its end; only a completed replay can be undone."""


def control_token(now: datetime, salt: str) -> str:
    """A new value for a control annotation: the time, which orders requests, and ``salt``, which makes it unique."""
    return f"{now.astimezone(UTC).isoformat(timespec='microseconds').replace('+00:00', 'Z')}-{salt}"


def apply_control_tokens(
    annotations: Mapping[str, str], before: ReplayControl | None, acts: Sequence[ControlAct] = STEERING
) -> ReplayControl | None:
    """The desired state after handling every token of ``acts`` in the annotations; ``before`` if no token is new."""
    present = {act: value for act in ControlAct if (value := annotations.get(act.annotation))}
    handled = before.handled if before else []
    new = {act: present[act] for act in acts if act in present and token_digest(act, present[act]) not in handled}
    if not new:
        return before
    annotated = {token_digest(act, value) for act, value in present.items()}
    known = [*handled, *(token_digest(act, value) for act, value in new.items())]
    return ReplayControl(wanted=_choose_wanted(new, wanted_state(before)), handled=_remember(known, annotated))


def apply_undo_token(annotations: Mapping[str, str], before: ReplayControl | None) -> ReplayControl | None:
    """The desired state of a completed Rewind after a new request to undo it; ``before`` if there is none.

    A request to cancel that is certainly earlier came too late for the Rewind, and doesn't apply to its undo.
    """
    control = apply_control_tokens(annotations, before, (ControlAct.UNDO,))
    undo, cancel = (annotations.get(act.annotation, "") for act in (ControlAct.UNDO, ControlAct.CANCEL))
    if control is before or not _is_later(undo, cancel):
        return control
    control = apply_control_tokens(annotations, control, (ControlAct.CANCEL,))
    return control and control.model_copy(update={"wanted": Wanted.UNDO})


def is_undo_pending(job: ReplayJob) -> bool:
    """Whether the ReplayJob is a completed Rewind that is to be undone."""
    is_done = job.spec.mode is Mode.REWIND and job.status.phase in (
        ReplayPhase.COMPLETED,
        ReplayPhase.ALREADY_COMPLETED,
    )
    return is_done and wanted_state(apply_undo_token(job.annotations, job.status.control)) is Wanted.UNDO


def wanted_state(control: ReplayControl | None, *, paused: bool = False) -> Wanted:
    """The desired state of a replay; by default, to run.

    A ``paused`` replay is suspended as long as it is paused. Any other request takes precedence over the pause.
    """
    wish = control.wanted if control else Wanted.RUN
    return Wanted.SUSPEND if paused and wish is Wanted.RUN else wish


def _choose_wanted(new: Mapping[ControlAct, str], before: Wanted) -> Wanted:
    """The desired state after ``new`` requests. Revoke wins over all, then cancel; both are final."""
    if before is Wanted.REVOKE or ControlAct.REVOKE in new:
        return Wanted.REVOKE
    if before is Wanted.CANCEL or ControlAct.CANCEL in new:
        return Wanted.CANCEL
    if ControlAct.UNDO in new:
        return Wanted.UNDO
    if ControlAct.SUSPEND not in new:
        return Wanted.RUN
    resumes = ControlAct.RESUME in new and _is_later(new[ControlAct.RESUME], new[ControlAct.SUSPEND])
    return Wanted.RUN if resumes else Wanted.SUSPEND


def _is_later(token: str, other: str) -> bool:
    """Whether the first token is certainly the later one. In doubt it isn't, so the replay stays suspended."""
    first, second = _parse_time(token), _parse_time(other)
    return first is not None and second is not None and first > second


def _parse_time(text: str) -> datetime | None:
    match = _TIME.match(text)
    return parse_zoned_time(match[0].upper()) if match else None


def token_digest(act: str, text: str) -> str:
    """The short form of a control annotation's value, by which the status remembers it as handled."""
    return f"{act}:{hashlib.sha256(text.encode()).hexdigest()[:_DIGITS]}"


def _remember(known: Sequence[str], annotated: set[str]) -> list[str]:
    """The latest digests. Those still in annotations are always kept: forgotten, they would look new again."""
    excess = max(0, len(known) - REMEMBERED)
    forgotten = set([digest for digest in known if digest not in annotated][:excess])
    return [digest for digest in known if digest not in forgotten]


class RecordedAct(Model):
    """One control request or change of pace, with its user and time; both are empty if admission missed it.

    ``act`` is the request's `token_digest`, or a `pace_digest`.
    """

    act: str
    user: str = ""
    at: str = ""
    reason: str = ""
    """Set for revocations only."""

    @property
    def what(self) -> str:
        """The kind of request, such as `suspend` or `pace`."""
        return self.act.partition(":")[0]


_RECORD: Final = TypeAdapter(list[RecordedAct])


def update_control_record(body: Mapping[str, Any], old: Mapping[str, Any] | None, user: str, at: str) -> str | None:
    """The new value of the annotation that records who controlled a ReplayJob; ``old`` is None at creation.

    A token that was handled before requests nothing, so a user who puts it back isn't recorded.

    ``body`` is the ReplayJob that ``user`` writes at the time ``at``. Each new request or change of pace in it is
    appended to the record. Requests and paces are compared by their digests.
    """
    before = annotations_of(old)
    old_status = status_of(old or {})
    handled = (old_status.get("control") or {}).get("handled") or ()
    seen_digests = {*_list_requests(before), *handled, _digest_pace_of(body if old is None else old)}
    reasons_by_digest = {**_list_requests(annotations_of(body)), _digest_pace_of(body): ""}
    new = [
        RecordedAct(act=act, user=user, at=at, reason=reason)
        for act, reason in reasons_by_digest.items()
        if act not in seen_digests
    ]
    if not new:
        return before.get(STEERED_BY)
    return _extend_control_record(before, new)


def _extend_control_record(before: Mapping[str, str], new: list[RecordedAct]) -> str:
    """Serialize the record from the annotations ``before``, with the ``new`` entries in place of those they repeat."""
    # Only the last change of pace is kept: an earlier pace may be set again while admission is down.
    replaced = {_PACE if entry.what == _PACE else entry.act for entry in new}
    kept = [entry for entry in read_control_record(before) if entry.what not in replaced and entry.act not in replaced]
    newest_entries = (kept + new)[-REMEMBERED:]
    return json.dumps([entry.model_dump(exclude_defaults=True) for entry in newest_entries], separators=(",", ":"))


def read_control_record(annotations: Mapping[str, str]) -> Sequence[RecordedAct]:
    """The actions that admission has recorded, the latest last; empty if the annotation isn't a valid record."""
    try:
        return _RECORD.validate_json(annotations.get(STEERED_BY) or "[]")
    except ValidationError:
        return []


def find_control_entry(annotations: Mapping[str, str], act: str) -> RecordedAct:
    """The record of an action, with its user if known; ``act`` as in `status.control`, or from `pace_digest`."""
    known = (entry for entry in read_control_record(annotations) if entry.act == act)
    return next(known, RecordedAct(act=act, reason=_list_requests(annotations).get(act, "")))


def pace_digest(pace: Pace | None) -> str:
    """The digest under which a change to this pace is recorded."""
    return token_digest(_PACE, pace.model_dump_json() if pace else "")


def describe_revocation(annotations: Mapping[str, str]) -> str:
    """The user and reason of a replay's revocation, in words. The first counts: it left no credentials to revoke."""
    acts = (entry.act for entry in read_control_record(annotations))
    first = next((act for act in [*acts, *_list_requests(annotations)] if act.startswith(f"{ControlAct.REVOKE}:")), "")
    revocation = find_control_entry(annotations, first)
    return f"by {revocation.user or 'an unknown user'}: {revocation.reason or 'no reason was recorded'}"


def _list_requests(annotations: Mapping[str, str]) -> dict[str, str]:
    """The requests in annotations: the digest of each token, with the reason if the token is one."""
    present = {act: text for act in ControlAct if (text := annotations.get(act.annotation))}
    return {
        token_digest(act, text): _shorten(text) if act is ControlAct.REVOKE else "" for act, text in present.items()
    }


def _digest_pace_of(body: Mapping[str, Any]) -> str:
    pace = spec_of(body).get("pace")
    try:
        return pace_digest(Pace.model_validate(pace) if pace else None)
    except ValidationError:  # the API server refuses it, or it is of a later release
        return token_digest(_PACE, str(pace))


def _shorten(text: str) -> str:
    return " ".join(text.split())[:_MAX_REASON]
