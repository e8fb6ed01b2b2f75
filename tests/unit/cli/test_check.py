"""``sluice check`` judges manifests as people keep them, and says what it can't judge."""

import json
from functools import cache
from pathlib import Path

import pytest
import yaml
from typer.testing import CliRunner

from sluice.api.crd import crds
from sluice.cli.main import app
from sluice.plan.admission.crd_validation import compile_rule
from tests.integration.crds import refusals
from tests.integration.crds.objects import EXTERNAL, GOOD, replace_at_path
from tests.unit.cli.manifest_changes import (
    CHANGES,
    CLUSTER,
    NEEDS_NOTE,
    TOPIC,
    V1,
    V2,
    make_list,
    make_manifest,
    with_pattern,
    with_versions,
)

EXAMPLES = Path(__file__).resolve().parents[3] / "examples"
DEMO = make_manifest("MessagingCluster", "demo", CLUSTER)
ORDERS = """\
apiVersion: sluice.dev/v1alpha1
kind: Topic
metadata:
  name: orders
spec:
  clusterRef: {name: demo}
  partitions: 6
"""
FEWER = ORDERS.replace("6", "5")


@pytest.fixture(autouse=True)
def in_an_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("KUBECONFIG", str(tmp_path / "none"))


def write(name, content):
    Path(name).parent.mkdir(parents=True, exist_ok=True)
    Path(name).write_bytes(content.encode() if isinstance(content, str) else content)


def run(*args, given=None):
    result = CliRunner().invoke(app, ["check", *args], input=given, catch_exceptions=False)
    return result.exit_code, result.output


@cache
def list_rules():
    rules = []
    json.loads(
        json.dumps(crds()), object_hook=lambda part: rules.extend(part.get("x-kubernetes-validations", ())) or part
    )
    return rules


def check_change(old, new):
    for name, content in (("old.json", old), ("new.json", new)):
        write(name, json.dumps(make_list(content) if isinstance(content, list) else content))
    return run("new.json", "--against", "old.json")


def check_spec(kind, old, new):
    before = [DEMO, make_manifest(kind, "it", old)] if old else [DEMO]
    return check_change(before, [DEMO, make_manifest(kind, "it", new)])


@pytest.mark.parametrize(("kind", "old", "new", "words"), CHANGES)
def test_a_change_gets_the_verdict_of_admission(kind, old, new, words):
    code, said = check_spec(kind, old, new)
    assert code == bool(words), said
    assert (words or "Passed") in said


def test_what_the_tests_of_the_crds_see_refused_is_refused_with_the_same_sentence():
    cases = [(kind, None, GOOD[kind], *rest) for kind, *rest in refusals.REFUSED]
    cases += [("MessagingCluster", None, EXTERNAL, *rest) for rest in refusals.REFUSED_EXTERNAL]
    cases += [("ReplayJob", None, refusals.REWIND, *rest) for rest in refusals.REFUSED_REWINDS]
    cases += [("ReplayJob", None, refusals.REDRIVE, *rest) for rest in refusals.REFUSED_REDRIVES]
    cases += [(kind, GOOD[kind], GOOD[kind], *rest) for kind, *rest in refusals.TRANSITIONS]
    old, new = [], []
    for at, (kind, before, spec, path, value, _) in enumerate(cases):
        if before:
            old.append(make_manifest(kind, f"n{at}", before) | {"status": {"observedGeneration": 1}})
        new.append(make_manifest(kind, f"n{at}", replace_at_path(spec, path, value)))
    write("old.json", json.dumps(old))
    found = json.loads(run("-", "--against", "old.json", "-o", "json", given=json.dumps(new))[1])["findings"]
    messages = " ".join(rule["message"] for rule in list_rules())
    for at, (*case, sentence) in enumerate(cases):
        said = " ".join(one["message"] for one in found if one.get("name") == f"n{at}" and one["level"] == "error")
        assert said, case
        assert sentence in said or sentence not in messages, case


def test_every_rule_of_the_crds_can_be_compiled():
    assert len({compile_rule(rule["rule"]) for rule in list_rules()}) > 200


def test_the_examples_pass_apart_from_their_patches():
    found = json.loads(run(str(EXAMPLES), "-o", "json")[1])["findings"]
    assert not [one for one in found if one["level"] != "unchecked" and "kubectl kustomize" not in one["message"]]


def test_a_finding_has_file_line_and_remedy_as_text_and_as_json():
    write("new/a.yaml", "kind: ConfigMap\n---\n" + ORDERS.replace("partitions", "partitons"))
    message = "spec.partitons: unknown field: did you mean partitions?"
    assert f"new/a.yaml:9: error: Topic shop/orders: {message}" in run("new", "-n", "shop")[1]
    result = json.loads(run("new", "-o", "json")[1])
    about = {"kind": "Topic", "namespace": "default", "name": "orders"}
    assert result["findings"][0] == {"level": "error", "file": "new/a.yaml", "line": 9, **about, "message": message}
    assert (result["passed"], result["objects"], result["changed"]) == (False, 1, 1)


@pytest.mark.parametrize(
    ("content", "line"),
    [
        (FEWER.encode("utf-8-sig"), 7),
        (FEWER.replace("\n", "\r\n").encode("utf-16"), 7),
        (json.dumps(yaml.safe_load(FEWER), indent="\t"), 11),
        (json.dumps({"kind": "List", "items": [{"kind": "Pod"}, yaml.safe_load(FEWER)]}), 1),
        ("---\n# Source: chart\n---\napiVersion: other.io/v1\nkind: Topic\n---\n" + FEWER, 13),
    ],
)
def test_a_moved_file_is_compared_however_it_was_saved(content, line):
    write("old/orders.yaml", ORDERS.replace("orders", "orders\n  namespace: shop"))
    write("new/topics/moved.yml", content)
    for path, file in (("new", "new/topics/moved.yml"), ("-", "-")):
        code, said = run(path, "--against", "old", "-n", "shop", given=content)
        assert code == 0
        assert f"{file}:{line}: warning: Topic shop/orders: this change is rejected unless" in said
        assert "removed" not in said


@pytest.mark.parametrize(
    ("content", "words"),
    [
        ("", "found no Sluice objects"),
        ("apiVersion: v1\nkind: ConfigMap\n", "found no Sluice objects"),
        (ORDERS.replace("orders", "{{ .Values.name }}"), "it is a template"),
        (ORDERS.replace("orders", '"{{ .Values.name }}"'), "it is a template"),
        (ORDERS.replace("v1alpha1", "v1"), "set apiVersion: sluice.dev/v1alpha1"),
        (ORDERS.replace("orders", ""), "set metadata.name"),
        (ORDERS.replace("Topic", "topic"), "set kind to one of"),
        (ORDERS.replace("orders", "My_Orders"), "such as my-orders"),
        (ORDERS.replace("{name: demo}", "{name: n}"), "put it in quotes"),
        (ORDERS.replace("  name: orders", "  name: orders\n  lables: {}"), "did you mean labels?"),
        (ORDERS.replace("  name: orders", "  name: orders\n  labels: {chart: c-1.0+b}"), "metadata.labels.chart"),
        (ORDERS + "  partitions: 7\n", "new/a.yaml:8: error: the field partitions appears twice"),
        (ORDERS.replace("orders", "1e3"), "metadata.name"),
        (f"{ORDERS}...\n{FEWER}", "new/a.yaml:9: error: kubectl ignores the text from here"),
        (f"--- {json.dumps(yaml.safe_load(ORDERS))}", "in line 1, kubectl allows only a comment after ---"),
        (f"%YAML 1.2\n---\n{ORDERS}", "line 1 is a directive"),
        (f"a: &spec {{}}\n---\n{ORDERS}  config: *spec", "line 10 has *spec, but its document has no such anchor"),
        (ORDERS + "  config: &a {b: *a}", "an anchor contains itself"),
        (
            ORDERS + "a0: &a0 [1]\n" + "".join(f"a{n + 1}: &a{n + 1} [*a{n}, *a{n}]\n" for n in range(60)),
            "too many aliases",
        ),
        (json.dumps([yaml.safe_load(ORDERS)]), "kubectl can't apply an array"),
        (ORDERS.encode("utf-16-le"), "save the file in UTF-8"),
        (f"{ORDERS}# für".encode("latin-1"), "new/a.yaml can't be read: line 8 isn't valid UTF-8"),
        (f"{ORDERS}---\n{ORDERS}", "this object is also defined in new/a.yaml:1"),
        (f"{ORDERS}---\n{ORDERS.replace('orders', 'again')}  topicName: orders", "also uses the name orders in Kafka"),
        (f"{ORDERS.replace('orders', 'a.b')}---\n{ORDERS}  topicName: a_b", "collides with a.b"),
    ],
)
def test_what_cannot_be_applied_fails_with_its_cause(content, words):
    write("new/a.yaml", content)
    code, said = run("new")
    assert (code, words in said) == (1, True), said


@pytest.mark.parametrize(
    ("content", "words"),
    [
        (ORDERS.replace("6", "\t6\t# a tab"), "warning: 0"),
        (ORDERS.replace("6", "0o6") + "  config: {retention.ms: 6.048e8}", "warning: 0"),
        (ORDERS.replace("  name: orders", "  name: orders\n  labels: {1: a, on: b}"), "warning: 0"),
        (FEWER + "  <<: {partitions: 6}", "new/.a.yaml:8: warning: kubectl replaces the field partitions above <<"),
    ],
)
def test_what_kubectl_reads_as_the_same_topic_is_no_change(content, words):
    config = "  config: {retention.ms: 604800000}" if "config" in str(content) else ""
    write("old/a.yaml", ORDERS + config)
    write("new/.a.yaml", content)
    code, said = run("new", "--against", "old")
    assert (code, "1 object, 0 new or changed" in said, words in said) == (0, True, True), said


def test_a_previous_manifest_with_a_field_twice_counts_with_its_last_value():
    write("old/a.yaml", ORDERS.replace("6", "1") + "  partitions: 6\n")
    code, said = run("-", "--against", "old", given=FEWER)
    assert (code, "partitions can't be lower than" in said, "appears twice" in said) == (0, True, False), said


@pytest.mark.parametrize(("files", "words"), [(1, "warning: 0"), (2, "--server-side"), (8, "usually stores at most")])
def test_an_object_that_is_too_large_to_apply_gets_a_warning(files, words):
    large = {"imports": {"a.json": json.dumps({"description": "x" * 200_000})}, "definition": "{}"}
    schema = {"format": "JSONSchema", **large, "versions": [large] * (files - 1)}
    code, said = check_spec("Topic", None, TOPIC | {"schema": schema})
    assert (code, words in said) == (0, True), said


def test_dates_without_quotes_are_text_as_for_kubectl():
    hold = yaml.safe_dump(make_manifest("RetentionHold", "case", GOOD["RetentionHold"] | {"until": "DAY"}))
    replay = yaml.safe_dump(make_manifest("ReplayJob", "again", GOOD["ReplayJob"])).replace("'", "")
    assert run("-", given=f"{hold.replace('DAY', '2999-01-01')}---\n{replay}")[0] == 0


def test_paths_that_cannot_be_read_end_with_the_remedy():
    write("new/a.yaml", ORDERS)
    assert run("nwe") == (2, "'nwe' isn't a file or directory\n")
    assert run("-", "--against", "-")[0] == run("new", "--against", "")[0] == 2
    code, said = run("new", "--against", "origin/main")
    assert (code, "git worktree add" in said) == (2, True)


def test_a_patch_and_a_previous_template_leave_the_check_incomplete():
    write("new/base/orders.yaml", ORDERS)
    write("old/orders.yaml", ORDERS.replace("orders", "{{ .Values.name }}"))
    code, said = run("new", "--against", "old")
    assert (code, "not compared with --against: old/orders.yaml" in said) == (3, True)
    write("new/prod/more.yaml", ORDERS.replace("  clusterRef: {name: demo}\n", ""))
    write("new/prod/kustomization.yaml", "resources: [../base]\npatches: [{path: more.yaml}]")
    code, said = run("new")
    assert (code, "new/prod/more.yaml:1: incomplete: this is a patch" in said) == (3, True)
    write("new/prod/kustomization.yaml", "patches: [{target: {kind: Topic}, patch: '[{op: remove, path: /spec}]'}]")
    Path("new/prod/more.yaml").unlink()
    code, said = run("new")
    assert (code, "kustomization.yaml patches Sluice objects" in said) == (3, True)


@pytest.mark.parametrize(
    "broken",
    [ORDERS + " : [", ORDERS.replace("partitions", "partitons"), f"{ORDERS}---\n{ORDERS}", ORDERS + "  schema: 1"],
)
def test_a_change_that_mends_a_manifest_passes_and_says_what_was_not_compared(broken):
    write("old/orders.yaml", broken)
    code, said = run("-", "--against", "old", given=ORDERS)
    assert (code, "warning" in said, "not compared with --against" in said) == (0, True, True), said


def test_a_mended_manifest_is_held_to_its_previous_schema():
    old = with_versions(V1, compatibilty="Full") | {"replicas": "3"}
    assert check_spec("Topic", old, with_versions(V1, V2))[0] == 0
    assert "isn't backward compatible" in check_spec("Topic", old, with_versions(V1, NEEDS_NOTE))[1]


def test_a_cluster_keeps_the_registry_and_the_namespaces_that_unchanged_objects_need():
    cluster = replace_at_path(DEMO, "spec.allowedNamespaces", ["shop"])
    cluster = replace_at_path(cluster, "spec.tenants", [{"namespace": "shop", "allNames": True}])
    cluster = replace_at_path(cluster, "spec.schemaRegistry", {"url": "https://registry.example"})
    schema = {"format": "Avro", "framing": "Confluent", "registry": "Follow"}
    spec = {"clusterRef": {"name": "demo", "namespace": "default"}, "schema": schema}
    topic = make_manifest("Topic", "it", spec, namespace="shop")
    assert check_change([], [cluster, topic])[0] == 0
    for field, words in (("schemaRegistry", "needs spec.schemaRegistry"), ("allowedNamespaces", "doesn't allow")):
        code, said = check_change([cluster, topic], [replace_at_path(cluster, f"spec.{field}", None), topic])
        assert (code, words in said) == (1, True), said


def test_a_renamed_topic_keeps_its_partitions():
    new = make_manifest("Topic", "renamed", TOPIC | {"topicName": "orders", "partitions": 5})
    code, said = check_change(make_manifest("Topic", "orders", TOPIC), new)
    assert (code, "set partitions back to 6: the topic has that many" in said) == (1, True)


def test_the_refusal_of_fewer_partitions_begins_with_the_number_to_put_back():
    old = make_manifest("Topic", "it", TOPIC)
    new = make_manifest("Topic", "it", TOPIC | {"partitions": 2})
    assert ": set partitions back to 6: " in check_change(old, new)[1]
    assert ": set partitions back to 4: " in check_change(old | {"status": {"partitions": 4}}, new)[1]


def test_what_only_a_cluster_knows_is_said():
    registered = {"format": "Avro", "framing": "Confluent", "registry": "Register"}
    old, new = (make_manifest("Topic", "it", TOPIC | {"schema": registered | {"definition": v}}) for v in (V1, V2))
    code, said = check_change(old, new)
    assert code == 0
    assert "MessagingCluster default/demo isn't among the valid manifests" in said
    assert "subject it-value are in the registry, so the schema was compared only with the previous manifest" in said
    assert "needs spec.schemaRegistry" in check_change([DEMO, old], [DEMO, new])[1]
    assert check_change(old, replace_at_path(new, "spec.schema.definition", NEEDS_NOTE))[0] == 1
    follows = make_manifest("Topic", "it", TOPIC | {"schema": registered | {"registry": "Follow"}})
    assert "compared with no earlier version" in check_change(old, follows)[1]


def test_a_change_that_depends_on_retained_records_is_incomplete():
    default = NEEDS_NOTE.replace('"string"', '"string", "default": ""')
    code, said = check_spec(
        "Topic", with_versions(V1, default), with_versions(V1, default, NEEDS_NOTE, against="Retained")
    )
    assert (code, "no records of version 1 (id 1)" in said, "at Order.note" in said) == (3, True, True), said


def test_cannot_tell_passes_with_its_confirmation():
    confirmation = check_spec("Topic", with_pattern("^(ab)+$"), with_pattern("^(ab)*$"))[1].split("'")[-2]
    assert check_spec("Topic", with_pattern("^(ab)+$"), with_pattern("^(ab)*$", allowUnproven=confirmation))[0] == 0


@pytest.mark.parametrize(
    ("before", "after", "words"),
    [
        ({}, {}, "topic orders stays in Kafka, but is no longer managed"),
        (
            {"deletionPolicy": "Delete", "deletionWindow": "7d"},
            {},
            "deletes topic orders with all its records after 7d",
        ),
        ({"deletionPolicy": "Delete"}, {"topicName": "orders"}, "Topic default/renamed takes over orders"),
    ],
)
def test_a_removed_or_renamed_topic_says_what_happens_in_kafka(before, after, words):
    code, said = check_change(
        make_manifest("Topic", "orders", TOPIC | before), make_manifest("Topic", "renamed", TOPIC | after)
    )
    assert (code, words in said) == (0, True), said


SCRAM_USER = {"clusterRef": {"name": "demo"}, "authentication": "SCRAM-SHA-512", "userName": "orders"}
GROUP = {"clusterRef": {"name": "demo"}, "topics": ["orders"], "groupId": "orders"}
DELETE = {"deletionPolicy": "Delete"}


@pytest.mark.parametrize(
    ("kind", "spec", "loss"),
    [
        ("Topic", TOPIC | DELETE | {"topicName": "orders"}, "deletes topic orders with all its records"),
        ("User", SCRAM_USER, "ends its clients' access"),
        ("ConsumerGroup", GROUP | DELETE, "deletes group orders with its offsets"),
        ("ConsumerGroup", GROUP, "discards its status"),
    ],
)
def test_a_rename_warns_of_what_a_late_successor_loses(kind, spec, loss):
    code, said = check_change(make_manifest(kind, "orders", spec), make_manifest(kind, "renamed", spec))
    limit = "a day" if "deletionPolicy" in spec else "30 seconds"
    assert (code, f"within {limit} afterwards. Otherwise, deleting this object {loss}" in said) == (0, True), said


def test_a_renamed_topic_that_is_retained_loses_nothing():
    spec = TOPIC | {"topicName": "orders"}
    _, said = check_change(make_manifest("Topic", "orders", spec), make_manifest("Topic", "renamed", spec))
    assert "takes over orders in Kafka, and the topic keeps its records" in said


def test_a_user_that_cannot_get_the_credentials_is_not_said_to_take_over():
    old = make_manifest("User", "orders", SCRAM_USER)
    other_kind = make_manifest("User", "renamed", SCRAM_USER | {"authentication": "TLS"})
    spec = SCRAM_USER | {"clusterRef": {"name": "demo", "namespace": "default"}}
    elsewhere = make_manifest("User", "renamed", spec, namespace="shop")
    for new, why in ((other_kind, "its spec.authentication differs"), (elsewhere, "it is in another namespace")):
        code, said = check_change(old, new)
        assert (code, f"can't take over from this object, because {why}" in said) == (0, True), said


def test_a_replay_with_a_time_to_live_gets_a_warning_even_if_it_is_unchanged():
    job = make_manifest("ReplayJob", "it", GOOD["ReplayJob"])
    assert "ttlSecondsAfterFinished" not in check_change(job, job)[1]
    job = replace_at_path(job, "spec.ttlSecondsAfterFinished", 0)
    code, said = check_change(job, job)
    assert (code, "remove spec.ttlSecondsAfterFinished" in said) == (0, True), said


def test_a_renamed_topic_is_held_to_its_previous_schema():
    new = make_manifest("Topic", "renamed", with_versions(V2) | {"topicName": "orders"})
    code, said = check_change(make_manifest("Topic", "orders", with_versions(V1)), new)
    assert (code, "now has a different definition" in said) == (1, True)


def test_a_cluster_is_held_to_its_topics_and_its_volumes():
    topic = make_manifest("Topic", "orders", TOPIC | {"retention": {"class": "short"}})
    assert "can't be removed" in check_change([DEMO, topic], [replace_at_path(DEMO, "spec.retention", None), topic])[1]
    assert "can't shrink" in check_change(DEMO, replace_at_path(DEMO, "spec.nodePools.0.storage.size", "1Gi"))[1]


def test_a_rule_that_an_unchanged_value_breaks_is_a_warning():
    old = with_pattern("a", schemaId=1)
    code, said = check_spec("Topic", old, old | {"partitions": 7})
    assert (code, "warning: Topic default/it: spec" in said, "allowPartitions: 7" in said) == (0, True, True)


def test_a_released_replay_with_an_unknown_function_can_still_get_more_workers():
    old = GOOD["ReplayJob"] | {"select": {"value": {"cel": "key == 'a' || lower(key) == 'a'"}}}
    code, said = check_spec("ReplayJob", old, old | {"parallelism": 3})
    assert code == 0, said


def test_the_guides_change_from_version_1_to_2_passes_and_the_mistakes_that_it_names_fail():
    guide = (EXAMPLES.parent / "docs/guides/topic-schemas.md").read_text().partition("### From version 1 to")[2]
    old, new = (block.partition("```")[0] for block in guide.split("```yaml\n")[1:3])
    write("old.yaml", old)
    without_default, without_first = new.replace(', "default": ""', ""), new.partition("versions:")[0] + "versions: []"
    texts = new, without_default, new.replace("schemaId: 2", "schemaId: 1"), without_first
    assert [run("-", "--against", "old.yaml", given=text)[0] for text in texts] == [0, 1, 1, 1]
