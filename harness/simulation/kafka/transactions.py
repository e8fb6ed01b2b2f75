"""The coordinator of transactions (KIP-98, KIP-360, KIP-890)."""

from dataclasses import dataclass, field

from harness.simulation.kafka.errors import RefusalError


@dataclass(eq=False)
class Transaction:
    """A transactional id, with the transaction that it has open or had last. Times are in seconds."""

    id: str
    producer_id: int
    timeout_ms: int
    used: float
    epoch: int = 0
    previous_epoch: int = -1
    """The epoch whose producer may repeat its last request."""
    state: str = "Empty"
    began: float | None = None
    partitions: list = field(default_factory=list)
    offsets: dict = field(default_factory=dict)

    @property
    def open(self):
        return self.state == "Ongoing"

    @property
    def is_committing(self):
        return self.state == "PrepareCommit"


class TransactionActs:
    """The part of `Kafka` that has transactions."""

    @property
    def bumps_epochs(self):
        """Whether each end of a transaction gives the next epoch, and partitions join by being written to."""
        return self.features.get("transaction.version", 0) >= 2

    def begin(self, transactional_id=None, *, timeout_ms=60_000):
        """Begin a transaction. An earlier one of this id that is still open is aborted."""
        name = transactional_id or f"producer-{self.next_producer_id}"
        if name in self.transactions and self.transactions[name].open:
            self.abort(self.transactions[name])
        transaction = self.init_producer(name, timeout_ms)
        self.include(transaction)
        return transaction

    def abort(self, transaction):
        self.require_open(transaction)
        self.end_transaction(transaction, committed=False, bump=self.bumps_epochs)

    def begin_commit(self, transaction):
        """Decide that a transaction commits. Returns the partitions and group ids that wait for `write_marker`."""
        self.require_open(transaction)
        if self.bumps_epochs:
            transaction.previous_epoch = transaction.epoch
            transaction.epoch += 1
        transaction.state = "PrepareCommit"
        transaction.used = self.now()
        return [*transaction.partitions, *transaction.offsets]

    def write_marker(self, transaction, participant):
        """Let a partition or a group learn of the commit. The last marker completes the transaction."""
        if participant in transaction.partitions:
            transaction.partitions.remove(participant)
            participant.end_transaction(transaction.producer_id, transaction.epoch, committed=True)
        else:
            self.store_offsets(self.groups[participant], transaction.offsets.pop(participant))
        if not transaction.partitions and not transaction.offsets:
            self.end_transaction(transaction, committed=True, bump=False)

    def require_open(self, transaction):
        if not transaction.open:
            raise RefusalError("INVALID_TXN_STATE", f"The transaction is in state {transaction.state}")

    def take_producer_id(self):
        self.next_producer_id += 1
        return self.next_producer_id - 1

    def init_producer(self, name, timeout_ms, producer_id=-1, epoch=-1):
        """Give a producer the next epoch of its id. One that names an epoch has to be the newest."""
        self.find_coordinator(name, transactional=True)
        if not 0 < timeout_ms <= self.number("transaction.max.timeout.ms"):
            raise RefusalError("INVALID_TRANSACTION_TIMEOUT")
        transaction = self.transactions.get(name)
        if transaction is None:
            transaction = self.transactions[name] = Transaction(name, self.take_producer_id(), timeout_ms, self.now())
            return transaction
        if producer_id not in (-1, transaction.producer_id):
            raise RefusalError("PRODUCER_FENCED")
        if transaction.is_committing:
            raise RefusalError("CONCURRENT_TRANSACTIONS")
        if transaction.open:
            self._fence(transaction, "fenced")
            raise RefusalError("CONCURRENT_TRANSACTIONS")
        if epoch in (-1, transaction.epoch):
            transaction.epoch, transaction.previous_epoch = transaction.epoch + 1, epoch
        elif epoch != transaction.previous_epoch:
            raise RefusalError("PRODUCER_FENCED")
        transaction.state, transaction.timeout_ms, transaction.used = "Empty", timeout_ms, self.now()
        return transaction

    def find_transaction(self, name, producer_id, epoch=None, fenced="PRODUCER_FENCED"):
        """The transaction of a producer, which has to be the newest of its id if it names an epoch."""
        transaction = self.transactions.get(name)
        if transaction is None or transaction.producer_id != producer_id:
            raise RefusalError("INVALID_PRODUCER_ID_MAPPING")
        if epoch not in (None, transaction.epoch):
            raise RefusalError(fenced)
        return transaction

    def include(self, transaction, partition=None):
        """Open the transaction if it isn't open, and let a partition take part."""
        if not transaction.open:
            transaction.state, transaction.began = "Ongoing", self.now()
        transaction.used = self.now()
        if partition is not None and partition not in transaction.partitions:
            transaction.partitions.append(partition)

    def end_transaction(self, transaction, *, committed, bump, cause=None):
        if bump:
            transaction.epoch, transaction.previous_epoch = transaction.epoch + 1, transaction.epoch
        if transaction.partitions and self.lost_markers:
            transaction.partitions, self.lost_markers = [], self.lost_markers - 1
        for partition in transaction.partitions:
            partition.end_transaction(transaction.producer_id, transaction.epoch, committed=committed)
        if committed:
            for group, commits in transaction.offsets.items():
                if group in self.groups:
                    self.store_offsets(self.groups[group], {p: at for p, at in commits.items() if p[0] in self.topics})
        before, transaction.state = transaction.state, "CompleteCommit" if committed else "CompleteAbort"
        transaction.partitions, transaction.offsets, transaction.used = [], {}, self.now()
        self.note("transaction", transaction.id, before, transaction.state, cause=cause)

    def list_pending_offsets(self, group):
        """The partitions for which an open transaction has an offset of the group."""
        return {place for transaction in self.transactions.values() for place in transaction.offsets.get(group, ())}

    def expire_transactions(self):
        now = self.now()
        for transaction in list(self.transactions.values()):
            if transaction.open:
                if now - transaction.began > transaction.timeout_ms / 1000:
                    self._fence(transaction, "timeout")
            elif now - transaction.used > self.number("transactional.id.expiration.ms") / 1000:
                del self.transactions[transaction.id]

    def _fence(self, transaction, cause):
        self.end_transaction(transaction, committed=False, bump=True, cause=cause)
        if not self.bumps_epochs:
            transaction.previous_epoch = -1
