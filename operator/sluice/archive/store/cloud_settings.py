"""Builds obstore's settings for a bucket from its address, the keys of a Secret and the environment."""

import json
import os
import re
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from typing import Final
from urllib.parse import urlsplit

from sluice.archive.errors import BucketRefusedError
from sluice.archive.store.interface import BucketAddress
from sluice.plan.archive.bucket_urls import parse_endpoint

# A signed CRC protects the bytes for less than half the processor time of a signed SHA-256.
_CHECKSUM: Final = "CRC64NVME"
_STS_ENDPOINT: Final = "AWS_ENDPOINT_URL_STS"


def build_settings(address: BucketAddress) -> dict[str, str]:
    """The configuration of the address's store in obstore. Raises ``ValueError`` for a wrong endpoint."""
    cloud = address.location.cloud
    if address.region and cloud != "S3":
        raise BucketRefusedError(f"a region can only be set for S3, but the bucket is in {cloud}. Remove region")
    if (address.server_side_encryption or address.kms_key_id) and cloud != "S3":
        raise BucketRefusedError(
            f"server-side encryption can only be set for S3, but the bucket is in {cloud}. Remove serverSideEncryption"
            " and kmsKeyId, and set the bucket's default key instead"
        )
    settings = {"S3": _build_for_s3, "Azure": _build_for_azure, "GCS": _build_for_gcs}[cloud](address)
    return {name: value for name, value in settings.items() if value}


def _find(keys: Mapping[str, str], *names: str) -> str:
    return next((keys[name] for name in names if keys.get(name)), "")


def _require(address: BucketAddress, found: object, needed: str) -> None:
    if not found and not address.ambient_identity:
        raise BucketRefusedError(f"the credentials for the bucket are incomplete. The Secret must contain {needed}")


def _build_for_s3(address: BucketAddress) -> dict[str, str]:
    """Return the storage library's settings for an S3 bucket. The address takes precedence over the Secret's keys."""
    keys = address.credentials
    key_id, secret = _find(keys, "AWS_ACCESS_KEY_ID"), _find(keys, "AWS_SECRET_ACCESS_KEY")
    token = _find(keys, "AWS_SESSION_TOKEN")
    _require(address, key_id and secret, "the keys AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")
    is_visible_ascii = all("!" <= character <= "~" for character in key_id + token)
    if not is_visible_ascii:
        raise BucketRefusedError("AWS_ACCESS_KEY_ID or AWS_SESSION_TOKEN contains a space or a line break. Remove it")
    endpoint = address.endpoint or _find(keys, "AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL")
    region_sources = {**os.environ, **keys} if address.ambient_identity else keys
    region = address.region or address.location.region or _find(region_sources, "AWS_REGION", "AWS_DEFAULT_REGION")
    if not re.fullmatch(r"[A-Za-z0-9-]*", region):
        raise BucketRefusedError(
            "the region contains a space or another invalid character. Set it to a code such as eu-west-1"
        )
    return {
        "access_key_id": key_id,
        "secret_access_key": secret,
        "session_token": token,
        "region": region or "us-east-1",
        "endpoint": endpoint and parse_endpoint(endpoint),
        "unsigned_payload": "true",
        "checksum_algorithm": _CHECKSUM,
        "server_side_encryption": address.server_side_encryption or ("aws:kms" if address.kms_key_id else ""),
        "sse_kms_key_id": address.kms_key_id or "",
    }


def _build_for_azure(address: BucketAddress) -> dict[str, str]:
    """Return the storage library's settings for an Azure container.

    The parts of a connection string count as keys of the Secret. An account key is preferred to a service principal.
    """
    keys = dict(address.credentials)
    for part in keys.get("AZURE_STORAGE_CONNECTION_STRING", "").split(";"):
        name, _, value = part.strip().partition("=")
        keys[name] = value
    account = address.location.account or _find(
        keys, "AZURE_STORAGE_ACCOUNT", "AZURE_STORAGE_ACCOUNT_NAME", "AccountName"
    )
    if not account and ".blob.core." in (address.endpoint or ""):
        account = urlsplit(parse_endpoint(address.endpoint or "")).netloc.partition(".")[0]
    if not account:
        raise BucketRefusedError(
            "no Azure storage account is specified. Set endpoint to https://ACCOUNT.blob.core.windows.net, or add the"
            " key AZURE_STORAGE_ACCOUNT to the Secret"
        )
    login = {"account_key": _find(keys, "AZURE_STORAGE_KEY", "AZURE_STORAGE_ACCOUNT_KEY", "AccountKey")}
    if not login["account_key"]:
        login = {name: _find(keys, f"AZURE_{name.upper()}") for name in ("client_id", "client_secret", "tenant_id")}
    _require(
        address,
        all(login.values()),
        "the key AZURE_STORAGE_KEY, or AZURE_CLIENT_ID, AZURE_CLIENT_SECRET and AZURE_TENANT_ID. "
        "A SAS token isn't enough, since it can't sign URLs",
    )
    endpoint = address.endpoint or _find(keys, "BlobEndpoint")
    endpoint = endpoint or f"{account}.blob.{_find(keys, 'EndpointSuffix') or 'core.windows.net'}"
    return {"account_name": account, "endpoint": parse_endpoint(endpoint), **login}


def _build_for_gcs(address: BucketAddress) -> dict[str, str]:
    accounts = set()
    for value in address.credentials.values():
        with suppress(ValueError, AttributeError):
            if json.loads(value).get("type") == "service_account":
                accounts.add(value)
    _require(address, len(accounts) == 1, "the JSON key of exactly one service account, under any name")
    return {
        "service_account_key": min(accounts, default=""),
        "base_url": parse_endpoint(address.endpoint) if address.endpoint else "",
    }


def find_server(settings: Mapping[str, str]) -> str:
    """The URL of the server that these settings lead to."""
    default = f"https://s3.{settings['region']}.amazonaws.com" if "region" in settings else ""
    parts = urlsplit(_find(settings, "endpoint", "base_url") or default or "https://storage.googleapis.com")
    return f"{parts.scheme}://{parts.netloc}"


def build_upload_headers(settings: Mapping[str, str], *, lock_mode: str = "", locked_until: str = "") -> dict[str, str]:
    """The headers that an upload needs in addition to those of obstore.

    Amazon requires the checksum's name for each object that gets a lock, also from the bucket's default retention.
    Other servers get it only with a lock, because one that ignores the checksum may reject its name.
    """
    headers = {}
    is_amazon = re.search(r"\.amazonaws\.com(\.cn)?(:443)?$", find_server(settings))
    if lock_mode or is_amazon:
        headers["x-amz-sdk-checksum-algorithm"] = _CHECKSUM
    if lock_mode:
        headers["x-amz-object-lock-mode"] = lock_mode.upper()
        headers["x-amz-object-lock-retain-until-date"] = locked_until
    return headers


@contextmanager
def hide_environment(ambient_identity: bool) -> Iterator[None]:
    """Keep obstore from reading variables, which could redirect a store or replace its credentials.

    It reads them while a store is created, and has no option against that. An ambient identity needs them, so
    then only the endpoints of stores are hidden. ``os.environ``, which Python's other threads read, stays as it is.

    The endpoint of STS gets the identity's token. So it comes only from the environment of the pod that owns the token,
    as it does for botocore, and never from an Archive's storage or its Secret.
    """
    prefixes: tuple[str, ...] = ("AWS_ENDPOINT", "AZURE_ENDPOINT", "AZURE_STORAGE_ENDPOINT", "GOOGLE_BASE_URL")
    if not ambient_identity:
        prefixes = (
            "AWS_",
            "AZURE_",
            "GOOGLE_",
            "SERVICE_ACCOUNT",
            "IDENTITY_",
            "HTTP_PROXY",
            "HTTPS_PROXY",
            "ALL_PROXY",
        )
    hidden = {name: value for name, value in os.environ.items() if name.upper().startswith(prefixes)}
    if ambient_identity:
        hidden.pop(_STS_ENDPOINT, None)
    for name in hidden:
        os.unsetenv(name)
    try:
        yield
    finally:
        for name, value in hidden.items():
            os.putenv(name, value)
