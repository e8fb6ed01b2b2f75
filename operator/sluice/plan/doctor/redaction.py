"""Redaction of secrets from a support archive.

There are two independent methods: by place and name (values of Secrets and environments, fields and settings that are
named like a password), and by value (every value of a Secret is removed wherever it occurs, in logs too).
"""

import base64
import binascii
import json
import re
from bisect import bisect_right
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import lru_cache
from typing import Any, Final

from sluice.api.objects import KINDS
from sluice.api.record_text import nested_record_texts
from sluice.plan.records.record_redaction import REDACTED, redact_record_texts, strip_record_text

_SHORTEST: Final = 6
"""Minimum length of a secret value that is searched in all texts; a shorter one would match innocent words."""
_BLOCK: Final = 3
_STEP: Final = _SHORTEST - _BLOCK + 1
"""Only every so many positions are tested: even the shortest value covers one whole block at such a position."""

_SECRET_NAME: Final = re.compile(
    r"""password|passwd|passphrase|pwd|secret|token|credential|jaas|signature|connection[-_. ]?string
        |(?:api|access|account|encryption|master|private|shared|signing|storage)[-_. ]?key
        |(?<![a-z])sig(?![a-z])|user[-_.]?info             # ?sv=...&sig=... of Azure, basic.auth.user.info
        |(?:(?<![a-z])auth|(?-i:(?<=[a-z])Auth))$          # at the end: no author, no package ...security.auth.login
    """,
    re.IGNORECASE | re.VERBOSE,
)
_ABOUT_SECRET: Final = re.compile(
    r"(name|names|ref|refs|seconds|path|file|location|type|since|policy|format|(?<!secret)(?<!secret[-_.])id|class"
    r"|algorithm|enabled|client[-_.]?auth|error|exception)$",
    re.IGNORECASE,
)
"""Suffixes of names that describe a secret without containing one, such as secretName or token.endpoint.path."""
_SETTING_NAME: Final = re.compile(
    r"""(?<![\w.-])(?P<name>[\w.-]++(?:\ (?:key|string))?+)  # ssl.keystore.password, "apiKey", access key
        \\*+["']?+\]?+[ \t]*+[=:][ \t]*+""",
    re.IGNORECASE | re.VERBOSE,
)
"""A setting's name with its ``=`` or ``:``. The pattern never backtracks, since lines may be long."""
_VALUE: Final = re.compile(
    r"""(?P<escaped>\\+)"[^"\\\r\n]*+(?P=escaped)"         # of JSON in JSON, as long as nothing in it is escaped
        |"(?:[^"\\\r\n]|\\[^\r\n]|"")*+"
        |'(?:[^'\\\r\n]|\\[^'\r\n]|'')*+'                  # not with \' in it: it ends there, or doesn't
        |(?:["'][^\r\n]*+|[|>][-+\d]*+[ \t]*+(?:\#[^\r\n]*+)?+)(?:(?:\r?\n)++[ \t]++[^\r\n]*+)++
        |(?:\\\r?\n|[^\r\n])++""",
    re.VERBOSE,
)
"""A setting's value. With quotes it ends on its line. Any other goes to the end of the line: it may have any character.
What a quote that isn't closed begins, or a block of YAML, goes on in the indented lines below."""
_BEARER: Final = re.compile(r"(?i)\b(bearer|basic)\s+[\w.~+/=-]{8,}")
_LOGIN: Final = re.compile(r"(?<=://)[^\s/:@]*:[^\s/@]+(?=@)")
_PRIVATE: Final = re.compile(r"-----BEGIN [A-Z ]*PRIVATE KEY-----.*?(?:-----END [A-Z ]*PRIVATE KEY-----|\Z)", re.DOTALL)
_OF_RECORDS: Final = {
    name: texts for kind in KINDS.values() for name, texts in nested_record_texts(kind.status).items()
}
"""The status fields that quote Kafka records, by the name of the part that contains them."""

_APPLIED: Final = "kubectl.kubernetes.io/last-applied-configuration"
_OWN_ENVIRONMENT: Final = re.compile(r"SLUICE_\w+|NODE_ID|PROCESS_ROLES|KAFKA_HEAP_OPTS")
"""Variables whose values are kept."""
_OWN_ANNOTATIONS: Final = re.compile(r"(sluice\.dev|([\w.-]+\.)?kubernetes\.io|([\w.-]+\.)?k8s\.io|meta\.helm\.sh)/")
"""Annotations whose values are kept, but on Secrets."""
_PUBLIC: Final = re.compile(
    r".*\.crt|username|bootstrap\.servers|cluster-id|pools|directories|initial-controllers|format-version|version|bootstrapped"
    r"|namespace"
)
"""Keys of Secrets whose values aren't secret, and stand elsewhere for everybody to read."""
_RELEASE: Final = "helm.sh/release.v1"
"""Type of the Secrets in which Helm stores a release: up to a megabyte of packed JSON.

The Helm values in it aren't searched for: each became a Secret, or is redacted by its place (environments) or name.
Unpacking every previous release would cost more than everything else together.
"""


class Redactor:
    """Removes secrets from Kubernetes objects and texts, including every value of the Secrets that it is given."""

    def __init__(self, secrets: Iterable[Mapping[str, Any]] = ()) -> None:
        self._known = _SecretValues(value for secret in secrets for value in _list_secret_texts(secret))

    def text(self, text: str) -> str:
        """Redact known values, private keys, tokens, passwords and quoted records in a log or other text."""
        text = self._known.redact_values(text)
        text = _PRIVATE.sub(REDACTED, text)
        text = strip_record_text(text)
        text = _BEARER.sub(lambda found: f"{found[1]} {REDACTED}", text)
        text = _LOGIN.sub(REDACTED, text)
        return _redact_spans(text, (value.span() for value in _secret_settings(text)))

    def body(self, body: Mapping[str, Any]) -> dict[str, Any]:
        """Copy a Kubernetes object with its secrets redacted, and without ``managedFields``."""
        hidden = ("data", "stringData") if body.get("kind") == "Secret" else ()
        cleaned: dict[str, Any] = self._clean({key: value for key, value in body.items() if key not in hidden})
        meta = cleaned.get("metadata") or {}
        meta.pop("managedFields", None)
        if body.get("kind") == "Secret":
            if meta.get("annotations"):
                meta["annotations"] = dict.fromkeys(meta["annotations"], REDACTED)
            keys = sorted({*(body.get("data") or {}), *(body.get("stringData") or {})})
            cleaned["data"] = {self.text(key): REDACTED for key in keys}
        return cleaned

    def _clean(self, value: Any, name: str = "") -> Any:
        if isinstance(value, Mapping):
            return self._clean_mapping(value, name)
        if isinstance(value, list):
            return [self._clean(inner, name) for inner in value]
        if isinstance(value, str):
            return REDACTED if value and is_secret(name) else self.text(value)
        return value

    def _clean_mapping(self, value: Mapping[str, Any], name: str) -> dict[str, Any]:
        if _is_variable(value) and not _OWN_ENVIRONMENT.fullmatch(str(value["name"])):
            without_value = {key: inner for key, inner in value.items() if key != "value"}
            return {**self._clean(without_value), "value": REDACTED}
        if name == "annotations":  # the object's own, those of the pods that it makes, or of Services
            value = {key: inner if _is_own(key) else REDACTED for key, inner in value.items()}
        elif name in _OF_RECORDS:
            value = redact_record_texts(value, _OF_RECORDS[name])
        return {self.text(str(key)): self._clean(inner, str(key)) for key, inner in value.items()}


class _SecretValues:
    """Finds many known secret values in a text, in a time that hardly depends on their number."""

    def __init__(self, values: Iterable[str]) -> None:
        self._by_start: dict[str, list[str]] = {}
        for value in sorted({value for value in values if len(value) >= _SHORTEST}):
            self._by_start.setdefault(value[:_SHORTEST], []).append(value)
        self._longest = {start: max(map(len, values)) for start, values in self._by_start.items()}
        self._blocks = {start[at : at + _BLOCK] for start in self._by_start for at in range(_STEP)}

    def redact_values(self, text: str) -> str:
        return _redact_spans(text, self._spans(text)) if self._by_start else text

    def _spans(self, text: str) -> Iterator[tuple[int, int]]:
        """Spans of the values in a text, in order; overlapping spans are merged."""
        # The span that is being extended. `last` is 0 until there is one.
        first = last = 0
        for at, size in self._find_longest(text):
            if at >= last:
                if last:
                    yield first, last
                first = at
            last = max(last, at + size)
        if last:
            yield first, last

    def _find_longest(self, text: str) -> Iterator[tuple[int, int]]:
        """The start and the size of the longest secret value at each position of the text that has one.

        Testing every position would be slow. So only the `_BLOCK` characters at every `_STEP`-th position are looked up
        among the blocks near the start of any value. The first `_SHORTEST` characters of any occurrence cover one such
        block. After a hit, the `_STEP` positions at which that value could start are tested.
        """
        for block in [at for at in range(0, len(text), _STEP) if text[at : at + _BLOCK] in self._blocks]:
            for at in range(max(0, block - _STEP + 1), block + 1):
                start = text[at : at + _SHORTEST]
                if start in self._by_start and (
                    size := _longest_prefix(self._by_start[start], text[at : at + self._longest[start]])
                ):
                    yield at, size


def _longest_prefix(values: Sequence[str], text: str) -> int:
    """The size of the longest of the sorted ``values`` that ``text`` starts with; 0 if there is none."""
    while place := bisect_right(values, text):
        value = values[place - 1]
        if text.startswith(value):
            return len(value)
        # Any match sorts before this value, so it is a prefix of both the value and the text.
        # So cut the text to their common prefix, and search again.
        text = text[: next(at for at, (char, other) in enumerate(zip(value, text, strict=False)) if char != other)]
    return 0


@lru_cache(maxsize=4096)  # a log has the same names in each line
def is_secret(name: str) -> bool:
    """Whether a field or setting with this name contains a secret: ``password`` does, ``secretName`` doesn't."""
    return _SECRET_NAME.search(name) is not None and _ABOUT_SECRET.search(name) is None


def _secret_settings(text: str) -> Iterator[re.Match[str]]:
    """Find the values of settings with secret names, also inside other settings' values, whose end isn't known."""
    at = 0
    while (head := _SETTING_NAME.search(text, at)) is not None:
        at = head.end()
        if is_secret(head["name"]) and (value := _VALUE.match(text, at)) is not None:
            yield value
            at = value.end()


def _redact_spans(text: str, spans: Iterable[tuple[int, int]]) -> str:
    parts, at = [], 0
    for start, end in spans:
        parts += [text[at:start], REDACTED]
        at = end
    return "".join([*parts, text[at:]])


def _is_own(annotation: str) -> bool:
    return annotation != _APPLIED and _OWN_ANNOTATIONS.match(annotation) is not None


def _is_variable(value: Mapping[str, Any]) -> bool:
    """An entry of a container's environment with its value."""
    return set(value) == {"name", "value"} and isinstance(value["value"], str)


def _list_secret_texts(secret: Mapping[str, Any]) -> Iterator[str]:
    """The texts to redact for a Secret: its values and their secret parts, plain, JSON-escaped and in base64."""
    for key, encoded in (secret.get("data") or {}).items():
        if _PUBLIC.fullmatch(key) or (secret.get("type") == _RELEASE and key == "release"):
            continue
        try:
            text = base64.b64decode(encoded).decode()
        except binascii.Error, ValueError:
            yield encoded
            continue
        yield encoded
        for part in {text, text.strip(), *_secret_parts(text)}:
            yield part
            yield json.dumps(part)[1:-1]
            yield base64.b64encode(part.encode()).decode()


def _secret_parts(text: str) -> Iterator[str]:
    """Secret parts of a file: lines of a private key, values of settings, fields of JSON."""
    for block in _PRIVATE.findall(text):
        yield from (line for line in block.splitlines() if not line.startswith("-----") and len(line) >= 16)
    for value in _secret_settings(text):
        yield _strip_quotes(value[0])
        for inner in _secret_settings(value[0]):  # such as the password in a JAAS configuration or a URL
            yield _strip_quotes(inner[0])
    try:
        yield from _secret_fields(json.loads(text))
    except ValueError:
        return


def _strip_quotes(value: str) -> str:
    return value.strip("\"'\\;, ")


def _secret_fields(value: Any, name: str = "") -> Iterator[str]:
    if isinstance(value, dict):
        for key, inner in value.items():
            yield from _secret_fields(inner, str(key))
    elif isinstance(value, list):
        for inner in value:
            yield from _secret_fields(inner, name)
    elif isinstance(value, str) and is_secret(name):
        yield value
