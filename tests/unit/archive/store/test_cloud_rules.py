"""The real libraries against servers on loopback that enforce the rules which Amazon, Microsoft and Google document."""

import json
import os
import time
from contextlib import asynccontextmanager
from dataclasses import replace
from datetime import datetime
from email.utils import formatdate
from types import SimpleNamespace

import pytest
from aiohttp import web
from aiohttp.test_utils import RawTestServer
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import rsa

from sluice.archive.errors import BucketBusyError, BucketRefusedError, BucketUnreachableError, RetentionPolicyError
from sluice.archive.keys.access import ArchiveAccess
from sluice.archive.store import busy_retries, cloud_store, signed_reader
from sluice.archive.store.bucket_check import check_signed_url
from sluice.archive.store.cloud_settings import build_settings, build_upload_headers
from sluice.archive.store.interface import BucketAddress, BucketLock, open_signed_reader, open_store
from sluice.worker.archiver.assignment import WriterAssignment
from sluice.worker.archiver.process import open_bucket
from sluice.worker.kafka_access import KafkaAccess
from tests.support.loopback_tls import make_loopback_tls

AWS = {"AWS_ACCESS_KEY_ID": "AKIDMINE", "AWS_SECRET_ACCESS_KEY": "hush"}
AZURE = {"AZURE_STORAGE_ACCOUNT": "acme", "AZURE_STORAGE_KEY": "aHVzaA=="}
KMS_KEY = "arn:aws:kms:eu-west-1:111122223333:key/1234abcd"
STORED = {"ETag": '"1"', "Last-Modified": "Fri, 01 Jan 2027 00:00:00 GMT"}


@pytest.fixture(autouse=True)
def no_retries(monkeypatch):
    monkeypatch.setattr(cloud_store, "RETRIES", 0)
    monkeypatch.setattr(busy_retries, "PAUSES", ())


@pytest.fixture(scope="module")
def credentials():
    """Static credentials by scheme, so that no library searches for an identity."""
    pem = rsa.generate_private_key(65537, 2048).private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
    )
    account = {"type": "service_account", "private_key": pem.decode(), "private_key_id": "1", "client_email": "me@acme"}
    return {"s3": AWS, "az": AZURE, "gs": {"key.json": json.dumps(account | {"disable_oauth": True})}}


@asynccontextmanager
async def serve(respond, **options):
    async def handle(request):
        await request.read()
        return await respond(request)

    server = RawTestServer(handle, host="127.0.0.1")
    await server.start_server(**options)
    try:
        yield str(server.make_url(""))
    finally:
        await server.close()


def reject(status, code, **headers):
    body = f"<Error><Code>{code}</Code><Message>AKIDMINE</Message></Error>"
    return web.Response(status=status, text=body, headers=headers)


def always(status, code):
    async def respond(_):
        return reject(status, code)

    return respond


@pytest.mark.parametrize(
    ("fields", "required"),
    [
        ({"server_side_encryption": "AES256"}, ("AES256", None)),
        ({"kms_key_id": KMS_KEY}, ("aws:kms", KMS_KEY)),
        ({"server_side_encryption": "aws:kms:dsse", "kms_key_id": KMS_KEY}, ("aws:kms:dsse", KMS_KEY)),
    ],
)
@pytest.mark.parametrize("lock", [None, BucketLock("Compliance", 1)])
async def test_a_policy_that_requires_encryption_headers_gets_them_in_uploads_and_not_in_reads(fields, required, lock):
    names = ("x-amz-server-side-encryption", "x-amz-server-side-encryption-aws-kms-key-id")

    async def respond(request):
        sent = tuple(map(request.headers.get, names))
        if request.method != "PUT":
            return reject(400, "InvalidArgument") if any(sent) else web.Response(body=b"x", headers=STORED)
        is_signed = all(name in request.headers["Authorization"] for name in names if name in request.headers)
        return web.Response(headers=STORED) if sent == required and is_signed else reject(403, "AccessDenied")

    async with serve(respond) as endpoint:
        address = BucketAddress(url="s3://acme/main", endpoint=endpoint, credentials=AWS)
        with pytest.raises(BucketRefusedError, match=r"AccessDenied.*set spec\.storage\.serverSideEncryption"):
            await open_store(address, lock).create("a", b"x")
        in_job = ArchiveAccess.from_json(ArchiveAccess(replace(address, **fields), lock).to_json())
        store = open_store(in_job.bucket, in_job.lock)
        await store.create("a", b"x")
        assert await store.get("a") == b"x"


async def test_the_writer_sends_the_encryption_headers_of_its_assignment(tmp_path):
    keys = []

    async def respond(request):
        keys.append(request.headers.get("x-amz-server-side-encryption-aws-kms-key-id"))
        return web.Response(headers=STORED)

    for name, value in AWS.items():
        (tmp_path / name).write_text(value)
    async with serve(respond) as endpoint:
        plain = WriterAssignment(
            name="main",
            kafka=KafkaAccess(("a:1",)),
            kafka_id="kafka",
            group="group",
            archive_id="archive",
            timeline=1,
            url="s3://acme",
            keep_seconds=60,
            endpoint=endpoint,
        )
        assignment = WriterAssignment.from_json(replace(plain, kms_key_id=KMS_KEY).to_json())
        await open_bucket(assignment, tmp_path).create("a", b"x")
    assert keys == [KMS_KEY]


def test_server_side_encryption_is_refused_outside_s3():
    with pytest.raises(BucketRefusedError, match="only be set for S3"):
        open_store(
            BucketAddress(url="az://acme", endpoint="http://127.0.0.1:9000", credentials=AZURE, kms_key_id=KMS_KEY)
        )


async def test_an_upload_with_a_lock_names_its_checksum():
    async def respond(request):
        algorithm = request.headers.get("x-amz-sdk-checksum-algorithm", "")
        is_complete = f"x-amz-checksum-{algorithm}" in request.headers
        is_signed = "x-amz-sdk-checksum-algorithm" in request.headers["Authorization"]
        if not (is_complete and is_signed):
            return reject(400, "InvalidRequest")
        return web.Response(headers=STORED | {"x-amz-version-id": "v1"})

    async with serve(respond) as endpoint:
        store = open_store(
            BucketAddress(url="s3://acme", endpoint=endpoint, credentials=AWS), BucketLock("Governance", 1)
        )
        assert await store.create("a", b"x") == "v1"


@pytest.mark.parametrize(
    ("endpoint", "is_named"), [(None, True), ("s3.cn-north-1.amazonaws.com.cn", True), ("minio.example.com", False)]
)
def test_every_upload_to_amazon_names_its_checksum_because_a_default_retention_may_lock_it(endpoint, is_named):
    headers = build_upload_headers(build_settings(BucketAddress(url="s3://acme", endpoint=endpoint, credentials=AWS)))
    assert headers == ({"x-amz-sdk-checksum-algorithm": "CRC64NVME"} if is_named else {})


@pytest.mark.parametrize(
    ("scheme", "status", "code", "error", "advice"),
    [
        ("s3", 400, "KMS.DisabledException", BucketRefusedError, "can't use the KMS key"),
        ("s3", 400, "KMS.KMSInvalidStateException", BucketRefusedError, "If its deletion is scheduled, cancel"),
        ("s3", 400, "KMS.ThrottlingException", BucketBusyError, "request limits"),
        ("s3", 403, "InvalidObjectState", BucketRefusedError, "lifecycle rule"),
        ("s3", 403, "AccessDenied", BucketRefusedError, "access is denied"),
        ("s3", 400, "Something.New", BucketRefusedError, "Check that the endpoint"),
        ("az", 403, "KeyVaultEncryptionKeyNotFound", BucketRefusedError, "can't use the KMS key"),
        ("az", 409, "BlobArchived", BucketRefusedError, "lifecycle rule"),
        ("az", 403, "AuthorizationFailure", BucketRefusedError, "access is denied"),
        ("az", 500, "OperationTimedOut", BucketUnreachableError, "Check the health"),
        ("gs", 400, "CloudKmsDisabledKey", BucketRefusedError, "can't use the KMS key"),
        ("gs", 403, "UserProjectAccountProblem", BucketRefusedError, "access is denied"),
    ],
)
async def test_every_client_shows_the_error_code_of_the_service(credentials, scheme, status, code, error, advice):
    async with serve(always(status, code)) as endpoint:
        store = open_store(
            BucketAddress(url=f"{scheme}://acme/main", endpoint=endpoint, credentials=credentials[scheme])
        )
        for request in (store.get("a"), store.create("a", b"x"), store.list("packs"), store.delete("a")):
            with pytest.raises(error, match=f"HTTP {status}, {code}.*{advice}") as failed:
                await request
            assert "AKIDMINE" not in str(failed.value)
        reader = open_signed_reader()
        with pytest.raises(error, match=f"HTTP {status}, {code}"):
            await reader.read(f"{endpoint}/a?signature", 0, 1)
        await reader.close()


@pytest.mark.parametrize(
    ("status_line", "shown"),
    [
        (
            "409 This operation is not permitted as the blob is immutable due to a policy.",
            "HTTP 409, BlobImmutableDueToPolicy.*immutability policy",
        ),
        (
            "409 This operation is not permitted as the blob is immutable due to one or more legal holds.",
            "HTTP 409, BlobImmutableDueToLegalHold.*legal hold protects",
        ),
        (
            "403 This request is not authorized to perform this operation using this permission.",
            "HTTP 403, AuthorizationPermissionMismatch.*access is denied",
        ),
        ("412 There is currently a lease on the blob.", "HTTP 412, There is currently a lease on the blob"),
    ],
)
async def test_a_deletion_that_azure_rejects_inside_a_batch_is_explained(status_line, shown):
    async def respond(_):
        part = f"Content-Type: application/http\r\nContent-ID: 0\r\n\r\nHTTP/1.1 {status_line}\r\nx-ms-version: 1\r\n"
        body = f"--batch\r\n{part}\r\n--batch--\r\n"
        return web.Response(status=202, body=body.encode(), headers={"Content-Type": "multipart/mixed; boundary=batch"})

    async with serve(respond) as endpoint:
        with pytest.raises(BucketRefusedError, match=shown) as refused:
            await open_store(BucketAddress(url="az://acme/main", endpoint=endpoint, credentials=AZURE)).delete("keys/1")
    assert isinstance(refused.value, RetentionPolicyError) == ("DueToPolicy" in shown)


async def test_credentials_that_may_neither_delete_nor_read_locks_are_told_about_the_deletion():
    async def respond(request):
        if "versions" not in request.query:
            return reject(403, "AccessDenied")
        version = "<Key>main/a</Key><VersionId>v1</VersionId><LastModified>2027-01-01T00:00:00Z</LastModified>"
        return web.Response(text=f"<ListVersionsResult><Version>{version}</Version></ListVersionsResult>")

    async with serve(respond) as endpoint:
        with pytest.raises(BucketRefusedError, match=r"can't delete a .*AccessDenied.*s3:GetObjectRetention"):
            await open_store(BucketAddress(url="s3://acme/main", endpoint=endpoint, credentials=AWS)).delete("a")


async def test_a_deletion_that_a_retention_policy_prevents_in_gcs_is_no_missing_permission(credentials):
    async with serve(always(403, "RetentionPolicyNotMet")) as endpoint:
        with pytest.raises(RetentionPolicyError, match=r"RetentionPolicyNotMet.*retention policy"):
            await open_store(
                BucketAddress(url="gs://acme/main", endpoint=endpoint, credentials=credentials["gs"])
            ).delete("a")


async def test_azure_lists_from_an_offset_with_a_version_of_its_api_that_supports_this():
    names = [f"main/commits/{number}" for number in range(1, 6)]
    returned = []

    async def respond(request):
        start = request.query.get("startFrom", "") if request.headers["x-ms-version"] >= "2023-05-03" else ""
        returned.extend(name for name in names if name >= start)
        properties = (
            f"<Last-Modified>{STORED['Last-Modified']}</Last-Modified><Content-Length>1</Content-Length>"
            "<Content-Type>text/plain</Content-Type>"
        )
        blobs = "".join(f"<Blob><Name>{name}</Name><Properties>{properties}</Properties></Blob>" for name in returned)
        return web.Response(text=f"<EnumerationResults><Blobs>{blobs}</Blobs></EnumerationResults>")

    async with serve(respond) as endpoint:
        store = open_store(BucketAddress(url="az://acme/main", endpoint=endpoint, credentials=AZURE))
        assert await store.list("commits", after="commits/4") == ["commits/5"]
    assert returned == names[3:]


@asynccontextmanager
async def open_azure_that_is_behind(seconds, monkeypatch, *, rejects_all=False):
    """Azure rejects a URL whose start is in its future. Waiting advances only Azure's clock."""
    behind = [seconds]

    async def wait(duration):
        behind[0] -= duration

    async def respond(request):
        now = time.time() - behind[0]
        if rejects_all or datetime.fromisoformat(request.query["st"]).timestamp() > now:
            return reject(403, "AuthenticationFailed", Date=formatdate(now, usegmt=True))
        return web.Response(status=206, body=b"x")

    monkeypatch.setattr(signed_reader, "asyncio", SimpleNamespace(sleep=wait))
    async with serve(respond) as endpoint:
        yield open_store(BucketAddress(url="az://acme/main", endpoint=endpoint, credentials=AZURE))


@pytest.mark.parametrize("seconds", [1, 2.5, 55])
async def test_a_clock_that_is_a_little_ahead_of_azure_only_delays_a_signed_url(seconds, monkeypatch):
    async with open_azure_that_is_behind(seconds, monkeypatch) as store:
        await check_signed_url(store, "a", b"x")
        reader = store.open_signed_reader()
        assert await reader.read(await store.sign("a", None, 600), 0, 1) == b"x"
        await reader.close()


async def test_a_clock_that_is_minutes_ahead_of_azure_is_reported_as_the_cause(monkeypatch):
    async with open_azure_that_is_behind(300, monkeypatch) as store:
        with pytest.raises(BucketUnreachableError, match=r"clock is at least (29\d|300) seconds ahead"):
            await check_signed_url(store, "a", b"x")


async def test_a_url_that_azure_rejects_is_not_blamed_on_the_role_for_signing(monkeypatch):
    async with open_azure_that_is_behind(0, monkeypatch, rejects_all=True) as store:
        with pytest.raises(BucketRefusedError, match=r"AuthenticationFailed\)\. Check that the bucket's policy"):
            await check_signed_url(store, "a", b"x")


@asynccontextmanager
async def open_with_web_identity(tmp_path, monkeypatch, token):
    """A store whose pod has a token, and whose environment names a server for STS that accepts ``right``."""
    (tmp_path / "token").write_text(token)
    context, ca = make_loopback_tls(tmp_path)
    (tmp_path / "ca.pem").write_text(ca)

    async def exchange_token(request):
        if ({**request.query, **await request.post()})["WebIdentityToken"] != "right":
            return web.Response(
                status=403, text="<ErrorResponse><Error><Code>AccessDenied</Code></Error></ErrorResponse>"
            )
        keys = (
            "<AccessKeyId>FROMSTS</AccessKeyId><SecretAccessKey>s</SecretAccessKey><SessionToken>t</SessionToken>"
            "<Expiration>2100-01-01T00:00:00Z</Expiration>"
        )
        action = "AssumeRoleWithWebIdentity"
        result = f"<{action}Result><Credentials>{keys}</Credentials></{action}Result>"
        return web.Response(text=f"<{action}Response>{result}</{action}Response>")

    async def respond(request):
        if "Credential=FROMSTS/" not in request.headers["Authorization"]:
            return reject(403, "InvalidAccessKeyId")
        return web.Response(text="<ListVersionsResult/>", headers=STORED)

    sts = RawTestServer(exchange_token, host="127.0.0.1")
    await sts.start_server(ssl=context)
    try:
        async with serve(respond) as endpoint:
            for name in [name for name in os.environ if name.startswith("AWS_") or name.lower().endswith("_proxy")]:
                monkeypatch.delenv(name)
            variables = {
                "AWS_ENDPOINT_URL_STS": str(sts.make_url("")),
                "AWS_WEB_IDENTITY_TOKEN_FILE": str(tmp_path / "token"),
                "AWS_ROLE_ARN": "arn:aws-cn:iam::111122223333:role/archive",
                "AWS_CA_BUNDLE": str(tmp_path / "ca.pem"),
                "AWS_CONFIG_FILE": os.devnull,
                "AWS_SHARED_CREDENTIALS_FILE": os.devnull,
                "AWS_EC2_METADATA_DISABLED": "true",
            }
            for name, value in variables.items():
                monkeypatch.setenv(name, value)
            # If the store dropped the variable, obstore would send the token to Amazon. Fail before that request.
            with cloud_store.hide_environment(ambient_identity=True):
                assert os.popen("echo $AWS_ENDPOINT_URL_STS").read().startswith("https://127.0.0.1:")  # noqa: S605, ASYNC220
            yield open_store(BucketAddress(url="s3://acme/main", endpoint=endpoint, ca=ca, ambient_identity=True))
    finally:
        await sts.close()


async def test_both_libraries_exchange_the_token_at_the_sts_endpoint_of_the_environment(tmp_path, monkeypatch):
    async with open_with_web_identity(tmp_path, monkeypatch, "right") as store:
        assert await store.get("a") == b"<ListVersionsResult/>"
        assert await store.list("packs", hidden=True) == []


async def test_a_token_that_sts_rejects_is_not_blamed_on_the_permissions_for_the_bucket(tmp_path, monkeypatch):
    async with open_with_web_identity(tmp_path, monkeypatch, "wrong") as store:
        for request in (store.get("a"), store.list("packs", hidden=True)):
            with pytest.raises(BucketRefusedError, match=r"HTTP 403, AccessDenied.*no cloud identity"):
                await request
