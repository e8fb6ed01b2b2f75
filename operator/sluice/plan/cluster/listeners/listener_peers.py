"""The peers that may connect to each port of a cluster's listeners."""

from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass

from sluice.api.cluster import MessagingClusterSpec
from sluice.api.kubernetes import LabelSelector, NetworkPolicyPeer
from sluice.api.listener import Listener
from sluice.manifests.pdb_and_network_policies import OwnPods, PortRule


@dataclass(frozen=True)
class ClientPorts:
    """The listeners' ports in the NetworkPolicy. Each port is in one place only, since rules add up.

    Attributes:
        shared: ports for the cluster's ``clientPeers`` and all of Sluice's pods.
        separate: ports that have a rule of their own.
        kept: ports of removed listeners that keep the separate rule that they have now.
    """

    shared: Sequence[int]
    separate: Mapping[int, PortRule]
    kept: Collection[int]


def plan_client_ports(
    spec: MessagingClusterSpec,
    old_ports: Mapping[str, Sequence[int]],
    removed_ports: Sequence[int],
    separate_now: Collection[int],
) -> ClientPorts:
    """Choose the rule of each port on which a broker listens, or is going to.

    While a port passes from one listener to another, a separate rule wins over the shared one. Of two separate rules,
    that of the listener that the brokers still have there wins. The rule of an open listener wins over both, because
    nothing but the network keeps the other listener's clients out.

    Args:
        old_ports: ports that brokers still have for a listener whose port has changed, by its name.
        removed_ports: ports that brokers still have for listeners that have left the spec.
        separate_now: ports that have a rule of their own in the present NetworkPolicy.
    """
    by_name = {listener.name: listener for listener in spec.listeners}
    owners = [(listener.port, listener) for listener in spec.listeners]
    owners += [(port, by_name[name]) for name, ports in old_ports.items() for port in ports]
    # The spec no longer describes a removed listener, so its port keeps the rule that it has now.
    ports_to_keep = [port for port in removed_ports if port in separate_now]
    separate = {}
    # The old ports come last in `owners`, so the listener that the brokers still have on a port overwrites the new one.
    for port, listener in owners:
        rule = _find_separate_rule(spec, listener)
        if rule is not None and port not in ports_to_keep:
            separate[port] = rule
    separate |= _restrict_contested_ports(spec, owners, removed_ports)
    kept = [port for port in ports_to_keep if port not in separate]
    all_ports = dict.fromkeys([*(port for port, _ in owners), *removed_ports])
    shared = [port for port in all_ports if port not in separate and port not in kept]
    return ClientPorts(shared, separate, kept)


def _restrict_contested_ports(
    spec: MessagingClusterSpec, owners: Sequence[tuple[int, Listener]], removed_ports: Sequence[int]
) -> dict[int, PortRule]:
    """The NetworkPolicy rules for ports that are passing between a listener without authentication and another one.

    During the rolling restart, such a port belongs to different listeners on different brokers. It admits only the
    peers that all of its open listeners admit. ``owners`` pairs each port with a listener that uses it.
    """
    uses = Counter([*(port for port, _ in owners), *removed_ports])
    rules: dict[int, PortRule] = {}
    for port, listener in owners:
        rule = _find_separate_rule(spec, listener)
        if uses[port] == 1 or not listener.is_open or rule is None:
            continue
        common = [peer for peer in rules.get(port, rule).peers if peer in rule.peers]
        rules[port] = PortRule(common, OwnPods.OPERATOR)  # the other listener may have certificates to verify
    return rules


def list_effective_peers(spec: MessagingClusterSpec, listener: Listener) -> Sequence[NetworkPolicyPeer]:
    """The peers to which the cluster's NetworkPolicy restricts a listener; empty if it doesn't restrict it."""
    if not spec.network_policy.enabled:
        return []
    return listener.client_peers or spec.network_policy.client_peers


def admits_everybody(peers: Sequence[NetworkPolicyPeer]) -> bool:
    """Whether a rule with these peers admits all pods of all namespaces, or all addresses."""
    return not peers or any(map(_matches_everybody, peers))


def _matches_everybody(peer: NetworkPolicyPeer) -> bool:
    if peer.ip_block is not None:
        return peer.ip_block.cidr.endswith("/0") and not peer.ip_block.except_
    # Without a namespace selector, a peer matches only pods in the cluster's namespace.
    if peer.namespace_selector is None:
        return False
    return _selects_all(peer.namespace_selector) and _selects_all(peer.pod_selector)


def _selects_all(selector: LabelSelector | None) -> bool:
    return selector is None or not (selector.match_labels or selector.match_expressions)


def _find_separate_rule(spec: MessagingClusterSpec, listener: Listener) -> PortRule | None:
    if not listener.is_open:
        return PortRule(listener.client_peers, OwnPods.ALL) if listener.client_peers else None
    peers = listener.client_peers or spec.network_policy.client_peers
    if not peers:
        return None
    # Anyone can give a pod the labels of a worker, and here no login would stop it. The operator verifies certificates.
    return PortRule(peers, OwnPods.OPERATOR if listener.uses_tls else OwnPods.NONE)
