apiVersion: v1
kind: Service
metadata:
  name: {{ include "sluice.fullname" . }}-webhook
  namespace: {{ include "sluice.namespace" . }}
  labels:
    {{- include "sluice.labels" . | nindent 4 }}
    {{- include "sluice.commonLabels" (dict "root" $) }}
  {{- include "sluice.annotations" (dict "root" $) }}
spec:
  {{- with (.Values.service | default dict).type }}
  type: {{ . }}
  {{- end }}
  {{- include "sluice.ipFamilies" . }}
  selector:
    {{- include "sluice.selectorLabels" . | nindent 4 }}
  ports:
    - name: webhook
      port: 443
      targetPort: webhook
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "sluice.fullname" . }}-metrics
  namespace: {{ include "sluice.namespace" . }}
  labels:
    {{- include "sluice.labels" . | nindent 4 }}
    sluice.dev/metrics: "true"
    {{- include "sluice.commonLabels" (dict "root" $) }}
  {{- include "sluice.annotations" (dict "root" $ "own" .Values.metrics.annotations) }}
spec:
  # The Service is headless, because each pod has its own metrics and has to be scraped separately.
  clusterIP: None
  {{- include "sluice.ipFamilies" . }}
  selector:
    {{- include "sluice.selectorLabels" . | nindent 4 }}
  ports:
    - name: metrics
      port: {{ int .Values.metrics.port }}
      targetPort: metrics
{{- with .Values.metrics.serviceMonitor }}
{{- if .enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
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
  selector:
    matchLabels:
      {{- include "sluice.selectorLabels" $ | nindent 6 }}
      sluice.dev/metrics: "true"
  endpoints:
    - port: metrics
      interval: {{ .interval }}
      # Keep each series' `namespace` label, which is the namespace of the measured object and not of the operator's
      # pod.
      honorLabels: true
      {{- with .relabelings }}
      relabelings:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .metricRelabelings }}
      metricRelabelings:
        {{- toYaml . | nindent 8 }}
      {{- end }}
{{- end }}
{{- end }}
