{{- /*
After the chart is uninstalled, this Job removes the operator's finalizers. Otherwise, deleting one of Sluice's objects
or its namespace would wait for an operator that no longer exists.

The Job has its own permissions, because the operator's permissions are already deleted when it runs. They last only as
long as the Job, and apply to all namespaces, even with watchNamespaces. If the chart used Roles instead, Helm couldn't
create the Role in a namespace that has been deleted, and would then not run the Job. With rbac.create set to false, the
Job would have no permissions, so it is left out.
*/ -}}
{{- define "sluice.uninstallHook" -}}
helm.sh/hook: post-delete
helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded,hook-failed
{{- end -}}
{{- define "sluice.uninstallName" -}}
{{ include "sluice.fullname" . }}-uninstall
{{- end -}}
{{- define "sluice.uninstallLabels" -}}
app.kubernetes.io/name: sluice
app.kubernetes.io/instance: {{ .Release.Name }}
app.kubernetes.io/component: uninstall
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end -}}
{{- define "sluice.uninstallAnnotations" -}}
{{- with omit (.Values.commonAnnotations | default dict) "helm.sh/hook" "helm.sh/hook-delete-policy" "helm.sh/hook-weight" -}}
{{- toYaml . | nindent 4 -}}
{{- end -}}
{{- end -}}
{{- if .Values.rbac.create }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "sluice.uninstallName" . }}
  namespace: {{ include "sluice.namespace" . }}
  labels:
    {{- include "sluice.uninstallLabels" . | nindent 4 }}
    {{- include "sluice.commonLabels" (dict "root" $) }}
  annotations:
    {{- include "sluice.uninstallHook" . | nindent 4 }}
    helm.sh/hook-weight: "-2"
    {{- include "sluice.uninstallAnnotations" $ }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "sluice.clusterName" . }}-uninstall
  labels:
    {{- include "sluice.uninstallLabels" . | nindent 4 }}
    {{- include "sluice.commonLabels" (dict "root" $) }}
  annotations:
    {{- include "sluice.uninstallHook" . | nindent 4 }}
    helm.sh/hook-weight: "-2"
    {{- include "sluice.uninstallAnnotations" $ }}
rules:
  - apiGroups: [sluice.dev]
    resources: [messagingclusters, topics, consumergroups, replayjobs, users, retentionholds, erasures, archives]
    verbs: [get, list, patch]
  - apiGroups: [sluice.dev]
    resources: [deletedtopics]
    verbs: [get, list, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ include "sluice.clusterName" . }}-uninstall
  labels:
    {{- include "sluice.uninstallLabels" . | nindent 4 }}
    {{- include "sluice.commonLabels" (dict "root" $) }}
  annotations:
    {{- include "sluice.uninstallHook" . | nindent 4 }}
    helm.sh/hook-weight: "-1"
    {{- include "sluice.uninstallAnnotations" $ }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ include "sluice.clusterName" . }}-uninstall
subjects:
  - kind: ServiceAccount
    name: {{ include "sluice.uninstallName" . }}
    namespace: {{ include "sluice.namespace" . }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ include "sluice.uninstallName" . }}
  namespace: {{ include "sluice.namespace" . }}
  labels:
    {{- include "sluice.uninstallLabels" . | nindent 4 }}
    {{- include "sluice.commonLabels" (dict "root" $) }}
  annotations:
    {{- include "sluice.uninstallHook" . | nindent 4 }}
    helm.sh/hook-weight: "-2"
    {{- include "sluice.uninstallAnnotations" $ }}
rules:
  # The Job marks itself as complete, because an injected sidecar would keep its pod running.
  - apiGroups: [batch]
    resources: [jobs]
    resourceNames: [{{ include "sluice.uninstallName" . }}]
    verbs: [patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ include "sluice.uninstallName" . }}
  namespace: {{ include "sluice.namespace" . }}
  labels:
    {{- include "sluice.uninstallLabels" . | nindent 4 }}
    {{- include "sluice.commonLabels" (dict "root" $) }}
  annotations:
    {{- include "sluice.uninstallHook" . | nindent 4 }}
    helm.sh/hook-weight: "-1"
    {{- include "sluice.uninstallAnnotations" $ }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ include "sluice.uninstallName" . }}
subjects:
  - kind: ServiceAccount
    name: {{ include "sluice.uninstallName" . }}
    namespace: {{ include "sluice.namespace" . }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "sluice.uninstallName" . }}
  namespace: {{ include "sluice.namespace" . }}
  labels:
    {{- include "sluice.uninstallLabels" . | nindent 4 }}
    {{- include "sluice.commonLabels" (dict "root" $) }}
  annotations:
    {{- include "sluice.uninstallHook" . | nindent 4 }}
    helm.sh/hook-weight: "0"
    {{- include "sluice.uninstallAnnotations" $ }}
spec:
  # The Job finishes by setting its own completions to 0, which Kubernetes allows only for an indexed Job.
  completionMode: Indexed
  completions: 1
  parallelism: 1
  backoffLimit: 3
  # Without a deadline, an image that can't be pulled would block the uninstallation indefinitely.
  activeDeadlineSeconds: 180
  template:
    metadata:
      labels:
        {{- merge (include "sluice.podLabels" . | fromYaml) (include "sluice.uninstallLabels" . | fromYaml) | toYaml | nindent 8 }}
      {{- with .Values.podAnnotations }}
      annotations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      restartPolicy: OnFailure
      terminationGracePeriodSeconds: 5
      serviceAccountName: {{ include "sluice.uninstallName" . }}
      {{- include "sluice.podPlacement" . | nindent 6 }}
      containers:
        - name: let-go
          image: {{ include "sluice.operatorImage" . | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          command: [python3, -m, sluice.kube.remove_finalizers]
          env:
            - name: SLUICE_WATCH_NAMESPACES
              value: {{ join "," .Values.watchNamespaces | quote }}
            - name: SLUICE_JOB
              value: {{ include "sluice.namespace" . }}/{{ include "sluice.uninstallName" . }}
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          securityContext:
            {{- include "sluice.containerSecurity" . | nindent 12 }}
{{- end }}
