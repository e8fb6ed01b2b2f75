"""Checks that no status, Event or log has a secret, that workers get only theirs, and that the bucket is encrypted."""

import base64
import json
import logging
import re
from contextlib import contextmanager
from unittest.mock import patch

from harness.simulation.subject import Subject
from harness.simulation.subjects.archives.clients import CUSTOMERS, VALUE_PREFIX
from harness.simulation.subjects.archives.storage import BUCKET_SECRETS, ROOT_SECRET, VAULT_TOKEN
from sluice.api.objects import KINDS
from sluice.archive.keys.keyrings import Keyrings

_SIGNED_URL = re.compile(r"packs/[^\s?]+\?")
_NOT_SECRET = {*KINDS, "Event", "ConfigMap", "Job", "Pod"}


class _LogLines(logging.Handler):
    def __init__(self, lines):
        super().__init__()
        self._lines = lines

    def emit(self, record):
        self._lines.add(self.format(record))


def _list_spellings(key):
    return key.hex(), base64.b64encode(key).decode(), repr(key)[2:-1]


class ArchiveSecrecy(Subject):
    """It collects all objects but Secrets, and the log, and searches them in the end."""

    name = "secrecy"

    def prepare(self):
        simulation, log = self.simulation, logging.getLogger("sluice")
        self._texts, self._mounts, self._keys = set(), set(), set()
        simulation.kubernetes.watch(self._note_object, _NOT_SECRET)
        simulation.keep(patch.object(log, "handlers", [*log.handlers, _LogLines(self._texts)]))
        simulation.keep(_log_everything(log))
        for name in ("ensure", "index_keys"):
            simulation.keep(patch.object(Keyrings, name, self._collect_keys(getattr(Keyrings, name))))

    def check(self):
        for command, secret in self._mounts:
            is_forbidden = secret in (ROOT_SECRET, "bucket-operator") or (command, secret) == (
                "replay-worker",
                "bucket",
            )
            if is_forbidden:
                self.simulation.violate("workers get only the secrets that they need", f"{command} mounts {secret}")

    def check_calm(self):
        storage, text = self.simulation.storage, "\n".join(sorted(self._texts))
        keys = sorted({*self._keys, *storage.root_keys.values()})
        secrets = [*BUCKET_SECRETS.values(), VAULT_TOKEN, VALUE_PREFIX.decode(), *_SIGNED_URL.findall(text)]
        for secret in (*secrets, *(one for key in keys for one in _list_spellings(key))):
            if (at := text.find(secret)) >= 0:
                self.simulation.violate("no status, Event or log has a secret", text[max(0, at - 200) : at + 100])
        for name, versions in storage.bucket.objects.items():
            if any(plain in (one.data or b"") for one in versions for plain in (VALUE_PREFIX, CUSTOMERS.encode())):
                self.simulation.violate("everything in the bucket is encrypted", name)

    def _collect_keys(self, method):
        async def collect(*arguments):
            keys = await method(*arguments)
            self._keys.update(keys.values())
            return keys

        return collect

    def _note_object(self, _, body):
        self._texts.update(json.dumps(body[part]) for part in ("spec", "status", "data", "note") if part in body)
        self._texts.add(json.dumps(body["metadata"].get("annotations")))
        if body["kind"] == "Pod":
            command = body["spec"]["containers"][-1]["command"][1]
            self._mounts.update(
                (command, one["secret"]["secretName"]) for one in body["spec"]["volumes"] if "secret" in one
            )


@contextmanager
def _log_everything(log):
    level = log.level
    log.setLevel(logging.DEBUG)
    try:
        yield
    finally:
        log.setLevel(level)
