{{- $metrics := .Values.metrics }}
{{- $runbooks := trimSuffix "/" $metrics.prometheusRule.runbooks }}
{{- with $metrics.dashboards }}
{{- if .enabled }}
{{- range $path, $_ := $.Files.Glob "dashboards/*.json" }}
{{- $text := $.Files.Get $path }}
{{- if hasPrefix "http" $runbooks }}
{{- $text = replace "docs/runbooks/" (printf "%s/" $runbooks) $text }}
{{- else }}
{{- /* If the runbooks have no URL, remove the links to them. */}}
{{- $model := fromJson $text }}
{{- range $model.panels }}
{{- if .fieldConfig }}{{ $_ := unset .fieldConfig.defaults "links" }}{{ end }}
{{- end }}
{{- $text = toPrettyJson $model }}
{{- end }}
{{- if $metrics.clusterNamespaces }}
{{- /* With clusterNamespaces, Prometheus renames the `namespace` label of the operator's metrics to `exported_namespace`. */}}
{{- $lines := list }}
{{- range splitList "\n" $text }}
{{- $own := or (contains "sluice_" .) (contains "{{namespace}}" .) }}
{{- $lines = append $lines ($own | ternary (regexReplaceAll "\\bnamespace\\b" . "exported_namespace") .) }}
{{- end }}
{{- /* The table of alerts groups by both labels, because the alerts from Kafka's metrics keep `namespace`. */}}
{{- $text = join "\n" $lines | replace "exported_namespace, exported_namespace" "namespace, exported_namespace" }}
{{- end }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "sluice.fullname" $ }}-{{ base $path | trimSuffix ".json" | trimPrefix "sluice-" }}-dashboard
  namespace: {{ $metrics.dashboards.namespace | default (include "sluice.namespace" $) }}
  labels:
    {{- include "sluice.labels" $ | nindent 4 }}
    {{- with $metrics.dashboards.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
    {{- include "sluice.commonLabels" (dict "root" $ "own" $metrics.dashboards.labels) }}
  {{- include "sluice.annotations" (dict "root" $ "own" $metrics.dashboards.annotations) }}
data:
  {{ base $path }}: |-
    {{- $text | trim | nindent 4 }}
{{- end }}
{{- end }}
{{- end }}
