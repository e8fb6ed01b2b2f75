"""Queries of the chart's dashboards, as Grafana would ask them."""

import json
import re
from typing import Any

from harness.chart.helm import CHART


def queries(namespace: str, cluster: str, span: str) -> dict[str, str]:
    """The query of every panel and variable by its title, for a reader who has chosen this cluster and time range."""
    chosen = dict.fromkeys(("group", "topic", "replay_namespace"), ".*")
    chosen |= {"kafka_namespace": namespace, "cluster": cluster, "__rate_interval": span, "__range": span}
    found = {}
    for file in sorted((CHART / "dashboards").glob("*.json")):
        model: dict[str, Any] = json.loads(file.read_text(encoding="utf-8"))
        asked = [
            (f"{panel['title']} ({target['refId']})", target["expr"])
            for panel in model["panels"]
            for target in panel.get("targets", ())
        ]
        for variable in model["templating"]["list"]:
            if variable["type"] == "query":
                series, label = re.fullmatch(r"label_values\((.+), (\w+)\)", variable["query"]).groups()
                asked.append((variable["name"], f'{series[:-1]},{label}!=""}}'))
        assert len(dict(asked)) == len(asked), f"two queries of {file.name} have one title"
        for title, query in asked:
            found[f"{file.stem}: {title}"] = re.sub(r"\$(\w+)", lambda name: chosen[name[1]], query)
    return found
