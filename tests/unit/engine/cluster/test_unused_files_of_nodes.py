"""The configurations and keys of old revisions are deleted, and nothing else."""

from harness.simulated_engine.world import World
from sluice.engine.cluster.nodes import delete_unused_files
from sluice.manifests import labels
from tests.unit.engine.cluster.found_objects import OURS, load, make_object


def mount(kind: str, config: str, tls: str) -> dict:
    """A StatefulSet or a pod with these files."""
    pod = {
        "volumes": [{"name": "config", "configMap": {"name": config}}, {"name": "tls", "secret": {"secretName": tls}}]
    }
    return make_object(kind, "node", OURS) | {"spec": pod if kind == "Pod" else {"template": {"spec": pod}}}


async def test_files_stay_while_the_spec_a_stateful_set_or_a_pod_refers_to_them():
    world, users = World.empty(), ("wanted", "rolling", "running")
    files = [
        make_object(kind, f"{user}-{part}", OURS | {labels.PART: part})
        for user in (*users, "old")
        for kind, part in (("ConfigMap", "config"), ("Secret", "tls"))
    ]
    others = [
        make_object("Secret", "old-listeners", OURS | {labels.PART: "listeners"}),
        make_object("Secret", "authority", OURS),
        make_object("ConfigMap", "placements", OURS | {labels.PART: "placements"}),
    ]
    nodes = mount("StatefulSet", "rolling-config", "rolling-tls"), mount("Pod", "running-config", "running-tls")
    await delete_unused_files(
        await load(world, *files, *others, *nodes), [mount("StatefulSet", "wanted-config", "wanted-tls")]
    )
    kept = {key.name for kind in ("ConfigMap", "Secret") for key in world.find_keys(kind)}
    assert kept == {"authority", "placements", *(f"{user}-{part}" for user in users for part in ("config", "tls"))}
