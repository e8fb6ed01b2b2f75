# A parent chart can also set `enabled` for its condition, global.imageRegistry and global.imagePullSecrets. See README.md.

# Replicas of the operator. One of them leads (by a Lease) and does the work; all of them answer admission requests. With two,
# both go on when a machine is lost.
replicas: 1

image:
  repository: localhost/sluice/operator
  # Default: the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent

broker:
  repository: localhost/sluice/broker
  # Has to contain `{version}`, which is replaced by Kafka's version. Default: `<appVersion>-kafka-{version}`.
  tag: ""
  # Digest of the image by Kafka's version, as in "4.4.0": "sha256:…". Images of other versions are pulled by their tag. (For
  # the operator's digest, set image.tag: "0.5.0@sha256:…".)
  digests: {}

# Names of Secrets for pulling the operator's image. Replay workers run the same image, and need Secrets with these names in
# the namespace of their ReplayJob.
imagePullSecrets: []

# Namespaces whose objects Sluice manages. Default: all. With a list, the operator gets Roles in these namespaces instead of a
# ClusterRole. The namespaces have to exist; one that is deleted later is left out.
watchNamespaces: []

# DEBUG, INFO, WARNING or ERROR.
logLevel: INFO

# DNS domain of the Kubernetes cluster. Brokers' certificates have their Services' full names in it. A change renews these
# certificates, which restarts the brokers of clusters without spec.keys.
clusterDomain: cluster.local

# Whether MessagingClusters may have listeners without authentication. With false, new ones are refused, and existing ones
# immediately deny all requests of their clients.
allowOpenListeners: true

replays:
  # Seconds for which a certificate or password of a replay's workers is valid. Sluice renews it while the replay runs. At
  # least 60. With less than 300, workers may have to wait for renewed ones, which kubelets pass on after a minute or more.
  credentialsSeconds: 3600
  # Service accounts (as namespace/name) that may approve replays and break the glass, if RBAC allows it. By default only
  # people may, because everybody who can change what such an account applies could approve their own replay.
  approvingServiceAccounts: []
  # Requests and limits of each worker, where its ReplayJob doesn't set them, such as {limits: {cpu: 1}}. Amounts that
  # neither sets: requests of 100m CPU and 160Mi, and a limit of 320Mi, which is also the least. A change replaces workers.
  resources: {}

cloudIdentity:
  # Namespaces whose MessagingClusters may log in to Amazon MSK with the operator's IAM role. Whoever may create a
  # MessagingCluster or read Secrets there gets all rights that the role has in MSK. Archives there may use the
  # operator's cloud identity in every bucket that it has rights in.
  namespaces: []

tracing:
  # URL of an OpenTelemetry collector's port for OTLP over HTTP, such as http://collector.tracing:4318. With it, the operator
  # and the workers of replays send traces. Workers run in other namespaces, so name the Service with its namespace.
  endpoint: ""
  # Name of a Secret in the release's namespace, whose key `headers` has headers for the collector: name=value,name=value.
  # While a replay runs, its workers have a copy in a Secret in the namespace of the ReplayJob.
  headersSecret: ""

# Of the operator, and of the Job that runs when it is uninstalled.
resources:
  requests:
    cpu: 50m
    memory: 128Mi
  limits:
    memory: 512Mi

crds:
  # Whether this release installs and upgrades the CRDs. They are kept when it is uninstalled. Only one release in a
  # Kubernetes cluster can own them: those that were applied by hand, or kept by a release of another name, are adopted
  # with `helm install --take-ownership`.
  install: true

rbac:
  # Whether this release creates the ClusterRoles for people: sluice-view and sluice-edit, which extend Kubernetes' own view,
  # edit and admin, and sluice-replay-approver and sluice-replay-break-glass, for your RoleBindings. Their names are the same in
  # every release, so only one release in a Kubernetes cluster can create them.
  userRoles: true

serviceAccount:
  # Name of an existing ServiceAccount. Default: the chart creates one.
  name: ""
  annotations: {}

webhook:
  # Port at which the API server calls the operator's pods.
  port: 8443
  # Seconds that the API server waits for an answer of the operator. Without one, the object is accepted, and its conditions
  # report problems later. (Approvals, holds, rotations and other guarded actions are refused instead.)
  timeoutSeconds: 5

metrics:
  # Port of the operator's metrics, and of the kubelet's probes.
  port: 8080
  # Annotations of the metrics Service, for Prometheus configurations that discover by annotation.
  annotations: {}
  serviceMonitor:
    # Needs the CRDs of the Prometheus operator.
    enabled: false
    interval: 30s
    labels: {}
  podMonitor:
    # The same for Kafka's own metrics, from the pods of all clusters.
    enabled: false
    interval: 30s
    labels: {}
  prometheusRule:
    # The alerts of rules/alerts.yaml; needs the CRDs of the Prometheus operator, and both monitors.
    enabled: false
    labels: {}
    # Web address of your copy of docs/runbooks, such as https://git.example.com/sluice/src/main/docs/runbooks. Each runbook_url
    # begins with it.
    runbooks: docs/runbooks
  dashboards:
    # ConfigMaps with dashboards, which Grafana's sidecar finds by their label, as kube-prometheus-stack has it.
    enabled: false
    # Namespace in which the sidecar looks for them. Default: the release's own.
    namespace: ""
    labels:
      grafana_dashboard: "1"
    # Such as grafana_folder, if the sidecar has it as its folderAnnotation.
    annotations: {}
  # Namespaces with MessagingClusters, for a Prometheus that reads metrics only from the namespace of a monitor or rule, such as
  # OpenShift's for user projects. Each of them gets a PodMonitor and the alerts on Kafka's metrics, if those are enabled.
  clusterNamespaces: []

networkPolicy:
  # Whether others can reach only the operator's webhook and metrics. Connections of the operator itself aren't restricted:
  # brokers, the API server and external clusters can be anywhere.
  enabled: false
  # NetworkPolicyPeers that may read the metrics. Default: all.
  metricsPeers: []
  # NetworkPolicyPeers that the policy of each MessagingCluster admits like the operator's pods, also without `enabled`. With
  # hostNetwork, name the addresses that the operator's connections come from: - ipBlock: {cidr: 10.0.0.0/16}
  operatorPeers: []

# Whether the operator runs on the host's network, for an API server that can't reach pods. Both ports have to be free there.
hostNetwork: false
# Default: ClusterFirst, and ClusterFirstWithHostNet with hostNetwork. The operator has to resolve the names of Services.
dnsPolicy: ""

# Environment variables, volumes and mounts of the operator's container, as in a pod. Replay workers don't get them, except
# for OTEL_ variables.
extraEnv: []
extraVolumes: []
extraVolumeMounts: []

# Of the operator's pods, and of the pod that runs when it is uninstalled.
podAnnotations: {}
podLabels: {}
nodeSelector: {}
tolerations: []
affinity: {}
priorityClassName: ""

nameOverride: ""
fullnameOverride: ""
