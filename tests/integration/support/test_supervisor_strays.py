"""The supervisor's requests for stray folders, with the operator's client and a script in Kafka's place."""

from contextlib import suppress

import pytest

from harness.builds.cache import ROOT
from sluice.kafka.settings import ConnectionSettings
from sluice.kafka.supervisors import NoSupervisorError, SupervisorError
from sluice.manifests import names
from sluice.plan.replicas.stray_folders import StrayEvidence, StrayFolder
from tests.integration.support.supervisor_pod import CLIENT, SEGMENT, TOPIC_ID, Pod, pod
from tests.support import volumes

__all__ = ["pod"]

STRAY = f"my-topic.v1-12.{'0a' * 16}-stray"


def test_the_image_configures_the_supervisor_port_that_the_operator_uses() -> None:
    assert f"SLUICE_SUPERVISOR_ADDRESS=:{names.SUPERVISOR_PORT}\n" in (ROOT / "broker_image/Dockerfile").read_text()


async def test_deleting_a_stray_folder_frees_its_space_although_kafka_has_the_segments_open(pod: Pod) -> None:
    folder, live = pod.add_replica(STRAY), pod.add_replica("my-topic.v1-12")
    pod.start()
    expected = StrayFolder(
        name=STRAY,
        topic="my-topic.v1",
        partition=12,
        topic_id=TOPIC_ID,
        size_bytes=1000,
        evidence=StrayEvidence(None, topic_deleted=False),
    )
    assert await CLIENT.list_stray_folders(pod.host, pod.settings()) == [expected]
    with (folder / SEGMENT).open("rb") as segment:
        for _ in range(2):
            assert await CLIENT.delete_stray_folders(pod.host, pod.settings(), [STRAY]) == [STRAY]
        assert segment.read() == b""
    assert await CLIENT.list_stray_folders(pod.host, pod.settings()) == []
    assert (list(pod.data.parent.iterdir()), list(pod.data.iterdir())) == ([pod.data], [live])


async def test_nothing_but_a_stray_folder_can_be_deleted(pod: Pod) -> None:
    others = ["orders-0", "__cluster_metadata-0", f"{STRAY}-0", STRAY.replace("stray", "future"), f"../{STRAY}"]
    folders = [pod.add_replica(name) for name in others]
    (pod.data / STRAY).symlink_to(folders[0])
    pod.start()
    assert await CLIENT.list_stray_folders(pod.host, pod.settings()) == []
    for name in (*others, STRAY, f"{STRAY}/../orders-0", "", "."):
        with pytest.raises(SupervisorError, match=r"isn't (the name of a stray|a) folder"):
            await CLIENT.delete_stray_folders(pod.host, pod.settings(), [name])
    assert [(folder / SEGMENT).stat().st_size for folder in folders] == [1000] * len(folders)


async def test_only_the_operator_is_accepted_with_the_certificates_that_are_mounted_now(pod: Pod) -> None:
    folder, previous = pod.add_replica(STRAY), pod.authority
    pod.start()
    assert await CLIENT.list_stray_folders(pod.host, pod.settings())
    pod.mount_new_authority()
    anonymous = ConnectionSettings(bootstrap_servers=(), tls=True, ca_pem=pod.authority.cert_pem)
    for refused in (anonymous, pod.settings(names.NODE_PRINCIPAL), pod.settings(issuer=previous)):
        with pytest.raises(SupervisorError):
            await CLIENT.delete_stray_folders(pod.host, refused, [STRAY])
    assert folder.exists()
    assert await CLIENT.delete_stray_folders(pod.host, pod.settings(), [STRAY]) == [STRAY]


async def test_while_kafka_loads_its_logs_nothing_is_listed_or_deleted(pod: Pod) -> None:
    folder = pod.add_replica(STRAY)
    pod.run()
    pod.wait_for_port()
    with pytest.raises(SupervisorError, match="still loading its logs"):
        await CLIENT.list_stray_folders(pod.host, pod.settings())
    with pytest.raises(SupervisorError, match="still loading its logs"):
        await CLIENT.delete_stray_folders(pod.host, pod.settings(), [STRAY])
    assert folder.exists()


async def test_an_interrupted_deletion_is_finished_by_the_next_container(pod: Pod) -> None:
    pod.add_replica(STRAY).rename(pod.data.parent / "sluice-deleting")
    pod.start()
    assert await CLIENT.list_stray_folders(pod.host, pod.settings()) == []
    assert list(pod.data.parent.iterdir()) == [pod.data]


@pytest.mark.skipif(not volumes.ROOT, reason="it takes root to mount a volume")
async def test_a_container_that_waits_for_disk_space_lets_the_operator_delete_stray_folders(pod: Pod) -> None:
    (volume := pod.data.parent).mkdir()
    with volumes.mounted(volume, 80):
        (pod.add_replica(STRAY) / SEGMENT).write_bytes(bytes(30 * 2**20))
        assert pod.run("--with-disk", str(volume)).wait() == 1
        waiting = pod.run("--with-disk", str(volume))
        pod.wait_for_port()
        assert len(await CLIENT.list_stray_folders(pod.host, pod.settings())) == 1
        with suppress(SupervisorError):  # it may notice the room, and end, before it has answered
            await CLIENT.delete_stray_folders(pod.host, pod.settings(), [STRAY])
        assert waiting.wait() == 0, "the next container starts Kafka"


async def test_a_pod_without_the_supervisor_port_is_reported_as_another_image(pod: Pod) -> None:
    with pytest.raises(NoSupervisorError, match="Only Sluice's broker image"):
        await CLIENT.list_stray_folders(f"127.0.0.1:{pod.listener.getsockname()[1]}", pod.settings())
