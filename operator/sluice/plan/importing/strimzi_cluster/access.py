"""The access of the clients that no KafkaUser describes: anonymous clients, and super users."""

import re
from collections.abc import Iterable, Mapping
from typing import Any, Final

from sluice.api.body import Body
from sluice.api.user import USER_NAME
from sluice.plan.importing.conversion import Conversion, imported_manifest, object_names
from sluice.plan.importing.from_strimzi import QUOTAS
from sluice.plan.importing.old_cluster import FULL_ACCESS, OldCluster, build_full_access, name_principal
from sluice.plan.importing.strimzi_cluster.report import NOT_NEEDED, FieldOutcome, FieldReport
from sluice.plan.importing.strimzi_fields import StrimziFields
from sluice.plan.importing.strimzi_objects import get_part

_ANONYMOUS: Final = "ANONYMOUS"
_TOPIC_DEFAULTS: Final = {"partitions": "num.partitions", "replicas": "default.replication.factor"}


def read_old_cluster(spec: StrimziFields, report: FieldReport) -> OldCluster:
    """Read the settings that a Kafka's topics and users depend on."""
    kafka = spec.inside("kafka")
    authorization = kafka.inside("authorization")
    has_authorizer = bool(authorization.list_names())
    if has_authorizer and authorization.require_text("type") != "simple":
        advice = "Sluice has no other authorizer than ACLs. Write this authorizer's rules as acls of the Users"
        for name in authorization.list_names():
            if name != "superUsers":
                report.add(FieldOutcome.STOPS_CLIENTS, authorization, name, advice)
    if has_authorizer:
        report.conversion.precautions.append(
            "only the ACLs of KafkaUsers are converted. List the old cluster's ACLs with kafka-acls.sh, and add any"
            " others, such as those for User:*, to the Users that need them"
        )
    config = kafka.inside("config")
    return OldCluster(
        topic_defaults={size: config.take_number(key) or 1 for size, key in _TOPIC_DEFAULTS.items()},
        has_authorizer=has_authorizer,
        super_users=tuple(dict.fromkeys(map(str, authorization.take_list("superUsers")))),
        secret_prefix=_read_secret_prefix(spec, report),
        quotas=_read_default_quotas(kafka, report),
    )


def _read_secret_prefix(spec: StrimziFields, report: FieldReport) -> str:
    operators = spec.inside("entityOperator")
    if not operators.peek("userOperator"):
        return ""
    operator = operators.inside("userOperator")
    prefix = operator.take_text("secretPrefix") or ""
    report.add(FieldOutcome.HARMLESS, operator, "secretPrefix", "used only to find the passwords in Strimzi's Secrets")
    return prefix


def _read_default_quotas(kafka: StrimziFields, report: FieldReport) -> dict[str, int]:
    given = kafka.peek("quotas")
    if not isinstance(given, Mapping) or given.get("type") != "kafka":
        return {}
    quotas = kafka.inside("quotas")
    report.add(FieldOutcome.HARMLESS, quotas, "type", NOT_NEEDED)
    limits = {}
    for name in QUOTAS:
        if (limit := quotas.take_number(name)) is not None:
            limits[name] = limit
            difference = (
                "Sluice has no default quotas, so each converted User has these values unless it sets its own. Set them"
                " on later Users too"
            )
            report.add(FieldOutcome.DIFFERENT, quotas, name, difference)
    return limits


def build_anonymous_user(old: OldCluster, name: str, cluster: str, conversion: Conversion) -> dict[str, Any]:
    """The User that all clients of the listeners without authentication act as."""
    spec: dict[str, Any] = {"authentication": "None"}
    if old.allows_everything(_ANONYMOUS):
        spec["acls"] = build_full_access(has_credentials=False)
        conversion.notes.append(
            f"clients without authentication act as User {name}, which {FULL_ACCESS}. These clients also can't"
            " read Kafka's internal topics, so a lag monitor that reads __consumer_offsets needs a User with"
            " credentials"
        )
    else:
        conversion.stops.append(
            f"clients without authentication act as User {name}, which has no ACLs, because no KafkaUser can declare"
            f" those of User:{_ANONYMOUS}. List them with kafka-acls.sh, and add them to the User"
        )
    return _build_user(name, name, cluster, spec, old.quotas)


def build_super_users(
    old: OldCluster, users: Iterable[Body], cluster: str, kafka: StrimziFields, report: FieldReport
) -> list[dict[str, Any]]:
    """Users for the super users that have no KafkaUser among ``users``."""
    principals = {str(get_part(user, "metadata").get("name")): _name_principal_of(user) for user in users}
    taken = set(principals)
    manifests = []
    for number, principal in enumerate(old.super_users):
        path = f"{kafka.locate('authorization')}.superUsers.{number}"
        if principal == _ANONYMOUS:
            report.add_path(FieldOutcome.HARMLESS, kafka.owner, path, "applies to the listeners without authentication")
            continue
        if principal in principals.values():
            continue
        # Sluice's brokers use only the common name of a certificate.
        login = principal.removeprefix("CN=")
        if login in taken or not re.fullmatch(USER_NAME, login):
            advice = (
                f"the super user {principal} gets no User, because a user in Sluice is a plain name that is the same"
                " for a certificate and a password. If a client logs in as this super user, add ACLs to its User"
            )
            report.add_path(FieldOutcome.STOPS_CLIENTS, kafka.owner, path, advice)
            continue
        name = object_names([login], taken)[login]
        taken |= {name, login}
        # Only the principal of a certificate starts with CN=.
        has_certificate = login != principal
        spec = {
            "authentication": "External" if has_certificate else "SCRAM-SHA-512",
            "acls": build_full_access(has_credentials=True),
        }
        manifests.append(_build_user(name, login, cluster, spec, old.quotas))
        if has_certificate:
            report.add_path(FieldOutcome.DIFFERENT, kafka.owner, path, f"User {name} {FULL_ACCESS}")
        else:
            advice = (
                f"the super user {principal} has no KafkaUser in the input, so User {name} gets a new password. To keep"
                " the old one, set its passwordSecretRef"
            )
            report.add_path(FieldOutcome.STOPS_CLIENTS, kafka.owner, path, advice)
    return manifests


def _name_principal_of(user: Body) -> str:
    authentication = get_part(get_part(user, "spec"), "authentication")
    return name_principal(str(get_part(user, "metadata").get("name")), authentication.get("type"))


def _build_user(name: str, login: str, cluster: str, spec: dict[str, Any], quotas: Mapping[str, int]) -> dict[str, Any]:
    spec = dict(spec)
    if quotas:
        spec["quotas"] = dict(quotas)
    manifest = imported_manifest("User", name, "", cluster, login, spec)
    del manifest["metadata"]["namespace"]
    return manifest
