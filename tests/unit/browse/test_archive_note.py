"""A search names the Archive that may have what Kafka has deleted."""

from types import SimpleNamespace

import pytest
import yaml

from harness.manual.docs import ROOT
from sluice.api.objects import clusters_of
from sluice.browse.cluster_and_topic_lookup import TopicPlace
from sluice.browse.search_topic_sampling import SearchContext
from sluice.plan.browse.decoding import RecordSchemas
from sluice.plan.browse.search_progress import SearchProgress
from sluice.plan.browse.search_range import ResolvedRange
from sluice.plan.browse.search_selection import SearchSelection

FEBRUARY = 1_359_676_800_000


@pytest.mark.parametrize(
    ("topic", "from_ms", "expired", "is_named"),
    [
        ("orders", FEBRUARY, True, True),
        ("orders", FEBRUARY, False, False),
        ("orders", 2 * FEBRUARY, True, False),
        ("payments", FEBRUARY, True, False),
    ],
)
async def test_an_archive_is_named_if_it_selects_the_topic_and_reaches_the_range(topic, from_ms, expired, is_named):
    files = (ROOT / "examples" / "disaster" / "before").glob("*.yaml")
    (body,) = (one for file in files for one in yaml.safe_load_all(file.read_text()) if one.get("kind") == "Archive")
    body["metadata"] = {"namespace": "shop", "name": "vault", "uid": "1", "creationTimestamp": "2013-01-01T00:00:00Z"}
    body["spec"]["topics"], body["status"] = {"names": ["orders"]}, {"restorePoint": "2013-03-01T00:00:00Z"}

    async def list_archives(*_):
        return [body]

    place = TopicPlace(next(iter(clusters_of(body))), topic, None)
    within = ResolvedRange(topic_id="", spans=(), from_ms=from_ms, expired=expired)
    context = SearchContext(
        kube=SimpleNamespace(list=list_archives),
        place=place,
        session=None,
        topic=topic,
        schemas=RecordSchemas(),
        within=within,
    )
    notes = await context.explain_result(SearchSelection(), SearchProgress(offsets=1, matches=1))
    assert ["replay create --archive vault" in note for note in notes] == ([True] if is_named else [])
