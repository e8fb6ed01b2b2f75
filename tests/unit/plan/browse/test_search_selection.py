"""The selection that search and replay share, and the command that replays a search."""

import subprocess
from random import Random

import pytest

from sluice.cel.expressions import compile_cel
from sluice.cli.replay.create import SelectionFlags, selection_fields
from sluice.plan.browse.search_progress import SearchProgress, list_replay_flags
from sluice.plan.browse.search_range import ResolvedRange
from sluice.plan.browse.search_selection import SearchSelection
from sluice.plan.browse.shell_quoting import join_for_shell
from sluice.schema.schema import Schema

ODD = "ab \"'\\/\n\t\x1b\x7f\x9b$`!ü€\u202e\u2028😀"


def draw_text(chance: Random, most: int) -> str:
    return "".join(chance.choices(ODD, k=chance.randint(1, most)))


def test_the_expression_for_a_text_is_true_exactly_if_the_bytes_are_there() -> None:
    chance = Random(1)  # noqa: S311
    for _ in range(500):
        text = draw_text(chance, 3)
        pieces = (text.encode(), text.encode()[:-1], text.encode()[1:], chance.randbytes(2), b"\xe2\x82")
        value = b"".join(chance.choices(pieces, k=3))
        expression = compile_cel(SearchSelection(text=text).cel or "")
        assert expression.evaluate({"valueText": value.decode(errors="replace")}) == (text.encode() in value)


@pytest.mark.parametrize("where", ["offset == 1 || offset == 2", "offset == 2 // the second"])
def test_a_text_holds_beside_any_expression(where: str) -> None:
    evaluate = compile_cel(SearchSelection(text="a", where=where).cel or "").evaluate
    assert [evaluate({"valueText": text, "offset": 2}) for text in "ab"] == [True, False]


@pytest.mark.parametrize(
    ("selection", "refusal"),
    [
        (SearchSelection(text=""), "--text is empty"),
        (SearchSelection(text="\udcff"), "isn't valid UTF-8"),
        (SearchSelection(keys=["\udcff"]), "--key isn't valid UTF-8"),
        (SearchSelection(key_prefixes=[""]), "--key-prefix is empty"),
        (SearchSelection(headers=["=a"]), "--header has no name"),
        (SearchSelection(key_share="20-10"), "--key-share 20-10 is an empty range"),
        (SearchSelection(key_regex="("), "--key-regex isn't a valid regular expression"),
        (SearchSelection(keys=["a"], key_regex="a"), "set only one of"),
        (SearchSelection(where="carrier == 'HA'"), "--where isn't a valid CEL expression"),
        (SearchSelection(text="a", where="true) || (true"), "--where isn't a valid CEL expression"),
    ],
)
def test_a_selection_that_a_replay_would_refuse_is_refused(selection: SearchSelection, refusal: str) -> None:
    with pytest.raises(ValueError, match=refusal):
        selection.check()


def test_a_replay_takes_a_text_and_a_policy_for_errors() -> None:
    fields = selection_fields(SelectionFlags(text="HA", where="value.a", on_error="exclude"))
    assert fields == {"select": {"value": {"cel": 'valueText.contains("HA") && (value.a)', "onError": "Exclude"}}}
    with pytest.raises(ValueError, match="--on-error works only with --where"):
        selection_fields(SelectionFlags(on_error="Exclude"))


def test_the_replay_goes_on_behind_a_snapshots_deleted_records_as_the_search_did() -> None:
    resolved = ResolvedRange(topic_id="", spans=(), start="snapshot:a", expired=True)
    flags = list_replay_flags(resolved, SearchSelection(keys=["-n"]), SearchProgress(offsets=0))
    assert flags == ["--from", "snapshot:a", "--key=-n", "--skip-expired"]


def test_a_shell_reads_printed_words_as_they_were_and_a_terminal_acts_on_none() -> None:
    chance = Random(2)  # noqa: S311
    words = [draw_text(chance, 6) for _ in range(200)]
    words += ["a == 'b'", "a != 'b'", "!has(a) || a == 'b'", "a == '$b'", "a == '`b`'", "a == '\\'", "a == '\"'"]
    line = join_for_shell(words)
    assert line.isprintable()
    echoed = subprocess.run(["bash", "-c", rf"printf '%s\0' {line}"], capture_output=True, check=True).stdout
    assert echoed.decode().split("\0")[:-1] == words


def test_an_expression_with_a_string_is_printed_as_people_type_it() -> None:
    assert join_for_shell(["--where", "value.carrier == 'UA'"]) == "--where \"value.carrier == 'UA'\""
    assert not join_for_shell(["!has(a) || a == 'b'"]).startswith('"'), "an interactive shell would expand !has"


def test_a_share_is_never_rounded_up_to_all() -> None:
    assert (
        SearchProgress(offsets=1000, read=999, matches=1).describe()
        == "found 1 record; read 999 of 1,000 offsets in the range (99%)"
    )
    assert SearchProgress(offsets=0).describe() == "found 0 records; the range is empty"


@pytest.mark.parametrize(
    "flags", [SelectionFlags(where=""), SelectionFlags(key_regex=""), SelectionFlags(key_share="")]
)
def test_an_empty_flag_does_not_make_a_replay_of_everything(flags: SelectionFlags) -> None:
    with pytest.raises(ValueError, match="is empty: set it"):
        selection_fields(flags)


def test_a_key_as_it_is_shown_is_refused_where_keys_have_schema_ids() -> None:
    framed = Schema(format="Avro", definition='"string"', key_framing="Confluent")
    for selection in (
        SearchSelection(keys=["a"]),
        SearchSelection(key_prefixes=["a"]),
        SearchSelection(key_regex="^a"),
    ):
        selection.check_keys(Schema(format="Avro", definition='"string"'))
        with pytest.raises(ValueError, match="use --key-regex"):
            selection.check_keys(framed)
    SearchSelection(key_regex="a$").check_keys(framed)


@pytest.mark.parametrize(
    ("text", "form", "is_noted"),
    [("Bern", None, False), ("Zürich", None, True), ('"city":"Bern"', "JSONSchema", True), ("17", "Avro", True)],
)
def test_a_text_that_values_may_have_in_another_form_gets_a_note(text: str, form: str | None, is_noted: bool) -> None:
    assert (
        bool(SearchSelection(text=text).describe_unseen_text(Schema(format=form, definition="{}") if form else None))
        == is_noted
    )
