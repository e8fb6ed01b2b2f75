"""The supervisor in the broker's container, with a script instead of Kafka and a listener instead of controllers."""

import json
import os
import signal
import socket
import struct
import threading
from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path

import pytest

from harness.go_programs.supervisor import supervisor
from harness.processes.lifecycle import Process
from harness.waiting import wait_until
from tests.integration.support.supervisor_process import start_with_disk, wait_for_output

REGISTERED = (
    'echo "[BrokerLifecycleManager id=7] Successfully registered broker 7 with broker epoch 42" >$SLUICE_REGISTRATION'
)
OK, NOT_CONTROLLER, FENCED_LEADER_EPOCH, STALE_BROKER_EPOCH = 0, 41, 74, 77
OTHER_LEADER, EPOCH = 8, 5
METADATA = b"__cluster_metadata"


class Controller:
    """Takes what a supervisor sends, as Kafka frames it.

    Heartbeats are answered with error codes in turn, the last one again and again.
    """

    def __init__(self) -> None:
        self._listening = socket.create_server(("127.0.0.1", 0))
        self.address = f"127.0.0.1:{self._listening.getsockname()[1]}"
        self.codes: Sequence[int | None] = [OK]
        """None: no answer."""
        self.heartbeats: list[tuple[int, int, bool]] = []
        """Broker, epoch, and whether it wants to be fenced."""
        self.leader = OTHER_LEADER
        """Whom it follows, in ``EPOCH``."""
        self.resigned: list[tuple[int, int]] = []
        """Leaders that left, and their epochs."""
        threading.Thread(target=self._serve, daemon=True).start()

    def close(self) -> None:
        self._listening.close()

    def _serve(self) -> None:
        while True:
            try:
                connection, _ = self._listening.accept()
            except OSError:  # closed
                return
            with connection, connection.makefile("rb") as stream, suppress(ConnectionResetError):
                while size := stream.read(4):
                    self._answer(connection, stream.read(struct.unpack(">i", size)[0]))

    def _answer(self, connection: socket.socket, frame: bytes) -> None:
        api_key, version, correlation, length = struct.unpack_from(">hhih", frame)
        assert version == 0
        body = frame[10 + length :]
        answer = {54: self._end_quorum_epoch, 63: self._heartbeat}[api_key](body)
        if answer is not None:
            connection.sendall(struct.pack(">ii", 4 + len(answer), correlation) + answer)

    def _heartbeat(self, body: bytes) -> bytes | None:
        broker, epoch, _offset, fence, shut_down = struct.unpack_from(">iqq??", body, 1)
        assert not shut_down
        code = self.codes[min(len(self.heartbeats), len(self.codes) - 1)]
        self.heartbeats.append((broker, epoch, fence))
        return None if code is None else struct.pack(">bih???b", 0, 0, code, True, True, False, 0)

    def _end_quorum_epoch(self, body: bytes) -> bytes:
        leader, epoch = struct.unpack_from(">ii", body, 2 + 4 + 2 + len(METADATA) + 4 + 4)
        if epoch == EPOCH and leader == self.leader:
            self.resigned.append((leader, epoch))
        code = OK if epoch == EPOCH else FENCED_LEADER_EPOCH
        topic = struct.pack(">h", len(METADATA)) + METADATA
        return struct.pack(">hi", OK, 1) + topic + struct.pack(">iihii", 1, 0, code, self.leader, EPOCH)


@pytest.fixture
def controllers() -> Iterator[list[Controller]]:
    """Two of them."""
    made = [Controller(), Controller()]
    yield made
    for controller in made:
        controller.close()


@pytest.fixture
def properties(tmp_path: Path, controllers: list[Controller]) -> Path:
    """Configuration of node 7, which is a controller too: at an address that isn't asked, as it died with it."""
    own = "127.0.0.1:9"
    file = tmp_path / "server.properties"
    file.write_text(
        "node.id=7\nprocess.roles=broker,controller\ncontroller.listener.names=CONTROLLER\n"
        f"controller.quorum.bootstrap.servers={own},{','.join(c.address for c in controllers)}\n"
        f"advertised.listeners=REPLICATION://127.0.0.1:1,CONTROLLER://{own}\n"
        "listener.security.protocol.map=REPLICATION:SSL,CONTROLLER:PLAINTEXT\n"
    )
    return file


def run(properties: Path, script: str) -> Process:
    command = [str(supervisor()), str(properties), "sh", "-c", script]
    return Process(command, properties.parent / "log", os.environ)


def ready(process: Process) -> None:
    wait_until(lambda: "ready" in process.tail(), "the script's start")


def test_a_broker_that_dies_is_fenced_under_the_epoch_that_it_was_registered_with(
    properties: Path, controllers: list[Controller]
) -> None:
    process = run(properties, f"{REGISTERED}; kill -9 $$")
    assert process.wait() == 137
    assert {heartbeat for controller in controllers for heartbeat in controller.heartbeats} == {(7, 42, True)}
    assert "the broker was ended by signal 9 (killed); its registration (epoch 42) was fenced" in process.tail()


@pytest.mark.parametrize("code", [1, 3])
def test_a_broker_that_exits_on_its_own_is_also_fenced(
    properties: Path, controllers: list[Controller], code: int
) -> None:
    process = run(properties, f"{REGISTERED}; exit {code}")
    assert process.wait() == code
    assert any(controller.heartbeats for controller in controllers)


def test_the_epoch_of_the_last_registration_is_used_for_fencing(
    properties: Path, controllers: list[Controller]
) -> None:
    process = run(properties, f"{REGISTERED}; {REGISTERED.replace('42', '43')}; exit 1")
    process.wait()
    assert {heartbeat for controller in controllers for heartbeat in controller.heartbeats} == {(7, 43, True)}


def test_a_process_that_never_registered_is_not_fenced(properties: Path, controllers: list[Controller]) -> None:
    process = run(properties, "exit 1")
    assert process.wait() == 1
    assert not any(controller.heartbeats for controller in controllers)


@pytest.mark.parametrize("asked", [signal.SIGTERM, signal.SIGINT])
@pytest.mark.parametrize("code", [0, 1, 143])
def test_a_broker_that_is_asked_to_stop_is_not_fenced_regardless_of_its_exit_code(
    properties: Path, controllers: list[Controller], asked: signal.Signals, code: int
) -> None:
    # A shell that ignores a signal passes that on to what it starts: so it waits by itself.
    script = f"trap 'exit {code}' TERM INT; {REGISTERED}; echo ready; while :; do sleep 0.05; done"
    process = run(properties, script)
    ready(process)
    os.kill(process.pid, asked)
    assert process.wait() == code
    assert not any(controller.heartbeats for controller in controllers)


@pytest.mark.parametrize("code", [0, 130, 143])
def test_a_broker_that_somebody_else_stopped_is_not_fenced(
    properties: Path, controllers: list[Controller], code: int
) -> None:
    process = run(properties, f"{REGISTERED}; exit {code}")
    assert process.wait() == code
    assert not any(controller.heartbeats for controller in controllers)


def test_other_signals_are_forwarded_and_do_not_stop_the_supervisor(
    properties: Path, controllers: list[Controller]
) -> None:
    process = run(properties, f"trap 'exit 9' QUIT; {REGISTERED}; echo ready; while :; do sleep 0.05; done")
    ready(process)
    os.kill(process.pid, signal.SIGQUIT)
    assert process.wait() == 9
    assert any(controller.heartbeats for controller in controllers)


def test_the_supervisor_waits_for_the_election_of_an_active_controller(
    properties: Path, controllers: list[Controller]
) -> None:
    controllers[0].codes = [NOT_CONTROLLER]
    controllers[1].codes = [NOT_CONTROLLER, NOT_CONTROLLER, NOT_CONTROLLER, OK]
    process = run(properties, f"{REGISTERED}; kill -9 $$")
    assert process.wait() == 137
    assert len(controllers[1].heartbeats) == 4
    assert f"was fenced by controller {controllers[1].address}" in process.tail()


@pytest.mark.parametrize("script", [f"{REGISTERED}; kill -9 $$", "kill -9 $$"], ids=["combined", "controller"])
def test_the_supervisor_resigns_the_quorum_leadership_of_a_dead_active_controller(
    properties: Path, controllers: list[Controller], script: str
) -> None:
    for controller in controllers:
        controller.leader = 7
        controller.codes = [NOT_CONTROLLER, NOT_CONTROLLER, NOT_CONTROLLER, NOT_CONTROLLER, OK]
    process = run(properties, script)
    assert process.wait() == 137
    assert {left for controller in controllers for left in controller.resigned} == {(7, EPOCH)}
    assert "no longer leads the quorum" in process.tail()


def test_the_supervisor_does_not_resign_for_a_dead_controller_that_was_a_follower(
    properties: Path, controllers: list[Controller]
) -> None:
    process = run(properties, f"{REGISTERED}; kill -9 $$")
    assert process.wait() == 137
    assert not any(controller.resigned for controller in controllers)
    assert "no longer leads the quorum" not in process.tail()


def test_an_unresponsive_controller_does_not_delay_fencing(properties: Path, controllers: list[Controller]) -> None:
    controllers[0].codes = [None]
    process = run(properties, f"{REGISTERED}; kill -9 $$")
    assert process.wait() == 137
    assert f"was fenced by controller {controllers[1].address}" in process.tail()


def test_a_fencing_request_that_the_active_controller_rejects_is_not_sent_again(
    properties: Path, controllers: list[Controller]
) -> None:
    controllers[0].codes = [NOT_CONTROLLER]
    controllers[1].codes = [STALE_BROKER_EPOCH]
    process = run(properties, f"{REGISTERED}; exit 1")
    assert process.wait() == 1
    assert len(controllers[1].heartbeats) == 1
    assert "the broker has another registration than epoch 42 by now" in process.tail()


def test_the_supervisor_exits_immediately_if_it_is_asked_to_stop_during_fencing(
    properties: Path, controllers: list[Controller]
) -> None:
    for controller in controllers:
        controller.codes = [None]
    process = run(properties, f"{REGISTERED}; kill -9 $$")
    wait_until(lambda: all(controller.heartbeats for controller in controllers), "both are asked")
    process.stop()
    assert process.exit_code == 137


def test_orphaned_processes_are_reaped(properties: Path) -> None:
    gate = properties.parent / "gate"
    os.mkfifo(gate)
    process = run(properties, f"sh -c 'cat {gate} >&2 & echo ready'; while :; do sleep 0.05; done")
    try:
        ready(process)
        wait_until(lambda: len(process.children()) == 2, "the orphan is the supervisor's")
        gate.write_text("")
        wait_until(lambda: len(process.children()) == 1, "it has been collected")
    finally:
        process.kill()


def test_the_broker_does_not_outlive_its_supervisor(properties: Path) -> None:
    process = run(properties, "echo ready; while :; do sleep 0.05; done")
    ready(process)
    child = process.children()[0]
    os.kill(process.pid, signal.SIGKILL)
    process.wait()
    wait_until(lambda: ended(child), "the broker's end")


def ended(pid: int) -> bool:
    try:
        return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] == "Z"
    except FileNotFoundError:
        return True


def test_a_missing_program_is_reported(properties: Path) -> None:
    process = Process([str(supervisor()), str(properties), "no-such-java"], properties.parent / "log", os.environ)
    assert process.wait() == 1
    assert "no-such-java can't be started" in process.tail()


LED = (
    'echo "Completed transition to Leader(localVoterNode=VoterNode(voterKey=ReplicaKey(id=7, directoryId=x)), epoch=5, '
    'epochStartOffset=9) from CandidateState(localId=7, epoch=5)" >$SLUICE_REGISTRATION'
)
GONE_ON = "echo ready; while :; do sleep 0.05; done"


@pytest.mark.parametrize(
    ("said", "left"),
    [
        (REGISTERED, {"brokerEpoch": 42}),
        (LED, {"quorumEpoch": 5}),
        (f"{LED}; {REGISTERED.replace('42', '1000')}; {REGISTERED}", {"brokerEpoch": 42, "quorumEpoch": 5}),
    ],
    ids=["broker", "controller", "both"],
)
def test_a_supervisor_that_is_killed_with_its_broker_leaves_the_epoch_in_the_termination_message(
    properties: Path, termination_message: Path, said: str, left: dict[str, int]
) -> None:
    process = run(properties, f"{said}; {GONE_ON}")

    def heard() -> bool:
        text = termination_message.read_text()
        return bool(text.strip()) and json.loads(text) == left

    wait_until(heard, "word of the broker")
    process.kill()
    assert heard()


@pytest.mark.parametrize("end", ["exit 0", "exit 143", "kill -9 $$"])
def test_a_supervisor_that_handled_the_brokers_exit_leaves_no_epoch_for_the_operator_to_fence(
    properties: Path, termination_message: Path, controllers: list[Controller], end: str
) -> None:
    run(properties, f"{REGISTERED}; {end}").wait()
    words = termination_message.read_text()
    assert "brokerEpoch" not in words
    assert "ended" in words
    assert ("was fenced by controller" in words) == end.startswith("kill")


def test_a_supervisor_that_is_killed_during_shutdown_leaves_the_epoch_in_the_termination_message(
    properties: Path, termination_message: Path
) -> None:
    process = run(properties, f"trap 'echo stopping' TERM; {REGISTERED}; {GONE_ON}")
    ready(process)
    os.kill(process.pid, signal.SIGTERM)
    wait_until(lambda: "stopping" in process.tail(), "it is told")
    process.kill()
    assert json.loads(termination_message.read_text()) == {"brokerEpoch": 42}


def test_a_fencing_request_that_reached_no_controller_is_left_to_the_operator(
    properties: Path, termination_message: Path, controllers: list[Controller]
) -> None:
    for controller in controllers:
        controller.codes = [None]
    process = run(properties, f"{REGISTERED}; kill -9 $$")
    wait_until(lambda: all(controller.heartbeats for controller in controllers), "both are asked")
    process.stop()
    assert "could not be fenced" in process.tail()
    assert json.loads(termination_message.read_text()) == {"brokerEpoch": 42}


def test_no_termination_message_is_written_if_its_file_does_not_exist(
    properties: Path, termination_message: Path, controllers: list[Controller]
) -> None:
    termination_message.unlink()
    assert run(properties, f"{REGISTERED}; kill -9 $$").wait() == 137
    assert not termination_message.exists()


DISK_FAILED = "disk failed: Error while reading orders-0: Input/output error"
GIVES_UP = f'echo "{DISK_FAILED}" >$SLUICE_REGISTRATION; {REGISTERED}; exit 1'


def test_a_writable_disk_on_which_kafka_fails_is_tried_three_times(
    properties: Path, scratch: Path, termination_message: Path
) -> None:
    volume = properties.parent / "volume"
    volume.mkdir()
    for failures in (1, 2, 3):
        termination_message.write_text("")  # each container has its own
        run(properties, GIVES_UP).wait()
        sentence, disk = termination_message.read_text().splitlines()
        assert "was fenced by controller" in sentence
        assert disk.strip() == DISK_FAILED
        if failures < 3:
            assert start_with_disk(volume).wait() == 0, "it is tried again"
    waiting = start_with_disk(volume)
    wait_for_output(waiting, "given up 3 times")
    waiting.kill()


def test_disk_failures_that_are_more_than_a_day_old_are_not_counted(
    properties: Path, scratch: Path, termination_message: Path
) -> None:
    volume, memory = properties.parent / "volume", scratch / "sluice-disk.json"
    volume.mkdir()
    for _ in range(4):
        run(properties, GIVES_UP).wait()
        assert start_with_disk(volume).wait() == 0
        known = json.loads(memory.read_text())
        assert len(known["failures"]) == 1
        memory.write_text(json.dumps({**known, "failures": ["2001-01-01T00:00:00Z"]}))


def test_kafkas_fatal_error_is_written_to_the_termination_message(properties: Path, termination_message: Path) -> None:
    fatal = 'echo "fatal: Invalid value 0 for configuration queued.max.requests" >$SLUICE_REGISTRATION'
    run(properties, f"{fatal}; exit 1").wait()
    lines = [line.strip() for line in termination_message.read_text().splitlines()]
    assert "ended by itself with exit code 1" in lines[0]
    assert lines[1:] == ["fatal: Invalid value 0 for configuration queued.max.requests"]
