"""Answers about ACLs, passwords and quotas."""

from collections import Counter
from urllib.parse import quote

from kafka.protocol import admin
from kafka.protocol.admin.client_quotas import AlterClientQuotasRequest, DescribeClientQuotasRequest

from harness.simulation.kafka.answers.calls import Outcome, Reply, answers
from harness.simulation.kafka.errors import RefusalError
from harness.simulation.kafka.open_listeners import USE
from harness.simulation.kafka.security import CLUSTER, Acl, Credential


def _number(first, words):
    return {word: number for number, word in enumerate(words.split(), first)}


RESOURCES = _number(2, "Topic Group Cluster TransactionalId DelegationToken User")
PATTERNS = _number(3, "Literal Prefixed")
PERMISSIONS = _number(2, "Deny Allow")
OPERATIONS = _number(
    2,
    "All Read Write Create Delete Alter Describe ClusterAction DescribeConfigs AlterConfigs IdempotentWrite"
    " CreateTokens DescribeTokens TwoPhaseCommit",
)
MECHANISMS = _number(1, "SCRAM-SHA-256 SCRAM-SHA-512")
_ANY, _MATCH = 1, 2
_EXACT, _DEFAULT = 0, 1


def _name(numbers, number):
    for word, known in numbers.items():
        if known == number:
            return word
    raise RefusalError("INVALID_REQUEST")


def _require_authorizer(kafka, call, operation):
    call.require(operation)
    if not kafka.authorizer:
        raise RefusalError("SECURITY_DISABLED", "No Authorizer is configured on the broker")


def _matches(acl, wanted):
    name, pattern = wanted.resource_name_filter, wanted.pattern_type_filter
    return (
        wanted.principal_filter in (None, acl.principal)
        and wanted.resource_type_filter in (_ANY, RESOURCES[acl.resource])
        and pattern in (_ANY, _MATCH, PATTERNS[acl.pattern])
        and (name in (None, acl.name) or (pattern == _MATCH and acl.covers(name)))
        and wanted.host_filter in (None, acl.host)
        and wanted.operation in (_ANY, OPERATIONS[acl.operation])
        and wanted.permission_type in (_ANY, PERMISSIONS[acl.permission])
    )


def _describe_resource(acl):
    return {"resource_type": RESOURCES[acl.resource], "resource_name": acl.name, "pattern_type": PATTERNS[acl.pattern]}


def _describe_entry(acl):
    return {
        "principal": acl.principal,
        "host": acl.host,
        "operation": OPERATIONS[acl.operation],
        "permission_type": PERMISSIONS[acl.permission],
    }


def _list_described(kafka, request, node):
    asked = request.principal_filter or ""
    if asked.startswith(USE) and kafka.brokers[node].knows_open_listeners:
        return kafka.list_listener_uses(asked.removeprefix(USE), node)
    return [acl for acl in kafka.acls if _matches(acl, request)]


@answers(admin.DescribeAclsRequest)
def describe_acls(kafka, request, call):
    _require_authorizer(kafka, call, "Describe")
    resources = {}
    for acl in _list_described(kafka, request, call.node):
        resource = resources.setdefault(acl[:3], Reply(acls=[], **_describe_resource(acl)))
        resource.acls.append(Reply(**_describe_entry(acl)))
    return Reply(error_code=0, error_message=None, resources=list(resources.values()))


@answers(admin.CreateAclsRequest, writes=True)
def create_acls(kafka, request, call):
    replies = []
    for new in request.creations:
        with Outcome(error_message=None) as reply:
            _require_authorizer(kafka, call, "Alter")
            acl = Acl(
                _name(RESOURCES, new.resource_type),
                new.resource_name,
                _name(PATTERNS, new.resource_pattern_type),
                new.principal,
                new.host,
                _name(OPERATIONS, new.operation),
                _name(PERMISSIONS, new.permission_type),
            )
            if not acl.name or (acl.resource == "Cluster" and acl.name != CLUSTER) or ":" not in acl.principal:
                raise RefusalError("INVALID_REQUEST", "The resource's name or the principal isn't valid")
            if "/" in acl.name and "DescribeQuorum" in kafka.unsupported:  # ZooKeeper takes the name for a path
                raise RefusalError("UNKNOWN_SERVER_ERROR")
            kafka.store_acl(acl)
        replies.append(reply)
    return Reply(results=replies)


@answers(admin.DeleteAclsRequest, writes=True)
def delete_acls(kafka, request, call):
    with Outcome(error_message=None) as admitted:  # once: the request may delete the caller's own right
        _require_authorizer(kafka, call, "Alter")
    replies = []
    for wanted in request.filters:
        matching = [] if admitted.error_code else [acl for acl in kafka.acls if _matches(acl, wanted)]
        for acl in matching:
            kafka.remove_acl(acl)
        deleted = [Reply(**vars(admitted), **_describe_resource(acl), **_describe_entry(acl)) for acl in matching]
        replies.append(Reply(**vars(admitted), matching_acls=deleted))
    return Reply(filter_results=replies)


@answers(admin.DescribeUserScramCredentialsRequest)
def describe_passwords(kafka, request, call):
    call.require("Describe")
    replies = []
    for name, times in Counter([user.name for user in request.users or ()] or list(kafka.credentials)).items():
        encodes = kafka.encodes_listed_users and not request.users
        told = quote(name, safe="").replace("~", "%7E") if encodes else name
        with Outcome(user=told, error_message=None, credential_infos=[]) as reply:
            if times > 1:
                raise RefusalError("DUPLICATE_RESOURCE")
            if name not in kafka.credentials:
                raise RefusalError("RESOURCE_NOT_FOUND")
            reply.credential_infos = [
                Reply(mechanism=MECHANISMS[mechanism], iterations=known.iterations)
                for mechanism, known in kafka.credentials[name].items()
            ]
        replies.append(reply)
    return Reply(error_code=0, error_message=None, results=replies)


@answers(admin.AlterUserScramCredentialsRequest, writes=True)
def alter_passwords(kafka, request, call):
    changes = [(one, None) for one in request.deletions]
    changes += [(one, Credential(one.iterations, one.salt, one.salted_password)) for one in request.upsertions]
    times, replies = Counter(change.name for change, _ in changes), {}
    for change, credential in changes:
        with Outcome(user=change.name, error_message=None) as replies[change.name]:
            call.require("Alter")
            mechanism = _name(MECHANISMS, change.mechanism)
            if times[change.name] > 1:
                raise RefusalError(
                    "DUPLICATE_RESOURCE", "A user credential cannot be altered twice in the same request"
                )
            if not change.name or (credential and not 4096 <= credential.iterations <= 16384):
                raise RefusalError("UNACCEPTABLE_CREDENTIAL")
            if credential is None and mechanism not in kafka.credentials.get(change.name, ()):
                raise RefusalError("RESOURCE_NOT_FOUND")
            kafka.store_credential(change.name, mechanism, credential)
    return Reply(results=list(replies.values()))


def _has_component(entity, component):
    if component.entity_type not in entity:
        return False
    name = entity[component.entity_type]
    return {_EXACT: name == component.match, _DEFAULT: name is None}.get(component.match_type, True)


@answers(DescribeClientQuotasRequest)
def describe_quotas(kafka, request, call):
    call.require("DescribeConfigs")
    entries = []
    for key, values in kafka.quotas.items():
        entity = {"user": key} if isinstance(key, str) else dict(key)
        if request.strict and len(entity) != len(request.components):
            continue
        if all(_has_component(entity, component) for component in request.components):
            parts = [Reply(entity_type=kind, entity_name=name) for kind, name in entity.items()]
            entries.append(Reply(entity=parts, values=[Reply(key=name, value=v) for name, v in values.items()]))
    return Reply(error_code=0, error_message=None, entries=entries)


@answers(AlterClientQuotasRequest, writes=True)
def alter_quotas(kafka, request, call):
    replies = []
    for entry in request.entries:
        entity = {part.entity_type: part.entity_name for part in entry.entity}
        parts = [Reply(entity_type=kind, entity_name=name) for kind, name in entity.items()]
        with Outcome(entity=parts, error_message=None) as reply:
            call.require("AlterConfigs")
            changes = {op.key: None if op.remove else op.value for op in entry.ops}
            kafka.set_quotas(entity, changes, validate_only=request.validate_only)
        replies.append(reply)
    return Reply(entries=replies)
