"""A story of a cluster whose volumes are directories on one large disk, as in the demo."""

import json

from harness.simulation.history import story
from harness.simulation.subjects.cluster import CLUSTER

HOSTS_DISK = 10 * 2**40


def test_the_doctor_ignores_other_programs_on_the_hosts_disk_until_it_is_nearly_full():
    with story("production", 4) as simulation:
        cluster = simulation.cluster
        brokers = [simulation.kafka.brokers[node] for node in cluster.list_brokers()]
        cluster.nodes.driver.measure_file_system = lambda _: HOSTS_DISK

        def fill_to(per_mille):
            for broker in brokers:
                broker.disk_bytes = HOSTS_DISK
                broker.other_bytes = HOSTS_DISK * per_mille // 1000
            cluster.pass_time(120)

        def ask_doctor():
            result = simulation.command("doctor", "-n", CLUSTER.namespace, "-o", "json")
            return [one["what"] for one in json.loads(result.stdout)["findings"] if one["reason"] == "DiskFilling"]

        for per_mille in range(500, 800, 50):
            fill_to(per_mille)
        assert {(disk["room"], disk["shared"]) for disk in simulation.get_status(CLUSTER)["storage"]} == {
            ("Enough", True)
        }
        assert ask_doctor() == []

        fill_to(999)
        warnings = ask_doctor()
        assert len(warnings) == len(brokers)
        assert all("Free up space in that file system" in warning for warning in warnings)
        fill_to(0)
