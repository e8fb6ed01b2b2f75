"""What a node counts of itself, read from the page that it serves."""

import pytest

from sluice.observability.http_pages import FetchError
from sluice.observability.node_metrics import parse_node_metrics
from sluice.plan.cluster.upgrade.client_counters import ClientCounters, ClientFailure, FailureKind

PAGE = """\
# TYPE process_start_time_seconds gauge
process_start_time_seconds 1.7E9
# TYPE kafka_server_kafkarequesthandlerpool_requesthandleravgidlepercent_total counter
kafka_server_kafkarequesthandlerpool_requesthandleravgidlepercent_total 5.0E10
# TYPE jvm_gc_collection_seconds summary
jvm_gc_collection_seconds_count{gc="ZGC Minor Cycles"} 4
jvm_gc_collection_seconds_sum{gc="ZGC Minor Cycles"} 30.0
jvm_gc_collection_seconds_count{gc="ZGC Minor Pauses"} 12
jvm_gc_collection_seconds_sum{gc="ZGC Minor Pauses"} 0.5
jvm_gc_collection_seconds_sum{gc="ZGC Major Pauses"} 0.25
"""
OFFLINE = """\
# TYPE kafka_log_logmanager_offlinelogdirectorycount gauge
kafka_log_logmanager_offlinelogdirectorycount 1.0
"""
CLIENTS = """\
# TYPE kafka_network_requestmetrics_errorspersec_total counter
kafka_network_requestmetrics_errorspersec_total{error="NONE",request="Produce"} 900.0
kafka_network_requestmetrics_errorspersec_total{error="MEMBER_ID_REQUIRED",request="JoinGroup"} 2.0
kafka_network_requestmetrics_errorspersec_total{error="MESSAGE_TOO_LARGE",request="Produce"} 1.0
# TYPE kafka_server_socket_server_metrics_connection_accept_rate gauge
kafka_server_socket_server_metrics_connection_accept_rate{listener="PASSWORD"} 0.5
kafka_server_socket_server_metrics_connection_accept_rate{listener="TLS"} NaN
# TYPE kafka_server_socket_server_metrics_connection_close gauge
kafka_server_socket_server_metrics_connection_close{listener="CONTROLLER",networkProcessor="0"} 7.0
kafka_server_socket_server_metrics_connection_close{listener="PASSWORD",networkProcessor="10"} 1.0
kafka_server_socket_server_metrics_connection_close{listener="PASSWORD",networkProcessor="9"} 2.0
kafka_server_socket_server_metrics_connection_close{listener="REPLICATION",networkProcessor="0"} 16.0
# TYPE kafka_server_socket_server_metrics_connection_creation gauge
kafka_server_socket_server_metrics_connection_creation{listener="PASSWORD",networkProcessor="9"} 5.0
# TYPE kafka_server_socket_server_metrics_failed_authentication gauge
kafka_server_socket_server_metrics_failed_authentication{listener="PASSWORD",networkProcessor="9"} 2.0
"""


def test_a_broker_counts_the_failures_of_clients_by_listener_without_those_of_nodes_and_elections() -> None:
    failures = {
        ClientFailure(FailureKind.ERROR, "Produce", "MESSAGE_TOO_LARGE"): 1,
        ClientFailure(FailureKind.CLOSED, "password"): 3,
        ClientFailure(FailureKind.LOGIN, "password"): 2,
    }
    found = parse_node_metrics(PAGE + OFFLINE + CLIENTS, broker=True, at=7)
    assert found.clients == ClientCounters(failures, {"password": 5}, {"password": 0.5})


def test_a_page_without_counters_of_connections_is_not_taken_for_a_broker_without_failures() -> None:
    assert parse_node_metrics(PAGE + OFFLINE, broker=True, at=7).clients is None


def test_a_node_counts_pauses_of_all_collectors_and_not_what_runs_beside_the_program() -> None:
    found = parse_node_metrics(PAGE, broker=False, at=7)
    assert (found.at, found.started, found.idle, found.collecting, found.offline) == (7, 1.7e9, 50, 0.75, 0)


@pytest.mark.parametrize("lacking", ["process_start", "kafka_server", "jvm_gc"])
def test_a_node_that_lacks_a_metric_has_no_reading(lacking: str) -> None:
    page = "".join(line for line in PAGE.splitlines(keepends=True) if lacking not in line)
    with pytest.raises(FetchError, match=f"don't include {lacking}"):
        parse_node_metrics(page, broker=False, at=7)


def test_a_broker_that_does_not_say_how_its_log_directories_are_has_no_reading() -> None:
    assert parse_node_metrics(PAGE + OFFLINE, broker=True, at=7).offline == 1
    with pytest.raises(FetchError, match="its metrics don't include kafka_log_logmanager_offlinelogdirectorycount"):
        parse_node_metrics(PAGE, broker=True, at=7)
