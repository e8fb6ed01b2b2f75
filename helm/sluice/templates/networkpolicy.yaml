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
        - port: {{ int .Values.webhook.port }}
    {{- /* No rule is needed for the kubelet's probes, because a pod's own Kubernetes node can always reach it. */}}
    {{- with .Values.networkPolicy.metricsPeers }}
    - ports:
        - port: {{ int $.Values.metrics.port }}
      from:
        {{- toYaml . | nindent 8 }}
    {{- end }}
{{- end }}
