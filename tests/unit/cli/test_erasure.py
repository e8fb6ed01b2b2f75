"""``kubectl sluice topic erase``: how a key is given, and that it is printed nowhere."""

from pathlib import Path

import pytest
from typer.testing import CliRunner

from sluice.cli import erasure as erasure_command
from sluice.cli import erasure_key
from sluice.cli.erasure import ErasureRequest
from sluice.cli.main import app


@pytest.fixture
def keys(monkeypatch: pytest.MonkeyPatch) -> list[bytes]:
    """Keys that the command would erase."""
    found: list[bytes] = []

    def run_erase(request: ErasureRequest, *_: object) -> int:
        found.append(request.key)
        assert repr(request.key) not in repr(request)
        return 0

    monkeypatch.setattr(erasure_command, "run_erase", run_erase)
    return found


@pytest.mark.parametrize(
    ("flags", "stdin", "key"),
    [
        (["--key", "zoë "], None, "zoë ".encode()),
        (["--key-file", "-"], "ann\n", b"ann"),
        (["--key-file", "-"], (266).to_bytes(8), (266).to_bytes(8)),
        (["--key-file", "-"], b"\xe9\r\n", b"\xe9\r\n"),
        (["--key-file", "-", "--encoding", "raw"], "ann\n", b"ann\n"),
        (["--key-file", "-"], "ann\r\n", b"ann"),
        (["--key-file", "-", "--encoding", "hex"], "0x00 0a\n", b"\0\n"),
        (["--key", "AAo=", "--encoding", "base64"], None, b"\0\n"),
    ],
)
def test_a_key_is_taken_as_people_give_it(keys: list[bytes], flags: list[str], stdin: str | None, key: bytes) -> None:
    assert CliRunner().invoke(app, ["topic", "erase", "customers", *flags], input=stdin).exit_code == 0
    assert keys == [key]


@pytest.mark.parametrize(
    ("file", "said"),
    [
        ("ann@".encode("utf-8-sig"), "starts with a byte-order mark"),
        ("ann@\r\n".encode("utf-16"), "looks like UTF-16"),
        ("ann@".encode("utf-16-le"), "looks like UTF-16"),
        ("ann@".encode("utf-16-be"), "looks like UTF-16"),
        (b"ann@\r\nbob@", "has several lines"),
        (b"ann@ ", "ends with whitespace"),
        ("\u00a0ann@".encode(), "ends with whitespace"),
        ((266).to_bytes(8), ""),
        ("zoë@".encode(), ""),
    ],
)
def test_a_file_that_seems_to_have_more_than_its_key_is_described_and_taken_as_it_is(keys, file, said):
    command = ["topic", "erase", "customers", "--key-file", "-"]
    output = CliRunner().invoke(app, command, input=file).output
    assert (said in output, bool(output), "ann@" in output) == (True, bool(said), False)
    assert CliRunner().invoke(app, [*command, "--encoding", "raw"], input=file).output == ""
    assert keys == [file, file]


def test_a_terminal_is_asked_twice_and_shows_nothing(keys: list[bytes], monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(erasure_key, "is_interactive", lambda: True)
    result = CliRunner().invoke(app, ["topic", "erase", "customers"], input="ann@example.com\n" * 2)
    assert (keys, "ann@" in result.output) == ([b"ann@example.com"], False)


@pytest.mark.parametrize(
    ("flags", "said"),
    [
        ([], "set the key with --key-file"),
        (["--key", ""], "the key is empty"),
        (["--key", "ann@", "--encoding", "hex"], "isn't valid hex"),
        (["--key", "ann@", "--encoding", "base64"], "isn't valid base64"),
        (["--key", "ann@", "--key-file", "-"], "either --key or --key-file"),
        (["--key-file", "ann@"], "can't be read: No such file"),
    ],
)
def test_a_key_that_can_not_be_used_gets_a_sentence_without_it(
    keys: list[bytes], flags: list[str], said: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    result = CliRunner().invoke(app, ["topic", "erase", "customers", *flags])
    assert (result.exit_code, keys, said in result.output, "ann@" in result.output) == (2, [], True, False)
