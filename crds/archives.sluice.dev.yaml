# Generated from operator/sluice/api by `python -m sluice.api.generate`; do not edit.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: archives.sluice.dev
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
                    description: Namespace of the MessagingCluster, if it isn't the object's own. The cluster must allow the
                      object's namespace in `spec.allowedNamespaces`.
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
                    description: Beginnings of names in Kafka, without a wildcard, such as `shop.`.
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
                    description: Labels of Topics, in all namespaces that the cluster allows.
                    properties:
                      matchLabels:
                        additionalProperties:
                          type: string
                        description: Labels with these values.
                        type: object
                      matchExpressions:
                        description: Further conditions, all of which have to hold.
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
                              description: Values for `In` and `NotIn`.
                              items:
                                type: string
                              type: array
                          required: &id002
                          - key
                          - operator
                          type: object
                        type: array
                    type: object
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
                      The prefix belongs to this archive alone.'
                    maxLength: 500
                    type: string
                    x-kubernetes-validations:
                    - rule: self.matches('^(s3|gs|az)://[a-z0-9][a-z0-9._-]*(/[a-zA-Z0-9_=-][a-zA-Z0-9._=-]*)*/?$')
                      message: url has to be like s3://bucket/prefix, gs://bucket/prefix or az://container/prefix. Set a server's
                        address in storage.endpoint
                  endpoint:
                    maxLength: 500
                    type: string
                    description: Address of the server, if it isn't the cloud's own.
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
                    description: Secret with credentials that may read, list and create objects. Without it, the writer uses
                      the identity of `template.serviceAccountName`, and the operator its own, if the chart's `cloudIdentity.namespaces`
                      lists this namespace.
                  operatorSecretName:
                    maxLength: 253
                    minLength: 1
                    type: string
                    description: 'Secret with credentials that may also delete objects. Only the operator reads it. Default:
                      `secretName`.'
                  caSecretRef:
                    description: CA certificate of `endpoint` in PEM, if it isn't a public one.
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
                required:
                - url
                type: object
              encryption:
                description: The root key. Without it, nobody can read the archive.
                properties:
                  secretName:
                    maxLength: 253
                    minLength: 1
                    type: string
                    description: 'Secret with the root key: 32 random bytes in base64, under any name. During a rotation it
                      has two keys.'
                  confirmedCopy:
                    maxLength: 64
                    minLength: 1
                    type: string
                    description: Fingerprint of the key in the Secret that Sluice writes with. By setting it you confirm that
                      a copy of this key exists outside of this Kubernetes. Until then nothing is written, and `Ready` tells
                      the fingerprint. Changing it rotates the root key.
                  vault:
                    description: A key in Vault or OpenBao, instead of a Secret. A new value of the annotation `sluice.dev/rotate`
                      rotates it.
                    properties:
                      address:
                        description: Address of the server, such as `https://vault.example.com:8200`.
                        maxLength: 500
                        type: string
                        x-kubernetes-validations:
                        - rule: self.matches('^https?://[a-zA-Z0-9._:\\[\\]-]+(/[a-zA-Z0-9._/-]*)?$')
                          message: a server's address has to be a URL such as https://example.com:9000
                      secretName:
                        description: Secret whose key `token` has a token for the server.
                        maxLength: 253
                        minLength: 1
                        type: string
                      mount:
                        description: Path of the transit engine.
                        maxLength: 200
                        type: string
                        x-kubernetes-validations:
                        - rule: self.matches('^[a-zA-Z0-9_-]+(/[a-zA-Z0-9_-]+)*$')
                          message: mount has to be a path without a slash at its ends, such as transit
                      namespace:
                        maxLength: 200
                        pattern: ^[a-zA-Z0-9_/-]+$
                        type: string
                        description: Namespace in the server, if it has any.
                      keyPrefix:
                        description: Sluice creates and owns the transit key `<keyPrefix>-<archive id>`.
                        maxLength: 63
                        type: string
                        x-kubernetes-validations:
                        - rule: self.matches('^[a-zA-Z0-9_-]+$')
                          message: keyPrefix may have only letters, digits and the characters "_" "-"
                      caSecretRef:
                        description: CA certificate of `address` in PEM, if it isn't a public one.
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
                - message: 'confirmedCopy is for a root key in a Secret: remove it, since Vault keeps the key'
                  rule: '!has(self.confirmedCopy) || !has(self.vault)'
              keep:
                description: How long records and restore points stay in the archive, such as `400d`. A record stays until
                  the last restore point that has it expires.
                maxLength: 32
                type: string
                x-kubernetes-validations:
                - rule: self.matches('^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$')
                  message: 'a duration has to be numbers with units, such as 7d, 1d12h, 2w or 7y. The units are y (365 days),
                    w and d after whole numbers, then h, m (minutes), s and ms. Write months in days: 183d for six months'
              lateAfter:
                description: Age of the newest restore point from which the Archive isn't `Ready`. The alert `SluiceArchiveBehind`
                  fires eight minutes later. A partition with an open transaction may be 15 minutes older.
                maxLength: 32
                type: string
                x-kubernetes-validations:
                - rule: self.matches('^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$')
                  message: 'a duration has to be numbers with units, such as 7d, 1d12h, 2w or 7y. The units are y (365 days),
                    w and d after whole numbers, then h, m (minutes), s and ms. Write months in days: 183d for six months'
              lock:
                description: Locks each object for `keep`, in an S3 bucket with Object Lock. With `Compliance` nobody can
                  delete it earlier; with `Governance`, users with a special right can.
                enum:
                - Compliance
                - Governance
                type: string
              verify:
                description: Decrypts and checks the whole archive on a schedule. A new value of the annotation `sluice.dev/verify`
                  does it once.
                properties:
                  schedule:
                    description: When a verification begins, as in cron and in UTC, such as `0 3 * * 0`.
                    maxLength: 100
                    type: string
                    x-kubernetes-validations:
                    - rule: self.matches('^[ \\t\\n\\f\\r]*([^ \\t\\n\\f\\r]+[ \\t\\n\\f\\r]+){4}[^ \\t\\n\\f\\r]+[ \\t\\n\\f\\r]*$')
                      message: 'schedule has to be five fields as in cron: minute, hour, day of month, month, day of week'
                required:
                - schedule
                type: object
              regions:
                items:
                  maxLength: 63
                  minLength: 1
                  pattern: ^[A-Za-z0-9]([A-Za-z0-9._-]*[A-Za-z0-9])?$
                  type: string
                maxItems: 32
                minItems: 1
                type: array
                description: All regions in which the bucket stores data. A Topic with `spec.residency` is archived only if
                  that lists all of them.
                x-kubernetes-list-type: set
              allowShorterKeep:
                maxLength: 32
                type: string
                description: Consent to shorten `keep` to this very value, which deletes older records.
                x-kubernetes-validations:
                - rule: self.matches('^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$')
                  message: 'a duration has to be numbers with units, such as 7d, 1d12h, 2w or 7y. The units are y (365 days),
                    w and d after whole numbers, then h, m (minutes), s and ms. Write months in days: 183d for six months'
              allowTakeoverFrom:
                maxLength: 64
                minLength: 1
                type: string
                description: Consent to go on with an archive that has so far followed the Kafka with this cluster id. That
                  Kafka's writer stops.
              template:
                description: Additions to the pods of the writer, of maintenance, and of a restore's workers.
                properties:
                  labels:
                    additionalProperties:
                      type: string
                    description: Further labels.
                    type: object
                  annotations:
                    additionalProperties:
                      type: string
                    description: Further annotations.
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
                          description: How key and value are compared; `Equal` unless set.
                        value:
                          type: string
                          description: Value of the taint.
                        effect:
                          type: string
                          description: Effect of the taint. If empty, all effects match.
                        tolerationSeconds:
                          type: integer
                          description: Seconds for which `NoExecute` is tolerated; forever unless set.
                          format: int64
                      type: object
                    type: array
                  affinity:
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                    description: Affinity. For Kafka nodes it replaces Sluice's default, which spreads them over hosts.
                  topologySpreadConstraints:
                    description: Topology spread constraints. For Kafka nodes they replace Sluice's default, which prefers
                      different zones.
                    items:
                      description: Constraint on the spread of pods over Kubernetes nodes.
                      properties:
                        maxSkew:
                          description: How unevenly pods may be spread.
                          type: integer
                          format: int64
                        topologyKey:
                          description: Label of Kubernetes nodes over whose values pods are spread.
                          type: string
                        whenUnsatisfiable:
                          description: '`DoNotSchedule` or `ScheduleAnyway`.'
                          type: string
                        labelSelector:
                          description: Pods that are counted.
                          properties:
                            matchLabels:
                              additionalProperties:
                                type: string
                              description: Labels with these values.
                              type: object
                            matchExpressions:
                              description: Further conditions, all of which have to hold.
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
                                    description: Values for `In` and `NotIn`.
                                    items:
                                      type: string
                                    type: array
                                required: *id002
                                type: object
                              type: array
                          type: object
                        matchLabelKeys:
                          description: Keys of labels. Only pods that have the same values in these labels as this pod are
                            counted.
                          items:
                            type: string
                          type: array
                        minDomains:
                          type: integer
                          description: Minimum number of domains (values of `topologyKey`) over which pods are spread.
                          format: int64
                        nodeAffinityPolicy:
                          type: string
                          description: '`Honor` or `Ignore` node affinity.'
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
                        description: 'Can only be `true`: Sluice runs nothing as root.'
                      runAsUser:
                        maximum: 2147483647
                        minimum: 1
                        type: integer
                        description: User that runs the containers, and owns the files on the volumes; 1001 unless set. OpenShift
                          may require one from the namespace's range.
                        format: int32
                      runAsGroup:
                        maximum: 2147483647
                        minimum: 0
                        type: integer
                        description: Group of the user that runs the containers; 1001 unless set.
                        format: int32
                      fsGroup:
                        maximum: 2147483647
                        minimum: 0
                        type: integer
                        description: Group that the volumes belong to; 1001 unless set.
                        format: int32
                      fsGroupChangePolicy:
                        type: string
                        description: When Kubernetes changes the group of the volumes' files to `fsGroup`; `OnRootMismatch`
                          unless set.
                      supplementalGroups:
                        items:
                          type: integer
                          format: int64
                        type: array
                        description: Further groups of the user that runs the containers.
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
                        description: How volumes get their SELinux labels.
                      seccompProfile:
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                        description: Seccomp profile; `RuntimeDefault` unless set.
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
                        description: Whether the container may gain privileges; `false` unless set.
                      capabilities:
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                        description: Capabilities; all are dropped unless set.
                      privileged:
                        type: boolean
                        description: 'Can only be `false`: Sluice runs nothing privileged.'
                      procMount:
                        type: string
                        description: How `/proc` is mounted.
                      readOnlyRootFilesystem:
                        type: boolean
                        description: Whether the root file system is read-only; `true` unless set.
                      runAsNonRoot:
                        type: boolean
                        description: 'Can only be `true`: Sluice runs nothing as root.'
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
                    - message: 'runAsUser and runAsGroup apply to the whole pod: set them in template.securityContext, and
                        leave them out here'
                      rule: '!has(self.runAsUser) && !has(self.runAsGroup)'
                    - message: 'this container never runs as root or privileged: leave out runAsNonRoot and privileged, or
                        set runAsNonRoot: true and privileged: false'
                      rule: (!has(self.runAsNonRoot) || self.runAsNonRoot) && (!has(self.privileged) || !self.privileged)
                  resources:
                    description: Requests and limits of each worker. Amounts that aren't set are those of the chart's `replays.resources`,
                      or else requests of 100m CPU and 160Mi, and a limit of 320Mi. A lower memory limit is refused.
                    properties:
                      requests:
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                        description: Amounts that are reserved, by resource (such as `cpu`).
                      limits:
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                        description: Amounts that may not be exceeded, by resource.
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
                          description: Value; `$(OTHER)` is replaced by the value of a variable further up.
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
                    - message: 'variables that begin with LD_, PYTHON, SLUICE_ decide what the worker runs, so only Sluice
                        sets them: remove them from env'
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
              message: 'lateAfter is so short that a healthy Archive would be late: set at least 1m'
              rule: '!has(self.lateAfter) || !self.lateAfter.matches(''^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$'')
                || (self.lateAfter.contains(''y'') ? int(self.lateAfter.substring(0, self.lateAfter.indexOf(''y''))) * 31536000000
                : 0) + (self.lateAfter.contains(''w'') ? int(self.lateAfter.substring(self.lateAfter.indexOf(''y'') + 1, self.lateAfter.indexOf(''w'')))
                * 604800000 : 0) + (self.lateAfter.contains(''d'') ? int(self.lateAfter.substring((self.lateAfter.contains(''w'')
                ? self.lateAfter.indexOf(''w'') : self.lateAfter.indexOf(''y'')) + 1, self.lateAfter.indexOf(''d''))) * 86400000
                : 0) + duration(self.lateAfter.substring((self.lateAfter.contains(''d'') ? self.lateAfter.indexOf(''d'') :
                (self.lateAfter.contains(''w'') ? self.lateAfter.indexOf(''w'') : self.lateAfter.indexOf(''y''))) + 1) + ''0s'').getMilliseconds()
                >= 60000'
          status:
            description: The archive in the bucket, and how far it has come.
            properties:
              observedGeneration:
                type: integer
                description: Generation of the spec that this status belongs to; -1 until the operator has looked.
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
                      description: Whether the condition holds.
                      enum:
                      - 'True'
                      - 'False'
                      - Unknown
                      type: string
                    reason:
                      description: Reason, as one word from a fixed set.
                      type: string
                    message:
                      default: ''
                      description: What happened, why, and what to do.
                      type: string
                    observedGeneration:
                      type: integer
                      description: Generation of the spec that this condition belongs to.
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
                description: Number of the timeline. Each restore or takeover begins a new one.
                format: int64
              kafkaId:
                type: string
                description: Cluster id of the Kafka that this timeline follows.
              lastCommit:
                description: The newest commit that Sluice has seen. A bucket that lacks it is reported.
                properties:
                  number:
                    description: Its number.
                    type: integer
                    format: int64
                  hash:
                    description: SHA-256 of its object, which covers all commits before.
                    type: string
                required:
                - number
                - hash
                type: object
              restorePoint:
                format: date-time
                type: string
                description: Time of the newest restore point. A disaster would cost what came after it.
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
                    description: From this point on, no point lacks records because of expiry or known damage. Unset if even
                      the newest does.
                  exactSince:
                    format: date-time
                    type: string
                    description: From this point on, compacted topics also come back exactly. Earlier points may lack keys
                      that were changed later. Unset if even the newest isn't exact.
                required:
                - oldest
                type: object
              heldBack:
                description: Partitions of the newest restore point that end before an open transaction.
                properties:
                  count:
                    description: Their number.
                    type: integer
                    format: int64
                  partitions:
                    description: The first 20 of them.
                    items:
                      type: string
                    type: array
                  since:
                    description: Time up to which the point has all their records. It has all groups' offsets as of this time.
                    format: date-time
                    type: string
                required:
                - count
                - partitions
                - since
                type: object
              topics:
                type: integer
                description: Number of topics that are archived, with Sluice's own.
                format: int64
              topicNames:
                description: Names of the archived topics, without Sluice's own. The list ends at 500 kB.
                items:
                  type: string
                type: array
              ownTopics:
                description: Sluice's own topics that are archived.
                items:
                  type: string
                type: array
              internalTopics:
                description: Topics that `spec.topics` matches, but that are internal and so left out.
                items:
                  type: string
                type: array
              rootKey:
                type: string
                description: Fingerprint or version of the root key that all keyrings are under.
              rotated:
                type: string
                description: Last value of the annotation `sluice.dev/rotate` that Sluice has carried out.
              transitKey:
                description: The last version that Sluice has added to the root key in Vault or OpenBao. Backups of Vault
                  need it.
                properties:
                  version:
                    description: Its number.
                    type: integer
                    format: int64
                  addedAt:
                    description: When Sluice told of it. A backup of Vault from after this time has it.
                    format: date-time
                    type: string
                  request:
                    type: string
                    description: Value of the annotation `sluice.dev/rotate`, if that was its cause.
                required:
                - version
                - addedAt
                type: object
              checkedGeneration:
                type: integer
                description: Generation of the spec with which the bucket has passed its test.
                format: int64
              writerSince:
                format: date-time
                type: string
                description: When the writer got its credentials.
              verification:
                description: The last verification. The condition `Verified` has its result.
                properties:
                  startTime:
                    description: When it began.
                    format: date-time
                    type: string
                  request:
                    type: string
                    description: Value of `sluice.dev/verify` at that time.
                  completionTime:
                    format: date-time
                    type: string
                    description: When it ended.
                  percent:
                    type: integer
                    description: Its progress, while it runs.
                    format: int64
                  defects:
                    type: string
                    description: The first defects that it has found.
                required:
                - startTime
                type: object
              retention:
                description: The daily expiry.
                properties:
                  keep:
                    description: The `keep` in force. A shorter one needs `allowShorterKeep`.
                    type: string
                  checkedAt:
                    description: When Sluice last looked for records to expire.
                    format: date-time
                    type: string
                  delay:
                    type: string
                    description: Why something older than `keep` has stayed then.
                required:
                - keep
                - checkedAt
                type: object
              cleanedDays:
                description: Expired days whose remaining packs are needed or locked.
                items:
                  description: Expired days of which Sluice has deleted all packs that it may.
                  properties:
                    firstDay:
                      description: The first of these days.
                      type: string
                    lastDay:
                      description: The last of these days.
                      type: string
                    cause:
                      description: Hash of what keeps their other packs. When it changes, Sluice reads them again.
                      type: string
                    lockedUntil:
                      format: date-time
                      type: string
                      description: The end of a lock that keeps some of them.
                  required:
                  - firstDay
                  - lastDay
                  - cause
                  type: object
                type: array
              locks:
                description: How far Sluice has extended the locks.
                properties:
                  bucket:
                    description: Where they are. A copy of the archive in another place has other locks.
                    type: string
                  amendments:
                    description: The locks of the amendments, which every record needs.
                    properties:
                      last:
                        description: The last number that is locked.
                        type: integer
                        format: int64
                      until:
                        description: None of these locks ends earlier.
                        format: date-time
                        type: string
                      round:
                        description: The extension that is under way.
                        properties:
                          last:
                            description: The number that it has reached.
                            type: integer
                            format: int64
                          until:
                            description: The new end of the locks.
                            format: date-time
                            type: string
                        required: &id003
                        - last
                        - until
                        type: object
                    required: &id004
                    - last
                    - until
                    type: object
                  commits:
                    description: The locks of commits that stay beyond `keep`, and of their packs.
                    properties:
                      last:
                        description: The last number that is locked.
                        type: integer
                        format: int64
                      until:
                        description: None of these locks ends earlier.
                        format: date-time
                        type: string
                      round:
                        description: The extension that is under way.
                        properties:
                          last:
                            description: The number that it has reached.
                            type: integer
                            format: int64
                          until:
                            description: The new end of the locks.
                            format: date-time
                            type: string
                        required: *id003
                        type: object
                    required: *id004
                    type: object
                  topicIds:
                    description: Ids of the topics for which they stay.
                    items:
                      type: string
                    type: array
                  listings:
                    type: string
                    description: Hash of what was written again of these topics.
                required:
                - bucket
                - amendments
                type: object
              leftOutForAtMost:
                description: Topics that aren't archived, since `keep` would break their class's `atMost`.
                items:
                  type: string
                type: array
              beyondAtMost:
                description: Topics with archived records that stay longer than their class's `atMost`.
                items:
                  type: string
                type: array
              erasures:
                description: The removal of erased records.
                properties:
                  done:
                    default: 0
                    description: Those below this number are removed, except for the `held` ones.
                    type: integer
                    format: int64
                  held:
                    description: Those that wait for the end of a hold.
                    items:
                      type: integer
                      format: int64
                    type: array
                  due:
                    default: 0
                    description: The next Job removes those below this number.
                    type: integer
                    format: int64
                  after:
                    format: date-time
                    type: string
                    description: When that Job begins.
                  error:
                    type: string
                    description: Why the last Job has failed.
                type: object
              keyReplacement:
                description: The last replacement of keys.
                properties:
                  request:
                    description: Value of the annotation `sluice.dev/replace-keys`.
                    type: string
                  by:
                    description: Who has set it.
                    type: string
                  topicIds:
                    description: Ids of the topics whose keys are replaced.
                    items:
                      type: string
                    type: array
                  firstDay:
                    default: ''
                    description: First day whose keys are replaced.
                    type: string
                  lastDay:
                    default: ''
                    description: Last day whose keys are replaced.
                    type: string
                  after:
                    format: date-time
                    type: string
                    description: When the Job begins that writes the records again.
                  completionTime:
                    format: date-time
                    type: string
                    description: When it ended.
                  message:
                    default: ''
                    description: What happens, or until when the old keys open anything.
                    type: string
                  nextRequest:
                    type: string
                    description: A later value of the annotation. The writer has new keys for it, and its Job waits.
                required:
                - request
                - by
                type: object
              rewriting:
                type: string
                description: '`erase` or `rekey`, while a Job writes records again. No pack is deleted meanwhile.'
            type: object
            default:
              observedGeneration: -1
        x-kubernetes-validations:
        - rule: '!has(oldSelf.spec.clusterRef) || self.spec.clusterRef == oldSelf.spec.clusterRef || (has(oldSelf.status)
            && has(oldSelf.status.conditions) && !has(oldSelf.status.writerSince) && oldSelf.status.conditions.exists(c, c.type
            == ''Ready'' && c.reason == ''ClusterNotFound''))'
          message: 'clusterRef can''t be changed, unless Sluice has never found the cluster: create another Archive'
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
