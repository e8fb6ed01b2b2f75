"""Dashboards as Grafana reads them: typed panels in, its JSON out.

Only what the dashboards here use is known. It is Grafana's classic model, which every version since 10 takes.
"""

import json
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from enum import StrEnum
from typing import Any, Final

SCHEMA_VERSION: Final = 39
"""That of Grafana 10.4 and 11; newer ones bring it up to date when they load it."""
WIDTH: Final = 24
"""Columns of a dashboard."""
SOURCE: Final = {"type": "prometheus", "uid": "${datasource}"}

Json = dict[str, Any]


class Visualization(StrEnum):
    """Visualization of a panel, by Grafana's names."""

    LINES = "timeseries"
    NUMBER = "stat"
    BARS = "bargauge"
    TABLE = "table"


@dataclass(frozen=True)
class PanelQuery:
    """A PromQL query of a Grafana panel, and the legend of its series."""

    expr: str
    legend: str = ""


@dataclass(frozen=True, kw_only=True)
class Panel:
    """A Grafana panel: its title, description, queries and visualization."""

    title: str
    description: str
    queries: tuple[PanelQuery, ...]
    show: Visualization = Visualization.LINES
    unit: str = "short"
    colors: tuple[tuple[float | None, str], ...] = ((None, "green"),)
    """Thresholds with their colours; the first colour is for values below all thresholds."""
    by_name: bool = False
    """Whether a stat panel shows the series' name instead of its value."""
    none: str = ""
    """Text that is shown if there is no series."""
    link: str = ""
    """Address that its cells lead to."""
    width: int = 8
    height: int = 8


@dataclass(frozen=True)
class Variable:
    """A variable that readers choose above the panels: one of a label's values, or ``every`` value."""

    name: str
    label: str
    query: str
    every: bool = False


@dataclass(frozen=True)
class Dashboard:
    """A Grafana dashboard: its variables, and titled rows of panels."""

    uid: str
    title: str
    description: str
    variables: tuple[Variable, ...]
    rows: tuple[tuple[str, tuple[Panel, ...]], ...]


TAG: Final = "sluice"


def dashboard_json(dashboard: Dashboard) -> str:
    """Serialize a dashboard as the JSON file that Grafana reads."""
    return json.dumps(dashboard_model(dashboard), indent=1, ensure_ascii=False) + "\n"


def dashboard_model(dashboard: Dashboard) -> Json:
    """The dashboard as Grafana's classic model."""
    return {
        "uid": dashboard.uid,
        "title": dashboard.title,
        "description": dashboard.description,
        "tags": [TAG],
        "schemaVersion": SCHEMA_VERSION,
        "editable": False,
        "graphTooltip": 1,
        "time": {"from": "now-3h", "to": "now"},
        "refresh": "30s",
        "annotations": {"list": []},
        "links": [_link("Sluice", type="dashboards", tags=[TAG], includeVars=True, keepTime=True)],
        "templating": {"list": [_SOURCE_VARIABLE, *map(_variable, dashboard.variables)]},
        "panels": list(_panels(dashboard.rows)),
    }


_SOURCE_VARIABLE: Final[Json] = {
    "name": "datasource",
    "label": "Data source",
    "type": "datasource",
    "query": "prometheus",
}


def _variable(variable: Variable) -> Json:
    definition: Json = {
        "name": variable.name,
        "label": variable.label,
        "type": "query",
        "datasource": SOURCE,
        "query": variable.query,
        "refresh": 2,  # with the time range: what is gone can be looked at in the past
        "sort": 1,
    }
    if variable.every:
        chosen = {"text": ["All"], "value": ["$__all"]}
        definition |= {"multi": True, "includeAll": True, "allValue": ".*", "current": chosen}
    return definition


def _panels(rows: Sequence[tuple[str, tuple[Panel, ...]]]) -> Iterator[Json]:
    """Lay out each row's panels left to right, wrapping at the dashboard's width."""
    number = top = 0
    for title, panels in rows:
        number += 1
        place = {"h": 1, "w": WIDTH, "x": 0, "y": top}
        yield {"id": number, "type": "row", "title": title, "collapsed": False, "gridPos": place, "panels": []}
        top += 1
        left = tallest = 0
        for panel in panels:
            if left + panel.width > WIDTH:
                top = top + tallest
                left = 0
                tallest = 0
            number += 1
            place = {"h": panel.height, "w": panel.width, "x": left, "y": top}
            yield {"id": number, "gridPos": place, **_panel(panel)}
            left = left + panel.width
            tallest = max(tallest, panel.height)
        top += tallest


def _panel(panel: Panel) -> Json:
    steps = [{"value": value, "color": color} for value, color in panel.colors]
    defaults: Json = {"unit": panel.unit, "min": 0, "thresholds": {"mode": "absolute", "steps": steps}}
    if panel.show is not Visualization.LINES:
        defaults["color"] = {"mode": "thresholds"}
    if panel.none:
        defaults["noValue"] = panel.none
    if panel.link:
        defaults["links"] = [_link("What to do", url=panel.link, targetBlank=True)]
    panel_options = dict(_OPTIONS[panel.show])
    if panel.by_name:
        panel_options["textMode"] = "name"
    definition: Json = {
        "type": str(panel.show),
        "title": panel.title,
        "description": panel.description,
        "datasource": SOURCE,
        "targets": [_target(chr(ord("A") + at), query, panel.show) for at, query in enumerate(panel.queries)],
        "fieldConfig": {"defaults": defaults, "overrides": []},
        "options": panel_options,
    }
    if panel.show is Visualization.TABLE:
        # A table shows the labels, and the value only if the query has a legend to name its column.
        value_title = panel.queries[0].legend
        hidden = {"Time": True} if value_title else {"Time": True, "Value": True}
        options = {
            "excludeByName": hidden,
            "indexByName": {},
            "renameByName": {"Value": value_title} if value_title else {},
        }
        definition["transformations"] = [{"id": "organize", "options": options}]
    return definition


def _target(ref: str, query: PanelQuery, show: Visualization) -> Json:
    now = show in (Visualization.TABLE, Visualization.BARS)
    return {
        "refId": ref,
        "datasource": SOURCE,
        "editorMode": "code",
        "expr": query.expr,
        "legendFormat": query.legend or "__auto",
        "format": "table" if show is Visualization.TABLE else "time_series",
        "instant": now,
        "range": not now,
    }


def _link(title: str, **more: Any) -> Json:
    plain = {"type": "link", "icon": "external link", "tooltip": "", "tags": [], "asDropdown": False}
    return {"title": title, **plain, "targetBlank": False, "includeVars": False, "keepTime": False, **more}


_REDUCED: Final = {"values": False, "calcs": ["lastNotNull"], "fields": ""}
_OPTIONS: Final[dict[Visualization, Json]] = {
    Visualization.LINES: {
        "legend": {"showLegend": True, "displayMode": "list", "placement": "bottom", "calcs": []},
        "tooltip": {"mode": "multi", "sort": "desc"},
    },
    Visualization.NUMBER: {
        "reduceOptions": _REDUCED,
        "colorMode": "background",
        "graphMode": "none",
        "justifyMode": "auto",
        "textMode": "auto",
        "orientation": "auto",
        "wideLayout": True,
        "showPercentChange": False,
        "percentChangeColorMode": "standard",
    },
    Visualization.BARS: {
        "reduceOptions": _REDUCED,
        "displayMode": "basic",
        "valueMode": "color",
        "namePlacement": "left",
        "orientation": "horizontal",
        "showUnfilled": True,
        "sizing": "auto",
        "minVizWidth": 8,
        "minVizHeight": 16,
        "maxVizHeight": 32,
        "legend": {"showLegend": False, "displayMode": "list", "placement": "bottom", "calcs": []},
    },
    Visualization.TABLE: {"frameIndex": 0, "showHeader": True, "cellHeight": "sm"},
}
