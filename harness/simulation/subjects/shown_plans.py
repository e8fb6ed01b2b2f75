"""The check that the plan which people read before they approve a replay shows which records it selects."""

import json

from sluice.api.objects import parse
from sluice.cli.replay import plan_output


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
