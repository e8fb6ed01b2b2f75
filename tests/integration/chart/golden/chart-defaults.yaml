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
  - nodes
  verbs:
  - get
  - list
- apiGroups:
  - ''
  resources:
  - persistentvolumes
  verbs:
  - get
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
  replicas: 1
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
        app.kubernetes.io/name: sluice
        app.kubernetes.io/instance: sluice
        app.kubernetes.io/component: operator
      annotations:
        kubectl.kubernetes.io/default-container: operator
    spec:
      serviceAccountName: sluice
      securityContext:
        runAsNonRoot: true
        seccompProfile:
          type: RuntimeDefault
      terminationGracePeriodSeconds: 30
      containers:
      - name: operator
        image: localhost/sluice/operator:0.7.0
        imagePullPolicy: IfNotPresent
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
          value: ''
        - name: SLUICE_LEASE
          value: sluice-operator
        - name: SLUICE_SERVICE
          value: sluice-webhook
        - name: SLUICE_WEBHOOK_SECRET
          value: sluice-webhook
        - name: SLUICE_WEBHOOK_CONFIGURATION
          value: chart-sluice
        - name: SLUICE_OPERATOR_IMAGE
          value: localhost/sluice/operator:0.7.0
        - name: SLUICE_BROKER_IMAGE
          value: localhost/sluice/broker:0.7.0-kafka-{version}
        - name: SLUICE_IMAGE_PULL_SECRETS
          value: ''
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
          value: INFO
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
    spec:
      restartPolicy: OnFailure
      terminationGracePeriodSeconds: 5
      serviceAccountName: sluice-uninstall
      securityContext:
        runAsNonRoot: true
        seccompProfile:
          type: RuntimeDefault
      containers:
      - name: let-go
        image: localhost/sluice/operator:0.7.0
        imagePullPolicy: IfNotPresent
        command:
        - python3
        - -m
        - sluice.kube.remove_finalizers
        env:
        - name: SLUICE_WATCH_NAMESPACES
          value: ''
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
