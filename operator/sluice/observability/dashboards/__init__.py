"""The Grafana dashboards, which ``python -m sluice.api.generate`` writes into the chart as files."""

from pathlib import Path
from typing import Final

from sluice.observability.dashboards import cluster, grafana, replays, topics

DASHBOARDS: Final = (cluster.DASHBOARD, topics.DASHBOARD, replays.DASHBOARD)
_FOLDER: Final = Path("helm/sluice/dashboards")


def files() -> dict[Path, str]:
    """The JSON of each Grafana dashboard, by its path in the repository."""
    return {_FOLDER / f"{dashboard.uid}.json": grafana.dashboard_json(dashboard) for dashboard in DASHBOARDS}
