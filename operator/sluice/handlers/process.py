"""The process of ``sluice operator``, which runs kopf on uvloop with Sluice's handlers, logging and exit codes."""

import asyncio
import logging
import sys

import kopf
import uvloop

from sluice.engine.runtime.python_gc import freeze_heap
from sluice.engine.runtime.settings import Settings
from sluice.engine.runtime.watched_namespaces import NoNamespaceError, drop_absent_namespaces
from sluice.handlers import kopf_event_shortcut
from sluice.handlers.startup import Operator
from sluice.kube.client import Kube
from sluice.malloc_tuning import keep_heap_small, return_large_buffers
from sluice.observability import logs

_LOG = logging.getLogger(__name__)


def run_until_signal(operator_type: type[Operator] = Operator) -> int:
    """Run until SIGTERM or SIGINT; returns the exit code: 0 if asked to stop, 1 after a failure, 2 for bad settings.

    Until kopf has set its signal handlers, the image's entrypoint answers SIGTERM, with the exit code 15.
    """
    try:
        settings = Settings.from_environment()
    except ValueError as error:
        print(f"sluice operator: {error}", file=sys.stderr)
        return 2
    logs.configure_logging(settings.log_level)
    keep_heap_small()
    return_large_buffers()
    return uvloop.run(_run(settings, operator_type))


async def _run(settings: Settings, operator_type: type[Operator]) -> int:
    # Imported modules stay for ever, so the garbage collector needn't scan them.
    freeze_heap()
    kopf_event_shortcut.install_event_delivery()
    ending = asyncio.Event()
    memo = kopf.Memo(ending=ending, operator_type=operator_type)
    try:
        memo.settings = settings = await _check_namespaces(settings)
        await kopf.operator(
            standalone=True,
            # Else kopf asks for the name of the user, and containers have none for theirs.
            identity=settings.identity,  # type: ignore[arg-type]
            clusterwide=not settings.watch_namespaces,
            namespaces=settings.watch_namespaces,
            memo=memo,
            stop_flag=ending,
        )
    except NoNamespaceError as error:
        _LOG.critical("%s", error)
        return 1
    except Exception as error:  # noqa: BLE001 - the last line of a process that ends
        _LOG.critical("the operator has failed: %s: %s", type(error).__name__, error, exc_info=error)
        return 1
    return 1 if memo.operator.failed else 0


async def _check_namespaces(settings: Settings) -> Settings:
    """Drop the namespaces that can't be watched, which would crash kopf; raise `NoNamespaceError` if none is left."""
    if not settings.watch_namespaces:
        return settings
    kube = await Kube.connect()
    try:
        return await drop_absent_namespaces(settings, kube)
    finally:
        await kube.close()
