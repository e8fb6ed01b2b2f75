"""The team's Java applications. They know only Strimzi's bootstrap name and Secrets, and their manifests never change.

Records travel from ``visits`` through ``website`` to ``clicks``, through ``billing`` to ``invoices``, and through
``shipping`` to ``parcels``. The Kafka Streams application ``clicks-teams`` counts the clicks of each team.
"""

import base64
import subprocess
from pathlib import Path
from typing import Final

from bench.applications.streams import BY_TEAM, build_class_path
from harness.scenarios.kubectl import Body, Kubectl
from harness.strimzi.pods import (
    JAVA,
    JAVA_WITH_KAFKA,
    KAFKA_JARS,
    render_deployment,
    render_pod_spec,
    render_properties,
)
from harness.strimzi.strimzi_stand_in import BOOTSTRAP, CLUSTER
from harness.waiting import PATIENCE, wait_until

WEBSITE: Final = "website"
BILLING: Final = "billing"
SHIPPING: Final = "shipping"
EVERY_APPLICATION: Final = (WEBSITE, BILLING, SHIPPING, BY_TEAM)
ROUTES: Final = {WEBSITE: ("visits", "clicks"), BILLING: ("clicks", "invoices"), SHIPPING: ("invoices", "parcels")}
"""The topic that each relay reads, and the topic that it writes."""

_READ_SECRETS: Final = {
    "config.providers": "dir",
    "config.providers.dir.class": "org.apache.kafka.common.config.provider.DirectoryConfigProvider",
}
_PASSWORD: Final = _READ_SECRETS | {
    "security.protocol": "SASL_PLAINTEXT",
    "sasl.mechanism": "SCRAM-SHA-512",
    "sasl.jaas.config": "${dir:/mnt/user:sasl.jaas.config}",
}
_CERTIFICATE: Final = _READ_SECRETS | {
    "security.protocol": "SSL",
    "ssl.truststore.type": "PKCS12",
    "ssl.truststore.location": "/mnt/ca/ca.p12",
    "ssl.truststore.password": "${dir:/mnt/ca:ca.password}",
    "ssl.keystore.type": "PKCS12",
    "ssl.keystore.location": "/mnt/user/user.p12",
    "ssl.keystore.password": "${dir:/mnt/user:user.password}",
}
_STREAMS_VOLUME: Final = {"data": {"persistentVolumeClaim": {"claimName": BY_TEAM}}}
_STATE: Final = "/mnt/data/state"
_PROGRAM: Final = "/mnt/data/program"


class TeamApplications:
    """The Deployments of the applications in one namespace."""

    def __init__(self, space: Kubectl) -> None:
        self._space = space

    def deploy(self, folder: Path) -> None:
        """Compile the applications in ``folder``, and start them."""
        class_path = build_class_path()
        relay = _compile_relay(class_path, folder)
        # Teams write the bootstrap name in several ways, and the certificate has to match each of them.
        namespace = self._space.namespace
        self._deploy_relay(WEBSITE, relay, {"bootstrap.servers": f"{BOOTSTRAP}.{namespace}:9092"})
        self._deploy_relay(BILLING, relay, _PASSWORD | {"bootstrap.servers": f"{BOOTSTRAP}:9094"})
        self._deploy_relay(SHIPPING, relay, _CERTIFICATE | {"bootstrap.servers": f"{BOOTSTRAP}:9093"})
        self._deploy_streams(class_path, _CERTIFICATE | {"bootstrap.servers": f"{BOOTSTRAP}.{namespace}.svc:9093"})

    def stop(self, *names: str) -> None:
        """Scale applications to zero, and wait until their pods are gone."""
        self._space.run("scale", "deployment", *names, "--replicas=0")
        wait_until(lambda: not self._list_pods(*names), f"the pods of {names} are gone", every=1)

    def start(self) -> None:
        """Start all applications again."""
        self._space.run("scale", "deployment", *EVERY_APPLICATION, "--replicas=1")

    def delete_streams_state(self) -> None:
        """Delete the state directory of the stopped Streams application. Fails if the directory doesn't exist."""
        name = "delete-state"
        spec = render_pod_spec(f"rm -r {_STATE}", _STREAMS_VOLUME) | {"restartPolicy": "Never"}
        self._space.apply({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": spec})
        self._space.run("wait", f"pod/{name}", "--for=jsonpath={.status.phase}=Succeeded", f"--timeout={PATIENCE}s")

    def check_running(self) -> None:
        """Fail with the log of an application that has crashed since it was last started."""
        for pod in self._list_pods(*EVERY_APPLICATION):
            name = pod["metadata"]["name"]
            for container in pod["status"].get("containerStatuses", []):
                if container["restartCount"]:
                    log = self._space.attempt("logs", name, "--previous", "--tail=60").stdout
                    raise AssertionError(f"{name} has crashed:\n{log}")

    def _list_pods(self, *names: str) -> list[Body]:
        return [pod for pod in self._space.list("pods") if pod["metadata"].get("labels", {}).get("app") in names]

    def _deploy_relay(self, name: str, relay: bytes, connection: dict[str, str]) -> None:
        settings = connection | {
            "group.id": name,
            "transactional.id": name,
            "transaction.timeout.ms": "20000",
            "isolation.level": "read_committed",
            "enable.auto.commit": "false",
            # So that lost or untranslated offsets show up as duplicates.
            "auto.offset.reset": "earliest",
            "max.poll.records": "50",
        }
        source, target = ROUTES[name]
        script = f"exec {JAVA_WITH_KAFKA} -cp '{KAFKA_JARS}:/mnt/config' Relay /mnt/config/settings {source} {target}"
        config = _render_config(name, settings) | {"binaryData": {"Relay.class": base64.b64encode(relay).decode()}}
        self._space.apply([config, render_deployment({"name": name}, render_pod_spec(script, _list_volumes(name)))])

    def _deploy_streams(self, class_path: str, connection: dict[str, str]) -> None:
        settings = connection | {
            "application.id": BY_TEAM,
            "processing.guarantee": "exactly_once_v2",
            "state.dir": _STATE,
        }
        script = (
            f"mkdir -p {_PROGRAM}\n"
            f"until [ -e {_PROGRAM}/complete ]; do sleep 1; done\n"
            f"exec {JAVA} -cp '{_PROGRAM}:{_PROGRAM}/*' ClickCounts /mnt/config/settings"
        )
        claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
        self._space.apply(
            [
                {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": BY_TEAM}, "spec": claim},
                _render_config(BY_TEAM, settings),
                render_deployment({"name": BY_TEAM}, render_pod_spec(script, _list_volumes(BY_TEAM) | _STREAMS_VOLUME)),
            ]
        )
        self._space.run("rollout", "status", f"deployment/{BY_TEAM}", f"--timeout={PATIENCE}s")
        self._upload_streams_program(class_path)

    def _upload_streams_program(self, class_path: str) -> None:
        """Copy the classes and jars to the application's volume, which is much quicker than building an image."""
        classes, *jars = map(Path, class_path.split(":"))
        execute = ("exec", "--stdin", f"deployment/{BY_TEAM}", "--", "sh", "-c")
        for file in (*classes.glob("*.class"), *jars):
            command = self._space.command(*execute, f"cat > '{_PROGRAM}/{file.name}'")
            subprocess.run(command, input=file.read_bytes(), check=True, timeout=PATIENCE)
        self._space.run(*execute, f": > {_PROGRAM}/complete", stdin="")


def _compile_relay(class_path: str, folder: Path) -> bytes:
    compiler = ["java", "-XX:TieredStopAtLevel=1", "-m", "jdk.compiler/com.sun.tools.javac.Main", "-proc:none"]
    source = Path(__file__).with_name("Relay.java")
    subprocess.run([*compiler, "-source", "17", "-target", "17", "-cp", class_path, "-d", folder, source], check=True)
    return (folder / "Relay.class").read_bytes()


def _render_config(name: str, settings: dict[str, str]) -> Body:
    data = {"settings": render_properties(settings)}
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}, "data": data}


def _list_volumes(name: str) -> dict[str, Body]:
    volumes: dict[str, Body] = {"config": {"configMap": {"name": name}}}
    if name != WEBSITE:
        volumes["user"] = {"secret": {"secretName": name}}
        volumes["ca"] = {"secret": {"secretName": f"{CLUSTER}-cluster-ca-cert"}}
    return volumes
