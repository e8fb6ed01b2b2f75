"""Delivers watch events directly to Sluice's handlers, and skips kopf's bookkeeping for stateful handlers.

kopf would keep a memory of each object, look for what has changed and for a patch, and make three loggers and some
twenty arguments for each event. Sluice's handlers take the event and ``memo``, and only pass it on.
"""

import logging
from typing import Any

import kopf
from kopf._core.reactor import processing

_LOG = logging.getLogger(__name__)


def install_event_delivery() -> None:
    """Replace kopf's processing of each watch event by the lighter `deliver_event`. Call it before kopf starts."""
    processing.process_resource_event = deliver_event  # type: ignore[assignment]


async def deliver_event(
    *,
    registry: kopf.OperatorRegistry,
    memobase: Any,
    resource: Any,
    raw_event: kopf.RawEvent,
    resource_indexed: Any = None,
    operator_indexed: Any = None,
    **_: Any,
) -> None:
    """Call the ``kopf.on.event`` handlers of a resource. What they raise is logged, as kopf does."""
    if operator_indexed is not None:
        # kopf holds events back until it has listed all resources that it has indexes of.
        if resource_indexed is not None:
            await operator_indexed.drop_toggle(resource_indexed)
        await operator_indexed.wait_for(True)
    for handler in registry._watching.get_all_handlers():
        if handler.selector is not None and handler.selector.check(resource):
            try:
                await handler.fn(event=raw_event, memo=memobase)  # type: ignore[misc, call-arg]
            except Exception:  # noqa: BLE001 - the next event, or a comparison of everything, puts it right
                _LOG.exception("an event of %s couldn't be handled", resource)
