"""A key in hex or Base64 is text, so its file can be saved as other text files are."""

import pytest

from sluice.cli.erasure_key import KeyEncoding, read_given_key


@pytest.mark.parametrize("saved_as", ["utf-8", "utf-8-sig", "utf-16"])
@pytest.mark.parametrize(("encoding", "text"), [(KeyEncoding.HEX, "616e6e\r\n"), (KeyEncoding.BASE64, "YW5u\r\n")])
def test_the_same_key_is_read_however_its_file_was_saved(tmp_path, saved_as, encoding, text):
    (tmp_path / "key").write_bytes(text.encode(saved_as))

    key = read_given_key(None, tmp_path / "key", encoding)

    assert key == b"ann"
