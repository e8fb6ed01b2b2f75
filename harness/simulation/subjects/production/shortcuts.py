"""Caches of pure functions that each reconciliation calls with the same arguments, for each node. They save a fifth."""

from contextlib import ExitStack, contextmanager
from unittest.mock import patch

import orjson

from sluice.engine.cluster import objects
from sluice.kube.compare import needs_apply
from sluice.manifests import names
from sluice.manifests.names import content_hash


@contextmanager
def cache_comparisons():
    answers, hashes = {}, {}

    def compare(desired, actual, manager):
        key = orjson.dumps(desired), actual["metadata"]["uid"], actual["metadata"]["resourceVersion"], manager
        if key not in answers:
            answers[key] = needs_apply(desired, actual, manager)
        return answers[key]

    def hash_content(content):
        if (key := orjson.dumps(content, option=orjson.OPT_NON_STR_KEYS)) not in hashes:
            hashes[key] = content_hash(content)
        return hashes[key]

    with ExitStack() as stack:
        stack.enter_context(patch.object(objects, "needs_apply", compare))
        stack.enter_context(patch.object(names, "content_hash", hash_content))
        yield
