"""A worker that is asked to stop."""

import json
import os
import signal
import socket
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from sluice.worker import lifecycle, process
from sluice.worker.assignment import Assignment, KafkaAccess, Slice, TopicRoute
from sluice.worker.errors import ExitCode


def test_it_stops_in_time_though_kafka_doesnt_answer(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr(lifecycle, "STOP_SECONDS", 0.05)
    monkeypatch.setattr(lifecycle, "TERMINATION_LOG", tmp_path / "absent")
    with socket.create_server(("127.0.0.1", 0)) as silent, ThreadPoolExecutor() as beside:
        silent.settimeout(30)
        access = KafkaAccess((f"127.0.0.1:{silent.getsockname()[1]}",))
        route = TopicRoute(
            source="s", source_id="id-s", target="t", target_id="id-t", positions="s", max_batch_bytes=1000
        )
        plan = Assignment(
            name="job",
            source=access,
            target=access,
            group="g",
            transactional_id_prefix="g",
            routes=(route,),
            slices=(Slice(topic=0, partition=0, start=0, end=10, shard=0),),
        )
        (tmp_path / "plan.json").write_text(plan.to_json())

        def stop_when_connected() -> socket.socket:
            connection, _ = silent.accept()
            os.kill(os.getpid(), signal.SIGTERM)
            return connection

        stopping = beside.submit(stop_when_connected)
        code = process.main(tmp_path / "plan.json", tmp_path, 0)
        stopping.result().close()
    assert code == ExitCode.STOPPED
    assert json.loads(capsys.readouterr().out) == {"result": "stopped", "code": "STOPPED"}
    assert "stopping without a final commit: Kafka didn't respond" in caplog.text
