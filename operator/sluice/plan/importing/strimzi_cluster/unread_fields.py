"""Advice on the fields of a Kafka object and its node pools that the conversion hasn't read."""

import re
from typing import Final

from sluice.plan.importing.strimzi_cluster.report import NOT_NEEDED, FieldOutcome, FieldReport
from sluice.plan.importing.strimzi_fields import StrimziFields
from sluice.plan.importing.strimzi_objects import SET_BY_KUBERNETES

_STOPS: Final = FieldOutcome.STOPS_CLIENTS
_MISSING: Final = FieldOutcome.MISSING
_HARMLESS: Final = FieldOutcome.HARMLESS
_LISTENER: Final = r"spec\.kafka\.listeners\..*\."

_ADVICE: Final = (
    (rf"status|metadata\.({'|'.join(SET_BY_KUBERNETES)})", _HARMLESS, NOT_NEEDED),
    (r"spec\.entityOperator\..*", _HARMLESS, "Sluice's operator manages Topics and Users itself"),
    (r"spec\.kafka\.(metadataVersion|brokerRackInitImage)|.*\.storage\..*(id|kraftMetadata)", _HARMLESS, NOT_NEEDED),
    (r"spec\.kafka\.(replicas|storage|resources|jvmOptions)", _HARMLESS, "the node pools have their own settings"),
    (r"spec\.zookeeper", _HARMLESS, "the node pools include controllers"),
    (
        _LISTENER + "nodePort",
        _STOPS,
        "Strimzi's Services still have these ports, so the new listener gets others. After you have stopped the"
        " clients and deleted those Services, set the listener's nodePorts",
    ),
    (
        _LISTENER + "(loadBalancerIP|externalIPs|host|hostTemplate|advertisedHost|advertisedHostTemplate)",
        _STOPS,
        "these addresses lead to the old brokers. After you have stopped the clients, give the addresses to the new"
        " brokers with the listener's annotations, advertisedHost or tlsRoute. There, {nodeId} is a new broker's id",
    ),
    (
        _LISTENER + "(advertisedPort|advertisedPortTemplate)",
        _STOPS,
        "Sluice's brokers advertise the port of their Service. If that is another port, allow clients to reach it",
    ),
    (
        _LISTENER + "alternativeNames",
        _STOPS,
        "the brokers' certificates don't include these names. List a Service's name in bootstrapServices, and other"
        " names in additionalNames of the listener's own certificate",
    ),
    (
        _LISTENER + "(maxConnections|maxConnectionCreationRate)",
        _MISSING,
        "Sluice has no limits for one listener. Set max.connections or max.connection.creation.rate in config",
    ),
    (
        _LISTENER + "useServiceDnsDomain",
        _MISSING,
        "Sluice's brokers advertise names that end with .svc. Check that clients can resolve such names",
    ),
    (
        r".*\.(metricsConfig|jmxOptions)|spec\.jmxTrans",
        _MISSING,
        "every node serves Prometheus metrics on port 9404, with the names of Strimzi's metrics reporter, which differ"
        " from those of the JMX exporter. Check your dashboards and alerts",
    ),
    (
        r"spec\.kafkaExporter",
        _MISSING,
        "to get metrics on a group's lag, create a ConsumerGroup. Adapt your dashboards and alerts to Sluice's names",
    ),
    (r"spec\.cruiseControl", _MISSING, "Sluice moves replicas itself. See spec.rebalance and kubectl sluice rebalance"),
    (
        r"spec\.(clusterCa|clientsCa)",
        _MISSING,
        "Sluice doesn't renew Strimzi's CAs. For its own CAs, set keys.caLifetime and keys.clientsCaLifetime",
    ),
    (
        r"spec\.maintenanceTimeWindows",
        _MISSING,
        "Sluice renews the brokers' certificates without a restart. To restrict renewals to certain times, set"
        " maintenanceWindows and keys.inMaintenanceWindows",
    ),
    (
        r".*\.(livenessProbe|readinessProbe)",
        _HARMLESS,
        "Sluice sets its own probes. If nodes need long to start, set the pool's startupTimeoutSeconds",
    ),
    (r"spec\.\w+\.image", _MISSING, "Sluice needs its own broker image. To add plugins, build on it and set image"),
    (r"spec\.kafka\.tieredStorage", _MISSING, "all records are stored on the brokers' volumes: check storage.size"),
    (
        r"spec\.kafka\.quotas\.controllerMutationRate",
        _MISSING,
        "Sluice has no such quota. To restrict who creates or deletes topics, use the Users' acls",
    ),
    (r"spec\.kafka\.quotas.*", _MISSING, "set quotas on each User. Against full disks, set storage.growTo"),
    (r"spec\.kafka\.rack\..*", _MISSING, "to assign racks, set zones or rack on each node pool"),
    (r".*\.logging(\..*)?", _MISSING, "set the levels of Kafka's loggers in logging.levels"),
    (r".*\.jvmOptions\..*", _MISSING, "add the Java options that you need to the pool's jvm.options"),
    (r".*\.storage\..*", _MISSING, "all nodes of a pool have the same storage. Use a pool for each storage class"),
    (r".*\.podDisruptionBudget", _MISSING, "Sluice manages the PodDisruptionBudgets itself"),
    (r".*\.template\.serviceAccount", _MISSING, "create a ServiceAccount, and set template.serviceAccountName"),
    (
        r".*\.template\..*",
        _MISSING,
        "no equivalent in Sluice, or replaced by the templates of all pools. If you need the setting, add it to the"
        " pods or Services with a mutating admission policy",
    ),
    (
        _LISTENER + r"configuration\..*",
        _MISSING,
        "no equivalent in Sluice. If the listener's Services need the setting, use the listener's annotations or a"
        " mutating admission policy",
    ),
)
"""Patterns of paths, with the consequence and the advice. The first pattern that matches counts."""
_UNKNOWN: Final = "Sluice doesn't know this field. Check its spelling and indentation, and whether you still need it"


def report_unread_fields(root: StrimziFields, report: FieldReport) -> None:
    """Report every field of an object that has a value, and that the conversion hasn't read."""
    for fields, name in list(root.list_unread()):
        outcome, advice = _find_advice(fields.locate(name))
        report.add(outcome, fields, name, advice)


def _find_advice(path: str) -> tuple[FieldOutcome, str]:
    for pattern, outcome, advice in _ADVICE:
        if re.fullmatch(pattern, path):
            return outcome, advice
    return _MISSING, _UNKNOWN
