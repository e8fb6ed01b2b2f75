"""With the chart's values for tracing, the operator and a worker send a replay's trace to a collector in a pod."""

import base64
from collections.abc import Iterator

import pytest

from harness.scenarios import objects
from harness.scenarios.cluster import KafkaCluster, numbered
from harness.scenarios.environment import SYSTEM_NAMESPACE, Environment
from harness.scenarios.kubectl import Kubectl
from harness.scenarios.replays import completed, topics
from harness.servers.trace_collector import ReceivedSpan, decode_spans
from harness.waiting import PATIENCE, wait_until

pytestmark = pytest.mark.alone

RECORDS = 2000
PORT = 4318
HEADERS_SECRET = "collector-headers"  # noqa: S105 - a name
COLLECTOR = f"""
import base64, http.server

class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        is_known = self.headers["Authorization"] == "sesame"
        if is_known:
            print(base64.b64encode(body).decode(), flush=True)
        self.send_response(200 if is_known else 401)
        self.end_headers()

    def log_message(self, *_):
        pass

http.server.HTTPServer(("", {PORT}), Handler).serve_forever()
"""
"""A program that prints each request with the right header as a line."""


def start_collector(space: Kubectl) -> str:
    """Run the collector with the Python of the operator's image; returns its URL."""
    operator = space.within(SYSTEM_NAMESPACE).list("deployments", labels={"app.kubernetes.io/name": "sluice"})[0]
    container = {
        "name": "collector",
        "image": operator["spec"]["template"]["spec"]["containers"][0]["image"],
        "command": ["python3", "-c", COLLECTOR],
        "readinessProbe": {"tcpSocket": {"port": PORT}, "periodSeconds": 1},
        "securityContext": {
            "runAsNonRoot": True,
            "allowPrivilegeEscalation": False,
            "capabilities": {"drop": ["ALL"]},
            "seccompProfile": {"type": "RuntimeDefault"},
        },
    }
    metadata = {"name": "collector", "labels": {"app": "collector"}}
    specs = {
        "Pod": {"containers": [container], "terminationGracePeriodSeconds": 1},
        "Service": {"selector": metadata["labels"], "ports": [{"port": PORT}]},
    }
    space.apply(
        [{"apiVersion": "v1", "kind": kind, "metadata": metadata, "spec": spec} for kind, spec in specs.items()]
    )
    space.run("wait", "pod/collector", "--for=condition=Ready", f"--timeout={PATIENCE:.0f}s", timeout=PATIENCE + 30)
    return f"http://collector.{space.namespace}.svc:{PORT}"


def read_spans(space: Kubectl) -> list[ReceivedSpan]:
    """All spans that the collector has got, without those of a line that it is still writing."""
    return decode_spans(map(base64.b64decode, space.run("logs", "collector").split("\n")[:-1]))


@pytest.fixture
def traced(environment: Environment, space: Kubectl) -> Iterator[None]:
    """An operator that sends traces to a collector in the test's namespace, until the test ends."""
    system = space.within(SYSTEM_NAMESPACE)
    secret = {"metadata": {"name": HEADERS_SECRET}, "stringData": {"headers": "authorization=sesame"}}
    system.apply({"apiVersion": "v1", "kind": "Secret", **secret})
    try:
        environment.install({"tracing": {"endpoint": start_collector(space), "headersSecret": HEADERS_SECRET}})
        wait_until(lambda: len(environment.operators()) == 1, "the former operator has gone", every=0.5)
        yield
    finally:
        environment.install()
        system.run("delete", "secret", HEADERS_SECRET)


@pytest.mark.usefixtures("traced")
def test_the_trace_in_a_replays_status_contains_spans_from_operator_and_worker(
    solo: KafkaCluster, space: Kubectl
) -> None:
    topics(space, solo, "traced", "traced-again")
    solo.produce("traced", numbered(RECORDS))
    space.apply(objects.replay("all", solo.reference, "traced", "traced-again"))
    trace_id = completed(space, "all")["status"]["traceId"]

    def find(name: str) -> list[ReceivedSpan]:
        return [span for span in read_spans(space) if (span.trace_id, span.name) == (trace_id, name)]

    def count_records() -> int:
        return sum(span.attributes.get("sluice.records", 0) for span in find("transaction"))

    wait_until(lambda: bool(find("replay Completed")) and count_records() == RECORDS, "all spans arrive", every=0.5)
    (root,) = find("replay")
    assert {(span.parent_id, span.resource["service.name"]) for span in find("transaction")} == {
        (root.span_id, "sluice-worker")
    }
    changes = {change for span in read_spans(space) for change in span.attributes.get("sluice.changes", ())}
    assert {"Kafka CreateTopics", "Kubernetes POST Job"} <= changes
    assert "sesame" not in str(space.list("jobs") + space.list("configmaps"))
