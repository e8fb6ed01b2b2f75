"""A pod template with everything that users may add to Kafka's pods, as it stands in YAML."""

from typing import Any, Final

import yaml

FULL: Final[dict[str, Any]] = yaml.safe_load("""
labels: {team: data}
annotations: {vault.hashicorp.com/agent-inject: "true"}
serviceAccountName: kafka
automountServiceAccountToken: true
securityContext:
  runAsNonRoot: true
  runAsUser: 1000650000
  fsGroup: 1000650000
  supplementalGroups: [2000]
  seccompProfile: {type: RuntimeDefault}
containerSecurityContext:
  allowPrivilegeEscalation: false
  privileged: false
  runAsNonRoot: true
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
env:
  - name: TZ
    value: Europe/Berlin
  - name: TRUST_PASSWORD
    valueFrom: {secretKeyRef: {name: company-ca, key: password}}
  - name: HOST
    valueFrom: {fieldRef: {fieldPath: status.hostIP}}
volumes:
  - name: company-ca
    configMap: {name: company-ca, items: [{key: truststore.p12, path: truststore.p12}]}
  - name: passwords
    secret: {secretName: passwords, defaultMode: 0440}
  - name: shared
    emptyDir: {sizeLimit: 1Gi}
  - name: token
    projected:
      sources:
        - serviceAccountToken: {path: token, audience: sts.amazonaws.com, expirationSeconds: 3600}
        - configMap: {name: shipper}
  - name: archive
    persistentVolumeClaim: {claimName: archive}
  - name: facts
    downwardAPI: {items: [{path: labels, fieldRef: {fieldPath: metadata.labels}}]}
  - name: vault
    csi: {driver: secrets-store.csi.k8s.io, readOnly: true, volumeAttributes: {secretProviderClass: kafka}}
volumeMounts:
  - {name: company-ca, mountPath: /mnt/company-ca, readOnly: true}
  - {name: shared, mountPath: /mnt/shared}
sidecars:
  - name: shipper
    image: example.com/shipper:1
    args: [--follow]
    env: [{name: LEVEL, value: info}]
    envFrom: [{secretRef: {name: shipper-login}}]
    ports: [{name: http, containerPort: 8080}]
    resources: {requests: {cpu: 100m, memory: 64Mi}, limits: {memory: 64Mi}}
    livenessProbe: {httpGet: {path: /healthy, port: http}}
    lifecycle: {preStop: {exec: {command: [/bin/flush]}}}
    volumeMounts: [{name: shared, mountPath: /mnt/shared}]
    securityContext: {runAsUser: 2000, allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
initContainers:
  - name: fetch
    image: example.com/fetch:1
    command: [fetch, --to, /mnt/shared]
    volumeMounts: [{name: shared, mountPath: /mnt/shared}]
  - name: agent
    image: example.com/agent:1
    restartPolicy: Always
""")
