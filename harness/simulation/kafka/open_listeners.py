"""Listeners without authentication, by the rules in broker_image/README.md."""

from harness.simulation.kafka.security import CLUSTER, Acl

ON_LISTENER = "Listener:"
"""The beginning of a connection's principal on an open listener. Its User is looked up for each request."""
USE = "ListenerUse:"
_MARK = "OpenListener:"
_OWN_PREFIX = "sluice-"
_STATE_TOPICS = (
    "__consumer_offsets",
    "__transaction_state",
    "__share_group_state",
    "__cluster_metadata",
    "__remote_log_metadata",
)
_DESCRIBING_APIS = ("DescribeLogDirs", "ListPartitionReassignments", "DescribeQuorum")
_MOST_CLIENTS = 21


class AnonymousConnection:
    """A client on an open listener. The connection ends when its broker stops."""

    def __init__(self, kafka, listener, address, node):
        self._kafka = kafka
        self.listener, self.address, self.node = listener, address, node
        self.closed_at = None

    @property
    def is_open(self):
        return self.closed_at is None

    @property
    def user(self):
        """The name of the User that the client acts as now, or None."""
        return self._kafka.find_listener_user(self.listener) if self.is_open else None

    def may(self, operation, resource="Cluster", name=CLUSTER):
        return self.is_open and self._kafka.allows_anonymously(self.listener, operation, resource, name)

    def close(self):
        if self.is_open:
            self.closed_at = self._kafka.now()


class OpenListenerActs:
    """The part of `Kafka` that serves clients without authentication."""

    def connect_anonymously(self, listener, address, node):
        """Open a connection, and send a first request on it."""
        connection = AnonymousConnection(self, listener, address, node)
        self.brokers[node].anonymous_connections.append(connection)
        return connection

    def find_listener_user(self, listener):
        """The name of the User that the listener's only mark specifies; None if the listener denies everything."""
        marks = [acl for acl in self.acls if _is_mark(acl, listener)]
        if len(marks) != 1:
            return None
        name = marks[0].principal.removeprefix(_MARK)
        is_super_user = name in self.super_users or f"User:{name}" in self.super_users
        return None if is_super_user or name.startswith(_OWN_PREFIX) else name

    def allows_anonymously(self, listener, operation, resource, name=CLUSTER, api=None):
        """Whether a client on the listener may do something. ``api`` is the request that needs the operation."""
        user = self.find_listener_user(listener)
        if user is None or not _can_be_allowed(operation, resource, name, api):
            return False
        if (operation, resource) == ("Create", "Topic") and self.allows(user, "Create", "Cluster"):
            return True
        return self.allows(user, operation, resource, name)

    def list_listener_uses(self, listener, node):
        """The entries with which a broker responds to DescribeAcls for ``ListenerUse:``."""
        broker, now = self.brokers[node], self.now()
        idle = {}
        for connection in broker.anonymous_connections:
            if connection.listener == listener:
                seconds = 0 if connection.is_open else now - connection.closed_at
                idle[connection.address] = min(seconds, idle.get(connection.address, seconds))
        latest = sorted((seconds, address) for address, seconds in idle.items())[:_MOST_CLIENTS]
        hosts = [f"{int(seconds * 1000)} {address}" for seconds, address in latest]
        if not hosts:
            hosts = [str(int((now - broker.started) * 1000))]
        return [Acl("User", listener, "Literal", f"{USE}{listener}", host, "Describe", "Allow") for host in hosts]

    def forget_anonymous_clients(self, node):
        """A broker that stops closes its connections, and remembers none of them."""
        connections = self.brokers[node].anonymous_connections
        for connection in connections:
            connection.close()
        connections.clear()


def _is_mark(acl, listener):
    shape = Acl("User", listener, "Literal", acl.principal, "*", "Describe", "Allow")
    return acl.principal.startswith(_MARK) and acl == shape


def _can_be_allowed(operation, resource, name, api):
    if resource == "Cluster":
        if operation == "Describe":
            return api in _DESCRIBING_APIS
        return operation in ("IdempotentWrite", "DescribeConfigs")
    if resource == "Topic" and name.replace(".", "_") in _STATE_TOPICS:  # such names collide in Kafka
        return False
    return resource in ("Topic", "Group", "TransactionalId") and not name.startswith(_OWN_PREFIX)
