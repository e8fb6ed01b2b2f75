"""The reasons of the ``ClientsRestarted`` condition that somebody has to act on."""

from typing import Final

from sluice.api.reasons import Reason

TROUBLE: Final = frozenset({Reason.ROLLOUT_STUCK, Reason.MANUAL_RESTART_NEEDED, Reason.WORKLOAD_NOT_FOUND})
