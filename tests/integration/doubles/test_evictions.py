"""The double of Kubernetes and a real API server grant the same evictions."""

import itertools
import uuid

from kubernetes import client, config

from harness.simulation.kubernetes import ApiServer
from harness.simulation.kubernetes.evictions import compute_status, may_evict

STATES = {"ready": ("Running", "True"), "unready": ("Running", "False"), "pending": ("Pending", "False")}


def build_pod(namespace, name, state, case):
    phase, ready = STATES[state]
    owner = {"apiVersion": "apps/v1", "kind": "StatefulSet", "name": name, "uid": name, "controller": True}
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"namespace": namespace, "name": name, "labels": {"case": case}, "ownerReferences": [owner]},
        "spec": {"containers": [{"name": "kafka", "image": "kafka"}], "automountServiceAccountToken": False},
        "status": {"phase": phase, "conditions": [{"type": "Ready", "status": ready}]},
    }


def is_granted(core, namespace, name):
    eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"namespace": namespace, "name": name}}
    try:
        core.create_namespaced_pod_eviction(name, namespace, eviction, dry_run="All")
    except client.ApiException as error:
        if error.status != 429:
            raise
        return False
    return True


def test_disruption_budgets_allow_and_deny_the_same_evictions(kubeconfig):
    """No controller runs beside the real server, so it gets the status that the double computes."""
    double, namespace = ApiServer(), f"d-{uuid.uuid4().hex[:8]}"
    double.runs_controllers = False
    cases = itertools.product((0, 1), ("AlwaysAllow", "IfHealthyBudget"), STATES, ("ready", "unready"))
    with config.new_client_from_config(str(kubeconfig)) as connection:
        core, policy = client.CoreV1Api(connection), client.PolicyV1Api(connection)
        core.create_namespace({"metadata": {"name": namespace}})
        core.create_namespaced_service_account(namespace, {"metadata": {"name": "default"}})
        answers = set()
        for number, (most, unhealthy, *states) in enumerate(cases):
            case = f"case-{number}"
            for index, state in enumerate((*states, "ready")):
                pod = build_pod(namespace, name := f"{case}-{index}", state, case)
                double.put({"kind": "StatefulSet", "metadata": {"namespace": namespace, "name": name}})
                double.put(pod)
                core.create_namespaced_pod(namespace, pod)
                core.patch_namespaced_pod_status(name, namespace, {"status": pod["status"]})
            selector = {"matchLabels": {"case": case}}
            spec = {"maxUnavailable": most, "unhealthyPodEvictionPolicy": unhealthy, "selector": selector}
            budget = {"kind": "PodDisruptionBudget", "metadata": {"namespace": namespace, "name": case}, "spec": spec}
            status = compute_status(double, double.put(budget))
            policy.create_namespaced_pod_disruption_budget(namespace, budget)
            policy.patch_namespaced_pod_disruption_budget_status(case, namespace, {"status": status})
            answers.add(expected := may_evict(double, namespace, f"{case}-0"))
            assert is_granted(core, namespace, f"{case}-0") == expected, (most, unhealthy, states)
    assert answers == {True, False}
