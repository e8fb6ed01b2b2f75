"""Traces of replays and reconciliations, while tracing is switched and things fail."""

from harness.simulation.history import story

TRACED, UNTRACED = 2, 1


def _copy(simulation, **options):
    spec = {"source": {"topic": "events", "range": {}}, "target": {"topic": "events-latest"}}
    attempt = simulation.workers.create("copy", {**spec, "ordering": "AcceptReordering", **options})
    simulation.copies.logs["compacted"].add(attempt, None)
    return attempt


def _begin_slow_copy(simulation):
    """A copy that has committed some of the source's 12 records."""
    attempt = _copy(simulation, pace={"recordsPerSecond": 1})
    while not attempt.status.get("progress", {}).get("records"):
        simulation.wait(0.5)
    return attempt


def _find(simulation, name):
    return [span for span in simulation.traces.spans if span.name == name]


def test_only_reconciliations_that_change_something_have_spans():
    with story("replays", TRACED) as simulation:
        assert any("Kafka CreateTopics" in s.attributes["sluice.changes"] for s in _find(simulation, "reconcile Topic"))
        attempt = _copy(simulation)
        simulation.wait(30)
        assert attempt.phase == "Completed"
        assert sum(span.attributes["sluice.records"] for span in _find(simulation, "transaction")) == 12
        simulation.skip(900)
        simulation.traces.spans.clear()
        simulation.start_operator()
        simulation.skip(900)
        assert simulation.traces.spans == []


def test_a_running_worker_sends_spans_when_tracing_is_switched_on_without_being_replaced():
    with story("replays", UNTRACED) as simulation:
        started = set()
        simulation.kubernetes.watch(lambda _, pod: started.add(pod["metadata"]["uid"]), {"Pod"})
        attempt = _begin_slow_copy(simulation)
        assert (attempt.phase, attempt.status.get("traceId"), simulation.traces.spans) == ("Running", None, [])
        simulation.traces.switch(on=True)
        simulation.wait(20)
        spans = _find(simulation, "transaction")
        assert (attempt.phase, {span.trace.trace_id for span in spans}) == ("Completed", {attempt.status["traceId"]})
        assert 0 < sum(span.attributes["sluice.records"] for span in spans) < 12
        assert len(started) == 1


def test_a_running_worker_sends_no_more_spans_when_tracing_is_switched_off():
    with story("replays", TRACED) as simulation:
        attempt = _begin_slow_copy(simulation)
        assert (attempt.phase, bool(_find(simulation, "transaction"))) == ("Running", True)
        simulation.traces.switch(on=False)
        simulation.wait(3)  # an open transaction still gets its span
        assert attempt.phase == "Running"
        simulation.traces.spans.clear()
        simulation.wait(20)
        assert (attempt.phase, simulation.traces.spans) == ("Completed", [])


def test_a_failed_replay_ends_with_its_reason():
    with story("replays", TRACED) as simulation:
        simulation.copies.produce_without_key()
        attempt = _copy(simulation)
        simulation.wait(30)
        (end,) = _find(simulation, "replay Failed")
        assert (end.error, end.trace.trace_id) == (
            simulation.get_condition(attempt.key)["reason"],
            attempt.status["traceId"],
        )
