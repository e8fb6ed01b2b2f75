"""An Archive of the shared topics. Its writer is costly, so only one history in six has it."""

import asyncio
import base64
import hashlib
import math
from datetime import datetime
from unittest.mock import patch

from harness.simulation import processes
from harness.simulation.bucket import MemoryBucket
from harness.simulation.subject import Subject
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.shared.topics import NAMES
from sluice.api.objects import Key
from sluice.engine.runtime import archives
from sluice.worker.archiver import maintenance, process

ARCHIVE = Key("Archive", CLUSTER.namespace, "main")
_ROOT_KEY = bytes(range(32))
_COMMIT_SECONDS = 15


class SharedArchive(Subject):
    """It keeps records for longer than any history lasts."""

    name = "archive"

    def prepare(self):
        simulation = self.simulation
        self.exists = simulation.seed % 6 == 1
        self._points, self._begun, self.left_out = [], math.inf, set()
        if self.exists:
            self._bucket = MemoryBucket(False, before=self._receive, after_write=lambda *_: processes.count_write())
            for module in (archives, process, maintenance):
                simulation.keep(patch.object(module, "open_store", self._open_store))
            simulation.workers.controller.signed_reader = self._bucket.open_signed_reader()
            simulation.kubernetes.watch(self._note_class, {"Topic"})

    def begin(self):
        if not self.exists:
            return
        simulation = self.simulation
        self._put_secret("bucket", {"AWS_ACCESS_KEY_ID": "bucket", "AWS_SECRET_ACCESS_KEY": "a password"})
        self._put_secret("archive-root", {"root.key": _ROOT_KEY.hex()})
        spec = {
            "clusterRef": {"name": CLUSTER.name},
            "topics": {"names": list(NAMES)},
            "regions": ["eu"],
            "storage": {"url": self._bucket.url, "secretName": "bucket"},
            "encryption": {"secretName": "archive-root", "confirmedCopy": hashlib.sha256(_ROOT_KEY).hexdigest()[:16]},
            "keep": "1000d",
        }
        self._begun = simulation.now
        simulation.apply(*ARCHIVE, spec)
        simulation.wait(12)
        simulation.expect_ready(ARCHIVE)

    def has_promised(self, history, written, before):
        """Whether a restore point, which the status showed before a time, must have this record of a topic."""
        is_followed = history.topic.created < self._begun and history.name not in self.left_out
        first, last = written.record.appended + _COMMIT_SECONDS, min(written.removed - _COMMIT_SECONDS, before)
        return is_followed and any(first < point < last for point in self._points)

    def check(self):
        if shown := self.simulation.get_status(ARCHIVE).get("restorePoint"):
            self._points += {datetime.fromisoformat(shown).timestamp()} - set(self._points[-1:])

    def check_calm(self):
        simulation = self.simulation
        for _ in range(12 * self.exists):
            if simulation.is_ready(ARCHIVE) and simulation.now - self._points[-1] < 100:
                return
            simulation.wait(10)
        if self.exists:
            simulation.violate("in the end the archive is up to date", simulation.get_condition(ARCHIVE))

    def expects(self, write):
        """The status follows the commits, and the writer gets new keys and credentials."""
        return self.exists and (getattr(write, "key", ("",))[0] == "Archive" or "archive" in str(write))

    def _note_class(self, _, body):
        """The manual: a topic is left out if the Archive would keep its records beyond ``atMost``."""
        if body["spec"].get("retention", {}).get("class") == "personal":
            self.left_out.add(body["spec"].get("topicName", body["metadata"]["name"]))

    def _put_secret(self, name, texts):
        data = {key: base64.b64encode(text.encode()).decode() for key, text in texts.items()}
        metadata = {"namespace": ARCHIVE.namespace, "name": name}
        self.simulation.kubernetes.put({"kind": "Secret", "metadata": metadata, "data": data})

    def _open_store(self, address, lock=None):
        return self._bucket.open(lock, may_delete=True)

    async def _receive(self, action, name):
        processes.end_if_killed()
        await asyncio.sleep(0.002)
