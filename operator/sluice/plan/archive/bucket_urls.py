"""The URLs of buckets as people type them, and the store, bucket and prefix that they name."""

import re
from typing import Literal, NamedTuple
from urllib.parse import SplitResult, urlsplit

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
    if parts.query or parts.fragment or parts.password:
        raise ValueError(
            "the bucket's URL contains a query string or a password. Remove it, and put the credentials in a Secret"
        )
    location = _read_cloud_host(parts) or _read_bucket_host(parts)
    path = [part for part in parts.path.split("/") if part]
    bucket = location.bucket
    if not bucket and path:
        bucket = path.pop(0)
    if not re.fullmatch(r"[A-Za-z0-9][A-Za-z0-9._-]*", bucket):
        raise ValueError(f"the bucket's URL doesn't contain a valid bucket name. {_FORMS}")
    if not all(re.fullmatch(r"[A-Za-z0-9._=-]+", part) and part.strip(".") for part in path):
        raise ValueError(
            "the bucket's prefix contains a part that isn't portable between storage services. Use only letters,"
            " digits and ._=-/"
        )
    return location._replace(bucket=bucket, prefix="/".join(path))


def _read_cloud_host(parts: SplitResult) -> BucketLocation | None:
    """The location, without a prefix, if the host is a cloud's own server. An empty bucket is in the URL's path."""
    if _SCHEMES.get(parts.scheme) == "Azure":
        azure = _AZURE_HOST.fullmatch(parts.hostname or "")
        if azure:  # such as abfss://CONTAINER@ACCOUNT.dfs.core.windows.net
            return BucketLocation("Azure", bucket=parts.username or "", prefix="", account=azure[1])
    if parts.scheme != "https":
        return None
    host = parts.netloc.lower()
    if azure := _AZURE_HOST.fullmatch(host):
        return BucketLocation("Azure", bucket="", prefix="", account=azure[1])
    if aws := _AWS_HOST.fullmatch(host):
        return BucketLocation("S3", bucket=aws[1] or "", prefix="", region=aws[2])
    if host in ("storage.googleapis.com", "storage.cloud.google.com"):
        return BucketLocation("GCS", bucket="", prefix="")
    return None


def _read_bucket_host(parts: SplitResult) -> BucketLocation:
    """The location, without a prefix, of a URL such as ``s3://BUCKET``. Raises ValueError for any other URL."""
    cloud = _SCHEMES.get(parts.scheme)
    bucket = parts.netloc
    if parts.scheme in ("http", "https") or (cloud and re.search(r":|\.amazonaws\.com$", bucket)):
        raise ValueError(f"the bucket's URL contains a server address. {_FORMS}, and set endpoint to the server's URL")
    if cloud is None or not bucket:
        raise ValueError(f"the bucket's URL doesn't specify a supported storage service and a bucket. {_FORMS}")
    return BucketLocation(cloud, bucket, prefix="")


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
