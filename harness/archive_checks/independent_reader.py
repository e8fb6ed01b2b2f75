"""Reads an archive by docs/reference/archive-format.md alone: it imports nothing of Sluice."""

import base64
import hashlib
import hmac
import json
from collections.abc import Mapping

import cramjam
from cryptography.hazmat.primitives.ciphers.aead import AESGCM
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.kdf.hkdf import HKDF
from kafka.record.default_records import DefaultRecordBatch


class IndependentReader:
    """``objects`` are the archive's bytes by name, and ``root_key`` has 32 bytes, or a transit key's by version."""

    def __init__(self, objects: Mapping[str, bytes], root_key: bytes | Mapping[int, bytes]) -> None:
        self.objects, self.keys = objects, {}
        identity = json.loads(objects["archive.json"])
        assert (identity["kind"], identity["format"]) == ("SluiceArchive", 1)
        self.id = identity["id"]
        folders = ["index"]
        while folders:
            if not (names := self._list(f"keys/{folders.pop()}/")):
                continue
            name = names[-1]
            ring = json.loads(objects[name])
            if ring["root"] == "transit":  # what Vault's decrypt does
                data_key = _open_box(root_key[ring["version"]], ring["text"].split(":")[2], "")
            else:
                assert ring["root"] == hashlib.sha256(root_key).hexdigest()[:16]
                data_key = _open_box(root_key, ring["text"], self.id)
            sealed = json.loads(_open_box(data_key, ring["sealed"], f"{self.id}/{name}"))
            folders += sealed["months"]
            for *key_id, key in sealed["keys"]:
                self.keys[tuple(key_id)] = base64.b64decode(key)
        self.amendments = {"timeline": [], "erased": [], "replaced": [], "expiry": [{"first_commit": 1, "kept": {}}]}
        amendments = []
        for link in self._read_chain("amendments/"):
            amendments = [*link.get("earlier", amendments), link["amendment"]]
        for amendment in amendments:
            self.amendments[amendment["kind"]].append(amendment)
        self.commits = self._read_chain("commits/")

    def read(self, topic_id: str, partition: int, *, restore: bool = False, commit: int | None = None) -> list[tuple]:
        """Key, value, timestamp, headers and offset of each record of a partition.

        With ``restore``, those of the restore point in ``commit``, or of the newest one.
        """
        if restore:
            chosen = self._choose_for_restore(topic_id, partition, commit or self.commits[-1]["point_commit"])
        else:
            chosen = _choose_for_replay(self._collect(topic_id, partition, self.commits[-1]["number"]))
        opened = {id(chunk): chunk for chunk in chosen.values()}
        opened = {number: self._decrypt(chunk) for number, chunk in opened.items()}
        records = filter(None, (opened[id(chunk)].get(offset) for offset, chunk in sorted(chosen.items())))
        return [record for record in records if not self._is_erased(topic_id, partition, record[0], record[-1])]

    def read_state(self) -> tuple[dict, dict]:
        """The newest restore point's settings in effect by topic, and its metadata by group, topic and partition."""
        (commit,) = (commit for commit in self.commits if commit["number"] == self.commits[-1]["point_commit"])
        point = commit["point"]
        names = {row[0]: row[1] for row in point["topics"]}
        settings = {row[1]: {**(point.get("defaults") or {}), **row[3]} for row in point["topics"]}
        groups = (point.get("streams_metadata") or {}).items()
        return settings, {group: {(names[t], p): text for t, p, text in rows} for group, rows in groups}

    def _collect(self, topic_id, partition, last):
        expiry, chunks = self.amendments["expiry"][-1], []
        for commit in self.commits:
            if expiry["kept"].get(topic_id, expiry["first_commit"]) <= commit["number"] <= last:
                for cut in _list_cuts(commit, topic_id, partition):
                    chunks = [{**chunk, "end": min(chunk["end"], cut)} for chunk in chunks]
                chunks += self._list_own(commit, topic_id, partition)
        return [chunk for chunk in chunks if chunk["first"] < chunk["end"]]

    def _list_own(self, commit, topic_id, partition):
        expiry = self.amendments["expiry"][-1]
        own = [c for c in self._replace(commit) if (c["key"][0], c["partition"]) == (topic_id, partition)]
        for chunk in own:
            chunk["damaged"] = any(
                (expiry["topics"][t], p, base) == (topic_id, partition, chunk["base"])
                and first <= chunk["first"] < end
                and first_commit <= commit["number"] <= last_commit
                for t, p, first, end, base, first_commit, last_commit in expiry.get("damaged", ())
            )
        return sorted(own, key=lambda chunk: (chunk["base"], chunk["first"]))

    def _choose_for_restore(self, topic_id, partition, number):
        (own,) = (commit for commit in self.commits if commit["number"] == number)
        (topic,) = (row for row in own["point"]["topics"] if own["topics"][row[0]] == topic_id)
        start, end = topic[4][partition], topic[5][partition]
        chunks, limit = self._collect(topic_id, partition, number)[::-1], end
        for commit in (commit for commit in self.commits if commit["number"] > number):
            limit = min([limit, *_list_cuts(commit, topic_id, partition)])
            for chunk in self._list_own(commit, topic_id, partition):
                if chunk["base"]:
                    chunks.append({**chunk, "end": min(chunk["end"], limit)})
                else:
                    limit = min(limit, chunk["first"])
        by_offset = _list_by_offset(sorted(chunks, key=lambda chunk: chunk["damaged"]))
        chosen = {offset: having[0] for offset, having in by_offset.items() if start <= offset < end}
        tail = _list_chunks(own["point"]["tail"]) if "tail" in own["point"] else []
        if {chunk["key"] for chunk in tail} <= self.keys.keys() - {
            tuple(r["key"]) for r in self.amendments["replaced"]
        }:
            for chunk in tail:
                if (chunk["key"][0], chunk["partition"]) == (topic_id, partition):
                    chosen |= dict.fromkeys(range(max(end, chunk["first"]), chunk["end"]), chunk)
        return chosen

    def _list(self, folder):
        return sorted(name for name in self.objects if name.startswith(folder))

    def _open(self, name):
        data = self.objects[name]
        assert data[:4] == b"SLAR"
        index_key = self.keys["", "", int.from_bytes(data[4:8], "big")]
        key = HKDF(SHA256(), 32, data[8:40], b"sluice archive object").derive(index_key)
        plain = AESGCM(key).decrypt(bytes(12), data[40:], data[:40] + f"{self.id}\n{name}".encode())
        document = json.loads(bytes(cramjam.zstd.decompress(plain)))
        assert document["format"] == 1
        return document

    def _read_chain(self, folder):
        names = self._list(folder)
        links = [self._open(name) for name in names]
        for before, link in zip(names, links[1:], strict=False):
            assert link["previous"] == hashlib.sha256(self.objects[before]).hexdigest()
        return links

    def _replace(self, commit):
        number, chunks = commit["number"], _list_chunks(commit)
        expiry = self.amendments["expiry"][-1]
        for replaced in self.amendments["replaced"]:
            key, listing = tuple(replaced["key"]), replaced["listing"]
            if number < expiry["kept"].get(key[0], expiry["first_commit"]):
                continue  # the commit is kept for another topic, and this topic's listing may have been deleted
            if number <= replaced["last_commit"] and any(chunk["key"] == key for chunk in chunks):
                pages = [n for n, last in enumerate(self._open(listing)["pages"]) if number <= last][:1]
                for page in (self._open(f"{listing}.{n}") for n in pages):
                    listed = [c for of, c in zip(page["commits"], _list_chunks(page), strict=True) if of == number]
                    chunks = [listed.pop(0) if listed and chunk["key"] == key else chunk for chunk in chunks]
        return chunks

    def _decrypt(self, chunk):
        (name, _, _, salt), at = chunk["pack"], chunk["at"]
        key = HKDF(SHA256(), 32, bytes.fromhex(salt), b"sluice archive pack").derive(self.keys[chunk["key"]])
        label = f"{self.id}\n{chunk['key'][0]}\n{chunk['partition']}\n{chunk['first']}".encode()
        data, records = AESGCM(key).decrypt(at.to_bytes(12, "big"), self.objects[name][at:][: chunk["size"]], label), {}
        while data:
            size = 12 + int.from_bytes(data[8:12], "big")
            for r in DefaultRecordBatch(data[:size]):
                headers = tuple((name.encode(), value) for name, value in r.headers)
                records[r.offset] = (r.key, r.value, r.timestamp, headers, r.offset)
            data = data[size:]
        return records

    def _is_erased(self, topic_id, partition, key, offset):
        return key is not None and any(
            hmac.digest(bytes.fromhex(erased["salt"]), key, "sha256").hex() == erased["digest"]
            for erased in self.amendments["erased"]
            for t, p, end in erased["ends"]
            if (erased["topics"][t], p) == (topic_id, partition) and offset < end
        )


def _list_cuts(commit, topic_id, partition):
    gaps = commit["gaps"]
    return [at for t, p, at, _, cause in gaps if (commit["topics"][t], p, cause) == (topic_id, partition, "Replaced")]


def _list_by_offset(chunks):
    by_offset = {}
    for chunk in chunks:
        for offset in range(chunk["first"], chunk["end"]):
            by_offset.setdefault(offset, []).append(chunk)
    return by_offset


def _choose_for_replay(chunks):
    number, end = 0, None
    for chunk in (chunk for chunk in chunks if chunk["base"]):
        number += chunk["first"] != end
        chunk["pass"], end = number, chunk["end"]
    chosen, newest = {}, 0
    for offset, having in sorted(_list_by_offset(chunks).items(), reverse=True):
        sound = [chunk for chunk in having if not chunk["damaged"]]
        chosen[offset] = min(sound or having, key=lambda chunk: chunk["base"])
        if sound and chosen[offset]["base"]:
            chosen[offset] = next((chunk for chunk in sound if chunk["pass"] >= newest), sound[-1])
            newest = max(newest, chosen[offset]["pass"])
    return chosen


def _open_box(key, box, context):
    data = base64.b64decode(box)
    return AESGCM(key).decrypt(data[:12], data[12:], context.encode())


def _list_chunks(document):
    keys = [(document["topics"][t], day, number) for t, day, number in document["keys"]]
    return [
        {"key": keys[k], "partition": p, "first": first, "end": end, "pack": document["packs"][pack]}
        | {"at": at, "size": size, "base": base}
        for k, p, first, end, _, _, _, _, pack, at, size, base in document["chunks"]
    ]
