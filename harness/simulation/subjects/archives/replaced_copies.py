"""Checks that the old copies of records are deleted from the bucket after an Erasure or a replacement of keys."""

from sluice.archive.repository import ArchiveRepository


async def check_replaced_copies(simulation):
    """Compare the packs that commits and listings name with those that a reader gets. No lock or hold may apply."""
    objects = simulation.storage.bucket.objects
    catalog = (await ArchiveRepository.open(*simulation.storage.open_for_inspection())).catalog
    first, named, needed = catalog.amendments.expiry.first_commit, set(), set()
    async for commit in catalog.commits(first, catalog.head.number):
        named.update(chunk.pack.name for chunk in commit.chunks)
        needed.update(chunk.pack.name for chunk in await catalog.replace_chunks(commit))
    for name in [name for name in objects if name.startswith("listings/") and "." in name]:
        page = await catalog.tree.load(name)
        if min(page["commits"]) >= first:
            named.update(pack for pack, *_ in page["packs"])
    if left := sorted(named & objects.keys() - needed):
        simulation.violate("replaced copies are deleted", left)
