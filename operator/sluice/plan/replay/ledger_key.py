"""Identity of a replay: its key in the ledger, and the run name that workers use in Kafka."""

from typing import Any, Final

from sluice.api.base import Model
from sluice.api.replay import REPLAY_JOB
from sluice.api.replay_rewind import Rewind
from sluice.api.replay_spec import Mode, ReplayJobSpec
from sluice.manifests.names import content_hash
from sluice.plan.replay.planning import range, redrive, selection
from sluice.plan.replay.rewind import new_group_offsets
from sluice.plan.workers.logins import find_run_name, make_run_name, run_prefix

NOUN: Final = REPLAY_JOB.noun
RUN_PREFIX: Final = run_prefix(NOUN)
"""Prefix of the run names of all replays."""
_KEY_FORMAT: Final = "v1"
"""Version of the ledger key format. After a change, completed replays run again unless both versions are looked up."""


def ledger_key(namespace: str, name: str, spec: ReplayJobSpec) -> str:
    """The key of a replay in the ledger topic: namespace, name, a hash of what is copied, and ``runId``."""
    parts = [namespace, name, _KEY_FORMAT, _identity(namespace, spec)]
    if spec.run_id:
        parts.append(spec.run_id)
    return "/".join(parts)


def make_twin(spec: ReplayJobSpec) -> ReplayJobSpec:
    """The spec with ``readToEnd`` or ``onlyBack`` added or removed, which is the same replay under another ledger key.

    Both fields are a part of keys that releases have stored, so they can't be left out of the hash.
    """
    if spec.mode is Mode.REWIND:
        rewind = spec.rewind.model_copy(update={"only_back": not spec.rewind.only_back})
        return spec.model_copy(update={"rewind_": rewind})
    chosen = spec.source.range.model_copy(update={"read_to_end": not spec.source.range.read_to_end})
    return spec.model_copy(update={"source_": spec.source.model_copy(update={"range": chosen})})


def _identity(namespace: str, spec: ReplayJobSpec) -> str:
    """A hash of what a replay moves: equal for two specs exactly if running both would copy records twice.

    Defaults are left out, so a field that a later release adds changes no key. Confirmations of reordering and to
    expired records are left out too, since the same records are copied.
    """
    cluster = [spec.cluster_ref.namespace or namespace, spec.cluster_ref.name]
    if spec.mode is Mode.REWIND:
        return content_hash({"cluster": cluster, "rewind": new_group_offsets.rewind_identity(spec.rewind)})
    topics = [{"source": _source(part), **redrive.routing_identity(part, namespace)} for part in spec.parts]
    moved = topics[0] if len(topics) == 1 else {"topics": topics}
    return content_hash({"cluster": cluster, **moved, **record_settings(spec)})


def hash_rewind(rewind: Rewind) -> str:
    """A hash of what a Rewind does, without its cluster's name. It tells the same Rewind under another ledger key."""
    return content_hash(new_group_offsets.rewind_identity(rewind))


def record_settings(spec: ReplayJobSpec) -> dict[str, Any]:
    """The per-record settings of a spec, as input of a hash; empty at their defaults, which keeps the hash."""
    return {"records": filters} if (filters := selection.hashed_selection(spec)) else {}


def _source(spec: ReplayJobSpec) -> dict[str, Any]:
    source: Model = spec.source.model_copy(update={"range": range.normalize_range(spec.source.range)})
    return source.model_dump(
        mode="json", by_alias=True, exclude_defaults=True, exclude={"on_expired", "dead_letters_of"}
    )


def run_name(key: str) -> str:
    """The name of a replay's principal and consumer group in Kafka, and the prefix of its transactional ids.

    The name derives from the ledger key, not from the object's UID, so that a ReplayJob that is deleted midway and
    applied again continues where it was.
    """
    return make_run_name(NOUN, key)


def run_of_user(user: str) -> str | None:
    """Run name of the replay whose workers log in as ``user``; None if it isn't a replay's user."""
    return find_run_name(NOUN, user)
