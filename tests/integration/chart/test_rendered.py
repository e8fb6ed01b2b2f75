"""The rendered Helm chart is confined, has the least privileges, contains no secrets, and matches the golden files."""

import json
import os
import re
import shutil
from pathlib import Path
from typing import Any

import pytest
import yaml

from harness.chart.helm import CHART, KUBE_VERSION, Body, Helm, HelmError, Values
from harness.local_kubernetes.embedded import binaries
from sluice.api.archive import KEYS_REPLACED_BY, REPLACE_KEYS_ANNOTATION
from sluice.api.base import REQUESTED_BY
from sluice.api.keys import ASKED_BY, ROTATE_ANNOTATION
from sluice.api.objects import KINDS
from sluice.api.standby import CANCEL_SWITCHOVER, SWITCHOVER_CANCELLED_BY
from sluice.engine.runtime.settings import Settings
from sluice.handlers.owned_objects import OWNED
from sluice.plan.approval.approvers import APPROVED_BY, GLASS_BROKEN_BY, ApprovalVerb
from sluice.plan.replay.suspend_resume_cancel import STEERED_BY
from sluice.versions import KAFKA_VERSIONS

GOLDEN = Path(__file__).parent / "golden"

LISTED: Values = {"watchNamespaces": ["chart-a", "chart-b"]}
PROMETHEUS = {"namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": "monitoring"}}}
SCRAPED: Values = {"networkPolicy": {"metricsPeers": [PROMETHEUS]}}
FULL: Values = LISTED | {
    "replicas": 2,
    "image": {"repository": "registry.example/sluice", "tag": "1.2.3", "pullPolicy": "Always"},
    "broker": {"repository": "registry.example/kafka", "tag": "v1-{version}"},
    "imagePullSecrets": ["pull"],
    "logLevel": "DEBUG",
    "serviceAccount": {"annotations": {"a": "b"}},
    "metrics": {
        "annotations": {"scrape": "yes"},
        "serviceMonitor": {"enabled": True, "labels": {"team": "kafka"}},
        "podMonitor": {"enabled": True, "labels": {"team": "kafka"}},
        "prometheusRule": {"enabled": True, "labels": {"team": "kafka"}, "runbooks": "https://docs.example/runbooks/"},
    },
    "networkPolicy": {"enabled": True, "metricsPeers": [{"podSelector": {}}]},
    "podAnnotations": {"a": "b"},
    "podLabels": {"team": "kafka"},
    "nodeSelector": {"disk": "ssd"},
    "tolerations": [{"key": "infra", "operator": "Exists"}],
    "affinity": {"nodeAffinity": {}},
    "priorityClassName": "high",
}


@pytest.fixture(scope="module")
def helm(tmp_path_factory: pytest.TempPathFactory) -> Helm:
    """Helm of the version that the local cluster's tools pin."""
    return Helm(binaries.helm(), tmp_path_factory.mktemp("helm"))


def of_kind(bodies: list[Body], *kinds: str) -> list[Body]:
    return [body for body in bodies if body["kind"] in kinds]


def the(bodies: list[Body], kind: str, name: str) -> Body:
    [found] = [body for body in bodies if body["kind"] == kind and body["metadata"]["name"] == name]
    return found


def pods(bodies: list[Body]) -> list[Body]:
    """Specs of all pods that the chart makes."""
    return [body["spec"]["template"]["spec"] for body in of_kind(bodies, "Deployment", "Job")]


@pytest.mark.parametrize("values", [{}, FULL], ids=["defaults", "everything"])
class TestRendered:
    def test_helm_lint_passes(self, helm: Helm, values: Values) -> None:
        assert "0 chart(s) failed" in helm("lint", "--strict", KUBE_VERSION, str(CHART), values=values)

    def test_the_rendered_chart_matches_the_golden_files(self, helm: Helm, values: Values) -> None:
        """Set UPDATE_GOLDEN=1 to accept a change, and read the difference before it is committed."""
        golden = GOLDEN / f"chart-{'full' if values else 'defaults'}.yaml"
        bodies = [body for body in helm.render(values) if body["kind"] != "CustomResourceDefinition"]
        bodies.sort(key=lambda body: body["kind"])  # Helm 3 and Helm 4 order the kinds differently
        text = yaml.safe_dump_all(bodies, sort_keys=False, width=120)
        if os.environ.get("UPDATE_GOLDEN"):
            golden.parent.mkdir(exist_ok=True)
            golden.write_text(text, encoding="utf-8")
        assert text == golden.read_text(encoding="utf-8")

    def test_helm_templates_generate_no_certificate_or_secret(self, helm: Helm, values: Values) -> None:
        text = json.dumps(helm.render(values))
        assert not of_kind(helm.render(values), "Secret")
        assert "caBundle" not in text
        assert "BEGIN" not in text

    def test_two_renderings_are_the_same(self, helm: Helm, values: Values) -> None:
        assert helm.template(values) == helm.template(values)

    def test_every_pod_has_a_restricted_security_context(self, helm: Helm, values: Values) -> None:
        """The restricted Pod Security Standard, and a read-only root."""
        for pod in pods(helm.render(values)):
            assert pod["securityContext"]["runAsNonRoot"] is True
            assert pod["securityContext"]["seccompProfile"] == {"type": "RuntimeDefault"}
            for container in pod["containers"]:
                assert container["securityContext"] == {
                    "allowPrivilegeEscalation": False,
                    "readOnlyRootFilesystem": True,
                    "capabilities": {"drop": ["ALL"]},
                }
                assert container["resources"]["limits"]["memory"]
                assert container["resources"]["requests"]

    def test_no_rule_has_a_wildcard(self, helm: Helm, values: Values) -> None:
        for role in of_kind(helm.render(values), "Role", "ClusterRole"):
            for rule in role["rules"]:
                assert "*" not in rule["apiGroups"] + rule["resources"] + rule["verbs"], role["metadata"]["name"]

    def test_the_operator_may_watch_exactly_the_resources_that_it_watches(self, helm: Helm, values: Values) -> None:
        watchable = {
            resource
            for role in of_kind(helm.render(values), "Role", "ClusterRole")
            if role["metadata"]["name"] == "chart-sluice"
            for rule in role["rules"]
            if "watch" in rule["verbs"]
            for resource in rule["resources"]
        }
        assert watchable == {kind.plural for kind in KINDS.values()} | {plural for *_, plural in OWNED}

    def test_every_kind_is_in_the_roles_of_operator_uninstaller_and_viewers(self, helm: Helm, values: Values) -> None:
        roles = of_kind(helm.render(values), "Role", "ClusterRole")

        def allowed(name: str, verb: str) -> set[str]:
            rules = [rule for role in roles if role["metadata"]["name"] == name for rule in role["rules"]]
            return {resource for rule in rules if verb in rule["verbs"] for resource in rule["resources"]}

        plurals = {kind.plural for kind in KINDS.values()}
        assert plurals | {f"{plural}/status" for plural in plurals} <= allowed("chart-sluice", "patch")
        assert plurals == allowed("chart-sluice-uninstall", "patch") == allowed("sluice-view", "list")

    def test_the_operator_may_change_only_the_lease_that_it_is_configured_to_use(
        self, helm: Helm, values: Values
    ) -> None:
        for release in ({}, {"fullnameOverride": "other"}):
            bodies = helm.render(values | release)
            [deployment] = of_kind(bodies, "Deployment")
            environment = deployment["spec"]["template"]["spec"]["containers"][0]["env"]
            [lease] = [entry["value"] for entry in environment if entry["name"] == "SLUICE_LEASE"]
            changeable = [
                rule["resourceNames"]
                for role in of_kind(bodies, "Role")
                for rule in role["rules"]
                if "leases" in rule["resources"] and "patch" in rule["verbs"]
            ]
            assert changeable == [[lease]] == [[f"{deployment['metadata']['name']}-operator"]]

    def test_no_admission_policy_uses_parameters_that_a_second_installation_would_lose(
        self, helm: Helm, values: Values
    ) -> None:
        bindings = of_kind(helm.render(values), "ValidatingAdmissionPolicyBinding")
        assert bindings
        assert not any("paramRef" in body["spec"] for body in bindings)

    def test_crds_are_kept_when_the_chart_is_uninstalled(self, helm: Helm, values: Values) -> None:
        kept = of_kind(helm.render(values), "CustomResourceDefinition")
        assert len(kept) == len(KINDS)
        assert all(body["metadata"]["annotations"]["helm.sh/resource-policy"] == "keep" for body in kept)

    def test_the_operator_can_read_its_settings(self, helm: Helm, values: Values) -> None:
        deployment = the(helm.render(values), "Deployment", "sluice")
        [container] = deployment["spec"]["template"]["spec"]["containers"]
        assert container["command"] == ["sluice", "operator"]
        environment = {entry["name"]: entry.get("value", "chart") for entry in container["env"]}
        settings = Settings.from_environment(environment)
        assert settings.watch_namespaces == tuple(values.get("watchNamespaces", ()))
        assert settings.service == settings.webhook_secret == "sluice-webhook"
        assert settings.operator_image == container["image"]
        images = {settings.broker_image_for(version) for version in KAFKA_VERSIONS}
        assert len(images) == len(KAFKA_VERSIONS)
        assert not any("{" in image for image in images)
        ports = {port["name"]: port["containerPort"] for port in container["ports"]}
        assert ports == {"metrics": settings.metrics_port, "webhook": settings.webhook_port}

    def test_webhooks_call_a_service_that_selects_the_operator(self, helm: Helm, values: Values) -> None:
        bodies = helm.render(values)
        service = the(bodies, "Service", "sluice-webhook")
        labels = the(bodies, "Deployment", "sluice")["spec"]["template"]["metadata"]["labels"]
        assert service["spec"]["selector"].items() <= labels.items()
        [validating] = of_kind(bodies, "ValidatingWebhookConfiguration")
        [mutating] = of_kind(bodies, "MutatingWebhookConfiguration")
        paths = {
            webhook["rules"][0]["resources"][0]: webhook["clientConfig"]["service"]["path"]
            for webhook in validating["webhooks"]
            if webhook["name"] != "note-deletions.sluice.dev"
        }
        assert paths == {kind.plural: f"/validate-{kind.plural}" for kind in KINDS.values()}
        called = [w["clientConfig"]["service"]["path"] for w in mutating["webhooks"]]
        assert called == [
            "/guard-replayjobs",
            "/mutate-replayjobs",
            "/guard-restores",
            "/guard-topics",
            "/guard-retentionholds",
            "/guard-users",
            "/guard-messagingclusters",
            "/guard-erasures",
            "/guard-archives",
            "/note-consents",
            "/explain-types",
        ]
        for webhook in validating["webhooks"] + mutating["webhooks"]:
            assert webhook["failurePolicy"] == ("Fail" if webhook["name"].startswith("guard-") else "Ignore")
            assert webhook["clientConfig"]["service"]["name"] == service["metadata"]["name"]
            assert ("namespaceSelector" in webhook) == bool(values)

    def test_the_webhook_guards_every_annotation_that_can_start_a_replay(self, helm: Helm, values: Values) -> None:
        [mutating] = of_kind(helm.render(values), "MutatingWebhookConfiguration")
        [condition] = mutating["webhooks"][0]["matchConditions"]
        [listed] = re.findall(r"^\[(.*?)\]", condition["expression"])
        guarded = {REQUESTED_BY, *(verb.annotation for verb in ApprovalVerb), APPROVED_BY, GLASS_BROKEN_BY, STEERED_BY}
        assert {f"sluice.dev/{name.strip(chr(39))}" for name in listed.split(", ")} == guarded

    def test_the_webhook_guards_every_annotation_that_requests_an_action_on_an_archive(
        self, helm: Helm, values: Values
    ) -> None:
        [mutating] = of_kind(helm.render(values), "MutatingWebhookConfiguration")
        [webhook] = [found for found in mutating["webhooks"] if found["name"] == "guard-archives.sluice.dev"]
        [listed] = re.findall(r"^\[(.*?)\]", webhook["matchConditions"][0]["expression"])
        guarded = {ROTATE_ANNOTATION, ASKED_BY[ROTATE_ANNOTATION], REPLACE_KEYS_ANNOTATION, KEYS_REPLACED_BY}
        guarded |= {CANCEL_SWITCHOVER, SWITCHOVER_CANCELLED_BY}
        assert {f"sluice.dev/{name.strip(chr(39))}" for name in listed.split(", ")} == guarded

    def test_the_operator_may_change_its_own_webhooks_only(self, helm: Helm, values: Values) -> None:
        bodies = helm.render(values)
        [validating] = of_kind(bodies, "ValidatingWebhookConfiguration")
        [rule] = [
            rule
            for role in of_kind(bodies, "ClusterRole")
            for rule in role["rules"]
            if "validatingwebhookconfigurations" in rule["resources"]
        ]
        assert rule["resourceNames"] == [validating["metadata"]["name"]]
        assert rule["verbs"] == ["get", "patch"]


def test_with_a_list_of_namespaces_the_operator_gets_only_the_essential_cluster_wide_permissions(helm: Helm) -> None:
    bodies = helm.render(LISTED)
    everywhere = {
        resource: (rule.get("resourceNames"), rule["verbs"])
        for rule in the(bodies, "ClusterRole", "chart-sluice")["rules"]
        for resource in rule["resources"]
    }
    assert everywhere == {
        "validatingwebhookconfigurations": (["chart-sluice"], ["get", "patch"]),
        "mutatingwebhookconfigurations": (["chart-sluice"], ["get", "patch"]),
        "validatingadmissionpolicies": (["chart-sluice-held"], ["create", "delete", "get", "patch"]),
        "subjectaccessreviews": (None, ["create"]),
        "storageclasses": (None, ["list"]),
        "kafkatopics": (None, ["list"]),
        "kafkas": (None, ["get"]),
        "namespaces": (["chart-a", "chart-b"], ["get"]),
    }
    roles = [role["metadata"] for role in of_kind(bodies, "Role")]
    others = {meta["namespace"] for meta in roles if not re.search("own|uninstall", meta["name"])}
    assert others == {"chart-a", "chart-b"}


def test_without_a_list_of_namespaces_roles_exist_only_in_the_release_namespace(helm: Helm) -> None:
    assert {role["metadata"]["namespace"] for role in of_kind(helm.render(), "Role")} == {"chart"}


def test_monitors_and_rules_are_created_in_each_namespace_for_a_prometheus_limited_to_one_namespace(helm: Helm) -> None:
    """As on OpenShift, where `namespace` is always the monitor's own, and rules see nothing else."""
    metrics: dict[str, Any] = {"podMonitor": {"enabled": True}, "prometheusRule": {"enabled": True}}
    bodies = helm.render(SCRAPED | {"metrics": {**metrics, "clusterNamespaces": ["payments", "orders"]}})
    monitors = of_kind(bodies, "PodMonitor")
    assert [monitor["metadata"]["namespace"] for monitor in monitors] == ["payments", "orders"]
    assert all("namespaceSelector" not in monitor["spec"] for monitor in monitors)
    own, *others = of_kind(bodies, "PrometheusRule")
    assert [rule["metadata"]["namespace"] for rule in others] == ["payments", "orders"]
    assert not re.search(r"kafka_|\bnamespace\b", yaml.dump(own["spec"]))
    assert "sluice_" not in yaml.dump(others[0]["spec"])
    names = [
        rule["alert"]
        for rules in (own, others[0])
        for g in rules["spec"]["groups"]
        for rule in g["rules"]
        if "alert" in rule
    ]
    [everywhere] = of_kind(helm.render(SCRAPED | {"metrics": metrics}), "PrometheusRule")
    assert sorted(names) == sorted(
        rule["alert"] for g in everywhere["spec"]["groups"] for rule in g["rules"] if "alert" in rule
    )


def dashboards(helm: Helm, **metrics: Any) -> dict[str, Body]:
    """ConfigMaps of the dashboards by name, each with its one dashboard's model as ``data``."""
    bodies = of_kind(helm.render({"metrics": metrics}), "ConfigMap")
    return {body["metadata"]["name"]: {**body, "data": json.loads(*body["data"].values())} for body in bodies}


def test_dashboards_are_config_maps_that_grafanas_sidecar_finds(helm: Helm) -> None:
    assert not dashboards(helm)
    found = dashboards(helm, dashboards={"enabled": True})
    assert sorted(found) == [
        "sluice-cluster-dashboard",
        "sluice-replays-dashboard",
        "sluice-topics-dashboard",
    ]
    for body in found.values():
        assert body["metadata"]["namespace"] == "chart"
        assert body["metadata"]["labels"]["grafana_dashboard"] == "1"

    placed = {"namespace": "monitoring", "labels": {"shown": "yes"}, "annotations": {"grafana_folder": "Kafka"}}
    for body in dashboards(helm, dashboards={"enabled": True, **placed}).values():
        assert body["metadata"]["namespace"] == "monitoring"
        assert body["metadata"]["labels"]["shown"] == "yes"
        assert body["metadata"]["annotations"] == {"grafana_folder": "Kafka"}


def test_dashboards_link_to_the_runbooks_if_their_url_is_set(helm: Helm) -> None:
    def links(**rule: str) -> set[str]:
        found = dashboards(helm, dashboards={"enabled": True}, prometheusRule=rule)
        panels = [panel for body in found.values() for panel in body["data"]["panels"]]
        defaults = [panel["fieldConfig"]["defaults"] for panel in panels if "fieldConfig" in panel]
        return {link["url"] for one in defaults for link in one.get("links", ())}

    assert links(runbooks="https://docs.example/runbooks/") == {
        "https://docs.example/runbooks/${__data.fields.alertname}.md"
    }
    assert links() == set()


def test_the_notes_warn_if_the_alerts_link_to_runbooks_that_no_pager_can_open(helm: Helm, tmp_path: Path) -> None:
    chart = shutil.copytree(CHART, tmp_path / "sluice")
    # `helm template` prints no notes, so another template includes them.
    (chart / "templates" / "notes.yaml").write_text('text: {{ include "sluice/templates/NOTES.txt" . | quote }}')

    def warns(**rule: Any) -> bool:
        values = {"metrics": {"prometheusRule": rule}}
        notes = helm("template", str(chart), KUBE_VERSION, "--show-only=templates/notes.yaml", values=values)
        return "metrics.prometheusRule.runbooks" in notes

    assert warns(enabled=True)
    assert not warns(enabled=True, runbooks="https://docs.example/runbooks")
    assert not warns(enabled=False)


def test_dashboards_also_work_with_a_prometheus_that_renames_the_namespace_label(helm: Helm) -> None:
    for body in dashboards(helm, dashboards={"enabled": True}, clusterNamespaces=["payments"]).values():
        targets = [target for panel in body["data"]["panels"] for target in panel.get("targets", ())]
        for target in targets:
            if "ALERTS" in target["expr"]:
                columns, _, selection = target["expr"].partition(")")
                assert " namespace, exported_namespace," in columns
                assert not re.search(r"\bnamespace\b", selection)
            elif "sluice_" in target["expr"]:
                assert not re.search(r"\bnamespace\b", target["expr"] + target["legendFormat"])
            else:
                assert "exported_namespace=" not in target["expr"]


def operator_pod(helm: Helm, values: Values) -> Body:
    pod: Body = the(helm.render(values), "Deployment", "sluice")["spec"]["template"]["spec"]
    return pod


def test_the_operator_gets_extra_environment_variables_and_volumes(helm: Helm) -> None:
    variable = {"name": "HTTPS_PROXY", "valueFrom": {"secretKeyRef": {"name": "proxy", "key": "url"}}}
    volume, mount = {"name": "ca", "configMap": {"name": "ca"}}, {"name": "ca", "mountPath": "/etc/company"}
    pod = operator_pod(helm, {"extraEnv": [variable], "extraVolumes": [volume], "extraVolumeMounts": [mount]})
    [container] = pod["containers"]
    assert (container["env"][-1], pod["volumes"][1:], container["volumeMounts"][1:]) == (variable, [volume], [mount])


def test_the_operator_sends_traces_only_with_an_endpoint_and_reads_its_headers_from_a_secret(helm: Helm) -> None:
    def list_variables(values: Values) -> dict[str, Any]:
        [container] = operator_pod(helm, values)["containers"]
        return {one["name"]: one.get("value") or one["valueFrom"] for one in container["env"] if "OTEL" in one["name"]}

    assert list_variables({}) == list_variables({"tracing": None}) == {}
    assert list_variables({"tracing": {"endpoint": "http://collector.tracing:4318", "headersSecret": "otlp"}}) == {
        "OTEL_EXPORTER_OTLP_ENDPOINT": "http://collector.tracing:4318",
        "OTEL_EXPORTER_OTLP_HEADERS": {"secretKeyRef": {"name": "otlp", "key": "headers"}},
    }


def test_the_operator_learns_the_resources_of_workers_and_the_dns_domain(helm: Helm) -> None:
    resources = {"requests": {"cpu": 0.5, "memory": 335544320}, "limits": {"cpu": "500m", "memory": "320Mi"}}
    [container] = operator_pod(helm, {"replays": {"resources": resources}, "clusterDomain": "corp.example"})[
        "containers"
    ]
    settings = Settings.from_environment({entry["name"]: entry.get("value", "chart") for entry in container["env"]})
    assert settings.worker_resources is not None
    assert (settings.worker_resources.given(), settings.cluster_domain) == (resources, "corp.example")


@pytest.mark.parametrize(("value", "is_allowed"), [(True, True), (False, False)])
def test_open_listeners_are_forbidden_only_on_request(helm: Helm, value: bool, is_allowed: bool) -> None:
    [container] = operator_pod(helm, {"allowOpenListeners": value})["containers"]
    settings = Settings.from_environment({entry["name"]: entry.get("value", "chart") for entry in container["env"]})
    assert settings.allow_open_listeners is is_allowed


def test_by_default_only_the_webhook_of_the_operator_can_be_reached(helm: Helm) -> None:
    bodies = helm.render({"webhook": {"port": 9443}})
    policy = the(bodies, "NetworkPolicy", "sluice")["spec"]
    assert policy["podSelector"] == the(bodies, "Deployment", "sluice")["spec"]["selector"]
    assert policy["policyTypes"] == ["Ingress"]
    assert policy["ingress"] == [{"ports": [{"port": 9443}]}]


def test_the_metrics_peers_reach_the_operators_metrics(helm: Helm) -> None:
    policy = the(helm.render(SCRAPED), "NetworkPolicy", "sluice")["spec"]
    assert policy["ingress"] == [{"ports": [{"port": 8443}]}, {"ports": [{"port": 8080}], "from": [PROMETHEUS]}]


def test_the_operator_gets_the_metrics_peers_for_kafka_nodes_even_without_a_policy_of_its_own(helm: Helm) -> None:
    [container] = operator_pod(helm, {"networkPolicy": {"enabled": False, "metricsPeers": [PROMETHEUS]}})["containers"]
    settings = Settings.from_environment({entry["name"]: entry.get("value", "chart") for entry in container["env"]})
    assert [peer.given() for peer in settings.metrics_peers] == [PROMETHEUS]


def test_alerts_and_dashboards_need_no_metrics_peers(helm: Helm) -> None:
    bodies = helm.render({"metrics": {"prometheusRule": {"enabled": True}, "dashboards": {"enabled": True}}})
    assert of_kind(bodies, "PrometheusRule")


def test_on_the_host_network_the_operator_uses_other_ports_resolves_services_and_is_allowed_by_address(
    helm: Helm,
) -> None:
    peers = [{"ipBlock": {"cidr": "10.0.0.0/16", "except": ["10.0.9.0/24"]}}, {"ipBlock": {"cidr": "fd00::/64"}}]
    values = {
        "hostNetwork": True,
        "webhook": {"port": 9443},
        "metrics": {"port": 9480},
        "networkPolicy": {"operatorPeers": peers},
    }
    pod = operator_pod(helm, values)
    [container] = pod["containers"]
    settings = Settings.from_environment({entry["name"]: entry.get("value", "chart") for entry in container["env"]})
    assert (pod["hostNetwork"], pod["dnsPolicy"]) == (True, "ClusterFirstWithHostNet")
    assert [port["containerPort"] for port in container["ports"]] == [9480, 9443]
    assert (settings.metrics_port, settings.webhook_port) == (9480, 9443)
    assert the(helm.render(values), "Service", "sluice-metrics")["spec"]["ports"][0]["port"] == 9480
    assert [peer.given() for peer in settings.operator_peers] == peers
    assert operator_pod(helm, {"hostNetwork": True, "dnsPolicy": "Default"})["dnsPolicy"] == "Default"


@pytest.mark.parametrize("replicas", [1, 2])
def test_on_the_host_network_an_upgrade_needs_no_spare_kubernetes_node(helm: Helm, replicas: int) -> None:
    strategy = the(helm.render({"hostNetwork": True, "replicas": replicas}), "Deployment", "sluice")["spec"]["strategy"]
    one_by_one = {"type": "RollingUpdate", "rollingUpdate": {"maxUnavailable": 1, "maxSurge": 0}}
    assert strategy == ({"type": "Recreate"} if replicas == 1 else one_by_one)


def test_every_pod_has_the_labels_annotations_and_resources_that_policies_demand(helm: Helm) -> None:
    labels = {"team": "kafka", "app.kubernetes.io/component": "mine"}
    values = {"podLabels": labels, "podAnnotations": {"mesh": "off"}, "resources": {"limits": {"cpu": "1"}}}
    templates = [body["spec"]["template"] for body in of_kind(helm.render(values), "Deployment", "Job")]
    assert [one["metadata"]["labels"]["app.kubernetes.io/component"] for one in templates] == ["operator", "uninstall"]
    for template in templates:
        assert template["metadata"]["labels"]["team"] == "kafka"
        assert template["metadata"]["annotations"]["mesh"] == "off"
        assert template["spec"]["containers"][0]["resources"]["limits"]["cpu"] == "1"


def test_two_replicas_get_a_disruption_budget_and_one_does_not(helm: Helm) -> None:
    assert of_kind(helm.render({"replicas": 2}), "PodDisruptionBudget")
    assert not of_kind(helm.render(), "PodDisruptionBudget")


def test_crds_and_user_roles_can_be_turned_off(helm: Helm) -> None:
    bodies = helm.render({"crds": {"install": False}, "rbac": {"userRoles": False}})
    assert not of_kind(bodies, "CustomResourceDefinition")
    assert not [body for body in bodies if body["metadata"]["name"] == "sluice-edit"]


@pytest.mark.parametrize(
    ("values", "named"),
    [
        ({"replica": 2}, "replica"),
        ({"replicas": "two"}, "replicas"),
        ({"webhook": {"port": 443}}, "port"),
        ({"webhook": {"port": None}}, "port"),
        ({"rbac": {"create": None}}, "create"),
        ({"allowOpenListeners": None}, "allowOpenListeners"),
        ({"webhook": {"port": 8080}}, "metrics.port and webhook.port are the same"),
        ({"extraEnv": [{"name": "SLUICE_WEBHOOK_PORT", "value": "9443"}]}, "extraEnv contains SLUICE_WEBHOOK_PORT"),
        ({"extraEnv": [{"name": "SLUICE_CONCURRENCY", "value": 8}]}, "extraEnv"),
        ({"networkPolicy": {"operatorPeers": [{"cidr": "10.0.0.0/16"}]}}, "operatorPeers"),
        ({"replays": {"resources": {"limits": {"memory": "256Mi"}}}}, "set at least 320Mi"),
        ({"replays": {"resources": {"limits": {"memory": "0.3G"}}}}, "set at least 320Mi"),
        ({"replays": {"resources": {"limits": {"memory": "512MB"}}}}, "512MB, which isn't a valid"),
        ({"replays": {"resources": {"requests": {"cpus": 1}}}}, "cpus"),
        ({"replays": {"resources": {"requests": {"cpu": 2}, "limits": {"cpu": "1500m"}}}}, "cpu is above its limit"),
        ({"networkPolicy": {"operatorPeers": [{"ipBlock": {"cidr": "10.0.0.1"}}]}}, "cidr"),
        ({"networkPolicy": {"operatorPeers": [{"ipBlock": {"cidr": "10.0.0.0/33"}}]}}, "cidr"),
        ({"networkPolicy": {"metricsPeers": [{"cidr": "10.0.0.0/16"}]}}, "metricsPeers"),
        ({"metrics": {"serviceMonitor": {"enabled": True}}}, "serviceMonitor.enabled is set.*metricsPeers"),
        ({"metrics": {"podMonitor": {"enabled": True}}}, "podMonitor.enabled is set.*metricsPeers"),
        ({"metrics": {"annotations": {"scrape": "yes"}}}, "annotations is set.*metricsPeers"),
        ({"allowOpenListeners": "no"}, "allowOpenListeners"),
        ({"logLevel": "LOUD"}, "logLevel"),
        ({"tracing": {"endpoint": "collector:4317"}}, "endpoint"),
        ({"watchNamespaces": ["Not_a_name"]}, "watchNamespaces"),
        ({"image": {"pullPolicy": "Sometimes"}}, "pullPolicy"),
        ({"metrics": {"serviceMonitor": {"interval": "often"}}}, "interval"),
    ],
)
def test_invalid_values_are_rejected_with_their_names(helm: Helm, values: Values, named: str) -> None:
    with pytest.raises(HelmError, match=named):
        helm.render(values)
