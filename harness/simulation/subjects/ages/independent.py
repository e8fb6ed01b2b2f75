"""The reader that knows only the format's description, for buckets that may be missing objects."""

import copy
import hmac

from harness.archive_checks.independent_reader import IndependentReader, _list_chunks


class LenientReader(IndependentReader):
    """It passes over missing commits, amendments, packs and encryption keys."""

    @classmethod
    def try_key(cls, objects, root_key):
        """The reader, or None if a keyring has another root key, or if the index keys are missing."""
        try:
            return cls(objects, root_key)
        except AssertionError, KeyError:
            return None

    def read_contents(self, topic_id, partition):
        """The records of a replay, as `read_content` gives them."""
        return [(key, value, headers, time) for key, value, time, headers, _ in self.read(topic_id, partition)]

    def list_restored_chunks(self, topic_id, partition, commit):
        chosen = self._choose_for_restore(topic_id, partition, commit).values()
        return list({(chunk["pack"][0], chunk["at"]): chunk for chunk in chosen}.values())

    def find_last_whole_point(self):
        """The last commit with a restore point before which no unexpired commit is missing anything, or None."""
        first = self.amendments["expiry"][-1]["first_commit"]
        numbers = [commit["number"] for commit in self._list_whole_commits() if commit["point"]]
        return max((number for number in numbers if number >= first), default=None)

    def list_incomplete_commits(self):
        """The numbers of the unexpired commits that are missing, or are missing anything outside their tails."""
        expiry = self.amendments["expiry"][-1]
        first = min([expiry["first_commit"], *expiry["kept"].values()])
        whole = {commit["number"] for commit in self.commits if self._is_whole(commit | {"point": None})}
        return set(range(first, max((commit["number"] for commit in self.commits), default=0) + 1)) - whole

    def find_holes_before_loss(self, number):
        """The ranges of a whole point's offsets that no commit before the first loss has, by (topic, partition).

        Their first copies have expired, perhaps because a later commit has a full copy.
        """
        shortened = copy.copy(self)
        shortened.commits = self._list_whole_commits()
        (commit,) = (commit for commit in shortened.commits if commit["number"] == number)
        holes = {}
        for index, name, _, _, starts, ends, *_ in commit["point"]["topics"]:
            for partition, span in enumerate(zip(starts, ends, strict=True)):
                chosen = shortened._choose_for_restore(commit["topics"][index], partition, number)
                if ranges := [(offset, offset + 1) for offset in range(*span) if offset not in chosen]:
                    holes[name, partition] = ranges
        return holes

    def list_needed_amendments(self):
        """The numbers of the last amendment that repeats all earlier ones, and of those that follow it.

        The list starts with 0 if no amendment does that.
        """
        numbers = [0]
        for name in self._list("amendments/"):
            if "earlier" in self._open(name):
                numbers.clear()
            numbers.append(int(name.rpartition("/")[2]))
        return numbers

    def hides(self, topic_id, key):
        """Whether an amendment erases this key of the topic."""
        for erased in self.amendments["erased"]:
            digest = hmac.digest(bytes.fromhex(erased["salt"]), key, "sha256").hex()
            if digest == erased["digest"] and topic_id in erased["topics"]:
                return True
        return False

    def _read_chain(self, folder):
        return [self._open(name) for name in self._list(folder)]

    def _list_whole_commits(self):
        """The unexpired commits before the first one that is missing, or is missing anything."""
        expiry = self.amendments["expiry"][-1]
        first = min([expiry["first_commit"], *expiry["kept"].values()])
        whole = []
        for commit in self.commits:
            if commit["number"] < first:
                continue
            if commit["number"] > first + len(whole) or not self._is_whole(commit):
                break
            whole.append(commit)
        return whole

    def _is_whole(self, commit):
        expiry = self.amendments["expiry"][-1]
        try:
            chunks = self._replace(commit)
        except KeyError:  # a listing is missing
            return False
        for chunk in chunks:
            is_expired = commit["number"] < expiry["kept"].get(chunk["key"][0], expiry["first_commit"])
            if not is_expired and not self._can_decrypt(chunk):
                return False
        tail = (commit["point"] or {}).get("tail")
        return not tail or all(map(self._can_decrypt, _list_chunks(tail)))

    def _can_decrypt(self, chunk):
        return chunk["pack"][0] in self.objects and chunk["key"] in self.keys

    def _decrypt(self, chunk):
        return super()._decrypt(chunk) if self._can_decrypt(chunk) else {}
