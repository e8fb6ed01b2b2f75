"""Records in a hold's status that somebody has reset the ``cleanup.policy`` of its topics."""

import logging
from dataclasses import replace
from datetime import datetime

from sluice.api.objects import Key, RetentionHold
from sluice.engine.runtime.audited_holds import read_hold_ends
from sluice.engine.runtime.conditions import write_fields
from sluice.engine.runtime.errors import ChangedError
from sluice.engine.runtime.reconciler import Context
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaError
from sluice.kube.errors import KubeError
from sluice.plan.hold.policy_resets import is_newly_restored, list_own_resets, list_reset_topics
from sluice.plan.hold.steps import HoldFacts
from sluice.plan.times import format_time

logger = logging.getLogger(__name__)

_Resets = dict[str, datetime]
"""By topic, when Sluice first found its policy reset."""


class PolicyResetRecorder:
    """Stores a reset before its repair, which destroys the evidence. Its cause is checked after the repair."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._found: dict[Key, _Resets] = context.index.make_cache("RetentionHold")
        """The resets that this process has found. The API server may have failed to store them."""
        self._confirmed: dict[Key, _Resets] = context.index.make_cache("RetentionHold")
        """The resets that the audit log doesn't explain, so that the log is read only once for them."""

    async def record(self, cluster: Key, hold: RetentionHold, facts: HoldFacts, now: datetime) -> None:
        """Add the resets that ``facts`` show to the hold's status. A failed write doesn't delay their repair."""
        known = self._list_resets(hold)
        names = [name for name in list_reset_topics(hold, facts, now) if name not in known]
        if any(name not in hold.status.first_offsets for name in names):
            restored = await self._context.restores.read(cluster)
            names = [name for name in names if not is_newly_restored(hold, name, facts.topics[name].id, restored)]
        if not names:
            return
        self._found[hold.key] = known | dict.fromkeys(names, now.replace(microsecond=0))
        try:
            await write_fields(self._context, hold, {"policyResetAt": dict.fromkeys(names, format_time(now))})
        except (ChangedError, KubeError) as error:
            logger.warning("%s: the reset of cleanup.policy will be stored with the next status: %s", hold.key, error)

    async def confirm(self, hold: RetentionHold, admin: KafkaAdmin) -> RetentionHold:
        """The hold with all known resets in its status, except those that Sluice made itself at an earlier release.

        A hold that a backup has brought back after its release takes effect again, and so loses its start time.
        """
        resets = self._list_resets(hold)
        held_since = hold.status.held_since
        if own := await self._find_own_resets(hold, resets, admin):
            resets = {name: found_at for name, found_at in resets.items() if name not in own}
            self._found.pop(hold.key, None)
            held_since = None
        status = hold.status.model_copy(update={"policy_reset_at": resets, "held_since": held_since})
        return replace(hold, status=status)

    async def _find_own_resets(self, hold: RetentionHold, resets: _Resets, admin: KafkaAdmin) -> list[str]:
        if not resets or self._confirmed.get(hold.key) == resets:
            return []
        try:
            ends = await read_hold_ends(self._context, admin, hold.key)
        except KafkaError as error:
            logger.warning("%s counts as broken while the audit log can't be read: %s", hold.key, error)
            return []
        own = list_own_resets(hold, resets, ends)
        if not own:
            self._confirmed[hold.key] = resets
        return own

    def _list_resets(self, hold: RetentionHold) -> _Resets:
        return self._found.get(hold.key, {}) | hold.status.policy_reset_at
