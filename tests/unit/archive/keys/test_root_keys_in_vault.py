"""The requests with which old versions of a transit key are destroyed."""

import pytest
from aiohttp import web
from aiohttp.test_utils import RawTestServer

from sluice.archive.keys.root_keys import VaultAddress, VaultRootKey

KEY = "/v1/transit/keys/sluice-archive"


@pytest.mark.parametrize(("available", "is_trimmed"), [(2, True), (3, False)])
@pytest.mark.parametrize(("before", "after"), [((1, 0), (3, 3)), ((3, 5), (3, 5))])
async def test_old_versions_are_forbidden_and_then_trimmed_and_no_limit_is_lowered(
    before, after, available, is_trimmed
):
    limits, changes = ("min_decryption_version", "min_encryption_version"), []

    async def answer(request):
        if (request.method, request.path) == ("GET", KEY):
            key = dict(zip(limits, before, strict=True), min_available_version=available)
            return web.json_response({"data": key})
        changes.append((request.path, await request.json()))
        return web.Response(status=204)

    async with RawTestServer(answer, host="127.0.0.1") as server:
        await VaultRootKey(VaultAddress(url=str(server.make_url("/")), token="token")).destroy_before("archive", 3)

    assert changes[0] == (f"{KEY}/config", dict(zip(limits, after, strict=True)))
    assert changes[1:] == ([(f"{KEY}/trim", {"min_available_version": 3})] if is_trimmed else [])
