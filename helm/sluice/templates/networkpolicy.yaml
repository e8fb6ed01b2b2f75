{{- if .Values.networkPolicy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "sluice.fullname" . }}
  namespace: {{ include "sluice.namespace" . }}
  labels:
    {{- include "sluice.labels" . | nindent 4 }}
    {{- include "sluice.commonLabels" (dict "root" $) }}
  {{- include "sluice.annotations" (dict "root" $) }}
spec:
  podSelector:
    matchLabels:
      {{- include "sluice.selectorLabels" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    # The webhook's port is open to everyone, because the API server's addresses differ between Kubernetes clusters.
    - ports:
        - port: webhook
    # This port serves the kubelet's health checks, and the metrics for Prometheus.
    - ports:
        - port: metrics
      {{- with .Values.networkPolicy.metricsPeers }}
      from:
        {{- toYaml . | nindent 8 }}
      {{- end }}
{{- end }}
