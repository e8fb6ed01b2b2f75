"""What of the user's a pod can't start without."""

from sluice.api.pods import PodTemplate
from sluice.manifests.pods import PodDependency, needs_of
from tests.support.pod_templates import FULL
from tests.unit.manifests.sample_nodes import COMBINED, stateful_set


def test_everything_that_a_template_names_is_needed_and_nothing_that_sluice_makes() -> None:
    assert needs_of(stateful_set(COMBINED, PodTemplate())) == set()
    assert needs_of(stateful_set(COMBINED, PodTemplate.model_validate(FULL))) == {
        PodDependency("ConfigMap", "company-ca"),
        PodDependency("ConfigMap", "company-ca", "truststore.p12"),
        PodDependency("ConfigMap", "shipper"),
        PodDependency("PersistentVolumeClaim", "archive"),
        PodDependency("Secret", "company-ca"),
        PodDependency("Secret", "company-ca", "password"),
        PodDependency("Secret", "passwords"),
        PodDependency("Secret", "shipper-login"),
        PodDependency("ServiceAccount", "kafka"),
    }


def test_what_is_optional_is_not_needed() -> None:
    template = {
        "env": [{"name": "A", "valueFrom": {"secretKeyRef": {"name": "a", "key": "k", "optional": True}}}],
        "volumes": [{"name": "b", "configMap": {"name": "b", "optional": True}}],
    }
    assert needs_of(stateful_set(COMBINED, PodTemplate.model_validate(template))) == set()
