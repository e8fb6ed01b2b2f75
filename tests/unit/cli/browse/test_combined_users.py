"""Commands in a namespace that has a User for each application."""

import json

import pytest

from harness.simulation.simulation import OPERATOR_PRINCIPAL, Simulation
from harness.simulation.subjects.cluster import CLUSTER_REF, ExternalCluster, share_without_tenants
from sluice.plan.browse.user_combination import MOST_USERS

CLUSTER_ACL = {"resource": "Cluster", "operations": ["Describe"]}
VIEWER = [
    {"resource": "Topic", "name": "*", "operations": ["Describe", "DescribeConfigs"]},
    {"resource": "Group", "name": "*", "operations": ["Describe"]},
    CLUSTER_ACL,
]


def allow(prefix, kinds=("Topic", "Group")):
    return [{"resource": kind, "name": prefix, "pattern": "Prefixed", "operations": ["Read"]} for kind in kinds]


def add_user(shop, name, acls):
    shop.apply("User", "shop", name, {"clusterRef": CLUSTER_REF, "authentication": "SCRAM-SHA-512", "acls": acls})
    shop.wait(3)


def add_flow(shop, topic, group, lag):
    shop.kafka.create_topic(topic, 1)
    shop.kafka.produce(topic, 0, *["record"] * 30)
    shop.kafka.commit(group, {(topic, 0): 30 - lag})


def add_group(shop, name, *topics):
    shop.apply("ConsumerGroup", "shop", name, {"clusterRef": CLUSTER_REF, "topics": list(topics)})
    shop.wait(3)


@pytest.fixture
def shop():
    with Simulation([ExternalCluster], 1) as simulation:
        share_without_tenants(simulation)  # for the ACLs on the cluster
        add_flow(simulation, "nc-orders", "nc-billing", 3)
        add_flow(simulation, "ship-parcels", "ship-labels", 20)
        add_user(simulation, "nc-app", allow("nc-"))
        add_user(simulation, "nc-shipping", [*allow("ship-"), *allow("more-"), CLUSTER_ACL])
        yield simulation


def run(shop, line, **options):
    result = shop.command(*line.split(), "-n", "shop", **options)
    print(line, result.exit_code, result.output, sep="\n")  # shown if the test fails
    assert "AUTHORIZATION" not in result.output
    return result


def read(shop, line, **options):
    return json.loads(run(shop, f"{line} -o json", **options).stdout)


def list_lags(shop, **options):
    return {row["name"]: row["lag"] for row in read(shop, "group list", **options)["groups"]}


def test_each_view_takes_the_users_that_cover_it(shop):
    assert "3 offsets in 1 partition" in run(shop, "group show nc-billing").stdout
    assert list_lags(shop) == {"nc-billing": 3, "ship-labels": 20}
    topics = read(shop, "topic list")
    assert [(row["offsets"], row["bytes"] > 0) for row in topics["topics"]] == [(30, True)] * 2
    assert topics["notes"] == [
        "This view covers only the topics that Users shop/nc-app, shop/nc-shipping may describe."
    ]
    assert [(row["name"], row["lag"]) for row in read(shop, "topic show nc-orders")["groups"]] == [("nc-billing", 3)]
    add_group(shop, "nc-billing", "nc-orders")
    add_group(shop, "ship-labels", "ship-parcels")
    status = run(shop, "status")
    assert ([line.split()[3] for line in status.stdout.splitlines()[-2:]], status.stderr) == (["3", "20"], "")


def test_with_a_viewer_nothing_is_missing_and_so_there_is_no_note(shop):
    add_user(shop, "viewer", VIEWER)
    for line in (
        "topic list",
        "group list",
        "topic show nc-orders",
        "group show nc-billing",
        "topic timeline nc-orders",
    ):
        view = read(shop, line)
        assert (view["complete"], [note for note in view["notes"] if "internal" not in note]) == (True, []), line
    assert list_lags(shop) == {"nc-billing": 3, "ship-labels": 20}, "telling a lag of 3 from markers needs nc-app"


def test_a_timeline_marks_the_groups_of_all_users_and_names_those_that_none_may_see(shop):
    shop.kafka.commit("audit", {("nc-orders", 0): 1})
    add_group(shop, "audit", "nc-orders")
    assert read(shop, "topic timeline nc-orders")["notes"][0] == (
        "None of the Users that you can use has the permission Describe on both group audit and topic nc-orders, so"
        " the timeline has no mark for group audit."
    )
    add_user(shop, "audit", [*allow("audit", ["Group"]), *allow("nc-orders", ["Topic"])])
    timeline = read(shop, "topic timeline nc-orders")
    assert ([mark["name"] for mark in timeline["marks"]], timeline["notes"]) == (["audit", "nc-billing"], [])


@pytest.mark.parametrize(
    "line",
    [
        "group show nc-billing",
        "topic show nc-orders",
        "topic tail nc-orders",
        "topic search nc-orders --key 1",
        "topic timeline nc-orders",
    ],
)
def test_a_named_user_is_respected_and_the_error_names_one_that_would_work(shop, line):
    refused = run(shop, f"{line} --user nc-shipping")
    assert (refused.exit_code, refused.stdout) == (1, "")
    assert "User shop/nc-shipping is missing the permission" in refused.stderr
    assert "User shop/nc-app has that permission: choose it with --user" in refused.stderr


def test_a_named_user_that_may_not_write_is_told_of_one_that_may(shop, tmp_path):
    add_user(shop, "till", [{"resource": "Topic", "name": "nc-orders", "operations": ["Write"]}])
    (tmp_path / "lines").write_text("apples\n")
    for user in ("nc-app", "nc-shipping"):
        refused = run(shop, f"topic produce nc-orders --file {tmp_path / 'lines'} --user {user}")
        assert (refused.exit_code, "User shop/till has that permission" in refused.stderr) == (1, True)


def test_a_person_who_may_not_ask_the_operator_gets_the_lag_from_a_user_that_covers_the_group(shop):
    add_group(shop, "nc-billing", "nc-orders")
    add_group(shop, "other", "nc-orders")
    shop.kubernetes.allows = lambda user, request: user["username"] != "guest" or request["verb"] != "patch"
    shown = run(shop, "group show nc-billing", user="guest")
    assert (shown.exit_code, "3 offsets in 1 partition" in shown.stdout) == (0, True)
    refused = run(shop, "group show other", user="guest")
    assert (refused.exit_code, "you need permission to patch" in refused.stderr) == (1, True)


def test_a_named_user_that_may_describe_the_topic_is_not_said_to_lack_both_permissions(shop):
    shop.kafka.commit("audit", {("nc-orders", 0): 1})
    add_group(shop, "audit", "nc-orders")
    note = read(shop, "topic timeline nc-orders --user nc-app")["notes"][0]
    assert "nc-app is missing the permission Describe on group audit or on topic nc-orders (it needs both), so" in note


def test_offsets_that_no_single_user_may_see_are_unknown_rather_than_absent(shop):
    shop.kafka.commit("nc-tracking", {("ship-parcels", 0): 5})
    add_group(shop, "nc-tracking", "ship-parcels")
    group = read(shop, "group show nc-tracking --user nc-app")
    assert (group["lagReport"]["partitions"], group["complete"]) == ([], False)
    groups = read(shop, "group list")
    assert any("Describe on both group nc-tracking and topic ship-parcels" in note for note in groups["notes"])
    assert (groups["complete"], groups["groups"][1]["lag"]) == (False, None)


@pytest.mark.parametrize("obstacle", ["has no Secret that you may read", "can't connect to Kafka"])
def test_a_viewer_that_cannot_be_used_takes_nothing_away(shop, obstacle):
    add_user(shop, "viewer", VIEWER)
    if "Secret" in obstacle:
        shop.kubernetes.allows = lambda user, request: (
            user["username"] != "guest" or request.get("name") != "viewer-kafka"
        )
    else:
        shop.operator.kill()
        shop.kafka.set_password("viewer", None)
    groups = read(shop, "group list", user="guest")
    assert [row["lag"] for row in groups["groups"]] == [3, 20]
    assert f"1 User with more permissions can't be used: viewer {obstacle}." in groups["notes"]


def test_a_list_connects_as_a_bounded_number_of_users_and_says_so(shop):
    for number in range(MOST_USERS + 2):
        add_flow(shop, f"app{number}.events", f"app{number}.reader", 15)
        add_user(shop, f"app{number}", allow(f"app{number}."))
    principals, usual = set(), shop.kafka.before_request
    shop.kafka.before_request = lambda call: (principals.add(call.principal), usual(call))[1]
    groups = read(shop, "group list")
    assert len(principals - {OPERATOR_PRINCIPAL}) == MOST_USERS
    assert sum(row["lag"] is not None for row in groups["groups"]) == MOST_USERS
    assert f"at most {MOST_USERS} Users, and skipped 4 more" in groups["notes"][-1]
    assert "15 offsets" in run(shop, f"group show app{MOST_USERS + 1}.reader").stdout

    for name in ("wide", "wider"):  # each sees most when it is created, and gets no place
        before = {group for group, lag in list_lags(shop).items() if lag is not None}
        add_flow(shop, f"{name}.events", f"{name}.reader", 15)
        add_user(shop, name, [acl for letter in f"{name}." for acl in allow(letter * 2)] + allow(f"{name}."))
        assert {group for group, lag in list_lags(shop).items() if lag is not None} == before


def test_a_live_view_goes_on_when_one_of_its_users_is_deleted(shop):
    client = shop.kubernetes.client("admin")
    shop.loop.call_later(3, shop.loop.create_task, client.delete("sluice.dev/v1alpha1", "User", "shop", "nc-shipping"))
    last = run(shop, "group list -w", ctrl_c=70).stdout.split("GROUP ")[-1]
    assert ("nc-billing" in last, "ship-labels" in last) == (True, False)
