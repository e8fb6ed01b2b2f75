"""A node's counters, and the page on which it serves them. The operator reads the page with its real parser."""

from collections import Counter, deque
from typing import NamedTuple

CLOSED, FAILED_LOGIN, OVER_LIMIT = "closed connection", "failed login", "connection over the limit"
_SOCKETS = "kafka_server_socket_server_metrics_"
_ERRORS = "kafka_network_requestmetrics_errorspersec_total"
_TOTALS = ("connection_creation", "connection_close", "successful_authentication", "failed_authentication")
_COUNTED = {
    CLOSED: ("connection_creation", "successful_authentication", "connection_close"),
    FAILED_LOGIN: ("connection_creation", "failed_authentication", "connection_close"),
    OVER_LIMIT: (),
}
"""The totals that count each kind of connection. All three kinds are accepted first."""
_ACCEPTED = "connection_accept"
_PROCESSORS = 3
_RATE_SECONDS = 45
"""Kafka's rates cover the last 30 to 60 seconds."""


class Sign(NamedTuple):
    """Events that a broker counts. ``kind`` is a kind of connection, or the error code in responses to ``request``."""

    kind: str
    per_second: float
    request: str = ""
    listener: str = "TLS"


class NodeCounters:
    """The counters of one run of a node's process."""

    def __init__(self, started):
        self.started = self._loaded_until = started
        self._idle = self._collecting = 0.0
        self._sockets, self._errors = Counter(), Counter()
        self._periods = deque(maxlen=2 * _RATE_SECONDS)
        """The length of each recent period, and the connections in each of its seconds. The latest is the first."""

    def count_load(self, load, now):
        seconds, self._loaded_until = now - self._loaded_until, now
        self._idle += seconds * (1 - load.busy)
        self._collecting += seconds * load.collecting

    def count_signs(self, signs, seconds):
        rates = Counter()
        for sign in signs:
            if sign.request:
                self._errors[sign.request, sign.kind] += sign.per_second * seconds
                continue
            for name in (_ACCEPTED, *_COUNTED[sign.kind]):
                rates[name, sign.listener] += sign.per_second
                self._sockets[name, sign.listener] += sign.per_second * seconds
        self._periods.appendleft((seconds, rates))

    def write_page(self, listeners):
        """The series of an error code appears with its first occurrence, and a listener has series while it exists."""
        lines = [
            f"process_start_time_seconds {self.started}",
            f"kafka_server_kafkarequesthandlerpool_requesthandleravgidlepercent_total {self._idle * 1e9}",
            f'jvm_gc_collection_seconds_sum{{gc="G1 Young Generation"}} {self._collecting}',
            "kafka_log_logmanager_offlinelogdirectorycount 0.0",
            f"# TYPE {_ERRORS} counter",
        ]
        for (request, error), count in self._errors.items():
            if count >= 1:
                lines.append(f'{_ERRORS}{{error="{error}",request="{request}"}} {count // 1}')
        rates = self._measure_rates()
        lines += [f'{_SOCKETS}{_ACCEPTED}_rate{{listener="{one}"}} {rates[_ACCEPTED, one]}' for one in listeners]
        for name in _TOTALS:
            for listener in listeners:
                lines += self._write_by_processor(name, listener, rates[name, listener])
        return "\n".join(lines) + "\n"

    def _measure_rates(self):
        averages, left = Counter(), _RATE_SECONDS
        for seconds, rates in self._periods:
            for series, rate in rates.items():
                averages[series] += rate * min(seconds, left) / _RATE_SECONDS
            if (left := left - seconds) <= 0:
                break
        return averages

    def _write_by_processor(self, name, listener, rate):
        """Network processors take connections in turn. One stands for all while they have had none, to save time."""
        count = int(self._sockets[name, listener])
        processors = _PROCESSORS if count else 1
        for processor in range(processors):
            labels = f'{{listener="{listener}",networkProcessor="{processor}"}}'
            yield f"{_SOCKETS}{name}{labels} {len(range(processor, count, processors))}.0"
            yield f"{_SOCKETS}{name}_rate{labels} {rate / processors}"
