"""An Archive's passes follow its commits without listing their folder, which some stores read as a whole."""

from tests.unit.engine.archive.archives import commit, go_on


async def test_a_pass_lists_no_commits_while_the_writer_adds_some(world, archive):
    await commit(world)
    world.bucket().requests.clear()
    await go_on(world, archive)
    assert not [
        request for request in world.bucket().requests if request[1].startswith("commits") and request[0] != "get"
    ]


async def test_a_hidden_commit_is_found_by_the_next_pass_and_by_any_reader_at_once(world, archive):
    for is_reader in (False, True):
        await commit(world)
        await commit(world)
        newest = max(name for name in world.bucket().objects if name.startswith("commits/"))
        world.bucket().hide(newest)
        repository = await world.context.archives.open(world.resource(archive), thorough=is_reader)
        if not is_reader:
            await go_on(world, archive)
        assert repository.catalog.head.number == int(newest[-20:])
