"""The report on brokers that haven't loaded their new certificates."""

import math
from datetime import datetime, timedelta
from typing import Final

from sluice.api.reasons import Reason
from sluice.engine.cluster.keys.broker_certificate_secrets import BrokerSecret, ListenerFiles
from sluice.engine.cluster.step_values import KeysView
from sluice.manifests import labels, names
from sluice.plan.problem import Problem
from sluice.plan.text import name_items

_SOON: Final = 1.0
_LATER: Final = 10.0
_USUAL: Final = timedelta(seconds=30)
"""Time in which a broker usually has its files."""
_OVERDUE: Final = timedelta(minutes=3)
"""Twice the time that a kubelet takes to update a mounted Secret if nobody hurries it."""


def files_view(files: ListenerFiles, now: datetime) -> KeysView:
    """A view of the brokers that haven't loaded their new certificates, with problems for those that are overdue."""
    unloaded = {stored.node: read_unloaded_since(stored, now) for stored in files.all() if not stored.loaded}
    serving = {stored.node for stored in files.all() if stored.id in files.asked}
    problems = [
        Problem(
            Reason.CERTIFICATES_NOT_LOADED,
            f"{node} hasn't loaded its new certificates: {files.failures[node]}. Check its pod's log for the cause. "
            f"To load the certificates with a restart instead, delete pod {names.pod(node)}",
            waiting=True,
        )
        for node, since in unloaded.items()
        if node in serving and node in files.failures and now - since > _OVERDUE
    ]
    # Seconds until the next check, which comes sooner while a broker's files are new.
    again = min((_SOON if now - since < _USUAL else _LATER for since in unloaded.values()), default=math.inf)
    return KeysView(unloaded=unloaded, reload=files.asked, problems=[*files.problems, *problems], again=again)


def read_unloaded_since(stored: BrokerSecret, now: datetime) -> datetime:
    """The time since which a broker has had new certificates to load; long overdue if its Secret lacks that time."""
    try:
        return datetime.fromisoformat(stored.annotation(labels.UNLOADED_ANNOTATION) or "").astimezone(now.tzinfo)
    except ValueError:
        return now - _OVERDUE * 2


def describe_loading_brokers(files: ListenerFiles) -> str | None:
    """A status message on brokers that haven't loaded their new certificates; None if all have."""
    unloaded = [stored.node for stored in files.all() if not stored.loaded]
    return f"{name_items('broker', unloaded, 'are')} loading new certificates" if unloaded else None
