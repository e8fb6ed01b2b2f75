{{- if include "sluice.createsServiceAccount" . }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "sluice.serviceAccountName" . }}
  namespace: {{ include "sluice.namespace" . }}
  labels:
    {{- include "sluice.labels" . | nindent 4 }}
    {{- include "sluice.commonLabels" (dict "root" $) }}
  {{- include "sluice.annotations" (dict "root" $ "own" .Values.serviceAccount.annotations) }}
{{- end }}
