# If this chart is a dependency of another chart, the parent can also set `enabled`, global.imageRegistry and
# global.imagePullSecrets. See README.md.

# Number of operator pods. One pod is the leader and reconciles all objects, and every pod serves admission requests.
# Set 2 so that reconciliation and admission continue if a Kubernetes node fails.
replicas: 1

image:
  repository: localhost/sluice/operator
  # Tag of the image for the operator and its workers. Defaults to the chart's appVersion. To pin a digest, set
  # image.tag: "0.7.0@sha256:…".
  tag: ""
  pullPolicy: IfNotPresent

broker:
  repository: localhost/sluice/broker
  # Tag of the image for Kafka nodes. It must contain `{version}`, which Sluice replaces with the Kafka version.
  # Defaults to `<appVersion>-kafka-{version}`.
  tag: ""
  # Image digest for each Kafka version, as in "4.4.0": "sha256:…". For a version that isn't listed, the image is pulled
  # by its tag.
  digests: {}

# Names of Secrets for pulling the operator's image. Replay workers run the same image, and need Secrets with these names in
# the namespace of their ReplayJob.
imagePullSecrets: []

# Namespaces in which Sluice manages objects. An empty list means all namespaces. If you list namespaces, the operator
# gets a Role in each of them instead of a ClusterRole. The namespaces must exist when you install or upgrade the chart.
# If you delete one of them later, the operator continues with the others.
watchNamespaces: []

# The operator's log level: DEBUG, INFO, WARNING or ERROR.
logLevel: INFO

# DNS domain of the Kubernetes cluster. The brokers' certificates contain host names in this domain, so changing it
# renews the certificates.
clusterDomain: cluster.local

# Whether MessagingClusters may have listeners without authentication. If false, Sluice rejects new listeners of this
# kind, and existing ones immediately deny all requests from their clients.
allowOpenListeners: true

replays:
  # How long the certificate or password of a replay's workers is valid, in seconds. Sluice renews these credentials
  # while the replay runs. The minimum is 60. Below 300, workers may have to wait for renewed credentials, because the
  # kubelet takes a minute or more to update a mounted Secret.
  credentialsSeconds: 3600
  # Service accounts (as namespace/name) that may approve replays, or skip the approvals in an emergency (break-glass).
  # They also need the RBAC permission for that. By default, only people can approve, because anyone who controls what a
  # service account applies could use it to approve their own replay.
  approvingServiceAccounts: []
  # Default resource requests and limits of workers, such as {limits: {cpu: 1}}. A ReplayJob can override them. If
  # neither sets an amount, a worker requests 100m CPU and 160Mi of memory, and is limited to 320Mi. The memory limit
  # can't be lower than that. Changing this value replaces running workers.
  resources: {}

cloudIdentity:
  # Namespaces that may use the operator's cloud identity. Their MessagingClusters can log in to Amazon MSK with the
  # operator's IAM role, and their Archives can use every bucket that the operator can access. Anyone who can create a
  # MessagingCluster or read Secrets in one of these namespaces gets all of the role's permissions in MSK.
  namespaces: []

tracing:
  # URL at which an OpenTelemetry collector accepts OTLP over HTTP, such as http://collector.tracing:4318. If it is set,
  # the operator and replay workers send traces. Include the Service's namespace in the URL, because workers run in
  # other namespaces.
  endpoint: ""
  # Name of a Secret in the release's namespace with HTTP headers for the collector. Its key `headers` must have the
  # form name=value,name=value. While a replay runs, Sluice copies the headers to a Secret in the ReplayJob's namespace.
  headersSecret: ""

# Resource requests and limits of the operator's container. They also apply to the Job that runs when you uninstall the
# chart.
resources:
  requests:
    cpu: 50m
    memory: 128Mi
  limits:
    memory: 512Mi

crds:
  # Whether this release installs and upgrades the CRDs. Uninstalling the release doesn't delete them. Only one release
  # in a Kubernetes cluster can own the CRDs. If you applied them yourself, or if a release with another name installed
  # them, adopt them with `helm install --take-ownership`.
  install: true

rbac:
  # Whether this release creates the operator's roles and their bindings. If false, you have to grant these permissions
  # yourself, and no Job removes Sluice's finalizers when you uninstall the chart.
  create: true
  # Whether sluice-view and sluice-edit extend the built-in view, edit and admin roles.
  aggregateClusterRoles: true
  # Whether this release creates the ClusterRoles for people, such as sluice-view, sluice-edit and
  # sluice-replay-approver. You grant them with your own RoleBindings, unless they extend a built-in role. The names are
  # the same in every release, so enable this in only one release per Kubernetes cluster.
  userRoles: true

serviceAccount:
  # Whether the chart creates the operator's ServiceAccount. If this isn't set, it does so unless you set a name.
  create: null
  # Name of the operator's ServiceAccount. Defaults to the name of the Deployment.
  name: ""
  annotations: {}

service:
  # Type of the webhook's Service. Defaults to ClusterIP. The metrics Service is always headless.
  type: ""
  # IP families of the webhook's Service and the metrics Service, as in a Service's spec.
  ipFamilyPolicy: ""
  ipFamilies: []

webhook:
  # Port on which the operator's pods receive admission requests from the API server.
  port: 8443
  # How long the API server waits for the operator's response, in seconds. After a timeout, the API server accepts the
  # object, and the object's conditions report any problem later. Requests that must be checked or recorded, such as
  # approvals, holds and rotations, are rejected instead.
  timeoutSeconds: 5

metrics:
  # Port on which the operator serves its metrics and its health checks.
  port: 8080
  # Annotations for the metrics Service. Use them if your Prometheus discovers its targets by annotation.
  annotations: {}
  serviceMonitor:
    # Whether to create a ServiceMonitor for the operator's metrics. It requires the CRDs of the Prometheus operator.
    enabled: false
    interval: 30s
    labels: {}
    # Prometheus's rules for relabeling the operator's targets and their samples. The alerts and dashboards rely on the
    # labels that the operator sets.
    relabelings: []
    metricRelabelings: []
  podMonitor:
    # Whether to create a PodMonitor for Kafka's metrics, which covers the pods of all clusters that Sluice runs. It
    # requires the CRDs of the Prometheus operator.
    enabled: false
    interval: 30s
    labels: {}
  prometheusRule:
    # Whether to create a PrometheusRule with the alerts in rules/alerts.yaml. It requires the CRDs of the Prometheus
    # operator. Also enable serviceMonitor and podMonitor, which collect the metrics for these alerts.
    enabled: false
    labels: {}
    # URL of your copy of docs/runbooks, such as https://git.example.com/sluice/src/main/docs/runbooks. The runbook_url
    # annotation of each alert starts with this URL.
    runbooks: docs/runbooks
  dashboards:
    # Whether to create ConfigMaps with Grafana dashboards. Grafana's sidecar finds them by the labels below, whose
    # default matches kube-prometheus-stack.
    enabled: false
    # Namespace for the ConfigMaps, which Grafana's sidecar must watch. Defaults to the release's namespace.
    namespace: ""
    labels:
      grafana_dashboard: "1"
    # Annotations for the ConfigMaps. For example, if the sidecar's folderAnnotation setting is grafana_folder, that
    # annotation selects the dashboards' folder in Grafana.
    annotations: {}
  # Namespaces that contain MessagingClusters. Set this if your Prometheus limits each monitor and rule to its own
  # namespace, as OpenShift's monitoring for user projects does. The chart then creates the PodMonitor and the alerts on
  # Kafka's metrics in each of these namespaces, provided that you have enabled them above.
  clusterNamespaces: []

networkPolicy:
  # Whether to create a NetworkPolicy that blocks all connections to the operator, except to its webhook and its
  # metrics. Outgoing connections aren't restricted, because brokers, the API server and external clusters can have any
  # address.
  enabled: true
  # NetworkPolicyPeers that may read the metrics of the operator and of all Kafka nodes, which contain every tenant's
  # names. List your Prometheus, as in [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}}].
  # A peer with only a podSelector selects pods in the operator's namespace. The list is required if you enable a monitor
  # or set metrics.annotations. It applies to Kafka nodes even if `enabled` is false.
  metricsPeers: []
  # Additional NetworkPolicyPeers that get the same access to Kafka as the operator's pods. Sluice adds them to the
  # NetworkPolicy of each MessagingCluster, even if `enabled` is false. If you use hostNetwork, list the addresses that
  # the operator connects from, as in [{ipBlock: {cidr: 10.0.0.0/16}}].
  operatorPeers: []

# Whether the operator uses the host's network. Enable this if the API server can't connect to pods. The ports in
# webhook.port and metrics.port must then be free on the Kubernetes node.
hostNetwork: false
# DNS policy of the operator's pods, which must be able to resolve the names of Services. Defaults to ClusterFirst, or
# to ClusterFirstWithHostNet if hostNetwork is true.
dnsPolicy: ""

# Additional environment variables, volumes and volume mounts for the operator's container, in the format of a pod spec.
# Replay workers receive only the variables whose names start with OTEL_.
extraEnv: []
extraVolumes: []
extraVolumeMounts: []

# Metadata and scheduling settings of the operator's pods. They also apply to the pod that runs when you uninstall the
# chart.
podAnnotations: {}
podLabels: {}
nodeSelector: {}
tolerations: []
affinity: {}
priorityClassName: ""

# Fields for the security contexts of the operator's pods and container, and of the pod that runs when you uninstall the
# chart. They are merged into defaults that meet the restricted Pod Security Standard.
podSecurityContext: {}
containerSecurityContext: {}

# Constraints that replace the default, which prefers different Kubernetes nodes and zones for the operator's pods. A
# constraint without a labelSelector gets one for the operator's pods.
topologySpreadConstraints: []

# Update strategy of the operator's Deployment. By default, a new pod starts before an old pod stops, so that admission
# keeps working. With hostNetwork, the old pod stops first, because it uses the host's ports.
strategy: {}

# Timings and thresholds of the operator's probes, such as {timeoutSeconds: 10}. They are merged into the defaults.
livenessProbe: {}
readinessProbe: {}

# Labels and annotations for all objects of the chart except the CRDs. The chart's pods get the labels too. Labels that
# the chart sets itself can't be replaced, so selectors never change.
commonLabels: {}
commonAnnotations: {}

nameOverride: ""
fullnameOverride: ""
# Namespace of the operator, if it differs from the release's namespace. The namespace must exist. Set this only when you
# install the chart.
namespaceOverride: ""
