"""Converts a Kafka object, its node pools, topics and users, so that clients can keep their configuration."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any, Final

from sluice.api.base import API_VERSION, PAUSED_ANNOTATION
from sluice.api.body import Body
from sluice.manifests import labels
from sluice.manifests.names import clients_ca_secret
from sluice.plan.importing.conversion import Conversion, object_names
from sluice.plan.importing.from_strimzi import convert_topics_and_users, describe_rejected_users
from sluice.plan.importing.old_cluster import OldCluster
from sluice.plan.importing.strimzi_cluster.access import build_anonymous_user, build_super_users, read_old_cluster
from sluice.plan.importing.strimzi_cluster.listeners import ConvertedListeners, convert_listeners
from sluice.plan.importing.strimzi_cluster.namespaces import ClusterNamespaces, place_in, place_topics_and_users
from sluice.plan.importing.strimzi_cluster.node_pools import convert_node_pools
from sluice.plan.importing.strimzi_cluster.pod_templates import drop_empty
from sluice.plan.importing.strimzi_cluster.report import NOT_NEEDED, FieldOutcome, FieldReport, copy_marks
from sluice.plan.importing.strimzi_cluster.selection import StrimziObjects, select_cluster
from sluice.plan.importing.strimzi_cluster.settings import (
    convert_config,
    convert_log_levels,
    convert_version,
    may_be_before_kafka_4,
)
from sluice.plan.importing.strimzi_cluster.unread_fields import report_unread_fields
from sluice.plan.importing.strimzi_fields import StrimziFields, UnconvertibleError, format_setting
from sluice.plan.importing.strimzi_objects import (
    CLUSTER_LABELS,
    SET_BY_KUBERNETES,
    get_part,
    is_strimzi_mark,
    list_namespaces,
    name_object,
)
from sluice.plan.text import join_some, name_items

_COLLIDING_SUFFIXES: Final = ("", "-cluster", "-clients", "-kafka")
"""A cluster whose name is the Kafka's with one of these suffixes would need the name of a Secret or Service of it."""
_GENERATES_CA: Final = "generateCertificateAuthority"


def convert_repository(
    documents: Iterable[Any],
    cluster: str,
    namespace: str | None,
    strimzi_cluster: str | None = None,
    home: str | None = None,
) -> Conversion:
    """Convert one Strimzi cluster to a MessagingCluster with its Topics and Users. Arguments as for `convert_strimzi`.

    Raises:
        UnconvertibleError: the cluster can't be converted, and so its topics and users can't either.
    """
    conversion = Conversion()
    report = FieldReport(conversion)
    objects = select_cluster(documents, strimzi_cluster, conversion)
    kafka = _open_object(objects.kafka)
    pools = [_open_object(body) for body in objects.pools]
    spec = kafka.inside("spec")
    old_name = kafka.inside("metadata").require_text("name")
    # A cluster's home is its namespace.
    old_home = _find_old_namespace(objects, kafka, home or namespace)
    home = home or namespace or old_home
    _check_place(cluster, home, old_name, old_home, conversion)

    # Convert the cluster, with Users for its super users and anonymous clients.
    users = [body for body in objects.topics_and_users if body["kind"] == "KafkaUser"]
    anonymous = _name_anonymous_user(cluster, users)
    listeners = convert_listeners(spec.inside("kafka"), old_name, anonymous, report)
    old_cluster = read_old_cluster(spec, report)
    manifest = {
        "apiVersion": API_VERSION,
        "kind": "MessagingCluster",
        "metadata": {"name": cluster, **copy_marks(kafka.inside("metadata"), report)},
        "spec": _copy_plainly(_build_spec(kafka, pools, listeners, old_name, cluster, report)),
    }
    cluster_manifests = [manifest, *build_super_users(old_cluster, users, cluster, spec.inside("kafka"), report)]
    if listeners.has_anonymous_clients:
        cluster_manifests.append(build_anonymous_user(old_cluster, anonymous, cluster, conversion))
    conversion.manifests += [place_in(body, home) for body in cluster_manifests]

    # Convert the topics and users.
    namespaces = ClusterNamespaces(old_home, home, namespace)
    topics_and_users = place_topics_and_users(objects.topics_and_users, spec, namespaces, report)
    convert_topics_and_users(topics_and_users, cluster, None, home, old_cluster, conversion)
    _avoid_old_secrets(conversion, old_cluster)
    if not old_cluster.has_authorizer:
        conversion.rejections += describe_rejected_users(users)
    _report_missing_users(users, conversion)
    _report_missing_logins(listeners, conversion)
    _allow_other_namespaces(conversion, home)

    # Complete the report.
    conversion.precautions[:0] = _list_precautions(kafka, listeners, old_name, cluster, has_users=bool(users))
    _finish_field_report(kafka, pools, report)
    conversion.ignored += _describe_dropped_metadata(objects.topics_and_users)
    return conversion


def _allow_other_namespaces(conversion: Conversion, home: str | None) -> None:
    """Let the MessagingCluster, which is the first manifest, accept the objects outside its namespace ``home``."""
    if others := [name for name in list_namespaces(conversion.manifests) if name != home]:
        cluster_spec: dict[str, Any] = conversion.manifests[0]["spec"]
        cluster_spec["allowedNamespaces"] = others
        cluster_spec["tenants"] = [{"namespace": name, "allNames": True} for name in others]
        conversion.notes.append(
            f"spec.tenants gives {name_items('namespace', others)} all names. Users that need internal topics such as"
            " __consumer_offsets, or ACLs on the Cluster resource, have to move to the cluster's namespace. To keep"
            " teams apart, replace allNames with prefixes"
        )


def _finish_field_report(kafka: StrimziFields, pools: Sequence[StrimziFields], report: FieldReport) -> None:
    """Report every field of the Kafka and its pools that no conversion has read. So this has to follow all of them."""
    for pool in pools:
        _report_pool_marks(pool, report)
    for fields in (kafka, *pools):
        report_unread_fields(fields, report)
    report.finish()


def _open_object(body: Body) -> StrimziFields:
    """A reader for a whole object, without the fields by which it was selected."""
    fields = StrimziFields(body, "", name_object(body))
    fields.take("apiVersion")
    fields.take("kind")
    fields.inside("metadata").take("name")
    fields.inside("metadata").take_text("namespace")
    return fields


def _find_old_namespace(objects: StrimziObjects, kafka: StrimziFields, requested: str | None) -> str | None:
    """The namespace of the Strimzi cluster, which its Kafka object and its pools share; None if it isn't known.

    If they specify none, the namespace of the topics and users is used, unless the user has ``requested`` one.
    """
    of_nodes = list_namespaces([objects.kafka, *objects.pools])
    if len(of_nodes) > 1:
        raise UnconvertibleError(
            f"{kafka.owner} and its node pools are in different namespaces ({', '.join(of_nodes)}). Convert each"
            " environment separately"
        )
    namespaces = of_nodes or list_namespaces(objects.topics_and_users)
    if len(namespaces) > 1 and requested is None:
        raise UnconvertibleError(
            f"{kafka.owner} has no namespace, and its topics and users have several ({', '.join(namespaces)})."
            " Specify the cluster as NAMESPACE/NAME"
        )
    if not of_nodes and requested is not None:
        return None
    return namespaces[0] if namespaces else None


def _check_place(cluster: str, home: str | None, old_name: str, old_home: str | None, conversion: Conversion) -> None:
    """Check the new cluster's name and namespace (``home``) against those of the Strimzi cluster.

    Another namespace is reported in ``conversion``. In the same namespace, a name whose Secrets or Services would
    collide with Strimzi's raises `UnconvertibleError`.
    """
    if old_home is not None and old_home != home:
        conversion.stops.append(
            f"the new cluster is in namespace {home}, but Strimzi's bootstrap Service and Secrets are in {old_home}."
            " Copy the Secrets that the manifests refer to, and change the clients' bootstrap address"
        )
    elif cluster in [old_name + suffix for suffix in _COLLIDING_SUFFIXES]:
        other = "main" if old_name != "main" else "central"
        raise UnconvertibleError(
            f"a MessagingCluster called {cluster} would need the names of Secrets or Services of Kafka {old_name}."
            f" Choose another name, such as {other}. Clients can still keep their bootstrap address"
        )


def _name_anonymous_user(cluster: str, users: Iterable[Body]) -> str:
    wanted = f"anonymous-{cluster}"
    return object_names([wanted], {str(get_part(user, "metadata").get("name")) for user in users})[wanted]


def _build_spec(
    root: StrimziFields,
    pools: Sequence[StrimziFields],
    listeners: ConvertedListeners,
    old_name: str,
    cluster: str,
    report: FieldReport,
) -> dict[str, Any]:
    """The spec of the MessagingCluster ``cluster``, from the Kafka object ``root`` and its KafkaNodePools.

    The spec refers to Strimzi's CAs if clients depend on them, so that their certificates remain valid.
    """
    spec = root.inside("spec")
    kafka = spec.inside("kafka")
    nodes = convert_node_pools(spec, pools, old_name, cluster, report)
    brokers = sum(pool["replicas"] for pool in nodes["nodePools"] if "broker" in pool["roles"])
    keys = {}
    if listeners.needs_cluster_ca:
        keys["ca"] = _refer_to_ca(f"{old_name}-cluster-ca")
        remedy = "remove keys.ca, and give each listener with TLS a certificate that its clients trust"
        _report_provided_ca(spec, "clusterCa", keys["ca"], remedy, report)
    if listeners.needs_clients_ca:
        keys["clientsCa"] = _refer_to_ca(f"{old_name}-clients-ca")
        remedy = (
            "remove keys.clientsCa. When the new cluster runs, append the certificate of the CA that signs your"
            f" clients' certificates to ca.crt in Secret {clients_ca_secret(cluster)}"
        )
        _report_provided_ca(spec, "clientsCa", keys["clientsCa"], remedy, report)
    fields = {
        "version": convert_version(kafka, report),
        **nodes,
        "listeners": listeners.written,
        "bootstrapServices": [{"name": name} for name in listeners.bootstrap_services],
        "config": convert_config(root, brokers, report),
        "logging": drop_empty({"levels": convert_log_levels(kafka)}),
    }
    return drop_empty(fields) | {"keys": keys}


def _copy_plainly(part: Any) -> Any:
    """A copy that shares nothing, since YAML would print shared parts as anchors. Dates become text again."""
    if isinstance(part, Mapping):
        return {str(name): _copy_plainly(value) for name, value in part.items()}
    if isinstance(part, list):
        return [_copy_plainly(entry) for entry in part]
    return part if isinstance(part, str | int | float | None) else str(part)


def _refer_to_ca(secret: str) -> dict[str, Any]:
    """Strimzi keeps a CA's private key and its certificate in two Secrets."""
    return {"secretName": secret, "caSecretRef": {"name": f"{secret}-cert", "key": "ca.crt"}}


def _report_provided_ca(
    spec: StrimziFields, field: str, source: Mapping[str, Any], remedy: str, report: FieldReport
) -> None:
    """Report a CA that Strimzi didn't generate. Strimzi accepts a dummy key for a CA with which it signs nothing."""
    settings = spec.peek(field)
    if isinstance(settings, Mapping) and format_setting(settings.get(_GENERATES_CA)) == "false":
        advice = (
            f"Sluice signs with this CA, so the new cluster starts only if Secret {source['secretName']} has the CA's"
            f" real private key, and Secret {source['caSecretRef']['name']} has its chain up to the root CA. If you"
            f" can't provide both, {remedy}"
        )
        report.add_path(FieldOutcome.STOPS_CLIENTS, spec.owner, f"{spec.locate(field)}.{_GENERATES_CA}", advice)


def _avoid_old_secrets(conversion: Conversion, old: OldCluster) -> None:
    """Give a User another Secret if the usual name belongs to Strimzi's Secret of another user."""
    users = [body for body in conversion.manifests if body["kind"] == "User"]
    taken = {old.secret_prefix + user["metadata"]["name"] for user in users}
    for user in users:
        name = user["metadata"]["name"]
        if user["spec"].get("strimziKeys") and f"{name}-kafka" in taken:
            user["spec"]["secretName"] = f"{name}-client"
            conversion.notes.append(
                f"KafkaUser {name}: Sluice's Secret is {name}-client, because {name}-kafka is taken"
            )


def _report_missing_users(users: Iterable[Body], conversion: Conversion) -> None:
    written = {body["metadata"]["name"]: body for body in conversion.manifests if body["kind"] == "User"}
    names = {str(get_part(user, "metadata").get("name")) for user in users}
    if missing := sorted(names - written.keys()):
        conversion.stops.append(
            f"{name_items('KafkaUser', missing, 'have')} no User, so clients can't log in. The reasons are listed"
            ' under "not written"'
        )
    for name, user in written.items():
        if PAUSED_ANNOTATION in get_part(user["metadata"], "annotations"):
            conversion.stops.append(
                f"User {name} is paused like its KafkaUser, so Sluice doesn't create it in the new cluster. Remove the"
                f" annotation {PAUSED_ANNOTATION}"
            )


def _report_missing_logins(listeners: ConvertedListeners, conversion: Conversion) -> None:
    offered = {listener["authentication"] for listener in listeners.written}
    users = [body for body in conversion.manifests if body["kind"] == "User"]
    for authentication in sorted({"TLS", "SCRAM-SHA-512"} - offered):
        if names := [user["metadata"]["name"] for user in users if user["spec"]["authentication"] == authentication]:
            conversion.notes.append(
                f"{name_items('User', names)} won't be Ready until you add a listener with authentication"
                f" {authentication}"
            )


def _list_precautions(
    kafka: StrimziFields, listeners: ConvertedListeners, old_name: str, cluster: str, *, has_users: bool
) -> Iterator[str]:
    if listeners.bootstrap_services:
        yield (
            f"clients find the new cluster at {', '.join(listeners.bootstrap_services)} only after you have stopped"
            " them all, deleted Strimzi's Service, and confirmed this with clientsStoppedFor in bootstrapServices."
            f" Clients that use {old_name}-kafka-brokers or a pod's name need the new address"
        )
    yield (
        "the new cluster has no records or committed offsets. To copy them, add restoreFrom before you apply the"
        " manifests, because a running cluster can't become a standby"
    )
    yield (
        "your own NetworkPolicies and Services don't match the new nodes if they select Strimzi's pods by label, as a"
        f" client's egress rule may. Select {labels.CLUSTER}: {cluster} in these policies too, and change these"
        " Services after you have stopped the clients"
    )
    if has_users or listeners.needs_cluster_ca or listeners.needs_clients_ca:
        yield (
            "clients and the new cluster keep using Strimzi's Secrets. Remove the Secrets' owner references before you"
            " delete Strimzi's objects, and move the clients to Sluice's Secrets before the certificates expire"
        )
    if listeners.has_logins:
        yield (
            "only clients with a User can use the listeners with authentication. If there are KafkaUsers in other"
            " repositories, add them to the input"
        )
    if may_be_before_kafka_4(kafka):
        yield "the new cluster runs Kafka 4, which rejects clients that are older than Kafka 2.1. Upgrade them first"


def _report_pool_marks(pool: StrimziFields, report: FieldReport) -> None:
    metadata = pool.inside("metadata")
    for part, marks in copy_marks(metadata, report).items():
        for key in marks:
            report.add(FieldOutcome.HARMLESS, metadata.inside(part), key, "a pool isn't an object of its own in Sluice")


def _describe_dropped_metadata(bodies: Iterable[Body]) -> list[str]:
    """Lines on the fields of KafkaTopics and KafkaUsers that only Strimzi or Kubernetes use."""
    objects_by_paths: dict[str, list[str]] = {}
    for body in bodies:
        metadata = get_part(body, "metadata")
        paths = ["status"] if "status" in body else []
        paths += [f"metadata.{name}" for name in SET_BY_KUBERNETES if name in metadata]
        for part in ("labels", "annotations"):
            keys = [key for key in map(str, get_part(metadata, part)) if key not in CLUSTER_LABELS]
            paths += [f"metadata.{part}.{key}" for key in keys if is_strimzi_mark(key)]
        if paths:
            objects_by_paths.setdefault(", ".join(paths), []).append(name_object(body))
    return [f"{join_some(objects)}: {paths}: {NOT_NEEDED}" for paths, objects in objects_by_paths.items()]
