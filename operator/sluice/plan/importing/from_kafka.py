"""Generates manifests for a Kafka cluster's topics, users and groups. Applying them changes nothing in Kafka."""

from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Any, Final

from sluice.api.base import ClusterReference
from sluice.api.body import Body
from sluice.api.choices import AuthenticationType
from sluice.api.containers import OWN_PREFIX
from sluice.api.objects import cluster_key
from sluice.api.topic import DEFAULT_REPLICAS
from sluice.api.user import Operation, ResourceType
from sluice.plan.archive.writer_full_copy_decisions import MARKERS
from sluice.plan.importing.conversion import (
    NAMED_BY,
    Conversion,
    explain_undeclarable,
    imported_manifest,
    is_internal_topic,
    object_names,
)
from sluice.plan.importing.inventory import (
    Inventory,
    NameOwner,
    TopicFacts,
    find_window_settings,
    is_of_an_erasure,
    owner_of,
)
from sluice.plan.kafka_types import SHARE, AclBinding
from sluice.plan.ownership import has_in_kafka, name_in_kafka
from sluice.plan.tenant.prefixes import fold_topic_name
from sluice.plan.text import format_count, join_some
from sluice.plan.topic.changes import is_reserved
from sluice.plan.user.acl_and_quota_changes import CLUSTER_RESOURCE_NAME, QUOTA_KEYS
from sluice.plan.user.ineffective_acls import find_host_problem, name_problem, unchecked_operations
from sluice.plan.user.login_names import is_login_of, login_stem
from sluice.plan.user.refusal import OWN_PRINCIPALS
from sluice.plan.user.scram import has_own_mark

_PRINCIPAL: Final = "User:"
_RECORDS: Final = (*MARKERS, "OpenListener:")
"""Types of principals whose ACLs are Sluice's notes, and give nobody a permission."""
_TRANSIENT: Final = frozenset({"leader.replication.throttled.replicas", "follower.replication.throttled.replicas"})
"""Set while partitions are moved, and removed afterwards."""
_FIELDS: Final = {
    "producer_byte_rate": "producerByteRate",
    "consumer_byte_rate": "consumerByteRate",
    "request_percentage": "requestPercentage",
}


class Importer:
    """Generates Topics, Users and ConsumerGroups from the inventory of a MessagingCluster.

    Args:
        cluster: name of the MessagingCluster.
        namespace: its namespace, in which the objects will be.
        present: Topics, Users and ConsumerGroups that this namespace has already.
    """

    def __init__(self, inventory: Inventory, cluster: str, namespace: str, present: Iterable[Body]) -> None:
        self._inventory = inventory
        self._cluster = cluster
        self._namespace = namespace
        self._declared: dict[str, dict[str, NameOwner]] = {kind: {} for kind in NAMED_BY}
        """By kind, the names in Kafka that an existing object already claims, each with that object."""
        self._taken: dict[str, set[str]] = {kind: set() for kind in NAMED_BY}
        """By kind, the names of the objects that exist in the namespace, whichever cluster they refer to."""
        for body in present:
            kind, metadata = body["kind"], body["metadata"]
            self._taken[kind].add(metadata["name"])
            reference = ClusterReference.model_validate(body["spec"]["clusterRef"])
            key = cluster_key(reference, metadata["namespace"])
            if (key.namespace, key.name) == (namespace, cluster):
                name = name_in_kafka(body)
                if name not in self._declared[kind] or has_in_kafka(body, name):  # not one that reports Conflict
                    self._declared[kind][name] = owner_of(body)
        for kind, declared in self._declared.items():
            declared |= inventory.owners.get(kind, {})
        self.made = Conversion()
        """The manifests and the report."""

    def run(self) -> Conversion:
        """Convert the whole inventory into manifests and a report."""
        for what, why in self._inventory.unread.items():
            self.made.left_out.append(f"{what} couldn't be read: {why}")
        self._import_topics()
        self._import_users()
        self._import_groups()
        self._note_quotas()
        self._note_tenants()
        return self.made

    def _note_tenants(self) -> None:
        """Name the manifests that would take names of a tenant into the cluster's namespace."""
        for prefix, tenant in sorted(self._inventory.tenants.items()):
            names = [f"{body['kind']} {name_in_kafka(body)}" for body in self.made.manifests if _is_under(prefix, body)]
            if names and tenant != self._namespace:
                self.made.of_tenants.append(
                    f"{join_some(names)}: the prefix {prefix!r} belongs to namespace {tenant}. Objects with these "
                    "names in that namespace would report Conflict. To move a Topic or ConsumerGroup to that "
                    f"namespace, set metadata.namespace to {tenant} and spec.clusterRef.namespace to "
                    f"{self._namespace}. A User can adopt an existing principal only in namespace {self._namespace}, "
                    "where the tenant's prefixes don't restrict it"
                )

    def _list_undeclared(self, kind: str, names: Iterable[str]) -> dict[str, str]:
        """Names in Kafka that no object declares yet, each with the name of its object."""
        declared = self._declared[kind]
        wanted = []
        for name in sorted(names):
            if (owner := declared.get(name)) is None:
                wanted.append(name)
            elif owner.conflict:
                self.made.left_out.append(
                    f"{kind} {name}: {owner.name} claims it, but reports Conflict. Resolve the conflict as that"
                    " object's message describes, or delete the object and import again"
                )
            else:
                self.made.skipped.append(f"{kind} {name}: {owner.name} already manages it")
        names = object_names(wanted, self._taken[kind])
        return {name: names[name] for name in wanted}

    def _add(self, kind: str, name: str, real: str, spec: Mapping[str, Any]) -> None:
        self.made.add(f"{kind} {real}", imported_manifest(kind, name, self._namespace, self._cluster, real, spec))

    # Topics

    def _import_topics(self) -> None:
        """Add a Topic manifest to ``made`` for each topic without an object, and report the topics that get none."""
        topics = self._inventory.topics
        reserved = {name for name, topic in topics.items() if topic.internal or is_reserved(name)}
        for name in sorted(reserved):
            if topics[name].internal or is_internal_topic(name) or name.startswith(OWN_PREFIX):
                self.made.skipped.append(f"Topic {name}: reserved for Kafka or Sluice")
            else:
                self.made.undeclared.append(f"topic {name}: a Topic can't manage a topic whose name starts with __")
        acls = set(self._inventory.acls)
        # `real` is the name in Kafka, and `name` is that of the new object.
        for real, name in self._list_undeclared("Topic", topics.keys() - reserved).items():
            topic = topics[real]
            if topic.restore_command is not None:
                self.made.skipped.append(
                    f"Topic {real}: it is in its deletion window. To keep it, run {topic.restore_command}"
                )
                continue
            self._note_temporary(real, topic, acls)
            spec: dict[str, Any] = {"partitions": topic.partitions}
            # `topic.replicas` lists the distinct replication factors of the partitions.
            if len(topic.replicas) == 1:
                spec["replicas"] = topic.replicas[0]
            else:
                counts = ", ".join(map(str, topic.replicas))
                self.made.notes.append(
                    f"Topic {real}: the manifest leaves out replicas, because the partitions have different numbers of"
                    f" replicas: {counts}"
                )
            if config := self._config(real, topic):
                spec["config"] = config
            self._add("Topic", name, real, spec)
        if "reassignments" in self._inventory.unread and any(body["kind"] == "Topic" for body in self.made.manifests):
            self.made.notes.append(
                "Topics: Sluice couldn't read the running reassignments, so spec.replicas may be too high. For a "
                "partition that is being moved, the number includes both old and new replicas. Check the values, or "
                "grant Sluice's Kafka user Describe on the cluster and import again"
            )

    def _note_temporary(self, real: str, topic: TopicFacts, acls: Collection[AclBinding]) -> None:
        for key, by in sorted(topic.changed_by.items()):
            self.made.notes.append(
                f"Topic {real}: the manifest uses the value that config {key} had before {by} changed it temporarily"
            )
        if keys := find_window_settings(real, topic, acls):
            self.made.notes.append(
                f"Topic {real}: check config {', '.join(keys)}. These values may have been set by a deletion window "
                "that this operator has no record of, because the topic also has an ACL that denies Write to all "
                "users"
            )

    def _config(self, real: str, topic: TopicFacts) -> dict[str, str]:
        """Configuration that a Topic can set; the rest stays in Kafka as it is."""
        settings = {}
        for key, value in topic.config.items():
            if (why := _explain_undeclarable_setting(key, value, topic)) is None and value is not None:
                settings[key] = value
            else:
                self.made.notes.append(
                    f"Topic {real}: the manifest leaves out config {key}, which remains unchanged in Kafka: {why}"
                )
        return settings

    # Users

    def _import_users(self) -> None:
        """Add a User manifest to ``made`` for each user with ACLs, a password or quotas, unless it has an object."""
        inventory = self._inventory
        acls: dict[str, list[AclBinding]] = defaultdict(list)
        for acl in inventory.acls:
            acls[acl.principal].append(acl)
        users = {principal.removeprefix(_PRINCIPAL) for principal in acls if principal.startswith(_PRINCIPAL)}
        users |= {*inventory.passwords, *self._limits()}
        self._report_acls_without_user(acls, has_wildcard="*" in users)
        own = self._skip_own_principals(users)
        rotated = self._skip_rotated_logins(users - own)
        # `real` is the name in Kafka, and `name` is that of the new object.
        for real, name in self._list_undeclared("User", users - own - {"*"} - rotated).items():
            if "ACLs" in inventory.unread:
                self.made.left_out.append(
                    f"User {real}: its ACLs can't be read, and applying a manifest without them would delete them "
                    "from Kafka"
                )
                continue
            self._import_user(real, name, acls[f"{_PRINCIPAL}{real}"])
        if "quotas" in inventory.unread and any(body["kind"] == "User" for body in self.made.manifests):
            self.made.notes.append(
                "Users: Sluice couldn't read the quotas, so the manifests contain none, and the quotas remain in"
                " Kafka. Add the quotas to the Users before you allow Sluice to manage quotas, because Sluice then"
                " deletes any quota that a User doesn't list"
            )

    def _report_acls_without_user(self, acls: Mapping[str, Sequence[AclBinding]], *, has_wildcard: bool) -> None:
        """Report the ``acls``, which are by principal, that no User object can declare."""
        if records := sum(len(acls[principal]) for principal in acls if principal.startswith(_RECORDS)):
            self.made.skipped.append(
                f"{format_count(records, 'ACL')} in which Sluice records logins, tokens and revocations"
            )
        for principal in sorted(acls):
            if not principal.startswith((_PRINCIPAL, *_RECORDS)):
                self.made.undeclared.append(
                    f"{format_count(len(acls[principal]), 'ACL')} of {principal}: only principals that start with"
                    f" {_PRINCIPAL} can be Users"
                )
        if has_wildcard:
            count = len(acls.get("User:*", ()))
            self.made.undeclared.append(f"{format_count(count, 'ACL')} of User:*, which apply to everyone")

    def _skip_own_principals(self, users: set[str]) -> set[str]:
        """Report and return the ``users`` that are reserved for Sluice."""
        own = {name for name in users if any(is_login_of(name, login) for login in self._inventory.own_names)}
        own |= {name for name in users if name.startswith(OWN_PRINCIPALS)}
        self.made.skipped += [f"User {name}: reserved for Sluice" for name in sorted(own)]
        return own

    def _skip_rotated_logins(self, users: set[str]) -> set[str]:
        """Report and return the ``users`` that Sluice has created in a rotation of another User's credentials.

        Such a *login* is recognized by its name, from which `login_stem` gets the name of the original user. A user
        whose password doesn't have Sluice's mark isn't one, whatever its name is.
        """
        foreign = {name for name, passwords in self._inventory.passwords.items() if not has_own_mark(name, passwords)}
        rotated = set()
        for name in sorted(users - foreign):
            stem = login_stem(name)
            if not stem:
                continue
            rotated.add(name)
            if any(is_login_of(user, name) for user in self._declared["User"]):
                self.made.skipped.append(f"User {name}: it is a login of {stem}, which already has a User object")
            else:
                self.made.undeclared.append(
                    f"principal {name}: Sluice created it when it rotated the credentials of {stem}. Restore that User"
                    " object and its Secret from a backup"
                )
        return rotated

    def _import_user(self, real: str, name: str, bindings: Iterable[AclBinding]) -> None:
        """Add the manifest of a User called ``name`` for the Kafka user ``real``, or report why that isn't possible."""
        spec: dict[str, Any] = {"authentication": AuthenticationType.EXTERNAL.value, "adoptExisting": True}
        acls, acl_problem = acls_of(bindings)
        limits = self._limits().get(real, {})
        quotas = {key: value for key, value in limits.items() if key in QUOTA_KEYS}
        quota_problems = (
            f"its quota {key} is {value}, not a whole number of at least 1. Change it in Kafka, and import again"
            for key, value in quotas.items()
            if value != int(value) or value < 1
        )
        if reasons := [*filter(None, [acl_problem]), *quota_problems]:
            self.made.left_out += [f"User {real}: {reason}" for reason in reasons]
            return
        if acls:
            spec["acls"] = acls
        if quotas:
            spec["quotas"] = {_FIELDS[key]: int(value) for key, value in quotas.items()}
        for key in sorted(limits.keys() - quotas.keys()):
            self.made.undeclared.append(f"quota {key} of user {real}: a User can't declare this quota")
        self._add("User", name, real, spec)

    def _limits(self) -> dict[str, dict[str, float]]:
        """Quotas of users, whatever the client id."""
        return {
            name: quota.limits
            for quota in self._inventory.quotas
            for type_, name in quota.entity
            if type_ == "user" and name is not None and len(quota.entity) == 1
        }

    def _note_quotas(self) -> None:
        for quota in self._inventory.quotas:
            (type_, name), *more = quota.entity
            if more or type_ != "user" or name is None:
                whose = " with ".join(f"{kind} {'(default)' if of is None else of}" for kind, of in quota.entity)
                self.made.undeclared.append(
                    f"quotas of {whose}: a User can declare only quotas that apply to one named user and aren't tied "
                    "to a client id"
                )

    # Groups

    def _import_groups(self) -> None:
        """Add a ConsumerGroup to ``made`` for each group that has offsets in existing topics, and no object."""
        groups = self._inventory.groups
        own = {name for name in groups if is_reserved(name)}
        for name in sorted(own):
            if name.startswith(OWN_PREFIX):
                self.made.skipped.append(f"ConsumerGroup {name}: reserved for Sluice")
            else:
                self.made.undeclared.append(f"group {name}: groups whose names start with __ aren't imported")
        unread = self._inventory.unread
        # `real` is the name in Kafka, and `name` is that of the new object.
        for real, name in self._list_undeclared("ConsumerGroup", groups.keys() - own).items():
            group = groups[real]
            # A topic that couldn't be read may exist, so it is kept.
            topics = [
                topic
                for topic in group.topics
                if topic in self._inventory.topics or "topics" in unread or f"topic {topic}" in unread
            ]
            for gone in sorted(set(group.topics) - set(topics)):
                self.made.notes.append(f"ConsumerGroup {real}: it has offsets for topic {gone}, which doesn't exist")
            if topics:
                self._add("ConsumerGroup", name, real, {"topics": topics, "startPosition": {"from": "Client"}})
            elif group.type == SHARE:
                self.made.undeclared.append(f"share group {real}")
            else:
                self.made.undeclared.append(f"group {real}: it has no committed offsets in existing topics")


def acls_of(bindings: Iterable[AclBinding]) -> tuple[list[dict[str, Any]], str | None]:
    """Convert ACL bindings to a User's ``spec.acls``. Returns these and None, or no ACLs and why that is impossible."""
    rules: dict[AclBinding, list[str]] = defaultdict(list)
    useless: list[str] = []
    for acl in sorted(bindings):
        if acl.operation not in set(Operation) or acl.resource not in set(ResourceType):
            return [], (
                f"it has an ACL that this release of Sluice doesn't support: operation {acl.operation} on"
                f" {acl.resource}"
            )
        if acl.resource == ResourceType.CLUSTER.value and acl.name != CLUSTER_RESOURCE_NAME:
            return [], (
                f"it has an ACL on the cluster with the name {acl.name}, and a User can declare such ACLs only with"
                f" the name {CLUSTER_RESOURCE_NAME}. Replace that ACL in Kafka, and import again"
            )
        rules[acl._replace(operation="")].append(acl.operation)
        useless += filter(None, [_describe_if_useless(acl)])
    if useless:
        return [], (
            f"a User can't declare ACLs that have no effect: {'; '.join(useless)}. Delete or correct these in Kafka,"
            " and import again"
        )
    return [_build_acl_entry(rule, operations) for rule, operations in rules.items()], None


def _build_acl_entry(rule: AclBinding, operations: list[str]) -> dict[str, Any]:
    """An entry of ``spec.acls``, without the fields that have their default."""
    fields: dict[str, Any] = {
        "resource": rule.resource,
        "name": None if rule.resource == ResourceType.CLUSTER.value else rule.name,
        "pattern": None if rule.pattern == "Literal" else rule.pattern,
        "operations": operations,
        "permission": None if rule.permission == "Allow" else rule.permission,
        "host": None if rule.host == "*" else rule.host,
    }
    return {key: value for key, value in fields.items() if value is not None}


def _describe_if_useless(acl: AclBinding) -> str | None:
    rule = f"{acl.permission} {acl.operation} on {acl.resource} {acl.name}"
    if name_problem(acl.resource, acl.name, acl.pattern) is not None:
        return f"{rule} ({acl.pattern}), because Kafka matches the name literally"
    if unchecked_operations(acl.resource, [acl.operation]):
        return f"{rule}, which Kafka never checks"
    return (
        find_host_problem(acl.host) and f"{rule} for host {acl.host}, which Kafka never matches with a client's address"
    )


def _explain_undeclarable_setting(key: str, value: str | None, topic: TopicFacts) -> str | None:
    """The reason that a Topic can't set a configuration as it is, or None."""
    if value is None:
        return "Kafka doesn't reveal its value"
    if key in _TRANSIENT:
        return "it is only set temporarily, while partitions are being moved"
    if is_of_an_erasure(key, topic):
        return "an Erasure has lowered it, and this operator has no record of the previous value"
    if key == "cleanup.policy" and not value:
        return (
            "a RetentionHold may have set it to an empty value. With that value in the manifest, records would "
            "never expire, even after the hold ends"
        )
    # Without spec.replicas, the API server takes the default to be their number.
    replicas = topic.replicas[0] if len(topic.replicas) == 1 else min(*topic.replicas, DEFAULT_REPLICAS)
    return explain_undeclarable(key, value, replicas)


def _is_under(prefix: str, body: Body) -> bool:
    """Whether a manifest's Kafka name begins with a tenant's prefix."""
    name = name_in_kafka(body)
    if body["kind"] == "Topic":
        name, prefix = fold_topic_name(name), fold_topic_name(prefix)
    return name.startswith(prefix)
