"""An archive in a bucket: its objects, encryption keys and catalog. Nothing here talks to Kubernetes or to brokers.

``docs/reference/archive-format.md`` specifies what is stored. The code uses these terms:

- A *chunk* is a range of one partition's record batches, encrypted. A *pack* is an object that contains many chunks.
- A *commit* is a small object that lists new chunks. A chunk is only part of the archive once a commit lists it. The
  archive writer (`worker.archiver`) appends the commits to a chain (`format.chain`).
- A *restore point* is a part of some commits. It records the topics, their offset ranges and the groups' offsets.
- An *amendment* changes how commits are read, for example by expiring them or by erasing a record key. No object is
  ever modified, so the operator appends amendments to a second chain.
- A *summary* is an index of many commits, which describes their chunks as *runs* of consecutive offsets.
- A *base* is a further copy of records that were already archived. `plan.archive.writer_full_copy_decisions` explains
  why bases exist and when they are written.

Readers start at `repository`, and ask the `catalog` which chunks to read. Because of bases, an offset can be in several
chunks, and four modules of the catalog deal with that:

- `duplicate_copy_choice` chooses the copy to read, which differs between a replay and a restore.
- `later_full_copies` finds bases that were written after a restore point, but can still be used for it.
- `needed_commits` keeps old commits from expiring while a restore point has no other copy of their records.
- `points` reports what a restore point is missing.
"""
