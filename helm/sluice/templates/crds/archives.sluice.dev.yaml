# Generated from operator/sluice/api by `python -m sluice.api.generate`; do not edit.
{{- if .Values.crds.install }}
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: archives.sluice.dev
  annotations:
    argocd.argoproj.io/sync-options: Prune=false
    helm.sh/resource-policy: keep
spec:
  group: sluice.dev
  names:
    kind: Archive
    listKind: ArchiveList
    plural: archives
    singular: archive
    shortNames:
    - sar
    categories:
    - sluice
  scope: Namespaced
  versions:
  - name: v1alpha1
    served: true
    storage: true
    schema:
      openAPIV3Schema:
        type: object
        description: An encrypted copy of a cluster's topics in a bucket, from which replays read and a lost cluster is restored.
        required:
        - spec
        properties:
          apiVersion:
            type: string
            description: Version of the schema of this object.
          kind:
            type: string
            description: Kind of this object.
          metadata:
            type: object
          spec:
            description: The topics to archive, the bucket, the root key, and how long records are kept.
            properties:
              clusterRef:
                description: The cluster to archive. It has to be in the same namespace.
                properties:
                  name:
                    description: Name of the MessagingCluster.
                    maxLength: 253
                    minLength: 1
                    type: string
                  namespace:
                    maxLength: 63
                    minLength: 1
                    type: string
                    description: Namespace of the MessagingCluster. Defaults to this object's namespace. A cluster in another
                      namespace must list this object's namespace in `spec.allowedNamespaces`.
                required:
                - name
                type: object
              topics:
                description: The topics to archive. Sluice's ledger, audit log and snapshots are always archived.
                properties:
                  all:
                    type: boolean
                    description: All topics, except for internal ones such as `__consumer_offsets`.
                  names:
                    description: Names of topics in Kafka.
                    items:
                      maxLength: 249
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                      - rule: self.matches('^(\\.{0,2}[a-zA-Z0-9_-]|\\.{3})[a-zA-Z0-9._-]*$')
                        message: 'the name of a topic isn''t a name that Kafka allows: use only letters, digits and the characters
                          "." "_" "-", and neither "." nor ".." alone'
                    maxItems: 1000
                    type: array
                    x-kubernetes-list-type: set
                  prefixes:
                    description: Prefixes of topic names in Kafka, without a wildcard, such as `shop.`.
                    items:
                      maxLength: 249
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                      - rule: self.matches('^(\\.{0,2}[a-zA-Z0-9_-]|\\.{3})[a-zA-Z0-9._-]*$')
                        message: 'the name of a topic isn''t a name that Kafka allows: use only letters, digits and the characters
                          "." "_" "-", and neither "." nor ".." alone'
                    maxItems: 100
                    type: array
                    x-kubernetes-list-type: set
                  selector:
                    description: Selects Topic objects by their labels, in all namespaces that the cluster allows.
                    properties:
                      matchLabels:
                        additionalProperties:
                          type: string
                        description: Labels that an object must have, with exactly these values.
                        type: object
                      matchExpressions:
                        description: Label selector requirements. An object must meet all of them.
                        items:
                          description: A condition on one label.
                          properties:
                            key:
                              description: Label.
                              type: string
                            operator:
                              description: '`In`, `NotIn`, `Exists` or `DoesNotExist`.'
                              type: string
                            values:
                              description: Values to compare with, if the operator is `In` or `NotIn`.
                              items:
                                type: string
                              type: array
                          required: &id002
                          - key
                          - operator
                          type: object
                        type: array
                    type: object
                  connectOffsets:
                    items:
                      maxLength: 249
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                      - rule: self.matches('^(\\.{0,2}[a-zA-Z0-9_-]|\\.{3})[a-zA-Z0-9._-]*$')
                        message: 'the name of a topic isn''t a name that Kafka allows: use only letters, digits and the characters
                          "." "_" "-", and neither "." nor ".." alone'
                    maxItems: 100
                    type: array
                    description: Names of the topics in which Kafka Connect stores the offsets of source connectors (`offset.storage.topic`).
                      These topics are archived, and a restore or a failover never makes their offsets newer than the records
                      that the connectors wrote.
                    x-kubernetes-list-type: set
                type: object
                x-kubernetes-validations:
                - message: 'topics selects nothing: set all: true, names, prefixes or selector'
                  rule: (has(self.all) && self.all) || has(self.selector) || (has(self.names) && size(self.names) > 0) ||
                    (has(self.prefixes) && size(self.prefixes) > 0)
              storage:
                description: The bucket.
                properties:
                  url:
                    description: 'Bucket and prefix: `s3://bucket/prefix`, `gs://bucket/prefix` or `az://container/prefix`.
                      Nothing else may use the prefix.'
                    maxLength: 500
                    type: string
                    x-kubernetes-validations:
                    - rule: self.matches('^(s3|gs|az)://[a-z0-9][a-z0-9._-]*(/[a-zA-Z0-9_=-][a-zA-Z0-9._=-]*)*/?$')
                      message: url has to be like s3://bucket/prefix, gs://bucket/prefix or az://container/prefix. Set a server's
                        address in storage.endpoint
                  endpoint:
                    maxLength: 500
                    type: string
                    description: Address of the storage service, if it isn't the cloud provider's default.
                    x-kubernetes-validations:
                    - rule: self.matches('^https?://[a-zA-Z0-9._:\\[\\]-]+(/[a-zA-Z0-9._/-]*)?$')
                      message: a server's address has to be a URL such as https://example.com:9000
                  region:
                    maxLength: 63
                    minLength: 1
                    type: string
                    description: Region of an S3 bucket.
                  secretName:
                    maxLength: 253
                    minLength: 1
                    type: string
                    description: Secret with credentials that may read, list and create objects. If it is unset, the archive
                      writer uses the cloud identity of `template.serviceAccountName`. The operator then uses its own identity,
                      provided that the Helm value `cloudIdentity.namespaces` lists this namespace.
                  operatorSecretName:
                    maxLength: 253
                    minLength: 1
                    type: string
                    description: 'Secret with credentials that may also delete objects. Only the operator reads it. Default:
                      `secretName`.'
                  caSecretRef:
                    description: CA certificate of `endpoint` in PEM format, if a private CA is used. It is trusted in addition
                      to the system's CAs. S3 requests for object versions and locks trust only this CA.
                    properties:
                      name:
                        description: Name of the Secret.
                        maxLength: 253
                        minLength: 1
                        type: string
                      key:
                        description: Key in the Secret's data.
                        maxLength: 253
                        minLength: 1
                        type: string
                    required: &id001
                    - name
                    - key
                    type: object
                  serverSideEncryption:
                    enum:
                    - AES256
                    - aws:kms
                    - aws:kms:dsse
                    type: string
                    description: 'Server-side encryption that each upload to S3 requests, for buckets whose policy requires
                      it. Default: `aws:kms` if `kmsKeyId` is set, and otherwise the bucket''s default encryption.'
                  kmsKeyId:
                    maxLength: 2048
                    type: string
                    description: ARN, id or alias of the KMS key with which S3 encrypts new objects.
                    x-kubernetes-validations:
                    - rule: self.matches('^[a-zA-Z0-9:/_.-]+$')
                      message: kmsKeyId has to be the ARN, the id or the alias of a KMS key
                required:
                - url
                type: object
                x-kubernetes-validations:
                - message: 'serverSideEncryption and kmsKeyId only apply to S3: remove them, and set the bucket''s default
                    key instead'
                  rule: self.url.startsWith('s3://') || !(has(self.serverSideEncryption) || has(self.kmsKeyId))
                - message: 'AES256 doesn''t use a KMS key: remove kmsKeyId, or set serverSideEncryption to aws:kms'
                  rule: '!has(self.kmsKeyId) || !has(self.serverSideEncryption) || self.serverSideEncryption != ''AES256'''
              encryption:
                description: The root key. Without it, nobody can read the archive.
                properties:
                  secretName:
                    maxLength: 253
                    minLength: 1
                    type: string
                    description: Secret that contains the root key (32 random bytes in base64) under any name. During a rotation,
                      it contains two keys.
                  confirmedCopy:
                    maxLength: 64
                    minLength: 1
                    type: string
                    description: Fingerprint of the root key in the Secret that Sluice encrypts with. By setting it, you confirm
                      that you have a copy of this key outside this Kubernetes cluster. Until then, nothing is archived, and
                      the `Ready` condition shows the fingerprint. Changing the value rotates the root key.
                  vault:
                    description: Stores the root key in Vault or OpenBao instead of a Secret. To rotate the key, set the `sluice.dev/rotate`
                      annotation to a new value with `kubectl annotate --field-manager=sluice-cli`.
                    properties:
                      address:
                        description: Address of the server, such as `https://vault.example.com:8200`.
                        maxLength: 500
                        type: string
                        x-kubernetes-validations:
                        - rule: self.matches('^https?://[a-zA-Z0-9._:\\[\\]-]+(/[a-zA-Z0-9._/-]*)?$')
                          message: a server's address has to be a URL such as https://example.com:9000
                      secretName:
                        description: Secret that contains a Vault token in the key `token`.
                        maxLength: 253
                        minLength: 1
                        type: string
                      mount:
                        description: Path of the transit engine.
                        maxLength: 200
                        type: string
                        x-kubernetes-validations:
                        - rule: self.matches('^[a-zA-Z0-9_-]+(/[a-zA-Z0-9_-]+)*$')
                          message: mount has to be a path without a leading or trailing slash, such as transit
                      namespace:
                        maxLength: 200
                        type: string
                        description: Vault namespace, if the server uses namespaces.
                        x-kubernetes-validations:
                        - rule: self.matches('^[a-zA-Z0-9_/-]+$')
                          message: namespace may have only letters, digits and the characters "_" "-" "/"
                      keyPrefix:
                        description: Sluice creates and owns the transit key `<keyPrefix>-<archive id>`.
                        maxLength: 63
                        type: string
                        x-kubernetes-validations:
                        - rule: self.matches('^[a-zA-Z0-9_-]+$')
                          message: keyPrefix may have only letters, digits and the characters "_" "-"
                      caSecretRef:
                        description: CA certificate of `address` in PEM format, if a private CA is used. It is trusted in
                          addition to the system's CAs.
                        properties:
                          name:
                            description: Name of the Secret.
                            maxLength: 253
                            minLength: 1
                            type: string
                          key:
                            description: Key in the Secret's data.
                            maxLength: 253
                            minLength: 1
                            type: string
                        required: *id001
                        type: object
                    required:
                    - address
                    - secretName
                    type: object
                type: object
                x-kubernetes-validations:
                - message: 'encryption needs one root key: set either secretName or vault'
                  rule: has(self.secretName) != has(self.vault)
                - message: 'confirmedCopy only applies to a root key in a Secret: remove it, because Vault stores the key'
                  rule: '!has(self.confirmedCopy) || !has(self.vault)'
              keep:
                description: How long records and restore points are kept in the archive, such as `400d`. A record is kept
                  until the last restore point that includes it expires.
                maxLength: 32
                type: string
                x-kubernetes-validations:
                - rule: self.matches('^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$')
                  message: 'a duration must consist of numbers with units, such as 7d, 1d12h, 2w or 7y. The units are y (365
                    days), w, d, h, m (minutes), s and ms, and y, w and d need whole numbers. Write months in days: 183d for
                    six months'
              lateAfter:
                description: The Archive stops being `Ready` when its newest restore point is older than this. The `SluiceArchiveBehind`
                  alert fires eight minutes later. A partition with an open transaction may be an additional 15 minutes behind.
                maxLength: 32
                type: string
                x-kubernetes-validations:
                - rule: self.matches('^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$')
                  message: 'a duration must consist of numbers with units, such as 7d, 1d12h, 2w or 7y. The units are y (365
                    days), w, d, h, m (minutes), s and ms, and y, w and d need whole numbers. Write months in days: 183d for
                    six months'
              lock:
                description: Locks each object for the `keep` period, in an S3 bucket with Object Lock. With `Compliance`,
                  nobody can delete an object earlier, and no change of the Archive makes its records expire earlier. With
                  `Governance`, users with a special permission can.
                enum:
                - Compliance
                - Governance
                type: string
              verify:
                description: Decrypts and checks the whole archive on a schedule. To verify it once, set the `sluice.dev/verify`
                  annotation to a new value with `kubectl annotate --field-manager=sluice-cli`.
                properties:
                  schedule:
                    description: Cron schedule for verifications, in UTC, such as `0 3 * * 0`.
                    maxLength: 100
                    type: string
                    x-kubernetes-validations:
                    - rule: self.matches('^[ \\t\\n\\f\\r]*([^ \\t\\n\\f\\r]+[ \\t\\n\\f\\r]+){4}[^ \\t\\n\\f\\r]+[ \\t\\n\\f\\r]*$')
                      message: 'schedule must be a cron expression with five fields: minute, hour, day of month, month, day
                        of week'
                required:
                - schedule
                type: object
              regions:
                items:
                  maxLength: 63
                  minLength: 1
                  type: string
                  x-kubernetes-validations:
                  - rule: self.matches('^[A-Za-z0-9]([A-Za-z0-9._-]*[A-Za-z0-9])?$')
                    message: a region has to be a label value, such as eu-west-1
                maxItems: 32
                minItems: 1
                type: array
                description: All regions in which the bucket stores data. A Topic with `spec.residency` is archived only if
                  its residency lists all of these regions.
                x-kubernetes-list-type: set
              allowShorterKeep:
                maxLength: 32
                type: string
                description: To confirm a shorter `keep`, which deletes older records, set this field to the same value. Records
                  with a `Compliance` lock are kept until the lock ends, unless their topic's `atMost` is shorter. The bucket's
                  own retention policy doesn't keep records readable.
                x-kubernetes-validations:
                - rule: self.matches('^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$')
                  message: 'a duration must consist of numbers with units, such as 7d, 1d12h, 2w or 7y. The units are y (365
                    days), w, d, h, m (minutes), s and ms, and y, w and d need whole numbers. Write months in days: 183d for
                    six months'
              allowMissing:
                items:
                  maxLength: 200
                  minLength: 1
                  type: string
                maxItems: 2000
                type: array
                description: Confirms that missing or damaged objects won't be put back, so that an Erasure or a replacement
                  of leaked keys may destroy their encryption keys. Copy the entries from `status.erasures.unreadable.objects`.
                  An entry that ends with `/` applies to all objects in that directory, including those that are lost later.
                  Intact objects are never affected.
              allowTakeoverFrom:
                maxLength: 64
                minLength: 1
                type: string
                description: To take over an archive that another Kafka cluster has written so far, set this field to that
                  cluster's id. That cluster's archive writer then stops.
              standbys:
                items:
                  maxLength: 64
                  type: string
                  x-kubernetes-validations:
                  - rule: self.matches('^[0-9a-f]+$')
                    message: standbys has to list ids such as 4e57635c7f, not names. kubectl sluice standby show prints a
                      standby's id
                maxItems: 100
                type: array
                description: Ids of the standbys for which this cluster may be closed, from their `status.restore.standby.id`.
                  Each also has to prove that it has the root key. An empty list allows none. If the field is unset, any standby
                  can close this cluster, and so can anyone who has the archive writer's keys. Removing an id also drops a
                  lost standby from `status.handover.standbys`.
                x-kubernetes-list-type: set
              template:
                description: Settings for the pods of the archive writer, maintenance Jobs and restore workers.
                properties:
                  labels:
                    additionalProperties:
                      type: string
                    description: Additional labels.
                    type: object
                  annotations:
                    additionalProperties:
                      type: string
                    description: Additional annotations.
                    type: object
                  nodeSelector:
                    additionalProperties:
                      type: string
                    description: Labels that a Kubernetes node must have.
                    type: object
                  tolerations:
                    description: Tolerations.
                    items:
                      description: A taint that pods tolerate.
                      properties:
                        key:
                          type: string
                          description: Key of the taint. If empty, all keys match.
                        operator:
                          type: string
                          description: How the key and the value are compared. Defaults to `Equal`.
                        value:
                          type: string
                          description: Value of the taint.
                        effect:
                          type: string
                          description: Effect of the taint. If empty, all effects match.
                        tolerationSeconds:
                          type: integer
                          description: How many seconds the pod tolerates a `NoExecute` taint. By default, there is no limit.
                          format: int64
                      type: object
                    type: array
                  affinity:
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                    description: Affinity. For Kafka nodes, it replaces Sluice's default, which runs the pods on different
                      Kubernetes nodes.
                  topologySpreadConstraints:
                    description: Topology spread constraints. For Kafka nodes they replace Sluice's default, which spreads
                      the pods over zones and Kubernetes nodes.
                    items:
                      description: Constraint on the spread of pods over Kubernetes nodes.
                      properties:
                        maxSkew:
                          description: Largest permitted difference between the numbers of pods in two domains.
                          type: integer
                          format: int64
                        topologyKey:
                          description: Key of a node label. Nodes with the same value form a domain, and pods are spread over
                            the domains.
                          type: string
                        whenUnsatisfiable:
                          description: '`DoNotSchedule` or `ScheduleAnyway`.'
                          type: string
                        labelSelector:
                          description: Selects the pods that are counted in each domain.
                          properties:
                            matchLabels:
                              additionalProperties:
                                type: string
                              description: Labels that an object must have, with exactly these values.
                              type: object
                            matchExpressions:
                              description: Label selector requirements. An object must meet all of them.
                              items:
                                description: A condition on one label.
                                properties:
                                  key:
                                    description: Label.
                                    type: string
                                  operator:
                                    description: '`In`, `NotIn`, `Exists` or `DoesNotExist`.'
                                    type: string
                                  values:
                                    description: Values to compare with, if the operator is `In` or `NotIn`.
                                    items:
                                      type: string
                                    type: array
                                required: *id002
                                type: object
                              type: array
                          type: object
                        matchLabelKeys:
                          description: Keys of pod labels. A pod is counted only if its values for these labels match this
                            pod's.
                          items:
                            type: string
                          type: array
                        minDomains:
                          type: integer
                          description: Minimum number of domains (values of `topologyKey`) over which pods are spread.
                          format: int64
                        nodeAffinityPolicy:
                          type: string
                          description: Whether the pod's node affinity is respected (`Honor`) or not (`Ignore`) when domains
                            are counted.
                        nodeTaintsPolicy:
                          type: string
                          description: '`Honor` or `Ignore` taints.'
                      required:
                      - maxSkew
                      - topologyKey
                      - whenUnsatisfiable
                      type: object
                    type: array
                  imagePullSecrets:
                    description: Names of Secrets for pulling the image.
                    items:
                      type: string
                    type: array
                  priorityClassName:
                    type: string
                    description: Priority class.
                  serviceAccountName:
                    maxLength: 253
                    minLength: 1
                    type: string
                    description: ServiceAccount of the pods, such as one with a cloud identity.
                  securityContext:
                    description: Security context of the pods. Fields that aren't set keep Sluice's values.
                    properties:
                      runAsNonRoot:
                        type: boolean
                        description: Must be `true`, because Sluice runs nothing as root.
                      runAsUser:
                        maximum: 2147483647
                        minimum: 1
                        type: integer
                        description: User that runs the containers and owns the files on the volumes. Defaults to 1001. OpenShift
                          may require a user from the namespace's range.
                        format: int32
                      runAsGroup:
                        maximum: 2147483647
                        minimum: 0
                        type: integer
                        description: Group of the user that runs the containers. Defaults to 1001.
                        format: int32
                      fsGroup:
                        maximum: 2147483647
                        minimum: 0
                        type: integer
                        description: Group that owns the volumes. Defaults to 1001.
                        format: int32
                      fsGroupChangePolicy:
                        type: string
                        description: When Kubernetes changes the group of the volumes' files to `fsGroup`. Defaults to `OnRootMismatch`.
                      supplementalGroups:
                        items:
                          type: integer
                          format: int64
                        type: array
                        description: Additional groups of the user that runs the containers.
                      supplementalGroupsPolicy:
                        type: string
                        description: Whether the groups that the image defines for the user apply as well.
                      appArmorProfile:
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                        description: AppArmor profile.
                      seLinuxOptions:
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                        description: SELinux labels.
                      seLinuxChangePolicy:
                        type: string
                        description: How SELinux labels are applied to volumes.
                      seccompProfile:
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                        description: Seccomp profile. Defaults to `RuntimeDefault`.
                      sysctls:
                        items:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        type: array
                        description: Kernel parameters of the pod.
                    type: object
                    x-kubernetes-validations:
                    - message: 'runAsNonRoot has to be true: Sluice runs nothing as root. A sidecar that needs root can set
                        it in its own securityContext'
                      rule: '!has(self.runAsNonRoot) || self.runAsNonRoot'
                  containerSecurityContext:
                    description: Security context of the container that Sluice runs. Fields that aren't set keep Sluice's
                      values.
                    properties:
                      allowPrivilegeEscalation:
                        type: boolean
                        description: Whether the container may gain privileges. Defaults to `false`.
                      capabilities:
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                        description: Linux capabilities. By default, all are dropped.
                      privileged:
                        type: boolean
                        description: Must be `false`, because Sluice runs no privileged containers.
                      procMount:
                        type: string
                        description: How `/proc` is mounted.
                      readOnlyRootFilesystem:
                        type: boolean
                        description: Whether the root file system is read-only. Defaults to `true`.
                      runAsNonRoot:
                        type: boolean
                        description: Must be `true`, because Sluice runs nothing as root.
                      runAsUser:
                        type: integer
                        description: Not allowed here. Set it in `template.securityContext` instead.
                        format: int64
                      runAsGroup:
                        type: integer
                        description: Not allowed here. Set it in `template.securityContext` instead.
                        format: int64
                      appArmorProfile:
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                        description: AppArmor profile.
                      seLinuxOptions:
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                        description: SELinux labels.
                      seccompProfile:
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                        description: 'Seccomp profile. Default: the pod''s.'
                    type: object
                    x-kubernetes-validations:
                    - message: 'runAsUser and runAsGroup apply to the whole pod: set them in template.securityContext instead'
                      rule: '!has(self.runAsUser) && !has(self.runAsGroup)'
                    - message: 'this container never runs as root or privileged: remove runAsNonRoot and privileged, or set
                        runAsNonRoot: true and privileged: false'
                      rule: (!has(self.runAsNonRoot) || self.runAsNonRoot) && (!has(self.privileged) || !self.privileged)
                  resources:
                    description: Requests and limits of each worker. Unset values come from the chart's `replays.resources`,
                      or default to requests of 100m CPU and 160Mi of memory, and a limit of 320Mi. A lower memory limit is
                      rejected.
                    properties:
                      requests:
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                        description: Resource requests of the container, such as `cpu` and `memory`.
                      limits:
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                        description: Resource limits of the container, such as `cpu` and `memory`.
                    type: object
                  env:
                    description: Environment variables of the workers.
                    items:
                      description: An environment variable.
                      properties:
                        name:
                          description: Name of the variable.
                          maxLength: 128
                          minLength: 1
                          type: string
                        value:
                          type: string
                          description: Value of the variable. `$(OTHER)` is replaced by the value of a variable defined earlier
                            in the list.
                        valueFrom:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                          description: 'Source of the value: `secretKeyRef`, `configMapKeyRef`, `fieldRef` or `resourceFieldRef`.'
                      required:
                      - name
                      type: object
                    maxItems: 100
                    type: array
                    x-kubernetes-list-map-keys:
                    - name
                    x-kubernetes-list-type: map
                    x-kubernetes-validations:
                    - message: 'variables that start with LD_, PYTHON, SLUICE_ control which code the worker runs, so only
                        Sluice may set them: remove them from env'
                      rule: self.all(v, !(v.name in []) && !['LD_', 'PYTHON', 'SLUICE_'].exists(p, v.name.startsWith(p)))
                type: object
            required:
            - clusterRef
            - topics
            - storage
            - encryption
            - keep
            type: object
            x-kubernetes-validations:
            - fieldPath: .lock
              message: 'Sluice can lock objects only in S3: remove lock, or use an s3:// bucket'
              rule: '!has(self.lock) || self.storage.url.startsWith(''s3://'')'
            - fieldPath: .keep
              message: 'keep is less than a day (m means minutes): set at least 1d'
              rule: '!self.keep.matches(''^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$'')
                || (self.keep.contains(''y'') ? int(self.keep.substring(0, self.keep.indexOf(''y''))) * 31536000000 : 0) +
                (self.keep.contains(''w'') ? int(self.keep.substring(self.keep.indexOf(''y'') + 1, self.keep.indexOf(''w'')))
                * 604800000 : 0) + (self.keep.contains(''d'') ? int(self.keep.substring((self.keep.contains(''w'') ? self.keep.indexOf(''w'')
                : self.keep.indexOf(''y'')) + 1, self.keep.indexOf(''d''))) * 86400000 : 0) + duration(self.keep.substring((self.keep.contains(''d'')
                ? self.keep.indexOf(''d'') : (self.keep.contains(''w'') ? self.keep.indexOf(''w'') : self.keep.indexOf(''y'')))
                + 1) + ''0s'').getMilliseconds() >= 86400000'
            - fieldPath: .lateAfter
              message: 'lateAfter is so short that even a healthy Archive would be reported as late: set at least 1m'
              rule: '!has(self.lateAfter) || !self.lateAfter.matches(''^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$'')
                || (self.lateAfter.contains(''y'') ? int(self.lateAfter.substring(0, self.lateAfter.indexOf(''y''))) * 31536000000
                : 0) + (self.lateAfter.contains(''w'') ? int(self.lateAfter.substring(self.lateAfter.indexOf(''y'') + 1, self.lateAfter.indexOf(''w'')))
                * 604800000 : 0) + (self.lateAfter.contains(''d'') ? int(self.lateAfter.substring((self.lateAfter.contains(''w'')
                ? self.lateAfter.indexOf(''w'') : self.lateAfter.indexOf(''y'')) + 1, self.lateAfter.indexOf(''d''))) * 86400000
                : 0) + duration(self.lateAfter.substring((self.lateAfter.contains(''d'') ? self.lateAfter.indexOf(''d'') :
                (self.lateAfter.contains(''w'') ? self.lateAfter.indexOf(''w'') : self.lateAfter.indexOf(''y''))) + 1) + ''0s'').getMilliseconds()
                >= 60000'
          status:
            description: The state of the archive in the bucket.
            properties:
              observedGeneration:
                type: integer
                description: The `metadata.generation` that this status is based on. It is -1 until the operator first reconciles
                  the object.
                format: int64
              conditions:
                description: Conditions, one of each type.
                items:
                  description: A condition in the shape of `metav1.Condition`.
                  properties:
                    type:
                      description: Name of the condition, such as `Ready`.
                      type: string
                    status:
                      description: Status of the condition.
                      enum:
                      - 'True'
                      - 'False'
                      - Unknown
                      type: string
                    reason:
                      description: Reason for the status, as one word from a fixed list.
                      type: string
                    message:
                      default: ''
                      description: What happened, why, and what to do.
                      type: string
                    observedGeneration:
                      type: integer
                      description: The `metadata.generation` that this condition is based on.
                      format: int64
                    lastTransitionTime:
                      description: When `status` last changed.
                      type: string
                  required:
                  - type
                  - status
                  - reason
                  - lastTransitionTime
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              archiveId:
                type: string
                description: Id of the archive in the bucket.
              timeline:
                type: integer
                description: Number of the archive generation, which is the period in which one Kafka cluster writes the archive.
                  Each restore or takeover starts a new generation.
                format: int64
              kafkaId:
                type: string
                description: Id of the Kafka cluster that this archive generation is written from.
              lastCommit:
                description: The newest archive commit that Sluice has seen. Sluice reports damage if it disappears from the
                  bucket.
                properties:
                  number:
                    description: Its number.
                    type: integer
                    format: int64
                  hash:
                    description: SHA-256 hash of its object, which also covers all earlier ones.
                    type: string
                required: &id003
                - number
                - hash
                type: object
              lastAmendment:
                description: The newest amendment that Sluice has seen. An amendment is an object that records a change such
                  as an erased key. If it disappears from the bucket, Sluice publishes a warning Event and checks all erased
                  keys and locks again.
                properties:
                  number:
                    description: Its number.
                    type: integer
                    format: int64
                  hash:
                    description: SHA-256 hash of its object, which also covers all earlier ones.
                    type: string
                required: *id003
                type: object
              restorePoint:
                format: date-time
                type: string
                description: Time of the newest restore point. If the cluster were lost, later records couldn't be restored.
              olderPoints:
                description: How far back restore points reach.
                properties:
                  oldest:
                    description: Time of the oldest restore point.
                    format: date-time
                    type: string
                  wholeSince:
                    format: date-time
                    type: string
                    description: From this time onward, no restore point has lost records to expiry or known damage. Unset
                      if even the newest restore point is missing records.
                  exactSince:
                    format: date-time
                    type: string
                    description: Restore points from this time onward also restore compacted topics exactly. Earlier restore
                      points may be missing keys that changed later. Unset if even the newest restore point isn't exact.
                required:
                - oldest
                type: object
              heldBack:
                description: Partitions that the newest restore point includes only up to an open transaction. Not set if
                  the restore point includes the committed records behind that transaction.
                properties:
                  count:
                    description: Number of affected partitions.
                    type: integer
                    format: int64
                  partitions:
                    description: Names of the first 20 partitions.
                    items:
                      type: string
                    type: array
                  since:
                    description: Time up to which the restore point includes all records of these partitions. The offsets
                      of all groups are also from this time.
                    format: date-time
                    type: string
                required:
                - count
                - partitions
                - since
                type: object
              topics:
                type: integer
                description: Number of archived topics, including Sluice's own.
                format: int64
              topicNames:
                description: Names of the archived topics, excluding Sluice's own. The list is truncated at 500 kB.
                items:
                  type: string
                type: array
              ownTopics:
                description: Sluice's own topics that are archived.
                items:
                  type: string
                type: array
              internalTopics:
                description: Topics that `spec.topics` matches, but that aren't archived because they are internal.
                items:
                  type: string
                type: array
              unlistedConnectOffsets:
                items:
                  type: string
                type: array
                description: Topics that seem to contain the offsets of Kafka Connect, but that aren't in `spec.topics.connectOffsets`.
              rootKey:
                type: string
                description: Fingerprint or version of the root key that all keyrings are encrypted with.
              rotated:
                type: string
                description: Value of the `sluice.dev/rotate` annotation for the last completed rotation.
              transitKey:
                description: The last version that Sluice has added to the root key in Vault or OpenBao. Vault backups must
                  include it.
                properties:
                  version:
                    description: Its number.
                    type: integer
                    format: int64
                  addedAt:
                    description: When Sluice reported this version. Later backups of Vault contain it.
                    format: date-time
                    type: string
                  request:
                    type: string
                    description: Value of the `sluice.dev/rotate` annotation, if it triggered this version.
                required:
                - version
                - addedAt
                type: object
              checkedGeneration:
                type: integer
                description: The `metadata.generation` at which the bucket passed Sluice's checks.
                format: int64
              writerSince:
                format: date-time
                type: string
                description: When the archive writer received its credentials.
              verification:
                description: The last verification. The `Verified` condition reports its result.
                properties:
                  startTime:
                    description: When the verification started.
                    format: date-time
                    type: string
                  request:
                    type: string
                    description: Value of the `sluice.dev/verify` annotation when the verification started.
                  completionTime:
                    format: date-time
                    type: string
                    description: When it ended.
                  percent:
                    type: integer
                    description: Progress of a running verification.
                    format: int64
                  defects:
                    type: string
                    description: The first defects that the verification found.
                required:
                - startTime
                type: object
              retention:
                description: The daily expiry.
                properties:
                  keep:
                    description: The `keep` period in effect. Shortening it requires `allowShorterKeep`.
                    type: string
                  lockedKeep:
                    type: string
                    description: The longer `keep` period for which earlier records are locked in `Compliance` mode. They
                      don't expire before their locks end.
                  lockedUntil:
                    format: date-time
                    type: string
                    description: When the last lock from the `lockedKeep` period ends.
                  checkedAt:
                    description: When Sluice last looked for records to expire.
                    format: date-time
                    type: string
                  delay:
                    type: string
                    description: Why records older than `keep` didn't expire in the last check.
                required:
                - keep
                - checkedAt
                type: object
              cleanedDays:
                description: Expired days that still have data in the bucket, because it is needed or locked.
                items:
                  description: Expired days for which Sluice has deleted all packs that can be deleted.
                  properties:
                    firstDay:
                      description: The first of these days.
                      type: string
                    lastDay:
                      description: The last of these days.
                      type: string
                    cause:
                      description: Hash of the reasons why the remaining packs are kept. When it changes, Sluice checks these
                        days again.
                      type: string
                    lockedUntil:
                      format: date-time
                      type: string
                      description: When a lock on some of the remaining packs ends.
                  required:
                  - firstDay
                  - lastDay
                  - cause
                  type: object
                type: array
              locks:
                description: Progress of extending the object locks.
                properties:
                  bucket:
                    description: Location of the locked objects. A copy of the archive in another location has its own locks.
                    type: string
                  keep:
                    type: string
                    description: The period for which new objects are locked.
                  shorter:
                    description: Locks that end before `keep` has passed. Sluice extends them for held records.
                    properties:
                      keep:
                        description: The shortest period for which these records were locked.
                        type: string
                      writtenUntil:
                        description: Records that were archived until this time may have such a lock.
                        format: date-time
                        type: string
                    required:
                    - keep
                    - writtenUntil
                    type: object
                  amendments:
                    description: Locks on the amendment objects, which are needed to read any record.
                    properties:
                      last:
                        description: Number of the last locked object.
                        type: integer
                        format: int64
                      until:
                        description: All of these objects are locked until at least this time.
                        format: date-time
                        type: string
                      round:
                        description: The extension that is in progress.
                        properties:
                          last:
                            description: The last object number that the extension has reached.
                            type: integer
                            format: int64
                          until:
                            description: When the extended locks expire.
                            format: date-time
                            type: string
                        required: &id004
                        - last
                        - until
                        type: object
                    required: &id005
                    - last
                    - until
                    type: object
                  commits:
                    description: Locks on archive commits that are kept beyond `keep`, and on their data.
                    properties:
                      last:
                        description: Number of the last locked object.
                        type: integer
                        format: int64
                      until:
                        description: All of these objects are locked until at least this time.
                        format: date-time
                        type: string
                      round:
                        description: The extension that is in progress.
                        properties:
                          last:
                            description: The last object number that the extension has reached.
                            type: integer
                            format: int64
                          until:
                            description: When the extended locks expire.
                            format: date-time
                            type: string
                        required: *id004
                        type: object
                    required: *id005
                    type: object
                  topicIds:
                    description: Ids of the topics that these commits are kept for.
                    items:
                      type: string
                    type: array
                  listings:
                    type: string
                    description: Hash of the rewritten data of these topics.
                required:
                - bucket
                - amendments
                type: object
              leftOutForAtMost:
                description: Topics that aren't archived, because `keep` would exceed the `atMost` of their retention class.
                items:
                  type: string
                type: array
              beyondAtMost:
                description: Topics whose archived records are kept for longer than the `atMost` of their retention class.
                items:
                  type: string
                type: array
              keptByStandbys:
                items:
                  type: string
                type: array
                description: Topics whose retention class has an `atMost`, and of which a standby keeps a copy that no longer
                  follows the archive. The records remain in that copy without a time limit.
              erasures:
                description: Progress of removing erased records from the bucket.
                properties:
                  done:
                    default: 0
                    description: Erased keys below this number have been removed, except for those in `held`.
                    type: integer
                    format: int64
                  held:
                    description: Erased keys whose removal is waiting for a hold to end, or for the objects in `unreadable`.
                    items:
                      type: integer
                      format: int64
                    type: array
                  due:
                    default: 0
                    description: The next Job removes the erased keys below this number.
                    type: integer
                    format: int64
                  after:
                    format: date-time
                    type: string
                    description: When the next Job starts.
                  error:
                    type: string
                    description: Why the last Job failed.
                  unreadable:
                    description: Objects that the last Job couldn't read. Erasures in the affected topics wait until these
                      objects are put back, or are listed in `spec.allowMissing`.
                    properties:
                      objects:
                        description: 'Entries for `spec.allowMissing`: the names of the objects or, if there are many, their
                          directories.'
                        items:
                          type: string
                        type: array
                      message:
                        description: What can't be read.
                        type: string
                    required:
                    - objects
                    - message
                    type: object
                  damaged:
                    items:
                      type: integer
                      format: int64
                    type: array
                    description: The last 1,000 erased keys in whose topics a Job couldn't read all records.
                type: object
              keyReplacement:
                description: The last replacement of encryption keys.
                properties:
                  request:
                    description: Value of the annotation `sluice.dev/replace-keys`.
                    type: string
                  by:
                    description: Who set the annotation.
                    type: string
                  topicIds:
                    description: Ids of the topics whose keys are replaced.
                    items:
                      type: string
                    type: array
                  firstDay:
                    default: ''
                    description: First day for which keys are replaced.
                    type: string
                  lastDay:
                    default: ''
                    description: Last day for which keys are replaced.
                    type: string
                  after:
                    format: date-time
                    type: string
                    description: When the Job that re-encrypts the records starts.
                  completionTime:
                    format: date-time
                    type: string
                    description: When it ended.
                  message:
                    default: ''
                    description: Current progress, or how long the old keys can still decrypt data.
                    type: string
                  nextRequest:
                    type: string
                    description: A later value of the annotation. The archive writer already has new keys for this request,
                      but its Job is waiting.
                required:
                - request
                - by
                type: object
              rewriting:
                type: string
                description: Set to `erase` or `rekey` while a Job is rewriting records. No record data is deleted during
                  that time.
              handover:
                description: The state of this cluster as a primary. Only set if a standby follows the archive.
                properties:
                  stage:
                    description: '`Open`: no promotion is in progress. `Requested`: a switchover is waiting to start. `Closing`:
                      the cluster rejects writes, and its last records are being archived. `Closed`: the cluster is waiting
                      for the standby to copy these records and take over. `Promoted`: a standby has replaced this cluster.'
                    type: string
                  message:
                    description: What is happening, and what you have to do.
                    type: string
                  standbys:
                    description: The MessagingClusters that the archive lists as standbys, as `namespace/name`. Sluice can't
                      tell from here whether they are still following.
                    items:
                      type: string
                    type: array
                  warnings:
                    items:
                      type: string
                    type: array
                    description: 'Problems with `spec.standbys`: the field is unset, a listed standby can''t prove that it
                      has the root key, or this cluster remains open after a failover.'
                  id:
                    type: string
                    description: Id of the promotion. To cancel a switchover from this side, set the `sluice.dev/cancel-switchover`
                      annotation to this value with `kubectl annotate --field-manager=sluice-cli`.
                  mode:
                    description: The kind of promotion.
                    enum:
                    - Switchover
                    - Failover
                    type: string
                  newPrimary:
                    type: string
                    description: The standby that is promoted, as `namespace/name` of the MessagingCluster in its own Kubernetes
                      cluster. In the stage `Open`, it is set only if `spec.standbys` keeps this cluster open after that promotion.
                  newPrimaryKafkaId:
                    type: string
                    description: Id of that standby's Kafka cluster.
                  strandedOffsets:
                    type: integer
                    description: After the promotion, the number of offsets that the new primary doesn't have, including transaction
                      markers and aborted records. Not set until Sluice has counted them.
                    format: int64
                  mayHaveMore:
                    type: boolean
                    description: True if the new primary may be missing further records, for example because this cluster
                      is still open. `message` explains why.
                  strandedPartitions:
                    type: integer
                    description: Number of partitions with such offsets.
                    format: int64
                  stranded:
                    items:
                      description: Offsets of the previous primary whose records the new primary doesn't have.
                      properties:
                        topic:
                          description: Name of the topic.
                          type: string
                        partition:
                          description: Number of the partition.
                          type: integer
                          format: int64
                        start:
                          description: The first missing offset.
                          type: integer
                          format: int64
                        end:
                          description: The offset after the last missing one.
                          type: integer
                          format: int64
                      required:
                      - topic
                      - partition
                      - start
                      - end
                      type: object
                    type: array
                    description: These offsets, with one range for each partition. The list is truncated at 500 kB.
                  compacted:
                    items:
                      type: string
                    type: array
                    description: The compacted topics in `stranded`. Their replay has to skip keys that the new primary has
                      newer values for.
                  stateTopics:
                    items:
                      type: string
                    type: array
                    description: The topics in `stranded` that contain applications' state. Don't replay their records, because
                      these wouldn't match the consumer groups' offsets on the new primary.
                required:
                - stage
                - message
                type: object
            type: object
            default:
              observedGeneration: -1
        x-kubernetes-validations:
        - rule: '!has(oldSelf.spec.clusterRef) || self.spec.clusterRef == oldSelf.spec.clusterRef || (has(oldSelf.status)
            && has(oldSelf.status.conditions) && !has(oldSelf.status.writerSince) && oldSelf.status.conditions.exists(c, c.type
            == ''Ready'' && c.reason == ''ClusterNotFound''))'
          message: 'clusterRef can''t be changed after Sluice has found the cluster: create another Archive'
          fieldPath: .spec.clusterRef
    subresources:
      status: {}
    additionalPrinterColumns:
    - name: Cluster
      type: string
      jsonPath: .spec.clusterRef.name
    - name: Topics
      type: integer
      jsonPath: .status.topics
    - name: Restore point
      type: date
      jsonPath: .status.restorePoint
    - name: Keep
      type: string
      jsonPath: .spec.keep
    - name: Bucket
      type: string
      jsonPath: .spec.storage.url
      priority: 1
    - name: Ready
      type: string
      jsonPath: .status.conditions[?(@.type=="Ready")].status
    - name: Reason
      type: string
      jsonPath: .status.conditions[?(@.type=="Ready")].reason
    - name: Message
      type: string
      jsonPath: .status.conditions[?(@.type=="Ready")].message
      priority: 1
    - name: Age
      type: date
      jsonPath: .metadata.creationTimestamp
{{- end }}
