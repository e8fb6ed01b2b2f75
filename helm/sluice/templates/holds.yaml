# The API server itself refuses to delete what has held topics, also while no operator runs. The operator writes the policy of
# this name while anything is held; without it, the binding does nothing.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ include "sluice.holdsName" . }}
  labels:
    {{- include "sluice.labels" . | nindent 4 }}
spec:
  policyName: {{ include "sluice.holdsName" . }}
  validationActions: [Deny]
---
# A hold that keeps topics is released first, which admission records, and deleted then.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ include "sluice.clusterName" . }}-holds
  labels:
    {{- include "sluice.labels" . | nindent 4 }}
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
spec:
  policyName: {{ include "sluice.clusterName" . }}-holds
  validationActions: [Deny]
