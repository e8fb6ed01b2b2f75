"""How the parts of a replica are wired together."""

import asyncio
import subprocess
import sys
from collections.abc import Callable, Iterator
from typing import Any

import kopf
import pytest
from prometheus_client.exposition import generate_latest

from sluice.api.objects import KINDS, Key
from sluice.engine.runtime.settings import Settings
from sluice.handlers.startup import Operator, startup
from sluice.observability.metrics import Metrics

GROUP = Key("ConsumerGroup", "ns", "g")
LABELS = ("ns", "demo", "", "g", "orders", "0")


class NoKube:
    """Stands for a client that nobody uses."""

    def with_fence(self, _: Callable[[], None]) -> NoKube:
        return self


@pytest.fixture
def operator() -> Iterator[Operator]:
    """An operator, of which nothing runs."""
    nothing: Any = NoKube()
    made = Operator(Settings(namespace="sluice", identity="one", lease="my-operator"), nothing, Metrics())
    made.workers.set_reconcilers(made.context, [])
    yield made
    made.certificate.remove()


def shown(operator: Operator) -> str:
    return generate_latest(operator.metrics.registry).decode()


def test_every_kind_has_one_reconciler(operator: Operator) -> None:
    assert sorted(reconciler.kind for reconciler in operator.reconcilers()) == sorted(KINDS)


def test_its_lease_is_named_by_the_settings(operator: Operator) -> None:
    assert operator.elector._name == "my-operator"


def test_after_a_restore_of_etcd_it_ends_the_process(operator: Operator) -> None:
    of_the_process = operator.ending = asyncio.Event()  # as `startup` gives it
    operator.resync._on_restored()
    assert of_the_process.is_set()


async def test_who_loses_the_lead_shows_nothing_of_objects_any_more(operator: Operator) -> None:
    operator._lead(True)
    operator.metrics.replace(GROUP, operator.metrics.group_lag_records, {LABELS: 5.0})
    operator.prober._metrics.produce.labels("ns", "demo", "1").observe(0.1)
    assert "demo" in shown(operator)
    operator._lead(False)
    assert "demo" not in shown(operator)
    assert "sluice_leader 0.0" in shown(operator)


async def test_watches_list_thousands_of_objects_in_pages() -> None:
    """One answer with 10,000 Topics takes 126 MB while it is read."""

    class Started:
        edge = broker_fencer = ending = None

        @classmethod
        async def make(cls, _: Settings) -> Started:
            return cls()

        async def start(self, memo: Any) -> None:
            return None

    settings, memo = kopf.OperatorSettings(), kopf.Memo(settings=None, operator_type=Started)
    start: Any = startup
    await start(settings=settings, memo=memo)
    assert settings.watching.chunk_size == 250


def test_the_operator_does_without_what_only_workers_need() -> None:
    """numpy alone takes 14 MB of memory, for as long as the operator runs."""
    script = "import sys, sluice.handlers.startup; print(sorted({'numpy', 'confluent_kafka'} & set(sys.modules)))"
    done = subprocess.run([sys.executable, "-c", script], capture_output=True, text=True, check=True)
    assert done.stdout.strip() == "[]"
