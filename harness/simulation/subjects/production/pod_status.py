"""The status that a kubelet reports for the pod of a Kafka node."""

from datetime import UTC, datetime
from enum import Enum

MACHINE_DOWN = {"exitCode": 255, "reason": "Unknown"}
KILLED_BY_PROBE = {"exitCode": 137, "reason": "Error"}
CRASHED = {"exitCode": 1, "reason": "Error", "message": "Kafka ended\nfatal: Unrecognized VM option 'NoSuchOption'"}
DISK_TRIED_AGAIN = {
    "exitCode": 0,
    "reason": "Completed",
    "message": 'the disk is tried again\ndisk-values: {"retry":true}',
}
"""These four and `describe_full_disk` are the ways in which a container ends."""


class State(Enum):
    """What a node's container does."""

    STARTING = "starts, or waits for the quorum"
    RECOVERING = "recovers its logs"
    SERVING = "serves"
    HUNG = "accepts connections, and answers nothing"
    CRASHING = "ends at each start"
    DISK_FULL = "waits for room on its disk"
    OFF = "has ended with its machine"


def write_time(seconds):
    return datetime.fromtimestamp(seconds, UTC).strftime("%Y-%m-%dT%H:%M:%SZ")


def describe_full_disk(size):
    mebibytes = size >> 20
    values = f'disk-values: {{"freeMiB":0,"sizeMiB":{mebibytes}}}'
    message = f"Kafka ended\ndisk full: 0 MiB of {mebibytes} MiB are free\n{values}"
    return {"exitCode": 1, "reason": "Error", "message": message}


def describe_end(how, started, now):
    return {"terminated": how | {"startedAt": write_time(started), "finishedAt": write_time(now)}}


def build_conditions(is_ready, since):
    ready = {"type": "Ready", "status": str(is_ready), "lastTransitionTime": write_time(since)}
    return [{"type": "PodScheduled", "status": "True"}, ready]


def build_status(process):
    is_ready = process.state is State.SERVING
    state = {"running": {"startedAt": write_time(process.started)}}
    if process.state is State.CRASHING:
        state = {"waiting": {"reason": "CrashLoopBackOff", "message": "back-off 40s restarting failed container"}}
    container = {"name": "kafka", "ready": is_ready, "started": is_ready, "restartCount": process.restarts}
    return {
        "phase": "Running",
        "conditions": build_conditions(is_ready, process.readiness_changed),
        "containerStatuses": [container | {"state": state, "lastState": process.last_end}],
    }
