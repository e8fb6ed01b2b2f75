"""The scheduler, as far as labels, affinities, spread constraints and the zones of volumes decide."""

from collections import Counter

from harness.simulation.kubernetes.values import matches_labels

_REQUIRED, _PREFERRED = (f"{word}DuringSchedulingIgnoredDuringExecution" for word in ("required", "preferred"))


def choose_machine(server, pod, random):
    """The Node for a pod, or None if none fits. Chance decides among the best, as it does in Kubernetes."""
    spec, affinity = pod["spec"], pod["spec"].get("affinity", {})
    if "podAffinity" in affinity or _PREFERRED in affinity.get("nodeAffinity", {}):
        raise NotImplementedError("the double knows neither affinity to pods nor preferred machines")
    machines = {one["metadata"]["name"]: one for one in server.peek_all("Node")}
    peers = [
        (other["metadata"].get("labels", {}), _read_labels(machines[other["spec"]["nodeName"]]))
        for other in server.peek_all("Pod", pod["metadata"]["namespace"])
        if other["spec"].get("nodeName") in machines
    ]

    counts = {}

    def count_near(term, machine):
        """The pods that a term selects on the machines that share its topology key's value with this one."""
        key = term["topologyKey"]
        if id(term) not in counts:
            counts[id(term)] = Counter(on.get(key) for own, on in peers if matches_labels(term["labelSelector"], own))
        return counts[id(term)][_read_labels(machine).get(key)]

    wanted = [affinity.get("nodeAffinity", {}).get(_REQUIRED), {"matchLabels": spec.get("nodeSelector", {})}]
    selected = [one for one in machines.values() if all(_is_selected(one, selector) for selector in wanted)]
    homes = list(_list_volume_affinities(server, pod))
    fitting = [one for one in selected if _takes_pods(one) and all(_is_selected(one, home) for home in homes)]
    apart = affinity.get("podAntiAffinity", {})
    fitting = [one for one in fitting if not any(count_near(term, one) for term in apart.get(_REQUIRED, ()))]
    constraints = spec.get("topologySpreadConstraints", ())
    for term in (one for one in constraints if one["whenUnsatisfiable"] == "DoNotSchedule"):
        # Volumes play no part here, so a machine that the pod can't use may be the one with the fewest peers.
        domains = filter(_takes_pods, selected) if term.get("nodeTaintsPolicy") == "Honor" else selected
        fewest = min((count_near(term, one) for one in domains), default=0)
        fitting = [one for one in fitting if count_near(term, one) + 1 - fewest <= term["maxSkew"]]
    if not fitting:
        return None
    wishes = [one for one in constraints if one["whenUnsatisfiable"] == "ScheduleAnyway"]
    crowding = [sum(count_near(term, one) for term in wishes) for one in fitting]
    preferred = apart.get(_PREFERRED, ())
    aversion = [sum(t["weight"] * count_near(t["podAffinityTerm"], one) for t in preferred) for one in fitting]
    # The default profile gives both scores the same weight.
    penalties = [sum(pair) for pair in zip(_normalize(crowding), _normalize(aversion), strict=True)]
    return random.choice([one for one, penalty in zip(fitting, penalties, strict=True) if penalty == min(penalties)])


def _normalize(values):
    return [(value - min(values)) / (max(values) - min(values) or 1) for value in values]


def _read_labels(machine):
    return machine["metadata"]["labels"]


def _is_selected(machine, selector):
    """``selector``: a LabelSelector, a NodeSelector, whose terms are alternatives, or None."""
    terms = selector.get("nodeSelectorTerms", [selector]) if selector else [{}]
    return any(matches_labels(term, _read_labels(machine)) for term in terms)


def _takes_pods(machine):
    is_ready = any(one["type"] == "Ready" and one["status"] == "True" for one in machine["status"]["conditions"])
    spec = machine.get("spec", {})
    is_tainted = any(one["effect"] == "NoSchedule" for one in spec.get("taints", ()))  # no pod here has tolerations
    return is_ready and not spec.get("unschedulable") and not is_tainted


def _list_volume_affinities(server, pod):
    for volume in pod["spec"]["volumes"]:
        if source := volume.get("persistentVolumeClaim"):
            claim = server.peek("PersistentVolumeClaim", pod["metadata"]["namespace"], source["claimName"])
            if name := claim["spec"].get("volumeName"):
                yield server.peek("PersistentVolume", None, name)["spec"]["nodeAffinity"]["required"]
