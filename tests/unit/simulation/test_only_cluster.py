"""Every command finds the only cluster, except those that promote or delete."""

import json

import pytest
import typer

from harness.simulation.simulation import Simulation
from harness.simulation.subjects.cluster import CLUSTER, CLUSTER_REF, ExternalCluster
from sluice.cli.main import app

NEED_A_NAME = {
    "standby switchover": "promotes",
    "standby failover": "promotes",
    "node delete-stray": "deletes",
}
CLUSTER_OF_USER = {"status", "dashboard"}
"""These commands show all clusters, and have to choose one only for the Secret in ``--user``."""
EXAMPLES = {"position": "orders/0:1", "to": "Earliest"}
"""Values of the required parameters for which any word won't do."""


def list_commands(group, words=()):
    for name, command in group.commands.items():
        if hasattr(command, "commands"):
            yield from list_commands(command, (*words, name))
        else:
            yield " ".join((*words, name)), command


def find_cluster_parameter(command):
    for parameter in command.params:
        is_argument = parameter.param_type_name == "argument"
        if parameter.name == "cluster" or (is_argument and "CLUSTER" in (parameter.metavar or "")):
            return parameter
    return None


def fill_in_required(command):
    for parameter in command.params:
        if parameter.required:
            if parameter.param_type_name == "option":
                yield parameter.opts[0]
            yield EXAMPLES.get(parameter.name, "unknown")


WITH_CLUSTER = {
    words: command for words, command in list_commands(typer.main.get_command(app)) if find_cluster_parameter(command)
}


@pytest.fixture
def shop():
    """A namespace with a Topic, whose cluster is in another namespace."""
    with Simulation([ExternalCluster], 1) as simulation:
        simulation.apply("Topic", "shop", "orders", {"clusterRef": CLUSTER_REF, "partitions": 3, "replicas": 1})
        simulation.wait(5)
        yield simulation


def test_only_commands_that_promote_or_delete_require_the_clusters_name():
    required = {words for words, command in WITH_CLUSTER.items() if find_cluster_parameter(command).required}
    assert required == NEED_A_NAME.keys()


def test_no_command_guesses_between_two_clusters_and_each_says_how_to_choose(shop):
    shop.apply("MessagingCluster", "billing", "one", shop.cluster.spec, annotations={"sluice.dev/paused": "true"})
    shop.apply("MessagingCluster", "billing", "two", shop.cluster.spec, annotations={"sluice.dev/paused": "true"})
    shop.kubernetes.put({"apiVersion": "v1", "kind": "Secret", "metadata": {"namespace": "billing", "name": "reader"}})
    wrong = {}
    for words in WITH_CLUSTER.keys() - NEED_A_NAME.keys():
        command = WITH_CLUSTER[words]
        user = ["--user", "reader"] if words in CLUSTER_OF_USER else []
        result = shop.command(*words.split(), *fill_in_required(command), *user, "-n", "billing")
        has_flag = find_cluster_parameter(command).param_type_name == "option"
        lists_both = "billing/one" in result.stderr and "billing/two" in result.stderr
        if result.exit_code == 0 or not lists_both or ("--cluster" in result.stderr) != has_flag:
            wrong[words] = result.output
    assert wrong == {}


def test_a_command_without_the_name_does_the_same_as_with_it(shop):
    for words, rest in (("doctor", ""), ("retention changes", ""), ("upgrade retry", ""), ("node restart", "1")):
        found = shop.command(*words.split(), *rest.split(), "-n", "shop")
        named = shop.command(*words.split(), "kafka/demo", *rest.split())
        assert (found.exit_code, found.stdout) == (named.exit_code, named.stdout)
        assert found.stderr == f"using {CLUSTER}\n{named.stderr}"


@pytest.mark.parametrize(("namespace", "reference"), [("shop", CLUSTER_REF), ("kafka", {"name": "demo"})])
def test_a_replay_refers_to_the_only_cluster(shop, namespace, reference):
    result = shop.command("replay", "create", "a", "--source", "b", "--target", "c", "-o", "json", "-n", namespace)
    assert json.loads(result.stdout)["spec"]["clusterRef"] == reference
