# With this binding, the API server rejects the deletion of held or protected clusters, and of namespaces with retained
# volumes, even while no operator is running. The operator lists them in the policy with this name. Without the policy,
# the binding has no effect.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ include "sluice.holdsName" . }}
  labels:
    {{- include "sluice.labels" . | nindent 4 }}
    {{- include "sluice.commonLabels" (dict "root" $) }}
  {{- include "sluice.annotations" (dict "root" $) }}
spec:
  policyName: {{ include "sluice.holdsName" . }}
  validationActions: [Deny]
---
# An active hold must be released before it can be deleted, because the webhook records who releases it.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ include "sluice.clusterName" . }}-holds
  labels:
    {{- include "sluice.labels" . | nindent 4 }}
    {{- include "sluice.commonLabels" (dict "root" $) }}
  {{- include "sluice.annotations" (dict "root" $) }}
spec:
  failurePolicy: Fail
  matchConstraints:
    matchPolicy: Equivalent
    {{- include "sluice.namespaceSelector" . | nindent 4 }}
    resourceRules:
      - apiGroups: [sluice.dev]
        apiVersions: [v1alpha1]
        operations: [DELETE]
        resources: [retentionholds]
  validations:
    - expression: >-
        !has(oldObject.status) || !has(oldObject.status.topics) || size(oldObject.status.topics) == 0 ||
        (has(oldObject.metadata.annotations) && 'sluice.dev/released-by' in oldObject.metadata.annotations)
      reason: Forbidden
      messageExpression: >-
        'RetentionHold ' + oldObject.metadata.namespace + '/' + oldObject.metadata.name +
        ' keeps the records of topics. Release it first: kubectl sluice hold release ' + oldObject.metadata.name +
        ' -n ' + oldObject.metadata.namespace + ' --reason WHY'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ include "sluice.clusterName" . }}-holds
  labels:
    {{- include "sluice.labels" . | nindent 4 }}
    {{- include "sluice.commonLabels" (dict "root" $) }}
  {{- include "sluice.annotations" (dict "root" $) }}
spec:
  policyName: {{ include "sluice.clusterName" . }}-holds
  validationActions: [Deny]
