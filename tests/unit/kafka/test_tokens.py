"""Tokens: how they are read, fetched from an OAuth server, signed for MSK, and handed to workers."""

import base64
import hashlib
import hmac
import json
import time
from datetime import UTC, datetime
from types import SimpleNamespace
from urllib.parse import parse_qsl, quote, urlsplit

import pytest
from aiohttp import web
from aiohttp.test_utils import RawTestServer
from kafka.net.sasl import get_sasl_mechanism

from sluice.browse.client_config import parse_connection
from sluice.cli.token_config import with_tokens
from sluice.kafka.errors import error_from_code
from sluice.kafka.principal_names import own_names
from sluice.kafka.settings import ConnectionSettings
from sluice.kafka.token_sources import AwsIam, AwsKeys, ClientCredentials, find_region
from sluice.kafka.tokens import RenewedToken, Token, TokenError, write_token_files
from sluice.worker.assignment import KafkaAccess
from sluice.worker.errors import BadPlanError
from sluice.worker.kafka_access import connection_settings

SECRET = "s3+cr/et"
KEYS = AwsKeys("AKIDEXAMPLE", "secret-key", "session")


def build_jwt(**claims):
    return f"e30.{base64.urlsafe_b64encode(json.dumps(claims).encode()).decode().rstrip('=')}.c2ln"


def log_in_with(token, **more):
    return ConnectionSettings(bootstrap_servers=("a:1",), sasl_mechanism="OAUTHBEARER", tokens=token, **more)


@pytest.mark.parametrize(
    ("text", "said", "expires"),
    [
        ("opaque\n", None, None),
        ("Bearer a.b.c", 50, 50),
        (build_jwt(exp=40), 50, 40),
        (build_jwt(exp=60), 50, 50),
        (build_jwt(exp="soon"), None, None),
        (build_jwt(exp=1e30), None, None),
    ],
)
def test_a_token_expires_at_the_earliest_time_that_is_known(text, said, expires):
    assert Token.parse(text, "it", said) == Token(text.split()[-1], expires)


@pytest.mark.parametrize("text", ["", '{"access_token":"hidden"}', '"hidden"', "hid\nden", "hid\x01den=1"])
def test_text_that_is_no_token_is_refused_and_not_quoted(text):
    with pytest.raises(TokenError, match="the file isn't a valid token") as refused:
        Token.parse(text, "the file")
    assert "hid" not in str(refused.value)


def test_a_worker_shows_brokers_the_token_and_extensions_that_the_operator_wrote(tmp_path):
    access = KafkaAccess(("a:1",), sasl_mechanism="OAUTHBEARER")
    with pytest.raises(BadPlanError, match="needs the files token and"):
        connection_settings(access, tmp_path)
    for name, text in write_token_files(Token("abc", 0), (("logicalCluster", "lkc-1"),)).items():
        (tmp_path / name).write_text(text)
    settings = connection_settings(access, tmp_path)
    sasl = get_sasl_mechanism("OAUTHBEARER")(**settings.build_sasl_options())
    assert sasl.auth_bytes() == b"n,,\x01auth=Bearer abc\x01logicalCluster=lkc-1\x01\x01"
    assert "abc" not in repr(settings)
    with pytest.raises(TokenError, match="expired at 1970-01-01T00:00:00Z"):
        settings.require_valid_token()


def test_a_refusal_that_quotes_the_token_loses_it():
    error = log_in_with(Token("hidden")).report_refusal(error_from_code(58, "a:1", "hidden is for another audience"))
    assert "the token is not accepted" in error.message
    assert error.message.endswith("Kafka's message: … is for another audience.")


def test_sluice_knows_its_own_name_from_its_token():
    assert own_names(log_in_with(Token(build_jwt(sub="f81d", azp="sluice", aud="kafka")))) == {"f81d", "sluice"}


def test_sluice_knows_its_own_name_from_its_identity_pool_also_with_an_opaque_token():
    extensions = (("identityPoolId", "pool-abc"), ("logicalCluster", "lkc-1"))
    assert own_names(log_in_with(Token("opaque"), extensions=extensions)) == {"pool-abc"}
    assert own_names(log_in_with(Token(build_jwt(sub="f81d")), extensions=extensions)) == {"pool-abc", "f81d"}


async def fetch_from(answer, **options):
    """Fetch from a server that gives ``answer(headers, form)``."""

    async def handle(request):
        return answer(request.headers, dict(await request.post()))

    async with RawTestServer(handle) as server:
        return await ClientCredentials(
            url=str(server.make_url("/token?key=hidden")), client_id="app", client_secret=SECRET, **options
        ).fetch()


async def test_client_credentials_are_sent_as_the_rfc_says():
    def answer(headers, form):
        assert base64.b64decode(headers["Authorization"].removeprefix("Basic ")) == b"app:s3%2Bcr%2Fet"
        assert form == {"grant_type": "client_credentials", "scope": "a b", "audience": "kafka"}
        return web.json_response({"access_token": "abc", "expires_in": "3600"})

    before = time.time()
    token = await fetch_from(answer, scope="a b", audience="kafka")
    assert token.value == "abc"
    assert before + 3599 <= token.expires <= time.time() + 3600


async def test_a_server_that_wants_the_secret_in_the_form_gets_it_there():
    def answer(headers, form):
        if "Authorization" in headers or (form["client_id"], form["client_secret"]) != ("app", SECRET):
            return web.json_response({"error": "invalid_client"}, status=400)
        return web.json_response({"access_token": "abc"})

    assert await fetch_from(answer) == Token("abc")


@pytest.mark.parametrize(
    ("status", "body", "words"),
    [
        (
            401,
            {"error": "invalid_client", "error_description": f"{SECRET} is wrong. Trace ID: 4711"},
            "status 401 (invalid_client: … is wrong): correct the client's ID and secret",
        ),
        (400, {"error": "invalid_scope"}, "correct the scope"),
        (307, {}, "status 307 and no token: check the URL"),
        (503, [SECRET], "status 503 and no token: Sluice will retry"),
        (200, {"id_token": "hidden"}, "status 200 and no token"),
        (200, {"access_token": "hidden" * 100_000}, "more than 256 KiB"),
        (200, {"access_token": build_jwt(exp=1)}, "check the clocks of both"),
    ],
    ids=["secret", "scope", "redirection", "outage", "other token", "huge", "expired"],
)
async def test_an_answer_without_a_valid_token_is_explained_without_secrets(status, body, words):
    with pytest.raises(TokenError) as refused:
        await fetch_from(lambda *_: web.json_response(body, status=status, headers={"Location": "/other"}))
    assert words in refused.value.message
    assert not [one for one in (SECRET, "hidden") if one in refused.value.message]


async def test_the_oauth_server_is_asked_through_the_proxy_of_the_environment(monkeypatch):
    asked = []

    async def refuse(request):
        asked.append((request.method, request.headers["Host"]))
        return web.Response(status=403)

    async with RawTestServer(refuse) as proxy:
        monkeypatch.setenv("HTTPS_PROXY", f"http://me:hidden@127.0.0.1:{proxy.port}")
        monkeypatch.setenv("NO_PROXY", "10.0.0.0/8")
        with pytest.raises(TokenError, match=r"the proxy 127.0.0.1:\d+ refuses the connection") as refused:
            await ClientCredentials(url="https://login.test:8443/token", client_id="app", client_secret=SECRET).fetch()
    assert asked == [("CONNECT", "login.test:8443")]
    assert "hidden" not in refused.value.message


async def test_a_failure_that_nobody_foresaw_shows_only_its_type(caplog):
    async def fail():
        raise RuntimeError(SECRET)

    tokens = RenewedToken(SimpleNamespace(fetch=fail))
    with pytest.raises(TokenError, match=r"failed: RuntimeError$"):
        await tokens.start()
    tokens.stop()
    assert SECRET not in caplog.text


@pytest.mark.parametrize(
    ("servers", "region"),
    [
        (["b-1.shop.abc.c2.kafka.eu-central-1.amazonaws.com:9098"], "eu-central-1"),
        (["boot-abc.c1.kafka-serverless.us-gov-west-1.amazonaws.com"], "us-gov-west-1"),
        (["b-1.shop.abc.c2.kafka.cn-north-1.amazonaws.com.cn:9098"], "cn-north-1"),
        (["kafka.example.com:9098"], None),
        (["b.kafka.eu-west-1.amazonaws.com:1", "b.kafka.eu-west-2.amazonaws.com:1"], None),
    ],
)
def test_the_region_is_in_the_addresses_of_msk(servers, region):
    assert find_region(servers) == region


def check_signature(token, region):
    """Insist on a URL for kafka-cluster:Connect, signed with `KEYS` by Signature Version 4, valid for 15 minutes."""
    url = urlsplit(base64.urlsafe_b64decode(token.value + "==").decode())
    query = dict(parse_qsl(url.query))
    signature, at = query.pop("X-Amz-Signature"), query["X-Amz-Date"]
    assert query.pop("User-Agent").startswith("aws-msk-iam-sasl-signer-python/")
    scope = f"{at[:8]}/{region}/kafka-cluster/aws4_request"
    assert (url.netloc, query["Action"]) == (f"kafka.{region}.amazonaws.com", "kafka-cluster:Connect")
    assert (query["X-Amz-Credential"], query["X-Amz-Security-Token"]) == (f"{KEYS.key_id}/{scope}", "session")
    assert token.expires == datetime.strptime(at, "%Y%m%dT%H%M%SZ").replace(tzinfo=UTC).timestamp() + 900
    pairs = "&".join(f"{name}={quote(value, '')}" for name, value in sorted(query.items()))
    request = f"GET\n/\n{pairs}\nhost:{url.netloc}\n\nhost\n{hashlib.sha256().hexdigest()}"
    key = f"AWS4{KEYS.secret}".encode()
    for part in (*scope.split("/"), f"AWS4-HMAC-SHA256\n{at}\n{scope}\n{hashlib.sha256(request.encode()).hexdigest()}"):
        key = hmac.digest(key, part.encode(), "sha256")
    assert signature == key.hex()


@pytest.fixture
def static_identity(monkeypatch, tmp_path):
    """The process has an access key, so that AWS's library looks for no other."""
    names = ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN", "AWS_EC2_METADATA_DISABLED")
    for name, value in zip(names, (KEYS.key_id, KEYS.secret, KEYS.session_token, "true"), strict=True):
        monkeypatch.setenv(name, value)
    for name in ("AWS_CONFIG_FILE", "AWS_SHARED_CREDENTIALS_FILE"):
        monkeypatch.setenv(name, str(tmp_path / "none"))
    monkeypatch.delenv("AWS_PROFILE", raising=False)


async def test_a_token_for_msk_is_signed_with_the_key_that_is_given(static_identity, monkeypatch):
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", "OF-THE-OPERATOR")
    check_signature(await AwsIam("eu-central-1", KEYS).fetch(), "eu-central-1")


async def test_a_command_signs_with_the_identity_of_its_process(static_identity):
    config = {"bootstrap.servers": "b-1.c2.kafka.eu-west-1.amazonaws.com:9098"}
    config |= {"security.protocol": "SASL_SSL", "sasl.mechanism": "AWS_MSK_IAM"}
    async with with_tokens(parse_connection(json.dumps(config)), config) as settings:
        assert settings.sasl_mechanism == "OAUTHBEARER"
        check_signature(settings.tokens.latest, "eu-west-1")


async def test_a_process_without_an_identity_is_told_to_get_one(static_identity, monkeypatch):
    monkeypatch.setattr("botocore.session.Session.get_credentials", lambda _: None)
    with pytest.raises(TokenError, match="give it an IAM role"):
        await AwsIam("eu-central-1").fetch()


async def test_a_configuration_without_a_source_of_tokens_names_the_settings():
    with pytest.raises(ValueError, match=r"needs sasl\.oauthbearer\.token\.endpoint\.url"):
        async with with_tokens(log_in_with(None), {}):
            pass
