"""Packages are fetched from a channel on loopback, and held to their pinned hashes."""

import hashlib
import platform
import tarfile
import threading
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer

import pytest

from harness.local_kubernetes.embedded import binaries
from harness.local_kubernetes.embedded.ready_made import Package, fetch
from harness.local_kubernetes.state import ClusterError

FILE = "some-tool-1.2-h0_0.tar.bz2"


@pytest.fixture
def archive(tmp_path):
    (tmp_path / "tool").write_text("the program")
    path = tmp_path / "channel" / "linux-64" / FILE
    path.parent.mkdir(parents=True)
    with tarfile.open(path, "w:bz2") as tar:
        tar.add(tmp_path / "tool", "bin/tool")
    return path


@pytest.fixture
def channel(archive, tmp_path):
    with ThreadingHTTPServer(("127.0.0.1", 0), partial(SimpleHTTPRequestHandler, directory=tmp_path)) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        yield f"http://127.0.0.1:{server.server_port}/channel"
        server.shutdown()


def test_the_pinned_package_is_unpacked(archive, channel, tmp_path):
    package = Package("linux-64", FILE, hashlib.sha256(archive.read_bytes()).hexdigest())
    assert (package.name, package.version) == ("some-tool", "1.2")
    assert (fetch(package, tmp_path, channel) / "bin" / "tool").read_text() == "the program"


async def test_an_asynchronous_test_can_be_the_first_to_fetch_a_package(archive, channel, tmp_path):
    package = Package("linux-64", FILE, hashlib.sha256(archive.read_bytes()).hexdigest())
    assert (fetch(package, tmp_path, channel) / "bin" / "tool").exists()


def test_another_file_under_the_pinned_name_is_refused(channel, tmp_path):
    with pytest.raises(RuntimeError, match=f"{FILE} from .* has the hash [0-9a-f]{{64}}, but 0{{64}} is pinned"):
        fetch(Package("linux-64", FILE, "0" * 64), tmp_path, channel)


def test_a_package_that_the_channel_lacks_is_named(channel, tmp_path):
    with pytest.raises(RuntimeError, match=r"other-1-0\.conda can't be fetched from"):
        fetch(Package("linux-64", "other-1-0.conda", "0" * 64), tmp_path, channel)


def test_where_no_etcd_is_ready_made_it_is_asked_for(monkeypatch, tmp_path):
    monkeypatch.setattr(platform, "machine", lambda: "aarch64")
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.delenv("KUBEBUILDER_ASSETS", raising=False)
    with pytest.raises(ClusterError, match=r"on aarch64: put etcd 3\.4 or newer on PATH"):
        binaries.etcd.__wrapped__()
