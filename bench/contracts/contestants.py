"""The commands of the contestants: Sluice's worker, and loops in Python and Java."""

import asyncio
import json
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

from bench.archive.programs import SLUICE
from bench.contracts.orders import CURRENT_ID, DEFINITIONS, ID_SHIFT, LEAST_AMOUNT
from bench.replay.listener import Listener
from bench.replay.replays import planned
from harness.builds.jars import resolved
from sluice.api.replay import ReplayJobSpec
from sluice.api.schema import TopicSchema
from sluice.engine.replay.assignment import build_record_rules
from sluice.plan.replay.planning.schema_conversion import map_versions
from sluice.schema.schema import Schema, Schemas
from sluice.versions import DEFAULT_KAFKA_VERSION
from sluice.worker.pace.rate import Rates
from sluice.worker.selection.record_rules import RecordRules

SOURCE: Final = "orders"
_HERE: Final = Path(__file__).parent
_SPECS: Final[dict[str, dict[str, Any]]] = {
    "migrate": {"target": {"topic": "copy", "schema": "Migrate"}},
    "translate": {"target": {"topic": "copy", "schema": "Translate"}},
    "opened": {"provenance": "Headers"},
    "select": {"select": {"value": {"cel": f"value.amount > {LEAST_AMOUNT}"}}},
}


def _declare_schema(shift: int) -> Schema:
    *earlier, current = ({"id": id_ + shift, "definition": json.dumps(one)} for id_, one in DEFINITIONS.items())
    spec = {"format": "Avro", "framing": "Confluent", "definition": current["definition"], "versions": earlier}
    return Schema.of(TopicSchema.model_validate({**spec, "schemaId": CURRENT_ID + shift}))


def build_rules(task: str) -> RecordRules:
    """The worker's rules, as the operator makes them of a ReplayJob and two Topics."""
    plain = {"clusterRef": {"name": "bench"}, "source": {"topic": SOURCE}, "target": {"topic": "copy"}}
    spec = ReplayJobSpec.model_validate(plain | _SPECS[task])
    source, target = _declare_schema(0), _declare_schema(ID_SHIFT if task == "translate" else 0)
    schemas = Schemas(read_by=source if spec.select else None)
    if spec.converts:
        mappings = map_versions(spec, source, target, {}, shared_registry=task != "translate")
        schemas = Schemas(read_by=source, read_there=target, mappings=mappings)
    return build_record_rules(spec, "bench/copy", schemas)


def compile_java_loop(folder: Path) -> str:
    """Put the loop's class and the schemas into ``folder``; returns the class path. Raises if Maven or Java fail."""
    version = DEFAULT_KAFKA_VERSION
    jars = resolved(_HERE / "pom.xml", f"kafka-clients-{version}.jar", version, f"migration-loop-{version}")
    path = ":".join(map(str, [folder, *sorted(jars.glob("*.jar"))]))
    compiler = ["java", "-XX:TieredStopAtLevel=1", "-m", "jdk.compiler/com.sun.tools.javac.Main", "-proc:none"]
    subprocess.run([*compiler, "-cp", path, "-d", folder, _HERE / "MigrationLoop.java"], check=True)
    for id_, definition in DEFINITIONS.items():
        (folder / f"{id_}.avsc").write_text(json.dumps(definition))
    return path


@dataclass(frozen=True)
class Contestants:
    """Makes the commands that copy `SOURCE`. ``folder`` is that of `compile_java_loop`."""

    bootstrap: str
    registry: str
    folder: Path
    class_path: str

    def prepare_command(self, who: str, task: str, targets: list[str]) -> list[str]:
        """The command for a copy to each target; only Java takes several."""
        if who == "python":
            loop = [sys.executable, "-m", "bench.contracts.python_loop"]
            return [*loop, task, self.bootstrap, self.registry, SOURCE, *targets]
        if who == "java":
            java = ["java", "-Xms512m", "-Xmx512m", "-XX:+UseParallelGC", "-cp", self.class_path, "MigrationLoop"]
            return [*java, self.bootstrap, str(self.folder), SOURCE, *targets]
        (target,) = targets
        plan, pace = self.folder / "plan.json", self.folder / "pace.json"
        plan.write_text(asyncio.run(planned(Listener(self.bootstrap), SOURCE, target, build_rules(task))).to_json())
        pace.write_text(Rates().to_json())
        return [
            *SLUICE,
            "replay-worker",
            f"--plan={plan}",
            f"--pace={pace}",
            f"--credentials={self.folder}",
            "--shard=0",
        ]
