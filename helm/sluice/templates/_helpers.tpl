{{/* Name of what belongs to this release, short enough for a suffix. */}}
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

{{/* Name of what has no namespace: releases of one name in two namespaces must not meet. */}}
{{- define "sluice.clusterName" -}}
{{- printf "%s-%s" .Release.Namespace (include "sluice.fullname" .) -}}
{{- end -}}

{{/* Releases in one namespace each have their own leader. */}}
{{- define "sluice.leaseName" -}}
{{- printf "%s-operator" (include "sluice.fullname" .) -}}
{{- end -}}

{{/* Admission policy in which the operator names what may not be deleted while topics are held. */}}
{{- define "sluice.holdsName" -}}
{{- printf "%s-held" (include "sluice.clusterName" .) -}}
{{- end -}}

{{- define "sluice.serviceAccountName" -}}
{{- default (include "sluice.fullname" .) .Values.serviceAccount.name -}}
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

{{/* The user's labels for pods. Those by which pods are selected stay the chart's. */}}
{{- define "sluice.podLabels" -}}
{{- with omit (.Values.podLabels | default dict) "app.kubernetes.io/name" "app.kubernetes.io/instance" "app.kubernetes.io/component" -}}
{{- toYaml . -}}
{{- end -}}
{{- end -}}

{{/* Values of an earlier release, as `helm upgrade --reuse-values` passes them, have no ports. */}}
{{- define "sluice.metricsPort" -}}
{{- .Values.metrics.port | default 8080 | int -}}
{{- end -}}

{{- define "sluice.webhookPort" -}}
{{- .Values.webhook.port | default 8443 | int -}}
{{- end -}}

{{/* The number that a quantity stands for. */}}
{{- define "sluice.amount" -}}
{{- $units := dict "" 1 "n" 1e-9 "u" 1e-6 "m" 1e-3 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "Ki" 1024 "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776 -}}
{{- $unit := regexFind "[A-Za-z]*$" (toString .) -}}
{{- $number := trimSuffix $unit (toString .) -}}
{{- if not (and (hasKey $units $unit) (regexMatch "^([0-9]+[.]?[0-9]*|[.][0-9]+)([eE][+-]?[0-9]{1,3})?$" $number)) -}}
{{- fail (printf "replays.resources contains %v, which isn't a valid Kubernetes quantity: use values such as 500m or 2 for CPU, and 512Mi or 2Gi for memory" .) -}}
{{- end -}}
{{- mulf $number (get $units $unit) -}}
{{- end -}}

{{/* Refuses resources of workers with which the operator wouldn't start. */}}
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

{{/* Refuses values that contradict each other, which the schema can't see. */}}
{{- define "sluice.checkValues" -}}
{{- if and (hasKey .Values "enabled") (not .Values.enabled) -}}
{{- fail (printf "enabled is false, but only a parent chart can turn this chart off: add `condition: %s.enabled` to the dependency in the parent's Chart.yaml, or remove the value" .Chart.Name) -}}
{{- end -}}
{{- include "sluice.checkWorkerResources" (.Values.replays.resources | default dict) -}}
{{- if eq (include "sluice.metricsPort" .) (include "sluice.webhookPort" .) -}}
{{- fail "metrics.port and webhook.port are the same: set two different ports" -}}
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
A global value for images, as the only item of a JSON list. Charts spell each in two ways, such as global.imageRegistry and
global.image.registry. All charts of a parent share these values, so a value of another type is left to the others.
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

{{/* A repository, with the global registry in place of its own host. */}}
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

{{/* Names of the global pull Secrets, with commas. Some charts list names, and others objects with a name. */}}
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

{{/* Names of all Secrets for pulling the operator's image, with commas. */}}
{{- define "sluice.pullSecrets" -}}
{{- $global := include "sluice.globalPullSecrets" . | splitList "," -}}
{{- concat (.Values.imagePullSecrets | default list) $global | compact | uniq | join "," -}}
{{- end -}}

{{- define "sluice.operatorImage" -}}
{{- $repository := include "sluice.repository" (dict "root" . "repository" .Values.image.repository) -}}
{{- printf "%s:%s" $repository (default .Chart.AppVersion .Values.image.tag) -}}
{{- end -}}

{{/* The operator puts Kafka's version for {version}. */}}
{{- define "sluice.brokerImage" -}}
{{- $repository := include "sluice.repository" (dict "root" . "repository" .Values.broker.repository) -}}
{{- printf "%s:%s" $repository (default (printf "%s-kafka-{version}" .Chart.AppVersion) .Values.broker.tag) -}}
{{- end -}}

{{/* What every pod of this chart has in common. Which user it runs as is the image's to say, or the platform's. */}}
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
  runAsNonRoot: true
  seccompProfile:
    type: RuntimeDefault
{{- end -}}

{{- define "sluice.containerSecurity" -}}
allowPrivilegeEscalation: false
readOnlyRootFilesystem: true
capabilities:
  drop: [ALL]
{{- end -}}

{{/* Which namespaces' objects are judged; goes into a webhook. */}}
{{- define "sluice.namespaceSelector" -}}
{{- if .Values.watchNamespaces -}}
namespaceSelector:
  matchExpressions:
    - key: kubernetes.io/metadata.name
      operator: In
      values: {{ toJson .Values.watchNamespaces }}
{{- end -}}
{{- end -}}

{{/* What the operator may do in a namespace that it watches. */}}
{{- define "sluice.namespacedRules" -}}
# Its own kinds: users make them, the operator adds finalizers and deletes only replays whose time to live is over.
- apiGroups: [sluice.dev]
  resources: [messagingclusters, topics, consumergroups, replayjobs, users, retentionholds, erasures, archives]
  verbs: [get, list, watch, patch]
- apiGroups: [sluice.dev]
  resources: [replayjobs]
  verbs: [delete]
# It creates these itself, for topics in their deletion windows.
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
# Where OwnerReferencesPermissionEnforcement is on, owning objects needs this.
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
# Kafka nodes, their addresses, configuration, keys and volumes.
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
# Listeners behind a Gateway, and whether it is there.
- apiGroups: [gateway.networking.k8s.io]
  resources: [tlsroutes]
  verbs: [get, list, create, patch, delete]
- apiGroups: [gateway.networking.k8s.io]
  resources: [gateways]
  verbs: [get]
# Clients in a User's restartOnRotation.
- apiGroups: [apps]
  resources: [deployments, daemonsets]
  verbs: [get, patch]
# Certificates from cert-manager's issuers, and why one isn't issued.
- apiGroups: [cert-manager.io]
  resources: [certificates]
  verbs: [get, create, patch, delete]
- apiGroups: [cert-manager.io]
  resources: [certificaterequests]
  verbs: [list]
# Rolling restarts delete pods; StatefulSets make them. A patched annotation has the kubelet deliver new certificates.
- apiGroups: [""]
  resources: [pods]
  verbs: [get, list, watch, patch, delete]
# The progress of an archive's maintenance is in its log.
- apiGroups: [""]
  resources: [pods/log]
  verbs: [get]
# Marks a replay's worker on a dead machine as failed, so that another one takes over.
- apiGroups: [""]
  resources: [pods/status]
  verbs: [patch]
# Workers of replays.
- apiGroups: [batch]
  resources: [jobs]
  verbs: [get, list, watch, create, patch, delete]
# Only Events say why Kubernetes refuses the pod of a node or worker.
- apiGroups: [events.k8s.io]
  resources: [events]
  verbs: [create, list]
# Whether the ServiceAccount that a pod template names is there, before a node is restarted.
- apiGroups: [""]
  resources: [serviceaccounts]
  verbs: [get]
# Whether the namespace is being deleted.
- apiGroups: [""]
  resources: [namespaces]
  verbs: [get]
{{- end -}}
