"""The chart as a dependency of another chart, with that chart's condition, alias and global values."""

import re

import pytest
import yaml

from harness.chart.helm import CHART, KUBE_VERSION, Helm, HelmError
from harness.local_kubernetes.embedded import binaries
from sluice import __version__
from sluice.engine.runtime.settings import Settings

_LOADER = getattr(yaml, "CSafeLoader", yaml.SafeLoader)


@pytest.fixture(scope="module")
def render(tmp_path_factory):
    """Renders a parent chart. It leaves the CRDs out, which are long and use no other value."""
    helm = Helm(binaries.helm(), tmp_path_factory.mktemp("helm"))
    parent = tmp_path_factory.mktemp("platform")

    def render(own=None, shared=None, **dependency):
        dependency |= {"name": "sluice", "version": __version__, "repository": f"file://{CHART}"}
        chart = {"apiVersion": "v2", "name": "platform", "version": "1.0.0", "dependencies": [dependency]}
        (parent / "Chart.yaml").write_text(yaml.safe_dump(chart))
        if not (parent / "charts").exists():
            helm("dependency", "update", "--skip-refresh", str(parent))
        values = {dependency.get("alias", "sluice"): {"crds": {"install": False}} | (own or {})}
        values["global"] = shared or {}
        text = helm("template", "shop", str(parent), KUBE_VERSION, values=values)
        return [body for body in yaml.load_all(text, _LOADER) if body]

    return render


def list_pods(bodies):
    """The operator's pod, and the pod that runs at the uninstallation."""
    by_kind = {body["kind"]: body for body in bodies}
    return [by_kind[kind]["spec"]["template"]["spec"] for kind in ("Deployment", "Job")]


def read_settings(bodies):
    [container] = list_pods(bodies)[0]["containers"]
    return Settings.from_environment({entry["name"]: entry.get("value", "shop") for entry in container["env"]})


def test_a_condition_turns_the_chart_on_and_off(render):
    assert read_settings(render({"enabled": True}, condition="sluice.enabled")).service == "shop-sluice-webhook"
    assert render({"enabled": False}, condition="sluice.enabled") == []


def test_turning_the_chart_off_without_a_condition_is_rejected_instead_of_ignored(render):
    with pytest.raises(HelmError, match=r"add `condition: kafka\.enabled` to the dependency"):
        render({"enabled": False}, alias="kafka")


def test_an_alias_gives_names_that_kubernetes_accepts(render):
    dependency = {"alias": "kafkaOperator_eu", "condition": "kafkaOperator_eu.enabled"}
    monitoring = {"dashboards": {"enabled": True}, "prometheusRule": {"enabled": True}}
    bodies = render({"enabled": True, "metrics": monitoring}, **dependency)
    assert read_settings(bodies).service == "shop-kafkaoperator-eu-webhook"
    assert {"ConfigMap", "PrometheusRule"} <= {body["kind"] for body in bodies}
    names = [body["metadata"]["name"] for body in bodies]
    assert [name for name in names if not re.fullmatch(r"[a-z0-9][-.a-z0-9]*", name)] == []
    assert render({"enabled": False}, **dependency) == []


@pytest.mark.parametrize(
    "shared",
    [
        {"imageRegistry": "mirror.example", "imagePullSecrets": ["mirror", "both"]},
        {"imageRegistry": "mirror.example/", "imagePullSecrets": [{"name": "mirror"}, {"name": "both"}]},
        {"imageRegistry": "", "image": {"registry": "mirror.example", "pullSecrets": [{"name": "mirror"}, "both"]}},
    ],
)
def test_the_global_registry_and_pull_secrets_reach_the_operator_workers_and_kafka_nodes(render, shared):
    bodies = render({"imagePullSecrets": ["own", "both"]}, shared)
    settings = read_settings(bodies)
    assert settings.operator_image == f"mirror.example/sluice/operator:{__version__}"
    assert settings.broker_image_for("4.4.0") == f"mirror.example/sluice/broker:{__version__}-kafka-4.4.0"
    assert settings.image_pull_secrets == ("own", "both", "mirror")
    assert settings.broker_pull_secrets == ("mirror", "both")
    for pod in list_pods(bodies):
        assert pod["containers"][0]["image"] == settings.operator_image
        assert pod["imagePullSecrets"] == [{"name": name} for name in settings.image_pull_secrets]


@pytest.mark.parametrize(
    ("repository", "expected"),
    [
        ("registry.example/team/sluice", "mirror.example/cache/team/sluice"),
        ("registry:5000/sluice", "mirror.example/cache/sluice"),
        ("team/sluice", "mirror.example/cache/team/sluice"),
        ("mirror.example/cache/sluice", "mirror.example/cache/sluice"),
    ],
)
def test_the_global_registry_replaces_only_the_host(render, repository, expected):
    image = {"repository": repository, "tag": "1@sha256:abc"}
    bodies = render({"image": image}, {"imageRegistry": "mirror.example/cache"})
    assert read_settings(bodies).operator_image == f"{expected}:1@sha256:abc"


def test_global_values_of_other_charts_change_nothing(render):
    others = {"storageClass": "fast", "image": "shop:1", "imageRegistry": {"url": "a"}, "imagePullSecrets": None}
    bodies = render({"imagePullSecrets": ["own"]}, others)
    assert bodies == render({"imagePullSecrets": ["own"]})
    assert read_settings(bodies).broker_pull_secrets == ()
