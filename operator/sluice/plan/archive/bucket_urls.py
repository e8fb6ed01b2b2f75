"""The URLs of buckets as people type them, and the store, bucket and prefix that they name."""

from __future__ import annotations

import re
from typing import Literal, NamedTuple
from urllib.parse import urlsplit

Cloud = Literal["S3", "Azure", "GCS"]

_SCHEMES: dict[str, Cloud] = {"s3": "S3", "s3a": "S3", "gs": "GCS", "gcs": "GCS"}
_SCHEMES |= dict.fromkeys(("az", "azure", "abfs", "abfss", "wasb", "wasbs"), "Azure")
_AWS_HOST = re.compile(r"(?:(.+)\.)?s3(?:[.-]([a-z]{2}(?:-[a-z]+)+-\d+))?\.amazonaws\.com")
_AZURE_HOST = re.compile(r"([a-z0-9]+)\.(?:blob|dfs)\.core\.windows\.net")
_OWN_SERVERS = re.compile(
    r"https://[a-z0-9.-]+\.(?:blob\.core\.(?:windows\.net|usgovcloudapi\.net|chinacloudapi\.cn)|googleapis\.com)(?::443)?/?"
)
_FORMS = "Set it to s3://BUCKET/PREFIX, gs://BUCKET/PREFIX or az://CONTAINER/PREFIX"


class BucketLocation(NamedTuple):
    """A ``prefix``, without slashes at its ends, in a bucket. Some URLs name a ``region`` or an ``account``."""

    cloud: Cloud
    bucket: str
    prefix: str
    region: str | None = None
    account: str | None = None


def parse_bucket_url(url: str) -> BucketLocation:
    """Read a bucket's URL. A ``ValueError`` has the remedy, and never the URL, which may contain a secret."""
    parts = urlsplit(url.strip())
    path = [part for part in parts.path.split("/") if part]
    cloud, bucket, region, account = _SCHEMES.get(parts.scheme), parts.netloc, None, None
    if parts.query or parts.fragment or parts.password:
        raise ValueError(
            "the bucket's URL contains a query string or a password. Remove it, and put the credentials in a Secret"
        )
    if cloud == "Azure" and (azure := _AZURE_HOST.fullmatch(parts.hostname or "")):
        bucket, account = parts.username or "", azure[1]
    elif parts.scheme == "https" and (azure := _AZURE_HOST.fullmatch(parts.netloc.lower())):
        cloud, bucket, account = "Azure", "", azure[1]
    elif parts.scheme == "https" and (aws := _AWS_HOST.fullmatch(parts.netloc.lower())):
        cloud, bucket, region = "S3", aws[1] or "", aws[2]
    elif parts.scheme == "https" and parts.netloc.lower() in ("storage.googleapis.com", "storage.cloud.google.com"):
        cloud, bucket = "GCS", ""
    elif parts.scheme in ("http", "https") or (cloud and re.search(r":|\.amazonaws\.com$", bucket)):
        raise ValueError(f"the bucket's URL contains a server address. {_FORMS}, and set endpoint to the server's URL")
    elif cloud is None or not bucket:
        raise ValueError(f"the bucket's URL doesn't specify a supported storage service and a bucket. {_FORMS}")
    if not bucket and path:
        bucket = path.pop(0)
    if not re.fullmatch(r"[A-Za-z0-9][A-Za-z0-9._-]*", bucket):
        raise ValueError(f"the bucket's URL doesn't contain a valid bucket name. {_FORMS}")
    if not all(re.fullmatch(r"[A-Za-z0-9._=-]+", part) and part.strip(".") for part in path):
        raise ValueError(
            "the bucket's prefix contains a part that isn't portable between storage services. Use only letters,"
            " digits and ._=-/"
        )
    return BucketLocation(cloud, bucket, "/".join(path), region, account)


def parse_endpoint(endpoint: str) -> str:
    """A server's URL without a slash at its end. A bare host name means HTTPS."""
    text = endpoint.strip()
    parts = urlsplit(text if "://" in text else f"https://{text}")
    server = re.fullmatch(r"(?:[A-Za-z0-9._-]+|\[[0-9a-fA-F:]+\])(?::([0-9]+))?", parts.netloc)
    if parts.scheme not in ("http", "https") or not server or int(server[1] or 0) > 65535 or " " in parts.path:
        raise ValueError("the endpoint isn't a valid server URL. Set it to https://HOST:PORT, without credentials")
    if parts.query or parts.fragment:
        raise ValueError("the endpoint contains a query string. Remove it, and put the credentials in a Secret")
    return f"{parts.scheme}://{parts.netloc}{parts.path.rstrip('/')}"


def may_get_identity(url: str, endpoint: str) -> bool:
    """Whether a server may see a cloud identity. S3 gets signatures, but Azure and GCS get reusable tokens."""
    return url.startswith("s3:") or bool(_OWN_SERVERS.fullmatch(endpoint))
