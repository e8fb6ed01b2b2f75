# What has no namespace.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "sluice.clusterName" . }}
  labels:
    {{- include "sluice.labels" . | nindent 4 }}
rules:
  # The operator makes the webhook's certificate and puts its CA into these two, and no others.
  - apiGroups: [admissionregistration.k8s.io]
    resources: [validatingwebhookconfigurations, mutatingwebhookconfigurations]
    resourceNames: [{{ include "sluice.clusterName" . }}]
    verbs: [get, patch]
  # The policy that names what may not be deleted while topics are held. An apply has a name when it creates, too.
  - apiGroups: [admissionregistration.k8s.io]
    resources: [validatingadmissionpolicies]
    resourceNames: [{{ include "sluice.holdsName" . }}]
    verbs: [create, delete, get, patch]
  # Whether the one who approves a replay may do so is for RBAC to say.
  - apiGroups: [authorization.k8s.io]
    resources: [subjectaccessreviews]
    verbs: [create]
  # Whether the class of a node pool with storage.encryption encrypts, and that of one with storage.growTo can grow.
  - apiGroups: [storage.k8s.io]
    resources: [storageclasses]
    verbs: [list]
  {{- if .Values.watchNamespaces }}
  # Whether one of them is gone: the Roles in it, below, go with it.
  - apiGroups: [""]
    resources: [namespaces]
    resourceNames: {{ toJson .Values.watchNamespaces }}
    verbs: [get]
  {{- else }}
  # Whether a Kafka node's machine is lost, and its volume with it. Without these rights nothing follows from that.
  # Also whether a volume has outlived its claim.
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
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ include "sluice.clusterName" . }}
subjects:
  - kind: ServiceAccount
    name: {{ include "sluice.serviceAccountName" $ }}
    namespace: {{ $.Release.Namespace }}
---
# In its own namespace: leadership, and the webhook's certificate.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ include "sluice.fullname" . }}-own
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "sluice.labels" . | nindent 4 }}
rules:
  # What is to be created has no name yet that RBAC could be limited to.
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
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "sluice.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ include "sluice.fullname" . }}-own
subjects:
  - kind: ServiceAccount
    name: {{ include "sluice.serviceAccountName" $ }}
    namespace: {{ $.Release.Namespace }}
{{- range .Values.watchNamespaces }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ include "sluice.clusterName" $ }}
  namespace: {{ . }}
  labels:
    {{- include "sluice.labels" $ | nindent 4 }}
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
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ include "sluice.clusterName" $ }}
subjects:
  - kind: ServiceAccount
    name: {{ include "sluice.serviceAccountName" $ }}
    namespace: {{ $.Release.Namespace }}
{{- end }}
