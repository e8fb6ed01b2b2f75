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
            description: One replay. After it is created, only the fields that control how it runs can be changed.
            properties:
              clusterRef:
                description: The cluster that contains the source. It also contains the target, unless `target.clusterRef`
                  is set.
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
                required: &id006
                - name
                type: object
              mode:
                description: '`Copy`: copies records from `source` to `target`. `Redrive`: sends the dead letters in `source`
                  back to their topics, as set in `redrive`. `Rewind`: moves the committed offsets of a consumer group, as
                  set in `rewind`. `Dismiss`: gives up the waiting dead letters of `source.deadLettersOf`, or those in `source.positions`,
                  so that they no longer wait. It sends and deletes nothing.'
                enum:
                - Copy
                - Rewind
                - Redrive
                - Dismiss
                type: string
                default: Copy
              source:
                description: The records to replay. Used in every mode except `Rewind`.
                properties:
                  topic:
                    maxLength: 249
                    minLength: 1
                    type: string
                    description: Name of the topic in Kafka.
                    x-kubernetes-validations:
                    - rule: self.matches('^(\\.{0,2}[a-zA-Z0-9_-]|\\.{3})[a-zA-Z0-9._-]*$')
                      message: 'source.topic isn''t a name that Kafka allows: use only letters, digits and the characters
                        "." "_" "-", and neither "." nor ".." alone'
                  topics:
                    items:
                      description: One of several topics that are replayed together.
                      properties:
                        topic:
                          description: Name of the topic in Kafka.
                          maxLength: 249
                          minLength: 1
                          type: string
                          x-kubernetes-validations:
                          - rule: self.matches('^(\\.{0,2}[a-zA-Z0-9_-]|\\.{3})[a-zA-Z0-9._-]*$')
                            message: 'source.topics.topic isn''t a name that Kafka allows: use only letters, digits and the
                              characters "." "_" "-", and neither "." nor ".." alone'
                        from:
                          description: Where the replay starts in this topic (inclusive). Overrides `range.from`.
                          properties:
                            offset:
                              minimum: 0
                              type: integer
                              description: First offset to replay. The same offset is used in each partition.
                              format: int64
                            time:
                              format: date-time
                              type: string
                              description: Start time. The range includes records with a timestamp at or after this time.
                            at:
                              description: '`Earliest` is the oldest record that is still in the partition. `Waiting`, which
                                requires `mode: Redrive` or `Dismiss`, is the first dead letter that no Redrive has sent and
                                that wasn''t given up, according to Sluice''s ledger topic. With any other start, a Redrive
                                also leaves out dead letters that no longer wait, unless it accepts `CopiedBefore`.'
                              enum: &id002
                              - Earliest
                              - Waiting
                              type: string
                            ago:
                              maxLength: 32
                              type: string
                              description: Start time as an age, such as `7d`, `6h` or `1h30m`. The range includes records
                                that are at most this old when the plan is made. The plan records the resulting time.
                              x-kubernetes-validations:
                              - rule: self.matches('^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$')
                                message: 'ago has to be a duration, such as 7d, 1d12h or 2w. The units are y (365 days), w,
                                  d, h, m (minutes), s and ms, and y, w and d need whole numbers. Write months in days: 183d
                                  for six months'
                            snapshot:
                              maxLength: 320
                              minLength: 1
                              type: string
                              description: Starts at the offsets in a snapshot in this namespace. `kubectl sluice group snapshots`
                                lists the snapshots.
                            snapshotAt:
                              description: Starts at the offsets that a group had at a given time, taken from its newest snapshot
                                at or before that time.
                              properties:
                                time:
                                  description: Sluice uses the newest snapshot that was taken at or before this time. The
                                    time can't be in the future.
                                  format: date-time
                                  type: string
                                within:
                                  description: Longest time between the snapshot and `time`. If no snapshot is that close,
                                    the ReplayJob is refused.
                                  maxLength: 32
                                  type: string
                                  x-kubernetes-validations:
                                  - rule: self.matches('^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$')
                                    message: 'a duration must consist of numbers with units, such as 7d, 1d12h, 2w or 7y.
                                      The units are y (365 days), w, d, h, m (minutes), s and ms, and y, w and d need whole
                                      numbers. Write months in days: 183d for six months'
                                group:
                                  description: Name in Kafka of the consumer group.
                                  maxLength: 1000
                                  minLength: 1
                                  type: string
                              required: &id001
                              - time
                              - group
                              type: object
                          type: object
                          x-kubernetes-validations:
                          - &id003
                            message: set exactly one of offset, time, at, ago, snapshot and snapshotAt
                            rule: '[has(self.offset), has(self.time), has(self.at), has(self.ago), has(self.snapshot), has(self.snapshotAt)].filter(x,
                              x).size() == 1'
                        to:
                          description: Where the replay ends in this topic (exclusive). Overrides `range.to`.
                          properties:
                            offset:
                              minimum: 0
                              type: integer
                              description: Offset at which the replay stops (exclusive). The same offset is used in each partition.
                              format: int64
                            time:
                              format: date-time
                              type: string
                              description: End time. The range includes records with a timestamp before this time.
                            at:
                              description: '`Latest` is the end of the partition when the plan is made. A Copy waits for transactions
                                that are open at that time. A Redrive or a dismissal ends before them, at the last stable
                                offset.'
                              enum: &id004
                              - Latest
                              type: string
                            ago:
                              maxLength: 32
                              type: string
                              description: End time, given as an age such as `1h`. The range includes records that are older
                                than this when the plan is made.
                              x-kubernetes-validations:
                              - rule: self.matches('^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$')
                                message: 'ago has to be a duration, such as 7d, 1d12h or 2w. The units are y (365 days), w,
                                  d, h, m (minutes), s and ms, and y, w and d need whole numbers. Write months in days: 183d
                                  for six months'
                            snapshot:
                              maxLength: 320
                              minLength: 1
                              type: string
                              description: Ends at the offsets in a snapshot in this namespace. `kubectl sluice group snapshots`
                                lists the snapshots.
                            snapshotAt:
                              description: Ends at the offsets that a group had at a given time, taken from its newest snapshot
                                at or before that time.
                              properties:
                                time:
                                  description: Sluice uses the newest snapshot that was taken at or before this time. The
                                    time can't be in the future.
                                  format: date-time
                                  type: string
                                within:
                                  description: Longest time between the snapshot and `time`. If no snapshot is that close,
                                    the ReplayJob is refused.
                                  maxLength: 32
                                  type: string
                                  x-kubernetes-validations:
                                  - rule: self.matches('^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$')
                                    message: 'a duration must consist of numbers with units, such as 7d, 1d12h, 2w or 7y.
                                      The units are y (365 days), w, d, h, m (minutes), s and ms, and y, w and d need whole
                                      numbers. Write months in days: 183d for six months'
                                group:
                                  description: Name in Kafka of the consumer group.
                                  maxLength: 1000
                                  minLength: 1
                                  type: string
                              required: *id001
                              type: object
                          type: object
                          x-kubernetes-validations:
                          - &id005
                            message: set exactly one of offset, time, at, ago, snapshot and snapshotAt
                            rule: '[has(self.offset), has(self.time), has(self.at), has(self.ago), has(self.snapshot), has(self.snapshotAt)].filter(x,
                              x).size() == 1'
                        partitions:
                          description: Partitions of this topic to replay. Overrides `range.partitions`.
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
                        rule: '!has(self.from) || !has(self.to) || !has(self.from.ago) || !has(self.to.ago) || !self.from.ago.matches(''^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$'')
                          || !self.to.ago.matches(''^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$'')
                          || (self.from.ago.contains(''y'') ? int(self.from.ago.substring(0, self.from.ago.indexOf(''y'')))
                          * 31536000000 : 0) + (self.from.ago.contains(''w'') ? int(self.from.ago.substring(self.from.ago.indexOf(''y'')
                          + 1, self.from.ago.indexOf(''w''))) * 604800000 : 0) + (self.from.ago.contains(''d'') ? int(self.from.ago.substring((self.from.ago.contains(''w'')
                          ? self.from.ago.indexOf(''w'') : self.from.ago.indexOf(''y'')) + 1, self.from.ago.indexOf(''d'')))
                          * 86400000 : 0) + duration(self.from.ago.substring((self.from.ago.contains(''d'') ? self.from.ago.indexOf(''d'')
                          : (self.from.ago.contains(''w'') ? self.from.ago.indexOf(''w'') : self.from.ago.indexOf(''y'')))
                          + 1) + ''0s'').getMilliseconds() >= (self.to.ago.contains(''y'') ? int(self.to.ago.substring(0,
                          self.to.ago.indexOf(''y''))) * 31536000000 : 0) + (self.to.ago.contains(''w'') ? int(self.to.ago.substring(self.to.ago.indexOf(''y'')
                          + 1, self.to.ago.indexOf(''w''))) * 604800000 : 0) + (self.to.ago.contains(''d'') ? int(self.to.ago.substring((self.to.ago.contains(''w'')
                          ? self.to.ago.indexOf(''w'') : self.to.ago.indexOf(''y'')) + 1, self.to.ago.indexOf(''d''))) * 86400000
                          : 0) + duration(self.to.ago.substring((self.to.ago.contains(''d'') ? self.to.ago.indexOf(''d'')
                          : (self.to.ago.contains(''w'') ? self.to.ago.indexOf(''w'') : self.to.ago.indexOf(''y''))) + 1)
                          + ''0s'').getMilliseconds()'
                    maxItems: 100
                    minItems: 1
                    type: array
                    description: 'Several topics to replay together, with one plan. Use it instead of `topic`, with `mode:
                      Copy`. Set each topic''s target in `target.topics`.'
                    x-kubernetes-list-map-keys:
                    - topic
                    x-kubernetes-list-type: map
                  deadLettersOf:
                    maxLength: 253
                    minLength: 1
                    type: string
                    description: 'Name of a ConsumerGroup in this namespace. Use it instead of `topic`, with `mode: Redrive`.
                      It is required with `mode: Dismiss`. The group''s `deadLetters.topic` is used as the source, and is
                      recorded in `status.sourceTopic`.'
                  archive:
                    description: 'With `mode: Copy`: reads records from this Archive, and the rest of the range from Kafka.
                      The topic doesn''t have to exist in Kafka any more.'
                    properties:
                      name:
                        description: Name of an Archive of the source cluster, in the cluster's namespace.
                        maxLength: 253
                        minLength: 1
                        type: string
                      topicId:
                        maxLength: 64
                        minLength: 1
                        type: string
                        description: 'Kafka''s id of the topic, if the archive contains several topics with this name. Default:
                          the topic that now has this name in Kafka, if it is archived, and otherwise the topic that was archived
                          last.'
                    required:
                    - name
                    type: object
                  range:
                    description: The part of each topic that is replayed.
                    properties:
                      from:
                        description: Start (inclusive).
                        properties:
                          offset:
                            minimum: 0
                            type: integer
                            description: First offset to replay. The same offset is used in each partition.
                            format: int64
                          time:
                            format: date-time
                            type: string
                            description: Start time. The range includes records with a timestamp at or after this time.
                          at:
                            description: '`Earliest` is the oldest record that is still in the partition. `Waiting`, which
                              requires `mode: Redrive` or `Dismiss`, is the first dead letter that no Redrive has sent and
                              that wasn''t given up, according to Sluice''s ledger topic. With any other start, a Redrive
                              also leaves out dead letters that no longer wait, unless it accepts `CopiedBefore`.'
                            enum: *id002
                            type: string
                          ago:
                            maxLength: 32
                            type: string
                            description: Start time as an age, such as `7d`, `6h` or `1h30m`. The range includes records that
                              are at most this old when the plan is made. The plan records the resulting time.
                            x-kubernetes-validations:
                            - rule: self.matches('^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$')
                              message: 'ago has to be a duration, such as 7d, 1d12h or 2w. The units are y (365 days), w,
                                d, h, m (minutes), s and ms, and y, w and d need whole numbers. Write months in days: 183d
                                for six months'
                          snapshot:
                            maxLength: 320
                            minLength: 1
                            type: string
                            description: Starts at the offsets in a snapshot in this namespace. `kubectl sluice group snapshots`
                              lists the snapshots.
                          snapshotAt:
                            description: Starts at the offsets that a group had at a given time, taken from its newest snapshot
                              at or before that time.
                            properties:
                              time:
                                description: Sluice uses the newest snapshot that was taken at or before this time. The time
                                  can't be in the future.
                                format: date-time
                                type: string
                              within:
                                description: Longest time between the snapshot and `time`. If no snapshot is that close, the
                                  ReplayJob is refused.
                                maxLength: 32
                                type: string
                                x-kubernetes-validations:
                                - rule: self.matches('^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$')
                                  message: 'a duration must consist of numbers with units, such as 7d, 1d12h, 2w or 7y. The
                                    units are y (365 days), w, d, h, m (minutes), s and ms, and y, w and d need whole numbers.
                                    Write months in days: 183d for six months'
                              group:
                                description: Name in Kafka of the consumer group.
                                maxLength: 1000
                                minLength: 1
                                type: string
                            required: *id001
                            type: object
                        type: object
                        x-kubernetes-validations:
                        - *id003
                        default:
                          at: Earliest
                      to:
                        description: End (exclusive).
                        properties:
                          offset:
                            minimum: 0
                            type: integer
                            description: Offset at which the replay stops (exclusive). The same offset is used in each partition.
                            format: int64
                          time:
                            format: date-time
                            type: string
                            description: End time. The range includes records with a timestamp before this time.
                          at:
                            description: '`Latest` is the end of the partition when the plan is made. A Copy waits for transactions
                              that are open at that time. A Redrive or a dismissal ends before them, at the last stable offset.'
                            enum: *id004
                            type: string
                          ago:
                            maxLength: 32
                            type: string
                            description: End time, given as an age such as `1h`. The range includes records that are older
                              than this when the plan is made.
                            x-kubernetes-validations:
                            - rule: self.matches('^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$')
                              message: 'ago has to be a duration, such as 7d, 1d12h or 2w. The units are y (365 days), w,
                                d, h, m (minutes), s and ms, and y, w and d need whole numbers. Write months in days: 183d
                                for six months'
                          snapshot:
                            maxLength: 320
                            minLength: 1
                            type: string
                            description: Ends at the offsets in a snapshot in this namespace. `kubectl sluice group snapshots`
                              lists the snapshots.
                          snapshotAt:
                            description: Ends at the offsets that a group had at a given time, taken from its newest snapshot
                              at or before that time.
                            properties:
                              time:
                                description: Sluice uses the newest snapshot that was taken at or before this time. The time
                                  can't be in the future.
                                format: date-time
                                type: string
                              within:
                                description: Longest time between the snapshot and `time`. If no snapshot is that close, the
                                  ReplayJob is refused.
                                maxLength: 32
                                type: string
                                x-kubernetes-validations:
                                - rule: self.matches('^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$')
                                  message: 'a duration must consist of numbers with units, such as 7d, 1d12h, 2w or 7y. The
                                    units are y (365 days), w, d, h, m (minutes), s and ms, and y, w and d need whole numbers.
                                    Write months in days: 183d for six months'
                              group:
                                description: Name in Kafka of the consumer group.
                                maxLength: 1000
                                minLength: 1
                                type: string
                            required: *id001
                            type: object
                        type: object
                        x-kubernetes-validations:
                        - *id005
                        default:
                          at: Latest
                      partitions:
                        description: 'Partitions to replay. Default: all partitions.'
                        items:
                          minimum: 0
                          type: integer
                          format: int64
                        maxItems: 10000
                        type: array
                      overrides:
                        description: A different start or end for individual partitions. If `partitions` is set, it must include
                          these partitions.
                        items:
                          description: A different range for one partition.
                          properties:
                            partition:
                              description: Partition.
                              minimum: 0
                              type: integer
                              format: int64
                            from:
                              description: Where the replay starts in this partition (inclusive). Overrides `range.from`.
                              properties:
                                offset:
                                  minimum: 0
                                  type: integer
                                  description: First offset to replay. The same offset is used in each partition.
                                  format: int64
                                time:
                                  format: date-time
                                  type: string
                                  description: Start time. The range includes records with a timestamp at or after this time.
                                at:
                                  description: '`Earliest` is the oldest record that is still in the partition. `Waiting`,
                                    which requires `mode: Redrive` or `Dismiss`, is the first dead letter that no Redrive
                                    has sent and that wasn''t given up, according to Sluice''s ledger topic. With any other
                                    start, a Redrive also leaves out dead letters that no longer wait, unless it accepts `CopiedBefore`.'
                                  enum: *id002
                                  type: string
                                ago:
                                  maxLength: 32
                                  type: string
                                  description: Start time as an age, such as `7d`, `6h` or `1h30m`. The range includes records
                                    that are at most this old when the plan is made. The plan records the resulting time.
                                  x-kubernetes-validations:
                                  - rule: self.matches('^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$')
                                    message: 'ago has to be a duration, such as 7d, 1d12h or 2w. The units are y (365 days),
                                      w, d, h, m (minutes), s and ms, and y, w and d need whole numbers. Write months in days:
                                      183d for six months'
                                snapshot:
                                  maxLength: 320
                                  minLength: 1
                                  type: string
                                  description: Starts at the offsets in a snapshot in this namespace. `kubectl sluice group
                                    snapshots` lists the snapshots.
                                snapshotAt:
                                  description: Starts at the offsets that a group had at a given time, taken from its newest
                                    snapshot at or before that time.
                                  properties:
                                    time:
                                      description: Sluice uses the newest snapshot that was taken at or before this time.
                                        The time can't be in the future.
                                      format: date-time
                                      type: string
                                    within:
                                      description: Longest time between the snapshot and `time`. If no snapshot is that close,
                                        the ReplayJob is refused.
                                      maxLength: 32
                                      type: string
                                      x-kubernetes-validations:
                                      - rule: self.matches('^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$')
                                        message: 'a duration must consist of numbers with units, such as 7d, 1d12h, 2w or
                                          7y. The units are y (365 days), w, d, h, m (minutes), s and ms, and y, w and d need
                                          whole numbers. Write months in days: 183d for six months'
                                    group:
                                      description: Name in Kafka of the consumer group.
                                      maxLength: 1000
                                      minLength: 1
                                      type: string
                                  required: *id001
                                  type: object
                              type: object
                              x-kubernetes-validations:
                              - *id003
                            to:
                              description: Where the replay ends in this partition (exclusive). Overrides `range.to`.
                              properties:
                                offset:
                                  minimum: 0
                                  type: integer
                                  description: Offset at which the replay stops (exclusive). The same offset is used in each
                                    partition.
                                  format: int64
                                time:
                                  format: date-time
                                  type: string
                                  description: End time. The range includes records with a timestamp before this time.
                                at:
                                  description: '`Latest` is the end of the partition when the plan is made. A Copy waits for
                                    transactions that are open at that time. A Redrive or a dismissal ends before them, at
                                    the last stable offset.'
                                  enum: *id004
                                  type: string
                                ago:
                                  maxLength: 32
                                  type: string
                                  description: End time, given as an age such as `1h`. The range includes records that are
                                    older than this when the plan is made.
                                  x-kubernetes-validations:
                                  - rule: self.matches('^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$')
                                    message: 'ago has to be a duration, such as 7d, 1d12h or 2w. The units are y (365 days),
                                      w, d, h, m (minutes), s and ms, and y, w and d need whole numbers. Write months in days:
                                      183d for six months'
                                snapshot:
                                  maxLength: 320
                                  minLength: 1
                                  type: string
                                  description: Ends at the offsets in a snapshot in this namespace. `kubectl sluice group
                                    snapshots` lists the snapshots.
                                snapshotAt:
                                  description: Ends at the offsets that a group had at a given time, taken from its newest
                                    snapshot at or before that time.
                                  properties:
                                    time:
                                      description: Sluice uses the newest snapshot that was taken at or before this time.
                                        The time can't be in the future.
                                      format: date-time
                                      type: string
                                    within:
                                      description: Longest time between the snapshot and `time`. If no snapshot is that close,
                                        the ReplayJob is refused.
                                      maxLength: 32
                                      type: string
                                      x-kubernetes-validations:
                                      - rule: self.matches('^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$')
                                        message: 'a duration must consist of numbers with units, such as 7d, 1d12h, 2w or
                                          7y. The units are y (365 days), w, d, h, m (minutes), s and ms, and y, w and d need
                                          whole numbers. Write months in days: 183d for six months'
                                    group:
                                      description: Name in Kafka of the consumer group.
                                      maxLength: 1000
                                      minLength: 1
                                      type: string
                                  required: *id001
                                  type: object
                              type: object
                              x-kubernetes-validations:
                              - *id005
                          required:
                          - partition
                          type: object
                          x-kubernetes-validations:
                          - message: 'an override is empty: set its from or to field, or remove the override'
                            rule: has(self.from) || has(self.to)
                          - message: 'the range ends before it starts: to.offset is below from.offset'
                            rule: '!has(self.from) || !has(self.to) || !has(self.from.offset) || !has(self.to.offset) || self.from.offset
                              <= self.to.offset'
                          - message: 'the range ends before it starts: to.time is before from.time'
                            rule: '!has(self.from) || !has(self.to) || !has(self.from.time) || !has(self.to.time) || timestamp(self.from.time)
                              <= timestamp(self.to.time)'
                          - message: 'the range ends before it starts: to.ago is longer than from.ago'
                            rule: '!has(self.from) || !has(self.to) || !has(self.from.ago) || !has(self.to.ago) || !self.from.ago.matches(''^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$'')
                              || !self.to.ago.matches(''^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$'')
                              || (self.from.ago.contains(''y'') ? int(self.from.ago.substring(0, self.from.ago.indexOf(''y'')))
                              * 31536000000 : 0) + (self.from.ago.contains(''w'') ? int(self.from.ago.substring(self.from.ago.indexOf(''y'')
                              + 1, self.from.ago.indexOf(''w''))) * 604800000 : 0) + (self.from.ago.contains(''d'') ? int(self.from.ago.substring((self.from.ago.contains(''w'')
                              ? self.from.ago.indexOf(''w'') : self.from.ago.indexOf(''y'')) + 1, self.from.ago.indexOf(''d'')))
                              * 86400000 : 0) + duration(self.from.ago.substring((self.from.ago.contains(''d'') ? self.from.ago.indexOf(''d'')
                              : (self.from.ago.contains(''w'') ? self.from.ago.indexOf(''w'') : self.from.ago.indexOf(''y'')))
                              + 1) + ''0s'').getMilliseconds() >= (self.to.ago.contains(''y'') ? int(self.to.ago.substring(0,
                              self.to.ago.indexOf(''y''))) * 31536000000 : 0) + (self.to.ago.contains(''w'') ? int(self.to.ago.substring(self.to.ago.indexOf(''y'')
                              + 1, self.to.ago.indexOf(''w''))) * 604800000 : 0) + (self.to.ago.contains(''d'') ? int(self.to.ago.substring((self.to.ago.contains(''w'')
                              ? self.to.ago.indexOf(''w'') : self.to.ago.indexOf(''y'')) + 1, self.to.ago.indexOf(''d'')))
                              * 86400000 : 0) + duration(self.to.ago.substring((self.to.ago.contains(''d'') ? self.to.ago.indexOf(''d'')
                              : (self.to.ago.contains(''w'') ? self.to.ago.indexOf(''w'') : self.to.ago.indexOf(''y''))) +
                              1) + ''0s'').getMilliseconds()'
                        maxItems: 1000
                        type: array
                        x-kubernetes-list-map-keys:
                        - partition
                        x-kubernetes-list-type: map
                      latenessSeconds:
                        default: 3600
                        description: 'With `readToEnd: false`, how many seconds past the range''s end time Sluice keeps reading,
                          to catch records that arrived late. Sluice reads each partition at least up to the first record
                          that is this much later than the end. Records outside the range aren''t copied.'
                        minimum: 0
                        type: integer
                        format: int64
                      readToEnd:
                        type: boolean
                        description: Applies only to a range that ends at a time. By default, Sluice reads each partition
                          to its end, and copies only the records in the range. If false, Sluice stops reading a partition
                          once samples show only records that are later than the range, which is faster but can miss records
                          that arrived late. `unreadFrom` in `status.plan.partitions` is then the offset at which it stops.
                    type: object
                    x-kubernetes-validations:
                    - message: 'the range ends before it starts: to.offset is below from.offset'
                      rule: '!has(self.from) || !has(self.to) || !has(self.from.offset) || !has(self.to.offset) || self.from.offset
                        <= self.to.offset'
                    - message: 'the range ends before it starts: to.time is before from.time'
                      rule: '!has(self.from) || !has(self.to) || !has(self.from.time) || !has(self.to.time) || timestamp(self.from.time)
                        <= timestamp(self.to.time)'
                    - message: 'the range ends before it starts: to.ago is longer than from.ago'
                      rule: '!has(self.from) || !has(self.to) || !has(self.from.ago) || !has(self.to.ago) || !self.from.ago.matches(''^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$'')
                        || !self.to.ago.matches(''^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$'')
                        || (self.from.ago.contains(''y'') ? int(self.from.ago.substring(0, self.from.ago.indexOf(''y'')))
                        * 31536000000 : 0) + (self.from.ago.contains(''w'') ? int(self.from.ago.substring(self.from.ago.indexOf(''y'')
                        + 1, self.from.ago.indexOf(''w''))) * 604800000 : 0) + (self.from.ago.contains(''d'') ? int(self.from.ago.substring((self.from.ago.contains(''w'')
                        ? self.from.ago.indexOf(''w'') : self.from.ago.indexOf(''y'')) + 1, self.from.ago.indexOf(''d'')))
                        * 86400000 : 0) + duration(self.from.ago.substring((self.from.ago.contains(''d'') ? self.from.ago.indexOf(''d'')
                        : (self.from.ago.contains(''w'') ? self.from.ago.indexOf(''w'') : self.from.ago.indexOf(''y''))) +
                        1) + ''0s'').getMilliseconds() >= (self.to.ago.contains(''y'') ? int(self.to.ago.substring(0, self.to.ago.indexOf(''y'')))
                        * 31536000000 : 0) + (self.to.ago.contains(''w'') ? int(self.to.ago.substring(self.to.ago.indexOf(''y'')
                        + 1, self.to.ago.indexOf(''w''))) * 604800000 : 0) + (self.to.ago.contains(''d'') ? int(self.to.ago.substring((self.to.ago.contains(''w'')
                        ? self.to.ago.indexOf(''w'') : self.to.ago.indexOf(''y'')) + 1, self.to.ago.indexOf(''d''))) * 86400000
                        : 0) + duration(self.to.ago.substring((self.to.ago.contains(''d'') ? self.to.ago.indexOf(''d'') :
                        (self.to.ago.contains(''w'') ? self.to.ago.indexOf(''w'') : self.to.ago.indexOf(''y''))) + 1) + ''0s'').getMilliseconds()'
                    default:
                      from:
                        at: Earliest
                      to:
                        at: Latest
                      latenessSeconds: 3600
                  positions:
                    items:
                      description: One record, or consecutive records of one partition.
                      properties:
                        partition:
                          description: Partition.
                          minimum: 0
                          type: integer
                          format: int64
                        offset:
                          description: Offset of the record, or of the first of several records.
                          minimum: 0
                          type: integer
                          format: int64
                        lastOffset:
                          minimum: 0
                          type: integer
                          description: 'Offset of the last of several records (inclusive). Default: `offset`.'
                          format: int64
                      required:
                      - partition
                      - offset
                      type: object
                      x-kubernetes-validations:
                      - message: 'a position''s lastOffset is below its offset: correct one of the two'
                        rule: '!has(self.lastOffset) || self.offset <= self.lastOffset'
                    maxItems: 1000
                    minItems: 1
                    type: array
                    description: 'With `mode: Dismiss`: the dead letters to give up. Use it instead of `range`. All other
                      dead letters continue to wait. Positions that no longer wait are left out, with a warning in the plan.'
                  onExpired:
                    description: What happens if retention deletes records of the range before they are copied. With `Fail`,
                      the replay fails and reports the missing offsets. With `Skip`, it continues with the remaining records,
                      and counts the missing offsets in `progress.expired`. To continue a failed replay, delete it and apply
                      it again with `Skip`. `Fail` also refuses a Copy if Kafka has already deleted the start of the range,
                      or if part of the range is missing from its `archive`.
                    enum: &id007
                    - Fail
                    - Skip
                    type: string
                    default: Fail
                type: object
                x-kubernetes-validations:
                - message: 'source needs exactly one of the fields topic, topics (for several topics) and deadLettersOf (in
                    a Redrive): set one of them'
                  rule: '[has(self.topic), has(self.topics), has(self.deadLettersOf)].exists_one(one, one)'
                - message: 'source.range.overrides can''t be used with source.topics: set the fields from, to and partitions
                    in the entries of source.topics instead'
                  rule: '!has(self.topics) || !has(self.range) || !has(self.range.overrides) || self.range.overrides.size()
                    == 0'
                - message: 'source.archive.topicId is the id of one topic: remove it, or create a ReplayJob with source.topic
                    for each topic'
                  rule: '!has(self.topics) || !has(self.archive) || !has(self.archive.topicId)'
                - message: 'source.positions can''t be combined with source.range: remove one of the two'
                  rule: '!has(self.positions) || !has(self.range) || (has(self.range.from.at) && self.range.from.at == ''Earliest''
                    && has(self.range.to.at) && (!has(self.range.partitions) || self.range.partitions.size() == 0) && (!has(self.range.overrides)
                    || self.range.overrides.size() == 0) && self.range.latenessSeconds == 3600 && (!has(self.range.readToEnd)
                    || !self.range.readToEnd))'
              target:
                description: 'Where the records are copied to. Used with `mode: Copy`.'
                properties:
                  clusterRef:
                    description: 'The cluster that records are copied to. Default: the source cluster (`spec.clusterRef`).
                      The replay''s progress, ledger entry and audit entries are stored in this cluster, and `validation`
                      uses the schemas of its Topics. Both clusters must allow the ReplayJob''s namespace.'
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
                        description: Namespace of the MessagingCluster. Defaults to this object's namespace. A cluster in
                          another namespace must list this object's namespace in `spec.allowedNamespaces`.
                    required: *id006
                    type: object
                  topic:
                    maxLength: 249
                    minLength: 1
                    type: string
                    description: Name of the topic in Kafka. The topic must exist, and must have the partitions that records
                      are written to.
                    x-kubernetes-validations:
                    - rule: self.matches('^(\\.{0,2}[a-zA-Z0-9_-]|\\.{3})[a-zA-Z0-9._-]*$')
                      message: 'target.topic isn''t a name that Kafka allows: use only letters, digits and the characters
                        "." "_" "-", and neither "." nor ".." alone'
                  topics:
                    items:
                      description: One of several source topics, and its target topic.
                      properties:
                        source:
                          description: Name of a topic that is listed in `source.topics`.
                          maxLength: 249
                          minLength: 1
                          type: string
                          x-kubernetes-validations:
                          - rule: self.matches('^(\\.{0,2}[a-zA-Z0-9_-]|\\.{3})[a-zA-Z0-9._-]*$')
                            message: 'target.topics.source isn''t a name that Kafka allows: use only letters, digits and the
                              characters "." "_" "-", and neither "." nor ".." alone'
                        topic:
                          description: Name in Kafka of the target topic. The topic must exist, and must have the partitions
                            that records are written to.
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
                    description: The target of each topic in `source.topics`. Use it instead of `topic`. Each source topic
                      needs a different target.
                    x-kubernetes-list-map-keys:
                    - source
                    x-kubernetes-list-type: map
                  partitioning:
                    description: How a record's target partition is chosen. `Preserve` keeps the source partition's number.
                      `ByKey` hashes the key with `spec.partitioner` of the target's Topic, or with the partitioner that the
                      records show, over the number of partitions that the target has when the plan is made. A record without
                      a key goes to its source partition's number modulo the target's partition count. `Explicit` uses `partition`
                      or `partitions`.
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
                  schema:
                    description: How schemas are handled. `Keep` copies keys and values unchanged. `Translate` replaces each
                      schema id with the id of the same schema in the target's Topic. `Migrate` converts each value to the
                      current version of the target's schema. `validation.onInvalid` determines what happens to records that
                      can't be converted. By default, records are copied unchanged, and the replay is refused if the target's
                      consumers would misread them.
                    enum:
                    - Keep
                    - Translate
                    - Migrate
                    type: string
                  migrations:
                    items:
                      description: An expression that converts the values of one version of the source's schema.
                      properties:
                        fromId:
                          maximum: 2147483647
                          minimum: 0
                          type: integer
                          description: Schema id of the values that are converted.
                          format: int32
                        fromVersion:
                          minimum: 1
                          type: integer
                          description: Schema version to convert, as listed in `status.schema.versions` of the source's Topic.
                            Use it instead of `fromId`. A schema without versions counts as version 1.
                          format: int64
                        cel:
                          description: A CEL expression that returns the value in the target's current schema. It can use
                            the same variables as `select.value.cel`. `value` contains the fields of the schema version that
                            the record was written with.
                          maxLength: 4096
                          minLength: 1
                          type: string
                      required:
                      - cel
                      type: object
                      x-kubernetes-validations:
                      - message: 'a migration needs exactly one of the fields fromId and fromVersion: set one of them'
                        rule: has(self.fromId) != has(self.fromVersion)
                    maxItems: 20
                    minItems: 1
                    type: array
                    description: 'With `schema: Migrate`: expressions that convert particular schema versions, instead of
                      the format''s own conversion rules.'
                type: object
                x-kubernetes-validations:
                - message: 'target needs exactly one of the fields topic and topics (for several source topics): set one of
                    them'
                  rule: has(self.topic) != has(self.topics)
                - message: 'target.topic can''t start with __ or sluice-: such topics are reserved for Kafka and Sluice; choose
                    another target'
                  rule: '!has(self.topic) || !self.topic.startsWith(''__'') && !self.topic.startsWith(''sluice-'')'
                - message: target.partitioning Explicit needs either target.partition (one for all records) or target.partitions
                    (one for each source partition). With any other partitioning, leave both out
                  rule: (self.partitioning == 'Explicit') == (has(self.partition) || has(self.partitions)) && !(has(self.partition)
                    && has(self.partitions))
                - message: 'target.migrations works only with target.schema: Migrate: set that, or remove the migrations'
                  rule: '!has(self.migrations) || (has(self.schema) && self.schema == ''Migrate'')'
              redrive:
                description: 'The format of the dead letters, and the topics that they are sent to. Used with `mode: Redrive`.'
                properties:
                  format:
                    description: 'Format of the headers that identify the topic which a dead letter came from. `Connect` (Kafka
                      Connect with `errors.deadletterqueue.context.headers.enable`) uses `__connect.errors.topic` and `.partition`.
                      `Spring` (Spring for Apache Kafka) uses `kafka_dlt-original-topic` and `-partition`, or `kafka_original-topic`
                      and `-partition` after non-blocking retries (`@RetryableTopic`), or `x-original-topic` and `-partition`
                      (Spring Cloud Stream). `Sluice` (replays with `validation.onInvalid: DeadLetter`) uses `sluice-dead-letter-source`.
                      `ShareGroup` (Kafka''s share groups, KIP-1191) uses `__dlq.errors.topic`, `.partition` and `.offset`.
                      In that format, a record without key and value is a pointer, and the replay sends the record that it
                      points to. `SmallRye` (Quarkus) uses `dead-letter-topic` and `-partition`, or `delayed-retry-topic`
                      and `-partition`. `Streams` (Kafka Streams with `errors.dead.letter.queue.topic.name`) uses the latest
                      `__streams.errors.topic` and `.partition`, and a record without key and value is unroutable. If the
                      headers describe several failures, Sluice uses the latest one that isn''t in a retry topic, such as
                      `orders-retry-0`. All headers of the format are removed from the records that are sent, unless `headers.rename`
                      renames them.'
                    enum:
                    - Connect
                    - Spring
                    - Sluice
                    - ShareGroup
                    - SmallRye
                    - Streams
                    type: string
                  topics:
                    description: The topics that records may come from, and where they are sent. A record goes to the partition
                      of its key if the target's Topic sets `spec.partitioner` to `Murmur2`, `CRC32` or `FNV1a`. Otherwise
                      the record keeps its partition number, unless the target is partitioned differently from the origin.
                      In that case, `Murmur2` chooses the partition, or with `Custom` the record is unroutable. The replay's
                      credentials are valid only for these topics.
                    items:
                      description: Destination of the dead letters of one topic.
                      properties:
                        origin:
                          description: Kafka topic that the records came from, as it appears in their headers.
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
                          description: 'Kafka topic that the records are sent to. Default: `origin`.'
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
                    description: 'Maximum number of times that a record is replayed, which prevents endless loops. The count
                      is kept in the header `sluice-replay-count`, which each replay with `provenance: Headers` increases.
                      A record that has reached the limit isn''t sent again. It remains waiting, and is counted in `status.progress.exhausted`.'
                    maximum: 1000
                    minimum: 1
                    type: integer
                    format: int32
                  onUnroutable:
                    description: What happens to a record whose headers don't identify its original topic, or refer to a topic
                      that isn't in `topics`. With `Fail`, the replay fails at that record, and records that were already
                      sent remain in their targets. With `Skip`, the record remains waiting, and is counted in `status.progress.unroutable`
                      and shown in `status.progress.invalidRecords`.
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
                description: 'The consumer group to move, and its new offsets. Used with `mode: Rewind`.'
                properties:
                  group:
                    description: The consumer group's id in Kafka.
                    maxLength: 1000
                    minLength: 1
                    type: string
                  topics:
                    description: 'Topics whose committed offsets are moved. Default: all topics in which the group has committed
                      offsets.'
                    items:
                      description: Partitions of one topic.
                      properties:
                        topic:
                          description: Name of the topic in Kafka.
                          maxLength: 249
                          minLength: 1
                          type: string
                          x-kubernetes-validations:
                          - rule: self.matches('^(\\.{0,2}[a-zA-Z0-9_-]|\\.{3})[a-zA-Z0-9._-]*$')
                            message: 'topic isn''t a name that Kafka allows: use only letters, digits and the characters "."
                              "_" "-", and neither "." nor ".." alone'
                        partitions:
                          description: 'Partitions to move. Default: all partitions in which the group has a committed offset.'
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
                    description: Where the group's committed offsets are moved to.
                    properties:
                      offset:
                        minimum: 0
                        type: integer
                        description: Offset to move to, in every partition.
                        format: int64
                      time:
                        format: date-time
                        type: string
                        description: Moves to the first record with a timestamp at or after this time, or to the end of the
                          partition if there is no such record.
                      at:
                        description: '`Earliest` is the oldest record that is still in the partition. `Latest` is the last
                          stable offset.'
                        enum:
                        - Earliest
                        - Latest
                        type: string
                      shift:
                        type: integer
                        description: Number of offsets to move by in each partition. A positive number moves forward, and
                          a negative number moves back.
                        format: int64
                      snapshot:
                        maxLength: 320
                        minLength: 1
                        type: string
                        description: Moves to the offsets in a snapshot in this namespace. `kubectl sluice group snapshots`
                          lists the snapshots.
                      snapshotAt:
                        description: Moves to the offsets that the group had at a given time, taken from its newest snapshot
                          at or before that time.
                        properties:
                          time:
                            description: Sluice uses the newest snapshot that was taken at or before this time. The time can't
                              be in the future.
                            format: date-time
                            type: string
                          within:
                            description: Longest time between the snapshot and `time`. If no snapshot is that close, the ReplayJob
                              is refused.
                            maxLength: 32
                            type: string
                            x-kubernetes-validations:
                            - rule: self.matches('^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$')
                              message: 'a duration must consist of numbers with units, such as 7d, 1d12h, 2w or 7y. The units
                                are y (365 days), w, d, h, m (minutes), s and ms, and y, w and d need whole numbers. Write
                                months in days: 183d for six months'
                        required:
                        - time
                        type: object
                    type: object
                    x-kubernetes-validations:
                    - message: set exactly one of offset, time, at, shift, snapshot and snapshotAt
                      rule: '[has(self.offset), has(self.time), has(self.at), has(self.shift), has(self.snapshot), has(self.snapshotAt)].filter(x,
                        x).size() == 1'
                  onlyBack:
                    description: If true, offsets are only moved back, so that the group skips no records. An offset that
                      would have to move forward isn't changed. This is implied unless `to` is `Latest`, a positive `shift`
                      or a snapshot, or `accept` contains `RecordsSkipped`.
                    type: boolean
                  onlyForward:
                    description: If true, offsets are only moved forward, so that the group reads no record again. An offset
                      that has already passed the requested position isn't changed. An undo still moves the group back. This
                      is implied if `to` is `Latest` or a positive `shift`.
                    type: boolean
                  onExpired:
                    description: 'With `to.snapshot` or `to.snapshotAt`: what happens if Kafka has deleted the records at
                      the snapshot''s offsets. `Fail` refuses the Rewind. `Skip` moves the group to the oldest remaining records.
                      The default is `Skip` if `to.snapshot` refers to a snapshot that was taken for a Rewind or a deletion
                      window, and otherwise `Fail`.'
                    enum: *id007
                    type: string
                  waitForInactiveSeconds:
                    default: 0
                    description: How many seconds to wait for all members to leave the group. With 0, the Rewind is refused
                      immediately if the group has members.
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
                - message: 'onExpired applies only if to.snapshot or to.snapshotAt is set: remove onExpired'
                  rule: '!has(self.onExpired) || has(self.to.snapshot) || has(self.to.snapshotAt)'
                - message: 'onlyBack and onlyForward are both true, so no offset could be moved: remove one of them'
                  rule: '!has(self.onlyForward) || !self.onlyForward || !has(self.onlyBack) || !self.onlyBack'
              select:
                description: 'Filters that select which records of the range are copied. Default: all records.'
                properties:
                  key:
                    description: Select records by key.
                    properties:
                      exact:
                        items:
                          maxLength: 1024
                          type: string
                        maxItems: 1000
                        minItems: 1
                        type: array
                        description: Selects records whose key, read as UTF-8, is in this list.
                      prefix:
                        items:
                          maxLength: 1024
                          minLength: 1
                          type: string
                        maxItems: 100
                        minItems: 1
                        type: array
                        description: Selects records whose key, read as UTF-8, starts with one of these prefixes.
                      regex:
                        maxLength: 512
                        minLength: 1
                        type: string
                        description: A regular expression (RE2) that matches part of the key, read as UTF-8. With `^` and
                          `$`, it has to match the whole key.
                      hashRange:
                        description: 'Selects a percentage of all keys by their murmur2 hash, which Kafka''s default partitioner
                          uses. For example, `to: 10` selects 10 % of the keys, from all partitions.'
                        properties:
                          from:
                            default: 0
                            description: Start of the hash range, as a percentage (inclusive).
                            maximum: 99
                            minimum: 0
                            type: integer
                            format: int32
                          to:
                            description: End of the hash range, as a percentage (exclusive).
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
                    description: Select records by headers. A record has to meet all of these conditions.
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
                          description: The header's value, read as UTF-8, must be in this list.
                        prefix:
                          items:
                            maxLength: 1024
                            minLength: 1
                            type: string
                          maxItems: 100
                          minItems: 1
                          type: array
                          description: The header's value, read as UTF-8, must start with one of these prefixes.
                        regex:
                          maxLength: 512
                          minLength: 1
                          type: string
                          description: A regular expression (RE2) that matches part of the value.
                        absent:
                          description: Select records that don't have this header.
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
                    description: Select records by their contents. The contents are read only if the record meets all other
                      conditions.
                    properties:
                      cel:
                        description: A CEL expression. Records for which it is true are selected. The variables are `value`
                          (in the shape of the current `schema` of the source's Topic, or read as JSON if there is none; `null`
                          for a tombstone), `valueText` (the bytes of the value as UTF-8, whatever its schema; empty for a
                          tombstone), `schemaId` and `schemaVersion` (of the version that the value was written with; `null`
                          if unknown), `key` (as UTF-8; `null` if there is none), `headers` (a map of UTF-8), `keyHex` and
                          `valueHex` (the bytes in hexadecimal, or `null`), `headersHex` (for each name, a list of such values),
                          `timestamp` (a timestamp), and `offset` and `partition` of the source.
                        maxLength: 4096
                        minLength: 1
                        type: string
                      framing:
                        description: Set it to `Confluent` if a zero byte and a four-byte schema id precede the JSON. This
                          isn't needed if the source's Topic has a schema with this `framing`.
                        enum:
                        - None
                        - Confluent
                        type: string
                        default: None
                      onError:
                        description: 'What to do with a record for which the expression can''t be evaluated, because its value
                          can''t be read, a field is missing, or a field has the wrong type. `Fail`: the replay fails, and
                          reports the record''s offset. `Exclude`: the record is left out (counted in `filtered`). `Include`:
                          the record is selected. With `Exclude` and `Include`, `status.progress.expressionProblems` counts
                          such records by cause.'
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
                    description: Copy only the last selected record of each key, which may be a tombstone. Records without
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
                description: If true, records that a replay wrote are skipped. They are recognized by the header `sluice-replay-job`
                  or `sluice-replay-count`.
                type: boolean
              skipPresent:
                description: Skips records that are already in the target, so that overlapping replays don't create duplicates.
                properties:
                  by:
                    description: 'How the replay recognises records that are already in the target. `Provenance`: by the header
                      `sluice-replay-source`, which a replay adds if it has `provenance: Headers`. `Header`: by a header whose
                      value identifies a record. `Field`: by a field of the value that identifies it.'
                    enum:
                    - Provenance
                    - Header
                    - Field
                    type: string
                  header:
                    maxLength: 249
                    minLength: 1
                    type: string
                    description: 'With `by: Header`: name of the header. If a record has it more than once, the last value
                      is used. Records without it are copied.'
                  field:
                    maxLength: 512
                    type: string
                    description: 'With `by: Field`: path of the field, as in CEL: `value.order.id`, or `value[''order-id'']`.
                      Values are read with the `schema` of the source''s or the target''s Topic, or else as JSON. The field
                      has to be a string, bytes or a whole number. Records without it are copied.'
                    x-kubernetes-validations:
                    - rule: self.matches('^value(\\.([A-Za-z_][A-Za-z0-9_]*)|\\[\'([^\'\\\\]+)\'\\])+$')
                      message: has to be the path of a field, such as value.order.id, or value['order-id'] if a name contains
                        special characters
                required:
                - by
                type: object
                x-kubernetes-validations:
                - message: 'skipPresent.header is needed with by: Header, and not allowed otherwise'
                  rule: (self.by == 'Header') == has(self.header)
                - message: 'skipPresent.field is needed with by: Field, and not allowed otherwise'
                  rule: (self.by == 'Field') == has(self.field)
              headers:
                description: Headers to remove or rename in the copies.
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
                    description: Headers to rename, as a map from the current name to the new name.
                    maxProperties: 50
                    type: object
                type: object
                x-kubernetes-validations:
                - message: 'headers is empty: set drop or rename in it, or remove it'
                  rule: (has(self.drop) && self.drop.size() > 0) || (has(self.rename) && self.rename.size() > 0)
                - message: a header can't be both dropped and renamed
                  rule: '!has(self.drop) || !has(self.rename) || !self.drop.exists(name, name in self.rename)'
                - message: 'headers.rename needs an old and a new name, and the new one can''t start with sluice-replay-:
                    that prefix is reserved for the headers that replays add'
                  rule: '!has(self.rename) || !('''' in self.rename) && self.rename.all(name, !self.rename[name].startsWith(''sluice-replay-''))'
              provenance:
                description: Whether each copy gets headers that identify where it came from. `Headers` adds three headers,
                  replacing any with the same names. `sluice-replay-job` is the ReplayJob's namespace/name, and its `runId`
                  if set. `sluice-replay-count` is the number of times that the record was replayed. `sluice-replay-source`
                  is the original topic/partition/offset. In a copy to another cluster, it is prefixed with the source cluster's
                  namespace/name and a slash. A Redrive always adds these headers.
                enum:
                - None
                - Headers
                type: string
                default: None
              validation:
                description: Validates values against `spec.schema` of the target's Topic object. If this field isn't set,
                  values aren't validated.
                properties:
                  onInvalid:
                    description: '`Fail`: the replay fails at the first invalid record; records that were committed before
                      it remain in the target. `Skip`: invalid records are left out and counted. `DeadLetter`: invalid records
                      are written to `deadLetterTopic` exactly once, and are counted.'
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
                    description: Name in Kafka of the topic for invalid records. The topic must exist, and have every partition
                      that is copied from the source. It can't be the source or a target. The records keep their partition,
                      key, value, timestamp and headers, and get the headers `sluice-dead-letter-reason`, `sluice-dead-letter-source`
                      (topic/partition/offset) and `sluice-dead-letter-job`.
                    x-kubernetes-validations:
                    - rule: self.matches('^(\\.{0,2}[a-zA-Z0-9_-]|\\.{3})[a-zA-Z0-9._-]*$')
                      message: 'validation.deadLetterTopic isn''t a name that Kafka allows: use only letters, digits and the
                        characters "." "_" "-", and neither "." nor ".." alone'
                  samples:
                    description: 'How much of a record''s contents is shown in `status.progress.invalidRecords`, in error
                      messages, and in `status.estimate` of a dry run. `Redacted`: only the record''s partition and offset,
                      and the part of the schema that it violates. `Full`: also a description of the error, and the beginning
                      of the key and the value. Anyone who can read ReplayJobs can see this information.'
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
                description: What to do if the target has newer records or active producers, so that the replay would write
                  old values after newer ones. `Refuse` refuses the replay. `AcceptReordering` copies all records. `SkipSuperseded`
                  skips a record if the target contains a record with the same key and the same or a later timestamp.
                enum:
                - Refuse
                - AcceptReordering
                - SkipSuperseded
                type: string
                default: Refuse
              allowRepeatsIn:
                items:
                  maxLength: 249
                  minLength: 1
                  type: string
                  x-kubernetes-validations:
                  - rule: self.matches('^(\\.{0,2}[a-zA-Z0-9_-]|\\.{3})[a-zA-Z0-9._-]*$')
                    message: 'the name of a topic isn''t a name that Kafka allows: use only letters, digits and the characters
                      "." "_" "-", and neither "." nor ".." alone'
                maxItems: 200
                minItems: 1
                type: array
                description: 'Allows this replay to deliver records again in the listed topics, although they are set to `delivery:
                  AtMostOnce`. This applies both to copying records and to moving a group back. Use the topics'' names in
                  Kafka.'
                x-kubernetes-list-type: set
              accept:
                items:
                  description: The code of a plan's warning that refuses the replay, unless the ReplayJob accepts it.
                  enum:
                  - OffsetLooksLikeTime
                  - StartDeleted
                  - UndatedRecords
                  - EmptyUndatedRange
                  - EndNotReached
                  - OtherTopicUnread
                  - TombstonesMissing
                  - CopiedBefore
                  - CopiedBeforeRestore
                  - UnknownCopies
                  - WaitingAgain
                  - FieldsDropped
                  - ValuesUnconverted
                  - SchemaIdsUnchanged
                  - ShortRetention
                  - KeysSplit
                  - StateNotReset
                  - RecordsSkipped
                  - SharedDeadLetters
                  type: string
                maxItems: 32
                minItems: 1
                type: array
                description: Codes of the risks that this replay may take. Sluice refuses a replay that would lose, repeat,
                  misplace or alter records, and the refusal lists the codes. Approvers and the audit log see what was accepted.
                x-kubernetes-list-type: set
              dryRun:
                default: false
                description: If true, Sluice only makes the plan and shows it in the status. No records are copied, and no
                  offsets are moved.
                type: boolean
              runId:
                maxLength: 64
                minLength: 1
                type: string
                description: Distinguishes runs of the same replay. A completed replay doesn't run again with the same name
                  and spec, so set a new `runId` to repeat it.
              pace:
                description: Speed limits. Without them, the replay runs as fast as the brokers allow. You can change the
                  limits while the replay runs. Workers apply a change once the kubelet has delivered it, usually within a
                  minute.
                properties:
                  recordsPerSecond:
                    minimum: 1
                    type: integer
                    description: Maximum number of records per second written to the target. Batches are split, so that one
                      transaction contains at most half a second's worth of records. A `read_committed` consumer receives
                      at most three times this number in any second, and 12 times in any ten seconds. With several workers,
                      these bounds require a limit of at least 4 per worker.
                    format: int64
                  bytesPerSecond:
                    minimum: 1024
                    type: integer
                    description: 'Maximum number of bytes per second written to the target, measured in compressed record
                      batches. Batches are split as for `recordsPerSecond`. A record that is too large for one transaction''s
                      share is written alone, and the worker then waits long enough to stay within the limit. If the replay
                      has its own Kafka user, Sluice also sets a quota for that user (`producer_byte_rate`, 10% above this
                      limit), so that the brokers enforce the limit too. The quota is removed when the replay finishes. With
                      `ByKey`, a Redrive or `onInvalid: DeadLetter`, the quota is at least 4 MiB per 20 s for each worker,
                      because workers write that much in one transaction until they receive a new limit.'
                    format: int64
                  original:
                    description: Reproduces the original timing. In each partition, records are written at the intervals between
                      their timestamps, starting with the first record in the range. If other limits delay records, the replay
                      makes up for at most one second of the delay.
                    properties:
                      factor:
                        default: 1.0
                        description: Speed as a multiple of the original speed. For example, with 2, ten minutes of records
                          are replayed in five minutes.
                        maximum: 100000
                        minimum: 0.01
                        type: number
                      longestGapSeconds:
                        minimum: 1
                        type: integer
                        description: 'Maximum time to wait between two records, in seconds. Longer gaps are shortened to this
                          time, so all later records are written earlier. Default: no limit, however far apart the timestamps
                          are.'
                        format: int64
                    type: object
                  holdWhile:
                    description: 'Conditions under which the replay pauses: while consumers are behind, or while brokers throttle
                      the replay.'
                    properties:
                      consumerGroup:
                        description: A consumer group that must keep up with the replay. Workers check its lag every two seconds,
                          and also pause if they can't read the lag.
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
                            description: 'The topics in which the group''s lag is measured, by their names in Kafka. Default:
                              the replay''s targets.'
                            x-kubernetes-list-type: set
                          lagAbove:
                            description: The replay pauses while the group's total lag is above this number of records. If
                              this number is lower than the number of partitions, Sluice uses the number of partitions instead.
                              This is because a transaction marker at the end of a partition can leave a lag of 1. If the
                              group has no committed offsets at all, every record counts as lag.
                            minimum: 1
                            type: integer
                            format: int64
                          resumeAt:
                            minimum: 0
                            type: integer
                            description: 'A paused replay continues when the lag falls to this number. Default: half of `lagAbove`,
                              so that the replay doesn''t constantly stop and start.'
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
                        description: If true, all writes pause while any broker of the target throttles the replay for exceeding
                          a quota. Otherwise, only writes to that broker wait.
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
                description: Number of workers. Partitions are distributed among the workers by size. If you change this while
                  the replay runs, the remaining work is redistributed.
                maximum: 100
                minimum: 1
                type: integer
                format: int32
              backoffLimit:
                default: 6
                description: How many times failed workers may be restarted, in total for all workers. Kafka outages and lost
                  Kubernetes nodes don't count.
                maximum: 1000
                minimum: 0
                type: integer
                format: int32
              template:
                description: Settings for the worker pods. If you change them while the replay runs, the pods are replaced.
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
                                required:
                                - key
                                - operator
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
              activeDeadlineSeconds:
                minimum: 1
                type: integer
                description: Time limit in seconds, after which the replay fails. As with a Kubernetes Job, the timer stops
                  while the replay is suspended, and restarts from zero when it is resumed.
                format: int64
              ttlSecondsAfterFinished:
                minimum: 0
                type: integer
                description: Number of seconds after which a finished ReplayJob is deleted. By default, it is kept. A ReplayJob
                  that was refused, or a Rewind that has failed, is always kept unless it is a dry run, because a GitOps tool
                  would apply it again and so repeat the attempt.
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
            - message: 'mode Redrive needs source and redrive, and can''t have target, rewind, skipPresent or ordering: SkipSuperseded'
              rule: self.mode != 'Redrive' || (has(self.source) && has(self.redrive) && !has(self.target) && !has(self.rewind)
                && !has(self.skipPresent) && self.ordering != 'SkipSuperseded')
            - message: 'mode Dismiss needs source.deadLettersOf, and sends nothing: remove target, redrive, rewind, select,
                headers, provenance, validation, excludeReplayed, skipPresent, ordering, allowRepeatsIn, pace, parallelism,
                backoffLimit, activeDeadlineSeconds and template'
              rule: self.mode != 'Dismiss' || (has(self.source) && has(self.source.deadLettersOf) && !has(self.target) &&
                !has(self.redrive) && !has(self.rewind) && self.ordering == 'Refuse' && self.parallelism == 1 && self.backoffLimit
                == 6 && !has(self.select) && !has(self.headers) && !has(self.validation) && self.provenance == 'None' && !self.excludeReplayed
                && !has(self.skipPresent) && !has(self.pace) && !has(self.template) && !has(self.allowRepeatsIn) && !has(self.activeDeadlineSeconds))
            - message: 'dead letters can''t be sent to the topic that they are read from: set another target in redrive.topics'
              rule: '!has(self.redrive) || !has(self.source) || !has(self.source.topic) || !self.redrive.topics.exists(t,
                (has(t.target) ? t.target : t.origin) == self.source.topic)'
            - message: 'the fields that select or change records can''t be changed after a replay was created: delete it,
                or create another ReplayJob'
              rule: has(self.select) == has(oldSelf.select) && has(self.headers) == has(oldSelf.headers) && (!has(self.headers)
                || self.headers == oldSelf.headers) && (self.mode == 'Redrive' || self.provenance == oldSelf.provenance) &&
                self.excludeReplayed == oldSelf.excludeReplayed && has(self.skipPresent) == has(oldSelf.skipPresent) && (!has(self.skipPresent)
                || self.skipPresent == oldSelf.skipPresent) && has(self.validation) == has(oldSelf.validation) && (!has(self.validation)
                || self.validation == oldSelf.validation)
            - message: 'in mode Copy, each topic of source.topics needs an entry in target.topics, and vice versa: set a target
                for each source topic'
              rule: '!has(self.source) || (has(self.source.topics) == (has(self.target) && has(self.target.topics)) && (!has(self.source.topics)
                || (self.source.topics.size() == self.target.topics.size() && self.source.topics.all(s, self.target.topics.exists(t,
                t.source == s.topic)))))'
            - message: 'two source topics can''t go to one target: create a separate ReplayJob for each source topic'
              rule: '!has(self.target) || !has(self.target.topics) || self.target.topics.all(t, self.target.topics.exists_one(o,
                o.topic == t.topic))'
            - message: 'a topic can''t be copied onto itself or onto another source topic of the same replay, because records
                would be duplicated: choose another target. To make a consumer group read records again, use kubectl sluice
                group rewind, or mode: Rewind. To read an earlier topic of that name from an archive, set source.archive.topicId'
              rule: '!has(self.source) || !has(self.target) || has(self.target.clusterRef) || (has(self.source.archive) &&
                has(self.source.archive.topicId)) || (has(self.source.topic) && has(self.target.topic) ? self.source.topic
                != self.target.topic : !has(self.source.topics) || !has(self.target.topics) || !self.target.topics.exists(t,
                self.source.topics.exists(s, s.topic == t.topic)))'
            - message: 'validation.deadLetterTopic can''t be a source or a target of the replay: choose another topic'
              rule: '!has(self.validation) || !has(self.validation.deadLetterTopic) || !has(self.source) || !has(self.target)
                || ((has(self.target.clusterRef) || (has(self.source.topic) ? self.source.topic != self.validation.deadLetterTopic
                : !has(self.source.topics) || !self.source.topics.exists(s, s.topic == self.validation.deadLetterTopic)))
                && (has(self.target.topic) ? self.target.topic != self.validation.deadLetterTopic : !self.target.topics.exists(t,
                t.topic == self.validation.deadLetterTopic)))'
            - message: 'validation.deadLetterTopic can''t be a source or a target of the replay: choose another topic'
              rule: '!has(self.validation) || !has(self.validation.deadLetterTopic) || !has(self.redrive) || !has(self.source)
                || ((!has(self.source.topic) || self.source.topic != self.validation.deadLetterTopic) && !self.redrive.topics.exists(t,
                (has(t.target) ? t.target : t.origin) == self.validation.deadLetterTopic))'
            - message: 'target.clusterRef refers to the source''s cluster: remove it, or set another cluster'
              rule: '!has(self.target) || !has(self.target.clusterRef) || self.target.clusterRef.name != self.clusterRef.name
                || (has(self.target.clusterRef.__namespace__) ? !has(self.clusterRef.__namespace__) || self.target.clusterRef.__namespace__
                != self.clusterRef.__namespace__ : has(self.clusterRef.__namespace__))'
            - message: 'ordering: SkipSuperseded and skipPresent can''t be used with this target.partitioning, because they
                search the target partition with the same number, while the records go to other partitions. Remove ordering:
                SkipSuperseded and skipPresent, or set target.partitioning: Preserve'
              rule: '!has(self.target) || self.target.partitioning == ''Preserve'' || (self.ordering != ''SkipSuperseded''
                && !has(self.skipPresent))'
            - message: 'allowRepeatsIn can''t be changed after a replay was created: delete it, or create another ReplayJob'
              rule: has(self.allowRepeatsIn) == has(oldSelf.allowRepeatsIn) && (!has(self.allowRepeatsIn) || self.allowRepeatsIn
                == oldSelf.allowRepeatsIn)
            - message: 'accept can''t be changed after a replay was created: delete it, or create another ReplayJob'
              rule: has(self.accept) == has(oldSelf.accept) && (!has(self.accept) || self.accept == oldSelf.accept)
            - message: 'skipPresent.by: Field can''t be used with target.schema: Translate or Migrate, because source and
                target have different schemas: use by: Provenance or Header'
              rule: '!has(self.target) || !has(self.target.schema) || self.target.schema == ''Keep'' || !has(self.skipPresent)
                || !has(self.skipPresent.field)'
            - message: 'source.deadLettersOf works only in mode Redrive or Dismiss: set one of these modes, or use source.topic
                instead'
              rule: self.mode == 'Redrive' || self.mode == 'Dismiss' || !has(self.source) || !has(self.source.deadLettersOf)
            - message: 'source.archive works only in mode Copy: copy the dead letters from the archive into a topic first,
                and redrive them from there'
              rule: self.mode == 'Copy' || !has(self.source) || !has(self.source.archive)
            - message: 'source.positions works only with mode Dismiss: remove it, and select the records with source.range
                or select'
              rule: self.mode == 'Dismiss' || !has(self.source) || !has(self.source.positions)
          status:
            description: Observed state of a replay.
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
              phase:
                description: Current phase of the replay.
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
              sourceTopic:
                type: string
                description: 'With `source.deadLettersOf`: the group''s dead-letter topic when the replay was planned.'
              plan:
                description: The plan of a Copy or a Redrive, which fixes the range of offsets to copy.
                properties:
                  hash:
                    description: Hash of this plan.
                    type: string
                  plannedAt:
                    description: When the plan was made.
                    format: date-time
                    type: string
                  sourceTopicId:
                    description: Kafka's id of the source topic; empty if the plan has `topics`.
                    type: string
                  targetTopicId:
                    description: Kafka's id of the target topic; empty if the plan has `topics` or `destinations`.
                    type: string
                  archive:
                    description: 'With `source.archive`: the archive that is read.'
                    properties:
                      name:
                        description: Name of the Archive.
                        type: string
                      id:
                        description: Id of the archive in the bucket.
                        type: string
                    required:
                    - name
                    - id
                    type: object
                  topics:
                    items:
                      description: Plan for one of several topics.
                      properties:
                        source:
                          description: The topic that is read.
                          type: string
                        sourceId:
                          description: Kafka's id of the source topic.
                          type: string
                        target:
                          description: The topic that the records are copied to.
                          type: string
                        targetId:
                          description: Kafka's id of the target topic.
                          type: string
                        offsets:
                          description: Number of offsets in the topic's range. The number of records can be lower.
                          type: integer
                          format: int64
                        schemaHash:
                          type: string
                          description: 'With `validation`: hash of the target''s schema.'
                        sourceSchemaHash:
                          type: string
                          description: 'Hash of the schema with which the source''s values are read. Present only with `select.value`,
                            `skipPresent.by: Field` or `target.schema`.'
                        targetSchemaHash:
                          type: string
                          description: 'With `skipPresent.by: Field` or `target.schema`: hash of the schema with which the
                            target''s values are read or written.'
                        schemaMap:
                          items:
                            description: A version of the source's schema, and the schema that its records use in the target.
                            properties:
                              key:
                                description: True if this entry is for the key schema rather than the value schema.
                                type: boolean
                              version:
                                description: Number of the version.
                                type: integer
                                format: int64
                              fromId:
                                type: integer
                                description: Schema id in the source.
                                format: int64
                              fromGuid:
                                type: string
                                description: GUID in the source.
                              toId:
                                type: integer
                                description: Schema id in the target.
                                format: int64
                              toGuid:
                                type: string
                                description: GUID in the target.
                              by:
                                description: How values are converted. With `Id`, only the schema id changes. `Rules` uses
                                  the format's own rules, and `Expression` uses an entry of `target.migrations`. `Invalid`
                                  means that the target doesn't have this schema, so its records are invalid.
                                enum: &id008
                                - Id
                                - Rules
                                - Expression
                                - Invalid
                                type: string
                              droppedFields:
                                items:
                                  type: string
                                type: array
                                description: Fields of this version that consumers of the target won't see, because the target's
                                  schema doesn't include them or the expression doesn't read them.
                              defaultedFields:
                                items:
                                  type: string
                                type: array
                                description: Fields of the target's schema that are set to their default, or remain unset.
                              notes:
                                items:
                                  type: string
                                type: array
                                description: Other changes to values, and values that can't be converted.
                              unlisted:
                                type: integer
                                description: Number of entries omitted from `notes`, `defaultedFields` and `droppedFields`
                                  to keep the plan small. `notes` is shortened first, and `droppedFields` last.
                                format: int64
                            required: &id009
                            - version
                            - by
                            type: object
                          type: array
                          description: 'With `target.schema: Translate` or `Migrate`: how each schema version is converted.'
                        targetPartitions:
                          type: integer
                          description: 'With `target.partitioning: ByKey`: number of the target''s partitions over which keys
                            are distributed.'
                          format: int64
                        residency:
                          items:
                            type: string
                          type: array
                          description: Regions in which the topic's records must stay, as set in the source's Topic.
                      required:
                      - source
                      - sourceId
                      - target
                      - targetId
                      - offsets
                      type: object
                    type: array
                    description: 'With `source.topics`: the plan for each topic.'
                  destinations:
                    items:
                      description: Planned destination of the dead letters of one topic.
                      properties:
                        origin:
                          description: The topic that the dead letters come from.
                          type: string
                        originId:
                          type: string
                          description: 'With `format: ShareGroup`: Kafka''s id of the topic in `origin`. Dead letters without
                            key and value point to records of that topic.'
                        restoredAt:
                          format: date-time
                          type: string
                          description: 'With `format: ShareGroup`: when the cluster was restored from an archive. Older dead
                            letters point to offsets from before the restore, so their original records can''t be found.'
                        target:
                          description: The topic that the dead letters are sent to.
                          type: string
                        targetId:
                          description: Kafka's id of the target topic.
                          type: string
                        partitions:
                          description: Number of partitions of the target topic.
                          type: integer
                          format: int64
                        byKey:
                          type: boolean
                          description: Whether each record's partition is chosen by its key. Otherwise a record keeps the
                            partition number that it had in `origin`, if the target has that partition.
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
                    description: Records before this time are skipped.
                  toTime:
                    format: date-time
                    type: string
                    description: Records at or after this time are skipped.
                  schemaHash:
                    type: string
                    description: 'With `validation`: hash of the target''s schema when the plan was made. For a Redrive, the
                      hash covers the schemas of all its targets.'
                  sourceSchemaHash:
                    type: string
                    description: 'Hash of the schema with which the source''s values are read, including all its versions,
                      as it was when the plan was made. Present only with `select.value`, `skipPresent.by: Field` or `target.schema`,
                      and only if values can''t be read as plain JSON.'
                  targetSchemaHash:
                    type: string
                    description: 'With `skipPresent.by: Field` or `target.schema`: hash of the schema with which the target''s
                      values are read or written.'
                  schemaMap:
                    items:
                      description: A version of the source's schema, and the schema that its records use in the target.
                      properties:
                        key:
                          description: True if this entry is for the key schema rather than the value schema.
                          type: boolean
                        version:
                          description: Number of the version.
                          type: integer
                          format: int64
                        fromId:
                          type: integer
                          description: Schema id in the source.
                          format: int64
                        fromGuid:
                          type: string
                          description: GUID in the source.
                        toId:
                          type: integer
                          description: Schema id in the target.
                          format: int64
                        toGuid:
                          type: string
                          description: GUID in the target.
                        by:
                          description: How values are converted. With `Id`, only the schema id changes. `Rules` uses the format's
                            own rules, and `Expression` uses an entry of `target.migrations`. `Invalid` means that the target
                            doesn't have this schema, so its records are invalid.
                          enum: *id008
                          type: string
                        droppedFields:
                          items:
                            type: string
                          type: array
                          description: Fields of this version that consumers of the target won't see, because the target's
                            schema doesn't include them or the expression doesn't read them.
                        defaultedFields:
                          items:
                            type: string
                          type: array
                          description: Fields of the target's schema that are set to their default, or remain unset.
                        notes:
                          items:
                            type: string
                          type: array
                          description: Other changes to values, and values that can't be converted.
                        unlisted:
                          type: integer
                          description: Number of entries omitted from `notes`, `defaultedFields` and `droppedFields` to keep
                            the plan small. `notes` is shortened first, and `droppedFields` last.
                          format: int64
                      required: *id009
                      type: object
                    type: array
                    description: 'With `target.schema: Translate` or `Migrate`: how each schema version is converted.'
                  deadLetterTopicId:
                    type: string
                    description: 'With `onInvalid: DeadLetter`: Kafka''s id of the dead-letter topic.'
                  offsets:
                    description: Number of offsets in the range, without `gaps`. The number of records can be lower.
                    type: integer
                    format: int64
                  gaps:
                    additionalProperties:
                      type: string
                    type: object
                    description: 'For each partition, the offsets between its `start` and `end` that the plan leaves out,
                      such as `3-5,9`: dead letters that are no longer waiting or weren''t chosen, or an archive''s gaps after
                      the end time.'
                  sharingGroups:
                    additionalProperties:
                      items:
                        type: string
                      type: array
                    type: object
                    description: 'If several consumer groups share the dead-letter topic: the topics of each group, by its
                      id.'
                  ownerGroup:
                    type: string
                    description: 'With `sharingGroups`: the group whose dead letters are sent or given up.'
                  partitions:
                    description: The range of each partition.
                    items:
                      description: The planned range of one partition.
                      properties:
                        topic:
                          type: string
                          description: Topic of the partition. Set only if the replay has several topics.
                        partition:
                          description: Partition.
                          type: integer
                          format: int64
                        start:
                          description: First offset.
                          type: integer
                          format: int64
                        end:
                          description: Offset at which the range ends (exclusive).
                          type: integer
                          format: int64
                        shard:
                          description: Number of the worker that copies this partition, unless `plan.sharing` assigns it to
                            another worker.
                          type: integer
                          format: int64
                        fromTime:
                          format: date-time
                          type: string
                          description: Start time for this partition; earlier records are skipped. Present only if the partitions
                            have different start or end times, or if `source.range.overrides` is set. Otherwise see `plan.fromTime`.
                        toTime:
                          format: date-time
                          type: string
                          description: End time for this partition; records at or after it are skipped. Present only if the
                            partitions have different start or end times, or if `source.range.overrides` is set. Otherwise
                            see `plan.toTime`.
                        unreadFrom:
                          type: integer
                          description: Offset at which the replay stops reading, if the range has an end time. All records
                            that Sluice sampled after this offset are newer than the end time. Omitted if no record of the
                            range can come after `end`. To read the whole partition, set `source.range.readToEnd` to true.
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
                      The plan's hash doesn't cover this field.
                    properties:
                      epoch:
                        description: Number of times that partitions were reassigned to workers. Results from workers with
                          an earlier assignment are ignored.
                        type: integer
                        format: int64
                      parallelism:
                        description: The value of `spec.parallelism` for this assignment.
                        type: integer
                        format: int64
                      shards:
                        description: The worker assigned to each partition, in the same order as `partitions`.
                        items:
                          type: integer
                          format: int64
                        type: array
                      left:
                        description: Offsets that each worker had left to copy when the partitions were reassigned. `pace`
                          is divided among the workers in this proportion.
                        items:
                          type: integer
                          format: int64
                        type: array
                      producers:
                        default: 0
                        description: Highest number of workers so far. Each of those workers may have left a transaction open.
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
                  partitioners:
                    additionalProperties:
                      description: The function by which a topic's writers choose the partition of a key.
                      enum:
                      - Murmur2
                      - CRC32
                      - FNV1a
                      - Custom
                      type: string
                    type: object
                    description: 'With `target.partitioning: ByKey`, and in a Redrive: `spec.partitioner` of each target''s
                      Topic object, or the partitioner that Sluice has inferred. Targets that aren''t listed use `Murmur2`.'
                  tombstoneTargets:
                    items:
                      type: string
                    type: array
                    description: 'With a filter on values or headers: the compacted targets, which also get the tombstones
                      of the keys that the filter selects.'
                  expressionRules:
                    type: integer
                    description: 'With `select.value` or `target.schema: Migrate`: version of the rules that workers use to
                      evaluate expressions and migrate values. It is set when the replay starts, and omitted if a release
                      before 0.4.0 started the replay. The plan''s hash doesn''t cover this field.'
                    format: int64
                  warnings:
                    description: Warnings to read before the replay runs, the most serious first.
                    items:
                      type: string
                    type: array
                  warningCodes:
                    items:
                      type: string
                    type: array
                    description: The code of each entry of `warnings`, in the same order, such as `StartDeleted`. Use the
                      codes in scripts, because the wording of a warning can change. Omitted in plans of releases up to 0.4.0.
                required:
                - hash
                - plannedAt
                - sourceTopicId
                - targetTopicId
                - offsets
                type: object
              estimate:
                description: For a dry run of a Copy or a Redrive, an estimate of what the replay would write. Omitted if
                  the range is empty or can't be read. Also omitted if the replay needs approval or its workers wouldn't get
                  credentials, because the estimate reveals information about the records.
                properties:
                  records:
                    description: Estimated number of records that would be written. It includes records that `latestPerKey`,
                      `SkipSuperseded` or `skipPresent` would skip, because a sample can't show how many those are.
                    type: integer
                    format: int64
                  bytes:
                    description: Estimated size of the compressed record batches that would be written, in bytes.
                    type: integer
                    format: int64
                  invalid:
                    default: 0
                    description: 'With `validation`: estimated number of invalid records.'
                    type: integer
                    format: int64
                  expressionProblems:
                    items:
                      description: The number of records for which the expression in `select.value` has one kind of problem,
                        with an example.
                      properties:
                        cause:
                          description: The kind of problem. `DifferentTypes` means that the expression returned a result,
                            but compared values of different types, which are never equal. All other causes mean that it can't
                            be evaluated.
                          enum: &id010
                          - NotJSON
                          - UnknownSchemaId
                          - SchemaMismatch
                          - Tombstone
                          - MissingField
                          - NullValue
                          - WrongType
                          - Other
                          - DifferentTypes
                          type: string
                        records:
                          description: Number of records.
                          type: integer
                          format: int64
                        topic:
                          type: string
                          description: Source topic of the example record. Present only if the replay has several topics.
                        partition:
                          description: Partition of the example record.
                          type: integer
                          format: int64
                        offset:
                          description: Offset of the example record.
                          type: integer
                          format: int64
                        reason:
                          description: What went wrong for the example record. The record's contents aren't included.
                          type: string
                      required: &id011
                      - cause
                      - records
                      - partition
                      - offset
                      - reason
                      type: object
                    type: array
                    description: Estimated number of records, for each cause, for which the expression in `select.value` can't
                      be evaluated or compares different types. Rare causes may be missing from the sample.
                  seconds:
                    type: integer
                    description: Estimated duration in seconds, excluding worker startup. It is based on `pace` or on the
                      usual speed of workers, so slow brokers can make the replay take longer. Omitted if `pace.original.longestGapSeconds`
                      is set.
                    format: int64
                  lookedAt:
                    description: Number of records that the estimate is based on.
                    type: integer
                    format: int64
                  problem:
                    type: string
                    description: The first error in the sample that would make the replay fail, if there is one.
                  samples:
                    description: Some of the records that would be written.
                    items:
                      description: A record that would be copied.
                      properties:
                        topic:
                          description: Topic of the record.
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
                          description: The record's timestamp, if it is a valid date.
                        keyBytes:
                          type: integer
                          description: Length of the key in bytes. Missing if the record has no key.
                          format: int64
                        valueBytes:
                          type: integer
                          description: Length of the value in bytes. Missing if the record has no value.
                          format: int64
                        headers:
                          description: Names of the record's headers, as they are in the source.
                          items:
                            type: string
                          type: array
                        key:
                          type: string
                          description: 'With `validation.samples: Full`: the beginning of the key.'
                        value:
                          type: string
                          description: 'With `validation.samples: Full`: the beginning of the value.'
                      required:
                      - topic
                      - partition
                      - offset
                      type: object
                    maxItems: 10
                    type: array
                  migrated:
                    items:
                      description: The value of a record before and after its migration.
                      properties:
                        topic:
                          description: Source topic of the record.
                          type: string
                        partition:
                          description: Partition.
                          type: integer
                          format: int64
                        offset:
                          description: Offset.
                          type: integer
                          format: int64
                        version:
                          type: integer
                          description: Version of the source's schema that the value was written with.
                          format: int64
                        before:
                          description: The value in the source, decoded as JSON. Long values are truncated.
                          type: string
                        after:
                          type: string
                          description: The value as it would be written, decoded as JSON. Missing if the record is invalid.
                        reason:
                          type: string
                          description: Why the record is invalid, if it is.
                      required:
                      - topic
                      - partition
                      - offset
                      - before
                      type: object
                    maxItems: 10
                    type: array
                    description: 'With `target.schema: Migrate` and `validation.samples: Full`: some values before and after
                      their migration.'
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
                  inAdvance:
                    type: boolean
                    description: True if the plan can be approved while the group's consumers are running. The approval covers
                      each partition's `target`, and at most the skip in this plan. `positions` then includes partitions that
                      currently need no change. The field is removed when the Rewind completes.
                  snapshot:
                    type: string
                    description: Name of the snapshot that contains all of the group's offsets from before the Rewind.
                  moved:
                    description: Number of partitions in which the group is moved. Its other partitions need no change.
                    type: integer
                    format: int64
                  backward:
                    description: Total number of offsets by which the group moves back. It consumes those records again.
                    type: integer
                    format: int64
                  forward:
                    description: Total number of offsets by which the group moves forward. It skips those records.
                    type: integer
                    format: int64
                  skipped:
                    type: integer
                    description: How many of the offsets in `forward` still exist in Kafka. The group skips at most this many
                      records.
                    format: int64
                  topicIds:
                    additionalProperties:
                      type: string
                    type: object
                    description: Kafka's id of each topic in the plan, by name.
                  positions:
                    description: The old and new offset of each partition that is moved. With more than 100 partitions, only
                      the largest moves are listed, and moves forward take precedence.
                    items:
                      description: The old and new committed offset of one partition.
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
                        target:
                          type: integer
                          description: With `inAdvance`, the offset that an approval covers. It differs from `to` if the Rewind's
                            direction prevents the move.
                          format: int64
                        nextRecord:
                          type: integer
                          description: In a dry run that moves only this partition forward, the offset of the first committed
                            record at or after `from`. Missing if Sluice couldn't read the record.
                          format: int64
                      required:
                      - topic
                      - partition
                      - to
                      type: object
                    type: array
                  warnings:
                    description: Warnings to read before the group is moved, the most serious first.
                    items:
                      type: string
                    type: array
                  warningCodes:
                    items:
                      type: string
                    type: array
                    description: The code of each entry of `warnings`, in the same order, such as `StartDeleted`. Use the
                      codes in scripts, because the wording of a warning can change. Omitted in plans of releases up to 0.4.0.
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
                    description: Number of offsets that the replay has processed.
                    type: integer
                    format: int64
                  percent:
                    description: Percentage of the range's offsets that the replay has processed.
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
                    description: Records that `select` or `excludeReplayed` filtered out.
                    type: integer
                    format: int64
                  unevaluated:
                    default: 0
                    description: 'Records for which the expression in `select.value` can''t be evaluated. With `onError: Exclude`,
                      they are also counted in `filtered`.'
                    type: integer
                    format: int64
                  expressionProblems:
                    items:
                      description: The number of records for which the expression in `select.value` has one kind of problem,
                        with an example.
                      properties:
                        cause:
                          description: The kind of problem. `DifferentTypes` means that the expression returned a result,
                            but compared values of different types, which are never equal. All other causes mean that it can't
                            be evaluated.
                          enum: *id010
                          type: string
                        records:
                          description: Number of records.
                          type: integer
                          format: int64
                        topic:
                          type: string
                          description: Source topic of the example record. Present only if the replay has several topics.
                        partition:
                          description: Partition of the example record.
                          type: integer
                          format: int64
                        offset:
                          description: Offset of the example record.
                          type: integer
                          format: int64
                        reason:
                          description: What went wrong for the example record. The record's contents aren't included.
                          type: string
                      required: *id011
                      type: object
                    type: array
                    description: A breakdown of `unevaluated` by cause. It also counts records for which the expression compared
                      different types. `kubectl sluice replay report` prints a command that lists the unevaluated records.
                  superseded:
                    default: 0
                    description: 'Records that `ordering: SkipSuperseded` skipped, because the target contains newer records
                      with the same keys.'
                    type: integer
                    format: int64
                  present:
                    default: 0
                    description: Records that `skipPresent` skipped, because they are already in the target. In a Redrive,
                      it counts share group dead letters that were skipped because a later dead letter refers to the same
                      record.
                    type: integer
                    format: int64
                  invalid:
                    default: 0
                    description: Records that failed `validation`, and weren't copied to the target.
                    type: integer
                    format: int64
                  exhausted:
                    default: 0
                    description: Dead letters that weren't sent back, because they had already been replayed `maxReplays`
                      times.
                    type: integer
                    format: int64
                  unroutable:
                    default: 0
                    description: Dead letters that weren't sent back, for example because their headers refer to no topic
                      in `redrive.topics`.
                    type: integer
                    format: int64
                  unresolvable:
                    default: 0
                    description: Dead letters of share groups that weren't sent back, because the records that they point
                      to no longer exist.
                    type: integer
                    format: int64
                  foreign:
                    default: 0
                    description: Dead letters of other groups with the same dead-letter topic, for which they still wait.
                    type: integer
                    format: int64
                  copies:
                    default: 0
                    description: Share group dead letters that were sent without the original record's headers and timestamp,
                      because the original no longer exists and Kafka's copy has only key and value. They are also counted
                      in `records`.
                    type: integer
                    format: int64
                  expired:
                    default: 0
                    description: 'Number of offsets that were skipped because retention deleted their records before they
                      were copied (`source.onExpired: Skip`).'
                    type: integer
                    format: int64
                  unrecordedPartitions:
                    items:
                      type: integer
                      format: int64
                    type: array
                    description: 'In a Redrive with filters or times: partitions in which the dead letters that were sent
                      still count as waiting, because release 0.6.0 or an earlier release ran a part of it, and didn''t record
                      their offsets.'
                  checksum:
                    default: 0
                    description: Sum of the CRC-32C checksums of all record batches written. The target's log contains the
                      same checksums (`kafka-dump-log.sh` shows them), unless its brokers recompress the batches.
                    type: integer
                    format: int64
                  invalidRecords:
                    description: Examples of records that are invalid or can't be sent back. The examples are the first affected
                      records of each partition.
                    items:
                      description: A record of the source whose value isn't what the target's schema says, or that can't be
                        sent back.
                      properties:
                        topic:
                          type: string
                          description: Source topic of the record. Set only if the replay has several source topics.
                        partition:
                          description: Partition of the record.
                          type: integer
                          format: int64
                        offset:
                          description: Offset of the record.
                          type: integer
                          format: int64
                        reason:
                          description: Why the record is invalid.
                          type: string
                        key:
                          type: string
                          description: 'With `samples: Full`: the beginning of the key.'
                        value:
                          type: string
                          description: 'With `samples: Full`: the beginning of the value.'
                      required:
                      - partition
                      - offset
                      - reason
                      type: object
                    maxItems: 10
                    type: array
                  recordsPerSecond:
                    description: Records per second since the last progress report.
                    type: integer
                    format: int64
                  secondsLeft:
                    type: integer
                    description: Estimated number of seconds until the replay completes.
                    format: int64
                  holding:
                    type: string
                    description: Why the workers are paused by `pace.holdWhile`. Omitted if they aren't paused.
                  outage:
                    description: A Kafka outage that is blocking the replay. It doesn't count toward `backoffLimit`.
                    properties:
                      since:
                        description: When the outage began.
                        format: date-time
                        type: string
                      reason:
                        description: 'Reason that the `Ready` condition shows during the outage: `KafkaUnreachable`, or `Running`
                          if Kafka still responds.'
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
                    description: The offset that the replay has reached in each source partition, in the order of `plan.partitions`.
                      If Sluice later finds a lower position in Kafka, the committed position was lost, and the replay fails.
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
                    description: The latest request to control the replay, such as suspend or cancel.
                    enum:
                    - Run
                    - Suspend
                    - Cancel
                    - Revoke
                    - Undo
                    type: string
                  handled:
                    description: Requests that Sluice has carried out and won't repeat, oldest first. Each entry contains
                      the action and the start of the SHA-256 of the annotation's value.
                    items:
                      type: string
                    type: array
                required:
                - wanted
                type: object
              approval:
                description: The approvals that allowed the replay to start, if it needed any.
                properties:
                  planHash:
                    description: Hash of the plan that was approved.
                    type: string
                  needed:
                    description: Number of approvals that the plan needed.
                    type: integer
                    format: int64
                  approvers:
                    description: Users who approved the plan.
                    items:
                      description: A user who approved a plan.
                      properties:
                        user:
                          description: User name, as authenticated by the Kubernetes API server.
                          type: string
                        at:
                          description: Time of the request, according to the clock of the operator that admitted it.
                          type: string
                      required:
                      - user
                      - at
                      type: object
                    type: array
                  brokenGlass:
                    description: The break-glass override, if someone started the replay without its required approvals.
                    properties:
                      user:
                        description: User name, as authenticated by the Kubernetes API server.
                        type: string
                      reason:
                        description: Reason that the user gave.
                        type: string
                      at:
                        description: Time of the request, according to the clock of the operator that admitted it.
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
                description: When the workers were started or resumed. For a Rewind, when it was resumed or started waiting
                  for the group's members to leave. `activeDeadlineSeconds` is measured from this time.
              completionTime:
                format: date-time
                type: string
                description: When the replay finished, whether or not it succeeded.
              traceId:
                type: string
                description: Id of the replay's trace in OpenTelemetry. Only set if the operator sends traces.
            type: object
            default:
              observedGeneration: -1
    subresources:
      status: {}
    additionalPrinterColumns:
    - name: Source
      type: string
      jsonPath: .spec['source', 'rewind']..['group', 'topic', 'deadLettersOf']
      description: Topic that is read, or the group of a Rewind or Redrive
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
    - name: Mode
      type: string
      jsonPath: .spec.mode
    - name: Dry-Run
      type: boolean
      jsonPath: .spec.dryRun
      description: Whether Sluice only makes the plan
{{- end }}
