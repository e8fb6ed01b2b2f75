"""Sentences with numbers read as people write them, also for one."""

from sluice.plan.text import (
    describe_bytes,
    format_count,
    format_occurrences,
    is_or_are,
    join_alternatives,
    join_sentences,
    name_items,
)


def test_verbs_and_nouns_agree_with_the_number() -> None:
    assert [format_count(n, "node", "run") for n in (0, 1, 2000)] == ["0 nodes run", "1 node runs", "2,000 nodes run"]
    assert [format_count(n, "record", "are") for n in (1, 2)] == ["1 record is", "2 records are"]
    assert [format_count(n, "partition") for n in (1, 2)] == ["1 partition", "2 partitions"]
    assert name_items("topic", ["a"], "have") == "topic a has"
    assert name_items("topic", list("abcdefg"), "have") == "topics a, b, c, d, e and 2 more have"
    assert [format_occurrences(1), format_occurrences(3), is_or_are(1), is_or_are(0)] == [
        "once",
        "3 times",
        "is",
        "are",
    ]


def test_alternatives_end_with_or():
    joined = [join_alternatives(list("abcdefg"[:count])) for count in (1, 2, 3, 7)]
    assert joined == ["a", "a or b", "a, b or c", "a, b, c, d, e or 2 others"]


def test_a_size_in_a_sentence_always_has_a_unit() -> None:
    assert [describe_bytes(size) for size in (0, 1, 1023, 1024)] == ["0 bytes", "1 byte", "1,023 bytes", "1Ki"]


def test_joined_sentences_start_with_capitals_but_names_keep_their_spelling() -> None:
    sentences = ["add a broker first", "the disk is full", "spec.keys is set", "demo-0 is down", "growTo is low"]
    assert join_sentences(sentences) == (
        "add a broker first. The disk is full. spec.keys is set. demo-0 is down. growTo is low"
    )
