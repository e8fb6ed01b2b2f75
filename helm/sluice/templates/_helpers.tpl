{{/* The base name of this release's objects. It is cut to 40 characters, which leaves room for a suffix. */}}
{{- define "sluice.fullname" -}}
{{- if .Values.fullnameOverride -}}
{{- .Values.fullnameOverride | trunc 40 | trimSuffix "-" -}}
{{- else -}}
{{- /* A parent chart's alias replaces the chart's name, and may have characters that Kubernetes rejects. */ -}}
{{- $name := default (.Chart.Name | lower | replace "_" "-") .Values.nameOverride -}}
{{- if contains $name .Release.Name -}}
{{- .Release.Name | trunc 40 | trimSuffix "-" -}}
{{- else -}}
{{- printf "%s-%s" .Release.Name $name | trunc 40 | trimSuffix "-" -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* The namespace of the operator. */}}
{{- define "sluice.namespace" -}}
{{- .Values.namespaceOverride | default .Release.Namespace -}}
{{- end -}}

{{/* The base name of cluster-scoped objects. It includes the namespace, because two releases can have the same name. */}}
{{- define "sluice.clusterName" -}}
{{- printf "%s-%s" (include "sluice.namespace" .) (include "sluice.fullname" .) -}}
{{- end -}}

{{/* The Lease is named after the release, so that two releases in one namespace each elect their own leader. */}}
{{- define "sluice.leaseName" -}}
{{- printf "%s-operator" (include "sluice.fullname" .) -}}
{{- end -}}

{{/* The admission policy in which the operator lists the objects that can't be deleted. */}}
{{- define "sluice.holdsName" -}}
{{- printf "%s-held" (include "sluice.clusterName" .) -}}
{{- end -}}

{{- define "sluice.serviceAccountName" -}}
{{- default (include "sluice.fullname" .) .Values.serviceAccount.name -}}
{{- end -}}

{{/* Not empty if the chart creates the ServiceAccount. Without serviceAccount.create, a name means an existing one. */}}
{{- define "sluice.createsServiceAccount" -}}
{{- $account := .Values.serviceAccount -}}
{{- if kindIs "bool" $account.create | ternary $account.create (not $account.name) -}}
true
{{- end -}}
{{- end -}}

{{- define "sluice.selectorLabels" -}}
app.kubernetes.io/name: sluice
app.kubernetes.io/instance: {{ .Release.Name }}
app.kubernetes.io/component: operator
{{- end -}}

{{- define "sluice.labels" -}}
{{ include "sluice.selectorLabels" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{- end -}}

{{/* The commonLabels value as JSON, without the labels that the chart sets itself or that its selectors use. */}}
{{- define "sluice.allowedCommonLabels" -}}
{{- $labels := omit (.Values.commonLabels | default dict) "sluice.dev/metrics" -}}
{{- range $key, $_ := include "sluice.labels" . | fromYaml -}}
{{- $labels = omit $labels $key -}}
{{- end -}}
{{- toJson $labels -}}
{{- end -}}

{{/* The common labels, as further lines of an object's labels. `own` are the labels that it gets from another value. */}}
{{- define "sluice.commonLabels" -}}
{{- $labels := include "sluice.allowedCommonLabels" .root | fromJson -}}
{{- range $key, $_ := .own -}}
{{- $labels = omit $labels $key -}}
{{- end -}}
{{- with $labels -}}
{{- toYaml . | nindent 4 -}}
{{- end -}}
{{- end -}}

{{/* An object's `annotations` field, if it has any. `own` annotations take precedence over the common ones. */}}
{{- define "sluice.annotations" -}}
{{- with mergeOverwrite (deepCopy (.root.Values.commonAnnotations | default dict)) (.own | default dict) }}
  annotations:
    {{- toYaml . | nindent 4 }}
{{- end }}
{{- end -}}

{{/* The YAML text in `defaults`, with the fields that are set in `changes`. */}}
{{- define "sluice.withChanges" -}}
{{- if .changes -}}
{{- mergeOverwrite (fromYaml .defaults) .changes | toYaml -}}
{{- else -}}
{{- .defaults -}}
{{- end -}}
{{- end -}}

{{/* The podLabels and commonLabels values without the selector labels, which users must not override. */}}
{{- define "sluice.podLabels" -}}
{{- $labels := mergeOverwrite (include "sluice.allowedCommonLabels" . | fromJson) (.Values.podLabels | default dict) -}}
{{- with omit $labels "app.kubernetes.io/name" "app.kubernetes.io/instance" "app.kubernetes.io/component" -}}
{{- toYaml . -}}
{{- end -}}
{{- end -}}

{{/* Converts a Kubernetes quantity, such as 512Mi, to a plain number. */}}
{{- define "sluice.amount" -}}
{{- $units := dict "" 1 "n" 1e-9 "u" 1e-6 "m" 1e-3 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "Ki" 1024 "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776 -}}
{{- $unit := regexFind "[A-Za-z]*$" (toString .) -}}
{{- $number := trimSuffix $unit (toString .) -}}
{{- if not (and (hasKey $units $unit) (regexMatch "^([0-9]+[.]?[0-9]*|[.][0-9]+)([eE][+-]?[0-9]{1,3})?$" $number)) -}}
{{- fail (printf "replays.resources contains %v, which isn't a valid Kubernetes quantity: use values such as 500m or 2 for CPU, and 512Mi or 2Gi for memory" .) -}}
{{- end -}}
{{- mulf $number (get $units $unit) -}}
{{- end -}}

{{/* Rejects an invalid replays.resources value, which would keep the operator from starting. */}}
{{- define "sluice.checkWorkerResources" -}}
{{- $limits := .limits | default dict -}}
{{- range $name, $limit := $limits -}}
{{- if and (lt (include "sluice.amount" $limit | float64) 335544320.0) (eq $name "memory") -}}
{{- fail "replays.resources.limits.memory is too small for a worker's buffers: set at least 320Mi" -}}
{{- end -}}
{{- end -}}
{{- range $name, $request := .requests -}}
{{- if gt (include "sluice.amount" $request | float64) (include "sluice.amount" (dig $name $request $limits) | float64) -}}
{{- fail (printf "replays.resources.requests.%s is above its limit: lower the request, or raise the limit" $name) -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* Rejects values that contradict each other, which values.schema.json can't detect. */}}
{{- define "sluice.checkValues" -}}
{{- if and (hasKey .Values "enabled") (not .Values.enabled) -}}
{{- fail (printf "enabled is false, but only a parent chart can turn this chart off: add `condition: %s.enabled` to the dependency in the parent's Chart.yaml, or remove the value" .Chart.Name) -}}
{{- end -}}
{{- include "sluice.checkWorkerResources" (.Values.replays.resources | default dict) -}}
{{- if eq (int .Values.metrics.port) (int .Values.webhook.port) -}}
{{- fail "metrics.port and webhook.port are the same: set two different ports" -}}
{{- end -}}
{{- $scraping := dict "serviceMonitor.enabled" (.Values.metrics.serviceMonitor).enabled "podMonitor.enabled" (.Values.metrics.podMonitor).enabled "annotations" .Values.metrics.annotations -}}
{{- range $name, $value := $scraping -}}
{{- if and $value (not $.Values.networkPolicy.metricsPeers) -}}
{{- fail (printf "metrics.%s is set, but Sluice's NetworkPolicies admit only networkPolicy.metricsPeers to the metrics, and that list is empty: add your Prometheus, as in [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}}]" $name) -}}
{{- end -}}
{{- end -}}
{{- range $own := include "sluice.environment" . | fromYamlArray -}}
{{- range $.Values.extraEnv -}}
{{- if eq .name $own.name -}}
{{- fail (printf "extraEnv contains %s, which the chart sets itself: remove it, and set the chart's value instead" .name) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/*
Looks up a global value for images, and returns a JSON list that contains the value or is empty. Each value has two
common spellings, such as global.imageRegistry and global.image.registry. A value of an unexpected type is ignored,
because all charts of a parent share the global values, and it may be meant for another chart.
*/}}
{{- define "sluice.globalImageValue" -}}
{{- $global := .root.Values.global | default dict -}}
{{- $candidates := list (get $global .flat) -}}
{{- if kindIs "map" $global.image -}}
{{- $candidates = append $candidates (get $global.image .nested) -}}
{{- end -}}
{{- $found := list -}}
{{- range $candidates -}}
{{- if and . (not $found) (kindIs $.kind .) -}}
{{- $found = list . -}}
{{- end -}}
{{- end -}}
{{- toJson $found -}}
{{- end -}}

{{/* An image repository. If a global registry is set, it replaces the repository's host. */}}
{{- define "sluice.repository" -}}
{{- $wanted := dict "root" .root "flat" "imageRegistry" "nested" "registry" "kind" "string" -}}
{{- $registry := include "sluice.globalImageValue" $wanted | fromJsonArray | first | default "" | trimSuffix "/" -}}
{{- if or (not $registry) (hasPrefix (printf "%s/" $registry) .repository) -}}
{{- .repository -}}
{{- else -}}
{{- /* As for container runtimes, the first part is a host only if it is localhost, or has a dot or a port. */ -}}
{{- printf "%s/%s" $registry (regexReplaceAll "^(localhost|[^/]*[.:][^/]*)/" .repository "") -}}
{{- end -}}
{{- end -}}

{{/* Comma-separated names of the global pull Secrets. Each entry can be a name, or an object with a name. */}}
{{- define "sluice.globalPullSecrets" -}}
{{- $wanted := dict "root" . "flat" "imagePullSecrets" "nested" "pullSecrets" "kind" "slice" -}}
{{- $names := list -}}
{{- range include "sluice.globalImageValue" $wanted | fromJsonArray | first -}}
{{- if kindIs "map" . -}}
{{- $names = append $names .name -}}
{{- else -}}
{{- $names = append $names . -}}
{{- end -}}
{{- end -}}
{{- $names | compact | uniq | join "," -}}
{{- end -}}

{{/* Comma-separated names of all Secrets for pulling the operator's image. */}}
{{- define "sluice.pullSecrets" -}}
{{- $global := include "sluice.globalPullSecrets" . | splitList "," -}}
{{- concat (.Values.imagePullSecrets | default list) $global | compact | uniq | join "," -}}
{{- end -}}

{{- define "sluice.operatorImage" -}}
{{- $repository := include "sluice.repository" (dict "root" . "repository" .Values.image.repository) -}}
{{- printf "%s:%s" $repository (default .Chart.AppVersion .Values.image.tag) -}}
{{- end -}}

{{/* The image of Kafka nodes. The operator replaces {version} with the Kafka version. */}}
{{- define "sluice.brokerImage" -}}
{{- $repository := include "sluice.repository" (dict "root" . "repository" .Values.broker.repository) -}}
{{- printf "%s:%s" $repository (default (printf "%s-kafka-{version}" .Chart.AppVersion) .Values.broker.tag) -}}
{{- end -}}

{{/* Settings for all pods of this chart. runAsUser has no default, so that the image or the platform chooses the user. */}}
{{- define "sluice.podPlacement" -}}
{{- with include "sluice.pullSecrets" . -}}
imagePullSecrets:
  {{- range splitList "," . }}
  - name: {{ . | quote }}
  {{- end }}
{{ end -}}
{{- with .Values.priorityClassName -}}
priorityClassName: {{ . }}
{{ end -}}
{{- with .Values.nodeSelector -}}
nodeSelector:
  {{- toYaml . | nindent 2 }}
{{ end -}}
{{- with .Values.affinity -}}
affinity:
  {{- toYaml . | nindent 2 }}
{{ end -}}
{{- with .Values.tolerations -}}
tolerations:
  {{- toYaml . | nindent 2 }}
{{ end -}}
securityContext:
  {{- $defaults := include "sluice.defaultPodSecurity" . }}
  {{- include "sluice.withChanges" (dict "defaults" $defaults "changes" .Values.podSecurityContext) | nindent 2 }}
{{- end -}}

{{- define "sluice.defaultPodSecurity" -}}
runAsNonRoot: true
seccompProfile:
  type: RuntimeDefault
{{- end -}}

{{- define "sluice.containerSecurity" -}}
{{- $defaults := include "sluice.defaultContainerSecurity" . -}}
{{- include "sluice.withChanges" (dict "defaults" $defaults "changes" .Values.containerSecurityContext) -}}
{{- end -}}

{{- define "sluice.defaultContainerSecurity" -}}
allowPrivilegeEscalation: false
readOnlyRootFilesystem: true
capabilities:
  drop: [ALL]
{{- end -}}

{{- define "sluice.defaultLivenessProbe" -}}
httpGet:
  path: /healthz
  port: metrics
periodSeconds: 10
timeoutSeconds: 5
failureThreshold: 6
{{- end -}}

{{- define "sluice.defaultReadinessProbe" -}}
httpGet:
  path: /readyz
  port: metrics
periodSeconds: 5
timeoutSeconds: 5
{{- end -}}

{{/* The IP families of both Services, as further lines of their spec. */}}
{{- define "sluice.ipFamilies" -}}
{{- $service := .Values.service | default dict -}}
{{- with $service.ipFamilyPolicy }}
  ipFamilyPolicy: {{ . }}
{{- end }}
{{- with $service.ipFamilies }}
  ipFamilies: {{ toJson . }}
{{- end }}
{{- end -}}

{{/* Limits a webhook to the namespaces that the operator watches. */}}
{{- define "sluice.namespaceSelector" -}}
{{- if .Values.watchNamespaces -}}
namespaceSelector:
  matchExpressions:
    - key: kubernetes.io/metadata.name
      operator: In
      values: {{ toJson .Values.watchNamespaces }}
{{- end -}}
{{- end -}}

{{/* The operator's permissions in each namespace that it watches. */}}
{{- define "sluice.namespacedRules" -}}
# Users create Sluice's objects. The operator patches them to add finalizers, and deletes only ReplayJobs whose time to
# live has passed.
- apiGroups: [sluice.dev]
  resources: [messagingclusters, topics, consumergroups, replayjobs, users, retentionholds, erasures, archives]
  verbs: [get, list, watch, patch]
- apiGroups: [sluice.dev]
  resources: [replayjobs]
  verbs: [delete]
# The operator creates a DeletedTopic for each topic that is in its deletion window.
- apiGroups: [sluice.dev]
  resources: [deletedtopics]
  verbs: [get, list, watch, create, patch, delete]
- apiGroups: [sluice.dev]
  resources: [deletedtopics/status]
  verbs: [get, patch]
- apiGroups: [sluice.dev]
  resources:
    - messagingclusters/status
    - topics/status
    - consumergroups/status
    - replayjobs/status
    - users/status
    - retentionholds/status
    - erasures/status
    - archives/status
  verbs: [get, patch]
# If the OwnerReferencesPermissionEnforcement admission plugin is enabled, setting owner references requires this.
- apiGroups: [sluice.dev]
  resources:
    - messagingclusters/finalizers
    - topics/finalizers
    - consumergroups/finalizers
    - replayjobs/finalizers
    - users/finalizers
    - retentionholds/finalizers
    - erasures/finalizers
    - archives/finalizers
  verbs: [update]
# The operator creates the Kafka nodes with their Services, configuration, credentials and volumes.
- apiGroups: [apps]
  resources: [statefulsets]
  verbs: [get, list, watch, create, patch, delete]
- apiGroups: [""]
  resources: [services, secrets, persistentvolumeclaims]
  verbs: [get, list, watch, create, patch, delete]
- apiGroups: [""]
  resources: [configmaps]
  verbs: [get, list, create, patch, delete]
- apiGroups: [policy]
  resources: [poddisruptionbudgets]
  verbs: [get, create, patch]
- apiGroups: [networking.k8s.io]
  resources: [networkpolicies]
  verbs: [get, create, patch, delete]
# The operator creates routes for listeners behind a Gateway, and checks that the Gateway exists.
- apiGroups: [gateway.networking.k8s.io]
  resources: [tlsroutes]
  verbs: [get, list, create, patch, delete]
- apiGroups: [gateway.networking.k8s.io]
  resources: [gateways]
  verbs: [get]
# The operator restarts the workloads that a User lists in restartOnRotation.
- apiGroups: [apps]
  resources: [deployments, daemonsets]
  verbs: [get, patch]
# The operator requests certificates from cert-manager, and reads CertificateRequests to report why one isn't issued.
- apiGroups: [cert-manager.io]
  resources: [certificates]
  verbs: [get, create, patch, delete]
- apiGroups: [cert-manager.io]
  resources: [certificaterequests]
  verbs: [list]
# A rolling restart deletes pods, which their StatefulSets create again. The operator also patches an annotation of a
# pod, so that the kubelet delivers new certificates sooner, and the revision label of a new node's pod.
- apiGroups: [""]
  resources: [pods]
  verbs: [get, list, watch, patch, delete]
# The operator reads the progress of an archive's maintenance Job from the pod's log.
- apiGroups: [""]
  resources: [pods/log]
  verbs: [get]
# If a worker's Kubernetes node has failed, the operator marks the worker as failed, so that a new worker takes over.
- apiGroups: [""]
  resources: [pods/status]
  verbs: [patch]
# Workers and archive writers run as Jobs.
- apiGroups: [batch]
  resources: [jobs]
  verbs: [get, list, watch, create, patch, delete]
# The operator lists Events, because only they explain why Kubernetes rejected the pod of a Kafka node or a worker.
- apiGroups: [events.k8s.io]
  resources: [events]
  verbs: [create, list]
# Before it restarts a Kafka node, the operator checks that the ServiceAccount in the pod template exists.
- apiGroups: [""]
  resources: [serviceaccounts]
  verbs: [get]
# The operator checks whether a namespace is being deleted.
- apiGroups: [""]
  resources: [namespaces]
  verbs: [get]
{{- end -}}
