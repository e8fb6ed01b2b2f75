{{- if .Values.rbac.userRoles }}
# For people: these join Kubernetes' own roles view, edit and admin.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: sluice-view
  labels:
    {{- include "sluice.labels" . | nindent 4 }}
    rbac.authorization.k8s.io/aggregate-to-view: "true"
rules:
  - apiGroups: [sluice.dev]
    resources: [messagingclusters, topics, consumergroups, replayjobs, users, retentionholds, erasures, archives]
    verbs: [get, list, watch]
  - apiGroups: [sluice.dev]
    resources: [deletedtopics]
    verbs: [get, list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: sluice-edit
  labels:
    {{- include "sluice.labels" . | nindent 4 }}
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
rules:
  - apiGroups: [sluice.dev]
    resources: [messagingclusters, topics, consumergroups, replayjobs, users, erasures, archives]
    verbs: [get, list, watch, create, update, patch, delete, deletecollection]
  # To restore a topic, one reads its DeletedTopic and creates a Topic.
  - apiGroups: [sluice.dev]
    resources: [deletedtopics]
    verbs: [get, list, watch]
---
# These two join no other role: who lets replays and erasures begin is decided for each namespace, by a RoleBinding. Both
# acts are annotations, hence patch.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: sluice-replay-approver
  labels:
    {{- include "sluice.labels" . | nindent 4 }}
rules:
  - apiGroups: [sluice.dev]
    resources: [replayjobs, erasures]
    verbs: [get, list, watch, patch, approve]
  # For a restore, and for a standby's promotion. Without patch, which would let an approver change the cluster.
  - apiGroups: [sluice.dev]
    resources: [messagingclusters]
    verbs: [approve]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: sluice-replay-break-glass
  labels:
    {{- include "sluice.labels" . | nindent 4 }}
rules:
  - apiGroups: [sluice.dev]
    resources: [replayjobs, erasures]
    verbs: [get, list, watch, patch, break-glass]
  - apiGroups: [sluice.dev]
    resources: [messagingclusters]
    verbs: [break-glass]
---
# Nor do these two: whoever owns a topic can neither hold it nor free it, unless a binding says so. A release is an annotation,
# hence patch.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: sluice-retention-hold
  labels:
    {{- include "sluice.labels" . | nindent 4 }}
rules:
  - apiGroups: [sluice.dev]
    resources: [retentionholds]
    verbs: [get, list, watch, create, hold]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: sluice-retention-release
  labels:
    {{- include "sluice.labels" . | nindent 4 }}
rules:
  - apiGroups: [sluice.dev]
    resources: [retentionholds]
    verbs: [get, list, watch, patch, delete, release]
{{- end }}
