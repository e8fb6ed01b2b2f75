"""The guide to Kafka Connect: a real worker with the topics, the user and the ACLs of the page, and no others."""

import asyncio
import json
import re
from pathlib import Path
from typing import Any
from urllib.request import Request, urlopen

from bench.replay.peers import connect_jars
from harness.integration.replay import read_back
from harness.integration.waiting import eventually
from harness.integration.world import World
from harness.manual.guides import manifests, text_of
from harness.processes.lifecycle import Process, free_port
from harness.servers.kafka import LOG4J, KafkaCluster
from harness.waiting import PATIENCE
from sluice.api.objects import key_of

GUIDE = "kafka-connect.md"


def started(script: str, secret: dict[str, str], folder: Path, port: int) -> Process:
    """The container's script, with files and addresses of this machine in the place of the pod's."""
    for name, value in secret.items():
        (folder / name).write_text(value)
    jars = connect_jars()
    java = f"java -Xmx256m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -Dlog4j2.configurationFile={LOG4J} -cp '{jars}/*'"
    replaced = {
        "/opt/kafka/bin/connect-distributed.sh": f"{java} org.apache.kafka.connect.cli.ConnectDistributed",
        "/opt/kafka/libs/connect-file": f"{jars}/connect-file",
        "/etc/kafka-user": str(folder),
        "/tmp/connect.properties": str(folder / "connect.properties"),  # noqa: S108 - of the pod
        "http://:8083": f"http://127.0.0.1:{port}",
        "$(hostname -i)": "127.0.0.1",
    }
    for old, new in replaced.items():
        assert old in script
        script = script.replace(old, new)
    return Process(["sh", "-c", script], folder / "connect.log")


def asked(url: str, body: str | None = None) -> Any:
    """The answer of the worker, or None if it doesn't serve yet."""
    headers = {"Content-Type": "application/json"}
    request = Request(url, body.encode() if body else None, headers, method="PUT" if body else "GET")  # noqa: S310
    try:
        with urlopen(request, timeout=PATIENCE) as answer:  # noqa: S310
            return json.load(answer)
    except OSError:
        return None


async def test_the_guide_leads_to_a_connector_that_writes_exactly_once(
    here: World, guarded: KafkaCluster, tmp_path: Path
) -> None:
    replaced = {"namespace: sluice-demo": f"namespace: {here.namespace}", "replicas: 3": "replicas: 1"}
    made = manifests(GUIDE, replaced)
    deployment = made.pop("Deployment/connect")
    for body in made.values():
        await here.settle(key_of(await here.kube.apply(body)))
    secret = await here.secret("connect-kafka")
    assert secret is not None
    port = free_port()
    script = deployment["spec"]["template"]["spec"]["containers"][0]["args"][0]
    worker = await asyncio.to_thread(started, script, secret, tmp_path, port)
    try:
        lines = [f"line {number}" for number in range(100)]
        (tmp_path / "LICENSE").write_text("".join(f"{line}\n" for line in lines))
        found = re.search(r"(http://localhost:8083\S+) -d '(.*?)'", text_of(GUIDE), re.DOTALL)
        assert found is not None
        url = found[1].replace("localhost:8083", f"127.0.0.1:{port}")
        config = found[2].replace("/opt/kafka/LICENSE", str(tmp_path / "LICENSE"))

        async def runs() -> bool:
            assert worker.running, worker.tail()
            return await asyncio.to_thread(asked, url, config) is not None

        await eventually(runs)

        async def copied() -> bool:
            status = await asyncio.to_thread(asked, url.removesuffix("config") + "status")
            assert "FAILED" not in json.dumps(status), status
            read = await asyncio.to_thread(read_back, guarded, "license")
            return [content[1] for _, content in read.get(0, [])] == [line.encode() for line in lines]

        await eventually(copied)
    finally:
        worker.kill()
