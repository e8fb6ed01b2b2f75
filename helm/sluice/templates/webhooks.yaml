# Certificates aren't made here: the operator makes them, keeps them in the Secret {{ include "sluice.fullname" . }}-webhook, renews them, and
# puts the CA into these objects. Until then, and whenever it is down, objects are let in: nobody judges them later, but what
# can't be done of them is told in their conditions. The exception is what lets a replay begin: that waits for an operator.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata:
  name: {{ include "sluice.clusterName" . }}
  labels:
    {{- include "sluice.labels" . | nindent 4 }}
webhooks:
  {{- range list "messagingclusters" "topics" "consumergroups" "replayjobs" "users" "deletedtopics" "retentionholds" "erasures" "archives" }}
  - name: validate-{{ . }}.sluice.dev
    admissionReviewVersions: [v1]
    clientConfig:
      service:
        name: {{ include "sluice.fullname" $ }}-webhook
        namespace: {{ $.Release.Namespace }}
        path: /validate-{{ . }}
        port: 443
    failurePolicy: Ignore
    # Only specs are judged: finalizers, labels and the like needn't wait for an answer.
    matchConditions:
      - name: changes-the-spec
        expression: >-
          oldObject == null || !has(object.spec) || !has(oldObject.spec) || object.spec != oldObject.spec
    matchPolicy: Equivalent
    {{- include "sluice.namespaceSelector" $ | nindent 4 }}
    rules:
      - apiGroups: [sluice.dev]
        apiVersions: [v1alpha1]
        operations: [CREATE, UPDATE]
        resources: [{{ . }}]
        scope: Namespaced
    sideEffects: None
    timeoutSeconds: {{ $.Values.webhook.timeoutSeconds }}
  {{- end }}
  # Refuses nothing. It records who deletes a Topic for which Sluice has work to do, and warns of a cluster that is in use.
  - name: note-deletions.sluice.dev
    admissionReviewVersions: [v1]
    clientConfig:
      service:
        name: {{ include "sluice.fullname" . }}-webhook
        namespace: {{ .Release.Namespace }}
        path: /note-deletions
        port: 443
    failurePolicy: Ignore
    matchConditions:
      - name: begins-a-deletion
        expression: >-
          !has(oldObject.metadata.deletionTimestamp) &&
          (oldObject.kind == 'MessagingCluster' || has(oldObject.metadata.finalizers))
    matchPolicy: Equivalent
    {{- include "sluice.namespaceSelector" . | nindent 4 }}
    rules:
      - apiGroups: [sluice.dev]
        apiVersions: [v1alpha1]
        operations: [DELETE]
        resources: [messagingclusters, topics]
        scope: Namespaced
    sideEffects: NoneOnDryRun
    timeoutSeconds: {{ .Values.webhook.timeoutSeconds }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingWebhookConfiguration
metadata:
  name: {{ include "sluice.clusterName" . }}
  labels:
    {{- include "sluice.labels" . | nindent 4 }}
webhooks:
  # Checks and records who approves a replay, or breaks the glass. What it guards can't be written while no operator answers,
  # since an annotation doesn't tell who wrote it. It comes first: later it would see what the next one has written.
  - name: guard-replayjobs.sluice.dev
    admissionReviewVersions: [v1]
    clientConfig:
      service:
        name: {{ include "sluice.fullname" . }}-webhook
        namespace: {{ .Release.Namespace }}
        path: /guard-replayjobs
        port: 443
    failurePolicy: Fail
    matchConditions:
      - name: changes-what-is-guarded
        expression: >-
          ['requested-by', 'approve', 'break-glass', 'approved-by', 'glass-broken-by', 'steered-by'].exists(name,
          (has(object.metadata.annotations) ? object.metadata.annotations[?'sluice.dev/' + name].orValue('') : '') !=
          (oldObject != null && has(oldObject.metadata.annotations) ?
          oldObject.metadata.annotations[?'sluice.dev/' + name].orValue('') : ''))
    matchPolicy: Equivalent
    {{- include "sluice.namespaceSelector" . | nindent 4 }}
    reinvocationPolicy: Never
    rules:
      - apiGroups: [sluice.dev]
        apiVersions: [v1alpha1]
        operations: [CREATE, UPDATE]
        resources: [replayjobs]
        scope: Namespaced
    sideEffects: None
    # Above what the operator gives the API server to say what somebody may do.
    timeoutSeconds: 10
  # Records who asked for a replay, and who steers it: suspends it, cancels it, changes its pace and so on.
  - name: mutate-replayjobs.sluice.dev
    admissionReviewVersions: [v1]
    clientConfig:
      service:
        name: {{ include "sluice.fullname" . }}-webhook
        namespace: {{ .Release.Namespace }}
        path: /mutate-replayjobs
        port: 443
    failurePolicy: Ignore
    matchPolicy: Equivalent
    {{- include "sluice.namespaceSelector" . | nindent 4 }}
    reinvocationPolicy: Never
    rules:
      - apiGroups: [sluice.dev]
        apiVersions: [v1alpha1]
        operations: [CREATE, UPDATE]
        resources: [replayjobs]
        scope: Namespaced
    sideEffects: None
    timeoutSeconds: {{ .Values.webhook.timeoutSeconds }}
  # Records who asks for a cluster's restore or promotion, or opens a standby, and who approves it.
  # A new clientsStoppedFor waits for it too, because only the operator refuses that on a standby. No other write of a MessagingCluster does.
  - name: guard-restores.sluice.dev
    admissionReviewVersions: [v1]
    clientConfig:
      service:
        name: {{ include "sluice.fullname" . }}-webhook
        namespace: {{ .Release.Namespace }}
        path: /guard-restores
        port: 443
    failurePolicy: Fail
    matchConditions:
      - name: changes-what-is-guarded
        expression: >-
          (has(object.spec) && has(object.spec.restoreFrom) && (oldObject == null || !has(oldObject.spec.restoreFrom) ||
          oldObject.spec.restoreFrom != object.spec.restoreFrom)) ||
          (oldObject != null && has(oldObject.spec.restoreFrom) && has(object.spec) && !has(object.spec.restoreFrom) &&
          oldObject.?status.?restore.?standby.?state.orValue('Promoted') != 'Promoted') ||
          (oldObject != null && (has(oldObject.spec.restoreFrom) || (has(oldObject.status) && has(oldObject.status.restore))) &&
          has(object.spec) && has(object.spec.bootstrapServices) &&
          object.spec.bootstrapServices.exists(entry, has(entry.clientsStoppedFor) &&
          !(has(oldObject.spec.bootstrapServices) && entry in oldObject.spec.bootstrapServices))) ||
          ['requested-by', 'approve', 'break-glass', 'approved-by', 'glass-broken-by'].exists(name,
          (has(object.metadata.annotations) ? object.metadata.annotations[?'sluice.dev/' + name].orValue('') : '') !=
          (oldObject != null && has(oldObject.metadata.annotations) ?
          oldObject.metadata.annotations[?'sluice.dev/' + name].orValue('') : ''))
    matchPolicy: Equivalent
    {{- include "sluice.namespaceSelector" . | nindent 4 }}
    reinvocationPolicy: Never
    rules:
      - apiGroups: [sluice.dev]
        apiVersions: [v1alpha1]
        operations: [CREATE, UPDATE]
        resources: [messagingclusters]
        scope: Namespaced
    sideEffects: None
    timeoutSeconds: 10
  # Records who restores a topic. No other write of a Topic waits for it.
  - name: guard-topics.sluice.dev
    admissionReviewVersions: [v1]
    clientConfig:
      service:
        name: {{ include "sluice.fullname" . }}-webhook
        namespace: {{ .Release.Namespace }}
        path: /guard-topics
        port: 443
    failurePolicy: Fail
    matchConditions:
      - name: restores-a-topic
        expression: >-
          ['restore', 'restored-by'].exists(name,
          (has(object.metadata.annotations) ? object.metadata.annotations[?'sluice.dev/' + name].orValue('') : '') !=
          (oldObject != null && has(oldObject.metadata.annotations) ?
          oldObject.metadata.annotations[?'sluice.dev/' + name].orValue('') : ''))
    matchPolicy: Equivalent
    {{- include "sluice.namespaceSelector" . | nindent 4 }}
    reinvocationPolicy: Never
    rules:
      - apiGroups: [sluice.dev]
        apiVersions: [v1alpha1]
        operations: [CREATE, UPDATE]
        resources: [topics]
        scope: Namespaced
    sideEffects: None
    timeoutSeconds: {{ .Values.webhook.timeoutSeconds }}
  # Checks and records who holds topics, and who releases them.
  - name: guard-retentionholds.sluice.dev
    admissionReviewVersions: [v1]
    clientConfig:
      service:
        name: {{ include "sluice.fullname" . }}-webhook
        namespace: {{ .Release.Namespace }}
        path: /guard-retentionholds
        port: 443
    failurePolicy: Fail
    matchConditions:
      - name: holds-or-changes-what-is-guarded
        expression: >-
          oldObject == null || ['requested-by', 'release', 'released-by'].exists(name,
          (has(object.metadata.annotations) ? object.metadata.annotations[?'sluice.dev/' + name].orValue('') : '') !=
          (has(oldObject.metadata.annotations) ? oldObject.metadata.annotations[?'sluice.dev/' + name].orValue('') : ''))
    matchPolicy: Equivalent
    {{- include "sluice.namespaceSelector" . | nindent 4 }}
    reinvocationPolicy: Never
    rules:
      - apiGroups: [sluice.dev]
        apiVersions: [v1alpha1]
        operations: [CREATE, UPDATE]
        resources: [retentionholds]
        scope: Namespaced
    sideEffects: None
    # Above what the operator gives the API server to say what somebody may do.
    timeoutSeconds: 10
  # Records who rotates or revokes a User's credentials, and checks the rights to restart its clients and to read its password.
  - name: guard-users.sluice.dev
    admissionReviewVersions: [v1]
    clientConfig:
      service:
        name: {{ include "sluice.fullname" . }}-webhook
        namespace: {{ .Release.Namespace }}
        path: /guard-users
        port: 443
    failurePolicy: Fail
    matchConditions:
      - name: changes-what-is-guarded
        expression: >-
          (has(object.spec) && (has(object.spec.restartOnRotation) || has(object.spec.passwordSecretRef)) &&
          (oldObject == null || object.spec != oldObject.spec)) ||
          ['rotate', 'revoke', 'rotated-by', 'revoked-by', 'not-restarted'].exists(name,
          (has(object.metadata.annotations) ? object.metadata.annotations[?'sluice.dev/' + name].orValue('') : '') !=
          (oldObject != null && has(oldObject.metadata.annotations) ?
          oldObject.metadata.annotations[?'sluice.dev/' + name].orValue('') : ''))
    matchPolicy: Equivalent
    {{- include "sluice.namespaceSelector" . | nindent 4 }}
    reinvocationPolicy: Never
    rules:
      - apiGroups: [sluice.dev]
        apiVersions: [v1alpha1]
        operations: [CREATE, UPDATE]
        resources: [users]
        scope: Namespaced
    sideEffects: None
    # Above what the operator gives the API server to say what somebody may do.
    timeoutSeconds: 10
  # Records who rotates a cluster's certificates or CAs. Checks and records who restarts a node, drains a broker
  # or deletes stray folders. Checks the options of a rebalance. A plain token needs no operator.
  - name: guard-messagingclusters.sluice.dev
    admissionReviewVersions: [v1]
    clientConfig:
      service:
        name: {{ include "sluice.fullname" . }}-webhook
        namespace: {{ .Release.Namespace }}
        path: /guard-messagingclusters
        port: 443
    failurePolicy: Fail
    matchConditions:
      - name: changes-what-is-guarded
        expression: >-
          (has(object.metadata.annotations) &&
          object.metadata.annotations[?'sluice.dev/rebalance'].orValue('').matches('(?i)[a-z]{2}[ ]*=|--[a-z]|by:|exclude:') &&
          object.metadata.annotations['sluice.dev/rebalance'] != (oldObject != null && has(oldObject.metadata.annotations) ?
          oldObject.metadata.annotations[?'sluice.dev/rebalance'].orValue('') : '')) ||
          ['certificates', 'ca', 'clients-ca', 'quorum-ca',
          'certificates-by', 'ca-by', 'clients-ca-by', 'quorum-ca-by'].exists(name,
          (has(object.metadata.annotations) ? object.metadata.annotations[?'sluice.dev/rotate-' + name].orValue('') : '') !=
          (oldObject != null && has(oldObject.metadata.annotations) ?
          oldObject.metadata.annotations[?'sluice.dev/rotate-' + name].orValue('') : '')) ||
          ['restart', 'restart-by', 'drain', 'drain-by', 'delete-stray', 'delete-stray-by'].exists(name,
          (has(object.metadata.annotations) ? object.metadata.annotations[?'sluice.dev/' + name].orValue('') : '') !=
          (oldObject != null && has(oldObject.metadata.annotations) ?
          oldObject.metadata.annotations[?'sluice.dev/' + name].orValue('') : ''))
    matchPolicy: Equivalent
    {{- include "sluice.namespaceSelector" . | nindent 4 }}
    reinvocationPolicy: Never
    rules:
      - apiGroups: [sluice.dev]
        apiVersions: [v1alpha1]
        operations: [CREATE, UPDATE]
        resources: [messagingclusters]
        scope: Namespaced
    sideEffects: None
    timeoutSeconds: {{ .Values.webhook.timeoutSeconds }}
  # Checks and records who asks for an erasure, and who approves it.
  - name: guard-erasures.sluice.dev
    admissionReviewVersions: [v1]
    clientConfig:
      service:
        name: {{ include "sluice.fullname" . }}-webhook
        namespace: {{ .Release.Namespace }}
        path: /guard-erasures
        port: 443
    failurePolicy: Fail
    matchConditions:
      - name: asks-or-changes-what-is-guarded
        expression: >-
          oldObject == null || ['requested-by', 'approve', 'break-glass', 'approved-by', 'glass-broken-by'].exists(name,
          (has(object.metadata.annotations) ? object.metadata.annotations[?'sluice.dev/' + name].orValue('') : '') !=
          (has(oldObject.metadata.annotations) ? oldObject.metadata.annotations[?'sluice.dev/' + name].orValue('') : ''))
    matchPolicy: Equivalent
    {{- include "sluice.namespaceSelector" . | nindent 4 }}
    reinvocationPolicy: Never
    rules:
      - apiGroups: [sluice.dev]
        apiVersions: [v1alpha1]
        operations: [CREATE, UPDATE]
        resources: [erasures]
        scope: Namespaced
    sideEffects: None
    # Above what the operator gives the API server to say what somebody may do.
    timeoutSeconds: 10
  # Records who rotates an Archive's root key, replaces its other keys, or cancels a switchover.
  - name: guard-archives.sluice.dev
    admissionReviewVersions: [v1]
    clientConfig:
      service:
        name: {{ include "sluice.fullname" . }}-webhook
        namespace: {{ .Release.Namespace }}
        path: /guard-archives
        port: 443
    failurePolicy: Fail
    matchConditions:
      - name: changes-what-is-guarded
        expression: >-
          ['rotate', 'rotated-by', 'replace-keys', 'keys-replaced-by', 'cancel-switchover', 'switchover-cancelled-by'].exists(name,
          (has(object.metadata.annotations) ? object.metadata.annotations[?'sluice.dev/' + name].orValue('') : '') !=
          (oldObject != null && has(oldObject.metadata.annotations) ?
          oldObject.metadata.annotations[?'sluice.dev/' + name].orValue('') : ''))
    matchPolicy: Equivalent
    {{- include "sluice.namespaceSelector" . | nindent 4 }}
    reinvocationPolicy: Never
    rules:
      - apiGroups: [sluice.dev]
        apiVersions: [v1alpha1]
        operations: [CREATE, UPDATE]
        resources: [archives]
        scope: Namespaced
    sideEffects: None
    timeoutSeconds: {{ .Values.webhook.timeoutSeconds }}
  # Records who consents to a shorter retention.
  - name: note-consents.sluice.dev
    admissionReviewVersions: [v1]
    clientConfig:
      service:
        name: {{ include "sluice.fullname" . }}-webhook
        namespace: {{ .Release.Namespace }}
        path: /note-consents
        port: 443
    failurePolicy: Ignore
    matchConditions:
      - name: may-change-a-consent
        expression: >-
          (has(object.spec) && (oldObject == null || !has(oldObject.spec) || object.spec != oldObject.spec) &&
          ((has(object.spec.allowShorterRetention) && size(object.spec.allowShorterRetention) > 0) ||
          (has(object.spec.retention) && has(object.spec.retention.classes)) ||
          (has(object.metadata.annotations) && 'sluice.dev/consented-by' in object.metadata.annotations))) ||
          (has(object.metadata.annotations) ? object.metadata.annotations[?'sluice.dev/consented-by'].orValue('') : '') !=
          (oldObject != null && has(oldObject.metadata.annotations) ?
          oldObject.metadata.annotations[?'sluice.dev/consented-by'].orValue('') : '')
    matchPolicy: Equivalent
    {{- include "sluice.namespaceSelector" . | nindent 4 }}
    reinvocationPolicy: Never
    rules:
      - apiGroups: [sluice.dev]
        apiVersions: [v1alpha1]
        operations: [CREATE, UPDATE]
        resources: [messagingclusters, topics]
        scope: Namespaced
    sideEffects: None
    timeoutSeconds: {{ .Values.webhook.timeoutSeconds }}
  # Asked only about values that the schema would refuse for their type. It adds quotes to Kafka's settings, and says what to set otherwise.
  - name: explain-types.sluice.dev
    admissionReviewVersions: [v1]
    clientConfig:
      service:
        name: {{ include "sluice.fullname" . }}-webhook
        namespace: {{ .Release.Namespace }}
        path: /explain-types
        port: 443
    failurePolicy: Ignore
    matchConditions:
      - name: has-a-mistyped-value
        expression: >-
          has(object.spec) && (['config', 'allowShorterRetention'].exists(field, field in object.spec &&
          object.spec[field].exists(key, type(object.spec[field][key]) == bool || type(object.spec[field][key]) == double ||
          type(object.spec[field][key]) == list)) ||
          (has(object.spec.listeners) && object.spec.listeners.exists(listener,
          (has(listener.type) && !(listener.type in ['ClusterIP', 'NodePort', 'LoadBalancer', 'TLSRoute'])) ||
          (has(listener.authentication) &&
          !(listener.authentication in ['TLS', 'SCRAM-SHA-512', 'ServiceAccount', 'OIDC', 'None'])))) ||
          (has(object.spec.startPosition) && has(object.spec.startPosition.time) &&
          !object.spec.startPosition.time.matches('([Zz]|[+-][0-9]{2}:[0-9]{2})$')))
    matchPolicy: Equivalent
    {{- include "sluice.namespaceSelector" . | nindent 4 }}
    reinvocationPolicy: Never
    rules:
      - apiGroups: [sluice.dev]
        apiVersions: [v1alpha1]
        operations: [CREATE, UPDATE]
        resources: [messagingclusters, topics, consumergroups]
        scope: Namespaced
    sideEffects: None
    timeoutSeconds: {{ .Values.webhook.timeoutSeconds }}
