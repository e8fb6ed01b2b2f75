"""The value of the rebalance annotation: a token, optionally followed by options.

    now
    2026-03-14 by=traffic exclude=audit,logs-*

The options are part of the value so that a request is a single write, which can't be seen or restored in part.
"""

import re
from collections.abc import Iterable
from dataclasses import dataclass
from enum import StrEnum
from fnmatch import fnmatchcase
from typing import Final

from pydantic import Field

from sluice.api.base import Model
from sluice.api.placement import REBALANCE_ANNOTATION

PREVIEW_ANNOTATION: Final = f"{REBALANCE_ANNOTATION}-preview"
"""Has the operator write the plan for a request into a ConfigMap. Its value has the same format."""

MOST_EXCLUSIONS: Final = 100

_OPTION: Final = re.compile(
    r"[A-Za-z]{2}\s*=|(^|\s)--[A-Za-z]|\b(by[-:\s]+(bytes|traffic)\b|exclude[:\s]|dry[-_\s]?run\b)|^\s*traffic\s*$",
    re.IGNORECASE,
)
"""Text that was meant as an option, even if it is misspelled. Helm's ``now`` ends in ``m=+0.1``, and is a token."""
_PATTERN: Final = re.compile(r"[A-Za-z0-9._*?-]{1,249}")
_EXAMPLE: Final = 'Write a token and then the options, as in "1 by=traffic exclude=audit,logs-*"'


class BalanceBy(StrEnum):
    """The load that a rebalance evens out. ``TRAFFIC`` balances the written bytes in addition to the stored bytes."""

    BYTES = "bytes"
    TRAFFIC = "traffic"


@dataclass(frozen=True)
class RebalanceRequest:
    """The options of a rebalance.

    Attributes:
        exclude: names of topics that are left as they are, in which ``*`` and ``?`` are wildcards.

    Raises:
        ValueError: an exclusion can't match any topic name, or there are too many.
    """

    by: BalanceBy = BalanceBy.BYTES
    exclude: tuple[str, ...] = ()

    def __post_init__(self) -> None:
        if len(self.exclude) > MOST_EXCLUSIONS:
            raise ValueError(
                f"a rebalance accepts at most {MOST_EXCLUSIONS} exclusions. Use patterns such as logs-* to exclude "
                "more topics"
            )
        for pattern in self.exclude:
            if not _PATTERN.fullmatch(pattern):
                raise ValueError(
                    f'the exclusion "{pattern}" is neither a topic name nor a pattern such as logs-*. Use letters, '
                    "digits, dots, underscores, hyphens and the wildcards * and ?"
                )

    @property
    def has_options(self) -> bool:
        """Whether the request differs from a plain token, which is all that releases up to 0.3 understand."""
        return self != RebalanceRequest()

    def annotation_value(self, token: str) -> str:
        """The annotation's value for this request. ``token``: one word that differs from earlier requests."""
        by = [] if self.by is BalanceBy.BYTES else [f"by={self.by}"]
        exclude = [f"exclude={','.join(self.exclude)}"] if self.exclude else []
        return " ".join([token, *by, *exclude])

    def list_flags(self) -> list[str]:
        """The arguments of ``kubectl sluice rebalance`` for this request, without quotes for a shell."""
        by = [] if self.by is BalanceBy.BYTES else ["--by", self.by.value]
        return [*by, *(word for pattern in self.exclude for word in ("--exclude", pattern))]

    def find_excluded(self, topics: Iterable[str]) -> frozenset[str]:
        """The topics that match an exclusion."""
        return frozenset(topic for topic in topics if any(fnmatchcase(topic, pattern) for pattern in self.exclude))

    def find_unmatched(self, topics: Iterable[str]) -> list[str]:
        """The exclusions that match none of the topics, and are therefore probably misspelled."""
        names = list(topics)
        return [pattern for pattern in self.exclude if not any(fnmatchcase(name, pattern) for name in names)]


class RebalanceAdviceStatus(Model):
    """A rebalance that would make the brokers' load more even."""

    by: BalanceBy = Field(description="The value for the `--by` flag of `kubectl sluice rebalance`.")
    exclude: list[str] = Field(
        default_factory=list, description="The exclusions of the last rebalance, which this advice takes into account."
    )
    message: str = Field(description="Describes what is uneven.")


def parse_rebalance_request(value: str) -> RebalanceRequest:
    """Read the options from an annotation's value. A value without anything like an option is a plain token.

    Raises:
        ValueError: the options are malformed. Such a request must not run, because it would move excluded topics.
    """
    if not _OPTION.search(value):
        return RebalanceRequest()
    words = value.split()
    options = words if _OPTION.search(words[0]) else words[1:]
    by: list[str] = []
    exclude: list[str] = []
    for word in options:
        match word.partition("="):
            case "by", "=", load:
                by.append(load)
            case "exclude", "=", patterns:
                exclude += patterns.split(",")
            case _:
                raise ValueError(f'"{word}" is not an option of a rebalance. {_EXAMPLE}')
    if len(by) > 1 or not set(by) <= set(BalanceBy):
        raise ValueError(f"a rebalance accepts either by=bytes or by=traffic, but not by={' by='.join(by)}")
    return RebalanceRequest(BalanceBy(by[0]) if by else BalanceBy.BYTES, tuple(dict.fromkeys(exclude)))
