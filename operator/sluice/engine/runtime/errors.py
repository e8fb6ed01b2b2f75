"""Errors of reconcilers: those that a user must fix, and transient ones that are retried."""

from sluice.api.objects import Key
from sluice.api.reasons import Reason


class UserError(Exception):
    """An error for the user to fix: ``Ready=False`` and ``Stalled=True``, and no retry until the object changes.

    Each resync still reconciles the object, since something that it refers to, such as a Secret, may have been fixed.

    Attributes:
        retry_after: seconds until the next reconciliation, if one is needed even without a change.
        keeps_measurements: the measurements in the status are current, although the reconciliation has failed.
        in_step: retry at the next multiple of ``retry_after``, so that all objects with this error are due together.
    """

    keeps_measurements = False
    in_step = False

    def __init__(self, reason: Reason, message: str, retry_after: float | None = None) -> None:
        super().__init__(message)
        self.reason = reason
        self.message = message
        self.retry_after = retry_after


class WaitingError(Exception):
    """A dependency is missing: ``Ready=False`` and ``Reconciling=True``, and a retry in ``retry_after`` seconds."""

    keeps_measurements = False
    """As in `UserError`."""

    def __init__(self, reason: Reason, message: str, retry_after: float = 15.0) -> None:
        super().__init__(message)
        self.reason = reason
        self.message = message
        self.retry_after = retry_after


class ClusterNotFoundError(WaitingError):
    """The MessagingCluster doesn't exist (yet)."""

    def __init__(self, namespace: str, name: str, meant: str | None = None) -> None:
        remedy = f", but {meant}" if meant else ": create it, or correct clusterRef"
        remedy += ". If Kubernetes refuses that change, delete this object and apply it again"
        super().__init__(
            Reason.CLUSTER_NOT_FOUND, f"MessagingCluster {namespace}/{name} doesn't exist{remedy}", retry_after=60.0
        )

    def with_message(self, message: str) -> WaitingError:
        """The same wait, for an object that needs another remedy."""
        return WaitingError(self.reason, message, retry_after=self.retry_after)


class ClusterNotReadyError(WaitingError):
    """The MessagingCluster can't be connected to yet."""

    def __init__(self, namespace: str, name: str, why: str) -> None:
        super().__init__(Reason.CLUSTER_NOT_READY, f"MessagingCluster {namespace}/{name} isn't ready: {why}")


class ClusterRestoringError(ClusterNotReadyError):
    """The MessagingCluster is being restored from an archive, and nothing else may use its Kafka."""

    def __init__(self, namespace: str, name: str) -> None:
        super().__init__(
            namespace,
            name,
            "it is being restored from an archive, and all other objects wait until the restore has finished. To "
            "follow its progress, see the cluster's status.restore",
        )
        self.reason = Reason.RESTORING


class ClusterStandbyError(ClusterNotReadyError):
    """The MessagingCluster is a standby. Objects wait for months, and the promotion wakes them, so retries are rare."""

    def __init__(self, namespace: str, name: str) -> None:
        message = (
            f"MessagingCluster {namespace}/{name} is a standby, so this object has no effect until that cluster is "
            "promoted. In the meantime, the standby copies topics, committed offsets and holds from the primary"
        )
        WaitingError.__init__(self, Reason.STANDBY, message, retry_after=300.0)


class ClusterRefusesNamespaceError(WaitingError):
    """The MessagingCluster doesn't allow objects of that namespace."""

    def __init__(self, namespace: str, name: str, asking: str) -> None:
        super().__init__(
            Reason.CLUSTER_REFUSES_NAMESPACE,
            f"MessagingCluster {namespace}/{name} doesn't allow objects from namespace {asking}: its owner must add "
            f"{asking} to spec.allowedNamespaces and spec.tenants",
            retry_after=60.0,
        )


class CredentialsWithheldError(WaitingError):
    """Replay workers would need Sluice's own credentials for an external cluster, copied into another namespace.

    ``allowedNamespaces`` lets a namespace refer to the cluster, not read these credentials, which may be an admin's.
    """

    def __init__(self, namespace: str, name: str, owner: Key, why: str) -> None:
        super().__init__(
            Reason.CLUSTER_REFUSES_NAMESPACE,
            f"workers have no credentials for MessagingCluster {namespace}/{name}: Sluice can't create any there "
            f"({why}), and it won't copy the cluster's own credentials into namespace {owner.namespace}, where others "
            f"could read them. Create the {owner.kind} in namespace {namespace}, or refer to a MessagingCluster in "
            f"{owner.namespace} whose credentials are safe to share with that namespace",
            retry_after=60.0,
        )


class ChangedError(WaitingError):
    """The object was changed or deleted during this reconciliation, which is repeated in a second."""

    keeps_measurements = True

    def __init__(self, what: str) -> None:
        super().__init__(Reason.PROGRESSING, f"{what} was modified in the meantime", retry_after=1.0)


class NotLeaderError(Exception):
    """This replica must not write: another replica has the Lease, or its own renewal is overdue."""
