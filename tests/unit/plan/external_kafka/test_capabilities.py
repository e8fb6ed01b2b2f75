"""The verdicts on features, where a trial couldn't be made or a topic of Sluice's is unsafe."""

from sluice.plan.external_kafka.capabilities import CapabilityTrial, KafkaSurvey, assess_capabilities
from sluice.plan.external_kafka.required_requests import NEEDS, KafkaOffer

EVERYTHING = KafkaOffer({name: 99 for needs in NEEDS.values() for name in (*needs.requests, "Metadata")})


def list_exceptions(survey):
    return {one.name: (one.works, one.message) for one in assess_capabilities(survey) if one.works != "Yes"}


def test_everything_works_where_nothing_is_missing():
    assert list_exceptions(KafkaSurvey(EVERYTHING)) == {}


def test_a_feature_that_wasnt_tried_isnt_said_to_work():
    assert list_exceptions(KafkaSurvey(EVERYTHING, untried={CapabilityTrial.SET_FOR_HOLD: "why"})) == {
        "Holds": ("Unknown", "why")
    }


def test_an_unsafe_topic_limits_the_features_that_write_to_it():
    survey = KafkaSurvey(EVERYTHING, risks={CapabilityTrial.CREATE_SNAPSHOTS: "a risk"})
    assert list_exceptions(survey) == {"Snapshots": ("Partly", "a risk")}


def test_a_read_only_cluster_already_tells_what_would_be_refused():
    verdicts = list_exceptions(
        KafkaSurvey(EVERYTHING, refusals={CapabilityTrial.READ_QUOTAS: "no right"}, read_only=True)
    )
    assert (verdicts["Quotas"], verdicts["Replays"][0]) == (("No", "no right"), "Unknown")
    assert "Lag" not in verdicts
