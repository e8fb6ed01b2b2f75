# Generated from operator/sluice/api by `python -m sluice.api.generate`; do not edit.
{{- if .Values.crds.install }}
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: topics.sluice.dev
  annotations:
    argocd.argoproj.io/sync-options: Prune=false
    helm.sh/resource-policy: keep
spec:
  group: sluice.dev
  names:
    kind: Topic
    listKind: TopicList
    plural: topics
    singular: topic
    shortNames:
    - stp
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
        description: One Kafka topic, its partitions and configuration.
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
            description: Desired state of a topic.
            properties:
              clusterRef:
                description: The cluster that contains the topic.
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
              topicName:
                maxLength: 249
                minLength: 1
                type: string
                description: Name of the topic in Kafka. Defaults to the object's name. It can contain letters, digits, `.`,
                  `_` and `-`, and at most 249 characters.
                x-kubernetes-validations:
                - rule: self.matches('^(\\.{0,2}[a-zA-Z0-9_-]|\\.{3})[a-zA-Z0-9._-]*$')
                  message: 'topicName isn''t a name that Kafka allows: use only letters, digits and the characters "." "_"
                    "-", and neither "." nor ".." alone'
              partitions:
                maximum: 10000
                minimum: 1
                type: integer
                description: Number of partitions. It can be raised, but not lowered. If it isn't set, an existing topic keeps
                  its partitions, and a new topic is created with 1.
                format: int32
              allowPartitions:
                maximum: 10000
                minimum: 1
                type: integer
                description: Confirms that `partitions` may be raised to exactly this number. Required if the topic was ever
                  written to, because new records of a key may then go to a different partition, which breaks the key's order.
                format: int32
              allowPartitionIncrease:
                default: false
                description: Allows any increase of `partitions` without further confirmation, even an accidental one. Prefer
                  `allowPartitions`.
                type: boolean
              replicas:
                maximum: 32767
                minimum: 1
                type: integer
                description: Number of replicas of each partition. If it isn't set, an existing topic keeps its replicas,
                  and a new topic is created with 3.
                format: int32
              config:
                additionalProperties:
                  maxLength: 32768
                  x-kubernetes-int-or-string: true
                description: Topic configuration, as in Kafka's documentation. Times and sizes may have units, such as `7d`
                  or `1GiB`.
                maxProperties: 500
                type: object
                x-kubernetes-validations:
                - message: 'config contains an empty key: each key must be the name of a Kafka setting'
                  rule: '!('''' in self)'
                - message: 'a key in config contains a character that is not valid in the name of a Kafka setting: use only
                    letters, digits and the characters "." "_" "-"'
                  rule: self.all(k, k == '' || k.matches('^[a-zA-Z0-9._-]+$'))
                - message: config unclean.leader.election.enable can only be false, because with true, Kafka could lose acknowledged
                    records without anyone approving the loss. Remove the setting. To accept the loss for one partition, list
                    the partition in spec.failover.uncleanElection of the MessagingCluster. On an external cluster, use Kafka's
                    own tools
                  rule: '!(''unclean.leader.election.enable'' in self) || self[''unclean.leader.election.enable''] in [''false'',
                    ''False'', ''FALSE'']'
              retention:
                description: How long the topic keeps records. If this isn't set, `config` and the cluster's defaults apply.
                properties:
                  class:
                    description: Name of a retention class in `spec.retention.classes` of the MessagingCluster. `spec.config`
                      can't contain settings that the class controls, except `cleanup.policy`.
                    maxLength: 63
                    minLength: 1
                    type: string
                  untilConsumedBy:
                    description: Keeps records beyond `keep` of the class, until the listed consumer groups have committed
                      offsets past them.
                    properties:
                      groups:
                        description: Ids of the consumer groups in Kafka. If a group has no committed offset in a partition,
                          all records of that partition count as unconsumed.
                        items:
                          maxLength: 1000
                          minLength: 1
                          type: string
                        maxItems: 20
                        minItems: 1
                        type: array
                        x-kubernetes-list-type: set
                      atMost:
                        description: Longest time that an unconsumed record is kept beyond `keep` of the class, such as `14d`.
                          The sum of `keep` and this time becomes `retention.ms`, and must be less than `atMost` of the class.
                        maxLength: 32
                        type: string
                        x-kubernetes-validations:
                        - rule: self.matches('^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$')
                          message: 'a duration must consist of numbers with units, such as 7d, 1d12h, 2w or 7y. The units
                            are y (365 days), w, d, h, m (minutes), s and ms, and y, w and d need whole numbers. Write months
                            in days: 183d for six months'
                      whileDiskBelow:
                        maxLength: 8
                        type: string
                        description: Disk usage limit, such as `80%`. When a disk with a replica of a partition reaches it,
                          Sluice deletes the partition's records that are older than `keep`, even unconsumed records. If this
                          isn't set, disk usage has no effect.
                        x-kubernetes-validations:
                        - rule: self.matches('^[1-9][0-9]?%$')
                          message: whileDiskBelow must be a whole percentage from 1% to 99%, such as 80%
                    required:
                    - groups
                    - atMost
                    type: object
                required:
                - class
                type: object
              allowShorterRetention:
                additionalProperties:
                  maxLength: 32768
                  x-kubernetes-int-or-string: true
                description: Confirms a change of `retention.ms`, `retention.bytes` or `cleanup.policy` that makes Kafka delete
                  records immediately and permanently. Repeat the key and its new value here. Required only if the topic was
                  ever written to. The confirmation applies to exactly these values. With `retention.untilConsumedBy`, the
                  keys `keep`, `groups` and `whileDiskBelow` may also need confirmation, and the Topic's condition shows what
                  to set. If the topic uses a retention class, a confirmation applies to one change only. To use it again,
                  remove it and set it again.
                maxProperties: 6
                type: object
                x-kubernetes-validations:
                - message: allowShorterRetention accepts only the keys "retention.ms", "retention.bytes", "cleanup.policy",
                    "keep", "groups" and "whileDiskBelow" (the last three are for spec.retention). Other settings need no
                    confirmation
                  rule: self.all(k, k in ['cleanup.policy', 'groups', 'keep', 'retention.bytes', 'retention.ms', 'whileDiskBelow'])
              deletionPolicy:
                description: What happens to the topic in Kafka, and to all its records, when this object is deleted.
                enum:
                - Retain
                - Delete
                type: string
                default: Retain
              deletionWindow:
                maxLength: 32
                type: string
                description: 'With `deletionPolicy: Delete`, how long the topic is kept after you delete this object, such
                  as `7d`. Until then, you can restore the topic. If the retention class also sets a deletion window, the
                  longer window applies. If neither sets one, a topic with records gets a day if Argo CD manages this object,
                  and otherwise none. Set `0s` to delete the topic without a deletion window.'
                x-kubernetes-validations:
                - rule: self.matches('^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$')
                  message: 'a duration must consist of numbers with units, such as 7d, 1d12h, 2w or 7y. The units are y (365
                    days), w, d, h, m (minutes), s and ms, and y, w and d need whole numbers. Write months in days: 183d for
                    six months'
              allowRemovalOf:
                maxLength: 30
                minLength: 1
                type: string
                description: Allows Sluice to remove the topic's data even though Sluice didn't create the topic for this
                  object (see `status.origin`). Set it to the topic's id (`status.topicId`). Sluice may then lower the number
                  of replicas, and deletes the topic with the object if `deletionPolicy` is `Delete`.
              schema:
                description: Schema of the topic's values. Replays with `spec.validation` validate values against it. It isn't
                  enforced for the topic's own clients.
                properties:
                  format:
                    description: 'Format of the schema and of the values. `JSONSchema`: each value is JSON in UTF-8, and `definition`
                      is a JSON Schema. Drafts 4 to 2020-12 are supported; `$schema` selects the draft, and the default is
                      2020-12. Regular expressions in the keyword `pattern` are matched in linear time, so they can''t use
                      look-around or back-references. `Avro`: each value is one datum in Avro''s binary encoding, and `definition`
                      is its schema, as JSON. `Protobuf`: each value is one message, and `definition` is the text of a `.proto`
                      file.'
                    enum:
                    - JSONSchema
                    - Avro
                    - Protobuf
                    type: string
                  definition:
                    maxLength: 100000
                    minLength: 1
                    type: string
                    description: 'The current version of the schema, as a string, so that Kubernetes stores it unchanged.
                      If you omit it with `registry: Follow`, the subject''s latest version is the current version.'
                  imports:
                    additionalProperties:
                      maxLength: 1000000
                      minLength: 1
                      type: string
                    maxProperties: 100
                    type: object
                    description: The files that `definition` refers to, directly or indirectly. Each key is the full name
                      of an Avro type, the file in a `$ref`, or the path of a Protobuf import. Sluice never downloads files.
                  message:
                    maxLength: 500
                    minLength: 1
                    type: string
                    description: 'For Protobuf, the full name of the values'' message type, such as `shop.Order`. Default:
                      the first message of `definition`.'
                  framing:
                    description: 'Set it to `Confluent` if each record identifies its schema as Confluent''s serializers do:
                      in the header `__value_schema_id`, or with a zero byte and a four-byte id before the value.'
                    enum: &id001
                    - None
                    - Confluent
                    type: string
                    default: None
                  keyFraming:
                    description: Set it to `Confluent` if keys also carry a schema id, from the subject `<topic>-key`. An
                      Erasure then finds a key under any id, and a replay to another registry translates the id.
                    enum: *id001
                    type: string
                  schemaId:
                    maximum: 2147483647
                    minimum: 0
                    type: integer
                    description: 'With `framing: Confluent`: the id of `definition`. Values whose id is neither this nor in
                      `versions` are invalid. Without `schemaId`, `versions` and `registry`, any id is accepted, and Avro
                      values of another version can be misread.'
                    format: int32
                  schemaGuid:
                    maxLength: 36
                    type: string
                    description: 'With `versions`: the GUID of `definition`, for records that have it in a header.'
                    x-kubernetes-validations:
                    - rule: self.matches('^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$')
                      message: a schema's GUID is written in lower case and with hyphens, such as 0f8fad5b-d9cb-469f-a165-70867728950e
                  versions:
                    items:
                      description: An earlier version of a topic's schema.
                      properties:
                        definition:
                          description: The schema of this version.
                          maxLength: 100000
                          minLength: 1
                          type: string
                        imports:
                          additionalProperties:
                            maxLength: 1000000
                            minLength: 1
                            type: string
                          maxProperties: 100
                          type: object
                          description: The files that this version refers to, by name. Protovalidate's files can be omitted
                            if they are in `schema.imports`.
                        message:
                          maxLength: 500
                          minLength: 1
                          type: string
                          description: 'For Protobuf, the message type of the values in this version. Default: `schema.message`.'
                        id:
                          maximum: 2147483647
                          minimum: 0
                          type: integer
                          description: The schema id at the start of each value written with this version.
                          format: int32
                        guid:
                          maxLength: 36
                          type: string
                          description: The GUID in the header of each record written with this version.
                          x-kubernetes-validations:
                          - rule: self.matches('^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$')
                            message: a schema's GUID is written in lower case and with hyphens, such as 0f8fad5b-d9cb-469f-a165-70867728950e
                      required:
                      - definition
                      type: object
                    maxItems: 200
                    type: array
                    description: The earlier versions, oldest first, if you don't use a registry. Each record is read with
                      the version that it was written with.
                  registry:
                    description: Read the versions from the cluster's `schemaRegistry`. `Follow` only reads the subject. `Register`
                      also registers `definition` and `imports`. Sluice never deletes a subject or a version.
                    enum:
                    - Follow
                    - Register
                    type: string
                  subject:
                    maxLength: 255
                    minLength: 1
                    type: string
                    description: 'With `registry`: the subject. Default: `<topic>-value`.'
                    x-kubernetes-validations:
                    - rule: self.matches('^[a-zA-Z0-9._-]*[a-zA-Z0-9_-][a-zA-Z0-9._/-]*$')
                      message: subject may have only letters, digits and the characters "." "_" "-" "/"
                  compatibility:
                    description: 'Changes of `definition` that are allowed. `Backward`: the new version can read old records.
                      `Forward`: earlier versions can read new records. `Full`: both. `None`: any change. Default: `Backward`.
                      With `registry: Register`, Sluice sets the subject''s level if this field is set.'
                    enum:
                    - Backward
                    - Forward
                    - Full
                    - None
                    type: string
                  against:
                    description: 'Versions that a new one has to be compatible with. `Latest` (the default): the one before
                      it. `All`: every earlier one. `Retained`: the one before it, and those that still have records in the
                      topic or its archives.'
                    enum:
                    - Latest
                    - All
                    - Retained
                    type: string
                  allowUnproven:
                    maxLength: 64
                    minLength: 1
                    type: string
                    description: Confirms a version whose compatibility Sluice can neither prove nor disprove. Set it to the
                      hash in the error message. The same confirmation is needed to remove or correct an earlier version,
                      or to reuse a Protobuf field number.
                  checkFormats:
                    description: 'JSON Schema: whether the keyword `format`, such as `date-time`, is checked. Confluent''s
                      serializers don''t check it.'
                    type: boolean
                required:
                - format
                type: object
                x-kubernetes-validations:
                - message: 'schema.schemaId needs framing: Confluent, because values without that framing carry no schema
                    id'
                  rule: '!has(self.schemaId) || self.framing == ''Confluent'''
                - message: 'without a schema id, Sluice can''t determine which version a record was written with: set framing:
                    Confluent (for an id before the value or in a header), or remove registry, schemaGuid and versions'
                  rule: self.framing == 'Confluent' || !(has(self.registry) || has(self.schemaGuid) || (has(self.versions)
                    && (self.format == 'Avro' || self.versions.exists(v, has(v.id) || has(v.guid)))))
                - message: 'set schema.definition; it can be omitted only with registry: Follow and no imports'
                  rule: has(self.definition) || (has(self.registry) && self.registry == 'Follow' && !has(self.imports))
                - message: 'with schema.registry, the versions and their ids come from the registry: remove versions, schemaId
                    and schemaGuid'
                  rule: '!has(self.registry) || !(has(self.versions) || has(self.schemaId) || has(self.schemaGuid))'
                - message: 'schema.subject has no effect without schema.registry: set registry to Follow or Register'
                  rule: '!has(self.subject) || has(self.registry)'
                - message: 'each version needs the id that its records carry: set schemaId or schemaGuid for definition, and
                    id or guid in each of versions'
                  rule: '!has(self.versions) || self.framing != ''Confluent'' || ((has(self.schemaId) || has(self.schemaGuid))
                    && self.versions.all(v, has(v.id) || has(v.guid)))'
                - message: 'schema.schemaGuid needs schema.versions: set versions: [] if there is no earlier version'
                  rule: '!has(self.schemaGuid) || has(self.versions)'
                - message: 'against: All and Retained need the earlier versions: set schema.versions or schema.registry'
                  rule: '!has(self.against) || self.against == ''Latest'' || has(self.versions) || has(self.registry)'
                - message: 'against: Retained finds versions in the log by their ids: set framing: Confluent, or against:
                    All'
                  rule: '!has(self.against) || self.against != ''Retained'' || self.framing == ''Confluent'''
                - message: 'message applies only to format Protobuf: remove it'
                  rule: self.format == 'Protobuf' || !(has(self.message) || (has(self.versions) && self.versions.exists(v,
                    has(v.message))))
                - message: 'schema.checkFormats applies only to format JSONSchema: remove it'
                  rule: '!has(self.checkFormats) || self.format == ''JSONSchema'''
              delivery:
                description: The topic's delivery guarantee. `AtLeastOnce` requires idempotent producers, and replication
                  that survives the loss of a broker. `ExactlyOnce` also requires transactions. With `AtMostOnce`, a replay
                  into the topic needs a confirmation. Sluice samples the log and reports producers that don't comply. Brokers
                  don't enforce the guarantee.
                enum:
                - AtLeastOnce
                - ExactlyOnce
                - AtMostOnce
                type: string
              partitioner:
                description: 'The partitioner that the topic''s producers use: `Murmur2` (Java''s default), `CRC32` (librdkafka''s
                  default), `FNV1a` (Sarama''s default) or `Custom`. Sluice samples the log and reports producers that don''t
                  comply. Copies with `partitioning: ByKey`, Redrives and `kubectl sluice topic produce` also use this partitioner.'
                enum:
                - Murmur2
                - CRC32
                - FNV1a
                - Custom
                type: string
              residency:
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
                description: Regions that the topic's data must stay within, as listed in `spec.regions` of clusters. If this
                  isn't set, there is no restriction. Sluice rejects replays that would copy records to a cluster in another
                  region, to a cluster without `spec.regions`, or to a topic without the same restriction.
                x-kubernetes-list-type: set
              replayPolicy:
                description: Approvals that replays need if they write to this topic or copy its records elsewhere. If the
                  cluster also has a replay policy, the stricter policy applies.
                properties:
                  approvals:
                    default: 0
                    description: Number of people, other than the creator of the ReplayJob, who must approve its plan.
                    maximum: 2
                    minimum: 0
                    type: integer
                    format: int32
                type: object
            required:
            - clusterRef
            type: object
            x-kubernetes-validations:
            - message: 'topicName can''t be changed: create another Topic'
              rule: has(self.topicName) == has(oldSelf.topicName) && (!has(self.topicName) || self.topicName == oldSelf.topicName)
            - message: 'deletionWindow has no effect, because deletionPolicy is Retain, which never deletes the topic: set
                deletionPolicy: Delete, or remove deletionWindow'
              rule: '!has(self.deletionWindow) || self.deletionPolicy == ''Delete'''
            - message: 'topicName can''t start with __ or sluice-: such topics are reserved for Kafka and Sluice; choose another
                name'
              rule: '!has(self.topicName) || (!self.topicName.startsWith(''__'') && !self.topicName.startsWith(''sluice-''))'
            - fieldPath: .config
              message: 'config min.insync.replicas is above replicas (default: 3), so the topic can never have enough in-sync
                replicas. Kafka 4 uses the smaller number, and older versions reject writes with acks=all. Lower min.insync.replicas,
                or raise replicas'
              rule: '!has(self.config) || !(''min.insync.replicas'' in self.config) || (type(self.config[''min.insync.replicas''])
                == string && !self.config[''min.insync.replicas''].matches(''^[0-9]{1,5}([.]0)?$'')) || int(double(self.config[''min.insync.replicas'']))
                <= (has(self.replicas) ? self.replicas : 3)'
            - fieldPath: .config
              message: config min.insync.replicas must be a whole number, at least 1
              rule: '!has(self.config) || !(''min.insync.replicas'' in self.config) || (type(self.config[''min.insync.replicas''])
                == int ? self.config[''min.insync.replicas''] >= 1 : self.config[''min.insync.replicas''].matches(''^[1-9][0-9]{0,4}([.]0)?$''))'
          status:
            description: Observed state of a topic.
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
              topicName:
                type: string
                description: Name of the topic in Kafka.
              topicId:
                type: string
                description: Kafka's id of the topic. The id changes if the topic is deleted and created again.
              origin:
                description: Whether Sluice created the topic for this object (`Created`) or found it in Kafka (`Adopted`).
                  Missing if an earlier release of Sluice applied the object and didn't record this.
                enum:
                - Created
                - Adopted
                type: string
              partitions:
                type: integer
                description: Number of partitions in Kafka.
                format: int64
              initialPartitions:
                type: integer
                description: Number of partitions with which Sluice created the topic for this object. Missing if the topic
                  was adopted or restored, or if an earlier release created it.
                format: int64
              expiredBefore:
                format: date-time
                type: string
                description: Time before which records may have expired, before Sluice raised `retention.ms`.
              replicas:
                type: integer
                description: Number of replicas of each partition in Kafka.
                format: int64
              schema:
                description: The current version of the schema, and all versions. Present only with `versions`, `registry`
                  or `compatibility` in `spec.schema`.
                properties:
                  version:
                    type: integer
                    description: Version number in the subject, or position in `spec.schema.versions`, starting at 1.
                    format: int64
                  id:
                    type: integer
                    description: Schema id.
                    format: int64
                  guid:
                    type: string
                    description: GUID, if it is known.
                  hash:
                    type: string
                    description: Hash of the definition and its imports.
                  structureHash:
                    type: string
                    description: Hash of the definition and its imports, ignoring comments and documentation, which you can
                      edit without a new id. Set only if no registry is used.
                  subject:
                    type: string
                    description: Subject in the cluster's registry.
                  registry:
                    description: Whether this Topic registers versions in the subject.
                    enum:
                    - Follow
                    - Register
                    type: string
                  versions:
                    description: All versions, oldest first, including those soft-deleted in the registry.
                    items:
                      description: A version of a topic's schema.
                      properties:
                        version:
                          type: integer
                          description: Version number in the subject, or position in `spec.schema.versions`, starting at 1.
                          format: int64
                        id:
                          type: integer
                          description: Schema id.
                          format: int64
                        guid:
                          type: string
                          description: GUID, if it is known.
                        hash:
                          type: string
                          description: Hash of the definition and its imports.
                        structureHash:
                          type: string
                          description: Hash of the definition and its imports, ignoring comments and documentation, which
                            you can edit without a new id. Set only if no registry is used.
                      type: object
                    type: array
                  accepted:
                    description: 'Without `versions` and `registry`: the last accepted definition. Sluice compares a changed
                      definition with it.'
                    properties:
                      definition:
                        description: The schema of this version.
                        maxLength: 100000
                        minLength: 1
                        type: string
                      imports:
                        additionalProperties:
                          maxLength: 1000000
                          minLength: 1
                          type: string
                        maxProperties: 100
                        type: object
                        description: The files that this version refers to, by name. Protovalidate's files can be omitted
                          if they are in `schema.imports`.
                      message:
                        maxLength: 500
                        minLength: 1
                        type: string
                        description: 'For Protobuf, the message type of the values in this version. Default: `schema.message`.'
                    required:
                    - definition
                    type: object
                type: object
              verification:
                description: The last full scan of the topic's records. To start a scan, run `kubectl sluice topic verify`,
                  or set the `sluice.dev/verify` annotation to a new value with `kubectl annotate --field-manager=sluice-cli`.
                properties:
                  request:
                    type: string
                    description: Value of the `sluice.dev/verify` annotation when the scan started.
                  topicId:
                    description: Kafka's id of the topic that is read.
                    type: string
                  observedGeneration:
                    type: integer
                    description: The Topic's generation when the scan started.
                    format: int64
                  startTime:
                    description: When the scan started. Later records aren't read.
                    format: date-time
                    type: string
                  percent:
                    type: integer
                    description: Progress in percent. Unset while the scan is queued.
                    format: int64
                  completionTime:
                    format: date-time
                    type: string
                    description: When the scan finished.
                  result:
                    description: Findings of the scan. Present after it has finished.
                    properties:
                      problems:
                        description: Findings that contradict the Topic's spec.
                        items:
                          type: string
                        type: array
                      doubts:
                        description: Checks for which the records gave no clear result.
                        items:
                          type: string
                        type: array
                      unread:
                        description: What couldn't be read or counted, and why.
                        items:
                          type: string
                        type: array
                      records:
                        default: 0
                        description: Number of committed records that were read in the topic.
                        type: integer
                        format: int64
                      archives:
                        items:
                          type: string
                        type: array
                        description: 'With `schema.against: Retained`, the Archives that were searched for schema versions.'
                      versions:
                        items:
                          description: A version of the schema that records refer to.
                          properties:
                            id:
                              type: integer
                              description: Schema id.
                              format: int64
                            guid:
                              type: string
                              description: GUID, if records identify the version by its GUID.
                            records:
                              description: Number of records with this version in the topic.
                              type: integer
                              format: int64
                            archived:
                              description: Number of records with this version in `archives`.
                              type: integer
                              format: int64
                          required:
                          - records
                          - archived
                          type: object
                        type: array
                        description: 'With `schema.framing: Confluent`, the schema versions that values refer to.'
                      unframed:
                        default: 0
                        description: 'With `schema.framing: Confluent`, the number of values without a schema id.'
                        type: integer
                        format: int64
                      writers:
                        description: Up to 20 producers. Producers that don't comply are listed first.
                        items:
                          description: A producer whose records were read.
                          properties:
                            producerId:
                              type: integer
                              description: Producer id. Unset for the entry that combines all producers without idempotence,
                                and for producers beyond the first 1,000.
                              format: int64
                            kind:
                              description: '`Plain` (without idempotence), `Idempotent` or `Transactional`.'
                              enum:
                              - Plain
                              - Idempotent
                              - Transactional
                              type: string
                            records:
                              description: Number of records from this producer.
                              type: integer
                              format: int64
                            example:
                              description: An example record from this producer. A record in the wrong partition is chosen
                                if there is one.
                              properties:
                                partition:
                                  description: Partition.
                                  type: integer
                                  format: int64
                                offset:
                                  description: Offset.
                                  type: integer
                                  format: int64
                              required: &id002
                              - partition
                              - offset
                              type: object
                            misplaced:
                              description: Number of the producer's records that aren't in the partition that `spec.partitioner`
                                currently selects. If that field is `Custom` or unset, Sluice compares with `Murmur2`.
                              type: integer
                              format: int64
                            partitioners:
                              description: The partitioners that match the partitions of the producer's records, such as `CRC32`,
                                `Murmur2 over 3 partitions` or `unknown`.
                              items:
                                type: string
                              type: array
                          required:
                          - kind
                          - records
                          - example
                          - misplaced
                          type: object
                        type: array
                      otherWriters:
                        default: 0
                        description: At least this many other producers were found but aren't listed.
                        type: integer
                        format: int64
                      keys:
                        default: 0
                        description: Number of different keys that were compared.
                        type: integer
                        format: int64
                      oneKeyIn:
                        default: 1
                        description: 'Sampling interval: 1 means that all keys were compared. Above 1,000,000 keys, Sluice
                          compares only every 2nd, 4th or 8th key, and so on.'
                        type: integer
                        format: int64
                      splitKeys:
                        default: 0
                        description: Number of the compared keys that are in several partitions.
                        type: integer
                        format: int64
                      splitExamples:
                        description: Examples of keys that are in several partitions.
                        items:
                          description: A key with records in two partitions.
                          properties:
                            first:
                              description: An example record with the key.
                              properties:
                                partition:
                                  description: Partition.
                                  type: integer
                                  format: int64
                                offset:
                                  description: Offset.
                                  type: integer
                                  format: int64
                              required: *id002
                              type: object
                            second:
                              description: A record with the same key in another partition.
                              properties:
                                partition:
                                  description: Partition.
                                  type: integer
                                  format: int64
                                offset:
                                  description: Offset.
                                  type: integer
                                  format: int64
                              required: *id002
                              type: object
                          required:
                          - first
                          - second
                          type: object
                        type: array
                    type: object
                required:
                - topicId
                - startTime
                type: object
              retention:
                description: The retention class that is applied to the topic in Kafka.
                properties:
                  class:
                    description: Name of the class.
                    type: string
                  keep:
                    description: '`keep` of the class when Sluice last applied the class to the topic.'
                    type: string
                  atLeast:
                    type: string
                    description: '`atLeast` of the class when it was last applied.'
                  atMost:
                    type: string
                    description: '`atMost` of the class when it was last applied.'
                  lateRecords:
                    description: '`lateRecords` of the class when it was last applied.'
                    enum:
                    - Refuse
                    - Accept
                    type: string
                  untilConsumedBy:
                    description: '`spec.retention.untilConsumedBy` when the class was last applied.'
                    properties:
                      groups:
                        description: Ids of the consumer groups in Kafka. If a group has no committed offset in a partition,
                          all records of that partition count as unconsumed.
                        items:
                          maxLength: 1000
                          minLength: 1
                          type: string
                        maxItems: 20
                        minItems: 1
                        type: array
                        x-kubernetes-list-type: set
                      atMost:
                        description: Longest time that an unconsumed record is kept beyond `keep` of the class, such as `14d`.
                          The sum of `keep` and this time becomes `retention.ms`, and must be less than `atMost` of the class.
                        maxLength: 32
                        type: string
                        x-kubernetes-validations:
                        - rule: self.matches('^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$')
                          message: 'a duration must consist of numbers with units, such as 7d, 1d12h, 2w or 7y. The units
                            are y (365 days), w, d, h, m (minutes), s and ms, and y, w and d need whole numbers. Write months
                            in days: 183d for six months'
                      whileDiskBelow:
                        maxLength: 8
                        type: string
                        description: Disk usage limit, such as `80%`. When a disk with a replica of a partition reaches it,
                          Sluice deletes the partition's records that are older than `keep`, even unconsumed records. If this
                          isn't set, disk usage has no effect.
                        x-kubernetes-validations:
                        - rule: self.matches('^[1-9][0-9]?%$')
                          message: whileDiskBelow must be a whole percentage from 1% to 99%, such as 80%
                    required:
                    - groups
                    - atMost
                    type: object
                  cleanupPolicy:
                    type: string
                    description: '`cleanup.policy` when the class was last applied, if the topic is compacted.'
                  earlierConsents:
                    additionalProperties:
                      type: string
                    type: object
                    description: The confirmations of a shorter retention that the Topic and the class contained when Sluice
                      last applied the class. They don't apply to later changes, unless you remove them and set them again.
                required:
                - class
                - keep
                type: object
              retentionGeneration:
                type: integer
                description: Generation of the spec whose `allowShorterRetention` has been applied. If the topic's retention
                  is raised in Kafka after that, Sluice shortens it again only when the spec has changed. Present only without
                  a retention class.
                format: int64
              shortening:
                description: What a shorter retention would delete. Present while the change is waiting for confirmation.
                properties:
                  changes:
                    description: The changes that are waiting for confirmation.
                    items:
                      type: string
                    type: array
                  records:
                    type: integer
                    description: Maximum number of records that the changes would delete now. Unset if Sluice can't count
                      them.
                    format: int64
                  bytes:
                    type: integer
                    description: Estimated size of these records in one replica. Unset if the brokers don't report sizes.
                    format: int64
                  groups:
                    description: Consumer groups that haven't consumed all of these records yet.
                    items:
                      type: string
                    type: array
                  replays:
                    description: ReplayJobs that still need to copy some of these records.
                    items:
                      type: string
                    type: array
                required:
                - changes
                type: object
              retentionWatch:
                description: 'Result of Sluice''s last recorded check of the topic''s records. Sluice compares later checks
                  with it, to find records that are deleted too early. Present only with `spec.retention.untilConsumedBy`,
                  or if the class has `lateRecords: Accept`.'
                properties:
                  topicId:
                    description: Kafka's id of the topic.
                    type: string
                  seenAt:
                    description: When Sluice made this check.
                    format: date-time
                    type: string
                  ends:
                    description: End offset of each partition at that check.
                    items:
                      type: integer
                      format: int64
                    type: array
                  needed:
                    items:
                      type: integer
                      format: int64
                    type: array
                    description: With `untilConsumedBy`, the first offset in each partition that a group still needed.
                  dueAt:
                    format: date-time
                    type: string
                    description: When the oldest record that is kept for a group reaches the limit `untilConsumedBy.atMost`.
                  lost:
                    description: Records that were deleted before they were consumed.
                    properties:
                      at:
                        description: When Sluice last found affected records.
                        format: date-time
                        type: string
                      records:
                        description: Maximum number of affected records. The count is reset after a day in which Sluice found
                          no such records.
                        type: integer
                        format: int64
                      message:
                        description: What happened to the records.
                        type: string
                    required: &id003
                    - at
                    - records
                    - message
                    type: object
                  late:
                    description: Records whose timestamps are so old that Kafka may delete them before `atLeast` has passed.
                    properties:
                      at:
                        description: When Sluice last found affected records.
                        format: date-time
                        type: string
                      records:
                        description: Maximum number of affected records. The count is reset after a day in which Sluice found
                          no such records.
                        type: integer
                        format: int64
                      message:
                        description: What happened to the records.
                        type: string
                    required: *id003
                    type: object
                required:
                - topicId
                - seenAt
                - ends
                type: object
              deletionWindow:
                type: string
                description: How long the topic can still be restored if this object is deleted.
              deletion:
                description: The last request to delete this object, for the audit log.
                properties:
                  by:
                    description: User who sent the request.
                    type: string
                  at:
                    description: When the request was received.
                    format: date-time
                    type: string
                required:
                - by
                - at
                type: object
              floors:
                description: Minimum retention times (`atLeast`) that the topic's current and previous retention classes guarantee.
                  Until these times have passed, Sluice doesn't delete the topic or shorten its retention.
                items:
                  description: The `atLeast` of a retention class under which records were written.
                  properties:
                    class:
                      description: Name of the class.
                      type: string
                    atLeast:
                      description: Minimum retention (`atLeast`) of the class.
                      maxLength: 32
                      type: string
                      x-kubernetes-validations:
                      - rule: self.matches('^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$')
                        message: 'a duration must consist of numbers with units, such as 7d, 1d12h, 2w or 7y. The units are
                          y (365 days), w, d, h, m (minutes), s and ms, and y, w and d need whole numbers. Write months in
                          days: 183d for six months'
                    keep:
                      description: Retention time (`keep`) of the class.
                      maxLength: 32
                      type: string
                      x-kubernetes-validations:
                      - rule: self.matches('^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$')
                        message: 'a duration must consist of numbers with units, such as 7d, 1d12h, 2w or 7y. The units are
                          y (365 days), w, d, h, m (minutes), s and ms, and y, w and d need whole numbers. Write months in
                          days: 183d for six months'
                    earlierConsent:
                      type: string
                      description: '`allowShorterKeep` of the class when Sluice last checked. Each confirmation lowers `keep`
                        only once.'
                    leftAt:
                      format: date-time
                      type: string
                      description: When the topic left the class. `atLeast` is measured from this time.
                  required:
                  - class
                  - atLeast
                  - keep
                  type: object
                maxItems: 1000
                type: array
              configKeys:
                description: Configuration keys that Sluice has set. If you remove one of them from the spec, Sluice resets
                  it to the cluster's default. Sluice doesn't touch other keys.
                items:
                  type: string
                type: array
              ignoredConfig:
                description: Keys of `spec.config` whose new values Kafka accepted but didn't apply. Sluice tries them again
                  when the spec changes.
                items:
                  type: string
                type: array
            type: object
            default:
              observedGeneration: -1
        x-kubernetes-validations:
        - rule: '!has(oldSelf.spec.clusterRef) || self.spec.clusterRef == oldSelf.spec.clusterRef || (has(oldSelf.status)
            && has(oldSelf.status.conditions) && !has(oldSelf.status.topicName) && oldSelf.status.conditions.exists(c, c.type
            == ''Ready'' && c.reason == ''ClusterNotFound''))'
          message: 'clusterRef can''t be changed after Sluice has found the cluster: create another Topic'
          fieldPath: .spec.clusterRef
        - rule: has(self.spec.topicName) || self.metadata.name.size() <= 249
          message: 'metadata.name is longer than the 249 characters that Kafka allows for a topic: set spec.topicName'
        - rule: has(self.spec.topicName) || !self.metadata.name.startsWith('sluice-')
          message: 'metadata.name can''t start with sluice- unless spec.topicName is set: such topic names are reserved for
            Sluice'
        - rule: '!has(self.spec.partitions) || (has(oldSelf.spec.partitions) && self.spec.partitions >= oldSelf.spec.partitions)
            || (has(self.status) && has(self.status.partitions) ? self.spec.partitions >= self.status.partitions : !has(oldSelf.spec.partitions))'
          message: partitions can't be lower than the topic's current number, because Kafka can't remove partitions. If you
            need fewer, create another topic, and copy the records with a ReplayJob
          fieldPath: .spec.partitions
          messageExpression: '"set partitions back to %d: partitions can''t be lower than the topic''s current number, because
            Kafka can''t remove partitions. If you need fewer, create another topic, and copy the records with a ReplayJob".format([has(self.status)
            && has(self.status.partitions) ? self.status.partitions : oldSelf.spec.partitions])'
    subresources:
      status: {}
    additionalPrinterColumns:
    - name: Cluster
      type: string
      jsonPath: .spec.clusterRef.name
    - name: Partitions
      type: integer
      jsonPath: .status.partitions
    - name: Replicas
      type: integer
      jsonPath: .status.replicas
    - name: Topic
      type: string
      jsonPath: .status.topicName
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
