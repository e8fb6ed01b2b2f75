{{- if .Values.rbac.create }}
# The operator's permissions for cluster-scoped objects.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "sluice.clusterName" . }}
  labels:
    {{- include "sluice.labels" . | nindent 4 }}
    {{- include "sluice.commonLabels" (dict "root" $) }}
  {{- include "sluice.annotations" (dict "root" $) }}
rules:
  # The operator creates the webhook's certificate, and writes its CA into this release's two webhook configurations.
  - apiGroups: [admissionregistration.k8s.io]
    resources: [validatingwebhookconfigurations, mutatingwebhookconfigurations]
    resourceNames: [{{ include "sluice.clusterName" . }}]
    verbs: [get, patch]
  # The operator writes the policy that lists the objects that can't be deleted, such as held clusters. It uses
  # server-side apply, whose requests include the name, so resourceNames also restricts the creation.
  - apiGroups: [admissionregistration.k8s.io]
    resources: [validatingadmissionpolicies]
    resourceNames: [{{ include "sluice.holdsName" . }}]
    verbs: [create, delete, get, patch]
  # The webhook asks the API server whether a user has a permission, such as the permission to approve a replay.
  - apiGroups: [authorization.k8s.io]
    resources: [subjectaccessreviews]
    verbs: [create]
  # The operator checks that a StorageClass encrypts its volumes (storage.encryption) and can expand them
  # (storage.growTo).
  - apiGroups: [storage.k8s.io]
    resources: [storageclasses]
    verbs: [list]
  # The operator checks whether Strimzi manages a held topic, which would undo the hold. Strimzi's objects can be in any
  # namespace. A Kafka object shows which Kafka cluster a KafkaTopic belongs to.
  - apiGroups: [kafka.strimzi.io]
    resources: [kafkatopics]
    verbs: [list]
  - apiGroups: [kafka.strimzi.io]
    resources: [kafkas]
    verbs: [get]
  {{- if .Values.watchNamespaces }}
  # The operator checks whether a watched namespace was deleted. Its Role in that namespace is then deleted too, so this
  # permission has to be in the ClusterRole.
  - apiGroups: [""]
    resources: [namespaces]
    resourceNames: {{ toJson .Values.watchNamespaces }}
    verbs: [get]
  {{- else }}
  # The operator checks whether a Kubernetes node is lost together with a Kafka node's volume, and whether a volume
  # still exists after its claim was deleted. Without these permissions, it doesn't act on lost Kubernetes nodes.
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get, list]
  - apiGroups: [""]
    resources: [persistentvolumes]
    verbs: [get]
  {{- include "sluice.namespacedRules" . | nindent 2 }}
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ include "sluice.clusterName" . }}
  labels:
    {{- include "sluice.labels" . | nindent 4 }}
    {{- include "sluice.commonLabels" (dict "root" $) }}
  {{- include "sluice.annotations" (dict "root" $) }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ include "sluice.clusterName" . }}
subjects:
  - kind: ServiceAccount
    name: {{ include "sluice.serviceAccountName" $ }}
    namespace: {{ include "sluice.namespace" $ }}
---
# The operator's permissions in its own namespace, for leader election and for the webhook's certificate.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ include "sluice.fullname" . }}-own
  namespace: {{ include "sluice.namespace" . }}
  labels:
    {{- include "sluice.labels" . | nindent 4 }}
    {{- include "sluice.commonLabels" (dict "root" $) }}
  {{- include "sluice.annotations" (dict "root" $) }}
rules:
  # RBAC can't restrict a create request to a name.
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [create]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [{{ include "sluice.leaseName" . }}]
    verbs: [get, patch]
  - apiGroups: [""]
    resources: [secrets]
    verbs: [create]
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: [{{ include "sluice.fullname" . }}-webhook]
    verbs: [get, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ include "sluice.fullname" . }}-own
  namespace: {{ include "sluice.namespace" . }}
  labels:
    {{- include "sluice.labels" . | nindent 4 }}
    {{- include "sluice.commonLabels" (dict "root" $) }}
  {{- include "sluice.annotations" (dict "root" $) }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ include "sluice.fullname" . }}-own
subjects:
  - kind: ServiceAccount
    name: {{ include "sluice.serviceAccountName" $ }}
    namespace: {{ include "sluice.namespace" $ }}
{{- range .Values.watchNamespaces }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ include "sluice.clusterName" $ }}
  namespace: {{ . }}
  labels:
    {{- include "sluice.labels" $ | nindent 4 }}
    {{- include "sluice.commonLabels" (dict "root" $) }}
  {{- include "sluice.annotations" (dict "root" $) }}
rules:
  {{- include "sluice.namespacedRules" $ | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ include "sluice.clusterName" $ }}
  namespace: {{ . }}
  labels:
    {{- include "sluice.labels" $ | nindent 4 }}
    {{- include "sluice.commonLabels" (dict "root" $) }}
  {{- include "sluice.annotations" (dict "root" $) }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ include "sluice.clusterName" $ }}
subjects:
  - kind: ServiceAccount
    name: {{ include "sluice.serviceAccountName" $ }}
    namespace: {{ include "sluice.namespace" $ }}
{{- end }}
{{- end }}
