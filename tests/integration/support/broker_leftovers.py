"""The state that a test must restore on a shared broker, because it applies to all topics or all users."""

import asyncio
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from typing import Final

from harness.integration.waiting import eventually
from harness.servers.kafka import KafkaCluster
from sluice.journal import audit, group_snapshots, ledger
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import NO_ACLS, KafkaRefusedError
from sluice.kafka.settings import ConnectionSettings

_OWN_TOPICS: Final = (audit.TOPIC, group_snapshots.TOPIC, ledger.TOPIC)
"""Whoever uses one of them first protects it with ACLs, which stay."""
_SECONDS: Final = 60.0
"""For a broker to learn that something was put back."""


async def _read_common_settings(admin: KafkaAdmin) -> set[str]:
    """The brokers' dynamic defaults, default quotas, and ACLs for everybody."""
    found = {f"{key}={one.value}" for key, one in (await admin.describe_broker_defaults()).items()}
    quotas = {"every user": await admin.describe_default_quotas(), **await admin.describe_client_quotas(None)}
    found |= {f"quota {key}={value} of {who}" for who, values in quotas.items() for key, value in values.items()}
    try:
        found |= {str(acl) for acl in await admin.describe_acls("User:*") if acl.name not in _OWN_TOPICS}
    except KafkaRefusedError as error:
        if error.code not in NO_ACLS:
            raise
    return found


def _wait_for_settings(kafka: KafkaCluster, expected: set[str] | None, seconds: float) -> set[str]:
    """The common settings, once they are as expected, if anything is."""
    found: set[str] = set()

    async def wait() -> None:
        admin = KafkaAdmin(ConnectionSettings(bootstrap_servers=tuple(kafka.bootstrap.split(","))))

        async def are_expected() -> bool:
            nonlocal found
            found = await _read_common_settings(admin)
            return expected in (None, found)

        def explain() -> str:
            return f"the test puts back what it has changed on a shared broker: {sorted(found ^ (expected or set()))}"

        try:
            await eventually(are_expected, explain, seconds=seconds)
        finally:
            await admin.close()

    with ThreadPoolExecutor(1) as pool:  # this thread's event loop is pytest's
        pool.submit(asyncio.run, wait()).result()
    return found


_known: dict[str, set[str]] = {}
"""Common settings by cluster id, as the last test has left them."""


@contextmanager
def expect_same_settings(kafka: KafkaCluster, seconds: float = _SECONDS) -> Iterator[None]:
    """Raises AssertionError at the end, unless the broker's common settings are, or become, what they were."""
    before = _known.pop(kafka.cluster_id) if kafka.cluster_id in _known else _wait_for_settings(kafka, None, seconds)
    yield
    _known[kafka.cluster_id] = _wait_for_settings(kafka, before, seconds)
