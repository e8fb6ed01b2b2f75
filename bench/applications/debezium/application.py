"""A table that changes all the time, and its copy, which Debezium's source and JDBC sink keep up to date."""

import asyncio
import os
import time
from contextlib import ExitStack
from pathlib import Path
from typing import Final

from bench.applications.application import EXAMPLES, Application, Comparison, Recovery, read_user_secret
from bench.applications.debezium.postgres import HOST, USER, Postgres, run_postgres
from bench.applications.debezium.rows import compare_rows
from bench.applications.debezium.worker import ConnectWorker
from bench.applications.guide_settings import read_guide_settings
from harness.integration.regions import ARCHIVE, Region
from harness.local_kubernetes.embedded import binaries
from harness.processes.lifecycle import Process
from harness.waiting import PATIENCE, wait_until
from sluice.plan.kafka_types import TopicPartition

_TOPIC: Final = "sales.public.orders"
_SOURCE: Final = "/connectors/orders-source"
_SINK: Final = "/connectors/orders-sink"
_SLOT: Final = "debezium"
_TABLE_DATABASE: Final = "sales"
_TARGET_DATABASE: Final = "warehouse"
_FIRST_ROWS: Final = 2000
_TRANSACTIONS_PER_SECOND: Final = 5
_LAST_ROWS: Final = 60
"""So many that each partition gets one, which the sink writes after all earlier changes in that partition."""


class Debezium(Application):
    """PostgreSQL survives every recovery, and the table also changes while no worker is running."""

    manifests = EXAMPLES / "debezium.yaml"
    archive_topics = {"connectOffsets": ["connect-offsets"]}  # noqa: RUF012 - never changed
    shared_partitions = (TopicPartition(_TOPIC, 0),)

    _postgres: Postgres
    _changes: Process
    _worker: ConnectWorker

    def __init__(self, folder: Path) -> None:
        super().__init__(folder)
        self._running = ExitStack()

    async def start(self, region: Region) -> None:
        """Copy the table, keep changing it, and advance the slot once with the guide's script."""
        secret = await read_user_secret(region, "connect")
        await asyncio.to_thread(self._start_database)
        await asyncio.to_thread(self._start_worker, secret, "connect-status")
        await asyncio.to_thread(self._create_connectors)
        await asyncio.to_thread(self._advance_slot, region)

    def check_running(self) -> None:
        """Raise RuntimeError if the load, the worker or a connector has failed."""
        if not self._changes.running:
            raise RuntimeError(f"the table has stopped changing:\n{self._changes.tail()}")
        self._worker.check_connectors()

    async def stop(self) -> None:
        """Kill the worker."""
        await asyncio.to_thread(self._worker.process.kill)

    async def resume(self, region: Region, recovery: Recovery) -> None:
        """Start a worker with the new Secret and an empty status topic, and resume the source in case it is stopped."""
        await asyncio.to_thread(self._start_worker, await read_user_secret(region, "connect"), "connect-status-2")
        await asyncio.to_thread(self._worker.put, f"{_SOURCE}/resume")

    async def compare(self, region: Region) -> Comparison:
        """Compare the two tables as ``psql`` reads them."""
        return await asyncio.to_thread(self._compare)

    async def close(self) -> None:
        """End the worker, the load and PostgreSQL."""
        await asyncio.to_thread(self._running.close)

    def _start_database(self) -> None:
        self._postgres = self._running.enter_context(run_postgres(self.folder / "postgres.log"))
        for database in (_TABLE_DATABASE, _TARGET_DATABASE):
            self._postgres.query("postgres", f"CREATE DATABASE {database}")
            self._postgres.query(database, "CREATE TABLE orders (id serial PRIMARY KEY, amount integer NOT NULL)")
        self._insert_rows(_FIRST_ROWS)
        command = [str(self._postgres.programs / "pgbench"), "--no-vacuum", "--time=86400"]
        command += [f"--rate={_TRANSACTIONS_PER_SECOND}", f"--file={Path(__file__).with_name('changes.sql')}"]
        self._changes = Process(command, self.folder / "pgbench.log", self._postgres.make_environment(_TABLE_DATABASE))
        self._running.callback(self._changes.kill)

    def _start_worker(self, secret: dict[str, str], status_topic: str) -> None:
        self._worker = ConnectWorker(self.folder, secret, status_topic)
        self._running.callback(self._worker.process.kill)

    def _create_connectors(self) -> None:
        source = {
            "connector.class": "io.debezium.connector.postgresql.PostgresConnector",
            "database.hostname": HOST,
            "database.port": str(self._postgres.port),
            "database.user": USER,
            "database.dbname": _TABLE_DATABASE,
            "plugin.name": "pgoutput",
            "slot.name": _SLOT,
            "topic.prefix": "sales",
        }
        sink = {
            "connector.class": "io.debezium.connector.jdbc.JdbcSinkConnector",
            "connection.url": f"jdbc:postgresql://{HOST}:{self._postgres.port}/{_TARGET_DATABASE}",
            "connection.username": USER,
            "connection.password": "unused",
            "topics": _TOPIC,
            "collection.name.format": "orders",
        }
        self._worker.put(f"{_SOURCE}/config", source | read_guide_settings("lsn.flush.mode"))
        self._worker.put(f"{_SINK}/config", sink | read_guide_settings("insert.mode"))
        # The second rows can't be part of the snapshot, so the source has a position in the log when they arrive.
        for _ in range(2):
            if not self._wait_for_rows(self._insert_rows(_LAST_ROWS)):
                raise RuntimeError(f"Connect doesn't copy the table:\n{self._worker.process.tail()}")

    def _advance_slot(self, region: Region) -> None:
        """Run the guide's script without a margin, so that the slot gets as close to the restore point as it may."""
        before = self._read_slot()
        environment = self._postgres.make_environment(_TABLE_DATABASE)
        programs = (self._postgres.programs, binaries.any_kubectl().parent, os.environ["PATH"])
        environment["PATH"] = os.pathsep.join(map(str, programs))
        environment["KUBECONFIG"] = str(region.world.kubeconfig)
        environment["KUBECACHEDIR"] = str(self.folder / "kubectl-cache")
        command = [str(EXAMPLES / "advance-slot.sh"), self._worker.url + _SOURCE, _SLOT]
        command += [region.world.namespace, ARCHIVE, "0"]
        script = Process(command, self.folder / "advance-slot.log", environment)
        self._running.callback(script.kill)
        if script.wait(PATIENCE) != 0 or self._read_slot() == before:
            raise RuntimeError(f"the slot wasn't advanced:\n{script.tail()}")

    def _read_slot(self) -> list[list[str]]:
        return self._postgres.query(_TABLE_DATABASE, "SELECT confirmed_flush_lsn FROM pg_replication_slots")

    def _compare(self) -> Comparison:
        self.check_running()
        self._changes.kill()
        sessions = "SELECT pid FROM pg_stat_activity WHERE application_name = 'pgbench'"
        wait_until(lambda: not self._postgres.query(_TABLE_DATABASE, sessions), "the last change has ended")
        self._wait_for_rows(self._insert_rows(_LAST_ROWS))
        return compare_rows(self._read_rows(_TABLE_DATABASE), self._read_rows(_TARGET_DATABASE))

    def _insert_rows(self, count: int) -> set[str]:
        statement = f"INSERT INTO orders (amount) SELECT 0 FROM generate_series(1, {count}) RETURNING id"  # noqa: S608
        return {key for (key,) in self._postgres.query(_TABLE_DATABASE, statement)}

    def _wait_for_rows(self, keys: set[str]) -> bool:
        """Whether the rows arrive in time, apart from those that are deleted in the meantime."""
        deadline = time.monotonic() + PATIENCE
        while (keys & self._read_rows(_TABLE_DATABASE).keys()) - self._read_rows(_TARGET_DATABASE).keys():
            self._worker.check_connectors()
            if time.monotonic() > deadline:
                return False
            time.sleep(1)
        return True

    def _read_rows(self, database: str) -> dict[str, str]:
        return {row[0]: row[1] for row in self._postgres.query(database, "SELECT id, amount FROM orders")}
