"""Memory of responses is used again, but never while somebody looks at it, and never piles up."""

from sluice.kafka.wire.incoming import ReceiveBuffers

MB = 1024 * 1024


def test_what_nobody_looks_at_any_more_is_used_again() -> None:
    memory = ReceiveBuffers()
    first = memory.take(8 * MB)
    first[:3] = b"old"
    del first
    assert memory.take(8 * MB)[:3] == b"old"


def test_a_batch_that_waits_keeps_its_response_to_itself() -> None:
    memory = ReceiveBuffers()
    response = memory.take(8 * MB)
    response[100:105] = b"batch"
    waiting = response[100:105]
    del response
    other = memory.take(8 * MB)
    other[:] = bytes(8 * MB)
    assert waiting == b"batch"


def test_blocks_that_do_not_fit_are_let_go() -> None:
    memory = ReceiveBuffers()
    for size in (8, 2, 8, 2, 8, 2):
        memory.take(size * MB)
    assert len(memory._blocks) == 1
