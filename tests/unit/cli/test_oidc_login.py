"""A kubeconfig with `auth-provider: oidc`: the commands use a valid token, and leave its renewal to kubectl."""

import base64
import json
import time

import pytest
import typer
from aiohttp import web
from aiohttp.test_utils import TestServer

from sluice.cli.kubernetes import open_kubernetes


def make_token(seconds_left, **claims):
    payload = json.dumps({"exp": int(time.time()) + seconds_left, **claims}, ensure_ascii=False)
    return f"e30.{base64.urlsafe_b64encode(payload.encode()).decode().rstrip('=')}.c2ln"


@pytest.fixture
async def server():
    """Both the API server and the issuer. `seen` has the path and the credentials of each request."""

    async def handle(request):
        running.seen.append((request.path, request.headers.get("Authorization")))
        return web.json_response({})

    app = web.Application()
    app.router.add_route("*", "/{path:.*}", handle)
    async with TestServer(app) as running:
        running.seen = []
        yield running


@pytest.fixture
def log_in(server, tmp_path, monkeypatch):
    def write_kubeconfig(settings):
        url = str(server.make_url("/")).rstrip("/")
        issuer = {"idp-issuer-url": url, "client-id": "kubectl", "client-secret": "s", "refresh-token": "r"}
        config = {
            "current-context": "prod eu",
            "contexts": [{"name": "prod eu", "context": {"cluster": "here", "user": "me"}}],
            "clusters": [{"name": "here", "cluster": {"server": url}}],
            "users": [{"name": "me", "user": {"auth-provider": {"name": "oidc", "config": issuer | settings}}}],
        }
        (tmp_path / "config").write_text(json.dumps(config))
        monkeypatch.setenv("KUBECONFIG", str(tmp_path / "config"))

    return write_kubeconfig


async def read_secret(context=None):
    async with open_kubernetes(context) as kube:
        await kube.get("v1", "Secret", "shop", "one")


@pytest.mark.parametrize(
    "token",
    [
        pytest.param(lambda: make_token(3600), id="an hour left"),
        # kubectl wouldn't renew this token yet, so asking for kubectl wouldn't help.
        pytest.param(lambda: make_token(240), id="four minutes left"),
        pytest.param(lambda: make_token(3600, name="Zoë Ñúñez ÿÿÿ ???>>>"), id="accented claims"),
    ],
)
async def test_a_valid_token_is_sent_to_the_api_server_and_nothing_to_the_issuer(server, log_in, token):
    valid = token()
    log_in({"id-token": valid})

    await read_secret()

    assert server.seen == [("/api/v1/namespaces/shop/secrets/one", f"Bearer {valid}")]


@pytest.mark.parametrize(
    "settings",
    [
        pytest.param({"id-token": make_token(-60)}, id="expired"),
        pytest.param({"id-token": make_token(-60), "idp-certificate-authority-data": "Y2E="}, id="expired, with a CA"),
        pytest.param({}, id="no token yet"),
    ],
)
async def test_without_a_valid_token_nothing_is_sent_and_one_kubectl_command_is_asked_for(
    server, log_in, settings, capsys
):
    log_in(settings)

    with pytest.raises(typer.Exit):
        await read_secret("prod eu")

    assert server.seen == []
    assert "run kubectl auth whoami --context 'prod eu'," in " ".join(capsys.readouterr().err.split())
