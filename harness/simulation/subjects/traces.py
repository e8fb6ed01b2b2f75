"""Turns tracing on in every second history, and checks the spans, which a list collects without delay."""

import json
import re
from dataclasses import asdict
from unittest.mock import patch

from harness.simulation.processes import CURRENT
from harness.simulation.subject import Subject
from sluice.journal import audit
from sluice.observability import tracing

VARIABLES = {"OTEL_EXPORTER_OTLP_ENDPOINT": "http://collector.example:4318"}
_NAME = re.compile(r"[\w./-]*|(Kubernetes|Kafka|schema registry)( \w+){1,2}")
"""A name of an object, a request or an error. Messages and values in JSON aren't of this form."""
_SHORTEST_TELLTALE = 6


class Traces(Subject):
    """``spans`` has all that was sent. Switching tracing is no act, so that seeds draw the same without it."""

    name = "traces"

    def prepare(self):
        simulation = self.simulation
        self.spans, self._checked = [], 0
        self._roots, self._shown = {}, {}
        simulation.keep(patch.object(tracing, "open_span_sender", lambda variables, _: self if variables else None))
        simulation.kubernetes.watch(self._note_status, {"ReplayJob"})
        simulation.operator_settings["trace_variables"] = {} if simulation.seed % 2 else VARIABLES

    def switch(self, *, on):
        """Upgrade the chart with other values."""
        self.simulation.operator_settings["trace_variables"] = VARIABLES if on else {}
        self.simulation.start_operator()

    def send(self, span):
        if (process := CURRENT.get()) is None or process.alive:
            self.spans.append(span)

    def close(self, seconds=None):
        """Nothing is queued."""

    def _note_status(self, _, body):
        if trace_id := (body.get("status") or {}).get("traceId"):
            self._shown.setdefault(body["metadata"]["uid"], set()).add(trace_id)

    def check(self):
        violate = self.simulation.violate
        for span in self.spans[self._checked :]:
            texts = [one for value in span.attributes.values() for one in (value if type(value) is list else [value])]
            if not all(_NAME.fullmatch(str(text)) for text in [*texts, span.error or ""]):
                violate("a span has names and numbers, and no other text", span)
            if span.is_root and self._roots.setdefault(span.attributes["sluice.replay.uid"], span) != span:
                violate("a replay has one root, whichever operator sends it", span)
        self._checked = len(self.spans)

    def check_calm(self):
        violate = self.simulation.violate
        self.check()
        topics = self.simulation.kafka.topics
        log = topics[audit.TOPIC].partitions[0].records() if audit.TOPIC in topics else ()
        for entry in (json.loads(record.value) for record in log):
            if "traceId" in entry:
                self._shown.setdefault(entry["uid"], set()).add(entry["traceId"])
        for uid, ids in self._shown.items():
            if len(ids) > 1 or (uid in self._roots and ids != {self._roots[uid].trace.trace_id}):
                violate("a replay has one trace id, in its status, its audit entries and its spans", ids)
        rooted = {root.trace for root in self._roots.values()}
        for span in self.spans:
            if span.trace is not None and span.trace not in rooted:
                violate("each span of a replay has its root", span)
        sent = json.dumps([asdict(span) for span in self.spans]).encode()
        for name, topic in topics.items():
            if name.startswith(("sluice-", "__")):
                continue
            for partition in topic.partitions:
                for part in (part for record in partition.records() for part in (record.key, record.value)):
                    if part and len(part) >= _SHORTEST_TELLTALE and not part.isdigit() and part in sent:
                        violate("no span has a record's key or value", part)
