"""Within a history, the same bytes of an archive are decrypted and decoded only once.

The auditor, the operator and the workers all read each commit again and again. They still fetch it from the bucket,
and an earlier result counts only for the same bytes under the same name and with the same keys. Errors aren't kept.
"""

from contextlib import contextmanager
from unittest.mock import patch

from sluice.archive.format.chain import CommitChain, commit_name
from sluice.archive.format.documents import read_topic_ids
from sluice.archive.keys.sealing import SealedObjects


def _identify_object(objects, name, data):
    return objects.archive_id, tuple(objects.index_keys.items()), name, bytes(data)


def _identify_commit(chain, number, data, wanted=None, *, with_positions=True):
    topic_ids = read_topic_ids(chain.objects.open(commit_name(number), data)).values()
    chosen = None if wanted is None else tuple(topic_id in wanted for topic_id in topic_ids)
    return _identify_object(chain.objects, number, data), chosen, with_positions


def _remember(owner, name, identify):
    method, results = getattr(owner, name), {}

    def call(*arguments, **options):
        key = identify(*arguments, **options)
        if key not in results:
            results[key] = method(*arguments, **options)
        return results[key]

    return patch.object(owner, name, call)


@contextmanager
def decode_once():
    with (
        _remember(SealedObjects, "_decrypt", _identify_object),
        _remember(SealedObjects, "open", _identify_object),
        _remember(CommitChain, "decode", _identify_commit),
    ):
        yield
