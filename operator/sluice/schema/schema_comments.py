"""Comments and documentation in the texts of schemas. They have no effect on the bytes of records."""

import json
import re
from functools import lru_cache
from hashlib import sha256
from typing import Any, Final

from sluice.schema.time_units import UNIT_OF_NAME

_COMMENT: Final = r"//[^\n]*+|/\*.*?(?:\*/|\Z)"
_JSON_PARTS: Final = re.compile(rf'("(?:[^"\\]|\\.)*+"?)|{_COMMENT}', re.DOTALL)
_PROTOBUF_TOKENS: Final = re.compile(
    rf"""{_COMMENT}|("(?:[^"\\\n]|\\.)*+"?|'(?:[^'\\\n]|\\.)*+'?|\w++|\S)""", re.DOTALL
)
_DOCUMENTATION: Final[dict[str, dict[str, type]]] = {
    "Avro": {"doc": str, "aliases": list},
    "JSONSchema": {"title": str, "description": str, "$comment": str, "examples": list},
}
"""Keywords, and the type by which each is told from a property that has the same name."""
_KEYWORDS_WITH_DATA: Final = frozenset({"default", "const", "enum", "dependencies", "dependentRequired"})


def remove_json_comments(text: str) -> str:
    """Replace ``//`` and ``/* */`` comments by spaces, so that errors keep their lines and columns."""
    if "//" not in text and "/*" not in text:
        return text
    return _JSON_PARTS.sub(lambda part: part[1] or re.sub(r"[^\n]", " ", part[0]), text)


def _list_protobuf_tokens(text: str) -> list[str]:
    return [token for token in _PROTOBUF_TOKENS.findall(text) if token]


@lru_cache(256)
def list_protobuf_imports(text: str) -> tuple[str, ...]:
    """The paths that the text of a ``.proto`` file imports."""
    tokens = _list_protobuf_tokens(text)
    return tuple(
        token[1:-1]
        for at, token in enumerate(tokens[1:], 1)
        if token[0] in "\"'" and tokens[at - 1 - (tokens[at - 1] in ("public", "weak", "option"))] == "import"
    )


def defines_only_options(path: str) -> bool:
    """Whether an import is a file of Protovalidate or of its predecessor, which define options and no values."""
    return path.startswith("buf/validate/") or path == "validate/validate.proto"


@lru_cache(256)
def hash_without_documentation(format_: str, text: str) -> str:
    """A hash of one file that stays the same when its layout, comments, documentation or Avro's aliases change."""
    if format_ not in _DOCUMENTATION:
        content: Any = _list_protobuf_tokens(text)
    else:
        try:
            content = _remove_keywords(json.loads(remove_json_comments(text)), _DOCUMENTATION[format_])
        except ValueError, RecursionError:
            content = text  # compiling it says what is wrong
    return sha256(json.dumps(content, sort_keys=True).encode()).hexdigest()


def _remove_keywords(part: Any, keywords: dict[str, type]) -> Any:
    if isinstance(part, list):
        return [_remove_keywords(item, keywords) for item in part]
    if not isinstance(part, dict):
        return part
    return {
        word: value if word in _KEYWORDS_WITH_DATA else _remove_keywords(value, keywords)
        for word, value in part.items()
        if type(value) is not keywords.get(word) or (word == "title" and value in UNIT_OF_NAME)
    }
