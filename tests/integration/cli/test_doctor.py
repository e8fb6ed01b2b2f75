"""The doctor on a real API server: its report on a broken cluster, and a support bundle without secrets."""

import asyncio
import base64
import json
import os
import sys
import tarfile
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import pytest
import yaml

from harness.integration.world import World
from sluice.api.base import API_VERSION

PLANTED = {
    name: f"{name}-Pl4nted{os.urandom(9).hex()}" for name in ("scram", "external", "applied", "log", "map", "env")
}
"""Secrets by the place where they are planted."""
KEY = f"-----BEGIN PRIVATE KEY-----\n{base64.b64encode(os.urandom(48)).decode()}\n-----END PRIVATE KEY-----\n"


async def create(world: World, version: str, kind: str, name: str, status: Any = None, **body: Any) -> None:
    """Create an object, with its status."""
    meta = {"name": name, "namespace": world.namespace, **body.pop("metadata", {})}
    await world.as_user.create({"apiVersion": version, "kind": kind, "metadata": meta, **body})
    if status is not None:
        await world.as_user.patch(version, kind, world.namespace, name, {"status": status}, subresource="status")


async def run_doctor(world: World, *arguments: str) -> tuple[int, str, str]:
    """Run the command as a user does: exit code, output, and what it said besides."""
    command = [sys.executable, "-m", "harness.integration.sluice_command", "doctor", "kafka"]
    process = await asyncio.create_subprocess_exec(
        *command,
        *("-n", world.namespace, *arguments),
        env=os.environ | {"KUBECONFIG": str(world.kubeconfig)},
        stdout=asyncio.subprocess.PIPE,
        stderr=asyncio.subprocess.PIPE,
    )
    out, err = await process.communicate()
    assert process.returncode is not None
    return process.returncode, out.decode(), err.decode()


async def list_findings(world: World) -> set[tuple[str, str, str]]:
    """Kind, name and reason of what it finds in this namespace."""
    code, out, _ = await run_doctor(world, "-o", "json")
    found = json.loads(out)
    assert code == (0 if found["healthy"] else 1)
    assert found["cluster"] == {"namespace": world.namespace, "name": "kafka"}
    assert all(one["next"] and one["blocks"] and one["what"] for one in found["findings"])
    return {
        (one["about"]["kind"], one["about"]["name"], one["reason"])
        for one in found["findings"]
        if one["about"]["namespace"] == world.namespace
    }


def conditions(status: str, reason: str, message: str) -> dict[str, Any]:
    now = datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
    return {
        "conditions": [
            {"type": "Ready", "status": status, "reason": reason, "message": message, "lastTransitionTime": now}
        ]
    }


@pytest.fixture(autouse=True)
async def cluster_in_trouble(world: World) -> None:
    """A cluster whose one pod crashes, and a Topic that can't have what it wants."""
    labels = {"app.kubernetes.io/name": "kafka", "sluice.dev/cluster": "kafka"}
    pools = [{"name": "nodes", "roles": ["controller", "broker"], "replicas": 1, "storage": {"size": "1Gi"}}]
    nodes = [{"id": 0, "name": "kafka-nodes-0", "pool": "nodes", "ready": False, "current": True}]
    await create(
        world,
        API_VERSION,
        "MessagingCluster",
        "kafka",
        {
            **conditions("False", "WaitingForNodes", f"kafka-nodes-0: can't log in with {PLANTED['log']}"),
            "nodes": nodes,
        },
        spec={"nodePools": pools, "config": {"rsm.config.password": PLANTED["map"]}},
    )
    await create(
        world,
        API_VERSION,
        "Topic",
        "orders",
        conditions("False", "TooFewBrokers", "3 replicas, and 1 broker"),
        spec={"clusterRef": {"name": "kafka"}, "replicas": 3},
    )
    died = {"terminated": {"reason": "OOMKilled", "exitCode": 137, "finishedAt": "2026-11-25T10:00:00Z"}}
    container = {
        "name": "kafka",
        "image": "kafka:1",
        "imageID": "",
        "restartCount": 4,
        "ready": False,
        "started": False,
    }
    container |= {"state": {"waiting": {"reason": "CrashLoopBackOff"}}, "lastState": died}
    await create(
        world,
        "v1",
        "Pod",
        "kafka-nodes-0-0",
        {"phase": "Running", "containerStatuses": [container]},
        metadata={"labels": labels, "annotations": {"example.com/note": PLANTED["applied"]}},
        spec={
            "automountServiceAccountToken": False,
            "containers": [{"name": "kafka", "image": "kafka:1", "env": [{"name": "LOGIN", "value": PLANTED["env"]}]}],
        },
    )


async def test_the_doctor_lists_problems_in_order_and_exits_with_1(world: World) -> None:
    assert await list_findings(world) >= {
        ("MessagingCluster", "kafka", "WaitingForNodes"),
        ("Pod", "kafka-nodes-0-0", "OOMKilled"),
        ("Topic", "orders", "TooFewBrokers"),
    }
    code, out, _ = await run_doctor(world)
    assert code == 1
    assert f"next:   kubectl -n {world.namespace} logs kafka-nodes-0-0 --tail=50 --previous" in out
    assert "since " in out
    await world.as_user.patch(
        API_VERSION,
        "Topic",
        world.namespace,
        "orders",
        {"status": conditions("True", "Ready", "")},
        subresource="status",
    )
    assert ("Topic", "orders", "TooFewBrokers") not in await list_findings(world)


async def test_the_support_bundle_contains_objects_and_events_but_no_secret_values(
    world: World, tmp_path: Path
) -> None:
    login = json.dumps({"bootstrap.servers": "kafka:9093", "sasl.password": PLANTED["scram"]})
    values = {"password": PLANTED["scram"], "librdkafka.json": login, "user.key": KEY, "user.crt": "CERTIFICATE"}
    data = {key: base64.b64encode(value.encode()).decode() for key, value in values.items()}
    applied = {"kubectl.kubernetes.io/last-applied-configuration": json.dumps({"data": data})}
    ours = {"sluice.dev/cluster": "kafka"}
    await create(world, "v1", "Secret", "app-kafka", metadata={"labels": ours, "annotations": applied}, data=data)
    await create(world, "v1", "Secret", "theirs", stringData={"password": PLANTED["external"], "log": PLANTED["log"]})
    settings = f'a=b\nsasl.jaas.config=Module required password="{PLANTED["map"]}";\n# {PLANTED["external"]}\n'
    await create(world, "v1", "ConfigMap", "settings", metadata={"labels": ours}, data={"server.properties": settings})
    event = {"kind": "Pod", "namespace": world.namespace, "name": "kafka-nodes-0-0"}
    encoded = base64.b64encode(PLANTED["scram"].encode()).decode()
    message = f"failed with {PLANTED['scram']}, {encoded} and {KEY.splitlines()[1]}"
    await create(world, "v1", "Event", "one", involvedObject=event, message=message, reason="Failed", type="Warning")

    path = tmp_path / "bundle.tar.gz"
    code, out, err = await run_doctor(world, "--bundle", str(path))
    assert (code, str(path) in err) == (1, True)
    assert "kafka-nodes-0-0" in out
    assert path.stat().st_mode & 0o777 == 0o600
    with tarfile.open(path) as archive:
        files = {one.name: (archive.extractfile(one) or sys.exit()).read().decode() for one in archive.getmembers()}

    everything = "\n".join([*files, *files.values()])
    for value in (*PLANTED.values(), KEY.splitlines()[1]):
        assert value not in everything
        assert base64.b64encode(value.encode()).decode().rstrip("=") not in everything
    assert not any(value in everything for value in data.values())
    place = f"sluice-bundle/objects/{world.namespace}"
    secret = yaml.safe_load(files[f"{place}/Secret/app-kafka.yaml"])
    assert secret["data"] == dict.fromkeys(sorted(values), "(redacted)")
    assert yaml.safe_load(files[f"{place}/Topic/orders.yaml"])["status"]["conditions"][0]["reason"] == "TooFewBrokers"
    assert {f"{place}/Pod/kafka-nodes-0-0.yaml", f"{place}/ConfigMap/settings.yaml"} <= set(files)
    assert "a=b" in files[f"{place}/ConfigMap/settings.yaml"]
    assert "reason: Failed" in files[f"sluice-bundle/events/{world.namespace}.yaml"]
    assert "OOMKilled" in files["sluice-bundle/findings.txt"]
    assert yaml.safe_load(files["sluice-bundle/versions.yaml"])["kubernetes"].startswith("v1.")
    # The pod is on no node, so that its log is empty.
    assert files[f"sluice-bundle/logs/{world.namespace}/kafka-nodes-0-0/kafka.log"] == ""
    assert "doctor" in files["sluice-bundle/README.txt"]

    before = path.read_bytes()
    code, _, err = await run_doctor(world, "--bundle", str(path))
    assert (code, path.read_bytes()) == (1, before)
    assert "already exists" in err
