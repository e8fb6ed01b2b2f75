"""The check that approvers see which records a replay selects, and that the audit log has only HMACs of its filter."""

import json
import re

from sluice.api.objects import parse
from sluice.cli.replay import plan_output

_AUDIT = "sluice-replay-audit"
_HMAC = re.compile(r'"?hmac:[0-9a-f]{16}"?')


def check_shown_filters(simulation, body):
    """Compare the text of ``replay plan`` with the spec. A command isn't run, because it would take simulated time."""
    if body["kind"] != "ReplayJob" or "plan" not in body.get("status", {}):
        return
    spec = body["spec"]
    shown = "\n".join(plan_output.format_plan(parse(body)))
    hidden = [text for text in _list_filter_texts(spec.get("select", {})) if text not in shown]
    claims_all_records = "all records in the range" in shown
    if hidden or claims_all_records == _has_filters(spec):
        simulation.violate("a plan shows which records its replay selects", f"{spec}: {shown}")
    for entry in _list_audited_plans(simulation, body["metadata"]["uid"]):
        select = entry.get("select", {})
        if _has_clear_values(select):
            simulation.violate("the audit log has only HMACs of a filter's values", select)


def _list_audited_plans(simulation, uid):
    logs = [kafka.topics[_AUDIT].partitions[0] for kafka in simulation.kafkas if _AUDIT in kafka.topics]
    entries = (json.loads(record.value) for log in logs for record in log.records() if uid.encode() in record.value)
    return [entry for entry in entries if entry["fact"] == "Planned"]


def _has_clear_values(select):
    values = []
    for match in (select.get("key", {}), *select.get("headers", ())):
        values += [*match.get("exact", ()), *match.get("prefix", ()), *filter(None, [match.get("regex")])]
    has_literal = re.search(r"""["']|\b\d""", _HMAC.sub("", select.get("value", {}).get("cel", "")))
    return bool(has_literal) or not all(map(_HMAC.fullmatch, values))


def _has_filters(spec):
    leaves_out = spec.get("excludeReplayed") or "skipPresent" in spec or spec.get("ordering") == "SkipSuperseded"
    return bool(leaves_out or any(spec.get("select", {}).values()))


def _list_filter_texts(select):
    """The keys, headers and expression of a selection, as a plan has to spell them."""
    texts = []
    for match in (select.get("key", {}), *select.get("headers", ())):
        texts += [*match.get("exact", ()), *match.get("prefix", ()), match.get("regex"), match.get("name")]
    quoted = [json.dumps(text, ensure_ascii=False) for text in texts if text is not None]
    expression = select.get("value", {}).get("cel", "")
    return [text for text in (*quoted, expression) if text.isprintable()]
