"""``check`` and ``import`` share one reader, which is safe for other people's files."""

import json
from pathlib import Path
from random import Random

import pytest
import yaml
from typer.testing import CliRunner

from sluice.cli.kubectl_documents import read_documents
from sluice.cli.kubectl_yaml import LARGEST_DOCUMENT, MOST_LEVELS
from sluice.cli.main import app
from sluice.cli.printing import format_output

TOPIC = "apiVersion: sluice.dev/v1alpha1\nkind: Topic\nmetadata: {name: t}\nspec:\n  clusterRef: {name: demo}\n"
KAFKA_TOPIC = "apiVersion: kafka.strimzi.io/v1\nkind: KafkaTopic\nmetadata: {name: t}\nspec:\n  partitions: 1\n"
CHECK = ["check"]
IMPORT = ["import", "demo", "--from-strimzi"]
IMPORT_CLUSTER = ["import", "demo", "--with-cluster", "--from-strimzi"]


def chain_anchors(first, following, count):
    """A ``config`` of anchors. In ``following``, ``*`` stands for an alias of the previous anchor."""
    lines = [f"    a{n + 1}: &a{n + 1} {following.replace('*', f'*a{n}')}\n" for n in range(count)]
    return f"  config:\n    a0: &a0 {first}\n" + "".join(lines)


EXPLOSIVE = {
    "aliases": (chain_anchors("[x]", "[*, *, *]", 30), "too many aliases"),
    "merges": (chain_anchors("{k: v}", "{<<: [*, *, *]}", 30), "too many aliases"),
    "long-aliases": (chain_anchors("x" * 100_000, "[*, *, *]", 7), "too many aliases"),
    "few-long-aliases": (chain_anchors("x" * 1000, f"[{', '.join('*' * 30)}]", 2), "too many aliases"),
    "cycle": ("  config: &a {x: *a}\n", "an anchor contains itself"),
    "deep": ("  config: " + "[" * 500 + "]" * 500, "nested too deeply"),
    "deep-aliases": (chain_anchors("x", "[" * 60 + "*" + "]" * 60, 3), "nested too deeply"),
}


@pytest.fixture(autouse=True)
def in_an_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("KUBECONFIG", str(tmp_path / "none"))


def run(*words, given=None):
    # With colours, Typer keeps escapes as it does on a terminal.
    return CliRunner().invoke(app, words, input=given, catch_exceptions=False, color=True)


@pytest.mark.parametrize(("command", "head"), [(CHECK, TOPIC), (IMPORT, KAFKA_TOPIC)], ids=["check", "import"])
@pytest.mark.parametrize("case", EXPLOSIVE)
def test_a_small_file_that_would_exhaust_memory_or_the_stack_is_rejected_with_its_cause(command, head, case):
    rest, cause = EXPLOSIVE[case]

    result = run(*command, "-", given=head + rest)

    assert result.exit_code == 1
    assert cause in result.output


@pytest.mark.parametrize("command", [CHECK, IMPORT, IMPORT_CLUSTER])
@pytest.mark.parametrize("case", EXPLOSIVE)
def test_such_a_kustomization_is_skipped_with_a_note(command, case):
    Path("kustomization.yaml").write_text(f"resources: []\nspec:\n{EXPLOSIVE[case][0]}")

    result = run(*command, ".")

    assert "kustomization.yaml isn't applied" in result.output


@pytest.mark.parametrize("command", [CHECK, IMPORT])
def test_a_document_that_is_too_large_is_rejected_before_anything_is_parsed(command):
    text = "{{ no YAML\n---\na: " + "x" * LARGEST_DOCUMENT

    result = run(*command, "-", given=text)

    assert "the document in line 3 contains more than 32 MiB: split it" in result.output


def test_the_size_limit_applies_to_each_document_and_not_to_the_file(monkeypatch):
    monkeypatch.setattr("sluice.cli.kubectl_documents.LARGEST_DOCUMENT", len(TOPIC))

    documents = read_documents(f"---\n{TOPIC}" * 3)

    assert len(documents) == 3


@pytest.mark.parametrize("start", ["", "---\n"], ids=["json", "yaml"])
def test_a_document_with_too_many_values_is_rejected(start, monkeypatch):
    for module in ("kubectl_documents", "kubectl_yaml"):
        monkeypatch.setattr(f"sluice.cli.{module}.MOST_VALUES", 5)

    with pytest.raises(ValueError, match="contains more than 5 keys and values"):
        read_documents(start + '{"a": [1, 2, 3]}')


@pytest.mark.parametrize("start", ["", "---\n"], ids=["json", "yaml"])
@pytest.mark.parametrize("levels", [MOST_LEVELS + 1, 200_000])
def test_json_and_yaml_have_the_same_limit_on_depth(start, levels):
    # Recent versions of libyaml have a higher limit of their own, which their scanner may reach first.
    with pytest.raises(ValueError, match=r"use at most 100 levels|maximum nesting depth"):
        read_documents(start + "[" * levels + "]" * levels)


@pytest.mark.parametrize("start", ["", "---\n"], ids=["json", "yaml"])
def test_the_deepest_document_that_is_allowed_is_read(start):
    text = "[" * MOST_LEVELS + "1" + "]" * MOST_LEVELS

    (document,) = read_documents(start + text)

    assert document.value == json.loads(text)


def test_a_list_whose_thousand_items_share_one_anchor_is_read():
    config = {f"setting{n}": n for n in range(30)}
    text = f"config: &c {json.dumps(config)}\nitems:\n" + "- {kind: Topic, config: *c}\n" * 1000

    (document,) = read_documents(text)

    assert document.value["items"] == [{"kind": "Topic", "config": config}] * 1000


@pytest.mark.parametrize("text", [f"---\n\ufeff{TOPIC}", '{"a": 1}\n\ufeff{"a": 2}'], ids=["yaml", "json"])
def test_a_byte_order_mark_that_kubectl_would_not_skip_is_rejected(text):
    with pytest.raises(ValueError, match="line 2 begins with a byte-order mark"):
        read_documents(text)


def test_a_byte_order_mark_after_the_end_of_a_document_is_skipped():
    documents = read_documents("a: 1\n---\n\ufeffa: 2\n")

    assert [document.value for document in documents] == [{"a": 1}, {"a": 2}]


def test_json_before_a_separator_is_read_as_json():
    documents = read_documents(json.dumps({"a": "😀"}) + "\n---\nb: 1\n")

    assert [document.value for document in documents] == [{"a": "😀"}, {"b": 1}]


def test_a_kubeconfig_in_another_encoding_is_rejected_with_its_cause(tmp_path, monkeypatch):
    (tmp_path / "config").write_text("apiVersion: v1\n", encoding="utf-16")
    monkeypatch.setenv("KUBECONFIG", str(tmp_path / "config"))

    result = run("replay", "list")

    assert "the kubeconfig isn't valid UTF-8" in result.output


def test_import_gives_values_the_meaning_that_they_have_for_kubectl():
    text = KAFKA_TOPIC + "  config: {retention.ms: 6.048e8, segment.ms: 0o4000000, preallocate: n}\n"

    result = run(*IMPORT, "-", given=text)

    config = {name: str(value) for name, value in yaml.safe_load(result.stdout)["spec"]["config"].items()}
    assert config == {"retention.ms": "604800000", "segment.ms": "1048576", "preallocate": "false"}


def test_import_rejects_a_number_with_more_digits_than_python_converts():
    result = run(*IMPORT, "-", given=f"{KAFKA_TOPIC}  replicas: {'9' * 5000}\n")

    assert "set a whole number" in result.stderr


def test_import_points_out_a_merge_that_replaces_a_field():
    result = run(*IMPORT, "-", given=KAFKA_TOPIC + "  <<: {partitions: 6}\n")

    assert "-:6: kubectl replaces the field partitions above <<" in result.stderr


def test_import_accepts_a_repeated_field_in_a_document_that_it_does_not_convert():
    result = run(*IMPORT, "-", given=f"kind: Service\na: 1\na: 2\n---\n{KAFKA_TOPIC}")

    assert result.exit_code == 0


HOSTILE = "x\x1b]0;title\x07\x9b2J \u202e\x85\U000e0041\r\nFORGED"


def write_hostile_files():
    """Files with control characters in their names, and in objects' kinds, names, keys and values."""
    word = json.dumps(HOSTILE).replace(r"\udb40\udc41", r"\U000e0041")
    documents = [
        *(head.replace("{name: t}", f"{{name: {word}}}") for head in (TOPIC, KAFKA_TOPIC)),
        *(f"{head}  {word}: 1\n  config: {{{word}: {word}}}\n" for head in (TOPIC, KAFKA_TOPIC)),
        KAFKA_TOPIC.replace("{name: t}", f"{{name: u, annotations: {{owner: {word}}}}}"),
        KAFKA_TOPIC.replace("kafka.strimzi.io/v1", word),
        KAFKA_TOPIC.replace("KafkaTopic", "Kafka").replace("kafka.strimzi.io/v1", word),
        f"kind: {word}\n",
    ]
    Path(f"{HOSTILE}.yaml").write_text("---\n".join(documents))
    Path(f"{HOSTILE}-twice.yaml").write_text(f"{TOPIC}---\n{KAFKA_TOPIC}  {word}: 1\n  {word}: 2\n")
    Path(f"{HOSTILE}.yaml.j2").write_text(f"{TOPIC}---\n{KAFKA_TOPIC}")
    Path("surrogate.json").write_text(json.dumps(yaml.safe_load(TOPIC) | {"metadata": {"name": "\ud800"}}))


@pytest.mark.parametrize("command", [CHECK, [*CHECK, "-o", "json"], [*CHECK, "-o", "yaml"], IMPORT, IMPORT_CLUSTER])
def test_text_from_files_can_neither_act_on_the_terminal_nor_forge_a_line(command):
    write_hostile_files()

    result = run(*command, ".")

    assert "title" in result.output
    assert result.output.replace("\n", "").isprintable()
    assert "\nFORGED" not in result.output


@pytest.mark.parametrize("text", [HOSTILE, "a \u202e b", "a\x85b", "a \u200b\nb", "a\tb", "é 😀\nb"])
def test_escaped_yaml_still_means_the_same_text(text):
    written = format_output({text: text}, "yaml")

    assert written.replace("\n", "").isprintable()
    assert yaml.safe_load(written) == {text: text}


PIECES = [
    *("&a ", "*a", "&b ", "*b", "<<: ", "<<: *a\n", "[", "]", "{", "}", ", ", ": ", "? ", "- ", "\n", "\n  ", "\r"),
    *("\t", "---\n", "...\n", "%", "#", '"', "'", "\\", "|\n", "!!int ", "!!float ", "!!binary ", "!!merge ", "! "),
    *("~", ".inf", "NaN", "1e999", "0x", "9" * 400, "\ufeff", "\x1b", "\x85", "é", "\\ud800", "!%ff ", "\\UFFFFFFFF"),
]


def test_a_randomly_damaged_manifest_is_read_as_json_values_or_rejected_with_a_message():
    random = Random(1)  # noqa: S311
    samples = [TOPIC + chain_anchors("{k: 1}", "{<<: *, l: [*]}", 2), json.dumps(yaml.safe_load(TOPIC)) * 2, ""]
    read = []
    rejections = []
    for _ in range(4000):
        text = random.choice(samples)
        for piece in random.choices(PIECES, k=random.randint(1, 4)):
            at = random.randint(0, len(text))
            text = text[:at] + piece + text[at + random.randrange(3) :]
        try:
            read += read_documents(text)
        except ValueError as error:
            rejections.append(str(error))

    assert min(len(read), len(rejections)) > 400
    assert [message for message in rejections if "line " not in message and "too large" not in message] == []
    assert all(json.loads(json.dumps(document.value, allow_nan=False)) == document.value for document in read)
    assert all(document.find_line(("spec", "config", "a2", "l", 0)) >= document.first_line for document in read)
