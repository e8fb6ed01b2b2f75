# Generated from operator/sluice/api by `python -m sluice.api.generate`; do not edit.
{{- if .Values.crds.install }}
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: replayjobs.sluice.dev
  annotations:
    argocd.argoproj.io/sync-options: Prune=false
    helm.sh/resource-policy: keep
spec:
  group: sluice.dev
  names:
    kind: ReplayJob
    listKind: ReplayJobList
    plural: replayjobs
    singular: replayjob
    shortNames:
    - srj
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
        description: One bounded replay, run to completion.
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
            description: One replay. After its creation, only fields that control its run can be changed.
            properties:
              clusterRef:
                description: The cluster of the source, and of the target unless `target.clusterRef` names another.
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
                required: &id005
                - name
                type: object
              mode:
                description: '`Copy`: copies records from `source` to `target`. `Redrive`: sends the dead letters in `source`
                  back to their topics, as set in `redrive`. `Rewind`: moves the committed offsets of a consumer group, as
                  set in `rewind`.'
                enum:
                - Copy
                - Rewind
                - Redrive
                type: string
                default: Copy
              source:
                description: 'With `mode: Copy` and `Redrive`: what is replayed.'
                properties:
                  topic:
                    maxLength: 249
                    minLength: 1
                    type: string
                    description: Name in Kafka of the topic.
                    x-kubernetes-validations:
                    - rule: self.matches('^(\\.{0,2}[a-zA-Z0-9_-]|\\.{3})[a-zA-Z0-9._-]*$')
                      message: 'source.topic isn''t a name that Kafka allows: use only letters, digits and the characters
                        "." "_" "-", and neither "." nor ".." alone'
                  topics:
                    items:
                      description: One of several topics that are replayed together.
                      properties:
                        topic:
                          description: Name in Kafka of the topic.
                          maxLength: 249
                          minLength: 1
                          type: string
                          x-kubernetes-validations:
                          - rule: self.matches('^(\\.{0,2}[a-zA-Z0-9_-]|\\.{3})[a-zA-Z0-9._-]*$')
                            message: 'source.topics.topic isn''t a name that Kafka allows: use only letters, digits and the
                              characters "." "_" "-", and neither "." nor ".." alone'
                        from:
                          description: Start (inclusive), instead of the start of the range.
                          properties:
                            offset:
                              minimum: 0
                              type: integer
                              description: First offset, in every partition to which this applies.
                              format: int64
                            time:
                              format: date-time
                              type: string
                              description: Records whose timestamp is at or after this time.
                            at:
                              description: '`Earliest`: the first record there is.'
                              enum: &id001
                              - Earliest
                              type: string
                            ago:
                              maxLength: 32
                              type: string
                              description: 'Records that are at most this old when the plan is made, by their timestamps:
                                `7d`, `6h` or `1h30m`. The plan records the time that this comes to.'
                              x-kubernetes-validations:
                              - rule: self.matches('^([0-9]{1,7}d([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]+(\\.[0-9]+)?(h|m|s|ms))+)$')
                                message: ago has to be a duration, such as 7d, 6h, 90m or 1d12h
                            snapshot:
                              maxLength: 320
                              minLength: 1
                              type: string
                              description: Start at the positions that a group had before a Rewind. Set the name that is in
                                `status.rewind.snapshot` of that Rewind, which must be in this namespace.
                          type: object
                          x-kubernetes-validations:
                          - &id002
                            message: set exactly one of offset, time, at, ago and snapshot
                            rule: '[has(self.offset), has(self.time), has(self.at), has(self.ago), has(self.snapshot)].filter(x,
                              x).size() == 1'
                        to:
                          description: End (exclusive), instead of the end of the range.
                          properties:
                            offset:
                              minimum: 0
                              type: integer
                              description: First offset that isn't replayed, in every partition to which this applies.
                              format: int64
                            time:
                              format: date-time
                              type: string
                              description: Records whose timestamp is before this time.
                            at:
                              description: '`Latest`: the last stable offset when the job is planned.'
                              enum: &id003
                              - Latest
                              type: string
                            ago:
                              maxLength: 32
                              type: string
                              description: Records that are older than this when the plan is made, by their timestamps.
                              x-kubernetes-validations:
                              - rule: self.matches('^([0-9]{1,7}d([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]+(\\.[0-9]+)?(h|m|s|ms))+)$')
                                message: ago has to be a duration, such as 7d, 6h, 90m or 1d12h
                            snapshot:
                              maxLength: 320
                              minLength: 1
                              type: string
                              description: End at the positions that a group had before a Rewind. Set the name that is in
                                `status.rewind.snapshot` of that Rewind, which must be in this namespace.
                          type: object
                          x-kubernetes-validations:
                          - &id004
                            message: set exactly one of offset, time, at, ago and snapshot
                            rule: '[has(self.offset), has(self.time), has(self.at), has(self.ago), has(self.snapshot)].filter(x,
                              x).size() == 1'
                        partitions:
                          description: Partitions, instead of those of the range.
                          items:
                            minimum: 0
                            type: integer
                            format: int64
                          maxItems: 1000
                          type: array
                      required:
                      - topic
                      type: object
                      x-kubernetes-validations:
                      - message: 'the range ends before it starts: to.offset is below from.offset'
                        rule: '!has(self.from) || !has(self.to) || !has(self.from.offset) || !has(self.to.offset) || self.from.offset
                          <= self.to.offset'
                      - message: 'the range ends before it starts: to.time is before from.time'
                        rule: '!has(self.from) || !has(self.to) || !has(self.from.time) || !has(self.to.time) || timestamp(self.from.time)
                          <= timestamp(self.to.time)'
                      - message: 'the range ends before it starts: to.ago is longer than from.ago'
                        rule: '!has(self.from) || !has(self.to) || !has(self.from.ago) || !has(self.to.ago) || (self.from.ago.contains(''d'')
                          ? int(self.from.ago.substring(0, self.from.ago.indexOf(''d''))) * 86400000 : 0) + duration(self.from.ago.substring(self.from.ago.indexOf(''d'')
                          + 1) + ''0s'').getMilliseconds() >= (self.to.ago.contains(''d'') ? int(self.to.ago.substring(0,
                          self.to.ago.indexOf(''d''))) * 86400000 : 0) + duration(self.to.ago.substring(self.to.ago.indexOf(''d'')
                          + 1) + ''0s'').getMilliseconds()'
                    maxItems: 100
                    minItems: 1
                    type: array
                    description: 'With `mode: Copy`, instead of `topic`: several topics that are replayed together, under
                      one plan. `target.topics` sets the target of each.'
                    x-kubernetes-list-map-keys:
                    - topic
                    x-kubernetes-list-type: map
                  range:
                    description: The part of each topic that is replayed.
                    properties:
                      from:
                        description: Start (inclusive).
                        properties:
                          offset:
                            minimum: 0
                            type: integer
                            description: First offset, in every partition to which this applies.
                            format: int64
                          time:
                            format: date-time
                            type: string
                            description: Records whose timestamp is at or after this time.
                          at:
                            description: '`Earliest`: the first record there is.'
                            enum: *id001
                            type: string
                          ago:
                            maxLength: 32
                            type: string
                            description: 'Records that are at most this old when the plan is made, by their timestamps: `7d`,
                              `6h` or `1h30m`. The plan records the time that this comes to.'
                            x-kubernetes-validations:
                            - rule: self.matches('^([0-9]{1,7}d([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]+(\\.[0-9]+)?(h|m|s|ms))+)$')
                              message: ago has to be a duration, such as 7d, 6h, 90m or 1d12h
                          snapshot:
                            maxLength: 320
                            minLength: 1
                            type: string
                            description: Start at the positions that a group had before a Rewind. Set the name that is in
                              `status.rewind.snapshot` of that Rewind, which must be in this namespace.
                        type: object
                        x-kubernetes-validations:
                        - *id002
                        default:
                          at: Earliest
                      to:
                        description: End (exclusive).
                        properties:
                          offset:
                            minimum: 0
                            type: integer
                            description: First offset that isn't replayed, in every partition to which this applies.
                            format: int64
                          time:
                            format: date-time
                            type: string
                            description: Records whose timestamp is before this time.
                          at:
                            description: '`Latest`: the last stable offset when the job is planned.'
                            enum: *id003
                            type: string
                          ago:
                            maxLength: 32
                            type: string
                            description: Records that are older than this when the plan is made, by their timestamps.
                            x-kubernetes-validations:
                            - rule: self.matches('^([0-9]{1,7}d([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]+(\\.[0-9]+)?(h|m|s|ms))+)$')
                              message: ago has to be a duration, such as 7d, 6h, 90m or 1d12h
                          snapshot:
                            maxLength: 320
                            minLength: 1
                            type: string
                            description: End at the positions that a group had before a Rewind. Set the name that is in `status.rewind.snapshot`
                              of that Rewind, which must be in this namespace.
                        type: object
                        x-kubernetes-validations:
                        - *id004
                        default:
                          at: Latest
                      partitions:
                        description: Partitions; all if empty.
                        items:
                          minimum: 0
                          type: integer
                          format: int64
                        maxItems: 10000
                        type: array
                      overrides:
                        description: Partitions with another start or end. If `partitions` is set, it has to contain them.
                        items:
                          description: Another range for one partition.
                          properties:
                            partition:
                              description: Partition.
                              minimum: 0
                              type: integer
                              format: int64
                            from:
                              description: Start (inclusive), instead of the start of the range.
                              properties:
                                offset:
                                  minimum: 0
                                  type: integer
                                  description: First offset, in every partition to which this applies.
                                  format: int64
                                time:
                                  format: date-time
                                  type: string
                                  description: Records whose timestamp is at or after this time.
                                at:
                                  description: '`Earliest`: the first record there is.'
                                  enum: *id001
                                  type: string
                                ago:
                                  maxLength: 32
                                  type: string
                                  description: 'Records that are at most this old when the plan is made, by their timestamps:
                                    `7d`, `6h` or `1h30m`. The plan records the time that this comes to.'
                                  x-kubernetes-validations:
                                  - rule: self.matches('^([0-9]{1,7}d([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]+(\\.[0-9]+)?(h|m|s|ms))+)$')
                                    message: ago has to be a duration, such as 7d, 6h, 90m or 1d12h
                                snapshot:
                                  maxLength: 320
                                  minLength: 1
                                  type: string
                                  description: Start at the positions that a group had before a Rewind. Set the name that
                                    is in `status.rewind.snapshot` of that Rewind, which must be in this namespace.
                              type: object
                              x-kubernetes-validations:
                              - *id002
                            to:
                              description: End (exclusive), instead of the end of the range.
                              properties:
                                offset:
                                  minimum: 0
                                  type: integer
                                  description: First offset that isn't replayed, in every partition to which this applies.
                                  format: int64
                                time:
                                  format: date-time
                                  type: string
                                  description: Records whose timestamp is before this time.
                                at:
                                  description: '`Latest`: the last stable offset when the job is planned.'
                                  enum: *id003
                                  type: string
                                ago:
                                  maxLength: 32
                                  type: string
                                  description: Records that are older than this when the plan is made, by their timestamps.
                                  x-kubernetes-validations:
                                  - rule: self.matches('^([0-9]{1,7}d([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]+(\\.[0-9]+)?(h|m|s|ms))+)$')
                                    message: ago has to be a duration, such as 7d, 6h, 90m or 1d12h
                                snapshot:
                                  maxLength: 320
                                  minLength: 1
                                  type: string
                                  description: End at the positions that a group had before a Rewind. Set the name that is
                                    in `status.rewind.snapshot` of that Rewind, which must be in this namespace.
                              type: object
                              x-kubernetes-validations:
                              - *id004
                          required:
                          - partition
                          type: object
                          x-kubernetes-validations:
                          - message: 'an override is empty: set from or to in it, or remove it'
                            rule: has(self.from) || has(self.to)
                          - message: 'the range ends before it starts: to.offset is below from.offset'
                            rule: '!has(self.from) || !has(self.to) || !has(self.from.offset) || !has(self.to.offset) || self.from.offset
                              <= self.to.offset'
                          - message: 'the range ends before it starts: to.time is before from.time'
                            rule: '!has(self.from) || !has(self.to) || !has(self.from.time) || !has(self.to.time) || timestamp(self.from.time)
                              <= timestamp(self.to.time)'
                          - message: 'the range ends before it starts: to.ago is longer than from.ago'
                            rule: '!has(self.from) || !has(self.to) || !has(self.from.ago) || !has(self.to.ago) || (self.from.ago.contains(''d'')
                              ? int(self.from.ago.substring(0, self.from.ago.indexOf(''d''))) * 86400000 : 0) + duration(self.from.ago.substring(self.from.ago.indexOf(''d'')
                              + 1) + ''0s'').getMilliseconds() >= (self.to.ago.contains(''d'') ? int(self.to.ago.substring(0,
                              self.to.ago.indexOf(''d''))) * 86400000 : 0) + duration(self.to.ago.substring(self.to.ago.indexOf(''d'')
                              + 1) + ''0s'').getMilliseconds()'
                        maxItems: 1000
                        type: array
                        x-kubernetes-list-map-keys:
                        - partition
                        x-kubernetes-list-type: map
                      latenessSeconds:
                        default: 3600
                        description: 'With an end by time: how much later than the end Sluice still looks for records of the
                          range, since records needn''t be in order of time. It reads each partition at least until the first
                          record that is so much later, and leaves out records outside of the range.'
                        minimum: 0
                        type: integer
                        format: int64
                      readToEnd:
                        description: Only for ranges that end at a time. If true, Sluice reads each partition to its end (the
                          last stable offset when the job is planned), and leaves out what is outside the range. If false,
                          it stops earlier where it finds only later records. `unreadFrom` in `status.plan.partitions` is
                          then the first offset that it doesn't read.
                        type: boolean
                    type: object
                    x-kubernetes-validations:
                    - message: 'the range ends before it starts: to.offset is below from.offset'
                      rule: '!has(self.from) || !has(self.to) || !has(self.from.offset) || !has(self.to.offset) || self.from.offset
                        <= self.to.offset'
                    - message: 'the range ends before it starts: to.time is before from.time'
                      rule: '!has(self.from) || !has(self.to) || !has(self.from.time) || !has(self.to.time) || timestamp(self.from.time)
                        <= timestamp(self.to.time)'
                    - message: 'the range ends before it starts: to.ago is longer than from.ago'
                      rule: '!has(self.from) || !has(self.to) || !has(self.from.ago) || !has(self.to.ago) || (self.from.ago.contains(''d'')
                        ? int(self.from.ago.substring(0, self.from.ago.indexOf(''d''))) * 86400000 : 0) + duration(self.from.ago.substring(self.from.ago.indexOf(''d'')
                        + 1) + ''0s'').getMilliseconds() >= (self.to.ago.contains(''d'') ? int(self.to.ago.substring(0, self.to.ago.indexOf(''d'')))
                        * 86400000 : 0) + duration(self.to.ago.substring(self.to.ago.indexOf(''d'') + 1) + ''0s'').getMilliseconds()'
                    default:
                      from:
                        at: Earliest
                      to:
                        at: Latest
                      latenessSeconds: 3600
                  onExpired:
                    description: 'What happens if retention deletes records of the range before they are copied. `Fail`: the
                      replay fails, and names the missing offsets. `Skip`: it continues with what is left, and counts the
                      missing offsets (`progress.expired`). To continue a failed replay, delete it and apply it again with
                      `Skip`.'
                    enum:
                    - Fail
                    - Skip
                    type: string
                    default: Fail
                type: object
                x-kubernetes-validations:
                - message: 'source needs either topic, or topics for several: set one of them'
                  rule: has(self.topic) != has(self.topics)
                - message: 'source.range.overrides are for one topic: with source.topics, set from, to and partitions of a
                    topic there'
                  rule: '!has(self.topics) || !has(self.range) || !has(self.range.overrides) || self.range.overrides.size()
                    == 0'
              target:
                description: 'With `mode: Copy`: where records are copied to.'
                properties:
                  clusterRef:
                    description: 'The cluster that records are copied to. Default: the source''s cluster (`spec.clusterRef`).
                      The job''s positions, ledger entry and audit log are kept there, and `validation` uses the schemas of
                      the Topics there. Both clusters must allow the job''s namespace.'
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
                        description: Namespace of the MessagingCluster, if it isn't the object's own. The cluster must allow
                          the object's namespace in `spec.allowedNamespaces`.
                    required: *id005
                    type: object
                  topic:
                    maxLength: 249
                    minLength: 1
                    type: string
                    description: Name in Kafka of the topic. It must exist, and have the partitions that records go to.
                    x-kubernetes-validations:
                    - rule: self.matches('^(\\.{0,2}[a-zA-Z0-9_-]|\\.{3})[a-zA-Z0-9._-]*$')
                      message: 'target.topic isn''t a name that Kafka allows: use only letters, digits and the characters
                        "." "_" "-", and neither "." nor ".." alone'
                  topics:
                    items:
                      description: One of several source topics, and its target topic.
                      properties:
                        source:
                          description: The topic in `source.topics`.
                          maxLength: 249
                          minLength: 1
                          type: string
                          x-kubernetes-validations:
                          - rule: self.matches('^(\\.{0,2}[a-zA-Z0-9_-]|\\.{3})[a-zA-Z0-9._-]*$')
                            message: 'target.topics.source isn''t a name that Kafka allows: use only letters, digits and the
                              characters "." "_" "-", and neither "." nor ".." alone'
                        topic:
                          description: Name in Kafka of the topic that its records go to. It must exist, and have the partitions
                            that records go to.
                          maxLength: 249
                          minLength: 1
                          type: string
                          x-kubernetes-validations:
                          - rule: self.matches('^(\\.{0,2}[a-zA-Z0-9_-]|\\.{3})[a-zA-Z0-9._-]*$')
                            message: 'target.topics.topic isn''t a name that Kafka allows: use only letters, digits and the
                              characters "." "_" "-", and neither "." nor ".." alone'
                      required:
                      - source
                      - topic
                      type: object
                      x-kubernetes-validations:
                      - message: 'target.topics can''t start with __ or sluice-: such topics are reserved for Kafka and Sluice;
                          choose another target'
                        rule: '!self.topic.startsWith(''__'') && !self.topic.startsWith(''sluice-'')'
                    maxItems: 100
                    minItems: 1
                    type: array
                    description: 'With `source.topics`, instead of `topic`: the target of each source topic. No two can have
                      the same target.'
                    x-kubernetes-list-map-keys:
                    - source
                    x-kubernetes-list-type: map
                  partitioning:
                    description: '`Preserve`: the partition of the same number. `ByKey`: by the key''s hash, as Kafka''s default
                      partitioner chooses among as many partitions as the target has when the job is planned; records without
                      a key go to the number of their source partition modulo that many. `Explicit`: as `partition` or `partitions`
                      says.'
                    enum:
                    - Preserve
                    - ByKey
                    - Explicit
                    type: string
                    default: Preserve
                  partition:
                    minimum: 0
                    type: integer
                    description: 'With `partitioning: Explicit`: the partition that all records go to.'
                    format: int64
                  partitions:
                    items:
                      description: A source partition and its target partition.
                      properties:
                        source:
                          description: Partition of the source.
                          minimum: 0
                          type: integer
                          format: int64
                        target:
                          description: Partition of the target.
                          minimum: 0
                          type: integer
                          format: int64
                      required:
                      - source
                      - target
                      type: object
                    maxItems: 10000
                    minItems: 1
                    type: array
                    description: 'With `partitioning: Explicit`: the target partition of each source partition that is copied.'
                    x-kubernetes-list-map-keys:
                    - source
                    x-kubernetes-list-type: map
                type: object
                x-kubernetes-validations:
                - message: 'target needs either topic, or topics for several sources: set one of them'
                  rule: has(self.topic) != has(self.topics)
                - message: 'target.topic can''t start with __ or sluice-: such topics are reserved for Kafka and Sluice; choose
                    another target'
                  rule: '!has(self.topic) || !self.topic.startsWith(''__'') && !self.topic.startsWith(''sluice-'')'
                - message: target.partitioning Explicit needs partition (for all records) or partitions (for those of each
                    source partition), and other values need neither
                  rule: (self.partitioning == 'Explicit') == (has(self.partition) || has(self.partitions)) && !(has(self.partition)
                    && has(self.partitions))
              redrive:
                description: 'With `mode: Redrive`: who wrote the dead letters, and where they go.'
                properties:
                  format:
                    description: 'Which headers name the topic that a record comes from. `Connect`: Kafka Connect''s, `__connect.errors.topic`
                      and `.partition` (written with `errors.deadletterqueue.context.headers.enable`). `Spring`: Spring for
                      Apache Kafka''s, `kafka_dlt-original-topic` and `-partition`, or `kafka_original-topic` and `-partition`
                      after non-blocking retries (`@RetryableTopic`). `Sluice`: those of `validation.onInvalid: DeadLetter`,
                      `sluice-dead-letter-source`. `ShareGroup`: Kafka''s own for share groups (KIP-1191), `__dlq.errors.topic`,
                      `.partition` and `.offset`; a record with neither key nor value is a pointer, and the replay sends the
                      record that it points to. `SmallRye`: those of Quarkus, `dead-letter-topic` and `-partition`, or `delayed-retry-topic`
                      and `-partition`. If a header occurs more than once, the oldest one counts: the first, and for `SmallRye`
                      the last. All headers of that kind are removed from the records that are sent, unless `headers.rename`
                      keeps them.'
                    enum:
                    - Connect
                    - Spring
                    - Sluice
                    - ShareGroup
                    - SmallRye
                    type: string
                  topics:
                    description: The topics that records may come from, and where they are sent. The partition is the one
                      in their headers, if it exists; otherwise it is chosen by key, as by Kafka's default partitioner. The
                      job's credentials are valid for these topics only.
                    items:
                      description: Destination of the dead letters of one topic.
                      properties:
                        origin:
                          description: Name in Kafka of the topic that records come from, as in their headers.
                          maxLength: 249
                          minLength: 1
                          type: string
                          x-kubernetes-validations:
                          - rule: self.matches('^(\\.{0,2}[a-zA-Z0-9_-]|\\.{3})[a-zA-Z0-9._-]*$')
                            message: 'redrive.topics.origin isn''t a name that Kafka allows: use only letters, digits and
                              the characters "." "_" "-", and neither "." nor ".." alone'
                        target:
                          maxLength: 249
                          minLength: 1
                          type: string
                          description: 'Name in Kafka of the topic that records are sent to. Default: `origin`.'
                          x-kubernetes-validations:
                          - rule: self.matches('^(\\.{0,2}[a-zA-Z0-9_-]|\\.{3})[a-zA-Z0-9._-]*$')
                            message: 'redrive.topics.target isn''t a name that Kafka allows: use only letters, digits and
                              the characters "." "_" "-", and neither "." nor ".." alone'
                      required:
                      - origin
                      type: object
                      x-kubernetes-validations:
                      - message: 'dead letters can''t go to topics that start with __ or sluice-: such names are reserved
                          for Kafka and Sluice'
                        rule: '!(has(self.target) ? self.target : self.origin).startsWith(''__'') && !(has(self.target) ?
                          self.target : self.origin).startsWith(''sluice-'')'
                    maxItems: 100
                    minItems: 1
                    type: array
                    x-kubernetes-list-map-keys:
                    - origin
                    x-kubernetes-list-type: map
                  maxReplays:
                    default: 3
                    description: 'Highest number of times that a record is replayed, counted in its header `sluice-replay-count`,
                      which each replay with `provenance: Headers` raises. A record that has reached this number isn''t sent
                      again, so that none goes round for ever: it is counted (`status.progress.exhausted`), and stays where
                      it is.'
                    maximum: 1000
                    minimum: 1
                    type: integer
                    format: int32
                  onUnroutable:
                    description: 'What happens to a record whose headers don''t name the topic it comes from, or name one
                      that isn''t in `topics`. `Fail`: the replay fails, and the record isn''t sent; records that were committed
                      before it stay in their targets. `Skip`: the record is counted (`status.progress.unroutable`) and shown
                      (`status.progress.invalidRecords`), and stays where it is.'
                    enum:
                    - Fail
                    - Skip
                    type: string
                    default: Fail
                required:
                - format
                - topics
                type: object
              rewind:
                description: 'With `mode: Rewind`: the consumer group whose positions are moved, and where to.'
                properties:
                  group:
                    description: Name in Kafka of the consumer group.
                    maxLength: 1000
                    minLength: 1
                    type: string
                  topics:
                    description: 'Topics whose positions are moved. Default: all in which the group has a position.'
                    items:
                      description: Partitions of one topic.
                      properties:
                        topic:
                          description: Name in Kafka of the topic.
                          maxLength: 249
                          minLength: 1
                          type: string
                          x-kubernetes-validations:
                          - rule: self.matches('^(\\.{0,2}[a-zA-Z0-9_-]|\\.{3})[a-zA-Z0-9._-]*$')
                            message: 'topic isn''t a name that Kafka allows: use only letters, digits and the characters "."
                              "_" "-", and neither "." nor ".." alone'
                        partitions:
                          description: 'Partitions. Default: all in which the group has a position.'
                          items:
                            minimum: 0
                            type: integer
                            format: int64
                          maxItems: 1000
                          type: array
                      required:
                      - topic
                      type: object
                    maxItems: 100
                    type: array
                    x-kubernetes-list-map-keys:
                    - topic
                    x-kubernetes-list-type: map
                  to:
                    description: Where to.
                    properties:
                      offset:
                        minimum: 0
                        type: integer
                        description: This offset, in every partition.
                        format: int64
                      time:
                        format: date-time
                        type: string
                        description: The first record whose timestamp is at or after this time; the end if there is none.
                      at:
                        description: '`Earliest`: the first record there is. `Latest`: the last stable offset.'
                        enum:
                        - Earliest
                        - Latest
                        type: string
                      shift:
                        type: integer
                        description: 'Number of offsets by which positions are moved: forward, or backward if it is negative.'
                        format: int64
                      snapshot:
                        maxLength: 320
                        minLength: 1
                        type: string
                        description: The positions that the group had before another Rewind. Set the name that is in `status.rewind.snapshot`
                          of that Rewind, which must be in this namespace.
                    type: object
                    x-kubernetes-validations:
                    - message: set exactly one of offset, time, at, shift and snapshot
                      rule: '[has(self.offset), has(self.time), has(self.at), has(self.shift), has(self.snapshot)].filter(x,
                        x).size() == 1'
                  onlyBack:
                    description: Move positions back only, so that the group skips no record. A position before its goal stays
                      where it is.
                    type: boolean
                  waitForInactiveSeconds:
                    default: 0
                    description: How long to wait for the group to have no members. With 0 a group with members is refused
                      at once.
                    maximum: 604800
                    minimum: 0
                    type: integer
                    format: int32
                required:
                - group
                - to
                type: object
                x-kubernetes-validations:
                - message: 'group can''t start with sluice-: such groups are reserved for Sluice; choose another group'
                  rule: '!self.group.startsWith(''sluice-'')'
              select:
                description: Which records of the range are copied; all unless set.
                properties:
                  key:
                    description: By the record's key.
                    properties:
                      exact:
                        items:
                          maxLength: 1024
                          type: string
                        maxItems: 1000
                        minItems: 1
                        type: array
                        description: Keys, as UTF-8.
                      prefix:
                        items:
                          maxLength: 1024
                          minLength: 1
                          type: string
                        maxItems: 100
                        minItems: 1
                        type: array
                        description: Beginnings of keys, as UTF-8; one of them has to match.
                      regex:
                        maxLength: 512
                        minLength: 1
                        type: string
                        description: A regular expression (RE2) that matches part of the key, read as UTF-8. With `^` and
                          `$`, it has to match the whole key.
                      hashRange:
                        description: 'A percentage of all keys, by murmur2, the hash of Kafka''s default partitioner: `to:
                          10` takes 10 % of the keys, from all partitions.'
                        properties:
                          from:
                            default: 0
                            description: Start of the range, in per cent (inclusive).
                            maximum: 99
                            minimum: 0
                            type: integer
                            format: int32
                          to:
                            description: End of the range, in per cent (exclusive).
                            maximum: 100
                            minimum: 1
                            type: integer
                            format: int32
                        required:
                        - to
                        type: object
                        x-kubernetes-validations:
                        - message: 'the range is empty: hashRange.from has to be below hashRange.to'
                          rule: self.from < self.to
                    type: object
                    x-kubernetes-validations:
                    - message: set exactly one of exact, prefix, regex and hashRange in select.key
                      rule: '[has(self.exact), has(self.prefix), has(self.regex), has(self.hashRange)].filter(x, x).size()
                        == 1'
                  headers:
                    description: By the record's headers; all of these must hold.
                    items:
                      description: A header that a record must have, or must not. Where a name comes more than once, one of
                        them is enough.
                      properties:
                        name:
                          description: Name of the header.
                          maxLength: 249
                          minLength: 1
                          type: string
                        exact:
                          items:
                            maxLength: 1024
                            type: string
                          maxItems: 1000
                          minItems: 1
                          type: array
                          description: Values, as UTF-8.
                        prefix:
                          items:
                            maxLength: 1024
                            minLength: 1
                            type: string
                          maxItems: 100
                          minItems: 1
                          type: array
                          description: Beginnings of the value, as UTF-8; one of them has to match.
                        regex:
                          maxLength: 512
                          minLength: 1
                          type: string
                          description: A regular expression (RE2) that matches part of the value.
                        absent:
                          description: Take records without this header.
                          type: boolean
                      required:
                      - name
                      type: object
                      x-kubernetes-validations:
                      - message: set at most one of exact, prefix, regex and absent for a header
                        rule: '[has(self.exact), has(self.prefix), has(self.regex), has(self.absent) && self.absent].filter(x,
                          x).size() <= 1'
                    maxItems: 20
                    type: array
                  value:
                    description: By the contents of the record. They are only read if the record meets all other conditions.
                    properties:
                      cel:
                        description: A CEL expression. Records for which it is true are taken. It can use `value` (read as
                          JSON, or as Avro if the source's Topic has an Avro `schema`; `null` for a tombstone), `key` (as
                          UTF-8; `null` if there is none), `headers` (a map of UTF-8), `timestamp` (a timestamp), and `offset`
                          and `partition` of the source.
                        maxLength: 4096
                        minLength: 1
                        type: string
                      framing:
                        description: '`Confluent`: the JSON comes after a zero byte and a schema id of four bytes. For Avro
                          values, set `framing` in the Topic''s schema instead.'
                        enum:
                        - None
                        - Confluent
                        type: string
                        default: None
                      onError:
                        description: 'What to do with a record for which the expression can''t be evaluated, because its value
                          can''t be read, lacks a field, or has another type. `Fail`: the replay fails, and names the record.
                          `Exclude`: the record is left out (counted in `filtered`). `Include`: it is taken.'
                        enum:
                        - Fail
                        - Exclude
                        - Include
                        type: string
                        default: Fail
                    required:
                    - cel
                    type: object
                  latestPerKey:
                    default: false
                    description: Take only the last selected record of each key, which may be a tombstone. Records without
                      a key are left out.
                    type: boolean
                type: object
                x-kubernetes-validations:
                - message: 'select is empty: set key, headers, value or latestPerKey in it, or remove it'
                  rule: has(self.key) || has(self.value) || (has(self.headers) && self.headers.size() > 0) || self.latestPerKey
                - message: 'the selection of records can''t be changed after a replay was created: delete it, or create another
                    ReplayJob'
                  rule: 'has(self.key) == has(oldSelf.key) && (!has(self.key) || self.key == oldSelf.key) && has(self.value)
                    == has(oldSelf.value) && (!has(self.value) || self.value == oldSelf.value) && self.latestPerKey == oldSelf.latestPerKey
                    && has(self.headers) == has(oldSelf.headers) && (!has(self.headers) || self.headers.map(h, [[h.name],
                    has(h.exact) ? h.exact : [], has(h.prefix) ? h.prefix : [], has(h.regex) ? [h.regex] : [], has(h.absent)
                    && h.absent ? [''absent''] : []]) == oldSelf.headers.map(h, [[h.name], has(h.exact) ? h.exact : [], has(h.prefix)
                    ? h.prefix : [], has(h.regex) ? [h.regex] : [], has(h.absent) && h.absent ? [''absent''] : []]))'
              excludeReplayed:
                default: false
                description: Leave out records that a replay has written (those with a header `sluice-replay-job` or `sluice-replay-count`).
                type: boolean
              skipPresent:
                description: Leave out records that the target already has, so that overlapping replays create no duplicates.
                properties:
                  by:
                    description: 'How records are recognised. `Provenance`: by the header `sluice-replay-source`, which a
                      replay adds if it has `provenance: Headers`. `Header`: by a header whose value identifies a record.
                      `Field`: by a field of the value that identifies it.'
                    enum:
                    - Provenance
                    - Header
                    - Field
                    type: string
                  header:
                    maxLength: 249
                    minLength: 1
                    type: string
                    description: 'With `by: Header`: name of the header. If a record has it more than once, the last one counts.
                      Records without it are copied.'
                  field:
                    maxLength: 512
                    type: string
                    description: 'With `by: Field`: path of the field, as in CEL: `value.order.id`, or `value[''order-id'']`.
                      Values are read as JSON, or as Avro if the Topic of the source or of the target has an Avro `schema`.
                      The field has to be a string, bytes or a whole number. Records without it are copied.'
                    x-kubernetes-validations:
                    - rule: self.matches('^value(\\.([A-Za-z_][A-Za-z0-9_]*)|\\[\'([^\'\\\\]+)\'\\])+$')
                      message: has to be the path of a field, such as value.order.id, or value['order-id'] for other names
                required:
                - by
                type: object
                x-kubernetes-validations:
                - message: 'skipPresent.header is needed with by: Header, and not allowed otherwise'
                  rule: (self.by == 'Header') == has(self.header)
                - message: 'skipPresent.field is needed with by: Field, and not allowed otherwise'
                  rule: (self.by == 'Field') == has(self.field)
              headers:
                description: Headers to leave out or to rename.
                properties:
                  drop:
                    description: Names of headers to leave out.
                    items:
                      maxLength: 249
                      minLength: 1
                      type: string
                    maxItems: 50
                    type: array
                  rename:
                    additionalProperties:
                      maxLength: 249
                      minLength: 1
                      type: string
                    description: 'Headers to rename: new names by present names.'
                    maxProperties: 50
                    type: object
                type: object
                x-kubernetes-validations:
                - message: 'headers is empty: set drop or rename in it, or remove it'
                  rule: (has(self.drop) && self.drop.size() > 0) || (has(self.rename) && self.rename.size() > 0)
                - message: a header can't be both dropped and renamed
                  rule: '!has(self.drop) || !has(self.rename) || !self.drop.exists(name, name in self.rename)'
                - message: 'headers.rename needs an old and a new name, and the new one can''t start with sluice-replay-:
                    replays set such headers themselves'
                  rule: '!has(self.rename) || !('''' in self.rename) && self.rename.all(name, !self.rename[name].startsWith(''sluice-replay-''))'
              provenance:
                description: '`Headers`: each record gets `sluice-replay-job` (namespace/name, and the runId if there is one),
                  `sluice-replay-count` (how often it was replayed) and `sluice-replay-source` (topic/partition/offset, after
                  namespace/name of the source''s cluster and a slash if `target.clusterRef` names another). They replace
                  headers of the same names.'
                enum:
                - None
                - Headers
                type: string
                default: None
              validation:
                description: Validate values with `spec.schema` of the target's Topic; values aren't checked unless set.
                properties:
                  onInvalid:
                    description: '`Fail`: the replay fails at the first invalid record; records that were committed before
                      it stay in the target. `Skip`: invalid records are left out and counted. `DeadLetter`: they go to `deadLetterTopic`,
                      each once, and are counted.'
                    enum:
                    - Fail
                    - Skip
                    - DeadLetter
                    type: string
                    default: Fail
                  deadLetterTopic:
                    maxLength: 249
                    minLength: 1
                    type: string
                    description: Name in Kafka of the topic for invalid records. The topic must exist, and have all partition
                      numbers that are copied from the source. It can't be the source or a target. The records keep partition,
                      key, value, timestamp and headers, and get `sluice-dead-letter-reason`, `sluice-dead-letter-source`
                      (topic/partition/offset) and `sluice-dead-letter-job`.
                    x-kubernetes-validations:
                    - rule: self.matches('^(\\.{0,2}[a-zA-Z0-9_-]|\\.{3})[a-zA-Z0-9._-]*$')
                      message: 'validation.deadLetterTopic isn''t a name that Kafka allows: use only letters, digits and the
                        characters "." "_" "-", and neither "." nor ".." alone'
                  samples:
                    description: 'How much `status.progress.invalidRecords`, error messages and `status.estimate` of a dry
                      run show of records. `Redacted`: where a record is, and which part of the schema it breaks. `Full`:
                      also what is wrong in words, and how key and value begin. Everybody who may read ReplayJobs can read
                      that.'
                    enum:
                    - Redacted
                    - Full
                    type: string
                    default: Redacted
                type: object
                x-kubernetes-validations:
                - message: 'validation.deadLetterTopic is needed with onInvalid: DeadLetter, and not allowed otherwise'
                  rule: (self.onInvalid == 'DeadLetter') == has(self.deadLetterTopic)
                - message: 'deadLetterTopic can''t start with __ or sluice-: such topics are reserved for Kafka and Sluice;
                    choose another'
                  rule: '!has(self.deadLetterTopic) || !self.deadLetterTopic.startsWith(''__'') && !self.deadLetterTopic.startsWith(''sluice-'')'
              ordering:
                description: 'What to do if the target is compacted or has live writers, where the replay would put old values
                  after newer ones. `Refuse`: refuse the replay. `AcceptReordering`: copy all records. `SkipSuperseded`: leave
                  out records if the target has a record of the same key with the same or a later timestamp.'
                enum:
                - Refuse
                - AcceptReordering
                - SkipSuperseded
                type: string
                default: Refuse
              dryRun:
                default: false
                description: Only make the plan, and show it in the status. Nothing is copied or moved.
                type: boolean
              runId:
                maxLength: 64
                minLength: 1
                type: string
                description: A completed replay isn't run again with the same name and spec. To run it again, set another
                  runId.
              pace:
                description: 'Speed limits; as fast as brokers allow unless set. They can be changed while the replay runs:
                  workers follow once the kubelet has brought them the change, usually within a minute.'
                properties:
                  recordsPerSecond:
                    minimum: 1
                    type: integer
                    description: Highest number of records written to the target in a second.
                    format: int64
                  bytesPerSecond:
                    minimum: 1024
                    type: integer
                    description: 'Highest number of bytes written to the target in a second, counted in record batches as
                      they are compressed. If the replay has its own user in Kafka, that user gets a quota (`producer_byte_rate`,
                      a tenth higher), so that no broker accepts more, whatever the workers do. The quota is removed at the
                      end. With `ByKey`, a Redrive or `onInvalid: DeadLetter`, the quota is never lower than 4 MiB in 20 s
                      for each worker, because records that belong together are written in one transaction.'
                    format: int64
                  original:
                    description: Write the records of each partition at the intervals of their timestamps, beginning with
                      the first one of its range. Other limits can delay records, and the replay catches up by at most one
                      second.
                    properties:
                      factor:
                        default: 1.0
                        description: 'Speed, as a multiple of the original one: with 2, ten minutes take five.'
                        maximum: 100000
                        minimum: 0.01
                        type: number
                      longestGapSeconds:
                        minimum: 1
                        type: integer
                        description: 'Longest interval between two records. Longer ones are cut to it, and all later records
                          come earlier by the difference. Default: no limit, whatever timestamps say.'
                        format: int64
                    type: object
                  holdWhile:
                    description: 'When the replay holds: while consumers are behind, or while brokers throttle it.'
                    properties:
                      consumerGroup:
                        description: A consumer group that has to keep up. Workers read its lag every two seconds, and hold
                          while they can't read it.
                        properties:
                          group:
                            description: Group id in the target's cluster (`status.groupId` of a ConsumerGroup).
                            maxLength: 1000
                            minLength: 1
                            type: string
                          topics:
                            items:
                              maxLength: 249
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                              - rule: self.matches('^(\\.{0,2}[a-zA-Z0-9_-]|\\.{3})[a-zA-Z0-9._-]*$')
                                message: 'the name of a topic isn''t a name that Kafka allows: use only letters, digits and
                                  the characters "." "_" "-", and neither "." nor ".." alone'
                            maxItems: 100
                            minItems: 1
                            type: array
                            description: 'Names in Kafka of the topics in which the group''s lag counts. Default: those that
                              the replay writes to.'
                            x-kubernetes-list-type: set
                          lagAbove:
                            description: The replay holds while the group's lag, over all partitions, is above this number
                              of records. Sluice raises a lower limit to the number of partitions, because groups never commit
                              past a transaction's last marker. In partitions without a committed offset, all records count.
                            minimum: 1
                            type: integer
                            format: int64
                          resumeAt:
                            minimum: 0
                            type: integer
                            description: The replay continues at this lag or less; half of `lagAbove` unless set, so that
                              it doesn't stop and start all the time.
                            format: int64
                        required:
                        - group
                        - lagAbove
                        type: object
                        x-kubernetes-validations:
                        - message: 'resumeAt can''t be more than lagAbove: lower it, or remove it'
                          rule: '!has(self.resumeAt) || self.resumeAt <= self.lagAbove'
                      throttled:
                        default: false
                        description: Hold all writes while one broker of the target throttles the replay, because it exceeds
                          a quota. Without this, only writes to that broker wait.
                        type: boolean
                    type: object
                    x-kubernetes-validations:
                    - message: 'set pace.holdWhile.consumerGroup, throttled: true or both, or remove holdWhile'
                      rule: has(self.consumerGroup) || self.throttled
                type: object
                x-kubernetes-validations:
                - message: set pace.recordsPerSecond, pace.bytesPerSecond, pace.original, pace.holdWhile or some of them,
                    or remove pace
                  rule: has(self.recordsPerSecond) || has(self.bytesPerSecond) || has(self.original) || has(self.holdWhile)
              parallelism:
                default: 1
                description: 'Number of workers; partitions are distributed among them by size. It can be changed while the
                  replay runs: the rest is then distributed again.'
                maximum: 100
                minimum: 1
                type: integer
                format: int32
              backoffLimit:
                default: 6
                description: How often failed workers are restarted, counted over all workers. Outages of Kafka and lost machines
                  don't count.
                maximum: 1000
                minimum: 0
                type: integer
                format: int32
              template:
                description: Additions to the workers' pods. If they change while the replay runs, its pods are replaced.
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
                          description: Key of the taint; all if empty.
                        operator:
                          type: string
                          description: How key and value are compared; `Equal` unless set.
                        value:
                          type: string
                          description: Value of the taint.
                        effect:
                          type: string
                          description: Effect of the taint; all if empty.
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
                    description: Topology spread constraints.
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
                                required:
                                - key
                                - operator
                                type: object
                              type: array
                          type: object
                        matchLabelKeys:
                          description: Labels whose values the counted pods share with the pod.
                          items:
                            type: string
                          type: array
                        minDomains:
                          type: integer
                          description: Minimum number of values over which pods are spread.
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
                        description: '`true`; Sluice runs nothing as root.'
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
                        description: When Kubernetes gives the files on the volumes to the group in `fsGroup`; `OnRootMismatch`
                          unless set.
                      supplementalGroups:
                        items:
                          type: integer
                          format: int64
                        type: array
                        description: Further groups.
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
                        description: Whether it may gain privileges; `false` unless set.
                      capabilities:
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                        description: Capabilities; all are dropped unless set.
                      privileged:
                        type: boolean
                        description: '`false`; Sluice runs nothing privileged.'
                      procMount:
                        type: string
                        description: How `/proc` is mounted.
                      readOnlyRootFilesystem:
                        type: boolean
                        description: Whether the image's files can't be written; `true` unless set.
                      runAsNonRoot:
                        type: boolean
                        description: '`true`; Sluice runs nothing as root.'
                      runAsUser:
                        type: integer
                        description: Set it in `securityContext` of the template instead.
                        format: int64
                      runAsGroup:
                        type: integer
                        description: Set it in `securityContext` of the template instead.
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
                    - message: 'the user and the group are the pod''s: set them in template.securityContext, and leave them
                        out here'
                      rule: '!has(self.runAsUser) && !has(self.runAsGroup)'
                    - message: 'this container never runs as root or privileged: leave out runAsNonRoot and privileged, or
                        set runAsNonRoot: true and privileged: false'
                      rule: (!has(self.runAsNonRoot) || self.runAsNonRoot) && (!has(self.privileged) || !self.privileged)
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
              activeDeadlineSeconds:
                minimum: 1
                type: integer
                description: Seconds after which the replay fails. The time stops while the replay is suspended, and starts
                  from zero when it is resumed, as with a Kubernetes Job.
                format: int64
              ttlSecondsAfterFinished:
                minimum: 0
                type: integer
                description: Seconds after which the finished object is deleted; it is kept unless set.
                format: int64
            required:
            - clusterRef
            type: object
            x-kubernetes-validations:
            - message: 'a replay can''t be changed after it was created: delete it, or create another ReplayJob'
              rule: self.mode == oldSelf.mode && has(self.source) == has(oldSelf.source) && has(self.target) == has(oldSelf.target)
                && has(self.rewind) == has(oldSelf.rewind) && has(self.redrive) == has(oldSelf.redrive) && (!has(self.redrive)
                || self.redrive == oldSelf.redrive) && (!has(self.source) || self.source == oldSelf.source) && (!has(self.target)
                || self.target == oldSelf.target) && (!has(self.rewind) || self.rewind == oldSelf.rewind) && self.clusterRef
                == oldSelf.clusterRef && self.ordering == oldSelf.ordering && self.dryRun == oldSelf.dryRun && has(self.runId)
                == has(oldSelf.runId) && (!has(self.runId) || self.runId == oldSelf.runId)
            - message: 'mode Copy needs source and target, and can''t have rewind or redrive: correct these fields, or set
                mode to Rewind or Redrive'
              rule: self.mode != 'Copy' || (has(self.source) && has(self.target) && !has(self.rewind) && !has(self.redrive))
            - message: 'mode Rewind needs rewind, and copies nothing: remove source, target, redrive, select, headers, provenance,
                validation, excludeReplayed, skipPresent, ordering, pace, parallelism, backoffLimit and template'
              rule: self.mode != 'Rewind' || (has(self.rewind) && !has(self.source) && !has(self.target) && !has(self.redrive)
                && self.ordering == 'Refuse' && self.parallelism == 1 && self.backoffLimit == 6 && !has(self.select) && !has(self.headers)
                && !has(self.validation) && self.provenance == 'None' && !self.excludeReplayed && !has(self.skipPresent) &&
                !has(self.pace) && !has(self.template))
            - message: 'mode Redrive needs source, redrive and provenance: Headers (which counts how often a record was replayed),
                and can''t have target, rewind, skipPresent or ordering: SkipSuperseded'
              rule: self.mode != 'Redrive' || (has(self.source) && has(self.redrive) && self.provenance == 'Headers' && !has(self.target)
                && !has(self.rewind) && !has(self.skipPresent) && self.ordering != 'SkipSuperseded')
            - message: 'dead letters can''t go to the topic that they are in: set another target in redrive.topics'
              rule: '!has(self.redrive) || !has(self.source) || !has(self.source.topic) || !self.redrive.topics.exists(t,
                (has(t.target) ? t.target : t.origin) == self.source.topic)'
            - message: 'the selection and changes of records can''t be changed after a replay was created: delete it, or create
                another ReplayJob'
              rule: has(self.select) == has(oldSelf.select) && has(self.headers) == has(oldSelf.headers) && (!has(self.headers)
                || self.headers == oldSelf.headers) && self.provenance == oldSelf.provenance && self.excludeReplayed == oldSelf.excludeReplayed
                && has(self.skipPresent) == has(oldSelf.skipPresent) && (!has(self.skipPresent) || self.skipPresent == oldSelf.skipPresent)
                && has(self.validation) == has(oldSelf.validation) && (!has(self.validation) || self.validation == oldSelf.validation)
            - message: 'in mode Copy, each topic of source.topics needs an entry in target.topics, and the other way round:
                set a target for each'
              rule: '!has(self.source) || (has(self.source.topics) == (has(self.target) && has(self.target.topics)) && (!has(self.source.topics)
                || (self.source.topics.size() == self.target.topics.size() && self.source.topics.all(s, self.target.topics.exists(t,
                t.source == s.topic)))))'
            - message: 'two source topics can''t go to one target: create a ReplayJob for each'
              rule: '!has(self.target) || !has(self.target.topics) || self.target.topics.all(t, self.target.topics.exists_one(o,
                o.topic == t.topic))'
            - message: 'a topic can''t be copied onto itself, nor onto another topic that is copied, because records would
                come twice: choose another target'
              rule: '!has(self.source) || !has(self.target) || has(self.target.clusterRef) || (has(self.source.topic) && has(self.target.topic)
                ? self.source.topic != self.target.topic : !has(self.source.topics) || !has(self.target.topics) || !self.target.topics.exists(t,
                self.source.topics.exists(s, s.topic == t.topic)))'
            - message: 'validation.deadLetterTopic can be neither a source nor a target: choose another topic'
              rule: '!has(self.validation) || !has(self.validation.deadLetterTopic) || !has(self.source) || !has(self.target)
                || ((has(self.target.clusterRef) || (has(self.source.topic) ? self.source.topic != self.validation.deadLetterTopic
                : !self.source.topics.exists(s, s.topic == self.validation.deadLetterTopic))) && (has(self.target.topic) ?
                self.target.topic != self.validation.deadLetterTopic : !self.target.topics.exists(t, t.topic == self.validation.deadLetterTopic)))'
            - message: 'validation.deadLetterTopic can be neither a source nor a target: choose another topic'
              rule: '!has(self.validation) || !has(self.validation.deadLetterTopic) || !has(self.redrive) || !has(self.source)
                || !has(self.source.topic) || (self.source.topic != self.validation.deadLetterTopic && !self.redrive.topics.exists(t,
                (has(t.target) ? t.target : t.origin) == self.validation.deadLetterTopic))'
            - message: 'target.clusterRef names the source''s cluster: remove it, or set another cluster'
              rule: '!has(self.target) || !has(self.target.clusterRef) || self.target.clusterRef.name != self.clusterRef.name
                || (has(self.target.clusterRef.__namespace__) ? !has(self.clusterRef.__namespace__) || self.target.clusterRef.__namespace__
                != self.clusterRef.__namespace__ : has(self.clusterRef.__namespace__))'
            - message: 'ordering: SkipSuperseded and skipPresent can''t be used with this target.partitioning: they search
                the target''s partition of the same number, but records go to other partitions. Remove one of the two'
              rule: '!has(self.target) || self.target.partitioning == ''Preserve'' || (self.ordering != ''SkipSuperseded''
                && !has(self.skipPresent))'
          status:
            description: Observed state of a replay.
            properties:
              observedGeneration:
                type: integer
                description: Generation of the spec that this status belongs to.
                format: int64
              conditions:
                description: Conditions, one of each type.
                items:
                  description: A condition in the shape of `metav1.Condition`.
                  properties:
                    type:
                      description: What the condition is about.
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
              phase:
                description: State of the replay.
                enum:
                - Pending
                - Planned
                - AwaitingApproval
                - Running
                - Suspended
                - Completed
                - AlreadyCompleted
                - Failed
                - Cancelled
                - Refused
                - Undone
                type: string
              plan:
                description: The frozen plan of a Copy.
                properties:
                  hash:
                    description: Hash of this plan.
                    type: string
                  plannedAt:
                    description: When the range was frozen.
                    format: date-time
                    type: string
                  sourceTopicId:
                    description: Kafka's id of the source topic; empty with `topics`.
                    type: string
                  targetTopicId:
                    description: Kafka's id of the target topic; empty with `topics` and `destinations`.
                    type: string
                  topics:
                    items:
                      description: Plan for one of several topics.
                      properties:
                        source:
                          description: The topic that is read.
                          type: string
                        sourceId:
                          description: Kafka's id of it.
                          type: string
                        target:
                          description: The topic that its records go to.
                          type: string
                        targetId:
                          description: Kafka's id of it.
                          type: string
                        offsets:
                          description: Offsets in its range. There are at most as many records.
                          type: integer
                          format: int64
                        schemaHash:
                          type: string
                          description: 'With `validation`: hash of the target''s schema.'
                        sourceSchemaHash:
                          type: string
                          description: Hash of the Avro schema by which its values are read. Only with `select.value` or `skipPresent`
                            by `Field`.
                        targetSchemaHash:
                          type: string
                          description: 'With `skipPresent` by `Field`: hash of the Avro schema that the target''s values are
                            read by.'
                        targetPartitions:
                          type: integer
                          description: 'With `target.partitioning: ByKey`: number of the target''s partitions over which keys
                            are distributed.'
                          format: int64
                        residency:
                          items:
                            type: string
                          type: array
                          description: Regions in which its records must stay, as set in the source's Topic.
                      required:
                      - source
                      - sourceId
                      - target
                      - targetId
                      - offsets
                      type: object
                    type: array
                    description: 'With several `source.topics`: each of them.'
                  destinations:
                    items:
                      description: Planned destination of the dead letters of one topic.
                      properties:
                        origin:
                          description: The topic that they come from.
                          type: string
                        originId:
                          type: string
                          description: 'With `format: ShareGroup`: Kafka''s id of that topic, which pointers point to.'
                        target:
                          description: The topic that they go to.
                          type: string
                        targetId:
                          description: Kafka's id of it.
                          type: string
                        partitions:
                          description: How many partitions it has.
                          type: integer
                          format: int64
                      required:
                      - origin
                      - target
                      - targetId
                      - partitions
                      type: object
                    type: array
                    description: 'With `mode: Redrive`: where the dead letters of each topic go.'
                  fromTime:
                    format: date-time
                    type: string
                    description: Records before this time are left out.
                  toTime:
                    format: date-time
                    type: string
                    description: Records at or after this time are left out.
                  schemaHash:
                    type: string
                    description: 'With `validation`: hash of the target''s schema, which is frozen with the plan; of a Redrive:
                      of the schemas of all its targets.'
                  sourceSchemaHash:
                    type: string
                    description: Hash of the Avro schema by which values are read. It is frozen with the plan. Only with `select.value`
                      or `skipPresent` by `Field`, and if the source's Topic says that values are Avro.
                  targetSchemaHash:
                    type: string
                    description: 'With `skipPresent` by `Field`: hash of the schema by which the target''s values are read.'
                  deadLetterTopicId:
                    type: string
                    description: 'With `onInvalid: DeadLetter`: Kafka''s id of the dead-letter topic.'
                  offsets:
                    description: Offsets in the range. There are at most as many records.
                    type: integer
                    format: int64
                  partitions:
                    description: Range by partition.
                    items:
                      description: The frozen range of one partition.
                      properties:
                        topic:
                          type: string
                          description: Topic of the partition, if the replay has several (`topics`).
                        partition:
                          description: Partition.
                          type: integer
                          format: int64
                        start:
                          description: First offset.
                          type: integer
                          format: int64
                        end:
                          description: First offset that isn't replayed.
                          type: integer
                          format: int64
                        shard:
                          description: Worker that copies this partition, unless `sharing` names another.
                          type: integer
                          format: int64
                        fromTime:
                          format: date-time
                          type: string
                          description: Records before this time are left out. Set only if partitions have different times.
                        toTime:
                          format: date-time
                          type: string
                          description: Records at or after this time are left out. Set only if partitions have different times.
                        unreadFrom:
                          type: integer
                          description: 'With an end by time: the replay reads nothing from this offset on, because all records
                            that Sluice looked at there are later. Not set if no record of the range can come after `end`.
                            To read the whole partition, set `source.range.readToEnd`.'
                          format: int64
                      required:
                      - partition
                      - start
                      - end
                      - shard
                      type: object
                    type: array
                  sharing:
                    description: Assignment of partitions to workers, if `spec.parallelism` was changed during the replay.
                      The hash doesn't cover it.
                    properties:
                      epoch:
                        description: How often partitions were reassigned to workers. Results of workers with an earlier assignment
                          don't count.
                        type: integer
                        format: int64
                      parallelism:
                        description: '`spec.parallelism` of this assignment.'
                        type: integer
                        format: int64
                      shards:
                        description: Worker of each partition, in the order of `partitions`.
                        items:
                          type: integer
                          format: int64
                        type: array
                      left:
                        description: Offsets that each worker had left to copy then. `pace` is divided among the workers in
                          this proportion.
                        items:
                          type: integer
                          format: int64
                        type: array
                      producers:
                        default: 0
                        description: Highest number of workers so far. Each of them may have left a transaction open.
                        type: integer
                        format: int64
                    required:
                    - epoch
                    - parallelism
                    - shards
                    type: object
                  residency:
                    items:
                      type: string
                    type: array
                    description: Regions in which the records must stay, as set in the sources' Topics.
                  targetPartitions:
                    type: integer
                    description: 'With `target.partitioning: ByKey`: number of the target''s partitions over which keys are
                      distributed.'
                    format: int64
                  warnings:
                    description: What to know before the replay runs.
                    items:
                      type: string
                    type: array
                required:
                - hash
                - plannedAt
                - sourceTopicId
                - targetTopicId
                - offsets
                type: object
              estimate:
                description: 'With `dryRun`, for a Copy or a Redrive: estimate of what the replay would write. Missing if
                  the range is empty or can''t be read. Also missing if the replay needs approval or its workers get no credentials,
                  because the estimate reveals contents of records.'
                properties:
                  records:
                    description: About how many records would be written. Records that `latestPerKey`, `SkipSuperseded` and
                      `skipPresent` would leave out count as written, because their number isn't known.
                    type: integer
                    format: int64
                  bytes:
                    description: About how many bytes of record batches, compressed as they are.
                    type: integer
                    format: int64
                  invalid:
                    default: 0
                    description: 'With `validation`: about how many records are invalid.'
                    type: integer
                    format: int64
                  seconds:
                    type: integer
                    description: About how long the replay would take after its workers have started, by `pace` or by the
                      usual speed of workers; brokers may be slower. Missing if `pace.original` has a longest gap.
                    format: int64
                  lookedAt:
                    description: Number of records that the estimate is based on.
                    type: integer
                    format: int64
                  problem:
                    type: string
                    description: Error of the first of these records at which the replay would fail, if there is one.
                  samples:
                    description: Some of the records that would be written.
                    items:
                      description: A record that would be copied.
                      properties:
                        topic:
                          description: Topic that it is in.
                          type: string
                        partition:
                          description: Partition.
                          type: integer
                          format: int64
                        offset:
                          description: Offset.
                          type: integer
                          format: int64
                        timestamp:
                          format: date-time
                          type: string
                          description: Its timestamp, if it is a valid date.
                        keyBytes:
                          type: integer
                          description: Length of its key; none if it has no key.
                          format: int64
                        valueBytes:
                          type: integer
                          description: Length of its value; none if it has no value.
                          format: int64
                        headers:
                          description: Names of its headers, as they are in the source.
                          items:
                            type: string
                          type: array
                        key:
                          type: string
                          description: 'With `validation.samples: Full`: how its key begins.'
                        value:
                          type: string
                          description: 'With `validation.samples: Full`: how its value begins.'
                      required:
                      - topic
                      - partition
                      - offset
                      type: object
                    maxItems: 10
                    type: array
                required:
                - records
                - bytes
                - lookedAt
                type: object
              rewind:
                description: The plan of a Rewind.
                properties:
                  hash:
                    description: Hash of this plan.
                    type: string
                  plannedAt:
                    description: When the plan was made.
                    format: date-time
                    type: string
                  snapshot:
                    type: string
                    description: Name of the snapshot with all positions that the group had before.
                  moved:
                    description: Number of positions that are moved. The others already are where they should be.
                    type: integer
                    format: int64
                  backward:
                    description: Offsets that the group consumes again, because positions move back.
                    type: integer
                    format: int64
                  forward:
                    description: Offsets that the group never consumes, because positions move forward.
                    type: integer
                    format: int64
                  skipped:
                    type: integer
                    description: 'Offsets in `forward` that still exist: the group skips at most so many records.'
                    format: int64
                  positions:
                    description: The positions that are moved, in order. If there are more than 100, those that move furthest.
                    items:
                      description: The way of one position.
                      properties:
                        topic:
                          description: Topic.
                          type: string
                        partition:
                          description: Partition.
                          type: integer
                          format: int64
                        from:
                          type: integer
                          description: Committed offset before the Rewind; missing if there was none.
                          format: int64
                        to:
                          description: Committed offset after the Rewind.
                          type: integer
                          format: int64
                      required:
                      - topic
                      - partition
                      - to
                      type: object
                    type: array
                  warnings:
                    description: What to know before the group is moved.
                    items:
                      type: string
                    type: array
                required:
                - hash
                - plannedAt
                - moved
                - backward
                - forward
                type: object
              progress:
                description: Progress of the replay.
                properties:
                  offsetsDone:
                    description: Offsets passed.
                    type: integer
                    format: int64
                  percent:
                    description: Offsets passed, in per cent.
                    maximum: 100
                    minimum: 0
                    type: integer
                    format: int32
                  records:
                    description: Records written to the target.
                    type: integer
                    format: int64
                  bytes:
                    description: Bytes of record batches written to the target.
                    type: integer
                    format: int64
                  filtered:
                    default: 0
                    description: Records that `select` or `excludeReplayed` left out.
                    type: integer
                    format: int64
                  superseded:
                    default: 0
                    description: 'Records that `ordering: SkipSuperseded` left out: the target has newer ones.'
                    type: integer
                    format: int64
                  present:
                    default: 0
                    description: 'Records that `skipPresent` left out: the target has them.'
                    type: integer
                    format: int64
                  invalid:
                    default: 0
                    description: Records that are invalid, and were left out (`validation`).
                    type: integer
                    format: int64
                  exhausted:
                    default: 0
                    description: 'Dead letters that were left where they are: they were replayed `maxReplays` times already.'
                    type: integer
                    format: int64
                  unroutable:
                    default: 0
                    description: Dead letters that were left where they are, because their headers don't name an allowed origin.
                    type: integer
                    format: int64
                  unresolvable:
                    default: 0
                    description: Dead letters of share groups that were left where they are, because the records that they
                      point to no longer exist.
                    type: integer
                    format: int64
                  expired:
                    default: 0
                    description: 'Offsets whose records the source''s retention deleted before they were copied (`source.onExpired:
                      Skip`).'
                    type: integer
                    format: int64
                  checksum:
                    default: 0
                    description: Sum of the CRC-32C of all record batches written. The target's log has the same checksums
                      (`kafka-dump-log.sh` shows them), unless its brokers recompress.
                    type: integer
                    format: int64
                  invalidRecords:
                    description: 'Examples of records that are invalid, or that can''t be sent back: the first ones of their
                      partitions.'
                    items:
                      description: A record of the source whose value isn't what the target's schema says, or that can't be
                        sent back.
                      properties:
                        topic:
                          type: string
                          description: The source, where there are several.
                        partition:
                          description: Partition of it.
                          type: integer
                          format: int64
                        offset:
                          description: Offset in it.
                          type: integer
                          format: int64
                        reason:
                          description: Why it is invalid.
                          type: string
                        key:
                          type: string
                          description: 'With `samples: Full`: how its key begins.'
                        value:
                          type: string
                          description: 'With `samples: Full`: how its value begins.'
                      required:
                      - partition
                      - offset
                      - reason
                      type: object
                    maxItems: 10
                    type: array
                  recordsPerSecond:
                    description: Rate since the last report.
                    type: integer
                    format: int64
                  secondsLeft:
                    type: integer
                    description: Estimated time to completion.
                    format: int64
                  holding:
                    type: string
                    description: What the workers wait for before they write more (`pace.holdWhile`); missing if they don't
                      wait.
                  outage:
                    description: Outage of Kafka that the replay waits for. It doesn't count towards `backoffLimit`.
                    properties:
                      since:
                        description: Since when.
                        format: date-time
                        type: string
                      reason:
                        description: 'Reason of the condition `Ready`: `KafkaUnreachable`, or `Running` if Kafka answers.'
                        type: string
                      message:
                        description: The latest error.
                        type: string
                    required:
                    - since
                    - reason
                    - message
                    type: object
                  positions:
                    description: Committed position by partition, in the order of `plan.partitions`. If a committed position
                      is later behind its value here, it was lost, and the replay fails.
                    items:
                      type: integer
                      format: int64
                    type: array
                required:
                - offsetsDone
                - percent
                - records
                - bytes
                - recordsPerSecond
                type: object
              control:
                description: Requests to suspend, resume, cancel, revoke or undo the replay.
                properties:
                  wanted:
                    description: The latest request.
                    enum:
                    - Run
                    - Suspend
                    - Cancel
                    - Revoke
                    - Undo
                    type: string
                  handled:
                    description: 'Requests that were carried out, and aren''t again: the action, and the start of its token''s
                      SHA-256. The latest is the last.'
                    items:
                      type: string
                    type: array
                required:
                - wanted
                type: object
              approval:
                description: Approvals with which the replay began, if it needed any.
                properties:
                  planHash:
                    description: Hash of the plan that was approved.
                    type: string
                  needed:
                    description: How many approvals it needed.
                    type: integer
                    format: int64
                  approvers:
                    description: Who approved it.
                    items:
                      description: Somebody who approved a plan.
                      properties:
                        user:
                          description: Name of the user, as the API server authenticated them.
                          type: string
                        at:
                          description: Time, by the clock of the operator that admitted the request.
                          type: string
                      required:
                      - user
                      - at
                      type: object
                    type: array
                  brokenGlass:
                    description: Who started the replay without those approvals, if somebody did.
                    properties:
                      user:
                        description: Name of the user, as the API server authenticated them.
                        type: string
                      reason:
                        description: Reason that the user gave.
                        type: string
                      at:
                        description: Time, by the clock of the operator that admitted the request.
                        type: string
                    required:
                    - user
                    - reason
                    - at
                    type: object
                required:
                - planHash
                - needed
                type: object
              startTime:
                format: date-time
                type: string
                description: 'When the workers were started or resumed. For a Rewind: when it began to wait for its group,
                  or was resumed. `activeDeadlineSeconds` counts from here.'
              completionTime:
                format: date-time
                type: string
                description: When the replay ended, successfully or not.
            type: object
    subresources:
      status: {}
    additionalPrinterColumns:
    - name: Source
      type: string
      jsonPath: .spec['source', 'rewind']..['group', 'topic']
      description: Topic that is read, or group that a Rewind moves
    - name: Target
      type: string
      jsonPath: .spec.target..topic
    - name: Phase
      type: string
      jsonPath: .status.phase
    - name: Percent
      type: integer
      jsonPath: .status.progress.percent
    - name: Records
      type: integer
      jsonPath: .status.progress.records
    - name: Group
      type: string
      jsonPath: .spec.rewind.group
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
