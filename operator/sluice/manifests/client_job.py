"""The Job of ``kubectl sluice client``: a pod that waits, with Kafka's scripts and a User's Secret."""

from collections.abc import Sequence
from typing import Final

from sluice.api.body import MutableBody
from sluice.manifests import labels

CLIENT_CONTAINER: Final = "client"
CLIENT_LABEL: Final = "sluice-client"
_SECRET: Final = "/etc/kafka-client"  # noqa: S105 - a folder

_TOOL: Final = rf"""#!/bin/bash
tool=${{0##*/}} file={_SECRET}/client.properties flags=()
[[ $tool = *producer* ]] && file={_SECRET}/producer.properties
[[ $tool = *share-consumer* ]] && grep -v ^isolation.level= $file >/tmp/share.properties && file=/tmp/share.properties
[[ $tool = *console-consumer* && " $*" != *" --group"* ]] && grep -v ^auto.offset.reset= $file >/tmp/tail.properties \
    && file=/tmp/tail.properties
[[ " $*" =~ " --bootstrap-"(server|controller) ]] || flags+=(--bootstrap-server "$(<{_SECRET}/bootstrap.servers)")
[[ " $*" =~ " --"(command-|consumer\.|producer\.)config ]] || flags+=(--command-config $file)
case $tool in
    kafka-dump-log.sh) ;;
    kafka-cluster.sh) set -- "$@" "${{flags[@]}}" ;;
    *) set -- "${{flags[@]}}" "$@" ;;
esac
exec "/usr/local/bin/$tool" "$@"
"""
"""Stands before each of Kafka's scripts on the PATH, and adds the connection flags that are missing.

Share consumers refuse ``isolation.level``. A console consumer without a group starts at the end, as it does elsewhere.
"""
_START: Final = rf"""
tool=$1 unreachable=$2; shift 2
reach() {{
    for server in $(tr , ' ' <{_SECRET}/bootstrap.servers); do
        host=${{server%:*}}
        timeout 3 bash -c ': </dev/tcp/$0/$1' "${{host//[][]}}" "${{server##*:}}" 2>/dev/null && return
    done
    false
}}
reach || {{ sleep 2; reach; }} || {{ echo "$unreachable" >&2; exit 1; }}
mkdir -p /tmp/bin && printf %s "$tool" >/tmp/bin/.tool && chmod +x /tmp/bin/.tool || exit
for script in /usr/local/bin/kafka-*.sh; do ln -sf .tool "/tmp/bin/${{script##*/}}"; done
PATH=/tmp/bin:$PATH exec "$@"
"""
"""A new pod may have to wait a moment until NetworkPolicies admit it, so it tries twice."""


def client_command_line(command: Sequence[str], unreachable: str) -> list[str]:
    """The arguments that run a command in the pod, or print ``unreachable`` if no broker takes a connection."""
    return ["bash", "-c", _START, "client", _TOOL, unreachable, *command]


def client_job(
    name: str, namespace: str, secret: str, image: str, pull_secrets: Sequence[MutableBody], seconds: int
) -> MutableBody:
    """Build the Job. Kubernetes deletes it with its pod after ``seconds``, if nobody else has."""
    marks = {labels.NAME: CLIENT_LABEL, labels.INSTANCE: name}
    container = {
        "name": CLIENT_CONTAINER,
        "image": image,
        "command": ["sleep", str(seconds)],
        "env": [{"name": "HOME", "value": "/tmp"}],  # noqa: S108 - a volume of the pod's own
        "resources": {"requests": {"cpu": "50m", "memory": "256Mi"}, "limits": {"cpu": "1", "memory": "512Mi"}},
        "securityContext": {
            "allowPrivilegeEscalation": False,
            "readOnlyRootFilesystem": True,
            "capabilities": {"drop": ["ALL"]},
        },
        "volumeMounts": [
            {"name": "credentials", "mountPath": _SECRET, "readOnly": True},
            {"name": "tmp", "mountPath": "/tmp"},  # noqa: S108
        ],
    }
    user = dict.fromkeys(("runAsUser", "runAsGroup", "fsGroup"), 1001)
    pod = {
        "restartPolicy": "Never",
        "automountServiceAccountToken": False,
        "enableServiceLinks": False,
        "terminationGracePeriodSeconds": 1,
        "imagePullSecrets": list(pull_secrets),
        "securityContext": {"runAsNonRoot": True, **user, "seccompProfile": {"type": "RuntimeDefault"}},
        "containers": [container],
        "volumes": [
            {"name": "credentials", "secret": {"secretName": secret, "defaultMode": 0o440}},
            {"name": "tmp", "emptyDir": {}},
        ],
    }
    return {
        "apiVersion": "batch/v1",
        "kind": "Job",
        "metadata": {"name": name, "namespace": namespace, "labels": marks},
        "spec": {
            "activeDeadlineSeconds": seconds,
            "ttlSecondsAfterFinished": 0,
            "backoffLimit": 0,
            "template": {"metadata": {"labels": marks}, "spec": pod},
        },
    }
