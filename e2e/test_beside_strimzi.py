"""The guide to Sluice alongside Strimzi, on a computer that can't resolve the brokers' addresses."""

import os
import re
import shlex
import subprocess
from collections.abc import Iterator
from dataclasses import dataclass, replace
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest
import yaml
from confluent_kafka.admin import AdminClient, ConfigResource, ResourceType
from playwright.sync_api import Page, expect

from e2e.moving.auditor import MoveAuditor
from harness.integration.dashboard_page import card
from harness.manual import guides
from harness.scenarios import artifacts, kafka
from harness.scenarios.browser import open_browser, open_page, run_dashboard
from harness.scenarios.environment import Environment
from harness.scenarios.kubectl import SCRIPTS, Body, Kubectl
from harness.strimzi.strimzi_stand_in import StrimziStandIn, install_strimzi_kinds, write_repository
from harness.waiting import PATIENCE, wait_until

PAGE = "beside-strimzi.md"
HOLD = "retentionhold.sluice.dev"
COUNTRIES = (b"DE", b"FR", b"DE", b"SE", b"NL")
MISSING_PERMISSIONS = (
    "permission to read Secret {namespace}/reader",
    "permission to get Service {namespace}/my-cluster-kafka-bootstrap",
    "permission to list the pods of Service {namespace}/my-cluster-kafka-bootstrap",
    "permission to port-forward to pod {namespace}/my-cluster-brokers-0",
)
"""The refusal without each rule of the guide's Role."""


@dataclass(frozen=True)
class Reader:
    """Someone who follows the guide in the scenario's namespace."""

    space: Kubectl

    @property
    def replaced(self) -> dict[str, str]:
        namespace = self.space.namespace
        return {
            "-n kafka": f"-n {namespace}",
            "namespace: kafka": f"namespace: {namespace}",
            ".kafka.svc": f".{namespace}.svc",
        }

    def get_manifests(self, *names: str) -> list[Body]:
        found = guides.manifests(PAGE, self.replaced)
        return [found[name] for name in names]

    def get_commands(self, words: str) -> str:
        """The block of commands that contains ``words``."""
        return guides.find_block(PAGE, self.replaced, "", words)

    def attempt(self, script: str) -> subprocess.CompletedProcess[str]:
        """Run commands up to the first failure."""
        path = f"{self.space.binary.parent}:{SCRIPTS}:{os.environ['PATH']}"
        done = subprocess.run(
            ["bash", "-e", "-c", script],
            env=os.environ | {"KUBECONFIG": str(self.space.kubeconfig), "KUBECTL_KUBERC": "false", "PATH": path},
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=3 * PATIENCE,
            check=False,
        )
        print(f"$ {script.strip()}\n{done.stdout}{done.stderr}")  # pytest shows the session if a later step fails
        return done

    def run(self, words: str) -> subprocess.CompletedProcess[str]:
        done = self.attempt(self.get_commands(words))
        assert done.returncode == 0, done.stderr
        return done


@pytest.fixture
def strimzi(environment: Environment, kubectl: Kubectl, space: Kubectl, tmp_path: Path) -> Iterator[StrimziStandIn]:
    """Strimzi's cluster with the topic ``orders``, and with the objects of the guide's first step."""
    bodies = Reader(space).get_manifests("KafkaUser/sluice", "KafkaUser/reader", "KafkaTopic/orders-copy")
    bodies.append(bodies[-1] | {"metadata": bodies[-1]["metadata"] | {"name": "orders"}})
    write_repository(tmp_path / "strimzi", environment.node_address, authorizer=True)
    (tmp_path / "strimzi" / "guide.yaml").write_text(yaml.safe_dump_all(bodies))
    with install_strimzi_kinds(kubectl):
        stand_in = StrimziStandIn(space, environment.node_address)
        stand_in.start(tmp_path / "strimzi")
        yield stand_in


@pytest.mark.timeout(900)
def test_records_are_found_and_replayed_without_a_route_to_strimzis_brokers(
    strimzi: StrimziStandIn, space: Kubectl, tmp_path: Path
) -> None:
    reader = Reader(space)
    shop = MoveAuditor(space, strimzi.outside_address).config
    wanted = write_orders(shop)
    versions = strimzi.read_versions()

    connect_sluice(reader)
    find_records(reader, wanted)
    colleague = admit_colleague(reader, tmp_path, wanted)
    share_search(reader, colleague, wanted)

    with strimzi.reconciling():
        space.apply(reader.get_manifests("ReplayJob/sweden"))
        watched = reader.run("replay watch")
    assert f"{len(wanted)} records were copied to orders-copy" in watched.stdout + watched.stderr
    assert sorted(copy.value or b"" for copy in kafka.read_topic(shop, "orders-copy")) == wanted
    read_from_open_listener(reader)
    assert strimzi.read_versions() == versions


@pytest.mark.timeout(900)
def test_a_hold_is_not_ready_until_strimzi_stops_managing_its_topic(strimzi: StrimziStandIn, space: Kubectl) -> None:
    reader = Reader(space)
    user, cluster = reader.get_manifests("KafkaUser/sluice", "MessagingCluster/strimzi")
    acl = {"resource": {"type": "topic", "name": "orders"}, "operations": ["AlterConfigs"]}
    user["spec"]["authorization"]["acls"].append(acl)
    strimzi.add_user(user)
    space.apply(cluster)
    space.wait_condition("messagingcluster.sluice.dev", "strimzi", "Ready", "True")
    shop = MoveAuditor(space, strimzi.outside_address).config
    spec = {"clusterRef": {"name": "strimzi"}, "topics": ["orders"], "reason": "a case"}

    space.apply(
        {"apiVersion": cluster["apiVersion"], "kind": "RetentionHold", "metadata": {"name": "case"}, "spec": spec}
    )
    try:
        hold = space.wait_condition(HOLD, "case", "Ready", "False", reason="ManagedByStrimzi")
        assert read_cleanup_policy(shop, "orders") == ""

        (message,) = (one["message"] for one in hold["status"]["conditions"] if one["type"] == "Ready")
        (command,) = re.findall(r"kubectl annotate .*? --field-manager=sluice-cli", message)
        annotated = reader.attempt(command)
        assert annotated.returncode == 0, annotated.stderr
        space.wait_condition(HOLD, "case", "Ready", "True")

        strimzi.reconcile_topics_and_users()
        assert read_cleanup_policy(shop, "orders") == ""
    finally:  # a hold prevents the deletion of its namespace
        space.attempt("sluice", "hold", "release", "case", "--reason=case closed", "--yes")
    space.wait_condition(HOLD, "case", "Ready", "True", reason="Released")


def read_cleanup_policy(config: kafka.Config, topic: str) -> str:
    admin = AdminClient(config)
    (answer,) = admin.describe_configs([ConfigResource(ResourceType.TOPIC, topic)]).values()
    return answer.result(PATIENCE)["cleanup.policy"].value or ""


def write_orders(shop: kafka.Config) -> list[bytes]:
    """Write an order a minute for 30 hours, let the group read 1,500 of them, and return the guide's matches."""
    now = datetime.now(UTC)
    orders = []
    wanted = []
    for number in range(1800):
        age = timedelta(minutes=1800 - number)
        if abs(age - timedelta(hours=24)) < timedelta(minutes=30):
            continue  # the start of the guide's range moves while the scenario runs
        country = COUNTRIES[number % len(COUNTRIES)]
        value = b'{"order":%d,"total":%d}' % (number, 10 + number * 7 % 90)
        written_at = int((now - age).timestamp() * 1000)
        orders.append(kafka.Write(b"customer-%d" % (number % 97), value, written_at, (("country", country),)))
        if country == b"SE" and age < timedelta(hours=24):
            wanted.append(value)
    kafka.produce(shop, "orders", orders)
    assert kafka.consume_as_group(shop | {"auto.offset.reset": "earliest"}, "shop", "orders", 1500) == 1500
    return sorted(wanted)


def list_values(printed: str) -> list[bytes]:
    return sorted(value.encode() for value in re.findall(r'\{"order".*\}', printed))


def connect_sluice(reader: Reader) -> None:
    """Step 2, and the advice for someone who leaves out ``--user``."""
    reader.space.apply(reader.get_manifests("MessagingCluster/strimzi", "ConsumerGroup/shop"))
    status = reader.run("sluice status")
    assert "unknown" not in status.stdout + status.stderr
    assert "241" in status.stdout.splitlines()[-1].split(), "the group's lag"

    for command in ("status", "topic tail orders"):
        advice = " ".join(reader.space.attempt("sluice", *command.split()).stderr.split())
        assert "with --user SECRET" in advice
        assert "Create a User" not in advice


def find_records(reader: Reader, wanted: list[bytes]) -> None:
    """Step 3 in the terminal. The command that the search prints must be one that the operator can plan."""
    looked = reader.run("topic timeline").stdout
    assert '{"order":1799,' in looked
    assert "shop" in looked
    search = reader.run("topic search")
    assert list_values(search.stdout) == wanted

    (command,) = re.findall(r"kubectl sluice replay create NAME .*", search.stderr)
    planned = reader.attempt(command.replace("NAME", "trial").replace("TARGET", "orders-copy") + " --dry-run")
    assert planned.returncode == 0, planned.stderr

    refused = reader.space.attempt("sluice", "topic", "produce", "orders", "--user=reader", stdin="an order\n")
    assert refused.returncode == 1
    assert f"the user in Secret {reader.space.namespace}/reader" in refused.stderr


def admit_colleague(reader: Reader, folder: Path, wanted: list[bytes]) -> Reader:
    """Add the rules of the guide's Role one at a time. The search must name the permission that is missing next."""
    ann = replace(reader, space=reader.space.impersonate("ann", folder))
    reader.run("create rolebinding")
    (role,) = reader.get_manifests("Role/read-my-cluster")
    said = [""]

    def search_until(text: str) -> None:
        def search() -> bool:
            done = ann.attempt(ann.get_commands("topic search"))
            said.append(done.stdout + " ".join(done.stderr.split()))
            return text in said[-1]

        wait_until(search, lambda: f"{text!r} in {said[-1]!r}")

    for count, missing in enumerate(MISSING_PERMISSIONS, start=1):
        search_until(missing.format(namespace=reader.space.namespace))
        reader.space.apply(role | {"rules": role["rules"][:count]})
    search_until(f"found {len(wanted)} records")
    as_sluice = ann.space.attempt("sluice", "topic", "tail", "orders", "--user=sluice")
    assert f"permission to read Secret {reader.space.namespace}/sluice" in as_sluice.stderr
    return ann


def share_search(reader: Reader, colleague: Reader, wanted: list[bytes]) -> None:
    """Step 3 in the dashboard. The colleague then opens the view's address in a dashboard of her own."""
    arguments = shlex.split(reader.get_commands("sluice dashboard"))[1:]

    def expect_matches(page: Page) -> None:
        expect(card(page, "Records").get_by_role("status")).to_contain_text(f"Found {len(wanted)} records")
        expect(card(page, "Records")).to_contain_text(f"as the user in Secret {reader.space.namespace}/reader")

    with open_browser() as browser:
        with run_dashboard(reader.space, arguments) as address, open_page(browser, address, height=1100) as page:
            page.get_by_role("navigation").get_by_role("link", name="Topics").click()
            page.get_by_role("link", name=re.compile("orders$")).click()
            page.get_by_label("From", exact=True).fill("24h")
            page.get_by_label("Header").fill("country=SE")
            page.keyboard.press("Enter")
            expect_matches(page)
            expect(card(page, "Timeline").get_by_role("img", name="shop")).to_be_visible()
            expect(page.get_by_role("combobox", name="User")).to_have_text("reader")
            page.screenshot(path=artifacts.ROOT / "browser" / "beside-strimzi.png")
            assert address.partition("#token=")[2] not in page.url
            view = page.url.partition("#")[2]
            assert view.startswith("/topics/orders?")

        with run_dashboard(colleague.space, arguments) as address, open_page(browser, address) as page:
            expect(page.get_by_role("heading", name="Overview")).to_be_visible()
            page.goto(f"{address.partition('#')[0]}#{view}")
            expect_matches(page)


def read_from_open_listener(reader: Reader) -> None:
    """The guide's variant without TLS and authentication, here with a broker's own address."""
    (cluster,) = reader.get_manifests("MessagingCluster/strimzi")
    address = f"my-cluster-brokers-0.my-cluster-kafka-brokers.{reader.space.namespace}.svc:9092"
    cluster["metadata"]["name"] = "open"
    cluster["spec"]["external"] = {"bootstrapServers": [address]}
    reader.space.apply(cluster)
    assert '{"order":1799,' in reader.space.run("sluice", "topic", "tail", "orders", "--cluster=open")
