"""The verdict that each analysis of upgraded nodes returns."""

from collections.abc import Sequence
from dataclasses import dataclass
from enum import Enum


class AnalysisResult(Enum):
    """The result of an analysis, the gravest first."""

    FAILED = "failed"
    UNSETTLED = "unsettled"
    """Beyond a limit, but it may recover soon."""
    UNKNOWN = "unknown"
    """Too little has been measured to tell."""
    PASSED = "passed"


@dataclass(frozen=True)
class AnalysisVerdict:
    """The result of analysing upgraded nodes, with its reasons."""

    result: AnalysisResult
    why: Sequence[str] = ()

    def list_evidence(self, *, overdue: bool) -> list[str]:
        """The reasons for a rollback, if any. ``overdue``: the time in which the nodes had to recover is over."""
        has_failed = self.result is AnalysisResult.FAILED or (self.result is AnalysisResult.UNSETTLED and overdue)
        return list(self.why) if has_failed else []


def gravest_verdict(*verdicts: AnalysisVerdict) -> AnalysisVerdict:
    """The worst result among the verdicts, with the reasons of all verdicts that have this result."""
    order = list(AnalysisResult)
    worst = min((verdict.result for verdict in verdicts), key=order.index)
    return AnalysisVerdict(worst, [why for verdict in verdicts if verdict.result is worst for why in verdict.why])
