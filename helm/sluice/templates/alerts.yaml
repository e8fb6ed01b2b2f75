{{- $places := .Values.metrics.clusterNamespaces }}
{{- $alerts := .Files.Get "rules/alerts.yaml" | replace "runbook_url: docs/runbooks/" (printf "runbook_url: %s/" (trimSuffix "/" .Values.metrics.prometheusRule.runbooks)) }}
{{- with .Values.metrics.prometheusRule }}
{{- if .enabled }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "sluice.fullname" $ }}
  namespace: {{ include "sluice.namespace" $ }}
  labels:
    {{- include "sluice.labels" $ | nindent 4 }}
    {{- with .labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
    {{- include "sluice.commonLabels" (dict "root" $ "own" .labels) }}
  {{- include "sluice.annotations" (dict "root" $) }}
spec:
  {{- if $places }}
  {{- /* These rules see only the operator's metrics, whose `namespace` label Prometheus renames to `exported_namespace`. */}}
  groups:
    {{- range (regexReplaceAll "\\bnamespace\\b" $alerts "exported_namespace" | fromYaml).groups }}
    {{- if ne .name "sluice-kafka" }}
    - name: {{ .name }}
      rules:
        {{- range .rules }}
        {{- if ne (.alert | default "") "SluiceKafkaMetricsMissing" }}
        {{- list . | toYaml | nindent 8 }}
        {{- end }}
        {{- end }}
    {{- end }}
    {{- end }}
  {{- else }}
  {{- $alerts | nindent 2 }}
  {{- end }}
{{- range $place := $places }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "sluice.fullname" $ }}-kafka
  namespace: {{ $place }}
  labels:
    {{- include "sluice.labels" $ | nindent 4 }}
    {{- with $.Values.metrics.prometheusRule.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
    {{- include "sluice.commonLabels" (dict "root" $ "own" $.Values.metrics.prometheusRule.labels) }}
  {{- include "sluice.annotations" (dict "root" $) }}
spec:
  groups:
    - name: sluice-kafka
      rules:
        {{- range ($alerts | fromYaml).groups }}
        {{- $kafka := eq .name "sluice-kafka" }}
        {{- range .rules }}
        {{- if $kafka }}
        {{- list . | toYaml | nindent 8 }}
        {{- else if eq (.alert | default "") "SluiceKafkaMetricsMissing" }}
        {{- set . "expr" "absent(kafka_server_replicamanager_underreplicatedpartitions)" | list | toYaml | nindent 8 }}
        {{- end }}
        {{- end }}
        {{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- with .Values.metrics.podMonitor }}
{{- if .enabled }}
{{- range $place := $places | default (list (include "sluice.namespace" $)) }}
---
# Collects Kafka's metrics from the nodes of all clusters, and gives them the same labels as the operator's metrics.
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ include "sluice.fullname" $ }}-kafka
  namespace: {{ $place }}
  labels:
    {{- include "sluice.labels" $ | nindent 4 }}
    {{- with $.Values.metrics.podMonitor.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
    {{- include "sluice.commonLabels" (dict "root" $ "own" $.Values.metrics.podMonitor.labels) }}
  {{- include "sluice.annotations" (dict "root" $) }}
spec:
  {{- if not $places }}
  namespaceSelector:
    {{- with $.Values.watchNamespaces }}
    matchNames:
      {{- toYaml . | nindent 6 }}
    {{- else }}
    any: true
    {{- end }}
  {{- end }}
  selector:
    matchLabels:
      app.kubernetes.io/name: kafka
      app.kubernetes.io/managed-by: sluice
  podMetricsEndpoints:
    - port: metrics
      interval: {{ $.Values.metrics.podMonitor.interval }}
      relabelings:
        - sourceLabels: [__meta_kubernetes_pod_label_sluice_dev_cluster]
          targetLabel: cluster
        - sourceLabels: [__meta_kubernetes_pod_label_sluice_dev_node_id]
          targetLabel: broker
        - sourceLabels: [__meta_kubernetes_pod_label_sluice_dev_pool]
          targetLabel: pool
{{- end }}
{{- end }}
{{- end }}
