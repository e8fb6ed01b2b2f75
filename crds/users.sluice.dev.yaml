# Generated from operator/sluice/api by `python -m sluice.api.generate`; do not edit.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: users.sluice.dev
spec:
  group: sluice.dev
  names:
    kind: User
    listKind: UserList
    plural: users
    singular: user
    shortNames:
    - sus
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
        description: A principal, its credentials, what it may do, and how much.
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
            description: A principal and its permissions.
            properties:
              clusterRef:
                description: The cluster that the user connects to.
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
              userName:
                maxLength: 500
                minLength: 1
                type: string
                description: 'Name of the principal (`User:<name>`). Default: the object''s name. Allowed: letters, digits,
                  `.`, `_` and `-`, at most 64. With `authentication: External` it can be any, such as `CN=shop,O=Example`.'
                x-kubernetes-validations:
                - rule: self.matches('^[^*\\x00-\\x1f][^\\x00-\\x1f]*$')
                  message: 'userName begins with *, which is everybody, or has a line break: name one principal'
              authentication:
                description: 'How the user authenticates: a client certificate or a password (SCRAM). `External`: with credentials
                  that it already has. Sluice then manages ACLs and quotas only, creates no Secret, and leaves passwords as
                  they are.'
                enum:
                - TLS
                - SCRAM-SHA-512
                - External
                type: string
                default: TLS
              listener:
                maxLength: 11
                minLength: 1
                type: string
                description: 'Listener of the cluster (`spec.listeners`) whose addresses the Secret has. Default: the listener
                  that the Secret already has; for a new Secret one within Kubernetes (`ClusterIP`), if one fits the authentication.'
              acls:
                description: ACLs of the user. Other ACLs of the same principal are deleted.
                items:
                  description: One ACL.
                  properties:
                    resource:
                      description: Kind of the resource.
                      enum:
                      - Topic
                      - Group
                      - Cluster
                      - TransactionalId
                      - DelegationToken
                      - User
                      type: string
                    name:
                      maxLength: 1000
                      minLength: 1
                      type: string
                      description: Name or prefix of the resource; `*` alone, with pattern Literal, means every one.
                    pattern:
                      description: How the name is compared.
                      enum:
                      - Literal
                      - Prefixed
                      type: string
                    operations:
                      description: Operations that the ACL allows or denies.
                      items:
                        description: Kafka's ACL operations.
                        enum:
                        - All
                        - Read
                        - Write
                        - Create
                        - Delete
                        - Alter
                        - Describe
                        - ClusterAction
                        - DescribeConfigs
                        - AlterConfigs
                        - IdempotentWrite
                        - CreateTokens
                        - DescribeTokens
                        - TwoPhaseCommit
                        type: string
                      maxItems: 14
                      minItems: 1
                      type: array
                    permission:
                      description: Allow or Deny.
                      enum:
                      - Allow
                      - Deny
                      type: string
                    host:
                      description: Client address that the ACL applies to; `*` is any.
                      maxLength: 253
                      minLength: 1
                      type: string
                  required:
                  - resource
                  - operations
                  type: object
                  x-kubernetes-validations:
                  - message: name is needed for Topic, Group, TransactionalId, DelegationToken and User, and not allowed for
                      Cluster
                    rule: 'self.resource == ''Cluster'' ? !has(self.name) : has(self.name)'
                maxItems: 200
                type: array
              adoptExisting:
                default: false
                description: 'Consent to taking over a principal that has passwords (SCRAM), ACLs or quotas in Kafka that
                  Sluice didn''t create. Its password is replaced (not with `authentication: External`), so clients with the
                  former password can''t connect any more. Its ACLs and quotas are replaced with those of this object. Without
                  this consent, such a User is refused (`Conflict`). Sluice''s own principal can''t be taken over.'
                type: boolean
              quotas:
                description: Limits for this user.
                properties:
                  producerByteRate:
                    minimum: 1
                    type: integer
                    description: Bytes a second that the user may produce to a broker.
                    format: int64
                  consumerByteRate:
                    minimum: 1
                    type: integer
                    description: Bytes a second that the user may fetch from a broker.
                    format: int64
                  requestPercentage:
                    minimum: 1
                    type: integer
                    description: Share of a broker's request threads, in per cent of one thread.
                    format: int64
                type: object
              keys:
                description: When the credentials are rotated. Each field replaces that of the cluster's `spec.keys.users`.
                  The cluster needs `spec.keys`.
                properties:
                  passwordLifetime:
                    maxLength: 32
                    type: string
                    description: 'Age at which a password is replaced, such as `30d`. Default: only on request.'
                    x-kubernetes-validations:
                    - rule: self.matches('^([0-9]{1,7}d([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]+(\\.[0-9]+)?(h|m|s|ms))+)$')
                      message: a duration has to be numbers with units, such as 7d, 12h, 90m or 1d12h
                  certificateLifetime:
                    maxLength: 32
                    type: string
                    description: 'Age at which a client certificate is replaced, such as `30d`. Default: two thirds of a year.'
                    x-kubernetes-validations:
                    - rule: self.matches('^([0-9]{1,7}d([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]+(\\.[0-9]+)?(h|m|s|ms))+)$')
                      message: a duration has to be numbers with units, such as 7d, 12h, 90m or 1d12h
                  unusedFor:
                    maxLength: 32
                    type: string
                    description: 'A former login ends when no broker has had a connection with it for this long. Default:
                      `1d`.'
                    x-kubernetes-validations:
                    - rule: self.matches('^([0-9]{1,7}d([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]+(\\.[0-9]+)?(h|m|s|ms))+)$')
                      message: a duration has to be numbers with units, such as 7d, 12h, 90m or 1d12h
                  maxOverlap:
                    maxLength: 32
                    type: string
                    description: 'A former login ends this long after it was replaced, even if clients still use it. Default:
                      no limit.'
                    x-kubernetes-validations:
                    - rule: self.matches('^([0-9]{1,7}d([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]+(\\.[0-9]+)?(h|m|s|ms))+)$')
                      message: a duration has to be numbers with units, such as 7d, 12h, 90m or 1d12h
                  inMaintenanceWindows:
                    type: boolean
                    description: 'Whether credentials that have reached their lifetime wait for one of the cluster''s `maintenanceWindows`.
                      Default: false.'
                type: object
                x-kubernetes-validations:
                - message: 'passwordLifetime has to be between 10m and 3650d: clients need time to read a new password'
                  rule: '!has(self.passwordLifetime) || !self.passwordLifetime.matches(''^([0-9]{1,7}d([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]+(\\.[0-9]+)?(h|m|s|ms))+)$'')
                    || (((self.passwordLifetime.contains(''d'') ? int(self.passwordLifetime.substring(0, self.passwordLifetime.indexOf(''d'')))
                    * 86400000 : 0) + duration(self.passwordLifetime.substring(self.passwordLifetime.indexOf(''d'') + 1) +
                    ''0s'').getMilliseconds()) >= 600000 && ((self.passwordLifetime.contains(''d'') ? int(self.passwordLifetime.substring(0,
                    self.passwordLifetime.indexOf(''d''))) * 86400000 : 0) + duration(self.passwordLifetime.substring(self.passwordLifetime.indexOf(''d'')
                    + 1) + ''0s'').getMilliseconds()) <= 315360000000)'
                - message: 'certificateLifetime has to be between 10m and 240d: certificates are always renewed after two
                    thirds of a year'
                  rule: '!has(self.certificateLifetime) || !self.certificateLifetime.matches(''^([0-9]{1,7}d([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]+(\\.[0-9]+)?(h|m|s|ms))+)$'')
                    || (((self.certificateLifetime.contains(''d'') ? int(self.certificateLifetime.substring(0, self.certificateLifetime.indexOf(''d'')))
                    * 86400000 : 0) + duration(self.certificateLifetime.substring(self.certificateLifetime.indexOf(''d'')
                    + 1) + ''0s'').getMilliseconds()) >= 600000 && ((self.certificateLifetime.contains(''d'') ? int(self.certificateLifetime.substring(0,
                    self.certificateLifetime.indexOf(''d''))) * 86400000 : 0) + duration(self.certificateLifetime.substring(self.certificateLifetime.indexOf(''d'')
                    + 1) + ''0s'').getMilliseconds()) <= 20736000000)'
                - message: 'unusedFor has to be between 10m and 3650d: a client that restarts is without a connection for
                    a while'
                  rule: '!has(self.unusedFor) || !self.unusedFor.matches(''^([0-9]{1,7}d([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]+(\\.[0-9]+)?(h|m|s|ms))+)$'')
                    || (((self.unusedFor.contains(''d'') ? int(self.unusedFor.substring(0, self.unusedFor.indexOf(''d'')))
                    * 86400000 : 0) + duration(self.unusedFor.substring(self.unusedFor.indexOf(''d'') + 1) + ''0s'').getMilliseconds())
                    >= 600000 && ((self.unusedFor.contains(''d'') ? int(self.unusedFor.substring(0, self.unusedFor.indexOf(''d'')))
                    * 86400000 : 0) + duration(self.unusedFor.substring(self.unusedFor.indexOf(''d'') + 1) + ''0s'').getMilliseconds())
                    <= 315360000000)'
                - message: 'maxOverlap has to be between 1m and 3650d: to end logins at once, run kubectl sluice revoke user'
                  rule: '!has(self.maxOverlap) || !self.maxOverlap.matches(''^([0-9]{1,7}d([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]+(\\.[0-9]+)?(h|m|s|ms))+)$'')
                    || (((self.maxOverlap.contains(''d'') ? int(self.maxOverlap.substring(0, self.maxOverlap.indexOf(''d'')))
                    * 86400000 : 0) + duration(self.maxOverlap.substring(self.maxOverlap.indexOf(''d'') + 1) + ''0s'').getMilliseconds())
                    >= 60000 && ((self.maxOverlap.contains(''d'') ? int(self.maxOverlap.substring(0, self.maxOverlap.indexOf(''d'')))
                    * 86400000 : 0) + duration(self.maxOverlap.substring(self.maxOverlap.indexOf(''d'') + 1) + ''0s'').getMilliseconds())
                    <= 315360000000)'
              secretName:
                maxLength: 253
                minLength: 1
                type: string
                description: Name of the Secret that receives credentials and client configurations; `<name>-kafka` unless
                  set.
            required:
            - clusterRef
            type: object
            x-kubernetes-validations:
            - message: 'clusterRef can''t be changed: create another User'
              rule: self.clusterRef == oldSelf.clusterRef
            - message: 'userName can''t be changed: create another User'
              rule: has(self.userName) == has(oldSelf.userName) && (!has(self.userName) || self.userName == oldSelf.userName)
            - message: 'userName can''t start with sluice-: such names are reserved for Sluice; choose another name'
              rule: '!has(self.userName) || !self.userName.startsWith(''sluice-'')'
            - message: 'userName has a character that isn''t allowed, or more than 64: use only letters, digits and the characters
                "." "_" "-" (with authentication: External it can be any principal''s)'
              rule: '!has(self.userName) || self.authentication == ''External'' || self.userName.matches(''^[a-zA-Z0-9._-]{1,64}$'')'
            - message: 'with authentication: External, Sluice has no credentials to rotate: leave out keys'
              rule: '!has(self.keys) || self.authentication != ''External'''
          status:
            description: Observed state of the user.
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
              userName:
                type: string
                description: Name of the principal in Kafka.
              clusterId:
                type: string
                description: Cluster id of the Kafka that has the principal.
              origin:
                description: 'Whether Sluice created the principal for this object (`Created`) or found it in Kafka (`Adopted`).
                  With `authentication: External`, an adopted one keeps its ACLs and quotas when the object is deleted. Not
                  set if an earlier release applied the object.'
                enum:
                - Created
                - Adopted
                type: string
              secretName:
                type: string
                description: Secret with credentials and client configurations.
              certificateNotAfter:
                format: date-time
                type: string
                description: When the client certificate expires. It is renewed before that.
              login:
                description: The login in the Secret, if the cluster has `spec.keys`.
                properties:
                  name:
                    description: User name for SCRAM, or common name of the certificate.
                    type: string
                  since:
                    description: When its credentials were created.
                    format: date-time
                    type: string
                  rotateAt:
                    format: date-time
                    type: string
                    description: When Sluice replaces it.
                required:
                - name
                - since
                type: object
              nextLogin:
                description: The login that is about to replace it.
                properties:
                  name:
                    description: Its name.
                    type: string
                  cause:
                    description: Why it is created.
                    enum:
                    - First
                    - Rotation
                    - Revocation
                    type: string
                  revoke:
                    type: string
                    description: Value of `sluice.dev/revoke` when this began.
                required:
                - name
                - cause
                type: object
              formerLogins:
                description: Logins that were replaced, and are still valid.
                items:
                  description: A login that was replaced, and is still valid.
                  properties:
                    name:
                      description: Its name.
                      type: string
                    replacedAt:
                      description: When it was replaced.
                      format: date-time
                      type: string
                    inUse:
                      type: boolean
                      description: Whether a broker has had a connection with it in the last ten minutes. Not set if that
                        isn't known.
                    lastUsed:
                      format: date-time
                      type: string
                      description: Last minute in which a connection was seen.
                    lastClient:
                      type: string
                      description: Address from which that connection came.
                    endsAtLatest:
                      format: date-time
                      type: string
                      description: When it ends even if it is in use, by `maxOverlap`.
                  required:
                  - name
                  - replacedAt
                  type: object
                type: array
              rotate:
                type: string
                description: Last value of the annotation `sluice.dev/rotate` that Sluice has carried out.
              revoke:
                type: string
                description: Last value of the annotation `sluice.dev/revoke` that Sluice has carried out on every broker
                  that serves.
            type: object
        x-kubernetes-validations:
        - rule: has(self.spec.userName) || !self.metadata.name.startsWith('sluice-')
          message: 'metadata.name can''t start with sluice- unless spec.userName is set: such names are reserved for Sluice'
        - rule: has(self.spec.userName) || self.metadata.name.size() <= 64
          message: 'metadata.name is longer than the 64 characters that a certificate''s common name may have: set spec.userName'
    subresources:
      status: {}
    additionalPrinterColumns:
    - name: Cluster
      type: string
      jsonPath: .spec.clusterRef.name
    - name: Authentication
      type: string
      jsonPath: .spec.authentication
    - name: Secret
      type: string
      jsonPath: .status.secretName
    - name: User
      type: string
      jsonPath: .status.userName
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
