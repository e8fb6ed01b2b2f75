# Generated from operator/sluice/api by `python -m sluice.api.generate`; do not edit.
{{- if .Values.crds.install }}
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: retentionholds.sluice.dev
  annotations:
    argocd.argoproj.io/sync-options: Prune=false
    helm.sh/resource-policy: keep
spec:
  group: sluice.dev
  names:
    kind: RetentionHold
    listKind: RetentionHoldList
    plural: retentionholds
    singular: retentionhold
    shortNames:
    - srh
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
        description: Keeps all records of topics, whatever their retention says, until it ends or is released.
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
            description: The topics to hold, and the reason.
            properties:
              clusterRef:
                description: The cluster that contains the topics.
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
                description: Kafka names of the topics to hold. All records of these topics are kept.
                items:
                  maxLength: 249
                  minLength: 1
                  type: string
                  x-kubernetes-validations:
                  - rule: self.matches('^(\\.{0,2}[a-zA-Z0-9_-]|\\.{3})[a-zA-Z0-9._-]*$')
                    message: 'the name of a topic isn''t a name that Kafka allows: use only letters, digits and the characters
                      "." "_" "-", and neither "." nor ".." alone'
                maxItems: 100
                minItems: 1
                type: array
                x-kubernetes-list-type: set
              reason:
                description: Reason for the hold, such as a case number.
                maxLength: 1000
                minLength: 1
                type: string
              until:
                maxLength: 40
                type: string
                description: The last day of the hold in UTC, such as `2027-12-31`, or a time such as `2027-12-31T18:00:00Z`.
                  The time `T00:00:00Z`, which Kustomize adds to an unquoted date, also means the end of that day. If this
                  isn't set, the hold lasts until it is released.
                x-kubernetes-validations:
                - rule: self.matches('^\\d{4}-(0[1-9]|1[0-2])-(0[1-9]|[12]\\d|3[01])(T([01]\\d|2[0-3]):[0-5]\\d:[0-5]\\dZ)?$')
                  message: until must be a date such as 2027-12-31, or a time in UTC such as 2027-12-31T18:00:00Z
            required:
            - clusterRef
            - topics
            - reason
            type: object
            x-kubernetes-validations:
            - message: 'a hold can''t be changed: create another RetentionHold, and release this one once the new one is ready'
              rule: self == oldSelf
          status:
            description: The topics that the hold keeps, and the changes that Sluice undoes at its end.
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
              topics:
                description: Topics that the hold has changed in Kafka.
                items:
                  description: A topic as it was before its first hold.
                  properties:
                    name:
                      description: Name of the topic in Kafka.
                      type: string
                    topicId:
                      type: string
                      description: Kafka's id of the topic.
                    cleanupPolicy:
                      description: The topic's `cleanup.policy` before the hold. Sluice restores it when the hold ends.
                      type: string
                    overridden:
                      description: True if `cleanup.policy` was set on the topic itself. If false, the topic returns to the
                        cluster's default when the hold ends.
                      type: boolean
                    denied:
                      description: Operations on the topic that Sluice denies to all users for as long as the topic is held.
                      items:
                        type: string
                      type: array
                  required:
                  - name
                  - cleanupPolicy
                  - overridden
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              clusterDenied:
                description: Operations on the cluster that Sluice denies to all users for as long as any topic is held.
                items:
                  type: string
                type: array
              effectOfEnd:
                type: string
                description: What is deleted when the last hold on the topics ends, as in the `Ready` condition.
              heldSince:
                format: date-time
                type: string
                description: When the hold took full effect.
              firstOffsets:
                additionalProperties:
                  type: integer
                  format: int64
                description: For each topic, the sum of its partitions' first offsets at the time in `heldSince`. If the sum
                  in Kafka rises above it, records were deleted, and Sluice reports the reason `HoldBroken`.
                type: object
              policyResetAt:
                additionalProperties:
                  format: date-time
                  type: string
                description: For each topic whose `cleanup.policy` someone has changed during the hold, when Sluice first
                  found that change. Records may be lost, so Sluice reports the reason `HoldBroken` until the hold ends.
                type: object
            type: object
            default:
              observedGeneration: -1
    subresources:
      status: {}
    additionalPrinterColumns:
    - name: Cluster
      type: string
      jsonPath: .spec.clusterRef.name
    - name: Until
      type: string
      jsonPath: .spec.until
    - name: Topics
      type: string
      jsonPath: .spec.topics
      priority: 1
    - name: Case
      type: string
      jsonPath: .spec.reason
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
