"""Committed offsets with metadata, as clients write them."""

import base64
import struct

from harness.simulation.kafka.groups import Commit


def encode_streams_metadata(time_ms, processors=None, version=2):
    data = struct.pack(">bq", version, time_ms)
    if processors:
        data += struct.pack(">i", len(processors))
        for name, value in processors.items():
            data += struct.pack(">i", len(name.encode())) + name.encode() + struct.pack(">q", value)
    return base64.b64encode(data).decode()


def commit_of_streams(offset, time_ms):
    """The commit of an application that has emitted the final results of all windows before this time."""
    return Commit(offset, encode_streams_metadata(time_ms, {"windows": time_ms - 1}))


def read_metadata(kafka, group):
    return {place: commit.metadata for place, commit in kafka.groups[group].commits.items() if commit.metadata}
