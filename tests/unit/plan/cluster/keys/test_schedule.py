"""The times at which a cluster's certificates and CAs are replaced."""

from datetime import UTC, datetime, timedelta

from sluice.api.certificates import KeyStatus, Subject
from sluice.api.keys import ClusterKeys
from sluice.api.maintenance import MaintenanceWindow
from sluice.plan.cluster.keys.rotations import CertificateLife, KeyPolicy, RotationHistory, plan_key_rotation

NOW = datetime(2026, 11, 24, tzinfo=UTC)  # a Tuesday
DAY = timedelta(days=1)
SATURDAYS = [MaintenanceWindow(schedule="0 2 * * 6", duration_minutes=60)]


def test_a_shorter_lifetime_applies_to_the_present_certificate_and_a_longer_one_to_the_next() -> None:
    life = CertificateLife(NOW, NOW + 30 * DAY)
    assert KeyPolicy(ClusterKeys(certificate_lifetime="3d")).renew_at(Subject.CERTIFICATES, life, NOW) == NOW + 2 * DAY
    assert KeyPolicy(ClusterKeys()).renew_at(Subject.CERTIFICATES, life, NOW) == NOW + 20 * DAY


def test_cas_that_clients_depend_on_are_replaced_only_if_the_spec_says_so() -> None:
    ten_years = CertificateLife(NOW, NOW + 3653 * DAY)
    replaced = {one for one in Subject if KeyPolicy(ClusterKeys()).renew_at(one, ten_years, NOW)}
    assert replaced == {Subject.CERTIFICATES, Subject.QUORUM_CA}


def test_a_ca_of_a_previous_lifetime_is_replaced_before_it_expires() -> None:
    month = CertificateLife(NOW, NOW + 30 * DAY)
    assert {KeyPolicy(ClusterKeys()).renew_at(one, month, NOW) for one in Subject} == {NOW + 20 * DAY}


def test_a_renewal_waits_for_a_window_but_not_until_the_certificate_expires() -> None:
    policy, window = KeyPolicy(ClusterKeys(), SATURDAYS), datetime(2026, 12, 19, 2, tzinfo=UTC)
    month = CertificateLife(NOW, NOW + 36 * DAY)
    assert policy.renew_at(Subject.CERTIFICATES, month, NOW) == window
    assert policy.renew_at(Subject.CERTIFICATES, month, window) == NOW + 24 * DAY
    assert policy.renew_at(Subject.CERTIFICATES, CertificateLife(NOW, NOW + 3 * DAY), NOW) == NOW + 2.5 * DAY


def test_a_window_does_not_shorten_the_overlap() -> None:
    policy, life = KeyPolicy(ClusterKeys(ca_lifetime="3d"), SATURDAYS), CertificateLife(NOW, NOW + 3 * DAY)
    assert policy.renew_at(Subject.CA, life, NOW) == life.last_moment - policy.overlap


def test_a_request_is_carried_out_once_even_if_the_secret_or_the_status_is_lost() -> None:
    notes = {"sluice.dev/rotate-ca": "1 key on a laptop", "sluice.dev/rotate-ca-by": "ann"}
    history = plan_key_rotation(Subject.CA, notes, RotationHistory(), KeyStatus(rotations=4), None, NOW)
    assert history is not None
    assert [(one.number, one.why, one.by) for one in history.rotations] == [(5, "key on a laptop", "ann")]
    assert (
        plan_key_rotation(Subject.CA, notes, RotationHistory.read(history.model_dump_json()), KeyStatus(), None, NOW)
        is None
    )
    assert (
        plan_key_rotation(Subject.CA, notes, RotationHistory.read("{"), KeyStatus(request=history.request), None, NOW)
        is None
    )
