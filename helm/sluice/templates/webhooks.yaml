# The chart creates no certificate for these webhooks. The operator creates and renews it, stores it in the Secret
# {{ include "sluice.fullname" . }}-webhook, and writes its CA into these objects. While no operator responds, the API
# server accepts most objects unchecked, and their conditions report problems later. Requests that must be checked or
# recorded, such as approvals, are rejected during that time.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata:
  name: {{ include "sluice.clusterName" . }}
  labels:
    {{- include "sluice.labels" . | nindent 4 }}
    {{- include "sluice.commonLabels" (dict "root" $) }}
  {{- include "sluice.annotations" (dict "root" $) }}
webhooks:
  {{- range list "messagingclusters" "topics" "consumergroups" "replayjobs" "users" "deletedtopics" "retentionholds" "erasures" "archives" }}
  - name: validate-{{ . }}.sluice.dev
    admissionReviewVersions: [v1]
    clientConfig:
      service:
        name: {{ include "sluice.fullname" $ }}-webhook
        namespace: {{ include "sluice.namespace" $ }}
        path: /validate-{{ . }}
        port: 443
    failurePolicy: Ignore
    # Only changes to the spec are validated, so that a change to finalizers or labels doesn't wait for the operator.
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
  # Records who deletes a Topic whose deletion Sluice has to act on, and warns if a deleted cluster is still in use. It
  # never rejects a request.
  - name: note-deletions.sluice.dev
    admissionReviewVersions: [v1]
    clientConfig:
      service:
        name: {{ include "sluice.fullname" . }}-webhook
        namespace: {{ include "sluice.namespace" . }}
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
    {{- include "sluice.commonLabels" (dict "root" $) }}
  {{- include "sluice.annotations" (dict "root" $) }}
webhooks:
  # Checks and records who approves a replay or skips its approvals (break-glass). These requests are rejected while no
  # operator responds, because an annotation doesn't show who wrote it. This webhook must come first, or it would
  # mistake the annotations that the next webhook adds for the user's.
  - name: guard-replayjobs.sluice.dev
    admissionReviewVersions: [v1]
    clientConfig:
      service:
        name: {{ include "sluice.fullname" . }}-webhook
        namespace: {{ include "sluice.namespace" . }}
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
    # This is longer than the operator's own timeout for checking the user's permissions with the API server.
    timeoutSeconds: 10
  # Records who creates a replay, and who controls it, for example by suspending it, cancelling it or changing its pace.
  - name: mutate-replayjobs.sluice.dev
    admissionReviewVersions: [v1]
    clientConfig:
      service:
        name: {{ include "sluice.fullname" . }}-webhook
        namespace: {{ include "sluice.namespace" . }}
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
  # Records who requests or approves a restore, a promotion or the opening of a standby. It also checks a new
  # clientsStoppedFor value, because only the operator can reject that on a standby. An unconfirmed change of a
  # listener calls it too, only so that the change is rejected while the validating webhook can't check it. Other
  # changes to a MessagingCluster don't call this webhook.
  - name: guard-restores.sluice.dev
    admissionReviewVersions: [v1]
    clientConfig:
      service:
        name: {{ include "sluice.fullname" . }}-webhook
        namespace: {{ include "sluice.namespace" . }}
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
          (oldObject != null && has(oldObject.spec.listeners) && has(object.spec) && has(object.spec.listeners) &&
          oldObject.spec.listeners.exists(before,
          !(has(object.spec.allowListenerOutage) && before.name in object.spec.allowListenerOutage) &&
          !object.spec.listeners.exists(after,
          ['name', 'port', 'type', 'authentication', 'tls', 'oidc', 'advertisedHost', 'nodePorts', 'tlsRoute'].all(key,
          key in before ? (key in after && before[key] == after[key]) : !(key in after))))) ||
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
  # Records who restores a topic. Other changes to a Topic don't call this webhook.
  - name: guard-topics.sluice.dev
    admissionReviewVersions: [v1]
    clientConfig:
      service:
        name: {{ include "sluice.fullname" . }}-webhook
        namespace: {{ include "sluice.namespace" . }}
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
        namespace: {{ include "sluice.namespace" . }}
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
    # This is longer than the operator's own timeout for checking the user's permissions with the API server.
    timeoutSeconds: 10
  # Records who rotates or revokes a User's credentials. It also checks that the requester has permission to restart the
  # User's clients and to read its password.
  - name: guard-users.sluice.dev
    admissionReviewVersions: [v1]
    clientConfig:
      service:
        name: {{ include "sluice.fullname" . }}-webhook
        namespace: {{ include "sluice.namespace" . }}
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
    # This is longer than the operator's own timeout for checking the user's permissions with the API server.
    timeoutSeconds: 10
  # Records who rotates a cluster's certificates or CAs. Checks and records who restarts a node, drains a broker or
  # deletes stray folders. Checks the options of a rebalance. A rebalance without options doesn't call this webhook.
  - name: guard-messagingclusters.sluice.dev
    admissionReviewVersions: [v1]
    clientConfig:
      service:
        name: {{ include "sluice.fullname" . }}-webhook
        namespace: {{ include "sluice.namespace" . }}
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
  # Checks and records who requests an erasure, and who approves it.
  - name: guard-erasures.sluice.dev
    admissionReviewVersions: [v1]
    clientConfig:
      service:
        name: {{ include "sluice.fullname" . }}-webhook
        namespace: {{ include "sluice.namespace" . }}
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
    # This is longer than the operator's own timeout for checking the user's permissions with the API server.
    timeoutSeconds: 10
  # Records who rotates an Archive's root key, replaces its other keys, or cancels a switchover.
  - name: guard-archives.sluice.dev
    admissionReviewVersions: [v1]
    clientConfig:
      service:
        name: {{ include "sluice.fullname" . }}-webhook
        namespace: {{ include "sluice.namespace" . }}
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
  # Records who confirms a shorter retention.
  - name: note-consents.sluice.dev
    admissionReviewVersions: [v1]
    clientConfig:
      service:
        name: {{ include "sluice.fullname" . }}-webhook
        namespace: {{ include "sluice.namespace" . }}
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
  # This webhook is called only for values that have the wrong type for the CRD's schema. It converts the values of
  # Kafka settings to strings. For other fields, it explains what to set.
  - name: explain-types.sluice.dev
    admissionReviewVersions: [v1]
    clientConfig:
      service:
        name: {{ include "sluice.fullname" . }}-webhook
        namespace: {{ include "sluice.namespace" . }}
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
