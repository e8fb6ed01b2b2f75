"""A User's clients can log in as its Secret says, and may do exactly what its ACLs and its tenant allow."""

import json
import re
from itertools import product

from harness.simulation.kafka.security import CLUSTER as WHOLE_CLUSTER
from harness.simulation.subject import Subject, action
from harness.simulation.subjects.access.cluster import DEATHS, PORTS, SCRAM
from harness.simulation.subjects.cluster import ALL_NAMES, CLUSTER
from harness.simulation.subjects.users.credentials import encode_values, read_secret
from sluice.api.objects import Key

_PERMISSIONS = "a User may do exactly what its ACLs say"
_CONNECTS = "a client connects with what its User's Secret has"
_OPERATIONS = {
    "Topic": ("Read", "Write", "Create", "Delete", "Alter", "DescribeConfigs", "AlterConfigs", "Describe"),
    "Group": ("Read", "Delete", "Describe"),
    "Cluster": ("ClusterAction", "IdempotentWrite", "Describe"),
    "TransactionalId": ("Write", "TwoPhaseCommit", "Describe"),
    "DelegationToken": ("Describe",),
    "User": ("CreateTokens", "DescribeTokens"),
}
_IMPLIED_BY = {"Describe": {"Read", "Write", "Delete", "Alter"}, "DescribeConfigs": {"AlterConfigs"}}
_OFFICE, _ELSEWHERE = "10.1.1.1", "10.2.2.2"
_MOUNT = "/etc/kafka-user"


class UserAcls(Subject):
    name = "rights"

    @action(
        2,
        always=True,
        right=[f"{one} {resource}" for resource, its in _OPERATIONS.items() for one in ("All", *its)],
        pattern=("Literal", "Prefixed"),
        permission=("Allow", "Deny"),
        host=("*", _OFFICE),
        death=DEATHS,
    )
    def grant(self, right, pattern, permission, host, death=None):
        """A Deny is an exception to a rule that allows everything. Kafka's authorizer is asked for each request."""
        cluster, kafka, (operation, resource) = self.simulation.cluster, self.simulation.kafka, right.split()
        cluster.death = death
        rule = {"resource": resource, "operations": [operation], "permission": permission, "host": host}
        everything = {"resource": resource, "operations": ["All"]}
        names = {WHOLE_CLUSTER: True}
        if resource != "Cluster":
            rule, everything = rule | {"name": "orders", "pattern": pattern}, everything | {"name": "*"}
            names = {"orders": True, "orders-eu": pattern == "Prefixed", "payments": False}
        key = cluster.create_user(CLUSTER.namespace, acls=[rule, everything] if permission == "Deny" else [rule])
        usual_host = kafka.client_host
        for asked, name, address in product(_OPERATIONS[resource], names, (_OFFICE, _ELSEWHERE)):
            implying = _IMPLIED_BY.get(asked, ()) if permission == "Allow" else ()
            applies = operation in ("All", asked, *implying) and names[name] and host in ("*", address)
            kafka.client_host = address
            is_allowed = kafka.allows(key.name, asked, resource, name)
            kafka.client_host = usual_host
            details = f"{asked} on {resource} {name} from {address}: {is_allowed}"
            cluster.require(key, is_allowed == (applies == (permission == "Allow")), _PERMISSIONS, details)
        cluster.clean_up(key)

    @action(
        2,
        always=True,
        listener=("tls", "scram", "partners", "partners"),
        has_own_names=(False, True, True),
        is_mounted=(False, True),
        brings_password=(False, True),
        death=DEATHS,
    )
    def connect(self, listener, has_own_names, is_mounted, brings_password, death=None):
        simulation, cluster = self.simulation, self.simulation.cluster
        cluster.death, key = death, cluster.name_user()
        name, secret = (f"Shop_{key.name}", f"for-{key.name}") if has_own_names else (key.name, f"{key.name}-kafka")
        fields = {"userName": name, "secretName": secret} if has_own_names else {}
        fields |= {"listener": listener, "secretMountPath": _MOUNT if is_mounted else None}
        password = f"chosen for {key.name}" if brings_password and listener != "tls" else None
        if password:
            vault = {"apiVersion": "v1", "kind": "Secret", "metadata": {"namespace": "shop", "name": "vault"}}
            simulation.kubectl("apply", vault | {"data": encode_values({"kafka": password})})
            fields["passwordSecretRef"] = {"name": "vault", "key": "kafka"}
        cluster.apply_user(key, authentication="TLS" if listener == "tls" else SCRAM, **fields)
        simulation.expect_ready(key)
        credentials = cluster.read_credentials(key, secret)
        principal = credentials and credentials.find_principal(simulation)
        cluster.require(key, principal == f"User:{name}", _CONNECTS, f"Secret {secret} logs in as {principal}")
        is_fitting = bool(credentials.certificate) if listener == "tls" else password in (None, credentials.password)
        cluster.require(key, is_fitting and bool(credentials.password) != (listener == "tls"), _CONNECTS, "credentials")
        files = read_secret(credentials.secret)
        servers = json.loads(files["librdkafka.json"])["bootstrap.servers"]
        cluster.require(key, servers.endswith(f":{PORTS[listener]}"), _CONNECTS, f"it connects to {servers}")
        reset = json.loads(files["librdkafka.json"]).get("auto.offset.reset")
        cluster.require(key, reset == "earliest", "a User's consumers start at the first record", reset)
        if is_mounted:
            paths = re.findall(rf"{_MOUNT}[/:]([\w.]+)", files.get("client-files.properties", ""))
            cluster.require(key, paths and set(paths) <= files.keys(), _CONNECTS, f"its configuration names {paths}")
        cluster.clean_up(key)

    @action(1, always=True, authentication=("ServiceAccount", "OIDC"), death=DEATHS)
    def log_in_with_token(self, authentication, death=None):
        """Brokers map a token's subject to the principal whose ACL ``Token:`` names it."""
        cluster = self.simulation.cluster
        cluster.death, key = death, cluster.name_user(CLUSTER.namespace)
        field = "subject" if authentication == "OIDC" else "serviceAccountName"
        subject = f"job-{key.name}"
        cluster.apply_user(key, authentication=authentication, **{field: subject})
        self.simulation.expect_ready(key)
        subject = subject if authentication == "OIDC" else f"system:serviceaccount:{key.namespace}:{subject}"
        acls = [acl for acl in self.simulation.kafka.acls if acl.principal == f"Token:{key.name}"]
        subjects = [acl.name.partition("/")[2] for acl in acls]
        cluster.require(key, subjects == [subject], "exactly the tokens that a User names log in as it", subjects)
        cluster.clean_up(key)

    @action(
        1.2,
        always=True,
        confirmation=("none", "here", "anywhere", "anywhere", "elsewhere", "elsewhere"),
        keeps=(False, True),
        death=DEATHS,
    )
    def adopt(self, confirmation, keeps, death=None):
        """Somebody has created the principal by hand. ``keeps``: the User has ``authentication: External``."""
        cluster, kafka = self.simulation.cluster, self.simulation.kafka
        cluster.death, key = death, cluster.name_user(CLUSTER.namespace)
        kafka.set_password(key.name, "by hand")
        kafka.add_acl(key.name, "Write", "Topic", "theirs")
        place = {"here": kafka.cluster_id, "elsewhere": "another-kafka"}.get(confirmation)
        authentication = "External" if keeps else SCRAM
        cluster.apply_user(key, adoptExisting=confirmation != "none", adoptIn=place, authentication=authentication)
        is_adopted = confirmation in ("here", "anywhere")
        found = (
            self.simulation.is_ready(key),
            kafka.allows(key.name, "Read", "Topic", "orders"),
            not kafka.allows(key.name, "Write", "Topic", "theirs"),
        )
        promise = "a principal is taken over exactly with a consent for this Kafka"
        cluster.require(key, found == (is_adopted,) * 3, promise, f"consent: {confirmation}")
        has_password = kafka.accepts(key.name, "by hand")
        cluster.require(key, has_password == (keeps or not is_adopted), promise, f"its password works: {has_password}")
        cluster.clean_up(key)

    @action(1.2, always=True, namespace=("shop", "shop", "billing"), prefix=("shop.", "sales.", "other."), death=DEATHS)
    def reach_as_tenant(self, namespace, prefix, death=None):
        """``shop`` becomes a tenant with two prefixes that also reads ``public.``, and ``billing`` has all names."""
        simulation, cluster = self.simulation, self.simulation.cluster
        cluster.death, key = death, cluster.name_user(namespace, "shop." if namespace == "shop" else "")
        cluster.apply_user(key, acls=[{"resource": "Topic", "name": "*", "operations": ["All"]}])
        simulation.expect_ready(key)
        shop = {"namespace": "shop", "prefixes": ["shop.", "sales."], "reads": ["public."]}
        simulation.edit(CLUSTER, {"tenants": [shop, ALL_NAMES | {"reads": ["sales."]}]})
        cluster.settle()
        is_its_own = (prefix != "other.") == (namespace == "shop")
        promise = "a namespace may use exactly the names that the cluster's tenants leave to it"
        expected = {
            ("Write", f"{prefix}orders"): is_its_own,
            ("Read", f"{prefix}orders"): is_its_own or prefix == "sales.",
            ("Read", "public.prices"): True,
            ("Write", "public.prices"): namespace != "shop",
            ("Read", "__consumer_offsets"): False,
        }
        for (operation, name), is_expected in expected.items():
            is_allowed = simulation.kafka.allows(key.name, operation, "Topic", name)
            cluster.require(key, is_allowed == is_expected, promise, f"{operation} on {name}: {is_allowed}")
        cluster.require(key, simulation.is_ready(key) == (namespace != "shop"), promise, "* needs allNames")
        topic = Key("Topic", namespace, f"{prefix}of-{key.name}")
        simulation.apply(*topic, {"clusterRef": simulation.manifests[key]["spec"]["clusterRef"], "replicas": 1})
        cluster.settle()
        cluster.require(topic, (topic.name in simulation.kafka.topics) == is_its_own, promise)
        cluster.clean_up(key)
