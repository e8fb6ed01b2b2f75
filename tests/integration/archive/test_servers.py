"""The servers of these tests do what an archive relies on."""

import base64
from datetime import UTC, datetime, timedelta
from urllib.error import HTTPError
from urllib.request import urlopen

import obstore
import pytest
from botocore.exceptions import ClientError
from obstore.exceptions import AlreadyExistsError
from obstore.store import AzureStore, S3Store

from harness.servers.object_store import S3Server
from harness.servers.vault import VaultServer


@pytest.fixture(params=["s3", "azurite"])
def store(request: pytest.FixtureRequest) -> S3Store | AzureStore:
    server = request.getfixturevalue(request.param)
    if request.param == "s3":
        return server.open_store(server.create_bucket(), writer=True)
    return server.open_store(server.create_container())


def test_an_object_is_created_only_once_and_read_in_ranges(store: S3Store | AzureStore) -> None:
    store.put("packs/1", b"0123456789", mode="create")
    with pytest.raises(AlreadyExistsError):
        store.put("packs/1", b"other", mode="create")
    assert bytes(store.get_range("packs/1", start=2, end=5)) == b"234"
    assert [found["path"] for found in store.list("packs").collect()] == ["packs/1"]


def test_a_signed_url_gives_access_to_only_its_own_object(store: S3Store | AzureStore) -> None:
    store.put("packs/1", b"first")
    store.put("packs/2", b"second")
    url = obstore.sign(store, "GET", "packs/1", timedelta(minutes=10))
    with urlopen(url) as answer:  # noqa: S310
        assert answer.read() == b"first"
    with pytest.raises(HTTPError, match="403"):
        urlopen(url.replace("packs/1", "packs/2"))  # noqa: S310


def test_not_even_the_administrator_can_delete_a_version_that_the_archive_writer_has_locked(s3: S3Server) -> None:
    place = {"Bucket": s3.create_bucket(locked=True), "Key": "pack"}
    writer, until = s3.client(writer=True), datetime.now(UTC).replace(microsecond=0) + timedelta(days=1)
    assert writer.get_object_lock_configuration(Bucket=place["Bucket"])["ObjectLockConfiguration"]
    written = writer.put_object(**place, Body=b"kept", ObjectLockMode="COMPLIANCE", ObjectLockRetainUntilDate=until)
    version = {**place, "VersionId": written["VersionId"]}
    longer = {"Mode": "COMPLIANCE", "RetainUntilDate": until + timedelta(days=1)}
    writer.put_object_retention(**version, Retention=longer)
    assert writer.get_object_retention(**version)["Retention"] == longer
    with pytest.raises(ClientError, match="AccessDenied"):
        s3.client().delete_object(**version)
    assert [one["VersionId"] for one in writer.list_object_versions(Bucket=place["Bucket"])["Versions"]] == [
        written["VersionId"]
    ]
    assert writer.get_object(**version)["Body"].read() == b"kept"


def test_the_archive_writers_credentials_cannot_delete_objects(s3: S3Server) -> None:
    bucket, writer = s3.create_bucket(), s3.client(writer=True)
    writer.put_object(Bucket=bucket, Key="pack", Body=b"kept")
    with pytest.raises(ClientError, match="AccessDenied"):
        writer.delete_object(Bucket=bucket, Key="pack")
    with pytest.raises(obstore.exceptions.BaseError, match="AccessDenied"):
        s3.open_store(bucket, writer=True).delete(["pack"])
    assert writer.get_object(Bucket=bucket, Key="pack")["Body"].read() == b"kept"
    s3.client().delete_object(Bucket=bucket, Key="pack")
    assert writer.list_objects_v2(Bucket=bucket)["KeyCount"] == 0


def test_the_archive_writers_credentials_allow_multipart_uploads(s3: S3Server) -> None:
    store, pack = s3.open_store(s3.create_bucket(), writer=True), bytes(range(256)) * 24_000
    store.put("pack", pack, use_multipart=True)
    assert bytes(store.get("pack").bytes()) == pack


def test_objects_in_many_buckets_survive_a_pause_and_a_kill_of_the_server(s3: S3Server) -> None:
    client, buckets = s3.client(), [s3.create_bucket() for _ in range(12)]
    for bucket in buckets:
        client.put_object(Bucket=bucket, Key="pack", Body=bucket.encode())
    s3.pause()
    try:
        with pytest.raises(TimeoutError):
            urlopen(s3.endpoint, timeout=0.2)  # noqa: S310
    finally:
        s3.resume()
    assert s3.stores_objects()
    s3.kill()
    try:
        assert not s3.stores_objects()
    finally:
        s3.restart()
    assert [client.get_object(Bucket=bucket, Key="pack")["Body"].read().decode() for bucket in buckets] == buckets


def test_vault_unwraps_a_key_until_its_version_is_destroyed(vault: VaultServer) -> None:
    name, secret = vault.create_key(), base64.b64encode(b"a key of a day").decode()
    wrapped = {
        "ciphertext": vault.request("POST", f"transit/encrypt/{name}", {"plaintext": secret})["data"]["ciphertext"]
    }
    vault.request("POST", f"transit/keys/{name}/rotate")
    assert vault.request("POST", f"transit/decrypt/{name}", wrapped)["data"]["plaintext"] == secret
    vault.request("POST", f"transit/keys/{name}/config", {"min_decryption_version": 2, "min_encryption_version": 2})
    vault.request("POST", f"transit/keys/{name}/trim", {"min_available_version": 2})
    with pytest.raises(HTTPError, match="400"):
        vault.request("POST", f"transit/decrypt/{name}", wrapped)
    with pytest.raises(HTTPError, match="400"):
        vault.request("POST", f"transit/keys/{name}/config", {"min_decryption_version": 1})
