"""The replays in a release's manual keep their keys, hashes and approvals, and none of them runs a second time."""

import copy
import json

import pytest

from sluice.api.objects import Key
from sluice.api.replay_spec import ReplayJobSpec
from sluice.plan.replay.confirmations import hash_confirmations
from sluice.plan.replay.ledger_key import ledger_key, run_name
from tests.unit.releases.recorded import VERSIONS, continue_state, read_lines, read_states


def list_cases(field):
    """The version and the index of each recorded replay that has this field."""
    return [
        pytest.param(version, index, id=f"{version}-{index}-{replay['manifest']['metadata']['name']}")
        for version in VERSIONS
        for index, replay in enumerate(read_lines(version, "replays"))
        if field in replay
    ]


REPLAYS = list_cases("manifest")
COMMANDS = list_cases("command")


def make_twin(manifest):
    """The manifest with ``onlyBack`` or ``readToEnd`` added or removed; None if neither field applies to it."""
    twin = copy.deepcopy(manifest)
    spec = twin["spec"]
    part, name = (spec["rewind"], "onlyBack") if "rewind" in spec else (spec["source"].get("range", {}), "readToEnd")
    if not {"time", "ago"} & part.get("to", {}).keys():
        return None
    if not part.pop(name, False):
        part[name] = True
    return twin


TWINS = [case for case in REPLAYS if make_twin(read_lines(case.values[0], "replays")[case.values[1]]["manifest"])]


def is_unstated_skip(manifest):
    """Whether this is the skip of a poison record in the manual of 0.5.0, which had no ``onlyForward``."""
    rewind = manifest["spec"].get("rewind", {})
    return "offset" in rewind.get("to", {}) and "onlyForward" not in rewind


UNSTATED_SKIPS = [
    case for case in REPLAYS if is_unstated_skip(read_lines(case.values[0], "replays")[case.values[1]]["manifest"])
]


@pytest.fixture
def replay(version, index):
    return read_lines(version, "replays")[index]


@pytest.fixture
def states(version, index):
    return read_states(version)["replays"][index]


@pytest.fixture
def key(replay):
    metadata = replay["manifest"]["metadata"]
    return Key("ReplayJob", metadata["namespace"], metadata["name"])


def wait_for_phase(simulation, key, *phases):
    """The status of a ReplayJob as soon as it has one of these phases, or else after two minutes."""
    for _ in range(60):
        simulation.wait(2)
        if simulation.get_status(key).get("phase") in phases:
            break
    return simulation.get_status(key)


def read_plan_hash(status):
    return (status.get("plan") or status["rewind"])["hash"]


def read_users_data(simulation):
    """The end offsets of all topics and the committed offsets of all groups, except for Sluice's own."""
    own = ("sluice-", "__")
    return [
        (
            {
                name: [each.end for each in it.partitions]
                for name, it in kafka.topics.items()
                if not name.startswith(own)
            },
            {name: dict(group.offsets) for name, group in kafka.groups.items() if not name.startswith(own)},
        )
        for kafka in simulation.kafkas
    ]


@pytest.mark.parametrize("has_defaults", [False, True], ids=["as-written", "with-defaults"])
@pytest.mark.parametrize(("version", "index"), REPLAYS)
def test_a_spec_keeps_its_ledger_key_and_the_hash_of_its_confirmations(replay, key, has_defaults):
    spec = ReplayJobSpec.model_validate(replay["specWithDefaults"] if has_defaults else replay["manifest"]["spec"])

    in_ledger = ledger_key(key.namespace, key.name, spec)

    assert in_ledger == replay["ledgerKey"]
    assert run_name(in_ledger) == replay["runName"]
    assert hash_confirmations(spec) == replay["confirmationHash"]


@pytest.mark.parametrize(("version", "index"), COMMANDS)
def test_a_command_describes_the_same_replay(replay, states, key):
    # A command turns `--to 9h` into a time.
    with continue_state(states["before"] | {"time": replay["printedAt"]}) as simulation:
        result = simulation.command(*replay["command"], "-o", "json")

    assert result.exit_code == 0, result.output
    spec = ReplayJobSpec.model_validate(json.loads(result.stdout)["spec"])
    assert ledger_key(key.namespace, key.name, spec) == replay["ledgerKey"]
    assert hash_confirmations(spec) == replay["confirmationHash"]


@pytest.mark.parametrize(("version", "index"), REPLAYS)
def test_the_same_records_get_a_plan_with_the_same_hash(replay, states, key):
    manifest = copy.deepcopy(replay["manifest"])
    if manifest["spec"].get("target", {}).get("partitioning") == "ByKey":
        manifest["spec"]["accept"] = ["KeysSplit"]  # the recorded topics' keys follow no partitioner
    if is_unstated_skip(manifest):
        manifest["spec"]["rewind"]["onlyForward"] = True
    with continue_state(states["before"]) as simulation:
        simulation.wait(2)
        simulation.loop.jump(replay["appliedAt"] - simulation.now)

        simulation.apply_manifest(manifest, user="ann")

        assert read_plan_hash(wait_for_phase(simulation, key, "AwaitingApproval")) == replay["planHash"]


@pytest.mark.parametrize(("version", "index"), UNSTATED_SKIPS)
def test_an_approved_skip_that_does_not_state_its_direction_is_refused_and_moves_nothing(states, key):
    with continue_state(states["approved"]) as simulation:
        before = read_users_data(simulation)

        status = wait_for_phase(simulation, key, "Refused")

        assert "set spec.rewind.onlyForward" in status["conditions"][0]["message"]
        assert read_users_data(simulation) == before


@pytest.mark.parametrize(("version", "index"), [case for case in REPLAYS if case not in UNSTATED_SKIPS])
def test_an_approval_from_before_the_upgrade_lets_the_replay_run(replay, states, key):
    with continue_state(states["approved"]) as simulation:
        status = wait_for_phase(simulation, key, "Completed")

    assert status["phase"] == "Completed", status["conditions"]
    assert read_plan_hash(status) == replay["planHash"]
    assert [approver["user"] for approver in status["approval"]["approvers"]] == ["bob"]
    assert status.get("progress", {}).get("records") == replay["records"]


@pytest.mark.parametrize(("version", "index"), REPLAYS)
def test_a_finished_replay_does_not_run_again_when_its_manifest_is_applied_again(replay, states, key):
    check_already_completed(replay["manifest"], states, key)


@pytest.mark.parametrize(("version", "index"), TWINS)
def test_a_finished_replay_does_not_run_again_when_a_redundant_field_is_added_or_removed(replay, states, key):
    check_already_completed(make_twin(replay["manifest"]), states, key)


def check_already_completed(manifest, states, key):
    objects = [body for body in states["finished"]["objects"] if body["kind"] != "ReplayJob"]
    with continue_state(states["finished"] | {"objects": objects}) as simulation:
        before = read_users_data(simulation)
        simulation.wait(2)

        simulation.apply_manifest(manifest, user="ann")

        status = wait_for_phase(simulation, key, "AlreadyCompleted", "AwaitingApproval", "Refused")
        assert status["phase"] == "AlreadyCompleted", status["conditions"]
        assert read_users_data(simulation) == before
