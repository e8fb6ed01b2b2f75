"""JSON values that are never changed in place, so that an object shares its unchanged parts with its predecessor."""

import orjson


def encode(value):
    return orjson.dumps(value, option=orjson.OPT_SORT_KEYS)


def copy_value(value):
    return orjson.loads(orjson.dumps(value))


def is_same(left, right):
    """Equality by JSON's types: for Python, ``True`` is ``1``."""
    return left is right or (left == right and encode(left) == encode(right))


def omit(mapping, *names):
    return {name: value for name, value in mapping.items() if name not in names}


def take_from(source, target, *names):
    """``target`` with these fields as they are in ``source``, present or absent."""
    result = dict(target)
    for name in names:
        if name in source:
            result[name] = source[name]
        else:
            result.pop(name, None)
    return result


def merge_patch(target, patch):
    """The result of a JSON merge patch (RFC 7386)."""
    if type(patch) is not dict:
        return patch
    result = dict(target) if type(target) is dict else {}
    for name, value in patch.items():
        if value is None:
            result.pop(name, None)
        else:
            result[name] = merge_patch(result.get(name), value)
    return result


def matches_labels(selector, labels):
    """Whether a LabelSelector selects these labels."""
    if any(labels.get(name) != value for name, value in selector.get("matchLabels", {}).items()):
        return False
    for term in selector.get("matchExpressions", ()):
        found = labels.get(term["key"]) in term["values"] if term.get("values") else term["key"] in labels
        if found != (term["operator"] in ("In", "Exists")):
            return False
    return True
