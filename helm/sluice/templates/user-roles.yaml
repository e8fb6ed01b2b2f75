{{- if .Values.rbac.userRoles }}
# ClusterRoles for people. The first two extend the built-in view, edit and admin roles.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: sluice-view
  labels:
    {{- include "sluice.labels" . | nindent 4 }}
    {{- if .Values.rbac.aggregateClusterRoles }}
    rbac.authorization.k8s.io/aggregate-to-view: "true"
    {{- end }}
    {{- include "sluice.commonLabels" (dict "root" $) }}
  {{- include "sluice.annotations" (dict "root" $) }}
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
    {{- if .Values.rbac.aggregateClusterRoles }}
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
    {{- end }}
    {{- include "sluice.commonLabels" (dict "root" $) }}
  {{- include "sluice.annotations" (dict "root" $) }}
rules:
  - apiGroups: [sluice.dev]
    resources: [messagingclusters, topics, consumergroups, replayjobs, users, erasures, archives]
    verbs: [get, list, watch, create, update, patch, delete, deletecollection]
  # To restore a topic, a user reads its DeletedTopic and creates a Topic.
  - apiGroups: [sluice.dev]
    resources: [deletedtopics]
    verbs: [get, list, watch]
---
# The next two roles don't extend a built-in role, so you choose the approvers of each namespace with a RoleBinding.
# They include the patch verb, because approving and break-glass both set an annotation.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: sluice-replay-approver
  labels:
    {{- include "sluice.labels" . | nindent 4 }}
    {{- include "sluice.commonLabels" (dict "root" $) }}
  {{- include "sluice.annotations" (dict "root" $) }}
rules:
  - apiGroups: [sluice.dev]
    resources: [replayjobs, erasures]
    verbs: [get, list, watch, patch, approve]
  # This allows approving a restore or a standby's promotion. It doesn't include patch, because an approver could then
  # change the cluster.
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
    {{- include "sluice.commonLabels" (dict "root" $) }}
  {{- include "sluice.annotations" (dict "root" $) }}
rules:
  - apiGroups: [sluice.dev]
    resources: [replayjobs, erasures]
    verbs: [get, list, watch, patch, break-glass]
  - apiGroups: [sluice.dev]
    resources: [messagingclusters]
    verbs: [break-glass]
---
# The roles for holds don't extend a built-in role either, so the owner of a topic can't place or release a hold without
# a RoleBinding. Releasing a hold sets an annotation, which requires the patch verb.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: sluice-retention-hold
  labels:
    {{- include "sluice.labels" . | nindent 4 }}
    {{- include "sluice.commonLabels" (dict "root" $) }}
  {{- include "sluice.annotations" (dict "root" $) }}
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
    {{- include "sluice.commonLabels" (dict "root" $) }}
  {{- include "sluice.annotations" (dict "root" $) }}
rules:
  - apiGroups: [sluice.dev]
    resources: [retentionholds]
    verbs: [get, list, watch, patch, delete, release]
{{- end }}
