"""A replay's plan for the page: the description that ``replay plan`` prints, with its warnings and its estimate."""

from collections.abc import Iterable, Iterator
from typing import Any

from sluice.api.objects import ReplayJob, cluster_key
from sluice.api.replay_spec import Mode
from sluice.cli.replay.plan_output import estimate_lines, read_plan_warnings
from sluice.plan.replay.description.replay import describe_replay
from sluice.plan.replay.expression_report import selects_unevaluated
from sluice.plan.replay.rewind.descriptions import describe_skips
from sluice.plan.warnings.warning_codes import ReplayWarning, WarningCode, sort_by_weight


def view_plan(job: ReplayJob) -> dict[str, Any]:
    """The plan of a replay, or its request while it has no plan."""
    description = describe_replay(job)
    return {
        "planHash": job.status.plan_hash,
        "facts": [
            {"label": fact.label, "text": fact.text, "isBackground": fact.is_background} for fact in description.facts
        ],
        "table": {"headings": description.table.headings, "rows": description.table.rows},
        "lines": _describe_estimate(job),
        "warnings": view_warnings(_list_warnings(job)),
        "skips": describe_skips(job.status.rewind) if job.status.rewind else "",
        "rewindsAllTopics": job.spec.mode is Mode.REWIND and not job.spec.rewind.topics,
        "source": _locate_source(job),
        **job.status.model_dump(mode="json", by_alias=True, include={"plan", "rewind", "estimate"}),
    }


def _describe_estimate(job: ReplayJob) -> list[str]:
    if job.status.estimate is None:
        return []
    without_failure = job.status.estimate.model_copy(update={"problem": None})  # which is shown as a warning
    return list(estimate_lines(without_failure, included=selects_unevaluated(job.spec)))


def view_warnings(warnings: Iterable[ReplayWarning]) -> list[dict[str, str]]:
    """Warnings with their weights, the heaviest first."""
    return [{"weight": warning.code.weight.name.lower(), "text": warning.text} for warning in sort_by_weight(warnings)]


def _list_warnings(job: ReplayJob) -> Iterator[ReplayWarning]:
    if job.unknown:
        fields = ", ".join(f"spec.{name}" for name in job.unknown)
        yield ReplayWarning(WarningCode.UNCLASSIFIED, f"this version doesn't know {fields}: upgrade the command")
    if job.status.estimate is not None and job.status.estimate.problem:
        yield ReplayWarning(WarningCode.UNCLASSIFIED, f"the replay would fail: {job.status.estimate.problem}")
    yield from read_plan_warnings(job)


def _locate_source(job: ReplayJob) -> dict[str, str | None] | None:
    """The cluster with the records that the plan refers to, and their topic if there is only one.

    None for an archive, whose offsets may be those of a topic or a cluster that no longer exists.
    """
    is_rewind = job.spec.mode is Mode.REWIND
    if not is_rewind and job.spec.archive is not None:
        return None
    cluster = cluster_key(job.spec.cluster_ref, job.namespace)
    topics = [] if is_rewind else job.spec.sources
    return {"cluster": f"{cluster.namespace}/{cluster.name}", "topic": topics[0] if len(topics) == 1 else None}
