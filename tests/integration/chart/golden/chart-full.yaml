apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: chart-sluice
  labels:
    app.kubernetes.io/name: sluice
    app.kubernetes.io/instance: sluice
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: 0.7.0
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: sluice-0.7.0
rules:
- apiGroups:
  - admissionregistration.k8s.io
  resources:
  - validatingwebhookconfigurations
  - mutatingwebhookconfigurations
  resourceNames:
  - chart-sluice
  verbs:
  - get
  - patch
- apiGroups:
  - admissionregistration.k8s.io
  resources:
  - validatingadmissionpolicies
  resourceNames:
  - chart-sluice-held
  verbs:
  - create
  - delete
  - get
  - patch
- apiGroups:
  - authorization.k8s.io
  resources:
  - subjectaccessreviews
  verbs:
  - create
- apiGroups:
  - storage.k8s.io
  resources:
  - storageclasses
  verbs:
  - list
- apiGroups:
  - kafka.strimzi.io
  resources:
  - kafkatopics
  verbs:
  - list
- apiGroups:
  - kafka.strimzi.io
  resources:
  - kafkas
  verbs:
  - get
- apiGroups:
  - ''
  resources:
  - namespaces
  resourceNames:
  - chart-a
  - chart-b
  verbs:
  - get
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: sluice-view
  labels:
    app.kubernetes.io/name: sluice
    app.kubernetes.io/instance: sluice
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: 0.7.0
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: sluice-0.7.0
    rbac.authorization.k8s.io/aggregate-to-view: 'true'
rules:
- apiGroups:
  - sluice.dev
  resources:
  - messagingclusters
  - topics
  - consumergroups
  - replayjobs
  - users
  - retentionholds
  - erasures
  - archives
  verbs:
  - get
  - list
  - watch
- apiGroups:
  - sluice.dev
  resources:
  - deletedtopics
  verbs:
  - get
  - list
  - watch
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: sluice-edit
  labels:
    app.kubernetes.io/name: sluice
    app.kubernetes.io/instance: sluice
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: 0.7.0
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: sluice-0.7.0
    rbac.authorization.k8s.io/aggregate-to-edit: 'true'
    rbac.authorization.k8s.io/aggregate-to-admin: 'true'
rules:
- apiGroups:
  - sluice.dev
  resources:
  - messagingclusters
  - topics
  - consumergroups
  - replayjobs
  - users
  - erasures
  - archives
  verbs:
  - get
  - list
  - watch
  - create
  - update
  - patch
  - delete
  - deletecollection
- apiGroups:
  - sluice.dev
  resources:
  - deletedtopics
  verbs:
  - get
  - list
  - watch
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: sluice-replay-approver
  labels:
    app.kubernetes.io/name: sluice
    app.kubernetes.io/instance: sluice
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: 0.7.0
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: sluice-0.7.0
rules:
- apiGroups:
  - sluice.dev
  resources:
  - replayjobs
  - erasures
  verbs:
  - get
  - list
  - watch
  - patch
  - approve
- apiGroups:
  - sluice.dev
  resources:
  - messagingclusters
  verbs:
  - approve
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: sluice-replay-break-glass
  labels:
    app.kubernetes.io/name: sluice
    app.kubernetes.io/instance: sluice
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: 0.7.0
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: sluice-0.7.0
rules:
- apiGroups:
  - sluice.dev
  resources:
  - replayjobs
  - erasures
  verbs:
  - get
  - list
  - watch
  - patch
  - break-glass
- apiGroups:
  - sluice.dev
  resources:
  - messagingclusters
  verbs:
  - break-glass
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: sluice-retention-hold
  labels:
    app.kubernetes.io/name: sluice
    app.kubernetes.io/instance: sluice
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: 0.7.0
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: sluice-0.7.0
rules:
- apiGroups:
  - sluice.dev
  resources:
  - retentionholds
  verbs:
  - get
  - list
  - watch
  - create
  - hold
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: sluice-retention-release
  labels:
    app.kubernetes.io/name: sluice
    app.kubernetes.io/instance: sluice
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: 0.7.0
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: sluice-0.7.0
rules:
- apiGroups:
  - sluice.dev
  resources:
  - retentionholds
  verbs:
  - get
  - list
  - watch
  - patch
  - delete
  - release
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: chart-sluice-uninstall
  labels:
    app.kubernetes.io/name: sluice
    app.kubernetes.io/instance: sluice
    app.kubernetes.io/component: uninstall
    app.kubernetes.io/managed-by: Helm
  annotations:
    helm.sh/hook: post-delete
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded,hook-failed
    helm.sh/hook-weight: '-2'
rules:
- apiGroups:
  - sluice.dev
  resources:
  - messagingclusters
  - topics
  - consumergroups
  - replayjobs
  - users
  - retentionholds
  - erasures
  - archives
  verbs:
  - get
  - list
  - patch
- apiGroups:
  - sluice.dev
  resources:
  - deletedtopics
  verbs:
  - get
  - list
  - patch
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: chart-sluice
  labels:
    app.kubernetes.io/name: sluice
    app.kubernetes.io/instance: sluice
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: 0.7.0
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: sluice-0.7.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: chart-sluice
subjects:
- kind: ServiceAccount
  name: sluice
  namespace: chart
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: chart-sluice-uninstall
  labels:
    app.kubernetes.io/name: sluice
    app.kubernetes.io/instance: sluice
    app.kubernetes.io/component: uninstall
    app.kubernetes.io/managed-by: Helm
  annotations:
    helm.sh/hook: post-delete
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded,hook-failed
    helm.sh/hook-weight: '-1'
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: chart-sluice-uninstall
subjects:
- kind: ServiceAccount
  name: sluice-uninstall
  namespace: chart
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: sluice
  namespace: chart
  labels:
    app.kubernetes.io/name: sluice
    app.kubernetes.io/instance: sluice
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: 0.7.0
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: sluice-0.7.0
spec:
  replicas: 2
  selector:
    matchLabels:
      app.kubernetes.io/name: sluice
      app.kubernetes.io/instance: sluice
      app.kubernetes.io/component: operator
  strategy:
    type: RollingUpdate
    rollingUpdate:
      maxUnavailable: 0
      maxSurge: 1
  template:
    metadata:
      labels:
        team: kafka
        app.kubernetes.io/name: sluice
        app.kubernetes.io/instance: sluice
        app.kubernetes.io/component: operator
      annotations:
        kubectl.kubernetes.io/default-container: operator
        a: b
    spec:
      serviceAccountName: sluice
      imagePullSecrets:
      - name: pull
      priorityClassName: high
      nodeSelector:
        disk: ssd
      affinity:
        nodeAffinity: {}
      tolerations:
      - key: infra
        operator: Exists
      securityContext:
        runAsNonRoot: true
        seccompProfile:
          type: RuntimeDefault
      terminationGracePeriodSeconds: 30
      containers:
      - name: operator
        image: registry.example/sluice:1.2.3
        imagePullPolicy: Always
        command:
        - sluice
        - operator
        env:
        - name: SLUICE_NAMESPACE
          valueFrom:
            fieldRef:
              fieldPath: metadata.namespace
        - name: SLUICE_POD_NAME
          valueFrom:
            fieldRef:
              fieldPath: metadata.name
        - name: SLUICE_WATCH_NAMESPACES
          value: chart-a,chart-b
        - name: SLUICE_LEASE
          value: sluice-operator
        - name: SLUICE_SERVICE
          value: sluice-webhook
        - name: SLUICE_WEBHOOK_SECRET
          value: sluice-webhook
        - name: SLUICE_WEBHOOK_CONFIGURATION
          value: chart-sluice
        - name: SLUICE_OPERATOR_IMAGE
          value: registry.example/sluice:1.2.3
        - name: SLUICE_BROKER_IMAGE
          value: registry.example/kafka:v1-{version}
        - name: SLUICE_IMAGE_PULL_SECRETS
          value: pull
        - name: SLUICE_CLUSTER_DOMAIN
          value: cluster.local
        - name: SLUICE_REPLAY_CREDENTIALS_SECONDS
          value: '3600'
        - name: SLUICE_REPLAY_APPROVING_SERVICE_ACCOUNTS
          value: ''
        - name: SLUICE_CLOUD_IDENTITY_NAMESPACES
          value: ''
        - name: SLUICE_METRICS_PORT
          value: '8080'
        - name: SLUICE_WEBHOOK_PORT
          value: '8443'
        - name: SLUICE_LOG_LEVEL
          value: DEBUG
        - name: SLUICE_METRICS_PEERS
          value: '[{"podSelector":{}}]'
        ports:
        - name: metrics
          containerPort: 8080
        - name: webhook
          containerPort: 8443
        startupProbe:
          httpGet:
            path: /healthz
            port: metrics
          periodSeconds: 2
          failureThreshold: 30
        livenessProbe:
          httpGet:
            path: /healthz
            port: metrics
          periodSeconds: 10
          timeoutSeconds: 5
          failureThreshold: 6
        readinessProbe:
          httpGet:
            path: /readyz
            port: metrics
          periodSeconds: 5
          timeoutSeconds: 5
        resources:
          limits:
            memory: 512Mi
          requests:
            cpu: 50m
            memory: 128Mi
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities:
            drop:
            - ALL
        volumeMounts:
        - name: tmp
          mountPath: /tmp
      volumes:
      - name: tmp
        emptyDir:
          sizeLimit: 64Mi
      topologySpreadConstraints:
      - maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: ScheduleAnyway
        labelSelector:
          matchLabels:
            app.kubernetes.io/name: sluice
            app.kubernetes.io/instance: sluice
            app.kubernetes.io/component: operator
      - maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: ScheduleAnyway
        labelSelector:
          matchLabels:
            app.kubernetes.io/name: sluice
            app.kubernetes.io/instance: sluice
            app.kubernetes.io/component: operator
---
apiVersion: batch/v1
kind: Job
metadata:
  name: sluice-uninstall
  namespace: chart
  labels:
    app.kubernetes.io/name: sluice
    app.kubernetes.io/instance: sluice
    app.kubernetes.io/component: uninstall
    app.kubernetes.io/managed-by: Helm
  annotations:
    helm.sh/hook: post-delete
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded,hook-failed
    helm.sh/hook-weight: '0'
spec:
  completionMode: Indexed
  completions: 1
  parallelism: 1
  backoffLimit: 3
  activeDeadlineSeconds: 180
  template:
    metadata:
      labels:
        app.kubernetes.io/component: uninstall
        app.kubernetes.io/instance: sluice
        app.kubernetes.io/managed-by: Helm
        app.kubernetes.io/name: sluice
        team: kafka
      annotations:
        a: b
    spec:
      restartPolicy: OnFailure
      terminationGracePeriodSeconds: 5
      serviceAccountName: sluice-uninstall
      imagePullSecrets:
      - name: pull
      priorityClassName: high
      nodeSelector:
        disk: ssd
      affinity:
        nodeAffinity: {}
      tolerations:
      - key: infra
        operator: Exists
      securityContext:
        runAsNonRoot: true
        seccompProfile:
          type: RuntimeDefault
      containers:
      - name: let-go
        image: registry.example/sluice:1.2.3
        imagePullPolicy: Always
        command:
        - python3
        - -m
        - sluice.kube.remove_finalizers
        env:
        - name: SLUICE_WATCH_NAMESPACES
          value: chart-a,chart-b
        - name: SLUICE_JOB
          value: chart/sluice-uninstall
        resources:
          limits:
            memory: 512Mi
          requests:
            cpu: 50m
            memory: 128Mi
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities:
            drop:
            - ALL
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingWebhookConfiguration
metadata:
  name: chart-sluice
  labels:
    app.kubernetes.io/name: sluice
    app.kubernetes.io/instance: sluice
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: 0.7.0
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: sluice-0.7.0
webhooks:
- name: guard-replayjobs.sluice.dev
  admissionReviewVersions:
  - v1
  clientConfig:
    service:
      name: sluice-webhook
      namespace: chart
      path: /guard-replayjobs
      port: 443
  failurePolicy: Fail
  matchConditions:
  - name: changes-what-is-guarded
    expression: '[''requested-by'', ''approve'', ''break-glass'', ''approved-by'', ''glass-broken-by'', ''steered-by''].exists(name,
      (has(object.metadata.annotations) ? object.metadata.annotations[?''sluice.dev/'' + name].orValue('''') : '''') != (oldObject
      != null && has(oldObject.metadata.annotations) ? oldObject.metadata.annotations[?''sluice.dev/'' + name].orValue('''')
      : ''''))'
  matchPolicy: Equivalent
  namespaceSelector:
    matchExpressions:
    - key: kubernetes.io/metadata.name
      operator: In
      values:
      - chart-a
      - chart-b
  reinvocationPolicy: Never
  rules:
  - apiGroups:
    - sluice.dev
    apiVersions:
    - v1alpha1
    operations:
    - CREATE
    - UPDATE
    resources:
    - replayjobs
    scope: Namespaced
  sideEffects: None
  timeoutSeconds: 10
- name: mutate-replayjobs.sluice.dev
  admissionReviewVersions:
  - v1
  clientConfig:
    service:
      name: sluice-webhook
      namespace: chart
      path: /mutate-replayjobs
      port: 443
  failurePolicy: Ignore
  matchPolicy: Equivalent
  namespaceSelector:
    matchExpressions:
    - key: kubernetes.io/metadata.name
      operator: In
      values:
      - chart-a
      - chart-b
  reinvocationPolicy: Never
  rules:
  - apiGroups:
    - sluice.dev
    apiVersions:
    - v1alpha1
    operations:
    - CREATE
    - UPDATE
    resources:
    - replayjobs
    scope: Namespaced
  sideEffects: None
  timeoutSeconds: 5
- name: guard-restores.sluice.dev
  admissionReviewVersions:
  - v1
  clientConfig:
    service:
      name: sluice-webhook
      namespace: chart
      path: /guard-restores
      port: 443
  failurePolicy: Fail
  matchConditions:
  - name: changes-what-is-guarded
    expression: '(has(object.spec) && has(object.spec.restoreFrom) && (oldObject == null || !has(oldObject.spec.restoreFrom)
      || oldObject.spec.restoreFrom != object.spec.restoreFrom)) || (oldObject != null && has(oldObject.spec.restoreFrom)
      && has(object.spec) && !has(object.spec.restoreFrom) && oldObject.?status.?restore.?standby.?state.orValue(''Promoted'')
      != ''Promoted'') || (oldObject != null && (has(oldObject.spec.restoreFrom) || (has(oldObject.status) && has(oldObject.status.restore)))
      && has(object.spec) && has(object.spec.bootstrapServices) && object.spec.bootstrapServices.exists(entry, has(entry.clientsStoppedFor)
      && !(has(oldObject.spec.bootstrapServices) && entry in oldObject.spec.bootstrapServices))) || (oldObject != null &&
      has(oldObject.spec.listeners) && has(object.spec) && has(object.spec.listeners) && oldObject.spec.listeners.exists(before,
      !(has(object.spec.allowListenerOutage) && before.name in object.spec.allowListenerOutage) && !object.spec.listeners.exists(after,
      [''name'', ''port'', ''type'', ''authentication'', ''tls'', ''oidc'', ''advertisedHost'', ''nodePorts'', ''tlsRoute''].all(key,
      key in before ? (key in after && before[key] == after[key]) : !(key in after))))) || [''requested-by'', ''approve'',
      ''break-glass'', ''approved-by'', ''glass-broken-by''].exists(name, (has(object.metadata.annotations) ? object.metadata.annotations[?''sluice.dev/''
      + name].orValue('''') : '''') != (oldObject != null && has(oldObject.metadata.annotations) ? oldObject.metadata.annotations[?''sluice.dev/''
      + name].orValue('''') : ''''))'
  matchPolicy: Equivalent
  namespaceSelector:
    matchExpressions:
    - key: kubernetes.io/metadata.name
      operator: In
      values:
      - chart-a
      - chart-b
  reinvocationPolicy: Never
  rules:
  - apiGroups:
    - sluice.dev
    apiVersions:
    - v1alpha1
    operations:
    - CREATE
    - UPDATE
    resources:
    - messagingclusters
    scope: Namespaced
  sideEffects: None
  timeoutSeconds: 10
- name: guard-topics.sluice.dev
  admissionReviewVersions:
  - v1
  clientConfig:
    service:
      name: sluice-webhook
      namespace: chart
      path: /guard-topics
      port: 443
  failurePolicy: Fail
  matchConditions:
  - name: restores-a-topic
    expression: '[''restore'', ''restored-by''].exists(name, (has(object.metadata.annotations) ? object.metadata.annotations[?''sluice.dev/''
      + name].orValue('''') : '''') != (oldObject != null && has(oldObject.metadata.annotations) ? oldObject.metadata.annotations[?''sluice.dev/''
      + name].orValue('''') : ''''))'
  matchPolicy: Equivalent
  namespaceSelector:
    matchExpressions:
    - key: kubernetes.io/metadata.name
      operator: In
      values:
      - chart-a
      - chart-b
  reinvocationPolicy: Never
  rules:
  - apiGroups:
    - sluice.dev
    apiVersions:
    - v1alpha1
    operations:
    - CREATE
    - UPDATE
    resources:
    - topics
    scope: Namespaced
  sideEffects: None
  timeoutSeconds: 5
- name: guard-retentionholds.sluice.dev
  admissionReviewVersions:
  - v1
  clientConfig:
    service:
      name: sluice-webhook
      namespace: chart
      path: /guard-retentionholds
      port: 443
  failurePolicy: Fail
  matchConditions:
  - name: holds-or-changes-what-is-guarded
    expression: 'oldObject == null || [''requested-by'', ''release'', ''released-by''].exists(name, (has(object.metadata.annotations)
      ? object.metadata.annotations[?''sluice.dev/'' + name].orValue('''') : '''') != (has(oldObject.metadata.annotations)
      ? oldObject.metadata.annotations[?''sluice.dev/'' + name].orValue('''') : ''''))'
  matchPolicy: Equivalent
  namespaceSelector:
    matchExpressions:
    - key: kubernetes.io/metadata.name
      operator: In
      values:
      - chart-a
      - chart-b
  reinvocationPolicy: Never
  rules:
  - apiGroups:
    - sluice.dev
    apiVersions:
    - v1alpha1
    operations:
    - CREATE
    - UPDATE
    resources:
    - retentionholds
    scope: Namespaced
  sideEffects: None
  timeoutSeconds: 10
- name: guard-users.sluice.dev
  admissionReviewVersions:
  - v1
  clientConfig:
    service:
      name: sluice-webhook
      namespace: chart
      path: /guard-users
      port: 443
  failurePolicy: Fail
  matchConditions:
  - name: changes-what-is-guarded
    expression: '(has(object.spec) && (has(object.spec.restartOnRotation) || has(object.spec.passwordSecretRef)) && (oldObject
      == null || object.spec != oldObject.spec)) || [''rotate'', ''revoke'', ''rotated-by'', ''revoked-by'', ''not-restarted''].exists(name,
      (has(object.metadata.annotations) ? object.metadata.annotations[?''sluice.dev/'' + name].orValue('''') : '''') != (oldObject
      != null && has(oldObject.metadata.annotations) ? oldObject.metadata.annotations[?''sluice.dev/'' + name].orValue('''')
      : ''''))'
  matchPolicy: Equivalent
  namespaceSelector:
    matchExpressions:
    - key: kubernetes.io/metadata.name
      operator: In
      values:
      - chart-a
      - chart-b
  reinvocationPolicy: Never
  rules:
  - apiGroups:
    - sluice.dev
    apiVersions:
    - v1alpha1
    operations:
    - CREATE
    - UPDATE
    resources:
    - users
    scope: Namespaced
  sideEffects: None
  timeoutSeconds: 10
- name: guard-messagingclusters.sluice.dev
  admissionReviewVersions:
  - v1
  clientConfig:
    service:
      name: sluice-webhook
      namespace: chart
      path: /guard-messagingclusters
      port: 443
  failurePolicy: Fail
  matchConditions:
  - name: changes-what-is-guarded
    expression: '(has(object.metadata.annotations) && object.metadata.annotations[?''sluice.dev/rebalance''].orValue('''').matches(''(?i)[a-z]{2}[
      ]*=|--[a-z]|by:|exclude:'') && object.metadata.annotations[''sluice.dev/rebalance''] != (oldObject != null && has(oldObject.metadata.annotations)
      ? oldObject.metadata.annotations[?''sluice.dev/rebalance''].orValue('''') : '''')) || [''certificates'', ''ca'', ''clients-ca'',
      ''quorum-ca'', ''certificates-by'', ''ca-by'', ''clients-ca-by'', ''quorum-ca-by''].exists(name, (has(object.metadata.annotations)
      ? object.metadata.annotations[?''sluice.dev/rotate-'' + name].orValue('''') : '''') != (oldObject != null && has(oldObject.metadata.annotations)
      ? oldObject.metadata.annotations[?''sluice.dev/rotate-'' + name].orValue('''') : '''')) || [''restart'', ''restart-by'',
      ''drain'', ''drain-by'', ''delete-stray'', ''delete-stray-by''].exists(name, (has(object.metadata.annotations) ? object.metadata.annotations[?''sluice.dev/''
      + name].orValue('''') : '''') != (oldObject != null && has(oldObject.metadata.annotations) ? oldObject.metadata.annotations[?''sluice.dev/''
      + name].orValue('''') : ''''))'
  matchPolicy: Equivalent
  namespaceSelector:
    matchExpressions:
    - key: kubernetes.io/metadata.name
      operator: In
      values:
      - chart-a
      - chart-b
  reinvocationPolicy: Never
  rules:
  - apiGroups:
    - sluice.dev
    apiVersions:
    - v1alpha1
    operations:
    - CREATE
    - UPDATE
    resources:
    - messagingclusters
    scope: Namespaced
  sideEffects: None
  timeoutSeconds: 5
- name: guard-erasures.sluice.dev
  admissionReviewVersions:
  - v1
  clientConfig:
    service:
      name: sluice-webhook
      namespace: chart
      path: /guard-erasures
      port: 443
  failurePolicy: Fail
  matchConditions:
  - name: asks-or-changes-what-is-guarded
    expression: 'oldObject == null || [''requested-by'', ''approve'', ''break-glass'', ''approved-by'', ''glass-broken-by''].exists(name,
      (has(object.metadata.annotations) ? object.metadata.annotations[?''sluice.dev/'' + name].orValue('''') : '''') != (has(oldObject.metadata.annotations)
      ? oldObject.metadata.annotations[?''sluice.dev/'' + name].orValue('''') : ''''))'
  matchPolicy: Equivalent
  namespaceSelector:
    matchExpressions:
    - key: kubernetes.io/metadata.name
      operator: In
      values:
      - chart-a
      - chart-b
  reinvocationPolicy: Never
  rules:
  - apiGroups:
    - sluice.dev
    apiVersions:
    - v1alpha1
    operations:
    - CREATE
    - UPDATE
    resources:
    - erasures
    scope: Namespaced
  sideEffects: None
  timeoutSeconds: 10
- name: guard-archives.sluice.dev
  admissionReviewVersions:
  - v1
  clientConfig:
    service:
      name: sluice-webhook
      namespace: chart
      path: /guard-archives
      port: 443
  failurePolicy: Fail
  matchConditions:
  - name: changes-what-is-guarded
    expression: '[''rotate'', ''rotated-by'', ''replace-keys'', ''keys-replaced-by'', ''cancel-switchover'', ''switchover-cancelled-by''].exists(name,
      (has(object.metadata.annotations) ? object.metadata.annotations[?''sluice.dev/'' + name].orValue('''') : '''') != (oldObject
      != null && has(oldObject.metadata.annotations) ? oldObject.metadata.annotations[?''sluice.dev/'' + name].orValue('''')
      : ''''))'
  matchPolicy: Equivalent
  namespaceSelector:
    matchExpressions:
    - key: kubernetes.io/metadata.name
      operator: In
      values:
      - chart-a
      - chart-b
  reinvocationPolicy: Never
  rules:
  - apiGroups:
    - sluice.dev
    apiVersions:
    - v1alpha1
    operations:
    - CREATE
    - UPDATE
    resources:
    - archives
    scope: Namespaced
  sideEffects: None
  timeoutSeconds: 5
- name: note-consents.sluice.dev
  admissionReviewVersions:
  - v1
  clientConfig:
    service:
      name: sluice-webhook
      namespace: chart
      path: /note-consents
      port: 443
  failurePolicy: Ignore
  matchConditions:
  - name: may-change-a-consent
    expression: '(has(object.spec) && (oldObject == null || !has(oldObject.spec) || object.spec != oldObject.spec) && ((has(object.spec.allowShorterRetention)
      && size(object.spec.allowShorterRetention) > 0) || (has(object.spec.retention) && has(object.spec.retention.classes))
      || (has(object.metadata.annotations) && ''sluice.dev/consented-by'' in object.metadata.annotations))) || (has(object.metadata.annotations)
      ? object.metadata.annotations[?''sluice.dev/consented-by''].orValue('''') : '''') != (oldObject != null && has(oldObject.metadata.annotations)
      ? oldObject.metadata.annotations[?''sluice.dev/consented-by''].orValue('''') : '''')'
  matchPolicy: Equivalent
  namespaceSelector:
    matchExpressions:
    - key: kubernetes.io/metadata.name
      operator: In
      values:
      - chart-a
      - chart-b
  reinvocationPolicy: Never
  rules:
  - apiGroups:
    - sluice.dev
    apiVersions:
    - v1alpha1
    operations:
    - CREATE
    - UPDATE
    resources:
    - messagingclusters
    - topics
    scope: Namespaced
  sideEffects: None
  timeoutSeconds: 5
- name: explain-types.sluice.dev
  admissionReviewVersions:
  - v1
  clientConfig:
    service:
      name: sluice-webhook
      namespace: chart
      path: /explain-types
      port: 443
  failurePolicy: Ignore
  matchConditions:
  - name: has-a-mistyped-value
    expression: has(object.spec) && (['config', 'allowShorterRetention'].exists(field, field in object.spec && object.spec[field].exists(key,
      type(object.spec[field][key]) == bool || type(object.spec[field][key]) == double || type(object.spec[field][key]) ==
      list)) || (has(object.spec.listeners) && object.spec.listeners.exists(listener, (has(listener.type) && !(listener.type
      in ['ClusterIP', 'NodePort', 'LoadBalancer', 'TLSRoute'])) || (has(listener.authentication) && !(listener.authentication
      in ['TLS', 'SCRAM-SHA-512', 'ServiceAccount', 'OIDC', 'None'])))) || (has(object.spec.startPosition) && has(object.spec.startPosition.time)
      && !object.spec.startPosition.time.matches('([Zz]|[+-][0-9]{2}:[0-9]{2})$')))
  matchPolicy: Equivalent
  namespaceSelector:
    matchExpressions:
    - key: kubernetes.io/metadata.name
      operator: In
      values:
      - chart-a
      - chart-b
  reinvocationPolicy: Never
  rules:
  - apiGroups:
    - sluice.dev
    apiVersions:
    - v1alpha1
    operations:
    - CREATE
    - UPDATE
    resources:
    - messagingclusters
    - topics
    - consumergroups
    scope: Namespaced
  sideEffects: None
  timeoutSeconds: 5
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: sluice
  namespace: chart
  labels:
    app.kubernetes.io/name: sluice
    app.kubernetes.io/instance: sluice
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: 0.7.0
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: sluice-0.7.0
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: sluice
      app.kubernetes.io/instance: sluice
      app.kubernetes.io/component: operator
  policyTypes:
  - Ingress
  ingress:
  - ports:
    - port: 8443
  - ports:
    - port: 8080
    from:
    - podSelector: {}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: sluice
  namespace: chart
  labels:
    app.kubernetes.io/name: sluice
    app.kubernetes.io/instance: sluice
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: 0.7.0
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: sluice-0.7.0
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: sluice
      app.kubernetes.io/instance: sluice
      app.kubernetes.io/component: operator
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: sluice-kafka
  namespace: chart
  labels:
    app.kubernetes.io/name: sluice
    app.kubernetes.io/instance: sluice
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: 0.7.0
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: sluice-0.7.0
    team: kafka
spec:
  namespaceSelector:
    matchNames:
    - chart-a
    - chart-b
  selector:
    matchLabels:
      app.kubernetes.io/name: kafka
      app.kubernetes.io/managed-by: sluice
  podMetricsEndpoints:
  - port: metrics
    interval: 30s
    relabelings:
    - sourceLabels:
      - __meta_kubernetes_pod_label_sluice_dev_cluster
      targetLabel: cluster
    - sourceLabels:
      - __meta_kubernetes_pod_label_sluice_dev_node_id
      targetLabel: broker
    - sourceLabels:
      - __meta_kubernetes_pod_label_sluice_dev_pool
      targetLabel: pool
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: sluice
  namespace: chart
  labels:
    app.kubernetes.io/name: sluice
    app.kubernetes.io/instance: sluice
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: 0.7.0
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: sluice-0.7.0
    team: kafka
spec:
  groups:
  - name: sluice-probe
    rules:
    - record: sluice:probe_bad:ratio_rate5m
      expr: "1 - sum by (namespace, cluster) (rate(sluice_probe_end_to_end_seconds_bucket{le=\"0.5\"}[5m]))\n  / (\n    sum\
        \ by (namespace, cluster) (rate(sluice_probe_end_to_end_seconds_count[5m]))\n    + (\n      sum by (namespace, cluster)\
        \ (rate(sluice_probe_errors_total{operation=~\"produce|end_to_end\"}[5m]))\n      or 0 * sum by (namespace, cluster)\
        \ (rate(sluice_probe_end_to_end_seconds_count[5m]))\n    )\n  )\n"
    - record: sluice:probe_bad:ratio_rate30m
      expr: "1 - sum by (namespace, cluster) (rate(sluice_probe_end_to_end_seconds_bucket{le=\"0.5\"}[30m]))\n  / (\n    sum\
        \ by (namespace, cluster) (rate(sluice_probe_end_to_end_seconds_count[30m]))\n    + (\n      sum by (namespace, cluster)\
        \ (rate(sluice_probe_errors_total{operation=~\"produce|end_to_end\"}[30m]))\n      or 0 * sum by (namespace, cluster)\
        \ (rate(sluice_probe_end_to_end_seconds_count[30m]))\n    )\n  )\n"
    - record: sluice:probe_bad:ratio_rate1h
      expr: "1 - sum by (namespace, cluster) (rate(sluice_probe_end_to_end_seconds_bucket{le=\"0.5\"}[1h]))\n  / (\n    sum\
        \ by (namespace, cluster) (rate(sluice_probe_end_to_end_seconds_count[1h]))\n    + (\n      sum by (namespace, cluster)\
        \ (rate(sluice_probe_errors_total{operation=~\"produce|end_to_end\"}[1h]))\n      or 0 * sum by (namespace, cluster)\
        \ (rate(sluice_probe_end_to_end_seconds_count[1h]))\n    )\n  )\n"
    - record: sluice:probe_bad:ratio_rate6h
      expr: "1 - sum by (namespace, cluster) (rate(sluice_probe_end_to_end_seconds_bucket{le=\"0.5\"}[6h]))\n  / (\n    sum\
        \ by (namespace, cluster) (rate(sluice_probe_end_to_end_seconds_count[6h]))\n    + (\n      sum by (namespace, cluster)\
        \ (rate(sluice_probe_errors_total{operation=~\"produce|end_to_end\"}[6h]))\n      or 0 * sum by (namespace, cluster)\
        \ (rate(sluice_probe_end_to_end_seconds_count[6h]))\n    )\n  )\n"
    - alert: SluiceErrorBudgetBurn
      expr: '(sluice:probe_bad:ratio_rate1h > 14.4 * 0.001 and sluice:probe_bad:ratio_rate5m > 14.4 * 0.001)

        or (sluice:probe_bad:ratio_rate6h > 6 * 0.001 and sluice:probe_bad:ratio_rate30m > 6 * 0.001)

        '
      for: 2m
      labels:
        severity: critical
      annotations:
        summary: 'MessagingCluster {{ $labels.namespace }}/{{ $labels.cluster }}: writes are failing or slow'
        description: '{{ $value | humanizePercentage }} of the test records that Sluice writes to this cluster fail, or take
          more than 0.5 s to be written and read back. The objective is that 99.9% succeed in time, and at this rate the month''s
          error budget will be used up within days. The share of failed or slow records is more than 14.4 times the allowed
          share over both the last hour and the last five minutes, or more than 6 times over both the last six hours and the
          last 30 minutes.'
        runbook_url: https://docs.example/runbooks/SluiceErrorBudgetBurn.md
    - alert: SluiceBrokerDown
      expr: "sum by (namespace, cluster, broker) (increase(sluice_probe_errors_total{broker!=\"\"}[5m])) > 0\nunless\nsum\
        \ by (namespace, cluster, broker) (increase(sluice_probe_end_to_end_seconds_count[5m])) > 0\nand\n(\n  max by (namespace,\
        \ cluster, broker) (max_over_time(sluice_probe_end_to_end_seconds_count[1d] offset 10m)) > 0\n  or\n  max by (namespace,\
        \ cluster, broker) (max_over_time(ALERTS{alertname=\"SluiceBrokerDown\", alertstate=\"firing\"}[1h]))\n)\n"
      for: 1m
      labels:
        severity: critical
      annotations:
        summary: 'MessagingCluster {{ $labels.namespace }}/{{ $labels.cluster }}: broker {{ $labels.broker }} isn''t accepting
          writes'
        description: For five minutes, Sluice hasn't been able to write a test record through this broker and read it back.
          The broker is down, isn't the leader of any partition, or is rejecting requests. Other brokers take over its partitions
          if they have in-sync replicas of them.
        runbook_url: https://docs.example/runbooks/SluiceBrokerDown.md
  - name: sluice-kafka
    rules:
    - alert: SluicePartitionsUnavailable
      expr: 'max by (namespace, cluster) (kafka_controller_kafkacontroller_offlinepartitionscount) > 0

        or

        sum by (namespace, cluster) (kafka_server_replicamanager_underminisrpartitioncount) > 0

        '
      for: 1m
      labels:
        severity: critical
      annotations:
        summary: 'MessagingCluster {{ $labels.namespace }}/{{ $labels.cluster }}: some partitions aren''t accepting writes'
        description: '{{ $value }} partitions have no leader, or have fewer in-sync replicas than min.insync.replicas requires.
          Producers that use acks=all can''t write to these partitions.'
        runbook_url: https://docs.example/runbooks/SluicePartitionsUnavailable.md
    - alert: SluiceReplicasMissing
      expr: 'sum by (namespace, cluster) (kafka_server_replicamanager_underreplicatedpartitions) > 0

        '
      for: 15m
      labels:
        severity: warning
      annotations:
        summary: 'MessagingCluster {{ $labels.namespace }}/{{ $labels.cluster }}: some partitions are under-replicated'
        description: '{{ $value }} partitions have had replicas that are out of sync for 15 minutes. One more failure could
          stop writes to these partitions, so Sluice postpones restarts of Kafka nodes until it is safe.'
        runbook_url: https://docs.example/runbooks/SluiceReplicasMissing.md
    - alert: SluiceNoController
      expr: 'sum by (namespace, cluster) (kafka_controller_kafkacontroller_activecontrollercount) != 1

        or

        0 * sum by (namespace, cluster) (kafka_server_replicamanager_underreplicatedpartitions)

        unless

        sum by (namespace, cluster) (kafka_controller_kafkacontroller_activecontrollercount)

        '
      for: 2m
      labels:
        severity: critical
      annotations:
        summary: MessagingCluster {{ $labels.namespace }}/{{ $labels.cluster }} has no single active controller
        description: '{{ $value }} controllers report that they are the active controller, but there should be exactly one.
          The brokers continue to serve clients, but Kafka can''t elect new partition leaders or create topics.'
        runbook_url: https://docs.example/runbooks/SluiceNoController.md
  - name: sluice-operator
    rules:
    - alert: SluiceWithoutLeader
      expr: 'sum by (namespace, job) (sluice_leader) != 1

        or

        absent(sluice_leader)

        '
      for: 2m
      labels:
        severity: critical
      annotations:
        summary: The Sluice operator has no leader
        description: Kafka keeps running, but without a leader the operator doesn't change topics, restart Kafka nodes or
          start replays. It doesn't run its health probe for the brokers either, so other alerts may fail to fire.
        runbook_url: https://docs.example/runbooks/SluiceWithoutLeader.md
    - alert: SluiceKafkaMetricsMissing
      expr: 'max by (namespace, cluster) (sluice_disk_size_bytes)

        unless

        max by (namespace, cluster) (kafka_server_replicamanager_underreplicatedpartitions)

        '
      for: 15m
      labels:
        severity: warning
      annotations:
        summary: Metrics are missing for the Kafka nodes{{ with $labels.cluster }} of MessagingCluster {{ . }}{{ end }} in
          Namespace {{ $labels.namespace }}
        description: Prometheus hasn't received metrics from these Kafka nodes for 15 minutes. Without these metrics, the
          alerts for unavailable partitions, under-replicated partitions and a missing active controller can't fire.
        runbook_url: https://docs.example/runbooks/SluiceKafkaMetricsMissing.md
    - record: sluice:disk_free:bytes
      expr: min by (namespace, cluster, broker) (sluice_disk_free_bytes)
    - record: sluice:disk_free:ratio
      expr: sluice:disk_free:bytes / min by (namespace, cluster, broker) (sluice_disk_size_bytes)
    - alert: SluiceDiskFilling
      expr: "sluice:disk_free:ratio < 0.1\nor\nsluice:disk_free:ratio\n  and predict_linear(sluice:disk_free:bytes[6h], 3\
        \ * 86400) < 0\n  and sluice:disk_free:bytes offset 1h\n  unless on (namespace, cluster, broker) sluice_disk_growth_left_bytes\
        \ > 0\n"
      for: 15m
      labels:
        severity: warning
      annotations:
        summary: 'MessagingCluster {{ $labels.namespace }}/{{ $labels.cluster }}: the disk of broker {{ $labels.broker }}
          is filling up'
        description: '{{ $value | humanizePercentage }} of the disk is free. The disk is either nearly full, or will be full
          within three days at the rate of the last few hours. A broker stops when its disk is full.'
        runbook_url: https://docs.example/runbooks/SluiceDiskFilling.md
    - alert: SluiceDiskNotMeasured
      expr: "count by (namespace, cluster) (\n  max by (namespace, cluster, broker) (max_over_time(sluice_disk_measured[15m]))\
        \ == 0\n  and on (namespace, cluster, broker) sluice_disk_measured\n)\n"
      for: 15m
      labels:
        severity: warning
      annotations:
        summary: 'MessagingCluster {{ $labels.namespace }}/{{ $labels.cluster }}: Sluice can''t measure the disks of brokers'
        description: Sluice can't warn you before these disks are full, or expand their volumes in time. Either a broker or
          Kafka doesn't respond, or the cluster is paused or can't be reconciled. The cluster's Ready condition reports the
          cause.
        runbook_url: https://docs.example/runbooks/SluiceDiskNotMeasured.md
    - alert: SluiceVolumesCannotGrow
      expr: 'max by (kind, namespace, name) (sluice_object_condition_failing{type="VolumesCanGrow", status="False"})

        '
      for: 15m
      labels:
        severity: warning
      annotations:
        summary: 'MessagingCluster {{ $labels.namespace }}/{{ $labels.name }}: Sluice can''t expand volumes, or they will
          soon reach their limit'
        description: Volumes have reached storage.growTo or are close to it, or Kubernetes or the storage driver doesn't expand
          them. A broker stops when its disk is full. The cluster's VolumesCanGrow condition lists the volumes and the cause.
        runbook_url: https://docs.example/runbooks/SluiceVolumesCannotGrow.md
    - alert: SluiceStrayFoldersKept
      expr: 'max by (namespace, cluster, broker) (sluice_stray_bytes) > 0

        '
      for: 1h
      labels:
        severity: warning
      annotations:
        summary: Broker {{ $labels.broker }} of {{ $labels.namespace }}/{{ $labels.cluster }} has stray folders that Sluice
          doesn't delete
        description: The folders contain replicas that Kafka no longer uses, and may be the only copy of their records. The
          cluster's status.strayFolders field lists the folders, and why they are kept.
        runbook_url: https://docs.example/runbooks/SluiceStrayFoldersKept.md
    - alert: SluiceReconcileFailing
      expr: 'sum by (kind) (increase(sluice_reconciles_total{outcome="error"}[15m])) > 2

        or

        max by (kind) (min_over_time(sluice_queue_depth[30m])) > 0

        '
      for: 15m
      labels:
        severity: warning
      annotations:
        summary: Sluice is failing to reconcile {{ $labels.kind }} objects
        description: The operator repeatedly fails to reconcile objects of this kind, or its work queue for this kind hasn't
          been empty for half an hour. The usual causes are that Kafka or the Kubernetes API server doesn't respond, or that
          Sluice has a bug.
        runbook_url: https://docs.example/runbooks/SluiceReconcileFailing.md
    - alert: SluiceObjectNotReady
      expr: "max by (kind, namespace, name) (\n  sluice_object_ready{kind!=\"ReplayJob\", reason!~\"Rolling|RollBlocked|Upgrad.*|ClientsFailing|SickLeader\"\
        } == 0\n  unless sluice_object_ready{kind!=\"Erasure\", reason=\"Standby\"}\n  unless (\n    sluice_object_ready{kind=\"\
        MessagingCluster\", reason=\"Restoring\"}\n    and on (namespace, name) label_replace(sluice_standby_filling == 1,\
        \ \"name\", \"$1\", \"cluster\", \"(.*)\")\n  )\n)\nor\ntime() - max by (kind, namespace, name) (sluice_last_successful_reconcile_timestamp_seconds)\
        \ > 3600\n  and on (kind, namespace, name) sluice_object_ready == 1\n"
      for: 15m
      labels:
        severity: warning
      annotations:
        summary: '{{ $labels.kind }} {{ $labels.namespace }}/{{ $labels.name }} isn''t ready'
        description: The object's Ready condition hasn't been True for 15 minutes, or the operator hasn't reconciled the object
          for an hour. The operator normally reconciles every object at least every 15 minutes.
        runbook_url: https://docs.example/runbooks/SluiceObjectNotReady.md
    - alert: SluiceCheckUnknown
      expr: "max by (kind, namespace, name, type) (\n  sluice_object_condition_failing{\n    kind=~\"Topic|ConsumerGroup|Archive\"\
        , status=\"Unknown\", type!~\"SnapshotsTaken|Verified|Locked\",\n    reason!~\"ReadOnly|Progressing|NoEvidence|UnknownPartitioner|PartitionsAdded\"\
        \n  }\n  unless sluice_object_condition_failing{type=\"SchemaReady\", reason=\"RegistryUnreachable\"}\n)\n  and on\
        \ (kind, namespace, name) sluice_object_ready == 1\n"
      for: 30m
      labels:
        severity: warning
      annotations:
        summary: Sluice can't check {{ $labels.type }} for {{ $labels.kind }} {{ $labels.namespace }}/{{ $labels.name }}
        description: The alerts that depend on this check can't fire. The message of the object's {{ $labels.type }} condition
          explains the cause.
        runbook_url: https://docs.example/runbooks/SluiceCheckUnknown.md
    - alert: SluiceClusterSettingNotApplied
      expr: "max by (kind, namespace, name, type) (\n  sluice_object_condition_failing{\n    kind=\"MessagingCluster\", type=~\"\
        LogLevelsApplied|OpenListenersSupported|BootstrapServicesReady\", status=\"False\",\n    reason!=\"ConfirmationRequired\"\
        \n  }\n  unless sluice_object_condition_failing{type=\"BootstrapServicesReady\", reason=\"Conflict\"}\n)\n"
      for: 1h
      labels:
        severity: warning
      annotations:
        summary: 'MessagingCluster {{ $labels.namespace }}/{{ $labels.name }}: a part of the spec isn''t in effect ({{ $labels.type
          }})'
        description: For an hour, Sluice hasn't been able to apply the cluster's log levels, to open a listener without authentication,
          or to provide a bootstrap Service. Clients that need this listener or Service can't use the cluster. See the cluster's
          {{ $labels.type }} condition for the cause.
        runbook_url: https://docs.example/runbooks/SluiceClusterSettingNotApplied.md
    - alert: SluiceBootstrapNameTaken
      expr: "max by (kind, namespace, name) (\n  sluice_object_condition_failing{\n    kind=\"MessagingCluster\", type=\"\
        BootstrapServicesReady\", status=\"False\", reason=\"Conflict\"\n  }\n)\n"
      for: 1m
      labels:
        severity: critical
      annotations:
        summary: 'MessagingCluster {{ $labels.namespace }}/{{ $labels.name }}: another Service has the cluster''s bootstrap
          name'
        description: A name in spec.bootstrapServices belongs to another Service, for example because Strimzi was resumed
          after a move. Clients that connect to this name may read from and write to the previous Kafka cluster. The message
          of the cluster's BootstrapServicesReady condition shows which Service is affected.
        runbook_url: https://docs.example/runbooks/SluiceBootstrapNameTaken.md
    - alert: SluiceSickLeader
      expr: max by (kind, namespace, name) (sluice_object_ready{kind="MessagingCluster", reason="SickLeader"} == 0)
      for: 1m
      labels:
        severity: critical
      annotations:
        summary: '{{ $labels.kind }} {{ $labels.namespace }}/{{ $labels.name }}: a leader doesn''t serve its followers'
        description: A broker sends heartbeats, but is the only in-sync replica of partitions that it leads, so they refuse
          writes with acks=all. Restart that broker with `kubectl sluice node restart`. The alert also fires while Sluice
          keeps such a broker stopped. The message of the cluster's Ready condition names the broker.
        runbook_url: https://docs.example/runbooks/SluiceSickLeader.md
    - alert: SluiceCanaryClientsFailing
      expr: max by (kind, namespace, name) (sluice_object_ready{kind="MessagingCluster", reason="ClientsFailing"} == 0)
      for: 30s
      labels:
        severity: critical
      annotations:
        summary: '{{ $labels.kind }} {{ $labels.namespace }}/{{ $labels.name }}: clients fail on the upgraded brokers'
        description: Sluice has paused an upgrade, because the upgraded brokers refuse clients, or offsets have stopped growing
          on them. Restore the previous spec, or accept a deliberate break with `kubectl sluice upgrade accept`. The message
          of the cluster's Ready condition has the evidence.
        runbook_url: https://docs.example/runbooks/SluiceCanaryClientsFailing.md
    - alert: SluiceRollStuck
      expr: "max by (kind, namespace, name) (\n  sluice_object_ready{kind=\"MessagingCluster\", reason=~\"Rolling|RollBlocked|Upgrad.*|ClientsFailing\"\
        } == 0\n  unless on (namespace, name)\n  label_replace(\n    time() - sluice_roll_progress_timestamp_seconds < 300\n\
        \    or\n    sum by (namespace, cluster) (sluice_replication_lag_records)\n      < 0.99 * sum by (namespace, cluster)\
        \ (min_over_time(sluice_replication_lag_records[15m] offset 15m)),\n    \"name\", \"$1\", \"cluster\", \"(.*)\"\n\
        \  )\n  or\n  sluice_object_ready{kind=\"MessagingCluster\", reason=\"UpgradeRolledBack\"} == 0\n)\n"
      for: 1h
      labels:
        severity: warning
      annotations:
        summary: '{{ $labels.kind }} {{ $labels.namespace }}/{{ $labels.name }}: a rolling restart or an upgrade isn''t finishing'
        description: The rolling restart or upgrade has made no progress for an hour, or an upgrade was rolled back and won't
          be retried automatically. Progress means that a Kafka node is restarted, an upgraded node is being monitored, or
          a broker is recovering its logs or catching up.
        runbook_url: https://docs.example/runbooks/SluiceRollStuck.md
    - alert: SluiceMovesStuck
      expr: "max by (namespace, cluster) (sluice_replicas_to_move) > 0\nand\nmax by (namespace, cluster) (changes(sluice_replicas_to_move[10m]))\
        \ == 0\nunless\nsum by (namespace, cluster) (sluice_replication_lag_records)\n  < 0.99 * sum by (namespace, cluster)\
        \ (min_over_time(sluice_replication_lag_records[1h] offset 1h))\n"
      for: 3h
      labels:
        severity: warning
      annotations:
        summary: 'MessagingCluster {{ $labels.namespace }}/{{ $labels.cluster }}: a partition reassignment isn''t making progress'
        description: '{{ $value }} replicas need to move to other brokers. In the last three hours, none of them has finished
          moving, and their replication lag hasn''t decreased.'
        runbook_url: https://docs.example/runbooks/SluiceMovesStuck.md
    - alert: SluiceCertificateExpiring
      expr: 'min by (kind, namespace, name, secret) (sluice_certificate_not_after_timestamp_seconds) - time() < 30 * 86400

        unless

        min by (kind, namespace, name, secret) (sluice_certificate_renewal_timestamp_seconds) > time() - 300

        '
      for: 1h
      labels:
        severity: warning
      annotations:
        summary: '{{ $labels.kind }} {{ $labels.namespace }}/{{ $labels.name }}: a certificate in Secret {{ $labels.secret
          }} expires soon'
        description: The certificate expires in {{ $value | humanizeDuration }}. Sluice normally renews a certificate after
          two thirds of its lifetime, so check the Ready condition of the {{ $labels.kind }} to see what is preventing the
          renewal. If the certificate is a CA, you have to replace it yourself, unless spec.keys specifies a lifetime for
          that CA.
        runbook_url: https://docs.example/runbooks/SluiceCertificateExpiring.md
    - alert: SluiceLoginEnding
      expr: 'min by (namespace, name, login) (sluice_user_former_login_end_timestamp_seconds)

        and

        min by (namespace, name, login) (sluice_user_former_login_warning_timestamp_seconds) <= time()

        '
      labels:
        severity: warning
      annotations:
        summary: 'User {{ $labels.namespace }}/{{ $labels.name }}: clients still use the login {{ $labels.login }}, which
          will soon stop working'
        description: A rotation has replaced this login, and Kafka will reject clients that use it from {{ $value | humanizeTimestamp
          }}. Restart these clients so that they load the current credentials from the Secret. The User's Ready condition
          lists the affected clients.
        runbook_url: https://docs.example/runbooks/SluiceLoginEnding.md
    - alert: SluiceClientsNotRestarted
      expr: "max by (kind, namespace, name, reason) (\n  sluice_object_condition_failing{kind=\"User\", type=\"ClientsRestarted\"\
        , status=\"False\", reason!~\"Rolling|WaitingForWindow\"}\n)\n"
      for: 30m
      labels:
        severity: warning
      annotations:
        summary: 'User {{ $labels.namespace }}/{{ $labels.name }}: Sluice can''t restart its clients ({{ $labels.reason }})'
        description: A workload in the User's spec.restartOnRotation hasn't been restarted, so it may still use credentials
          that were replaced. The User's ClientsRestarted condition identifies the workload and the cause.
        runbook_url: https://docs.example/runbooks/SluiceClientsNotRestarted.md
    - alert: SluiceQuorumNotSpread
      expr: 'max by (kind, namespace, name) (sluice_object_condition_failing{type="QuorumSpread", status="False"})

        '
      for: 1h
      labels:
        severity: warning
      annotations:
        summary: 'MessagingCluster {{ $labels.namespace }}/{{ $labels.name }}: a majority of the controllers are in one zone
          or on one Kubernetes node'
        description: If that zone or Kubernetes node fails, the controllers lose their quorum, and Kafka can't elect new partition
          leaders. The cluster's QuorumSpread condition identifies the zone or node, and lists the controllers.
        runbook_url: https://docs.example/runbooks/SluiceQuorumNotSpread.md
    - alert: SluicePartitionsOnTooFewRacks
      expr: 'max by (namespace, cluster) (sluice_partitions_on_too_few_racks) > 0

        unless on (namespace, cluster)

        max by (namespace, cluster) (sluice_replicas_to_move) > 0

        '
      for: 1h
      labels:
        severity: warning
      annotations:
        summary: 'MessagingCluster {{ $labels.namespace }}/{{ $labels.cluster }}: some partitions aren''t spread across enough
          zones or racks'
        description: The replicas of {{ $value }} partitions are spread across fewer zones or racks than they could be, and
          no reassignment is in progress. If one zone fails, these partitions may stop accepting writes. The cluster's PartitionsSpread
          condition lists the affected topics.
        runbook_url: https://docs.example/runbooks/SluicePartitionsOnTooFewRacks.md
    - alert: SluicePrincipalWithoutUser
      expr: 'max by (kind, namespace, name) (sluice_object_condition_failing{type="PrincipalsManaged"})

        '
      for: 30m
      labels:
        severity: warning
      annotations:
        summary: MessagingCluster {{ $labels.namespace }}/{{ $labels.name }} has principals without a User object
        description: For 30 minutes, Kafka has had valid credentials whose User object no longer exists, so Sluice can't rotate
          or revoke them. The cluster's PrincipalsManaged condition lists the affected principals.
        runbook_url: https://docs.example/runbooks/SluicePrincipalWithoutUser.md
    - alert: SluiceConsumerGroupBehind
      expr: "max by (namespace, cluster, cluster_namespace, group, topic) (sluice_consumer_group_lag_seconds) > 300\nand\n\
        sum by (namespace, cluster, cluster_namespace, group, topic) (sluice_consumer_group_lag_records)\n  > sum by (namespace,\
        \ cluster, cluster_namespace, group, topic) (sluice_consumer_group_lag_records offset 15m)\n"
      for: 5m
      labels:
        severity: warning
      annotations:
        summary: 'MessagingCluster {{ or $labels.cluster_namespace $labels.namespace }}/{{ $labels.cluster }}: group {{ $labels.group
          }} is falling behind in topic {{ $labels.topic }}'
        description: The consumer group is {{ $value | humanizeDuration }} behind, and it has more unread records than it
          had 15 minutes ago.
        runbook_url: https://docs.example/runbooks/SluiceConsumerGroupBehind.md
    - alert: SluiceConsumerGroupLagOverLimit
      expr: "max by (kind, namespace, name) (\n  sluice_object_condition_failing{kind=\"ConsumerGroup\", type=\"LagWithinObjective\"\
        , status=\"False\"}\n)\nunless on (kind, namespace, name) (\n  sluice_object_info{kind=\"ConsumerGroup\"}\n  and on\
        \ (namespace, cluster, cluster_namespace, group) sluice_consumer_group_error_budget_left_ratio > 0\n)\n"
      for: 5m
      labels:
        severity: warning
      annotations:
        summary: ConsumerGroup {{ $labels.namespace }}/{{ $labels.name }} exceeds its lag objective
        description: For five minutes, the group's lag has been above maxRecords or maxSeconds in its spec.lagObjective, and
          the group has no error budget that allows this. The ConsumerGroup's LagWithinObjective condition identifies the
          limit and the partition.
        runbook_url: https://docs.example/runbooks/SluiceConsumerGroupLagOverLimit.md
    - alert: SluiceConsumerGroupBudgetBurnsFast
      expr: 'max by (namespace, cluster, cluster_namespace, group) (sluice_consumer_group_error_budget_burn_rate{window="1h"})
        > 14.4

        and

        max by (namespace, cluster, cluster_namespace, group) (sluice_consumer_group_error_budget_burn_rate{window="5m"})
        > 14.4

        '
      labels:
        severity: critical
      annotations:
        summary: 'MessagingCluster {{ or $labels.cluster_namespace $labels.namespace }}/{{ $labels.cluster }}: group {{ $labels.group
          }} is rapidly using up its error budget'
        description: The group's lag has exceeded its objective too often in the last hour, including in the last five minutes.
          The group is using its error budget {{ $value | humanize }} times as fast as allowed. At this rate, the budget for
          30 days would last about two days or less.
        runbook_url: https://docs.example/runbooks/SluiceConsumerGroupBudgetBurnsFast.md
    - alert: SluiceConsumerGroupBudgetBurns
      expr: 'max by (namespace, cluster, cluster_namespace, group) (sluice_consumer_group_error_budget_burn_rate{window="6h"})
        > 6

        and

        max by (namespace, cluster, cluster_namespace, group) (sluice_consumer_group_error_budget_burn_rate{window="30m"})
        > 6

        '
      labels:
        severity: warning
      annotations:
        summary: 'MessagingCluster {{ or $labels.cluster_namespace $labels.namespace }}/{{ $labels.cluster }}: group {{ $labels.group
          }} is steadily using up its error budget'
        description: The group's lag has exceeded its objective too often in the last six hours, including in the last half
          hour. The group is using its error budget {{ $value | humanize }} times as fast as allowed. At this rate, the budget
          for 30 days would last five days or less.
        runbook_url: https://docs.example/runbooks/SluiceConsumerGroupBudgetBurns.md
    - alert: SluiceConsumerGroupBudgetSpent
      expr: "max by (kind, namespace, name) (\n  sluice_object_condition_failing{kind=\"ConsumerGroup\", type=\"WithinErrorBudget\"\
        , status=\"False\", reason!=\"BudgetBurning\"}\n)\nunless on (kind, namespace, name)\nmax_over_time(\n  sluice_object_condition_failing{kind=\"\
        ConsumerGroup\", type=\"WithinErrorBudget\", status=\"False\", reason!=\"BudgetBurning\"}[1d] offset 1d\n)\n"
      labels:
        severity: warning
      annotations:
        summary: ConsumerGroup {{ $labels.namespace }}/{{ $labels.name }} has used up its error budget
        description: In the last 30 days, the group's lag has exceeded its objective for longer than lagObjective.targetPercent
          allows. This alert stops after a day.
        runbook_url: https://docs.example/runbooks/SluiceConsumerGroupBudgetSpent.md
    - alert: SluiceDeadLettersOverLimit
      expr: "max by (kind, namespace, name) (\n  sluice_object_condition_failing{kind=\"ConsumerGroup\", type=\"DeadLettersWithinLimit\"\
        , status=\"False\", reason!=\"DeadLettersDeleted\"}\n)\n"
      labels:
        severity: warning
      annotations:
        summary: 'ConsumerGroup {{ $labels.namespace }}/{{ $labels.name }}: the waiting dead letters exceed a limit'
        description: The number, the age or the arrival rate of the group's waiting dead letters is above its limit in spec.deadLetters.
          The ConsumerGroup's DeadLettersWithinLimit condition identifies the limit.
        runbook_url: https://docs.example/runbooks/SluiceDeadLettersOverLimit.md
    - alert: SluiceDeadLettersGrowing
      expr: "max by (namespace, cluster, cluster_namespace, group, topic) (sluice_consumer_group_dead_letters)\n  > max by\
        \ (namespace, cluster, cluster_namespace, group, topic) (sluice_consumer_group_dead_letters offset 15m)\n"
      for: 30m
      labels:
        severity: warning
      annotations:
        summary: 'MessagingCluster {{ or $labels.cluster_namespace $labels.namespace }}/{{ $labels.cluster }}: dead letters
          of group {{ $labels.group }} are accumulating in topic {{ $labels.topic }}'
        description: The group's consumers keep failing to process records. The number of dead letters that are waiting to
          be reprocessed has been growing for 30 minutes, and is now {{ $value | humanize }}.
        runbook_url: https://docs.example/runbooks/SluiceDeadLettersGrowing.md
    - alert: SluiceConsumerGroupLostRecords
      expr: "max by (kind, namespace, name, type, reason) (\n  sluice_object_condition_failing{kind=\"ConsumerGroup\", type=\"\
        OffsetsKept\", status=\"False\"}\n)\nor\nmax by (kind, namespace, name, type, reason) (\n  sluice_object_condition_failing{kind=\"\
        ConsumerGroup\", reason=\"DeadLettersDeleted\"}\n)\n"
      labels:
        severity: warning
      annotations:
        summary: ConsumerGroup {{ $labels.namespace }}/{{ $labels.name }} may skip or repeat records ({{ $labels.reason }})
        description: Within the last day, the group lost committed offsets, unconsumed records or dead letters. See the ConsumerGroup's
          {{ $labels.type }} condition for details.
        runbook_url: https://docs.example/runbooks/SluiceConsumerGroupLostRecords.md
    - alert: SluiceConsumerGroupUnprotected
      expr: "max by (kind, namespace, name, type, reason) (\n  sluice_object_condition_failing{kind=\"ConsumerGroup\", type=\"\
        SnapshotsTaken\", reason!~\"ReadOnly|Paused\"}\n)\nor\nmax by (kind, namespace, name, type, reason) (\n  sluice_object_condition_failing{kind=\"\
        ConsumerGroup\", type=\"DeadLettersWithinLimit\", status=\"Unknown\", reason!=\"Paused\"}\n)\n"
      for: 30m
      labels:
        severity: warning
      annotations:
        summary: 'ConsumerGroup {{ $labels.namespace }}/{{ $labels.name }}: the {{ $labels.type }} condition is failing ({{
          $labels.reason }})'
        description: For 30 minutes, Sluice has been unable to take snapshots of the group's committed offsets, or to monitor
          the group's dead letters.
        runbook_url: https://docs.example/runbooks/SluiceConsumerGroupUnprotected.md
    - alert: SluiceConsumerGroupStuck
      expr: "max by (kind, namespace, name, type, reason) (\n  sluice_object_condition_failing{kind=\"ConsumerGroup\", type=\"\
        Stuck\", status=\"True\", reason!=\"OpenTransaction\"}\n)\nor\nmax by (kind, namespace, name, type, reason) (\n  sluice_object_condition_failing{kind=\"\
        ConsumerGroup\", type=\"Stuck\", status=\"True\", reason=\"OpenTransaction\"}\n)\n  and on (kind, namespace, name,\
        \ type, reason) count_over_time(\n    max by (kind, namespace, name, type, reason) (sluice_object_condition_failing{type=\"\
        Stuck\"})[50m:5m]\n  ) >= 9\n"
      for: 10m
      labels:
        severity: warning
      annotations:
        summary: ConsumerGroup {{ $labels.namespace }}/{{ $labels.name }} is stuck in a partition ({{ $labels.reason }})
        description: New records are arriving in a partition, but the group's members haven't committed an offset for that
          partition in 15 minutes. If the reason is OpenTransaction, the group has been waiting for a producer's open transaction
          for about an hour.
        runbook_url: https://docs.example/runbooks/SluiceConsumerGroupStuck.md
    - alert: SluiceBackpressureFailing
      expr: "max by (kind, namespace, name, type, reason) (\n  sluice_object_condition_failing{kind=\"ConsumerGroup\", type=\"\
        Backpressure\", reason=\"CannotSlow\"}\n  or sluice_object_condition_failing{kind=\"User\", type=\"Slowed\", status=\"\
        True\", reason!~\"Lagging|DiskFilling\"}\n)\n"
      for: 30m
      labels:
        severity: warning
      annotations:
        summary: '{{ $labels.kind }} {{ $labels.namespace }}/{{ $labels.name }}: backpressure can''t set or remove a quota
          ({{ $labels.reason }})'
        description: For 30 minutes, Sluice hasn't been able to slow the producers of a consumer group, or to remove a quota
          that a User no longer needs. See the {{ $labels.type }} condition for the cause.
        runbook_url: https://docs.example/runbooks/SluiceBackpressureFailing.md
    - alert: SluiceUnconsumedAtRisk
      expr: 'max by (kind, namespace, name) (sluice_object_condition_failing{kind="Topic", reason="UnconsumedAtRisk"})

        '
      for: 5m
      labels:
        severity: warning
      annotations:
        summary: 'Topic {{ $labels.namespace }}/{{ $labels.name }}: unconsumed records may soon be deleted'
        description: The oldest unconsumed record has used up half of the extra time that untilConsumedBy.atMost allows, or
          the usage of a disk is close to the whileDiskBelow limit. The Topic's KeptUntilConsumed condition lists the consumer
          groups that are behind.
        runbook_url: https://docs.example/runbooks/SluiceUnconsumedAtRisk.md
    - alert: SluiceRetentionPromiseBroken
      expr: "max by (kind, namespace, name, type, reason) (\n  sluice_object_condition_failing{kind=\"Topic\", type=~\"KeptUntilConsumed|FloorKept|CeilingKept\"\
        , status=\"False\"}\n)\n"
      labels:
        severity: warning
      annotations:
        summary: Topic {{ $labels.namespace }}/{{ $labels.name }} doesn't meet its retention guarantee ({{ $labels.reason
          }})
        description: Records were deleted before they were consumed, may be deleted before the minimum retention (atLeast),
          or are being kept beyond the maximum retention (atMost). See the Topic's {{ $labels.type }} condition for details.
        runbook_url: https://docs.example/runbooks/SluiceRetentionPromiseBroken.md
    - alert: SluiceDeliveryNotKept
      expr: "max by (kind, namespace, name, type, reason) (\n  max_over_time(sluice_object_condition_failing{kind=\"Topic\"\
        , type=\"WritersFit\", status=\"False\"}[1h])\n  or sluice_object_condition_failing{kind=\"Topic\", type=\"ReplicationFits\"\
        , status=\"False\"}\n  or sluice_object_condition_failing{kind=\"Topic\", type=~\"ReplicationFits|WritersFit|KeysFit\"\
        , reason=\"KafkaRefused\"}\n)\n"
      for: 10m
      labels:
        severity: warning
      annotations:
        summary: Topic {{ $labels.namespace }}/{{ $labels.name }} may not meet its delivery guarantee ({{ $labels.reason }})
        description: The topic's replication settings or one of its producers don't meet the guarantee in spec.delivery, or
          Sluice can't read the topic to check it. See the Topic's {{ $labels.type }} condition for details.
        runbook_url: https://docs.example/runbooks/SluiceDeliveryNotKept.md
    - alert: SluiceKeysSplit
      expr: "max by (kind, namespace, name) (\n  max_over_time(sluice_object_condition_failing{kind=\"Topic\", type=\"KeysFit\"\
        , status=\"False\"}[1h])\n)\n"
      labels:
        severity: warning
      annotations:
        summary: Topic {{ $labels.namespace }}/{{ $labels.name }} has a producer that uses the wrong partitioner
        description: Within the last hour, Sluice found records that aren't in the partition that spec.partitioner would choose
          for their key. Records with the same key may therefore be in different partitions. The Topic's KeysFit condition
          identifies the producer.
        runbook_url: https://docs.example/runbooks/SluiceKeysSplit.md
    - alert: SluiceSchemaRefused
      expr: "max by (kind, namespace, name, reason) (\n  sluice_object_condition_failing{type=\"SchemaReady\", status=\"False\"\
        , reason!~\"SchemaUnversioned|ReadOnly\"}\n)\n"
      for: 5m
      labels:
        severity: warning
      annotations:
        summary: The schema of Topic {{ $labels.namespace }}/{{ $labels.name }} wasn't accepted ({{ $labels.reason }})
        description: Sluice or the schema registry rejected the current version of the schema, or this version isn't registered
          under its subject. Sluice continues to manage the topic itself. See the Topic's SchemaReady condition for details.
        runbook_url: https://docs.example/runbooks/SluiceSchemaRefused.md
    - alert: SluiceSchemaRegistryUnreachable
      expr: 'count by (namespace) (sluice_object_condition_failing{type="SchemaReady", reason="RegistryUnreachable"})

        '
      for: 10m
      labels:
        severity: warning
      annotations:
        summary: Sluice can't reach the schema registry for the Topics in {{ $labels.namespace }}
        description: Sluice can't register new versions of schemas, and new replays that need a schema have to wait. Sluice
          continues to manage the topics themselves.
        runbook_url: https://docs.example/runbooks/SluiceSchemaRegistryUnreachable.md
    - alert: SluiceHoldBroken
      expr: 'max by (kind, namespace, name) (sluice_object_ready{kind="RetentionHold", reason="HoldBroken"} == 0)

        '
      labels:
        severity: critical
      annotations:
        summary: 'RetentionHold {{ $labels.namespace }}/{{ $labels.name }}: protected records may be lost'
        description: Despite the hold, someone has deleted records or a topic in Kafka, or has changed a topic's cleanup.policy
          so that Kafka could remove records. The hold still protects the remaining records.
        runbook_url: https://docs.example/runbooks/SluiceHoldBroken.md
    - alert: SluiceArchiveBehind
      expr: "abs(time() - max by (namespace, name) (sluice_archive_restore_point_timestamp_seconds))\n  > max by (namespace,\
        \ name) (sluice_archive_late_after_seconds)\n  unless on (namespace, name) sluice_object_ready{kind=\"Archive\", reason=~\"\
        Standby|Demoted\"}\nor\nmax by (namespace, name) (sluice_object_ready{kind=\"Archive\", reason=~\"PartitionsStuck|ClockSkew\"\
        } == 0)\n"
      for: 8m
      labels:
        severity: critical
      annotations:
        summary: Archive {{ $labels.namespace }}/{{ $labels.name }} has no recent restore point
        description: The latest restore point is older than the Archive's spec.lateAfter allows, is missing a partition's
          recent records, or has the wrong time. If the cluster were lost now, newer records couldn't be restored. See the
          Archive's Ready condition for the cause.
        runbook_url: https://docs.example/runbooks/SluiceArchiveBehind.md
    - alert: SluiceArchiveIncomplete
      expr: "max by (kind, namespace, name, type, reason) (\n  sluice_object_condition_failing{kind=\"Archive\", type=~\"\
        AllTopicsArchived|WithoutGaps|Verified\", reason!~\"Progressing|RecordsMissedEarlier\"}\n    unless sluice_object_condition_failing{type!=\"\
        Verified\", status=\"Unknown\"}\n)\nor\nmax by (kind, namespace, name, type, reason) (\n  sluice_object_condition_failing{kind=\"\
        Archive\", type=\"ErasuresComplete\", reason=\"ArchiveDamaged\"}\n)\nor\nmax by (kind, namespace, name, type, reason)\
        \ (\n  sluice_object_condition_failing{kind=\"Archive\", type=\"AllTopicsArchived\", reason=\"Progressing\"}\n)\n\
        \  and on (namespace, name) count_over_time(\n    max by (namespace, name) (\n      sluice_object_condition_failing{kind=\"\
        Archive\", type=\"AllTopicsArchived\", reason=\"Progressing\"}\n    )[6h:10m]\n  ) >= 34\n"
      for: 15m
      labels:
        severity: warning
      annotations:
        summary: Archive {{ $labels.namespace }}/{{ $labels.name }} may be missing records ({{ $labels.reason }})
        description: The Archive is leaving out some topics, has been copying a new topic for six hours, has missed some offsets,
          has failed a verification, or has lost objects for which Erasures are waiting. See the Archive's {{ $labels.type
          }} condition for details. If Kafka has lost records in an unclean election, a standby adds no new records to its
          copy of that partition until you fail over or accept the loss.
        runbook_url: https://docs.example/runbooks/SluiceArchiveIncomplete.md
    - alert: SluiceArchiveCleanupLate
      expr: "max by (kind, namespace, name, type) (\n  sluice_object_condition_failing{kind=\"Archive\", type=\"ReplacedCopiesDeleted\"\
        , status=\"False\"}\n  or sluice_object_condition_failing{kind=\"Archive\", type=\"ErasuresComplete\", status=\"False\"\
        , reason!~\"Progressing|ArchiveDamaged\"}\n)\nor\nmax by (kind, namespace, name, type) (\n  sluice_object_condition_failing{kind=\"\
        Archive\", type=~\"ExpiredOnTime|KeysReplaced\", status=\"False\"}\n)\n  and on (namespace, name, type) count_over_time(\n\
        \    max by (namespace, name, type) (\n      sluice_object_condition_failing{kind=\"Archive\", type=~\"ExpiredOnTime|KeysReplaced\"\
        , status=\"False\"}\n    )[2d:1h]\n  ) >= 46\n"
      for: 1h
      labels:
        severity: warning
      annotations:
        summary: Archive {{ $labels.namespace }}/{{ $labels.name }} still contains data that should be gone ({{ $labels.type
          }})
        description: The bucket contains records that are older than spec.keep allows, that were erased, or that a leaked
          key can decrypt. See the Archive's {{ $labels.type }} condition for the cause.
        runbook_url: https://docs.example/runbooks/SluiceArchiveCleanupLate.md
    - alert: SluiceArchiveKeyRotated
      expr: 'time() - max by (namespace, name) (sluice_archive_key_rotation_timestamp_seconds) < 86400

        '
      labels:
        severity: warning
      annotations:
        summary: Archive {{ $labels.namespace }}/{{ $labels.name }} needs a new backup of Vault
        description: A new version of the archive's root key was created in Vault {{ $value | humanizeDuration }} ago. After
          Sluice switches the archive to that version, older backups of Vault can't decrypt the archive, so back up Vault
          again. This alert stops a day after the rotation.
        runbook_url: https://docs.example/runbooks/SluiceArchiveKeyRotated.md
    - alert: SluiceArchiveUnreadable
      expr: 'max by (kind, namespace, name) (sluice_object_condition_failing{kind="Archive", type="Readable", status="False"})

        '
      for: 15m
      labels:
        severity: warning
      annotations:
        summary: Archive {{ $labels.namespace }}/{{ $labels.name }} can't be read for a restore or a replay
        description: New records are still being archived, but a restore or a replay from this archive would fail. The Archive's
          Readable condition shows which permission is missing.
        runbook_url: https://docs.example/runbooks/SluiceArchiveUnreadable.md
    - alert: SluiceArchiveBucketUnsuitable
      expr: 'max by (kind, namespace, name) (sluice_object_condition_failing{kind="Archive", type="BucketSuitable", status="False"})

        '
      for: 15m
      labels:
        severity: warning
      annotations:
        summary: The bucket of Archive {{ $labels.namespace }}/{{ $labels.name }} has failed a test
        description: New records are still being archived, but expiry, Erasures or object locks would fail, or a lifecycle
          rule has started to expire the archive's objects. See the Archive's BucketSuitable condition for the cause.
        runbook_url: https://docs.example/runbooks/SluiceArchiveBucketUnsuitable.md
    - alert: SluiceArchiveLocksBehind
      expr: 'max by (kind, namespace, name) (sluice_object_condition_failing{kind="Archive", type="Locked"})

        '
      for: 1h
      labels:
        severity: warning
      annotations:
        summary: 'Archive {{ $labels.namespace }}/{{ $labels.name }}: object locks may have expired'
        description: Sluice hasn't extended the object locks in the bucket in time. Records that a RetentionHold protects,
          or objects that are needed to read any record, may no longer be locked against deletion. See the Archive's Locked
          condition for the cause.
        runbook_url: https://docs.example/runbooks/SluiceArchiveLocksBehind.md
    - alert: SluiceStandbyBehind
      expr: 'abs(time() - max by (namespace, cluster) (sluice_standby_complete_until_timestamp_seconds)) > 300

        '
      for: 5m
      labels:
        severity: critical
      annotations:
        summary: Standby {{ $labels.namespace }}/{{ $labels.cluster }} is {{ $value | humanizeDuration }} behind
        description: The standby isn't receiving the primary's recent records. If they aren't in the archive either, a failover
          would lose them. Run kubectl sluice standby show for the cause.
        runbook_url: https://docs.example/runbooks/SluiceStandbyBehind.md
    - alert: SluiceStandbyFilling
      expr: "max by (namespace, cluster) (sluice_standby_filling) == 1\n  and sum_over_time(max by (namespace, cluster) (sluice_standby_filling)[6h:10m])\
        \ >= 34\n"
      for: 15m
      labels:
        severity: warning
      annotations:
        summary: Standby {{ $labels.namespace }}/{{ $labels.cluster }} has been filling topics for six hours
        description: The standby is copying at least one topic from its start. Until it has finished, a switchover can't start,
          and a failover has to wait. Run kubectl sluice standby show to list the topics.
        runbook_url: https://docs.example/runbooks/SluiceStandbyFilling.md
    - alert: SluicePrimaryLostRecords
      expr: 'max by (namespace, cluster) (sluice_standby_lost_on_primary) == 1

        '
      for: 1m
      labels:
        severity: critical
      annotations:
        summary: The primary of standby {{ $labels.namespace }}/{{ $labels.cluster }} has lost records
        description: The standby keeps its copy of the affected partitions, which contains the lost records but gets no new
          ones. Decide whether to fail over to that copy, or to accept the loss. Run kubectl sluice standby show for the partitions
          and for both choices.
        runbook_url: https://docs.example/runbooks/SluicePrimaryLostRecords.md
    - alert: SluicePreviousPrimaryOpen
      expr: 'max by (namespace, cluster) (sluice_standby_previous_primary_open) == 1

        '
      for: 15m
      labels:
        severity: warning
      annotations:
        summary: The cluster that {{ $labels.namespace }}/{{ $labels.cluster }} has replaced may still accept writes
        description: This cluster was promoted, but the previous primary's operator hasn't confirmed that the previous primary
          is closed. Records that clients write there don't reach this cluster, so move or stop those clients.
        runbook_url: https://docs.example/runbooks/SluicePreviousPrimaryOpen.md
    - alert: SluiceErasedKeyRemains
      expr: "max by (kind, namespace, name) (\n  sluice_object_condition_failing{kind=\"MessagingCluster\", type=\"ErasuresComplete\"\
        }\n)\n"
      for: 15m
      labels:
        severity: warning
      annotations:
        summary: Cluster {{ $labels.namespace }}/{{ $labels.name }} may still contain an erased key
        description: This cluster was a standby, and opened before it had removed a key that was erased from its primary,
          so clients may be able to read that key's records. The cluster's ErasuresComplete condition lists the Erasures that
          you have to repeat.
        runbook_url: https://docs.example/runbooks/SluiceErasedKeyRemains.md
    - alert: SluiceReplayFailed
      expr: "max by (kind, namespace, name, reason) (\n  sluice_object_ready{kind=\"ReplayJob\", reason=~\"Refused|.*Failed|.*Exceeded|.*Lost|InvalidRecord|RulesChanged\"\
        } == 0\n)\nunless\nmax by (kind, namespace, name, reason) (\n  min_over_time(\n    sluice_object_ready{kind=\"ReplayJob\"\
        , reason=~\"Refused|.*Failed|.*Exceeded|.*Lost|InvalidRecord|RulesChanged\"}[30m] offset 1h\n  ) == 0\n  unless on\
        \ (kind, namespace, name) sluice_object_info{dry_run=\"true\"} offset 1h\n)\nunless on (kind, namespace, name) sluice_object_info{dry_run=\"\
        true\"}\n"
      labels:
        severity: warning
      annotations:
        summary: '{{ $labels.kind }} {{ $labels.namespace }}/{{ $labels.name }} has failed ({{ $labels.reason }})'
        description: The replay failed or was refused within the last hour. Any records that it already copied remain in the
          target topic, without duplicates. This alert stops one hour after the failure.
        runbook_url: https://docs.example/runbooks/SluiceReplayFailed.md
    - alert: SluiceReplayStuck
      expr: "max by (kind, namespace, name, reason) (\n  sluice_object_ready{\n    kind=\"ReplayJob\", reason!~\"Running|Suspended|Holding|Paused|Cancelled|Revoked\"\
        ,\n    reason!~\"Refused|.*Failed|.*Exceeded|.*Lost|InvalidRecord|RulesChanged\"\n  } == 0\n)\nand\nmax by (kind,\
        \ namespace, name, reason) (sluice_object_ready offset 1h) == 0\nunless on (kind, namespace, name) sluice_object_info{dry_run=\"\
        true\"}\nor\nmax by (kind, namespace, name, reason) (sluice_object_ready{kind=\"ReplayJob\", reason=\"Running\"})\
        \ == 0\nand\nmax by (kind, namespace, name, reason) (sluice_object_ready offset 1h) == 0\nand on (namespace, name)\n\
        max by (namespace, name) (changes(sluice_replay_offsets_done[1h])) == 0\nunless on (namespace, name)\nmax by (namespace,\
        \ name) (\n  present_over_time(sluice_object_ready{kind=\"ReplayJob\", reason=~\"Suspended|Holding|Paused\"}[1h])\n\
        )\n"
      labels:
        severity: warning
      annotations:
        summary: '{{ $labels.kind }} {{ $labels.namespace }}/{{ $labels.name }} isn''t making progress ({{ $labels.reason
          }})'
        description: For an hour, the replay has either been running without progress, or been waiting, for example for an
          approval, for a group's consumers to stop, for its cluster or for its worker pods. A long pause can be normal for
          a replay that uses pace.original, skipPresent or SkipSuperseded, and the runbook explains how to check.
        runbook_url: https://docs.example/runbooks/SluiceReplayStuck.md
    - alert: SluiceGlassBroken
      expr: "sum by (kind, namespace, name) (max_over_time(sluice_replay_glass_broken_total[1h]))\n>\n(\n  sum by (kind, namespace,\
        \ name) (max_over_time(sluice_replay_glass_broken_total[1h] offset 1h))\n  or\n  0 * sum by (kind, namespace, name)\
        \ (max_over_time(sluice_replay_glass_broken_total[1h]))\n)\n"
      labels:
        severity: warning
      annotations:
        summary: '{{ $labels.kind }} {{ $labels.namespace }}/{{ $labels.name }}: someone skipped the required approvals'
        description: Within the last hour, someone started a replay, an erasure or a restore without the required approvals.
          The GlassBroken Event and the audit log show who did it, and why. This alert stops after one hour.
        runbook_url: https://docs.example/runbooks/SluiceGlassBroken.md
    - alert: SluiceAuditIncomplete
      expr: "sum by (namespace, cluster, cause) (max_over_time(sluice_audit_failures_total[1h]))\n>\n(\n  sum by (namespace,\
        \ cluster, cause) (max_over_time(sluice_audit_failures_total[1h] offset 1h))\n  or\n  0 * sum by (namespace, cluster,\
        \ cause) (max_over_time(sluice_audit_failures_total[1h]))\n)\n"
      labels:
        severity: warning
      annotations:
        summary: 'MessagingCluster {{ $labels.namespace }}/{{ $labels.cluster }}: the audit log has a gap ({{ $labels.cause
          }})'
        description: Within the last hour, Sluice found that entries are missing from the audit log. The cause FactsLost means
          that someone shortened the log's retention, deleted records from it, or deleted it. The cause NotRecorded means
          that Sluice deleted records or changed a password, but couldn't write the entry. An Event has the details, and this
          alert stops after one hour.
        runbook_url: https://docs.example/runbooks/SluiceAuditIncomplete.md
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: sluice-own
  namespace: chart
  labels:
    app.kubernetes.io/name: sluice
    app.kubernetes.io/instance: sluice
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: 0.7.0
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: sluice-0.7.0
rules:
- apiGroups:
  - coordination.k8s.io
  resources:
  - leases
  verbs:
  - create
- apiGroups:
  - coordination.k8s.io
  resources:
  - leases
  resourceNames:
  - sluice-operator
  verbs:
  - get
  - patch
- apiGroups:
  - ''
  resources:
  - secrets
  verbs:
  - create
- apiGroups:
  - ''
  resources:
  - secrets
  resourceNames:
  - sluice-webhook
  verbs:
  - get
  - patch
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: chart-sluice
  namespace: chart-a
  labels:
    app.kubernetes.io/name: sluice
    app.kubernetes.io/instance: sluice
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: 0.7.0
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: sluice-0.7.0
rules:
- apiGroups:
  - sluice.dev
  resources:
  - messagingclusters
  - topics
  - consumergroups
  - replayjobs
  - users
  - retentionholds
  - erasures
  - archives
  verbs:
  - get
  - list
  - watch
  - patch
- apiGroups:
  - sluice.dev
  resources:
  - replayjobs
  verbs:
  - delete
- apiGroups:
  - sluice.dev
  resources:
  - deletedtopics
  verbs:
  - get
  - list
  - watch
  - create
  - patch
  - delete
- apiGroups:
  - sluice.dev
  resources:
  - deletedtopics/status
  verbs:
  - get
  - patch
- apiGroups:
  - sluice.dev
  resources:
  - messagingclusters/status
  - topics/status
  - consumergroups/status
  - replayjobs/status
  - users/status
  - retentionholds/status
  - erasures/status
  - archives/status
  verbs:
  - get
  - patch
- apiGroups:
  - sluice.dev
  resources:
  - messagingclusters/finalizers
  - topics/finalizers
  - consumergroups/finalizers
  - replayjobs/finalizers
  - users/finalizers
  - retentionholds/finalizers
  - erasures/finalizers
  - archives/finalizers
  verbs:
  - update
- apiGroups:
  - apps
  resources:
  - statefulsets
  verbs:
  - get
  - list
  - watch
  - create
  - patch
  - delete
- apiGroups:
  - ''
  resources:
  - services
  - secrets
  - persistentvolumeclaims
  verbs:
  - get
  - list
  - watch
  - create
  - patch
  - delete
- apiGroups:
  - ''
  resources:
  - configmaps
  verbs:
  - get
  - list
  - create
  - patch
  - delete
- apiGroups:
  - policy
  resources:
  - poddisruptionbudgets
  verbs:
  - get
  - create
  - patch
- apiGroups:
  - networking.k8s.io
  resources:
  - networkpolicies
  verbs:
  - get
  - create
  - patch
  - delete
- apiGroups:
  - gateway.networking.k8s.io
  resources:
  - tlsroutes
  verbs:
  - get
  - list
  - create
  - patch
  - delete
- apiGroups:
  - gateway.networking.k8s.io
  resources:
  - gateways
  verbs:
  - get
- apiGroups:
  - apps
  resources:
  - deployments
  - daemonsets
  verbs:
  - get
  - patch
- apiGroups:
  - cert-manager.io
  resources:
  - certificates
  verbs:
  - get
  - create
  - patch
  - delete
- apiGroups:
  - cert-manager.io
  resources:
  - certificaterequests
  verbs:
  - list
- apiGroups:
  - ''
  resources:
  - pods
  verbs:
  - get
  - list
  - watch
  - patch
  - delete
- apiGroups:
  - ''
  resources:
  - pods/log
  verbs:
  - get
- apiGroups:
  - ''
  resources:
  - pods/status
  verbs:
  - patch
- apiGroups:
  - batch
  resources:
  - jobs
  verbs:
  - get
  - list
  - watch
  - create
  - patch
  - delete
- apiGroups:
  - events.k8s.io
  resources:
  - events
  verbs:
  - create
  - list
- apiGroups:
  - ''
  resources:
  - serviceaccounts
  verbs:
  - get
- apiGroups:
  - ''
  resources:
  - namespaces
  verbs:
  - get
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: chart-sluice
  namespace: chart-b
  labels:
    app.kubernetes.io/name: sluice
    app.kubernetes.io/instance: sluice
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: 0.7.0
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: sluice-0.7.0
rules:
- apiGroups:
  - sluice.dev
  resources:
  - messagingclusters
  - topics
  - consumergroups
  - replayjobs
  - users
  - retentionholds
  - erasures
  - archives
  verbs:
  - get
  - list
  - watch
  - patch
- apiGroups:
  - sluice.dev
  resources:
  - replayjobs
  verbs:
  - delete
- apiGroups:
  - sluice.dev
  resources:
  - deletedtopics
  verbs:
  - get
  - list
  - watch
  - create
  - patch
  - delete
- apiGroups:
  - sluice.dev
  resources:
  - deletedtopics/status
  verbs:
  - get
  - patch
- apiGroups:
  - sluice.dev
  resources:
  - messagingclusters/status
  - topics/status
  - consumergroups/status
  - replayjobs/status
  - users/status
  - retentionholds/status
  - erasures/status
  - archives/status
  verbs:
  - get
  - patch
- apiGroups:
  - sluice.dev
  resources:
  - messagingclusters/finalizers
  - topics/finalizers
  - consumergroups/finalizers
  - replayjobs/finalizers
  - users/finalizers
  - retentionholds/finalizers
  - erasures/finalizers
  - archives/finalizers
  verbs:
  - update
- apiGroups:
  - apps
  resources:
  - statefulsets
  verbs:
  - get
  - list
  - watch
  - create
  - patch
  - delete
- apiGroups:
  - ''
  resources:
  - services
  - secrets
  - persistentvolumeclaims
  verbs:
  - get
  - list
  - watch
  - create
  - patch
  - delete
- apiGroups:
  - ''
  resources:
  - configmaps
  verbs:
  - get
  - list
  - create
  - patch
  - delete
- apiGroups:
  - policy
  resources:
  - poddisruptionbudgets
  verbs:
  - get
  - create
  - patch
- apiGroups:
  - networking.k8s.io
  resources:
  - networkpolicies
  verbs:
  - get
  - create
  - patch
  - delete
- apiGroups:
  - gateway.networking.k8s.io
  resources:
  - tlsroutes
  verbs:
  - get
  - list
  - create
  - patch
  - delete
- apiGroups:
  - gateway.networking.k8s.io
  resources:
  - gateways
  verbs:
  - get
- apiGroups:
  - apps
  resources:
  - deployments
  - daemonsets
  verbs:
  - get
  - patch
- apiGroups:
  - cert-manager.io
  resources:
  - certificates
  verbs:
  - get
  - create
  - patch
  - delete
- apiGroups:
  - cert-manager.io
  resources:
  - certificaterequests
  verbs:
  - list
- apiGroups:
  - ''
  resources:
  - pods
  verbs:
  - get
  - list
  - watch
  - patch
  - delete
- apiGroups:
  - ''
  resources:
  - pods/log
  verbs:
  - get
- apiGroups:
  - ''
  resources:
  - pods/status
  verbs:
  - patch
- apiGroups:
  - batch
  resources:
  - jobs
  verbs:
  - get
  - list
  - watch
  - create
  - patch
  - delete
- apiGroups:
  - events.k8s.io
  resources:
  - events
  verbs:
  - create
  - list
- apiGroups:
  - ''
  resources:
  - serviceaccounts
  verbs:
  - get
- apiGroups:
  - ''
  resources:
  - namespaces
  verbs:
  - get
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: sluice-uninstall
  namespace: chart
  labels:
    app.kubernetes.io/name: sluice
    app.kubernetes.io/instance: sluice
    app.kubernetes.io/component: uninstall
    app.kubernetes.io/managed-by: Helm
  annotations:
    helm.sh/hook: post-delete
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded,hook-failed
    helm.sh/hook-weight: '-2'
rules:
- apiGroups:
  - batch
  resources:
  - jobs
  resourceNames:
  - sluice-uninstall
  verbs:
  - patch
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: sluice-own
  namespace: chart
  labels:
    app.kubernetes.io/name: sluice
    app.kubernetes.io/instance: sluice
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: 0.7.0
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: sluice-0.7.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: sluice-own
subjects:
- kind: ServiceAccount
  name: sluice
  namespace: chart
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: chart-sluice
  namespace: chart-a
  labels:
    app.kubernetes.io/name: sluice
    app.kubernetes.io/instance: sluice
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: 0.7.0
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: sluice-0.7.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: chart-sluice
subjects:
- kind: ServiceAccount
  name: sluice
  namespace: chart
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: chart-sluice
  namespace: chart-b
  labels:
    app.kubernetes.io/name: sluice
    app.kubernetes.io/instance: sluice
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: 0.7.0
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: sluice-0.7.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: chart-sluice
subjects:
- kind: ServiceAccount
  name: sluice
  namespace: chart
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: sluice-uninstall
  namespace: chart
  labels:
    app.kubernetes.io/name: sluice
    app.kubernetes.io/instance: sluice
    app.kubernetes.io/component: uninstall
    app.kubernetes.io/managed-by: Helm
  annotations:
    helm.sh/hook: post-delete
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded,hook-failed
    helm.sh/hook-weight: '-1'
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: sluice-uninstall
subjects:
- kind: ServiceAccount
  name: sluice-uninstall
  namespace: chart
---
apiVersion: v1
kind: Service
metadata:
  name: sluice-webhook
  namespace: chart
  labels:
    app.kubernetes.io/name: sluice
    app.kubernetes.io/instance: sluice
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: 0.7.0
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: sluice-0.7.0
spec:
  selector:
    app.kubernetes.io/name: sluice
    app.kubernetes.io/instance: sluice
    app.kubernetes.io/component: operator
  ports:
  - name: webhook
    port: 443
    targetPort: webhook
---
apiVersion: v1
kind: Service
metadata:
  name: sluice-metrics
  namespace: chart
  labels:
    app.kubernetes.io/name: sluice
    app.kubernetes.io/instance: sluice
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: 0.7.0
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: sluice-0.7.0
    sluice.dev/metrics: 'true'
  annotations:
    scrape: 'yes'
spec:
  clusterIP: None
  selector:
    app.kubernetes.io/name: sluice
    app.kubernetes.io/instance: sluice
    app.kubernetes.io/component: operator
  ports:
  - name: metrics
    port: 8080
    targetPort: metrics
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: sluice
  namespace: chart
  labels:
    app.kubernetes.io/name: sluice
    app.kubernetes.io/instance: sluice
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: 0.7.0
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: sluice-0.7.0
  annotations:
    a: b
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: sluice-uninstall
  namespace: chart
  labels:
    app.kubernetes.io/name: sluice
    app.kubernetes.io/instance: sluice
    app.kubernetes.io/component: uninstall
    app.kubernetes.io/managed-by: Helm
  annotations:
    helm.sh/hook: post-delete
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded,hook-failed
    helm.sh/hook-weight: '-2'
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: sluice
  namespace: chart
  labels:
    app.kubernetes.io/name: sluice
    app.kubernetes.io/instance: sluice
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: 0.7.0
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: sluice-0.7.0
    team: kafka
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: sluice
      app.kubernetes.io/instance: sluice
      app.kubernetes.io/component: operator
      sluice.dev/metrics: 'true'
  endpoints:
  - port: metrics
    interval: 30s
    honorLabels: true
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: chart-sluice-holds
  labels:
    app.kubernetes.io/name: sluice
    app.kubernetes.io/instance: sluice
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: 0.7.0
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: sluice-0.7.0
spec:
  failurePolicy: Fail
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector:
      matchExpressions:
      - key: kubernetes.io/metadata.name
        operator: In
        values:
        - chart-a
        - chart-b
    resourceRules:
    - apiGroups:
      - sluice.dev
      apiVersions:
      - v1alpha1
      operations:
      - DELETE
      resources:
      - retentionholds
  validations:
  - expression: '!has(oldObject.status) || !has(oldObject.status.topics) || size(oldObject.status.topics) == 0 || (has(oldObject.metadata.annotations)
      && ''sluice.dev/released-by'' in oldObject.metadata.annotations)'
    reason: Forbidden
    messageExpression: '''RetentionHold '' + oldObject.metadata.namespace + ''/'' + oldObject.metadata.name + '' keeps the
      records of topics. Release it first: kubectl sluice hold release '' + oldObject.metadata.name + '' -n '' + oldObject.metadata.namespace
      + '' --reason WHY'''
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: chart-sluice-held
  labels:
    app.kubernetes.io/name: sluice
    app.kubernetes.io/instance: sluice
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: 0.7.0
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: sluice-0.7.0
spec:
  policyName: chart-sluice-held
  validationActions:
  - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: chart-sluice-holds
  labels:
    app.kubernetes.io/name: sluice
    app.kubernetes.io/instance: sluice
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: 0.7.0
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: sluice-0.7.0
spec:
  policyName: chart-sluice-holds
  validationActions:
  - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata:
  name: chart-sluice
  labels:
    app.kubernetes.io/name: sluice
    app.kubernetes.io/instance: sluice
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: 0.7.0
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: sluice-0.7.0
webhooks:
- name: validate-messagingclusters.sluice.dev
  admissionReviewVersions:
  - v1
  clientConfig:
    service:
      name: sluice-webhook
      namespace: chart
      path: /validate-messagingclusters
      port: 443
  failurePolicy: Ignore
  matchConditions:
  - name: changes-the-spec
    expression: oldObject == null || !has(object.spec) || !has(oldObject.spec) || object.spec != oldObject.spec
  matchPolicy: Equivalent
  namespaceSelector:
    matchExpressions:
    - key: kubernetes.io/metadata.name
      operator: In
      values:
      - chart-a
      - chart-b
  rules:
  - apiGroups:
    - sluice.dev
    apiVersions:
    - v1alpha1
    operations:
    - CREATE
    - UPDATE
    resources:
    - messagingclusters
    scope: Namespaced
  sideEffects: None
  timeoutSeconds: 5
- name: validate-topics.sluice.dev
  admissionReviewVersions:
  - v1
  clientConfig:
    service:
      name: sluice-webhook
      namespace: chart
      path: /validate-topics
      port: 443
  failurePolicy: Ignore
  matchConditions:
  - name: changes-the-spec
    expression: oldObject == null || !has(object.spec) || !has(oldObject.spec) || object.spec != oldObject.spec
  matchPolicy: Equivalent
  namespaceSelector:
    matchExpressions:
    - key: kubernetes.io/metadata.name
      operator: In
      values:
      - chart-a
      - chart-b
  rules:
  - apiGroups:
    - sluice.dev
    apiVersions:
    - v1alpha1
    operations:
    - CREATE
    - UPDATE
    resources:
    - topics
    scope: Namespaced
  sideEffects: None
  timeoutSeconds: 5
- name: validate-consumergroups.sluice.dev
  admissionReviewVersions:
  - v1
  clientConfig:
    service:
      name: sluice-webhook
      namespace: chart
      path: /validate-consumergroups
      port: 443
  failurePolicy: Ignore
  matchConditions:
  - name: changes-the-spec
    expression: oldObject == null || !has(object.spec) || !has(oldObject.spec) || object.spec != oldObject.spec
  matchPolicy: Equivalent
  namespaceSelector:
    matchExpressions:
    - key: kubernetes.io/metadata.name
      operator: In
      values:
      - chart-a
      - chart-b
  rules:
  - apiGroups:
    - sluice.dev
    apiVersions:
    - v1alpha1
    operations:
    - CREATE
    - UPDATE
    resources:
    - consumergroups
    scope: Namespaced
  sideEffects: None
  timeoutSeconds: 5
- name: validate-replayjobs.sluice.dev
  admissionReviewVersions:
  - v1
  clientConfig:
    service:
      name: sluice-webhook
      namespace: chart
      path: /validate-replayjobs
      port: 443
  failurePolicy: Ignore
  matchConditions:
  - name: changes-the-spec
    expression: oldObject == null || !has(object.spec) || !has(oldObject.spec) || object.spec != oldObject.spec
  matchPolicy: Equivalent
  namespaceSelector:
    matchExpressions:
    - key: kubernetes.io/metadata.name
      operator: In
      values:
      - chart-a
      - chart-b
  rules:
  - apiGroups:
    - sluice.dev
    apiVersions:
    - v1alpha1
    operations:
    - CREATE
    - UPDATE
    resources:
    - replayjobs
    scope: Namespaced
  sideEffects: None
  timeoutSeconds: 5
- name: validate-users.sluice.dev
  admissionReviewVersions:
  - v1
  clientConfig:
    service:
      name: sluice-webhook
      namespace: chart
      path: /validate-users
      port: 443
  failurePolicy: Ignore
  matchConditions:
  - name: changes-the-spec
    expression: oldObject == null || !has(object.spec) || !has(oldObject.spec) || object.spec != oldObject.spec
  matchPolicy: Equivalent
  namespaceSelector:
    matchExpressions:
    - key: kubernetes.io/metadata.name
      operator: In
      values:
      - chart-a
      - chart-b
  rules:
  - apiGroups:
    - sluice.dev
    apiVersions:
    - v1alpha1
    operations:
    - CREATE
    - UPDATE
    resources:
    - users
    scope: Namespaced
  sideEffects: None
  timeoutSeconds: 5
- name: validate-deletedtopics.sluice.dev
  admissionReviewVersions:
  - v1
  clientConfig:
    service:
      name: sluice-webhook
      namespace: chart
      path: /validate-deletedtopics
      port: 443
  failurePolicy: Ignore
  matchConditions:
  - name: changes-the-spec
    expression: oldObject == null || !has(object.spec) || !has(oldObject.spec) || object.spec != oldObject.spec
  matchPolicy: Equivalent
  namespaceSelector:
    matchExpressions:
    - key: kubernetes.io/metadata.name
      operator: In
      values:
      - chart-a
      - chart-b
  rules:
  - apiGroups:
    - sluice.dev
    apiVersions:
    - v1alpha1
    operations:
    - CREATE
    - UPDATE
    resources:
    - deletedtopics
    scope: Namespaced
  sideEffects: None
  timeoutSeconds: 5
- name: validate-retentionholds.sluice.dev
  admissionReviewVersions:
  - v1
  clientConfig:
    service:
      name: sluice-webhook
      namespace: chart
      path: /validate-retentionholds
      port: 443
  failurePolicy: Ignore
  matchConditions:
  - name: changes-the-spec
    expression: oldObject == null || !has(object.spec) || !has(oldObject.spec) || object.spec != oldObject.spec
  matchPolicy: Equivalent
  namespaceSelector:
    matchExpressions:
    - key: kubernetes.io/metadata.name
      operator: In
      values:
      - chart-a
      - chart-b
  rules:
  - apiGroups:
    - sluice.dev
    apiVersions:
    - v1alpha1
    operations:
    - CREATE
    - UPDATE
    resources:
    - retentionholds
    scope: Namespaced
  sideEffects: None
  timeoutSeconds: 5
- name: validate-erasures.sluice.dev
  admissionReviewVersions:
  - v1
  clientConfig:
    service:
      name: sluice-webhook
      namespace: chart
      path: /validate-erasures
      port: 443
  failurePolicy: Ignore
  matchConditions:
  - name: changes-the-spec
    expression: oldObject == null || !has(object.spec) || !has(oldObject.spec) || object.spec != oldObject.spec
  matchPolicy: Equivalent
  namespaceSelector:
    matchExpressions:
    - key: kubernetes.io/metadata.name
      operator: In
      values:
      - chart-a
      - chart-b
  rules:
  - apiGroups:
    - sluice.dev
    apiVersions:
    - v1alpha1
    operations:
    - CREATE
    - UPDATE
    resources:
    - erasures
    scope: Namespaced
  sideEffects: None
  timeoutSeconds: 5
- name: validate-archives.sluice.dev
  admissionReviewVersions:
  - v1
  clientConfig:
    service:
      name: sluice-webhook
      namespace: chart
      path: /validate-archives
      port: 443
  failurePolicy: Ignore
  matchConditions:
  - name: changes-the-spec
    expression: oldObject == null || !has(object.spec) || !has(oldObject.spec) || object.spec != oldObject.spec
  matchPolicy: Equivalent
  namespaceSelector:
    matchExpressions:
    - key: kubernetes.io/metadata.name
      operator: In
      values:
      - chart-a
      - chart-b
  rules:
  - apiGroups:
    - sluice.dev
    apiVersions:
    - v1alpha1
    operations:
    - CREATE
    - UPDATE
    resources:
    - archives
    scope: Namespaced
  sideEffects: None
  timeoutSeconds: 5
- name: note-deletions.sluice.dev
  admissionReviewVersions:
  - v1
  clientConfig:
    service:
      name: sluice-webhook
      namespace: chart
      path: /note-deletions
      port: 443
  failurePolicy: Ignore
  matchConditions:
  - name: begins-a-deletion
    expression: '!has(oldObject.metadata.deletionTimestamp) && (oldObject.kind == ''MessagingCluster'' || has(oldObject.metadata.finalizers))'
  matchPolicy: Equivalent
  namespaceSelector:
    matchExpressions:
    - key: kubernetes.io/metadata.name
      operator: In
      values:
      - chart-a
      - chart-b
  rules:
  - apiGroups:
    - sluice.dev
    apiVersions:
    - v1alpha1
    operations:
    - DELETE
    resources:
    - messagingclusters
    - topics
    scope: Namespaced
  sideEffects: NoneOnDryRun
  timeoutSeconds: 5
