"""The status of a standby, for tests of the other kinds, which need no archive and no workers."""

from harness.simulated_engine.world import CLUSTER


def show_standby(world, key=CLUSTER, *, kafka_id="cluster", state="Following", **fields):
    standby = {"id": "west", "state": state, "primaryKafkaId": "east", "timeline": 1}
    restore = {"phase": "Running", "kafkaId": kafka_id, "startTime": "2026-01-01T00:00:00Z", "standby": standby}
    spec = {"restoreFrom": {"archive": {"name": "main"}, "follow": True}}
    world.merge(key, {"spec": spec, "status": {"clusterId": kafka_id, "restore": restore | fields}})


def show_promoted(world):
    show_standby(world, state="Promoted", phase="Completed")
