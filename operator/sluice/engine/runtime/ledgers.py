"""The ledgers of the clusters, each with the operator's copy of its replays."""

from typing import TYPE_CHECKING
from weakref import WeakKeyDictionary

from sluice.journal.ledger import Ledger, LedgerState
from sluice.journal.ledger_copy import LedgerCopy
from sluice.kafka.admin.client import KafkaAdmin

if TYPE_CHECKING:
    from sluice.engine.runtime.reconciler import Context


class Ledgers:
    """Keeps a copy for each admin client, until that client is replaced or its cluster is deleted."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._copies: WeakKeyDictionary[KafkaAdmin, LedgerCopy] = WeakKeyDictionary()

    def open(self, admin: KafkaAdmin) -> Ledger:
        """The ledger of the Kafka that ``admin`` is connected to."""
        if admin not in self._copies:
            self._copies[admin] = LedgerCopy(tuple(LedgerState))
        return Ledger(admin, self._context.fence, self._copies[admin])
