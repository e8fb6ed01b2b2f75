"""``sluice check`` finds the same values in random files as the real kubectl.

``SLUICE_TEST_MANIFESTS`` sets the number of files.
"""

import json
import os
import re
import subprocess
from collections import Counter
from random import Random

from harness.local_kubernetes.embedded import binaries
from sluice.cli.kubectl_documents import list_items, read_documents
from sluice.plan.browse.text_decoding import decode_text

FILES = int(os.environ.get("SLUICE_TEST_MANIFESTS", "1500"))
WORDS = [
    *("y", "N", "yes", "No", "ON", "off", "oN", "true", "tRUE", "~", "null", "Null", "nULL", "=", "<<", "a b", "é€😀"),
    *("010", "08", "0o17", "0O7", "0x1F", "-0X_f", "0b101", "1_000", "1__", "+12", "-0", "1:30", "190:20:30.15"),
    *("1.0", "1.", ".5", "-.5", "._5", ".1_0", "1e3", "1E+3", "6.048e8", "1e-7", "1e21", "1e999", "1.10", "1.2.3"),
    *("9223372036854775807", "9223372036854775808", "-9223372036854775809", "18446744073709551616", "0" + "7" * 23),
    *("2026-01-02", "2026-01-02T03:04:05Z", "2026-1-2 3:04:05", "1234567.0", "0.00001", "http://a/b", "a#b", "a\tb"),
    *('"y"', "'1'", "'it''s'", r'"\u00e9\t\x41\\/"', r'"it\'s"', '"a\n     b"', "!!str 1", '!!int "7"', "!!float 2"),
    *("! 1", "!own 1", "!!binary YQ==", "!!null ~", '!!bool "on"', "!!timestamp 2026-01-02"),
]
RISKY_WORDS = [".inf", "-.INF", ".nan", "!!int a", r'"a\/b"', "http://a?b", "*nowhere", "@a", "a: b", "\x07", "[]"]
KEYS = ["a", "b", "c", "on", "54321"]
SEPARATORS = [*["---\n"] * 8, "--- # note\n", "---\t\n", "---\n---\n", "---\n# only this\n---\n", "...\n---\n"]
RISKY_SEPARATORS = ["...\n", "--- a\n", "----\n", "---#\n", "---\n%YAML 1.1\n---\n", "", "---\n\ufeff"]
ENCODINGS = [*["utf-8"] * 30, "utf-8-sig", "utf-16", "utf-16", "utf-16-le", "utf-32", "latin-1"]
ONLY_SLUICE_REJECTS = re.compile(
    r"found unexpected ':'|unknown escape character|isn't valid UTF-8|although the text before it is"
    r"|has \.inf or \.nan|has a key that is empty"  # kubectl accepts these in a value that a repeated key replaces
)
"""The causes for which the check may reject a file that kubectl reads. The manual lists them."""
ONLY_KUBECTL_REJECTS = re.compile(r"\?|\\/|\A\s*\{(?s:.*)\n---")
"""The syntax that the check may accept although kubectl doesn't. The manual lists it."""


class ManifestDrawing:
    """The text of one file. Each of its objects has the file's name."""

    def __init__(self, seed):
        self.random, self.name, self.anchors = Random(seed), f"f{seed}", []  # noqa: S311

    def choose(self, usual, risky):
        return self.random.choice(risky if self.random.random() < 0.02 else usual)

    def draw_scalar(self):
        if self.random.random() < 0.25:
            digits = "".join(
                self.random.choices("0123456789_.eExXob+-:", [3] * 10 + [2] * 11, k=self.random.randint(1, 4))
            )
            return self.random.choice("0001+-.") + digits + "1"
        return self.choose(WORDS, RISKY_WORDS)

    def draw_keys(self, count):
        """Keys may repeat. Odd ones aren't mixed: kubectl chooses by chance between keys such as 1 and '1'."""
        if self.random.random() < 0.25 and (odd := self.draw_scalar().partition("\n")[0]) != ".nan":
            return [odd] * min(count, 2)
        return self.random.choices(KEYS, k=count)

    def draw_flow(self, depth):
        count, kind = self.random.randint(0, 3), self.random.randrange(4 if depth else 1)
        if kind == 2:
            return "[" + ", ".join(self.draw_flow(depth - 1) for _ in range(count)) + "]"
        if kind == 3:
            return "{" + ", ".join(f"{key}: {self.draw_flow(depth - 1)}" for key in self.draw_keys(count)) + "}"
        return self.draw_scalar()

    def draw_block(self, indent, depth):
        """What follows a key's colon, up to the end of its last line."""
        random, space = self.random, self.random.choice([" "] * 6 + ["\t", "  "])
        kind = random.randrange(8 if depth else 4)
        if kind == 0 and self.anchors:
            return f" *{random.choice(self.anchors)}\n"
        if kind == 1:
            lines = random.choices(["a", "", "  b", "c\td ", "# e", "---"], k=random.randint(0, 3))
            header = random.choice(["|", ">", "|-", "|+", ">-", ">+", "|2"])
            return f" {header}\n" + "".join(f"{indent}{line}\n" for line in ["text", *lines])
        if kind < 4:
            return space + self.draw_flow(2) + random.choice(["", "", " # note", "\t", "\t# note"]) + "\n"
        if kind == 4:
            return "\n" + "".join(f"{indent}-{self.draw_block(indent + '  ', depth - 1)}" for _ in range(2))
        text = ""
        for key in self.draw_keys(random.randint(1, 4)):
            text += f"{indent}{key}:{self.draw_block(indent + '  ', depth - 1)}"
            if self.anchors and key in KEYS and random.random() < 0.3:
                first, second = random.choices(self.anchors, k=2)
                text += f"{indent}<<: {random.choice([f'*{first}', f'[*{first}, *{second}]', '{a: 1, b: 2}'])}\n"
        name = random.choice("xyz")
        anchor = "" if f"&{name}" in text or f"*{name}" in text or key not in KEYS else name
        self.anchors += anchor
        return f" &{anchor}\n{text}" if anchor else f"{anchor}\n{text}"

    def draw_document(self):
        random, self.anchors = self.random, self.anchors if self.random.random() < 0.05 else []
        head = {"apiVersion": "example.test/v1", "kind": "Thing", "metadata": {"name": self.name}}
        if random.random() < 0.15:
            numbers = random.choices(["1.0", "1e3", "-0", "2.5", "9223372036854775808", "NaN", '"\\u00e9"', "010"], k=2)
            body = json.dumps(head, indent=random.choice([None, "\t"]))[:-1] + ', "a": {}, "a": [{}]}}'.format(*numbers)
            return body + "\n"
        spec = "spec:" + self.draw_block("  ", 3)
        if random.random() < 0.3 and "!" not in spec:  # a slip of the hand, though not in a tag
            at = random.randrange(5, len(spec))
            spec = spec[:at] + random.choice(["\t", " ", "\n", "", "#", "'", "-", ":", "\r"]) + spec[at + 1 :]
        if random.random() < 0.1:
            item = random.choice([head, {"metadata": head["metadata"]}])
            head = head | {"kind": "ThingList", "items": [item]}
        return "".join(f"{key}: {json.dumps(value)}\n" for key, value in head.items()) + spec

    def draw_file(self):
        random = self.random
        text = random.choice(["", "", "---\n", "# A licence\n", "\n"]) + self.draw_document()
        for _ in range(random.choice([0, 0, 1, 2])):
            text += random.choice(RISKY_SEPARATORS if random.random() < 0.1 else SEPARATORS) + self.draw_document()
        text = text.removesuffix("\n") if random.random() < 0.2 else text
        text = text.replace("\n", "\r\n") if random.random() < 0.2 else text
        return text.encode(random.choice(ENCODINGS), errors="replace")


def read_with_kubectl(folder):
    """The objects of each file, and the names of the files that kubectl refuses. It needs no server for this."""
    (kubeconfig := folder / "kubeconfig").touch()
    command = [
        str(binaries.kubectl()),
        f"--kubeconfig={kubeconfig}",
        "label",
        "--local",
        f"-f={folder}",
        "a-",
        "-o=json",
    ]
    done = subprocess.run(command, capture_output=True, check=False)
    objects, text, end = {}, done.stdout.decode().strip(), 0
    while end < len(text):
        body, end = json.JSONDecoder(parse_int=parse_integer).raw_decode(text, end + bool(end))
        del body["metadata"]["labels"]
        objects.setdefault(body["metadata"]["name"], []).append(body)
    # Only a server would refuse these.
    incomplete = {name for name, bodies in objects.items() if not all("apiVersion" in body for body in bodies)}
    return objects, incomplete | set(re.findall(r"\b(f\d+)\.yaml", done.stderr.decode(errors="replace")))


def parse_integer(text):
    return int(text) if -(2**63) <= int(text) < 2**63 else float(text)


def read_with_sluice(data):
    """The objects, or the reason that kubectl would refuse the file."""
    try:
        documents = [document.value for document in read_documents(decode_text(data))]
    except ValueError as error:
        return str(error)
    if not all(isinstance(document, dict) and {"apiVersion", "kind"} <= document.keys() for document in documents):
        return "a document is no object"
    return [body for document in documents for body in list_items(document) or [document]]


def is_known_difference(data, ours, theirs):
    """Whether only one of the two rejects a file, for a documented cause. Different values are never excused."""
    if isinstance(ours, str):
        return bool(ONLY_SLUICE_REJECTS.search(ours))
    return theirs is None and bool(ONLY_KUBECTL_REJECTS.search(decode_text(data)))


def test_random_files_give_the_same_objects_in_the_check_and_in_kubectl_unless_their_syntax_is_unusual(tmp_path):
    files = {f"f{seed}": ManifestDrawing(seed).draw_file() for seed in range(FILES)}
    for name, data in files.items():
        (tmp_path / f"{name}.yaml").write_bytes(data)
    objects, refused = read_with_kubectl(tmp_path)
    outcomes, different = Counter(), []
    for name, data in files.items():
        ours, theirs = read_with_sluice(data), None if name in refused else objects.get(name)
        outcomes["refused" if name in refused else "read"] += 1
        if is_known_difference(data, ours, theirs):
            continue
        # As text, since Python takes True for 1.
        if json.dumps(None if isinstance(ours, str) else ours, sort_keys=True) != json.dumps(theirs, sort_keys=True):
            different.append(f"{name}: {data}\n  Sluice: {ours}\n  kubectl: {theirs}")
    assert not different, f"{len(different)} of {outcomes}:\n" + "\n".join(sorted(different, key=len)[:12])
    assert min(outcomes["read"], outcomes["refused"]) > FILES / 10
