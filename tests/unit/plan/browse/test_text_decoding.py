"""Users' bytes become the text that was saved, or are rejected with their line."""

from random import Random

import pytest

from sluice.plan.browse.text_decoding import TextDecoder, decode_text

MARKED = [("", "utf-8"), ("\ufeff", "utf-8"), ("\ufeff", "utf-16-le"), ("\ufeff", "utf-16-be")]


@pytest.mark.parametrize(("mark", "encoding"), MARKED)
def test_random_text_is_the_same_wherever_its_stream_is_cut(mark, encoding):
    random = Random(1)  # noqa: S311
    for _ in range(300):
        text = "".join(random.choices("a\n\né中😀Њ\u0a05", k=random.randrange(8)))
        data = (mark + text).encode(encoding)
        size = random.randint(1, 4)
        chunks = [data[at : at + size] for at in range(0, len(data), size)]
        decoder = TextDecoder()

        parts = [decoder.decode(chunk, is_last=not chunk) for chunk in (*chunks, b"")]

        assert "".join(parts) == text


@pytest.mark.parametrize(
    ("data", "cause"),
    [
        ("a\nb\nZoë\n".encode("cp1252"), "line 3 isn't valid UTF-8"),
        ("a\né".encode("utf-8-sig")[:-1], "line 2 isn't valid UTF-8"),
        ("Њ\nb\n\ud800c".encode("utf-16", "surrogatepass"), "line 3 isn't valid UTF-8, or UTF-16"),
        ("a\nb".encode("utf-16")[:-1], "line 2 isn't valid UTF-8, or UTF-16"),
        ("a\né".encode("utf-16-le"), "line 1 contains a zero byte"),
        ("a\né".encode("utf-16-be"), "line 1 contains a zero byte"),
        ("\ufeffa".encode("utf-32-le"), "line 1 contains a zero byte"),
        ("\ufeffa".encode("utf-32-be"), "line 1 contains a zero byte"),
    ],
)
def test_a_file_in_another_encoding_is_rejected_with_line_cause_and_solution(data, cause):
    with pytest.raises(ValueError, match=f"^{cause}.*: save the file in UTF-8$"):
        decode_text(data)
