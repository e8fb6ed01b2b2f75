"""Addresses as people type them, and the settings that they give. No test here sends a request."""

import json
import os
from datetime import timedelta
from pathlib import Path
from types import SimpleNamespace
from typing import Any
from unittest.mock import AsyncMock

import obstore
import pytest
from botocore.client import BaseClient
from botocore.loaders import JSONFileLoader
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import rsa

from harness.tls.company_pki import authority
from sluice.archive.errors import BucketRefusedError
from sluice.archive.store.cloud_settings import build_settings
from sluice.archive.store.interface import BucketAddress, BucketLock, open_store

AWS = {"AWS_ACCESS_KEY_ID": "AKIDMINE", "AWS_SECRET_ACCESS_KEY": "hush"}
AZURE = {"AZURE_STORAGE_ACCOUNT": "acme", "AZURE_STORAGE_KEY": "aHVzaA=="}
ENDPOINT = "http://127.0.0.1:9000"


@pytest.mark.parametrize(
    ("url", "location"),
    [
        ("s3://acme", ("S3", "acme", "", None, None)),
        (" S3://acme//kafka/main/\n", ("S3", "acme", "kafka/main", None, None)),
        ("https://acme.s3.eu-west-1.amazonaws.com/main", ("S3", "acme", "main", "eu-west-1", None)),
        ("https://s3.amazonaws.com/acme/main/", ("S3", "acme", "main", None, None)),
        ("gs://acme/main", ("GCS", "acme", "main", None, None)),
        ("https://storage.googleapis.com/acme/main", ("GCS", "acme", "main", None, None)),
        ("az://kafka/main", ("Azure", "kafka", "main", None, None)),
        ("abfs://kafka/main", ("Azure", "kafka", "main", None, None)),
        ("abfss://kafka@acme.dfs.core.windows.net/main", ("Azure", "kafka", "main", None, "acme")),
        ("https://acme.blob.core.windows.net/kafka/main", ("Azure", "kafka", "main", None, "acme")),
    ],
)
def test_a_url_names_its_store_bucket_and_prefix(url: str, location: tuple[object, ...]) -> None:
    assert BucketAddress(url=url).location == location


@pytest.mark.parametrize(
    ("address", "remedy"),
    [
        (BucketAddress(url="acme/main"), "s3://BUCKET/PREFIX"),
        (BucketAddress(url="s3:///main"), "s3://BUCKET/PREFIX"),
        (BucketAddress(url="https://minio.example.com/acme"), "set endpoint"),
        (BucketAddress(url="s3://minio:9000/acme"), "set endpoint"),
        (BucketAddress(url="s3://me:hush@acme/main"), "in a Secret"),
        (BucketAddress(url="https://acme.blob.core.windows.net/kafka?sig=hush"), "in a Secret"),
        (BucketAddress(url="s3://acme/../main"), "Use only letters"),
        (BucketAddress(url="s3://acme", endpoint="http://me:hush@127.0.0.1", credentials=AWS), "without credentials"),
        (BucketAddress(url="s3://acme", endpoint="http://127.0.0.1:99999", credentials=AWS), "https://HOST:PORT"),
        (BucketAddress(url="s3://acme", endpoint=ENDPOINT, region="EU West", credentials=AWS), "such as eu-west-1"),
        (BucketAddress(url="s3://acme", endpoint=ENDPOINT, credentials=AWS, ca="hush"), "BEGIN CERTIFICATE"),
        (BucketAddress(url="s3://acme", endpoint=ENDPOINT), "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"),
        (
            BucketAddress(url="s3://acme", endpoint=ENDPOINT, credentials={**AWS, "AWS_ACCESS_KEY_ID": ""}),
            "AWS_ACCESS_KEY_ID and",
        ),
        (
            BucketAddress(url="az://kafka", endpoint=ENDPOINT, credentials={"AZURE_STORAGE_KEY": "hush"}),
            "AZURE_STORAGE_ACCOUNT",
        ),
        (
            BucketAddress(url="az://kafka", endpoint=ENDPOINT, credentials={"AZURE_STORAGE_ACCOUNT": "a"}),
            "AZURE_STORAGE_KEY",
        ),
        (
            BucketAddress(url="az://kafka", endpoint=ENDPOINT, credentials={**AZURE, "AZURE_STORAGE_KEY": "hush!"}),
            "Copy them again",
        ),
        (BucketAddress(url="az://kafka", endpoint=ENDPOINT, region="westeurope", credentials=AZURE), "Remove region"),
        (BucketAddress(url="gs://acme", endpoint=ENDPOINT, credentials=AWS), "one service account"),
    ],
)
def test_a_wrong_address_is_refused_with_a_remedy_and_no_secret(address: BucketAddress, remedy: str) -> None:
    with pytest.raises(BucketRefusedError, match=remedy) as refused:
        open_store(address)
    assert "hush" not in str(refused.value)


@pytest.mark.parametrize("url", ["az://kafka", "gs://acme"])
def test_a_lock_is_refused_outside_s3(url: str) -> None:
    with pytest.raises(BucketRefusedError, match="only in S3"):
        open_store(BucketAddress(url=url, endpoint=ENDPOINT, credentials=AZURE), BucketLock("Governance", 1))


def test_a_mounted_secret_gives_credentials_region_and_endpoint(tmp_path: Path) -> None:
    (tmp_path / "..data").mkdir()
    for name, value in {**AWS, "AWS_REGION": "eu-west-1", "AWS_ENDPOINT_URL": "127.0.0.1:9000/"}.items():
        (tmp_path / name).write_text(f"{value}\n")
    address = BucketAddress.from_folder("s3://acme", tmp_path)
    expected = {"secret_access_key": "hush", "region": "eu-west-1", "endpoint": "https://127.0.0.1:9000"}
    assert expected.items() <= build_settings(address).items()
    assert "hush" not in repr(address)
    with pytest.raises(BucketRefusedError, match="one file for each key"):
        BucketAddress.from_folder("s3://acme", tmp_path / "missing")


def test_an_ambient_identity_has_settings_without_credentials(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("AWS_REGION", "eu-north-1")
    settings = build_settings(BucketAddress(url="s3://acme", endpoint=ENDPOINT, ambient_identity=True))
    assert (settings["region"], "access_key_id" in settings) == ("eu-north-1", False)
    assert build_settings(BucketAddress(url="gs://acme", ambient_identity=True)) == {}
    azure = BucketAddress(url="az://kafka", endpoint="https://acme.blob.core.windows.net/", ambient_identity=True)
    assert build_settings(azure) == {"account_name": "acme", "endpoint": "https://acme.blob.core.windows.net"}


async def test_the_environment_changes_no_store_with_static_credentials(monkeypatch: pytest.MonkeyPatch) -> None:
    other = "http://127.0.0.1:9001"
    variables = dict.fromkeys(("AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_S3", "AZURE_STORAGE_ENDPOINT"), other)
    variables |= dict.fromkeys(("AWS_SESSION_TOKEN", "AWS_PROFILE", "AWS_REGION", "AZURE_STORAGE_TOKEN"), "ambient")
    for name, value in (variables | {"AWS_USE_FIPS_ENDPOINT": "true"}).items():
        monkeypatch.setenv(name, value)
    s3: Any = open_store(BucketAddress(url="s3://acme/main", endpoint=ENDPOINT, credentials=AWS))
    azure = open_store(BucketAddress(url="az://acme/main", endpoint=ENDPOINT, credentials=AZURE))
    by_obstore = obstore.sign(s3.client, "GET", "main/a", timedelta(minutes=1))
    for url in (by_obstore, await s3.sign("a", None, 60), await azure.sign("a", None, 60)):
        assert url.startswith(f"{ENDPOINT}/acme/main/a?")
        assert "ambient" not in url
    assert os.popen("echo $AWS_PROFILE").read() == "ambient\n"  # noqa: S605, ASYNC220


async def test_gcs_signs_with_the_service_account_of_a_secret() -> None:
    pem = rsa.generate_private_key(65537, 2048).private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
    )
    account = {"type": "service_account", "private_key": pem.decode(), "private_key_id": "1", "client_email": "me@acme"}
    address = BucketAddress.from_secret("gs://acme/main/", {"key.json": json.dumps(account)}, endpoint=ENDPOINT)
    url = await open_store(address).sign("packs/a", None, 60)
    assert url.startswith(f"{ENDPOINT}/acme/main")
    assert "X-Goog-Credential=me%40acme" in url


def test_an_endpoint_that_ends_with_the_bucket_is_shown_whole_with_the_remedy() -> None:
    store: Any = open_store(BucketAddress(url="s3://acme/main", endpoint=f"{ENDPOINT}/acme", credentials=AWS))
    said = str(store.explain_failure("list versions", "status code: 404 <Code>NoSuchKey</Code>"))
    assert f"at {ENDPOINT}/acme: " in said
    assert "Remove the bucket's name from the endpoint" in said


async def test_a_further_s3_store_loads_no_description_of_the_api_and_keeps_its_own_credentials(monkeypatch) -> None:
    await open_store(BucketAddress(url="s3://acme/main", endpoint=ENDPOINT, credentials=AWS)).sign("a", None, 60)
    loaded: list[str] = []
    load_file = JSONFileLoader.load_file
    monkeypatch.setattr(JSONFileLoader, "load_file", lambda self, path: loaded.append(path) or load_file(self, path))
    store = open_store(
        BucketAddress(url="s3://acme/main", endpoint=ENDPOINT, credentials={**AWS, "AWS_ACCESS_KEY_ID": "second"})
    )
    assert "X-Amz-Credential=second%2F" in await store.sign("a", None, 60)
    assert loaded == []


async def test_a_store_that_is_kept_notices_that_a_bucket_has_other_versions_now() -> None:
    now = 0
    store: Any = open_store(BucketAddress(url="s3://acme/main", endpoint=ENDPOINT, credentials=AWS), clock=lambda: now)
    store.client = SimpleNamespace(get_async=AsyncMock())
    assert "versionId=original" in await store.sign("a", "original", 60)
    store.client.get_async.side_effect = FileNotFoundError
    store._find_oldest = AsyncMock(return_value={"a": "copied"})
    now += 300_000
    assert "versionId=copied" in await store.sign("a", "original", 60)


def test_a_store_that_is_dropped_closes_its_connections_and_removes_its_file_at_once(monkeypatch) -> None:
    closed: list[object] = []
    monkeypatch.setattr(BaseClient, "close", lambda client: closed.append(client))
    store: Any = open_store(
        BucketAddress(url="s3://acme/main", endpoint=ENDPOINT, credentials=AWS, ca=authority("CA").pem)
    )
    client, ca_file = store.boto, Path(store._ca_file.name)
    assert ca_file.exists()
    del store
    assert client in closed
    assert not ca_file.exists()
