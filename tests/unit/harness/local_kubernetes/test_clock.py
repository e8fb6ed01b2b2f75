"""Which containers get a clock that can be wrong, and what becomes of their specification."""

from pathlib import Path

from harness.local_kubernetes.embedded.clock import with_clock

CLOCK = Path("/node/clock")


def test_a_broker_reads_how_wrong_its_clock_is_from_its_node_s_file() -> None:
    spec = {
        "annotations": {"io.kubernetes.cri.container-name": "kafka"},
        "process": {"args": ["/entrypoint.sh"], "env": ["HOME=/tmp"]},
        "mounts": [{"destination": "/proc"}],
    }
    changed = with_clock(spec, CLOCK)
    assert changed["process"]["args"] == ["/entrypoint.sh"]
    assert changed["process"]["env"][0] == "HOME=/tmp"
    assert "FAKETIME_TIMESTAMP_FILE=/run/clock/wrong" in changed["process"]["env"]
    assert [mount["destination"] for mount in changed["mounts"]] == ["/proc", "/run/clock"]
    assert changed["mounts"][1]["source"] == "/node/clock"


def test_all_other_containers_are_started_as_they_were() -> None:
    for marks in ({}, {"io.kubernetes.cri.container-name": "operator"}):
        spec = {"annotations": marks, "process": {"env": []}, "mounts": []}
        assert with_clock(spec, CLOCK) == spec
