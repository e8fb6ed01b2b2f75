"""The entries that allowed namespaces need, and what ``reads`` and ``allNames`` allow."""

import itertools

import pytest
import yaml

from sluice.api.objects import parse
from sluice.plan.admission.crd_validation import apply_crd, find_broken_rules
from sluice.plan.admission.rules import ClusterView, list_refusals
from sluice.plan.admission.tenants import warn_of_tenant_changes
from sluice.plan.group.hidden_records import explain_hidden_records
from sluice.plan.kafka_types import AclBinding
from sluice.plan.tenant.prefixes import Tenancy, narrow_acls
from sluice.plan.tenant.sharing import describe_unlisted_namespaces, explain_new_sharing
from tests.unit.plan.tenant.tenant_objects import body, copy, user

SHOP = {"namespace": "shop", "prefixes": ["shop."]}
BILLING = {"namespace": "billing", "prefixes": ["billing."]}
EVERYBODY = {"namespace": "*", "allNames": True}
READER = SHOP | {"reads": ["billing.public."]}


def share(allowed, *tenants, **more):
    spec = {"external": {"bootstrapServers": ["a:1"]}, "allowedNamespaces": allowed, "tenants": list(tenants)}
    return body("MessagingCluster", "kafka", "demo", **spec, **more) | {"apiVersion": "sluice.dev/v1alpha1"}


def list_crd_faults(manifest):
    stored, faults = apply_crd(manifest)
    return [fault.message for fault in faults or find_broken_rules(stored, None)]


def refuse(manifest, *tenants):
    return "; ".join(list_refusals(manifest, None, ClusterView(cluster=parse(share(["*"], *tenants)))))


@pytest.mark.parametrize(
    ("old", "new", "needed"),
    [
        (None, share(["shop", "billing"], BILLING), [SHOP]),
        (None, share(["*"], SHOP), [EVERYBODY]),
        (share(["billing"]), share(["billing", "shop"]), [SHOP]),
        (share(["shop"]), share(["*"]), [EVERYBODY]),
        (share(["shop"], SHOP), share(["shop"]), [SHOP]),
        (share(["shop"], EVERYBODY), share(["shop"]), [SHOP]),
        (share(["*"], SHOP), share(["*"]), [SHOP]),
        (share([], restoreFrom={}), share(["shop"], restoreFrom={}), [SHOP]),
    ],
)
def test_the_refusal_prints_the_entries_that_a_change_needs(old, new, needed):
    refusal = explain_new_sharing(new, old)

    has_key = bool(new["spec"]["tenants"])
    assert yaml.safe_load(refusal.partition("\n")[2]) == (needed if has_key else {"tenants": needed})


def test_pasting_the_printed_lines_keeps_the_existing_entries():
    manifest = "spec:\n  tenants:\n    - {namespace: billing, prefixes: [billing.]}\n"

    manifest += explain_new_sharing(share(["shop", "billing"], BILLING), None).partition("\n")[2]

    assert yaml.safe_load(manifest)["spec"]["tenants"] == [BILLING, SHOP]


@pytest.mark.parametrize("namespace", ["shop", "123", "no", "sluice-system", "n" * 63, "*"])
def test_the_printed_lines_are_admitted(namespace):
    lines = explain_new_sharing(share([namespace]), None).partition("\n")[2]

    corrected = share([namespace], *yaml.safe_load(lines)["tenants"])

    assert explain_new_sharing(corrected, None) is None
    assert list_crd_faults(corrected) == []
    assert list_refusals(corrected, None, ClusterView()) == []


@pytest.mark.parametrize(
    ("old", "new"),
    [
        (None, share(["kafka"])),
        (None, share(["shop", "billing"], EVERYBODY)),
        (None, share(["shop"], restoreFrom={})),
        (share(["shop"]), share(["shop"], regions=["eu"])),
        (share(["shop"]), share(["shop", "billing"], BILLING)),
        (share(["*"]), share(["shop"])),
        (share(["shop"], SHOP), share([])),
        (share(["*"], SHOP, EVERYBODY), share(["*"], EVERYBODY)),
    ],
)
def test_a_restore_and_a_change_that_opens_nothing_are_admitted(old, new):
    assert explain_new_sharing(new, old) is None


def test_velero_can_restore_an_external_cluster_that_has_no_entries():
    restored = share(["shop"])
    restored["metadata"]["labels"] = {"velero.io/restore-name": "nightly"}

    assert explain_new_sharing(restored, None) is None


def test_the_condition_of_a_cluster_with_many_namespaces_prints_one_entry():
    message = describe_unlisted_namespaces(parse(share([f"team-{number}" for number in range(1000)])))

    assert 'adding {namespace: "*", allNames: true} to' in message


@pytest.mark.parametrize(
    ("tenant", "words"),
    [
        ({"namespace": "shop"}, "either prefixes or allNames"),
        ({"namespace": "shop", "allNames": False}, "either prefixes or allNames"),
        (SHOP | {"allNames": True}, "either prefixes or allNames"),
        (SHOP | {"namespace": "*"}, "prefixes belong to one namespace"),
        (SHOP | {"reads": ["s"]}, "Sluice's own topics"),
        (SHOP | {"reads": ["sluice-audit"]}, "Sluice's own topics"),
    ],
)
def test_the_crd_rejects_an_entry_that_is_unclear_or_reaches_internal_topics(tenant, words):
    (fault,) = list_crd_faults(share(["shop"], tenant))

    assert words in fault


def list_readers(topic):
    return [
        user("shop", "Topic", topic, operations=["Read", "Describe"]),
        user("shop", "Topic", topic, operations=["Read"], pattern="Prefixed"),
        body("ConsumerGroup", "shop", topics=[topic]),
        copy(source={"topic": topic}),
        copy(source={"topics": [{"topic": topic}]}, target={"topics": [{"source": topic, "topic": "shop.b"}]}),
        copy(pace={"holdWhile": {"consumerGroup": {"group": "shop.g", "lagAbove": 1, "topics": [topic]}}}),
        body(
            "ReplayJob",
            "shop",
            mode="Rewind",
            rewind={"group": "shop.g", "to": {"offset": 0}, "topics": [{"topic": topic}]},
        ),
    ]


def test_a_tenant_may_read_what_is_shared_with_it():
    assert {refuse(reader, READER, BILLING) for reader in list_readers("billing.public.prices")} == {""}


def test_a_tenant_may_not_read_the_owners_other_topics():
    for reader in list_readers("billing.salaries"):
        assert "is outside the prefixes" in refuse(reader, READER, BILLING)


def test_a_tenant_may_do_nothing_else_with_a_topic_that_it_reads():
    topic = "billing.public.prices"

    def redrive(source, origin):
        redriven = {"format": "Connect", "topics": [{"origin": origin}]}
        return body("ReplayJob", "shop", mode="Redrive", source={"topic": source}, redrive=redriven)

    others = [
        *(user("shop", "Topic", topic, operations=[name]) for name in ("All", "Write", "Delete", "AlterConfigs")),
        body("Topic", "shop", topic),
        body("ConsumerGroup", "shop", topics=["shop.a"], deadLetters={"topic": topic}),
        body("RetentionHold", "shop", topics=[topic], reason="case"),
        copy(target={"topic": topic}),
        copy(source={"topic": topic, "archive": {"name": "nightly"}}),
        redrive(topic, "shop.a"),
        redrive("shop.dead", topic),
    ]
    for other in others:
        assert "only for reading" in refuse(other, READER, BILLING), other


def test_reads_covers_no_groups():
    joiner = user("shop", "Group", "billing.public.g", operations=["Read"])

    assert "is outside the prefixes" in refuse(joiner, READER, BILLING)


def test_all_names_excludes_prefixes_and_internal_names_but_accepts_a_wildcard():
    assert refuse(user("shop", "Topic", "anything"), BILLING, EVERYBODY) == ""
    assert refuse(user("shop", "Topic", "*"), BILLING, EVERYBODY) == ""
    assert "tenant billing" in refuse(user("shop", "Topic", "billing.a"), BILLING, EVERYBODY)
    assert "Kafka or Sluice" in refuse(user("shop", "Topic", "__consumer_offsets"), EVERYBODY)
    assert "affects all tenants" in refuse(user("shop", "Cluster", None), EVERYBODY)


def test_a_wildcard_is_rejected_if_its_denials_would_undo_reads():
    entry = EVERYBODY | {"reads": ["billing.public."]}

    assert "use a narrower ACL" in refuse(user("shop", "Topic", "*"), BILLING, entry)


def test_a_tenant_with_all_names_is_told_that_failure_reasons_need_prefixes():
    why = explain_hidden_records(parse(share(["shop"], EVERYBODY)), "shop", "dead", "shop")

    assert "give shop prefixes in spec.tenants" in why


def test_all_names_does_not_vouch_for_a_principal_from_elsewhere():
    outsider = body("User", "shop", "admin", authentication="External")

    assert "can't verify that it belongs" in refuse(outsider, {"namespace": "shop", "allNames": True})


def is_allowed(acls, operation, topic):
    """Kafka's rule: some ACL allows the operation, and none denies it."""
    found = {
        acl.permission
        for acl in acls
        if acl.operation in ("All", operation)
        and (topic.startswith(acl.name) if acl.pattern == "Prefixed" else acl.name in (topic, "*"))
    }
    return found == {"Allow"}


@pytest.mark.parametrize(
    ("entry", "own", "readable"),
    [
        (READER, {"shop.a"}, {"billing.public.a"}),
        (EVERYBODY, {"shop.a", "other"}, set()),
        (EVERYBODY | {"reads": ["bill"]}, {"shop.a", "other"}, {"billing.public.a", "billing.a"}),
    ],
)
def test_narrowed_acls_keep_exactly_the_own_names_and_the_reading(entry, own, readable):
    limits = Tenancy(parse(share(["*"], entry, BILLING))).of("shop")
    topics = {"shop.a", "other", "billing.a", "billing.public.a", "sluice-audit", "__consumer_offsets"}
    resources = [(name, "Literal") for name in (*topics, "*")]
    resources += [(name, "Prefixed") for name in ("b", "billing.", "billing.public.", "s")]
    for (name, pattern), granted in itertools.product(resources, ("All", "Read", "Write")):
        asked = {AclBinding("Topic", name, pattern, "User:u", "*", granted, "Allow")}

        given = narrow_acls(asked, limits)

        assert narrow_acls(given, limits) == given
        for operation, permitted in (("Read", own | readable), ("Write", own), ("Delete", own)):
            expected = {topic for topic in permitted if is_allowed(asked, operation, topic)}
            assert {topic for topic in topics if is_allowed(given, operation, topic)} == expected, (asked, operation)


@pytest.mark.parametrize(
    ("old", "new", "lost"),
    [
        ([], [EVERYBODY], "'__', 'sluice-'"),
        ([EVERYBODY], [EVERYBODY, BILLING], "'billing.'"),
        ([EVERYBODY | {"reads": ["billing."]}, BILLING], [EVERYBODY, BILLING], "'billing.'"),
    ],
)
def test_the_names_that_a_wildcard_loses_are_announced(old, new, lost):
    (warning,) = warn_of_tenant_changes(share(["*"], *new), share(["*"], *old), [user("shop", "Topic", "*")])

    assert f"User shop/shop.app no longer cover names that begin with {lost}." in warning


def test_an_entry_that_takes_nothing_away_gets_no_warning():
    old, new = share(["*"], BILLING), share(["*"], BILLING, EVERYBODY)

    assert warn_of_tenant_changes(new, old, [user("shop", "Topic", "*")]) == []
