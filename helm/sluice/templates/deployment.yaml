apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "sluice.fullname" . }}
  namespace: {{ include "sluice.namespace" . }}
  labels:
    {{- include "sluice.labels" . | nindent 4 }}
    {{- include "sluice.commonLabels" (dict "root" $) }}
  {{- include "sluice.annotations" (dict "root" $) }}
spec:
  replicas: {{ .Values.replicas }}
  selector:
    matchLabels:
      {{- include "sluice.selectorLabels" . | nindent 6 }}
  strategy:
    {{- if .Values.strategy }}
    {{- toYaml .Values.strategy | nindent 4 }}
    {{- else if and .Values.hostNetwork (le (int .Values.replicas) 1) }}
    # The old pod has to stop first, because it uses the host's ports and there may be only one Kubernetes node. A
    # rolling update with maxUnavailable: 1 would do that too, but `helm --wait` would then not wait for the new pod.
    type: Recreate
    {{- else if .Values.hostNetwork }}
    type: RollingUpdate
    rollingUpdate:
      maxUnavailable: 1
      maxSurge: 0
    {{- else }}
    type: RollingUpdate
    rollingUpdate:
      # The new pod starts before the old pod stops, so that admission keeps working during an upgrade.
      maxUnavailable: 0
      maxSurge: 1
    {{- end }}
  template:
    metadata:
      labels:
        {{- with include "sluice.podLabels" . }}
        {{- . | nindent 8 }}
        {{- end }}
        {{- include "sluice.selectorLabels" . | nindent 8 }}
      annotations:
        kubectl.kubernetes.io/default-container: operator
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      serviceAccountName: {{ include "sluice.serviceAccountName" . }}
      {{- include "sluice.podPlacement" . | nindent 6 }}
      {{- if .Values.hostNetwork }}
      hostNetwork: true
      {{- end }}
      {{- with .Values.dnsPolicy | default (.Values.hostNetwork | default false | ternary "ClusterFirstWithHostNet" "") }}
      dnsPolicy: {{ . }}
      {{- end }}
      terminationGracePeriodSeconds: 30
      containers:
        - name: operator
          image: {{ include "sluice.operatorImage" . | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          command: [sluice, operator]
          env:
            {{- block "sluice.environment" . }}
            - name: SLUICE_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: SLUICE_POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: SLUICE_WATCH_NAMESPACES
              value: {{ join "," .Values.watchNamespaces | quote }}
            - name: SLUICE_LEASE
              value: {{ include "sluice.leaseName" . }}
            - name: SLUICE_SERVICE
              value: {{ include "sluice.fullname" . }}-webhook
            - name: SLUICE_WEBHOOK_SECRET
              value: {{ include "sluice.fullname" . }}-webhook
            - name: SLUICE_WEBHOOK_CONFIGURATION
              value: {{ include "sluice.clusterName" . }}
            - name: SLUICE_OPERATOR_IMAGE
              value: {{ include "sluice.operatorImage" . | quote }}
            - name: SLUICE_BROKER_IMAGE
              value: {{ include "sluice.brokerImage" . | quote }}
            {{- with .Values.broker.digests }}
            - name: SLUICE_BROKER_DIGESTS
              value: {{ $pairs := list }}{{ range $version, $digest := . }}{{ $pairs = append $pairs (printf "%s=%s" $version $digest) }}{{ end }}{{ join "," $pairs | quote }}
            {{- end }}
            - name: SLUICE_IMAGE_PULL_SECRETS
              value: {{ include "sluice.pullSecrets" . | quote }}
            {{- with include "sluice.globalPullSecrets" . }}
            - name: SLUICE_BROKER_PULL_SECRETS
              value: {{ . | quote }}
            {{- end }}
            - name: SLUICE_CLUSTER_DOMAIN
              value: {{ .Values.clusterDomain | default "cluster.local" | quote }}
            - name: SLUICE_REPLAY_CREDENTIALS_SECONDS
              value: {{ .Values.replays.credentialsSeconds | int | quote }}
            {{- with .Values.replays.resources }}
            - name: SLUICE_REPLAY_RESOURCES
              value: {{ toJson . | quote }}
            {{- end }}
            - name: SLUICE_REPLAY_APPROVING_SERVICE_ACCOUNTS
              value: {{ join "," (.Values.replays.approvingServiceAccounts | default list) | quote }}
            - name: SLUICE_CLOUD_IDENTITY_NAMESPACES
              value: {{ join "," ((.Values.cloudIdentity | default dict).namespaces | default list) | quote }}
            {{- if not .Values.allowOpenListeners }}
            - name: SLUICE_ALLOW_OPEN_LISTENERS
              value: "false"
            {{- end }}
            - name: SLUICE_METRICS_PORT
              value: {{ int .Values.metrics.port | quote }}
            - name: SLUICE_WEBHOOK_PORT
              value: {{ int .Values.webhook.port | quote }}
            - name: SLUICE_LOG_LEVEL
              value: {{ .Values.logLevel }}
            {{- $tracing := .Values.tracing | default dict }}
            {{- with $tracing.endpoint }}
            - name: OTEL_EXPORTER_OTLP_ENDPOINT
              value: {{ . | quote }}
            {{- end }}
            {{- with $tracing.headersSecret }}
            - name: OTEL_EXPORTER_OTLP_HEADERS
              valueFrom:
                secretKeyRef:
                  name: {{ . | quote }}
                  key: headers
            {{- end }}
            {{- with .Values.networkPolicy.metricsPeers }}
            - name: SLUICE_METRICS_PEERS
              value: {{ toJson . | quote }}
            {{- end }}
            {{- with .Values.networkPolicy.operatorPeers }}
            - name: SLUICE_OPERATOR_PEERS
              value: {{ toJson . | quote }}
            {{- end }}
            {{- end }}
            {{- include "sluice.checkValues" . }}
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - name: metrics
              containerPort: {{ int .Values.metrics.port }}
            - name: webhook
              containerPort: {{ int .Values.webhook.port }}
          startupProbe:
            httpGet:
              path: /healthz
              port: metrics
            periodSeconds: 2
            failureThreshold: 30
          livenessProbe:
            {{- $liveness := include "sluice.defaultLivenessProbe" . }}
            {{- include "sluice.withChanges" (dict "defaults" $liveness "changes" .Values.livenessProbe) | nindent 12 }}
          readinessProbe:
            {{- $readiness := include "sluice.defaultReadinessProbe" . }}
            {{- include "sluice.withChanges" (dict "defaults" $readiness "changes" .Values.readinessProbe) | nindent 12 }}
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          securityContext:
            {{- include "sluice.containerSecurity" . | nindent 12 }}
          volumeMounts:
            - name: tmp
              mountPath: /tmp
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        - name: tmp
          emptyDir:
            sizeLimit: 64Mi
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      topologySpreadConstraints:
        {{- range .Values.topologySpreadConstraints }}
        {{- /* A constraint without a labelSelector would count no pods, and so have no effect. */}}
        {{- $ownPods := dict "matchLabels" (include "sluice.selectorLabels" $ | fromYaml) }}
        {{- hasKey . "labelSelector" | ternary . (set (deepCopy .) "labelSelector" $ownPods) | list | toYaml | nindent 8 }}
        {{- else }}
        {{- range list "kubernetes.io/hostname" "topology.kubernetes.io/zone" }}
        - maxSkew: 1
          topologyKey: {{ . }}
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              {{- include "sluice.selectorLabels" $ | nindent 14 }}
        {{- end }}
        {{- end }}
