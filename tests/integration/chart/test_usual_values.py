"""The values that charts of operators commonly offer for their own Deployment and objects."""

import json

import pytest
import yaml

from harness.chart.helm import CHART, KUBE_VERSION, Helm, HelmError
from harness.local_kubernetes.embedded import binaries

EVERY_OBJECT = {
    "replicas": 2,
    "watchNamespaces": ["shop"],
    "crds": {"install": False},
    "networkPolicy": {"metricsPeers": [{"namespaceSelector": {}}]},
    "metrics": {name: {"enabled": True} for name in ("serviceMonitor", "podMonitor", "prometheusRule", "dashboards")},
}
SELECTOR_LABELS = {
    "app.kubernetes.io/name": "other",
    "app.kubernetes.io/instance": "other",
    "app.kubernetes.io/component": "other",
    "app.kubernetes.io/managed-by": "other",
    "sluice.dev/metrics": "false",
}
ZONES = {"maxSkew": 2, "topologyKey": "topology.kubernetes.io/zone", "whenUnsatisfiable": "DoNotSchedule"}
RELABELINGS = [{"action": "replace", "targetLabel": "region", "replacement": "north"}]
DROPS = [{"action": "drop", "sourceLabels": ["__name__"], "regex": "python_.*"}]
USUAL = EVERY_OBJECT | {
    "commonLabels": {"team": "kafka", "release": "common", **SELECTOR_LABELS},
    "commonAnnotations": {"owner": "kafka", "scrape": "common", "helm.sh/hook-weight": "7"},
    "podSecurityContext": {"runAsUser": 4711},
    "containerSecurityContext": {"readOnlyRootFilesystem": False, "capabilities": {"add": ["NET_BIND_SERVICE"]}},
    "topologySpreadConstraints": [ZONES, ZONES | {"topologyKey": "rack"}],
    "strategy": {"type": "Recreate"},
    "livenessProbe": {"timeoutSeconds": 9},
    "readinessProbe": {"initialDelaySeconds": 3},
    "service": {"type": "NodePort", "ipFamilyPolicy": "PreferDualStack", "ipFamilies": ["IPv6", "IPv4"]},
    "rbac": {"aggregateClusterRoles": False},
    "serviceAccount": {"create": True, "name": "mine"},
    "metrics": EVERY_OBJECT["metrics"]
    | {
        "annotations": {"scrape": "own"},
        "serviceMonitor": {
            "enabled": True,
            "labels": {"release": "prometheus"},
            "relabelings": RELABELINGS,
            "metricRelabelings": DROPS,
        },
    },
}


@pytest.fixture(scope="module")
def helm(tmp_path_factory):
    return Helm(binaries.helm(), tmp_path_factory.mktemp("helm"))


def find(bodies, kind, name="sluice"):
    [found] = [body for body in bodies if (body["kind"], body["metadata"]["name"]) == (kind, name)]
    return found


def list_pod_templates(bodies):
    return [find(bodies, "Deployment")["spec"]["template"], find(bodies, "Job", "sluice-uninstall")["spec"]["template"]]


def list_selectors(value):
    """All fields of any depth whose names end in "selector"."""
    if isinstance(value, list):
        return [selector for item in value for selector in list_selectors(item)]
    if not isinstance(value, dict):
        return []
    own = [(key, field) for key, field in value.items() if key.lower().endswith("selector")]
    return own + list_selectors(list(value.values()))


def list_repeated_keys(node):
    if isinstance(node, yaml.SequenceNode):
        return [key for item in node.value for key in list_repeated_keys(item)]
    if not isinstance(node, yaml.MappingNode):
        return []
    keys = [key.value for key, _ in node.value]
    repeated = [key for key in keys if keys.count(key) > 1]
    return repeated + [key for _, item in node.value for key in list_repeated_keys(item)]


def test_no_value_changes_a_selector_or_a_label_that_is_selected(helm):
    def list_selected_labels(bodies):
        labelled = [*bodies, *list_pod_templates(bodies)]
        return [{key: one["metadata"]["labels"].get(key) for key in SELECTOR_LABELS} for one in labelled]

    plain, changed = helm.render(EVERY_OBJECT), helm.render(USUAL)
    assert len(list_selectors(plain)) > 10
    assert list_selectors(changed) == list_selectors(plain)
    assert list_selected_labels(changed) == list_selected_labels(plain)
    assert list_selectors(helm.render(EVERY_OBJECT | {"namespaceOverride": "elsewhere"})) == list_selectors(plain)


def test_every_object_gets_the_common_labels_and_annotations_but_keeps_its_own(helm):
    bodies = helm.render(USUAL)
    assert {body["metadata"]["labels"]["team"] for body in [*bodies, *list_pod_templates(bodies)]} == {"kafka"}
    assert {body["metadata"]["annotations"]["owner"] for body in bodies} == {"kafka"}
    assert find(bodies, "ServiceMonitor")["metadata"]["labels"]["release"] == "prometheus"
    assert find(bodies, "Service", "sluice-metrics")["metadata"]["annotations"]["scrape"] == "own"
    assert find(bodies, "Service", "sluice-webhook")["metadata"]["annotations"]["scrape"] == "common"
    assert find(bodies, "Job", "sluice-uninstall")["metadata"]["annotations"]["helm.sh/hook-weight"] == "0"


def test_no_object_has_a_key_twice_which_strict_parsers_reject(helm):
    assert [key for document in yaml.compose_all(helm.template(USUAL)) for key in list_repeated_keys(document)] == []


def test_security_contexts_are_merged_into_the_defaults_of_both_pods(helm):
    for template in list_pod_templates(helm.render(USUAL)):
        pod = template["spec"]
        defaults = {"runAsNonRoot": True, "seccompProfile": {"type": "RuntimeDefault"}}
        assert pod["securityContext"] == defaults | {"runAsUser": 4711}
        assert pod["containers"][0]["securityContext"] == {
            "allowPrivilegeEscalation": False,
            "readOnlyRootFilesystem": False,
            "capabilities": {"add": ["NET_BIND_SERVICE"], "drop": ["ALL"]},
        }


def test_the_deployment_gets_its_strategy_probes_and_spread(helm):
    plain, changed = (find(helm.render(values), "Deployment")["spec"] for values in (EVERY_OBJECT, USUAL))
    assert changed["strategy"] == {"type": "Recreate"}
    before, after = (spec["template"]["spec"]["containers"][0] for spec in (plain, changed))
    for probe in ("livenessProbe", "readinessProbe"):
        assert after[probe] == before[probe] | USUAL[probe]
    own_pods = {"labelSelector": plain["selector"]}
    expected = [constraint | own_pods for constraint in USUAL["topologySpreadConstraints"]]
    assert changed["template"]["spec"]["topologySpreadConstraints"] == expected


def test_a_constraint_keeps_its_own_label_selector(helm):
    constraint = ZONES | {"labelSelector": {"matchLabels": {"team": "kafka"}}}
    deployment = find(helm.render({"topologySpreadConstraints": [constraint]}), "Deployment")
    assert deployment["spec"]["template"]["spec"]["topologySpreadConstraints"] == [constraint]


def test_the_services_and_their_monitor_get_their_settings(helm):
    bodies = helm.render(USUAL)
    webhook, metrics = (find(bodies, "Service", f"sluice-{name}")["spec"] for name in ("webhook", "metrics"))
    assert (webhook["type"], metrics.get("type"), metrics["clusterIP"]) == ("NodePort", None, "None")
    for service in (webhook, metrics):
        assert (service["ipFamilyPolicy"], service["ipFamilies"]) == ("PreferDualStack", ["IPv6", "IPv4"])
    [endpoint] = find(bodies, "ServiceMonitor")["spec"]["endpoints"]
    assert (endpoint["relabelings"], endpoint["metricRelabelings"]) == (RELABELINGS, DROPS)


@pytest.mark.parametrize(
    ("account", "name", "is_created"),
    [
        ({}, "sluice", True),
        ({"name": "mine"}, "mine", False),
        ({"name": "mine", "create": True}, "mine", True),
        ({"create": False}, "sluice", False),
    ],
)
def test_the_service_account_is_created_unless_it_is_an_existing_one(helm, account, name, is_created):
    bodies = helm.render({"serviceAccount": account, "crds": {"install": False}})
    assert find(bodies, "Deployment")["spec"]["template"]["spec"]["serviceAccountName"] == name
    assert (name in [body["metadata"]["name"] for body in bodies if body["kind"] == "ServiceAccount"]) == is_created


def test_the_roles_for_people_extend_the_built_in_ones_only_if_allowed(helm):
    assert "aggregate-to" in json.dumps(helm.render(EVERY_OBJECT))
    assert "aggregate-to" not in json.dumps(helm.render(USUAL))
    assert find(helm.render(USUAL), "ClusterRole", "sluice-edit")["rules"]


def test_without_rbac_there_is_no_role_and_no_job_that_needs_one(helm):
    kinds = {body["kind"] for body in helm.render(EVERY_OBJECT | {"rbac": {"create": False, "userRoles": False}})}
    assert kinds >= {"Deployment", "ServiceAccount"}
    assert kinds.isdisjoint({"Role", "RoleBinding", "ClusterRole", "ClusterRoleBinding", "Job"})


def test_another_namespace_gives_the_same_objects_as_a_release_in_that_namespace(helm):
    there = helm("template", "sluice", str(CHART), "--namespace=elsewhere", KUBE_VERSION, values=EVERY_OBJECT)
    assert helm.template(EVERY_OBJECT | {"namespaceOverride": "elsewhere"}) == there


@pytest.mark.parametrize(
    "values",
    [
        {"commonLabels": {"replicas": 2}},
        {"strategy": {"type": "Rolling"}},
        {"livenessProbe": {"httpGet": {"path": "/"}}},
        {"topologySpreadConstraints": [{"maxSkew": 1}]},
        {"service": {"ipFamilies": ["ipv6"]}},
        {"namespaceOverride": "My_Namespace"},
    ],
    ids=lambda values: next(iter(values)),
)
def test_a_mistake_is_rejected_with_the_name_of_the_value(helm, values):
    with pytest.raises(HelmError, match=next(iter(values))):
        helm.template(values)
