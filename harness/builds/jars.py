"""Kafka's jars, resolved from Maven Central: for the broker image and tests by ``broker_image/pom.xml``."""

import hashlib
import os
import shutil
import subprocess
from pathlib import Path

from harness.builds import kafka_corrections, logins_jar
from harness.builds.cache import ROOT, cached_folder, cached_state

POM = ROOT / "broker_image" / "pom.xml"


def kafka_jars(version: str) -> Path:
    """Folder with the jars of Kafka ``version``, corrected; the first call takes about ten seconds.

    Raises RuntimeError with Maven's words if they can't be resolved.
    """

    def fill(folder: Path) -> None:
        _resolve(POM, f"kafka_2.13-{version}.jar", version, folder)
        kafka_corrections.correct(folder)

    made_of = POM.read_bytes() + Path(kafka_corrections.__file__).read_bytes()
    return cached_folder(f"kafka-jars-{version}", hashlib.sha256(made_of).hexdigest(), fill)


def broker_jars(version: str) -> Path:
    """Folder with all jars of a broker: those of `kafka_jars`, and Sluice's own. Errors as there."""
    kafka = kafka_jars(version)

    def fill(folder: Path) -> None:
        for jar in kafka.glob("*.jar"):
            shutil.copy(jar, folder)
        logins_jar.add_to(folder)

    made_of = [kafka / ".stamp", Path(logins_jar.__file__), *logins_jar.SOURCES]
    stamp = hashlib.sha256(b"".join(file.read_bytes() for file in made_of)).hexdigest()
    return cached_state(f"broker-jars-{version}", stamp, fill)


def resolved(pom: Path, wanted: str, version: str, name: str) -> Path:
    """Folder ``name`` of the cache with what a POM asks for in ``kafka.version``: the jar ``wanted`` and what it needs.

    Errors as in ``kafka_jars``.
    """
    stamp = hashlib.sha256(pom.read_bytes()).hexdigest()
    return cached_folder(name, stamp, lambda folder: _resolve(pom, wanted, version, folder))


def _resolve(pom: Path, wanted: str, version: str, folder: Path) -> None:
    if shutil.which("mvn") is None:
        raise RuntimeError("Kafka's jars are resolved by Maven, and there is no mvn: run `make setup`")
    print(f"resolving {wanted} and what it needs (some 40 MB) …", flush=True)
    command = ["mvn", "-q", "-B", "-f", str(pom), f"-Dkafka.version={version}", "dependency:copy-dependencies"]
    command += ["-DincludeScope=runtime", f"-DoutputDirectory={folder}"]
    # A run of seconds doesn't gain what the JVM's second compiler costs.
    options = f"-XX:TieredStopAtLevel=1 {os.environ.get('MAVEN_OPTS', '')}"
    done = subprocess.run(command, env={**os.environ, "MAVEN_OPTS": options}, capture_output=True, text=True)
    if done.returncode != 0 or not (folder / wanted).exists():
        raise RuntimeError(f"`{' '.join(command)}` failed:\n{done.stdout[-4000:]}{done.stderr[-4000:]}")
