"""Mistakes in an Archive's spec that its CRD can't find. Admission refuses them, and the reconciler reports them."""

from collections.abc import Iterator
from datetime import UTC, datetime

from cronsim import CronSim, CronSimError

from sluice.api.archive import ArchiveSpec
from sluice.api.kubernetes import LabelSelector
from sluice.plan.archive.topic_selection import SELECTOR_OPERATORS


def list_archive_mistakes(spec: ArchiveSpec, namespace: str) -> Iterator[str]:
    """Each mistake with its remedy."""
    if (other := spec.cluster_ref.namespace) not in (None, namespace):
        yield (
            "an Archive must be in the same namespace as its cluster, because it can read all topics. Create it in"
            f" namespace {other}"
        )
    if spec.topics.selector:
        yield from _list_selector_mistakes(spec.topics.selector)
    if spec.verify is not None:
        try:
            if find_next_time(spec.verify.schedule, datetime(2000, 1, 1, tzinfo=UTC)) is None:
                yield f"spec.verify.schedule {spec.verify.schedule} never occurs: correct the day or the month"
        except CronSimError as error:
            yield f"spec.verify.schedule {spec.verify.schedule}: {str(error).lower()}"


def _list_selector_mistakes(selector: LabelSelector) -> Iterator[str]:
    for rule in selector.match_expressions:
        where = f"spec.topics.selector, label {rule.key}"
        if rule.operator not in SELECTOR_OPERATORS:
            yield f"{where}: operator {rule.operator} is unknown. Set one of {', '.join(SELECTOR_OPERATORS)}"
        elif bool(rule.values) != (rule.operator in ("In", "NotIn")):
            yield f"{where}: operator {rule.operator} {'takes no' if rule.values else 'needs'} values"


def find_next_time(schedule: str, after: datetime) -> datetime | None:
    """The next time of a cron schedule in UTC."""
    return next(CronSim(schedule, after.astimezone(UTC)), None)
