{{- if gt (int .Values.replicas) 1 }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "sluice.fullname" . }}
  namespace: {{ include "sluice.namespace" . }}
  labels:
    {{- include "sluice.labels" . | nindent 4 }}
    {{- include "sluice.commonLabels" (dict "root" $) }}
  {{- include "sluice.annotations" (dict "root" $) }}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      {{- include "sluice.selectorLabels" . | nindent 6 }}
{{- end }}
