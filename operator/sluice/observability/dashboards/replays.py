"""The Grafana dashboard for replays: which are waiting and why, and the progress and speed of the others."""

from typing import Final

from sluice.observability.dashboards.grafana import Dashboard, Panel, PanelQuery, Variable, Visualization
from sluice.observability.dashboards.shared import ALL_ALERTS, NONE_IS_GOOD, not_ready_panel

_NAMESPACES: Final = "$replay_namespace"
_OF: Final = f'namespace=~"{_NAMESPACES}"'
_GLASS: Final = f"sluice_replay_glass_broken_total{{{_OF}}}"
# A series comes with its first count, which increase() wouldn't see.
_BROKEN_GLASSES: Final = (
    f"sum(max_over_time({_GLASS}[$__range]) - ({_GLASS} offset $__range or 0 * max_over_time({_GLASS}[$__range])))"
    " or vector(0)"
)
_LEGEND: Final = "{{namespace}}/{{name}}"


def _rate(metric: str) -> str:
    return f"sum by (namespace, name) (rate(sluice_replay_{metric}{{{_OF}}}[$__rate_interval]))"


def _lines(title: str, description: str, query: str, unit: str, none: str = "No replay is running") -> Panel:
    return Panel(title=title, description=description, queries=(PanelQuery(query, _LEGEND),), unit=unit, none=none)


DASHBOARD: Final = Dashboard(
    "sluice-replays",
    "Sluice / Replays",
    "Which replays are waiting and why, and the progress of running replays.",
    (
        Variable(
            "replay_namespace",
            "Namespace",
            'label_values(sluice_object_ready{kind="ReplayJob"}, namespace)',
            every=True,
        ),
    ),
    (
        (
            "Status of replays",
            (
                not_ready_panel("Replays that haven't completed", f'kind="ReplayJob",{_OF}'),
                Panel(
                    title="Progress",
                    description="The share of its range that each replay has processed.",
                    queries=(
                        PanelQuery(
                            f"max by (namespace, name) (sluice_replay_offsets_done{{{_OF}}})"
                            f" / (max by (namespace, name) (sluice_replay_offsets{{{_OF}}}) > 0)",
                            _LEGEND,
                        ),
                    ),
                    show=Visualization.BARS,
                    unit="percentunit",
                    none="No replay has a plan",
                    width=10,
                    height=7,
                ),
                Panel(
                    title="Started without approval",
                    description="Replays, erasures and restores that started without their required approvals in the "
                    "selected time range.",
                    queries=(PanelQuery(_BROKEN_GLASSES),),
                    show=Visualization.NUMBER,
                    colors=NONE_IS_GOOD,
                    width=6,
                    height=7,
                ),
                ALL_ALERTS,
            ),
        ),
        (
            "Copying",
            (
                _lines("Records", "Records per second that each replay writes.", _rate("records"), "cps"),
                _lines("Bytes", "Bytes of record batches per second that each replay writes.", _rate("bytes"), "Bps"),
                _lines(
                    "Time remaining",
                    "Estimated from the speed of the last ten minutes.",
                    f"(max by (namespace, name) (sluice_replay_offsets{{{_OF}}}"
                    f" - sluice_replay_offsets_done{{{_OF}}}) > 0)"
                    f" / (sum by (namespace, name) (rate(sluice_replay_offsets_done{{{_OF}}}[10m])) > 0)",
                    "s",
                ),
            ),
        ),
        (
            "Rewinding",
            (
                _lines(
                    "Positions moved",
                    "The number of committed offsets that each Rewind moved. It returns to 0 when the Rewind is "
                    "undone.",
                    f"max by (namespace, name) (sluice_replay_positions_moved{{{_OF}}})",
                    "short",
                    "No group was rewound",
                ),
            ),
        ),
    ),
)
