"""The eviction API, and the disruption controller that counts pods for it."""

from harness.simulation.kubernetes.values import matches_labels


def is_healthy(pod):
    conditions = pod.get("status", {}).get("conditions", ())
    is_ready = any(one["type"] == "Ready" and one["status"] == "True" for one in conditions)
    return is_ready and "deletionTimestamp" not in pod["metadata"]


def compute_status(server, budget):
    """The status of a PodDisruptionBudget with ``maxUnavailable`` over pods of StatefulSets.

    The controller expects the replicas of those StatefulSets that own a selected pod. So a StatefulSet whose only pod
    is missing isn't counted at all.
    """
    namespace, spec = budget["metadata"]["namespace"], budget["spec"]
    if not isinstance(spec.get("maxUnavailable"), int):
        raise NotImplementedError("the double knows only budgets with a number in maxUnavailable")
    pods = [pod for pod in server.peek_all("Pod", namespace) if _selects(budget, pod)]
    names = {owner["name"] for pod in pods for owner in pod["metadata"]["ownerReferences"]}
    owners = filter(None, (server.peek("StatefulSet", namespace, name) for name in names))
    expected, healthy = sum(owner["spec"]["replicas"] for owner in owners), sum(map(is_healthy, pods))
    desired = max(0, expected - spec["maxUnavailable"])
    return {
        "observedGeneration": budget["metadata"]["generation"],
        "expectedPods": expected,
        "currentHealthy": healthy,
        "desiredHealthy": desired,
        "disruptionsAllowed": max(0, healthy - desired) if expected else 0,
    }


def may_evict(server, namespace, name):
    """Whether the API server grants an eviction. The controller is as fast as can be: its status is always current."""
    pod = server.peek("Pod", namespace, name)
    if pod["status"]["phase"] in ("Pending", "Succeeded", "Failed") or "deletionTimestamp" in pod["metadata"]:
        return True
    budgets = [budget for budget in server.peek_all("PodDisruptionBudget", namespace) if _selects(budget, pod)]
    if len(budgets) != 1:
        return not budgets  # a pod with several budgets is never evicted
    status = compute_status(server, budgets[0])
    if not is_healthy(pod):
        is_undisturbed = status["currentHealthy"] >= status["desiredHealthy"] > 0
        if budgets[0]["spec"].get("unhealthyPodEvictionPolicy") == "AlwaysAllow" or is_undisturbed:
            return True
    return status["disruptionsAllowed"] > 0


def evict(server, namespace, name):
    """Delete a pod with its grace period, if its budget allows that; returns whether it does."""
    if is_granted := may_evict(server, namespace, name):
        server.delete("Pod", namespace, name, gracefully=True)
    return is_granted


def _selects(budget, pod):
    return matches_labels(budget["spec"]["selector"], pod["metadata"].get("labels", {}))
