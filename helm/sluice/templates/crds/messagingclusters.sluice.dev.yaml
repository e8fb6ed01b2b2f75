# Generated from operator/sluice/api by `python -m sluice.api.generate`; do not edit.
{{- if .Values.crds.install }}
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: messagingclusters.sluice.dev
  annotations:
    argocd.argoproj.io/sync-options: Prune=false
    helm.sh/resource-policy: keep
spec:
  group: sluice.dev
  names:
    kind: MessagingCluster
    listKind: MessagingClusterList
    plural: messagingclusters
    singular: messagingcluster
    shortNames:
    - smc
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
        description: Kafka nodes run by Sluice, or a Kafka that already exists.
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
            description: 'Desired state of a cluster: nodes run by Sluice, or an external cluster.'
            properties:
              version:
                type: string
                description: 'Kafka version: 4.3.1, 4.4.0. Default: the newest of these when the cluster is created; the status
                  records that version.'
              image:
                minLength: 1
                type: string
                description: 'Broker image. Default: the operator''s image for this version. `version` has to be the Kafka
                  version in the image.'
              nodePools:
                items:
                  description: 'Nodes that are alike: same roles, storage, zones and resources.'
                  properties:
                    name:
                      description: Name of the pool; part of the names of its nodes.
                      maxLength: 20
                      type: string
                      x-kubernetes-validations:
                      - rule: self.matches('^[a-z]([a-z0-9-]{0,18}[a-z0-9])?$')
                        message: the name of a pool may have lower-case letters, digits and - only, has to start with a letter
                          and can't end with a hyphen
                    roles:
                      description: '`controller`, `broker` or both.'
                      items:
                        description: KRaft process roles.
                        enum:
                        - controller
                        - broker
                        type: string
                      maxItems: 2
                      minItems: 1
                      type: array
                      x-kubernetes-list-type: set
                    replicas:
                      description: Number of nodes.
                      maximum: 100
                      minimum: 1
                      type: integer
                      format: int32
                    storage:
                      description: Each node's volume.
                      properties:
                        size:
                          description: Minimum size, as a Kubernetes quantity. Can be raised if the storage class allows it,
                            but not lowered.
                          maxLength: 30
                          type: string
                          x-kubernetes-validations:
                          - rule: self.matches('^[0-9]+(\\.[0-9]+)?(Ki|Mi|Gi|Ti|Pi|k|M|G|T|P)?$')
                            message: size has to be a Kubernetes quantity such as 100Gi, without a sign
                          - message: size has to be above zero
                            rule: '!isQuantity(self) || quantity(self).isGreaterThan(quantity(''0''))'
                        storageClassName:
                          maxLength: 253
                          minLength: 1
                          type: string
                          description: 'Storage class. Default: the Kubernetes cluster''s default class.'
                        encryption:
                          description: '`Required`: Sluice creates volumes only with a storage class that is known to encrypt
                            them, and reports volumes that aren''t known to be encrypted. Setting it restarts nothing.'
                          enum:
                          - Required
                          type: string
                      required:
                      - size
                      type: object
                      x-kubernetes-validations:
                      - message: 'storageClassName can''t be changed: Kubernetes has no way to move a volume. Add a pool with
                          the other class, and remove this one'
                        rule: has(self.storageClassName) == has(oldSelf.storageClassName) && (!has(self.storageClassName)
                          || self.storageClassName == oldSelf.storageClassName)
                    zones:
                      items:
                        maxLength: 63
                        type: string
                        x-kubernetes-validations:
                        - rule: self.matches('^[A-Za-z0-9]([A-Za-z0-9._-]*[A-Za-z0-9])?$')
                          message: each entry of zones has to be the value of a label, such as eu-west-1a
                      maxItems: 20
                      minItems: 1
                      type: array
                      description: Zones over which the nodes are spread evenly, by the values of the label that `rackTopologyKey`
                        names. Each node stays in its zone, and Kafka gets the zone as `broker.rack`. Consumers with `client.rack`
                        read from a replica in their own zone. A node that has a volume keeps the zone of that volume, so
                        the list has to include it. Can't be combined with `rack`.
                      x-kubernetes-list-type: set
                    rack:
                      minLength: 1
                      type: string
                      description: Rack (zone) of these nodes. Kafka gets it as `broker.rack`. The pods run only on Kubernetes
                        nodes that have this value in the label that `rackTopologyKey` names.
                    rackTopologyKey:
                      default: topology.kubernetes.io/zone
                      description: Label of Kubernetes nodes that names the rack or zone.
                      type: string
                    resources:
                      description: Requests and limits of the Kafka container.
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
                    jvm:
                      description: The Java virtual machine.
                      properties:
                        heap:
                          maxLength: 11
                          type: string
                          description: 'Heap size (-Xms and -Xmx), such as `2g`. Default: half of the memory limit, at most
                            6 GiB.'
                          x-kubernetes-validations:
                          - rule: self.matches('^[1-9][0-9]{0,9}[kKmMgG]$')
                            message: heap has to be a number and k, m or g, such as 2g
                        options:
                          description: Further options of `java`, one word each.
                          items:
                            maxLength: 1000
                            type: string
                            x-kubernetes-validations:
                            - rule: self.matches('^[^ \\t\\r\\n]+$')
                              message: each entry of jvm.options has to be one word, without spaces or line breaks
                          maxItems: 50
                          type: array
                      type: object
                    template:
                      description: Replaces `spec.template` for this pool.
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
                                      required: &id012
                                      - key
                                      - operator
                                      type: object
                                    type: array
                                type: object
                              matchLabelKeys:
                                description: Keys of labels. Only pods that have the same values in these labels as this pod
                                  are counted.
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
                            required: &id013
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
                              description: User that runs the containers, and owns the files on the volumes; 1001 unless set.
                                OpenShift may require one from the namespace's range.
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
                          - &id014
                            message: 'runAsNonRoot has to be true: Sluice runs nothing as root. A sidecar that needs root
                              can set it in its own securityContext'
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
                          - &id015
                            message: 'runAsUser and runAsGroup apply to the whole pod: set them in template.securityContext,
                              and leave them out here'
                            rule: '!has(self.runAsUser) && !has(self.runAsGroup)'
                          - &id016
                            message: 'this container never runs as root or privileged: leave out runAsNonRoot and privileged,
                              or set runAsNonRoot: true and privileged: false'
                            rule: (!has(self.runAsNonRoot) || self.runAsNonRoot) && (!has(self.privileged) || !self.privileged)
                        env:
                          description: 'Environment variables of Kafka''s container. `jvm.options` may refer to them: `$(NAME)`.'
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
                            required: &id001
                            - name
                            type: object
                          maxItems: 100
                          type: array
                          x-kubernetes-list-map-keys: &id017
                          - name
                          x-kubernetes-list-type: map
                          x-kubernetes-validations:
                          - &id018
                            message: 'NODE_ID, PATH, PROCESS_ROLES and variables that begin with KAFKA_ or SLUICE_ are Sluice''s:
                              leave them out of env. Set the heap in jvm.heap, Java options in jvm.options, and Kafka''s configuration
                              in spec.config'
                            rule: self.all(v, !(v.name in ['NODE_ID', 'PATH', 'PROCESS_ROLES']) && !['KAFKA_', 'SLUICE_'].exists(p,
                              v.name.startsWith(p)))
                        volumes:
                          description: Further volumes.
                          items:
                            description: A volume of the pod.
                            properties:
                              name:
                                description: Name of the volume, for `volumeMounts`.
                                maxLength: 63
                                minLength: 1
                                type: string
                              configMap:
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                                description: Files from a ConfigMap.
                              secret:
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                                description: Files from a Secret.
                              projected:
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                                description: Files from several sources, such as a token of the service account.
                              csi:
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                                description: A volume of a CSI driver, such as that of a secret store.
                              emptyDir:
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                                description: An empty folder that is deleted with the pod.
                              persistentVolumeClaim:
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                                description: An existing PersistentVolumeClaim; all nodes of the pool mount the same claim.
                              ephemeral:
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                                description: A volume that is created and deleted with the pod.
                              downwardAPI:
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                                description: Files with facts about the pod.
                              image:
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                                description: Files of an image, such as a Java agent.
                              nfs:
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                                description: A folder of an NFS server.
                            required: &id019
                            - name
                            type: object
                            x-kubernetes-validations:
                            - &id020
                              fieldPath: .name
                              message: 'the volume names config, data, identity, tls, tmp, and names that begin with sluice-,
                                are reserved for Sluice: choose another name'
                              rule: '!(self.name in [''config'', ''data'', ''identity'', ''tls'', ''tmp'']) && !self.name.startsWith(''sluice-'')'
                            - &id021
                              message: 'a volume needs exactly one source: configMap, csi, downwardAPI, emptyDir, ephemeral,
                                image, nfs, persistentVolumeClaim, projected, secret. Others, such as hostPath, aren''t possible
                                here'
                              rule: '[has(self.configMap), has(self.csi), has(self.downwardAPI), has(self.emptyDir), has(self.ephemeral),
                                has(self.image), has(self.nfs), has(self.persistentVolumeClaim), has(self.projected), has(self.secret)].filter(s,
                                s).size() == 1'
                          maxItems: 30
                          type: array
                          x-kubernetes-list-map-keys: &id022
                          - name
                          x-kubernetes-list-type: map
                        volumeMounts:
                          description: Where Kafka's container mounts the volumes in `volumes`.
                          items:
                            description: Mount of a volume in Kafka's container.
                            properties:
                              name:
                                description: Name of a volume in `volumes`.
                                maxLength: 63
                                minLength: 1
                                type: string
                              mountPath:
                                description: Path in the container.
                                maxLength: 1024
                                minLength: 1
                                type: string
                              subPath:
                                type: string
                                description: Path in the volume, if not all of it is mounted.
                              subPathExpr:
                                type: string
                                description: 'Path in the volume, with variables: `$(POD_NAME)`.'
                              readOnly:
                                type: boolean
                                description: Whether the volume is mounted read-only.
                              recursiveReadOnly:
                                type: string
                                description: Whether volumes that are mounted below this path are read-only, too.
                              mountPropagation:
                                type: string
                                description: How mounts are propagated between the host and the container.
                            required: &id023
                            - name
                            - mountPath
                            type: object
                            x-kubernetes-validations:
                            - &id024
                              fieldPath: .name
                              message: 'the volumes config, data, identity, tls, tmp hold Kafka''s data and keys, so only
                                Sluice mounts them: mount a volume of template.volumes'
                              rule: '!(self.name in [''config'', ''data'', ''identity'', ''tls'', ''tmp'']) && !self.name.startsWith(''sluice-'')'
                            - &id025
                              fieldPath: .mountPath
                              message: mountPath has to begin with /, and can't have //, /./ or /../ in it
                              rule: self.mountPath.matches('^(/[^/]+)+/?$') && !self.mountPath.matches('/[.][.]?(/|$)') ||
                                self.mountPath == '/'
                            - &id026
                              fieldPath: .mountPath
                              message: 'Kafka needs its files at /dev/termination-log, /etc/kafka, /opt/kafka, /tmp, /var/lib/kafka:
                                mountPath can''t be one of these, nor above or below one; choose another path, such as /mnt/…'
                              rule: '[''/dev/termination-log/'', ''/etc/kafka/'', ''/opt/kafka/'', ''/tmp/'', ''/var/lib/kafka/''].all(taken,
                                !taken.startsWith((self.mountPath.endsWith(''/'') ? self.mountPath : self.mountPath + ''/''))
                                && !(self.mountPath.endsWith(''/'') ? self.mountPath : self.mountPath + ''/'').startsWith(taken))'
                          maxItems: 20
                          type: array
                          x-kubernetes-list-map-keys: &id027
                          - mountPath
                          x-kubernetes-list-type: map
                        sidecars:
                          description: Containers beside Kafka. Kafka serves clients, and Sluice restarts nodes, even if these
                            containers aren't running.
                          items:
                            description: A container beside Kafka, or before it.
                            properties:
                              name:
                                description: Name of the container.
                                maxLength: 63
                                minLength: 1
                                type: string
                              image:
                                description: Image.
                                minLength: 1
                                type: string
                              imagePullPolicy:
                                type: string
                                description: When the image is pulled.
                              command:
                                items:
                                  type: string
                                type: array
                                description: Command that replaces the image's entrypoint.
                              args:
                                items:
                                  type: string
                                type: array
                                description: Arguments of the command.
                              workingDir:
                                type: string
                                description: Folder in which the command runs.
                              env:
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
                                      description: 'Source of the value: `secretKeyRef`, `configMapKeyRef`, `fieldRef` or
                                        `resourceFieldRef`.'
                                  required: *id001
                                  type: object
                                maxItems: 100
                                type: array
                                description: Environment variables.
                                x-kubernetes-list-map-keys: &id002
                                - name
                                x-kubernetes-list-type: map
                              envFrom:
                                items:
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                maxItems: 100
                                type: array
                                description: ConfigMaps and Secrets whose keys become environment variables.
                              ports:
                                items:
                                  description: A port of a container.
                                  properties:
                                    containerPort:
                                      description: Number of the port.
                                      maximum: 65535
                                      minimum: 1
                                      type: integer
                                      format: int32
                                    name:
                                      maxLength: 15
                                      minLength: 1
                                      type: string
                                      description: Name of the port.
                                    protocol:
                                      type: string
                                      description: '`TCP` unless set, `UDP` or `SCTP`.'
                                  required: &id003
                                  - containerPort
                                  type: object
                                  x-kubernetes-validations:
                                  - &id004
                                    fieldPath: .containerPort
                                    message: 'all containers of a pod share its ports, and Kafka uses 9090, 9091, 9404: choose
                                      another port'
                                    rule: '!(self.containerPort in [9090, 9091, 9404])'
                                  - &id005
                                    fieldPath: .name
                                    message: 'Services find Kafka by the port names controller, metrics, replication and client-…:
                                      choose another name'
                                    rule: '!has(self.name) || !(self.name in [''controller'', ''metrics'', ''replication'']
                                      || self.name.startsWith(''client-''))'
                                maxItems: 10
                                type: array
                                description: Ports.
                              resources:
                                description: Requests and limits.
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
                              volumeMounts:
                                items:
                                  description: Mount of a volume in a container.
                                  properties:
                                    name:
                                      description: Name of a volume in `volumes`.
                                      maxLength: 63
                                      minLength: 1
                                      type: string
                                    mountPath:
                                      description: Path in the container.
                                      maxLength: 1024
                                      minLength: 1
                                      type: string
                                    subPath:
                                      type: string
                                      description: Path in the volume, if not all of it is mounted.
                                    subPathExpr:
                                      type: string
                                      description: 'Path in the volume, with variables: `$(POD_NAME)`.'
                                    readOnly:
                                      type: boolean
                                      description: Whether the volume is mounted read-only.
                                    recursiveReadOnly:
                                      type: string
                                      description: Whether volumes that are mounted below this path are read-only, too.
                                    mountPropagation:
                                      type: string
                                      description: How mounts are propagated between the host and the container.
                                  required: &id006
                                  - name
                                  - mountPath
                                  type: object
                                  x-kubernetes-validations:
                                  - &id007
                                    fieldPath: .name
                                    message: 'the volumes config, data, identity, tls, tmp hold Kafka''s data and keys, so
                                      only Sluice mounts them: mount a volume of template.volumes'
                                    rule: '!(self.name in [''config'', ''data'', ''identity'', ''tls'', ''tmp'']) && !self.name.startsWith(''sluice-'')'
                                maxItems: 20
                                type: array
                                description: Mounted volumes.
                                x-kubernetes-list-map-keys: &id008
                                - mountPath
                                x-kubernetes-list-type: map
                              lifecycle:
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                                description: Hooks that run after the container starts and before it stops.
                              livenessProbe:
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                                description: Probe that makes Kubernetes restart the container if it fails.
                              readinessProbe:
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                                description: How Kubernetes finds out that the container is ready. Kafka serves clients even
                                  if this container isn't ready.
                              startupProbe:
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                                description: How Kubernetes finds out that the container has started.
                              restartPolicy:
                                type: string
                                description: '`Always` makes an init container a sidecar that starts before Kafka and ends
                                  after it.'
                              securityContext:
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                                description: Security context. Without it, the container has no capabilities and can't gain
                                  privileges, as the Pod Security Standard `restricted` requires.
                              terminationMessagePolicy:
                                type: string
                                description: '`FallbackToLogsOnError` shows the end of the container''s log in the pod''s
                                  status.'
                            required: &id009
                            - name
                            - image
                            type: object
                            x-kubernetes-validations:
                            - &id010
                              fieldPath: .name
                              message: 'the container name kafka, and names that begin with sluice-, are reserved for Sluice:
                                choose another name'
                              rule: self.name != 'kafka' && !self.name.startsWith('sluice-')
                          maxItems: 5
                          type: array
                          x-kubernetes-list-map-keys: &id028
                          - name
                          x-kubernetes-list-type: map
                        initContainers:
                          description: Containers that run one after the other before Kafka starts.
                          items:
                            description: A container beside Kafka, or before it.
                            properties:
                              name:
                                description: Name of the container.
                                maxLength: 63
                                minLength: 1
                                type: string
                              image:
                                description: Image.
                                minLength: 1
                                type: string
                              imagePullPolicy:
                                type: string
                                description: When the image is pulled.
                              command:
                                items:
                                  type: string
                                type: array
                                description: Command that replaces the image's entrypoint.
                              args:
                                items:
                                  type: string
                                type: array
                                description: Arguments of the command.
                              workingDir:
                                type: string
                                description: Folder in which the command runs.
                              env:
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
                                      description: 'Source of the value: `secretKeyRef`, `configMapKeyRef`, `fieldRef` or
                                        `resourceFieldRef`.'
                                  required: *id001
                                  type: object
                                maxItems: 100
                                type: array
                                description: Environment variables.
                                x-kubernetes-list-map-keys: *id002
                                x-kubernetes-list-type: map
                              envFrom:
                                items:
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                maxItems: 100
                                type: array
                                description: ConfigMaps and Secrets whose keys become environment variables.
                              ports:
                                items:
                                  description: A port of a container.
                                  properties:
                                    containerPort:
                                      description: Number of the port.
                                      maximum: 65535
                                      minimum: 1
                                      type: integer
                                      format: int32
                                    name:
                                      maxLength: 15
                                      minLength: 1
                                      type: string
                                      description: Name of the port.
                                    protocol:
                                      type: string
                                      description: '`TCP` unless set, `UDP` or `SCTP`.'
                                  required: *id003
                                  type: object
                                  x-kubernetes-validations:
                                  - *id004
                                  - *id005
                                maxItems: 10
                                type: array
                                description: Ports.
                              resources:
                                description: Requests and limits.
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
                              volumeMounts:
                                items:
                                  description: Mount of a volume in a container.
                                  properties:
                                    name:
                                      description: Name of a volume in `volumes`.
                                      maxLength: 63
                                      minLength: 1
                                      type: string
                                    mountPath:
                                      description: Path in the container.
                                      maxLength: 1024
                                      minLength: 1
                                      type: string
                                    subPath:
                                      type: string
                                      description: Path in the volume, if not all of it is mounted.
                                    subPathExpr:
                                      type: string
                                      description: 'Path in the volume, with variables: `$(POD_NAME)`.'
                                    readOnly:
                                      type: boolean
                                      description: Whether the volume is mounted read-only.
                                    recursiveReadOnly:
                                      type: string
                                      description: Whether volumes that are mounted below this path are read-only, too.
                                    mountPropagation:
                                      type: string
                                      description: How mounts are propagated between the host and the container.
                                  required: *id006
                                  type: object
                                  x-kubernetes-validations:
                                  - *id007
                                maxItems: 20
                                type: array
                                description: Mounted volumes.
                                x-kubernetes-list-map-keys: *id008
                                x-kubernetes-list-type: map
                              lifecycle:
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                                description: Hooks that run after the container starts and before it stops.
                              livenessProbe:
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                                description: Probe that makes Kubernetes restart the container if it fails.
                              readinessProbe:
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                                description: How Kubernetes finds out that the container is ready. Kafka serves clients even
                                  if this container isn't ready.
                              startupProbe:
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                                description: How Kubernetes finds out that the container has started.
                              restartPolicy:
                                type: string
                                description: '`Always` makes an init container a sidecar that starts before Kafka and ends
                                  after it.'
                              securityContext:
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                                description: Security context. Without it, the container has no capabilities and can't gain
                                  privileges, as the Pod Security Standard `restricted` requires.
                              terminationMessagePolicy:
                                type: string
                                description: '`FallbackToLogsOnError` shows the end of the container''s log in the pod''s
                                  status.'
                            required: *id009
                            type: object
                            x-kubernetes-validations:
                            - *id010
                          maxItems: 5
                          type: array
                          x-kubernetes-list-map-keys: &id029
                          - name
                          x-kubernetes-list-type: map
                        automountServiceAccountToken:
                          type: boolean
                          description: 'Whether the pods get a token for the Kubernetes API, which Vault''s agent needs, for
                            example. Default: false.'
                      type: object
                      x-kubernetes-validations:
                      - &id030
                        message: 'volumeMounts names a volume that isn''t in volumes of the same template: add it there'
                        rule: '!has(self.volumeMounts) || self.volumeMounts.all(m, has(self.volumes) && self.volumes.exists(v,
                          v.name == m.name))'
                      - &id031
                        message: 'a container of sidecars mounts a volume that isn''t in volumes of the same template: add
                          it there'
                        rule: '!has(self.sidecars) || self.sidecars.all(c, !has(c.volumeMounts) || c.volumeMounts.all(m, has(self.volumes)
                          && self.volumes.exists(v, v.name == m.name)))'
                      - &id032
                        message: 'a container of initContainers mounts a volume that isn''t in volumes of the same template:
                          add it there'
                        rule: '!has(self.initContainers) || self.initContainers.all(c, !has(c.volumeMounts) || c.volumeMounts.all(m,
                          has(self.volumes) && self.volumes.exists(v, v.name == m.name)))'
                      - &id033
                        message: 'a container in sidecars has the same name as one in initContainers: choose another name'
                        rule: '!has(self.sidecars) || !has(self.initContainers) || self.sidecars.all(c, !self.initContainers.exists(i,
                          i.name == c.name))'
                    terminationGracePeriodSeconds:
                      maximum: 7200
                      minimum: 45
                      type: integer
                      description: Seconds that a node gets for stopping, before Kubernetes kills it. A broker that is killed
                        has to recover its logs when it starts again. 45 unless set; brokers with thousands of partitions
                        may need more.
                      format: int32
                    startupTimeoutSeconds:
                      maximum: 604800
                      minimum: 600
                      type: integer
                      description: Seconds that a node gets for starting, before Kubernetes kills it and it begins again.
                        This includes the recovery of a broker's logs after a crash, so large disks may need more. 7200 unless
                        set. A change restarts the pool's nodes.
                      format: int32
                  required:
                  - name
                  - roles
                  - replicas
                  - storage
                  type: object
                  x-kubernetes-validations:
                  - message: 'roles of a pool can''t be changed: add another pool'
                    rule: self.roles == oldSelf.roles
                  - message: 'set either zones or rack: with zones, each node''s rack is its zone'
                    rule: '!(has(self.zones) && has(self.rack))'
                maxItems: 20
                minItems: 1
                type: array
                description: Nodes that Sluice runs.
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              external:
                description: A Kafka that already exists.
                properties:
                  bootstrapServers:
                    description: '`host:port` of some brokers.'
                    items:
                      maxLength: 300
                      minLength: 1
                      type: string
                    maxItems: 50
                    minItems: 1
                    type: array
                  tls:
                    description: Encrypt connections. Without this field, they are plain text.
                    properties:
                      caSecretRef:
                        description: 'PEM certificates to trust. Default: those of the system.'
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
                        required: &id011
                        - name
                        - key
                        type: object
                    type: object
                  authentication:
                    description: Credentials; none if left out.
                    properties:
                      type:
                        description: Mechanism.
                        enum:
                        - TLS
                        - SCRAM-SHA-512
                        - SCRAM-SHA-256
                        - PLAIN
                        - OAUTHBEARER
                        - AWS_MSK_IAM
                        type: string
                      secretName:
                        minLength: 1
                        type: string
                        description: Secret with `username` and `password`, or with `tls.crt` and `tls.key` for TLS. The Secret
                          of a Strimzi KafkaUser works as it is. For OAUTHBEARER it has a `token`, or `clientId` and `clientSecret`
                          with `clientCredentials`, and `username` if the token doesn't name Sluice's principal. For AWS_MSK_IAM
                          it has `AWS_ACCESS_KEY_ID` and `AWS_SECRET_ACCESS_KEY`; without a Secret, Sluice uses the operator's
                          IAM role, if the chart's `cloudIdentity.namespaces` allows it.
                      clientCredentials:
                        description: 'For OAUTHBEARER: get tokens from an OAuth server, and renew them.'
                        properties:
                          tokenUrl:
                            description: 'URL of the token endpoint: `token_endpoint` in `<issuer>/.well-known/openid-configuration`.'
                            maxLength: 500
                            type: string
                            x-kubernetes-validations:
                            - rule: self.matches('^https://[a-zA-Z0-9._:\\[\\]-]+(/[!-~]*)?$')
                              message: tokenUrl has to be a URL that begins with https://, since it gets the secret
                          scope:
                            maxLength: 1000
                            type: string
                            description: Scopes to ask for, separated by spaces.
                          audience:
                            maxLength: 500
                            type: string
                            description: Parameter `audience`, for servers that need it.
                          caSecretRef:
                            description: 'PEM certificates to trust at this URL. Default: those of the system.'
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
                            required: *id011
                            type: object
                        required:
                        - tokenUrl
                        type: object
                      extensions:
                        additionalProperties:
                          maxLength: 500
                          pattern: ^[ -~]+$
                          type: string
                        maxProperties: 20
                        type: object
                        description: 'For OAUTHBEARER: SASL extensions that brokers get with the token, such as Confluent
                          Cloud''s `logicalCluster` and `identityPoolId`.'
                      region:
                        maxLength: 40
                        type: string
                        description: 'For AWS_MSK_IAM: the cluster''s region. Default: the one in the brokers'' addresses.'
                        x-kubernetes-validations:
                        - rule: self.matches('^[a-z]+(-[a-z]+)+-[0-9]+$')
                          message: region has to be the code of an AWS region, such as eu-central-1
                    required:
                    - type
                    type: object
                    x-kubernetes-validations:
                    - message: set secretName to the Secret with the credentials; only AWS_MSK_IAM works without one
                      rule: has(self.secretName) || self.type == 'AWS_MSK_IAM'
                    - message: 'clientCredentials and extensions are for type OAUTHBEARER: set that type, or remove them'
                      rule: self.type == 'OAUTHBEARER' || !(has(self.clientCredentials) || has(self.extensions))
                    - message: 'region is for type AWS_MSK_IAM: set that type, or remove it'
                      rule: self.type == 'AWS_MSK_IAM' || !has(self.region)
                    - message: Kafka only takes extensions whose names are letters, such as logicalCluster, and none named
                        auth
                      rule: '!has(self.extensions) || self.extensions.all(name, name != ''auth'' && name.matches(''^[A-Za-z]+$''))'
                  readOnly:
                    description: 'Only read from this Kafka. Sluice changes nothing in it: no topic, configuration, ACL, quota,
                      credential or committed offset. Each object that refers to the cluster reports in its condition `Ready`
                      what Sluice would change.'
                    type: boolean
                required:
                - bootstrapServers
                type: object
                x-kubernetes-validations:
                - message: 'authentication by TLS needs external.tls: clients can''t show a certificate without encryption
                    (tls: {} trusts the system''s authorities)'
                  rule: '!has(self.authentication) || self.authentication.type != ''TLS'' || has(self.tls)'
                - message: 'PLAIN sends the password unencrypted: set external.tls too (tls: {} trusts the system''s CAs),
                    or use SCRAM'
                  rule: '!has(self.authentication) || self.authentication.type != ''PLAIN'' || has(self.tls)'
                - message: 'a token would be sent unencrypted: set external.tls too (tls: {} trusts the system''s CAs)'
                  rule: '!has(self.authentication) || !(self.authentication.type in [''OAUTHBEARER'', ''AWS_MSK_IAM'']) ||
                    has(self.tls)'
              config:
                additionalProperties:
                  maxLength: 32768
                  x-kubernetes-int-or-string: true
                description: Broker configuration as in Kafka's documentation; values are strings. Dynamic settings are changed
                  without a restart, others with a rolling restart. (`log.retention.hours` and `.minutes` are set as `log.retention.ms`,
                  which is dynamic.)
                maxProperties: 500
                type: object
                x-kubernetes-validations:
                - message: 'config has an empty key: give it the name of a Kafka configuration'
                  rule: '!('''' in self)'
                - message: 'config has a key with a character that no Kafka configuration has: use only letters, digits and
                    the characters "." "_" "-"'
                  rule: self.all(k, k == '' || k.matches('^[a-zA-Z0-9._-]+$'))
                - message: 'config has a key that the operator owns: leave out advertised.listeners, allow.everyone.if.no.acl.found,
                    authorizer.class.name, auto.include.jmx.reporter, broker.id, broker.rack, cluster.id, early.start.listeners,
                    kafka.metrics.reporters, listeners, log.dir, log.dirs, metadata.log.dir, metric.reporters, node.id, principal.builder.class,
                    process.roles, security.inter.broker.protocol, security.providers, super.users, unclean.leader.election.enable
                    and all keys that start with controller., inter.broker., listener., prometheus.metrics.reporter., sasl.,
                    ssl., zookeeper., except controller.quorum.election.timeout.ms and controller.quorum.fetch.timeout.ms
                    (listeners, storage, racks and authentication have fields of their own; to accept the loss of a partition''s
                    records, use failover.uncleanElection)'
                  rule: self.all(k, k in ['controller.quorum.election.timeout.ms', 'controller.quorum.fetch.timeout.ms'] ||
                    !(k in ['advertised.listeners', 'allow.everyone.if.no.acl.found', 'authorizer.class.name', 'auto.include.jmx.reporter',
                    'broker.id', 'broker.rack', 'cluster.id', 'early.start.listeners', 'kafka.metrics.reporters', 'listeners',
                    'log.dir', 'log.dirs', 'metadata.log.dir', 'metric.reporters', 'node.id', 'principal.builder.class', 'process.roles',
                    'security.inter.broker.protocol', 'security.providers', 'super.users', 'unclean.leader.election.enable'])
                    && !k.startsWith('controller.') && !k.startsWith('inter.broker.') && !k.startsWith('listener.') && !k.startsWith('prometheus.metrics.reporter.')
                    && !k.startsWith('sasl.') && !k.startsWith('ssl.') && !k.startsWith('zookeeper.'))
              allowShorterRetention:
                additionalProperties:
                  maxLength: 32768
                  x-kubernetes-int-or-string: true
                description: 'Consent to values in `config` that make Kafka delete records at once and permanently. Repeat
                  the key and its new value here: `log.retention.ms` (or `.minutes`, `.hours`), `log.retention.bytes` or `log.cleanup.policy`.
                  Consent is needed if a topic that was ever written to has no such setting of its own. It applies to exactly
                  these values, and to no later ones.'
                maxProperties: 5
                type: object
                x-kubernetes-validations:
                - message: 'allowShorterRetention accepts only the keys log.retention.ms, log.retention.minutes, log.retention.hours,
                    log.retention.bytes and log.cleanup.policy: other configuration needs no consent'
                  rule: self.all(k, k in ['log.cleanup.policy', 'log.retention.bytes', 'log.retention.hours', 'log.retention.minutes',
                    'log.retention.ms'])
              listeners:
                default:
                - name: tls
                  port: 9093
                  type: ClusterIP
                  authentication: TLS
                description: Where clients connect.
                items:
                  description: An address at which clients reach the brokers; always encrypted.
                  properties:
                    name:
                      description: Name of the listener.
                      maxLength: 11
                      type: string
                      x-kubernetes-validations:
                      - rule: self.matches('^[a-z][a-z0-9]{0,10}$')
                        message: the name of a listener may have lower-case letters and digits only, and has to start with
                          a letter
                    port:
                      description: Port in the pods. 9090 and 9091 are reserved for Sluice, and 9404 for the nodes' metrics.
                      maximum: 65535
                      minimum: 9092
                      type: integer
                      x-kubernetes-validations:
                      - message: 'port 9404 is where Kafka nodes serve their metrics: choose another one'
                        rule: self != 9404
                      format: int32
                    type:
                      description: 'How clients reach the listener. `ClusterIP`: from inside Kubernetes. `NodePort`, `LoadBalancer`
                        or `TLSRoute`: from outside. `TLSRoute` uses one address for all brokers, through a Gateway.'
                      enum:
                      - ClusterIP
                      - NodePort
                      - LoadBalancer
                      - TLSRoute
                      type: string
                      default: ClusterIP
                    authentication:
                      default: TLS
                      description: 'How clients authenticate: by certificate (mTLS), by password (SCRAM over TLS), or by a
                        token of Kubernetes (`ServiceAccount`) or of another issuer (`OIDC`). Tokens need `spec.keys`.'
                      enum:
                      - TLS
                      - SCRAM-SHA-512
                      - ServiceAccount
                      - OIDC
                      type: string
                    oidc:
                      description: 'With OIDC: the issuer of the tokens.'
                      properties:
                        issuer:
                          description: URL of the issuer, exactly as in the tokens' claim `iss`.
                          maxLength: 500
                          type: string
                          x-kubernetes-validations:
                          - rule: self.matches('^https://[a-zA-Z0-9._:\\[\\]-]+(/[!-~]*)?$')
                            message: issuer has to be a URL that begins with https://, exactly as in the claim iss
                        audience:
                          description: Value that a token's claim `aud` has to contain. Choose one that no other service accepts.
                          maxLength: 253
                          type: string
                          x-kubernetes-validations:
                          - rule: self.matches('^[!-+\\--~]+$')
                            message: audience has to be one value of the claim aud, without spaces or commas
                        subjectClaim:
                          description: Claim that a User's `spec.subject` is compared with. Clients must be unable to choose
                            its value.
                          maxLength: 253
                          type: string
                          x-kubernetes-validations:
                          - rule: self.matches('^[!-~]+$')
                            message: subjectClaim has to be the name of one claim, without spaces
                        jwksUri:
                          maxLength: 500
                          type: string
                          description: 'URL of the issuer''s public keys. Default: `jwks_uri` of `<issuer>/.well-known/openid-configuration`.'
                          x-kubernetes-validations:
                          - rule: self.matches('^https://[a-zA-Z0-9._:\\[\\]-]+(/[!-~]*)?$')
                            message: jwksUri has to be a URL that begins with https://
                        caSecretRef:
                          description: 'PEM certificates to trust at these URLs. Default: those of the system.'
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
                          required: *id011
                          type: object
                        namespaces:
                          description: Subjects that Users of other namespaces may name. Users in the cluster's own namespace
                            may name any.
                          items:
                            description: The subjects that Users of one namespace may name.
                            properties:
                              namespace:
                                description: The namespace. `allowedNamespaces` must allow it, too.
                                maxLength: 63
                                type: string
                                x-kubernetes-validations:
                                - rule: self.matches('^[a-z0-9]([a-z0-9-]*[a-z0-9])?$')
                                  message: namespace has to be the name of one namespace, without a wildcard
                              subjects:
                                description: Subjects that Users of this namespace may set in `spec.subject`. `*` stands for
                                  any characters, as in `shop-*` or `*@shop.example.com`.
                                items:
                                  maxLength: 255
                                  minLength: 1
                                  type: string
                                maxItems: 200
                                minItems: 1
                                type: array
                            required:
                            - namespace
                            - subjects
                            type: object
                          maxItems: 500
                          type: array
                          x-kubernetes-list-map-keys:
                          - namespace
                          x-kubernetes-list-type: map
                      required:
                      - issuer
                      - audience
                      type: object
                    advertisedHost:
                      minLength: 1
                      type: string
                      description: 'Host that clients are sent to; `{nodeId}` stands for the broker''s id. Default: the LoadBalancer''s
                        own address.'
                    nodePorts:
                      additionalProperties:
                        maximum: 65535
                        minimum: 1
                        type: integer
                        format: int32
                      description: 'With NodePort: fixed ports, by node id or `bootstrap`. Brokers that don''t exist yet can
                        be listed, too. Kubernetes chooses all other ports.'
                      maxProperties: 1000
                      type: object
                      x-kubernetes-validations:
                      - message: a key of nodePorts has to be a node id, or bootstrap
                        rule: self.all(k, k == 'bootstrap' || k.matches('^(0|[1-9][0-9]*)$'))
                    annotations:
                      additionalProperties:
                        type: string
                      description: Annotations of the listener's Services (for load balancers). `{nodeId}` in a value stands
                        for the broker's id; the bootstrap Service doesn't get such an annotation.
                      type: object
                    loadBalancerClass:
                      maxLength: 253
                      minLength: 1
                      type: string
                      description: 'With LoadBalancer: which implementation creates the load balancers, if the cluster has
                        several.'
                    externalTrafficPolicy:
                      description: 'With LoadBalancer: `Local` sends traffic only to the machine that a broker runs on, and
                        keeps clients'' addresses. Kubernetes'' default is `Cluster`.'
                      enum:
                      - Cluster
                      - Local
                      type: string
                    loadBalancerSourceRanges:
                      description: 'With LoadBalancer: networks that may connect, where the load balancer supports it; any
                        if empty.'
                      items:
                        maxLength: 50
                        type: string
                        x-kubernetes-validations:
                        - rule: self.matches('^[0-9a-fA-F.:]+/[0-9]{1,3}$')
                          message: a source range has to be a network such as 192.0.2.0/24
                      maxItems: 100
                      type: array
                      x-kubernetes-list-type: set
                    tlsRoute:
                      description: 'With TLSRoute: the Gateway and the host names.'
                      properties:
                        parentRefs:
                          description: Gateways that clients connect to, as in a TLSRoute. Their listeners need protocol TLS
                            and mode Passthrough.
                          items:
                            description: A Gateway, or one listener of it.
                            properties:
                              name:
                                description: Name of the Gateway.
                                maxLength: 253
                                minLength: 1
                                type: string
                              namespace:
                                maxLength: 63
                                minLength: 1
                                type: string
                                description: 'Namespace of the Gateway. Default: the cluster''s namespace. The Gateway has
                                  to allow routes from the cluster''s namespace.'
                              sectionName:
                                maxLength: 253
                                minLength: 1
                                type: string
                                description: 'Listener of the Gateway. Default: all matching listeners.'
                            required:
                            - name
                            type: object
                          maxItems: 8
                          minItems: 1
                          type: array
                          x-kubernetes-list-type: atomic
                        bootstrapHost:
                          description: Host name that clients connect to first. It has to resolve to the Gateway.
                          maxLength: 253
                          type: string
                          x-kubernetes-validations:
                          - rule: self.matches('^([a-z0-9]([a-z0-9-]*[a-z0-9])?\\.)*[a-z]([a-z0-9-]*[a-z0-9])?$')
                            message: bootstrapHost has to be a host name in lower case, such as kafka.example.com
                        brokerHost:
                          description: Host name of each broker; `{nodeId}` stands for its id. All of these names have to
                            resolve to the Gateway.
                          maxLength: 240
                          type: string
                          x-kubernetes-validations:
                          - rule: self.matches('^(([a-z0-9]|\\{nodeId\\})(([a-z0-9-]|\\{nodeId\\})*([a-z0-9]|\\{nodeId\\}))?\\.)+[a-z]([a-z0-9-]*[a-z0-9])?$')
                            message: brokerHost has to be a host name in lower case, such as broker-{nodeId}.kafka.example.com
                          - message: brokerHost has to contain {nodeId}, because each broker needs its own host name
                            rule: self.contains('{nodeId}')
                        port:
                          description: Port of the Gateway that clients connect to.
                          maximum: 65535
                          minimum: 1
                          type: integer
                          format: int32
                      required:
                      - parentRefs
                      - bootstrapHost
                      - brokerHost
                      type: object
                    certificate:
                      description: A certificate of your own PKI, instead of one that Sluice signs. It needs `spec.keys`.
                        Setting and renewing it restarts nothing.
                      properties:
                        secretName:
                          maxLength: 253
                          type: string
                          description: Secret in the cluster's namespace with `tls.crt`, `tls.key` and optionally `ca.crt`,
                            as PEM. Sluice reads it every minute, and never changes it.
                          x-kubernetes-validations:
                          - rule: self.matches('^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$')
                            message: secretName has to be the name of a Secret in the cluster's namespace
                        issuerRef:
                          description: Issuer of cert-manager. Sluice creates the Certificate, and cert-manager renews it.
                          properties:
                            name:
                              description: Name of the issuer.
                              maxLength: 253
                              minLength: 1
                              type: string
                            kind:
                              maxLength: 63
                              minLength: 1
                              type: string
                              description: '`Issuer` (in the cluster''s namespace), `ClusterIssuer`, or the kind of an external
                                issuer. Default: `Issuer`.'
                            group:
                              maxLength: 253
                              minLength: 1
                              type: string
                              description: API group of an external issuer.
                          required: &id034
                          - name
                          type: object
                        duration:
                          maxLength: 32
                          type: string
                          description: 'With `issuerRef`: the lifetime to ask for. Default: `90d` for a listener, `365d` for
                            a CA.'
                          x-kubernetes-validations:
                          - rule: self.matches('^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$')
                            message: 'a duration has to be numbers with units, such as 7d, 1d12h, 2w or 7y. The units are
                              y (365 days), w and d after whole numbers, then h, m (minutes), s and ms. Write months in days:
                              183d for six months'
                        caSecretRef:
                          description: Further CA certificates, if the chain in `tls.crt` and `ca.crt` doesn't end at a root
                            CA. Public root CAs needn't be added.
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
                          required: *id011
                          type: object
                        additionalNames:
                          description: Other names by which clients reach the listener, such as an alias of the bootstrap
                            host. The certificate has to be valid for them, too.
                          items:
                            maxLength: 253
                            type: string
                            x-kubernetes-validations:
                            - rule: self.matches('^((\\*\\.)?[a-z0-9]([a-z0-9.-]*[a-z0-9])?|[0-9a-fA-F:]+)$')
                              message: a name has to be a host name in lower case or an IP address, without a port
                          maxItems: 50
                          type: array
                          x-kubernetes-list-type: set
                        switchAfter:
                          maxLength: 32
                          type: string
                          description: 'Time that clients get to load a `ca.crt` with a new root, before brokers present a
                            certificate of that root. `0s` if clients trust the root already. Default: `keys.caOverlap`.'
                          x-kubernetes-validations:
                          - rule: self.matches('^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$')
                            message: 'a duration has to be numbers with units, such as 7d, 1d12h, 2w or 7y. The units are
                              y (365 days), w and d after whole numbers, then h, m (minutes), s and ms. Write months in days:
                              183d for six months'
                      type: object
                      x-kubernetes-validations:
                      - message: set either secretName (you provide the certificate) or issuerRef (cert-manager issues it)
                        rule: has(self.secretName) != has(self.issuerRef)
                      - message: 'duration needs issuerRef, because Sluice doesn''t renew the certificate in your Secret:
                          leave duration out'
                        rule: '!has(self.duration) || has(self.issuerRef)'
                      - message: 'duration has to be at least 1h: cert-manager issues no shorter certificates'
                        rule: '!has(self.duration) || !self.duration.matches(''^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$'')
                          || (self.duration.contains(''y'') ? int(self.duration.substring(0, self.duration.indexOf(''y'')))
                          * 31536000000 : 0) + (self.duration.contains(''w'') ? int(self.duration.substring(self.duration.indexOf(''y'')
                          + 1, self.duration.indexOf(''w''))) * 604800000 : 0) + (self.duration.contains(''d'') ? int(self.duration.substring((self.duration.contains(''w'')
                          ? self.duration.indexOf(''w'') : self.duration.indexOf(''y'')) + 1, self.duration.indexOf(''d'')))
                          * 86400000 : 0) + duration(self.duration.substring((self.duration.contains(''d'') ? self.duration.indexOf(''d'')
                          : (self.duration.contains(''w'') ? self.duration.indexOf(''w'') : self.duration.indexOf(''y'')))
                          + 1) + ''0s'').getMilliseconds() >= 3600000'
                  required:
                  - name
                  - port
                  type: object
                  x-kubernetes-validations:
                  - message: 'a NodePort listener needs advertisedHost: the name or address at which clients reach the Kubernetes
                      nodes'
                    rule: self.type != 'NodePort' || has(self.advertisedHost)
                  - message: 'clients reach the brokers of a ClusterIP listener by the names of its Services: leave advertisedHost
                      out'
                    rule: self.type != 'ClusterIP' || !has(self.advertisedHost)
                  - message: 'authentication: OIDC and the field oidc need each other: set both, or leave both out'
                    rule: (self.authentication == 'OIDC') == has(self.oidc)
                  - message: 'nodePorts need type NodePort: leave them out'
                    rule: '!has(self.nodePorts) || self.type == ''NodePort'''
                  - message: 'loadBalancerClass, loadBalancerSourceRanges and externalTrafficPolicy need type LoadBalancer:
                      leave them out'
                    rule: '!(has(self.loadBalancerClass) || has(self.loadBalancerSourceRanges) || has(self.externalTrafficPolicy))
                      || self.type == ''LoadBalancer'''
                  - message: 'type TLSRoute and the field tlsRoute need each other: set both, or leave both out'
                    rule: (self.type == 'TLSRoute') == has(self.tlsRoute)
                  - message: 'clients reach the brokers of a TLSRoute listener at tlsRoute.brokerHost: leave advertisedHost
                      out'
                    rule: self.type != 'TLSRoute' || !has(self.advertisedHost)
                  - message: 'loadBalancerClass can''t be changed: Kubernetes only reads it when it creates a load balancer.
                      Add another listener with the new class'
                    rule: self.type != 'LoadBalancer' || oldSelf.type != 'LoadBalancer' || (has(self.loadBalancerClass) ==
                      has(oldSelf.loadBalancerClass) && (!has(self.loadBalancerClass) || self.loadBalancerClass == oldSelf.loadBalancerClass))
                maxItems: 10
                minItems: 1
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              template:
                description: Additions to the pod of every node.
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
                                required: *id012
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
                      required: *id013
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
                    - *id014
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
                    - *id015
                    - *id016
                  env:
                    description: 'Environment variables of Kafka''s container. `jvm.options` may refer to them: `$(NAME)`.'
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
                      required: *id001
                      type: object
                    maxItems: 100
                    type: array
                    x-kubernetes-list-map-keys: *id017
                    x-kubernetes-list-type: map
                    x-kubernetes-validations:
                    - *id018
                  volumes:
                    description: Further volumes.
                    items:
                      description: A volume of the pod.
                      properties:
                        name:
                          description: Name of the volume, for `volumeMounts`.
                          maxLength: 63
                          minLength: 1
                          type: string
                        configMap:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                          description: Files from a ConfigMap.
                        secret:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                          description: Files from a Secret.
                        projected:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                          description: Files from several sources, such as a token of the service account.
                        csi:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                          description: A volume of a CSI driver, such as that of a secret store.
                        emptyDir:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                          description: An empty folder that is deleted with the pod.
                        persistentVolumeClaim:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                          description: An existing PersistentVolumeClaim; all nodes of the pool mount the same claim.
                        ephemeral:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                          description: A volume that is created and deleted with the pod.
                        downwardAPI:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                          description: Files with facts about the pod.
                        image:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                          description: Files of an image, such as a Java agent.
                        nfs:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                          description: A folder of an NFS server.
                      required: *id019
                      type: object
                      x-kubernetes-validations:
                      - *id020
                      - *id021
                    maxItems: 30
                    type: array
                    x-kubernetes-list-map-keys: *id022
                    x-kubernetes-list-type: map
                  volumeMounts:
                    description: Where Kafka's container mounts the volumes in `volumes`.
                    items:
                      description: Mount of a volume in Kafka's container.
                      properties:
                        name:
                          description: Name of a volume in `volumes`.
                          maxLength: 63
                          minLength: 1
                          type: string
                        mountPath:
                          description: Path in the container.
                          maxLength: 1024
                          minLength: 1
                          type: string
                        subPath:
                          type: string
                          description: Path in the volume, if not all of it is mounted.
                        subPathExpr:
                          type: string
                          description: 'Path in the volume, with variables: `$(POD_NAME)`.'
                        readOnly:
                          type: boolean
                          description: Whether the volume is mounted read-only.
                        recursiveReadOnly:
                          type: string
                          description: Whether volumes that are mounted below this path are read-only, too.
                        mountPropagation:
                          type: string
                          description: How mounts are propagated between the host and the container.
                      required: *id023
                      type: object
                      x-kubernetes-validations:
                      - *id024
                      - *id025
                      - *id026
                    maxItems: 20
                    type: array
                    x-kubernetes-list-map-keys: *id027
                    x-kubernetes-list-type: map
                  sidecars:
                    description: Containers beside Kafka. Kafka serves clients, and Sluice restarts nodes, even if these containers
                      aren't running.
                    items:
                      description: A container beside Kafka, or before it.
                      properties:
                        name:
                          description: Name of the container.
                          maxLength: 63
                          minLength: 1
                          type: string
                        image:
                          description: Image.
                          minLength: 1
                          type: string
                        imagePullPolicy:
                          type: string
                          description: When the image is pulled.
                        command:
                          items:
                            type: string
                          type: array
                          description: Command that replaces the image's entrypoint.
                        args:
                          items:
                            type: string
                          type: array
                          description: Arguments of the command.
                        workingDir:
                          type: string
                          description: Folder in which the command runs.
                        env:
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
                            required: *id001
                            type: object
                          maxItems: 100
                          type: array
                          description: Environment variables.
                          x-kubernetes-list-map-keys: *id002
                          x-kubernetes-list-type: map
                        envFrom:
                          items:
                            type: object
                            x-kubernetes-preserve-unknown-fields: true
                          maxItems: 100
                          type: array
                          description: ConfigMaps and Secrets whose keys become environment variables.
                        ports:
                          items:
                            description: A port of a container.
                            properties:
                              containerPort:
                                description: Number of the port.
                                maximum: 65535
                                minimum: 1
                                type: integer
                                format: int32
                              name:
                                maxLength: 15
                                minLength: 1
                                type: string
                                description: Name of the port.
                              protocol:
                                type: string
                                description: '`TCP` unless set, `UDP` or `SCTP`.'
                            required: *id003
                            type: object
                            x-kubernetes-validations:
                            - *id004
                            - *id005
                          maxItems: 10
                          type: array
                          description: Ports.
                        resources:
                          description: Requests and limits.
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
                        volumeMounts:
                          items:
                            description: Mount of a volume in a container.
                            properties:
                              name:
                                description: Name of a volume in `volumes`.
                                maxLength: 63
                                minLength: 1
                                type: string
                              mountPath:
                                description: Path in the container.
                                maxLength: 1024
                                minLength: 1
                                type: string
                              subPath:
                                type: string
                                description: Path in the volume, if not all of it is mounted.
                              subPathExpr:
                                type: string
                                description: 'Path in the volume, with variables: `$(POD_NAME)`.'
                              readOnly:
                                type: boolean
                                description: Whether the volume is mounted read-only.
                              recursiveReadOnly:
                                type: string
                                description: Whether volumes that are mounted below this path are read-only, too.
                              mountPropagation:
                                type: string
                                description: How mounts are propagated between the host and the container.
                            required: *id006
                            type: object
                            x-kubernetes-validations:
                            - *id007
                          maxItems: 20
                          type: array
                          description: Mounted volumes.
                          x-kubernetes-list-map-keys: *id008
                          x-kubernetes-list-type: map
                        lifecycle:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                          description: Hooks that run after the container starts and before it stops.
                        livenessProbe:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                          description: Probe that makes Kubernetes restart the container if it fails.
                        readinessProbe:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                          description: How Kubernetes finds out that the container is ready. Kafka serves clients even if
                            this container isn't ready.
                        startupProbe:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                          description: How Kubernetes finds out that the container has started.
                        restartPolicy:
                          type: string
                          description: '`Always` makes an init container a sidecar that starts before Kafka and ends after
                            it.'
                        securityContext:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                          description: Security context. Without it, the container has no capabilities and can't gain privileges,
                            as the Pod Security Standard `restricted` requires.
                        terminationMessagePolicy:
                          type: string
                          description: '`FallbackToLogsOnError` shows the end of the container''s log in the pod''s status.'
                      required: *id009
                      type: object
                      x-kubernetes-validations:
                      - *id010
                    maxItems: 5
                    type: array
                    x-kubernetes-list-map-keys: *id028
                    x-kubernetes-list-type: map
                  initContainers:
                    description: Containers that run one after the other before Kafka starts.
                    items:
                      description: A container beside Kafka, or before it.
                      properties:
                        name:
                          description: Name of the container.
                          maxLength: 63
                          minLength: 1
                          type: string
                        image:
                          description: Image.
                          minLength: 1
                          type: string
                        imagePullPolicy:
                          type: string
                          description: When the image is pulled.
                        command:
                          items:
                            type: string
                          type: array
                          description: Command that replaces the image's entrypoint.
                        args:
                          items:
                            type: string
                          type: array
                          description: Arguments of the command.
                        workingDir:
                          type: string
                          description: Folder in which the command runs.
                        env:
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
                            required: *id001
                            type: object
                          maxItems: 100
                          type: array
                          description: Environment variables.
                          x-kubernetes-list-map-keys: *id002
                          x-kubernetes-list-type: map
                        envFrom:
                          items:
                            type: object
                            x-kubernetes-preserve-unknown-fields: true
                          maxItems: 100
                          type: array
                          description: ConfigMaps and Secrets whose keys become environment variables.
                        ports:
                          items:
                            description: A port of a container.
                            properties:
                              containerPort:
                                description: Number of the port.
                                maximum: 65535
                                minimum: 1
                                type: integer
                                format: int32
                              name:
                                maxLength: 15
                                minLength: 1
                                type: string
                                description: Name of the port.
                              protocol:
                                type: string
                                description: '`TCP` unless set, `UDP` or `SCTP`.'
                            required: *id003
                            type: object
                            x-kubernetes-validations:
                            - *id004
                            - *id005
                          maxItems: 10
                          type: array
                          description: Ports.
                        resources:
                          description: Requests and limits.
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
                        volumeMounts:
                          items:
                            description: Mount of a volume in a container.
                            properties:
                              name:
                                description: Name of a volume in `volumes`.
                                maxLength: 63
                                minLength: 1
                                type: string
                              mountPath:
                                description: Path in the container.
                                maxLength: 1024
                                minLength: 1
                                type: string
                              subPath:
                                type: string
                                description: Path in the volume, if not all of it is mounted.
                              subPathExpr:
                                type: string
                                description: 'Path in the volume, with variables: `$(POD_NAME)`.'
                              readOnly:
                                type: boolean
                                description: Whether the volume is mounted read-only.
                              recursiveReadOnly:
                                type: string
                                description: Whether volumes that are mounted below this path are read-only, too.
                              mountPropagation:
                                type: string
                                description: How mounts are propagated between the host and the container.
                            required: *id006
                            type: object
                            x-kubernetes-validations:
                            - *id007
                          maxItems: 20
                          type: array
                          description: Mounted volumes.
                          x-kubernetes-list-map-keys: *id008
                          x-kubernetes-list-type: map
                        lifecycle:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                          description: Hooks that run after the container starts and before it stops.
                        livenessProbe:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                          description: Probe that makes Kubernetes restart the container if it fails.
                        readinessProbe:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                          description: How Kubernetes finds out that the container is ready. Kafka serves clients even if
                            this container isn't ready.
                        startupProbe:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                          description: How Kubernetes finds out that the container has started.
                        restartPolicy:
                          type: string
                          description: '`Always` makes an init container a sidecar that starts before Kafka and ends after
                            it.'
                        securityContext:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                          description: Security context. Without it, the container has no capabilities and can't gain privileges,
                            as the Pod Security Standard `restricted` requires.
                        terminationMessagePolicy:
                          type: string
                          description: '`FallbackToLogsOnError` shows the end of the container''s log in the pod''s status.'
                      required: *id009
                      type: object
                      x-kubernetes-validations:
                      - *id010
                    maxItems: 5
                    type: array
                    x-kubernetes-list-map-keys: *id029
                    x-kubernetes-list-type: map
                  automountServiceAccountToken:
                    type: boolean
                    description: 'Whether the pods get a token for the Kubernetes API, which Vault''s agent needs, for example.
                      Default: false.'
                type: object
                x-kubernetes-validations:
                - *id030
                - *id031
                - *id032
                - *id033
              networkPolicy:
                description: NetworkPolicies that limit who can reach the nodes.
                properties:
                  enabled:
                    default: true
                    description: Whether NetworkPolicies are created. They let nodes and the operator reach the internal ports,
                      and let clients reach the listeners.
                    type: boolean
                  clientPeers:
                    description: NetworkPolicyPeers that may reach the listeners; any if empty.
                    items:
                      description: Pods or addresses that may connect.
                      properties:
                        podSelector:
                          description: Pods that may connect. An empty selector matches all pods of the selected namespaces.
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
                                required: *id012
                                type: object
                              type: array
                          type: object
                        namespaceSelector:
                          description: 'Namespaces whose pods may connect. An empty selector matches all namespaces. Default:
                            the cluster''s namespace.'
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
                                required: *id012
                                type: object
                              type: array
                          type: object
                        ipBlock:
                          description: Addresses, instead of `podSelector` and `namespaceSelector`.
                          properties:
                            cidr:
                              description: Range, such as `10.0.0.0/8`.
                              type: string
                            except:
                              description: Ranges in `cidr` that are excluded.
                              items:
                                type: string
                              type: array
                          required:
                          - cidr
                          type: object
                      type: object
                    type: array
                type: object
                default:
                  enabled: true
              probe:
                description: The built-in probe, which keeps writing and reading records through each broker.
                properties:
                  enabled:
                    default: true
                    description: Whether the probe runs.
                    type: boolean
                  intervalSeconds:
                    default: 5
                    description: Seconds between two rounds of the probe's writes and reads.
                    maximum: 3600
                    minimum: 1
                    type: integer
                    format: int32
                type: object
                default:
                  enabled: true
                  intervalSeconds: 5
              upgrade:
                description: How nodes are upgraded to another version, image or configuration. One node is upgraded first,
                  as a canary, and watched. If it performs worse than the other nodes, Sluice rolls the upgrade back. If this
                  isn't set, the defaults apply.
                properties:
                  canary:
                    description: The first nodes, and the steps after them.
                    properties:
                      soakSeconds:
                        default: 60
                        description: 'Seconds for which upgraded nodes are watched after they are ready. This applies to the
                          first node, and also to the first broker if the first node is no broker. 0: no pause and no analysis.'
                        maximum: 604800
                        minimum: 0
                        type: integer
                        format: int32
                      steps:
                        description: Steps in which the other brokers are upgraded. Brokers beyond these steps follow one
                          after the other, without a pause.
                        items:
                          description: Some of the brokers, upgraded before the next ones are.
                          properties:
                            count:
                              maximum: 10000
                              minimum: 1
                              type: integer
                              description: Number of brokers.
                              format: int32
                            percent:
                              maximum: 100
                              minimum: 1
                              type: integer
                              description: Percentage of all brokers, rounded up; at least one broker is upgraded.
                              format: int32
                            soakSeconds:
                              description: 'Seconds for which upgraded nodes are watched after they are ready. 0: no pause
                                and no analysis.'
                              maximum: 604800
                              minimum: 0
                              type: integer
                              format: int32
                          type: object
                          x-kubernetes-validations:
                          - message: 'set either count or percent: how many brokers this step upgrades'
                            rule: has(self.count) != has(self.percent)
                        maxItems: 20
                        type: array
                    type: object
                    default:
                      soakSeconds: 60
                  soakSeconds:
                    default: 60
                    description: 'Seconds for which upgraded nodes are watched after they are ready. This is the last soak,
                      after all nodes are upgraded. 0: no pause and no analysis.'
                    maximum: 604800
                    minimum: 0
                    type: integer
                    format: int32
                  progressDeadlineSeconds:
                    default: 600
                    description: Seconds within which an upgraded node must be ready, with all of its replicas in sync. The
                      same limit applies if the node becomes unavailable later in the upgrade. If a node takes longer, the
                      upgrade is rolled back. The time begins again whenever the node makes progress in recovering its logs
                      or in catching up. It doesn't run while the node waits for something that the upgrade hasn't caused,
                      such as a machine.
                    maximum: 604800
                    minimum: 10
                    type: integer
                    format: int32
                  analysis:
                    description: Criteria by which Sluice decides that an upgrade has failed.
                    properties:
                      failureLimit:
                        default: 2
                        description: Number of failures that a soak tolerates. Failures are counted separately for the probe
                          through each upgraded broker, and for each query. A query fails if its answer is outside its limits.
                        maximum: 10000
                        minimum: 0
                        type: integer
                        format: int32
                      maxRestarts:
                        default: 0
                        description: Restarts of the container of an upgraded node that are tolerated.
                        maximum: 1000
                        minimum: 0
                        type: integer
                        format: int32
                      maxLatencyMillis:
                        default: 1000
                        description: Largest median latency of each of the probe's operations (produce, commit, end to end)
                          through an upgraded broker, in milliseconds. It is measured in the second half of a soak, because
                          brokers that have just started are slower for a while.
                        maximum: 3600000
                        minimum: 1
                        type: integer
                        format: int32
                      maxLatencyPercent:
                        default: 300
                        description: Largest median latency through an upgraded broker, in percent of the median through brokers
                          that aren't upgraded, in the same time. Medians below 50 ms are never too large.
                        maximum: 1000000
                        minimum: 100
                        type: integer
                        format: int32
                      load:
                        description: Limits for the metrics of an upgraded node.
                        properties:
                          enabled:
                            default: true
                            description: Whether nodes are judged by their own metrics, which the operator reads from port
                              9404 of their pods. If the operator can't read them, upgrades pause.
                            type: boolean
                          minIdlePercent:
                            default: 10
                            description: Lowest percentage of time that the request handlers of an upgraded node must be idle,
                              as in Kafka's `RequestHandlerAvgIdlePercent`. A node passes if it does about as well as the
                              nodes without the upgrade.
                            maximum: 100
                            minimum: 0
                            type: integer
                            format: int32
                          maxGcPercent:
                            default: 20
                            description: Highest percentage of time that an upgraded node may spend in garbage collections.
                              A node passes if it does about as well as the nodes without the upgrade.
                            maximum: 100
                            minimum: 0
                            type: integer
                            format: int32
                          maxPercentOfOthers:
                            default: 300
                            description: Limit for the busy time of an upgraded node's request handlers, and for its time
                              in garbage collections. The limit is a percentage of the median of the nodes that have the same
                              roles and aren't upgraded. It applies to request handlers only if they are busy for more than
                              half of the time, and to garbage collections only if they take more than 5 % of the time.
                            maximum: 1000000
                            minimum: 100
                            type: integer
                            format: int32
                        type: object
                        default:
                          enabled: true
                          minIdlePercent: 10
                          maxGcPercent: 20
                          maxPercentOfOthers: 300
                      prometheus:
                        description: Prometheus queries of your own, by which an upgrade is judged as well.
                        properties:
                          address:
                            description: URL of the server, without `/api/v1/query`.
                            maxLength: 500
                            type: string
                            x-kubernetes-validations:
                            - rule: self.matches('^https?://[^/@?# \\t\\n\\f\\r]+(/[^@?# \\t\\n\\f\\r]*)?$')
                              message: address has to be a URL such as http://prometheus.monitoring:9090, without a password
                                or a query string
                          tokenSecretRef:
                            description: 'Bearer token for the server. Default: none.'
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
                            required: *id011
                            type: object
                          caSecretRef:
                            description: 'PEM certificates to trust. Default: those of the system.'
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
                            required: *id011
                            type: object
                          intervalSeconds:
                            default: 10
                            description: Seconds between two runs of each query in a soak. Three good answers are needed,
                              so a soak lasts at least two such intervals.
                            maximum: 3600
                            minimum: 1
                            type: integer
                            format: int32
                          queries:
                            description: The queries.
                            items:
                              description: A query to Prometheus, and the values that are accepted.
                              properties:
                                name:
                                  description: What is measured, in words of your own.
                                  maxLength: 63
                                  minLength: 1
                                  type: string
                                query:
                                  description: 'PromQL whose answer is one number, or several that all have to be within the
                                    limits. `{{ "{{" }} pod }}` and `{{ "{{" }} node }}` stand for the pod and the node id of an upgraded
                                    broker: a query with one of them runs once for each such broker. `{{ "{{" }} others }}` is an
                                    expression for `=~` that matches the pods of brokers that aren''t upgraded; in the last
                                    soak there are no such brokers, so a query that uses it doesn''t run. `{{ "{{" }} namespace }}`
                                    and `{{ "{{" }} cluster }}` stand for the cluster''s namespace and name.'
                                  maxLength: 4096
                                  minLength: 1
                                  type: string
                                  x-kubernetes-validations:
                                  - rule: self.matches('^([^{]|\\{[^{]|\\{\\{ ?(pod|node|others|namespace|cluster) ?\\}\\})+$')
                                    message: query may have {{ "{{" }} pod }}, {{ "{{" }} node }}, {{ "{{" }} others }}, {{ "{{" }} namespace }}, {{ "{{" }} cluster
                                      }} in double braces, and no other template
                                min:
                                  type: number
                                  description: Lowest good value.
                                max:
                                  type: number
                                  description: Highest good value.
                              required:
                              - name
                              - query
                              type: object
                              x-kubernetes-validations:
                              - message: 'set min, max or both: without a limit, every result would pass'
                                rule: has(self.min) || has(self.max)
                              - message: 'min is above max: no result could pass'
                                rule: '!has(self.min) || !has(self.max) || self.min <= self.max'
                            maxItems: 20
                            minItems: 1
                            type: array
                            x-kubernetes-list-map-keys:
                            - name
                            x-kubernetes-list-type: map
                        required:
                        - address
                        - queries
                        type: object
                    type: object
                    default:
                      failureLimit: 2
                      maxRestarts: 0
                      maxLatencyMillis: 1000
                      maxLatencyPercent: 300
                      load:
                        enabled: true
                        maxGcPercent: 20
                        maxPercentOfOthers: 300
                        minIdlePercent: 10
                  finalize:
                    description: 'When feature levels are raised after an upgrade to another version. `Manual`: when you ask
                      for it, with `kubectl sluice upgrade finalize` or a new value of the annotation `sluice.dev/upgrade-finalize`.
                      `AfterSoak`: after the last soak. Once the levels are raised, you can''t go back to the older version.'
                    enum:
                    - Manual
                    - AfterSoak
                    type: string
                    default: Manual
                type: object
              maintenanceWindows:
                description: Times in which Sluice may restart nodes because a new release of Sluice has changed their pods.
                  Changes of the spec don't wait for a window.
                items:
                  description: A recurring time in which Sluice may restart nodes.
                  properties:
                    schedule:
                      description: 'When the window opens, as in cron: minute, hour, day of month, month, day of week; such
                        as `0 2 * * 6`.'
                      maxLength: 100
                      type: string
                      x-kubernetes-validations:
                      - rule: self.matches('^[ \\t\\n\\f\\r]*([^ \\t\\n\\f\\r]+[ \\t\\n\\f\\r]+){4}[^ \\t\\n\\f\\r]+[ \\t\\n\\f\\r]*$')
                        message: 'schedule has to be five fields as in cron: minute, hour, day of month, month, day of week'
                    durationMinutes:
                      description: Minutes for which the window is open.
                      maximum: 10080
                      minimum: 1
                      type: integer
                      format: int32
                    timeZone:
                      description: Time zone of `schedule` by its IANA name, such as `Europe/Berlin`.
                      maxLength: 64
                      minLength: 1
                      type: string
                  required:
                  - schedule
                  - durationMinutes
                  type: object
                maxItems: 20
                type: array
              rebalance:
                description: When Sluice moves replicas between brokers, and how fast. The defaults apply if it isn't set.
                properties:
                  newBrokers:
                    description: '`Fill`: new brokers get their share of the existing replicas, with as few moves as possible;
                      nothing is moved between the other brokers. `Leave`: new brokers get only replicas that are created
                      later.'
                    enum:
                    - Fill
                    - Leave
                    type: string
                    default: Fill
                  bytesPerSecond:
                    default: 52428800
                    description: Highest number of bytes that each broker sends, and receives, in a second for replicas that
                      are moved or added. It can be changed during a move. It has to exceed what producers write to the partitions
                      that are moving, or the move never ends.
                    maximum: 1099511627776
                    minimum: 1024
                    type: integer
                    format: int64
                  diskLimitPercent:
                    maximum: 99
                    minimum: 50
                    type: integer
                    description: Highest percentage of a broker's disk that may be used after replicas were moved or added
                      there; 85 unless set. Moves that would exceed it wait, and the condition says how much room is missing.
                    format: int32
                type: object
              failover:
                description: What Sluice does, and may do, when brokers don't come back. If this isn't set, the defaults apply.
                properties:
                  replaceAfter:
                    default: 1h
                    description: 'Time for which a broker may be unavailable (`30m`, `1h30m`, `2d`) before Sluice creates
                      its replicas on other brokers, spread over as many racks as are left. The broker gets them back when
                      it returns. Sluice waits longer for a broker that is recovering its logs and makes progress. `Never`:
                      Sluice waits for the broker, and moves no replicas.'
                    maxLength: 28
                    type: string
                    x-kubernetes-validations:
                    - rule: self.matches('^([1-9][0-9]{0,5}[smhd]([0-9]{1,6}[smh]){0,3}|[1-9][0-9]{0,2}[yw]([0-9]{1,3}[wdh]){0,3}|Never)$')
                      message: replaceAfter has to be whole numbers with s, m (minutes), h, d, w or y, such as 30m or 1d12h,
                        or Never
                  lostVolume:
                    description: 'What happens when the volume of a node is on a machine that doesn''t come back (its Node
                      object is deleted, or has the taint `node.kubernetes.io/out-of-service`). `Retain`: the node waits for
                      the machine. `Replace`: the node gets an empty volume on another machine as soon as enough other nodes
                      have all of its data; records that only the lost volume had are lost.'
                    enum:
                    - Retain
                    - Replace
                    type: string
                    default: Retain
                  uncleanElection:
                    description: Consents to unclean leader elections. Each entry allows one partition to get, once, a leader
                      that lacks acknowledged records. Without an entry, Sluice never starts such an election.
                    items:
                      description: 'Consent to one election of a leader that lacks records which were acknowledged.  Begin
                        with topic, partition and reason: the condition then says what to set in the other fields.'
                      properties:
                        topic:
                          description: The topic.
                          maxLength: 249
                          minLength: 1
                          type: string
                        partition:
                          description: The partition, which has no leader.
                          minimum: 0
                          type: integer
                          format: int64
                        reason:
                          description: Why the loss of its records is accepted; the audit log keeps this text.
                          maxLength: 500
                          minLength: 1
                          type: string
                        topicId:
                          maxLength: 30
                          minLength: 1
                          type: string
                          description: Kafka's id of the topic. The consent doesn't apply to a later topic of the same name.
                        leaderEpoch:
                          minimum: 0
                          type: integer
                          description: Leader epoch in which the partition lost its leader. The consent applies to that epoch
                            only.
                          format: int64
                        abandon:
                          description: Brokers that have all records of the partition and might still come back, but that
                            Sluice shouldn't wait for. Records that only these brokers have are lost.
                          items:
                            minimum: 0
                            type: integer
                            format: int64
                          maxItems: 100
                          type: array
                      required:
                      - topic
                      - partition
                      - reason
                      type: object
                    maxItems: 100
                    type: array
                    x-kubernetes-list-map-keys:
                    - topic
                    - partition
                    x-kubernetes-list-type: map
                type: object
              deletionPolicy:
                description: 'What happens to volumes, keys and identity when this object is deleted, and to the volume of
                  a broker that is removed. A later cluster of the same name adopts what was retained: it has the same data,
                  cluster id and credentials.'
                enum:
                - Retain
                - Delete
                type: string
                default: Retain
              replayPolicy:
                description: Approvals that replays on this cluster need.
                properties:
                  approvals:
                    default: 0
                    description: How many people, other than the one who made the ReplayJob, have to approve its plan.
                    maximum: 2
                    minimum: 0
                    type: integer
                    format: int32
                type: object
              restoreFrom:
                description: Fill this new cluster from an Archive before anything else uses it. It happens once for each
                  Kafka, so the field can stay.
                properties:
                  archive:
                    description: The Archive that names the bucket and the root key.
                    properties:
                      name:
                        description: Name of an Archive in the cluster's namespace.
                        maxLength: 253
                        minLength: 1
                        type: string
                    required:
                    - name
                    type: object
                  time:
                    format: date-time
                    type: string
                    description: 'Restore the last restore point at or before this time. Default: the newest point.'
                  allowOlderThan:
                    format: date-time
                    type: string
                    description: 'Consent to restore an older point than the newest: the time of the newest restore point,
                      as the cluster''s condition names it. It counts for no later point, so a `time` that is left in Git
                      does no harm.'
                  allowMissing:
                    items:
                      maxLength: 200
                      minLength: 1
                      pattern: ^(packs/[^/]+/|[^ ]*[^/ ])$
                      type: string
                    maxItems: 2000
                    type: array
                    description: 'Consent to restore without records that the archive lacks: the entries of `status.restore.missing`.
                      An entry names the holes of a restore point (`offsets/…`), a damaged object, or the folder of one day''s
                      packs (`packs/2027-01-31/`). It counts for nothing else, and objects that are sound are always restored,
                      so it can stay in Git.'
                  parallelism:
                    description: Number of workers. It is frozen with the plan.
                    maximum: 32
                    minimum: 1
                    type: integer
                    format: int32
                required:
                - archive
                type: object
                x-kubernetes-validations:
                - message: 'allowOlderThan is the consent to an older restore point: set time too, or leave it out'
                  rule: '!has(self.allowOlderThan) || has(self.time)'
              retention:
                description: Retention classes, which define how long topics keep records.
                properties:
                  classes:
                    description: Classes that Topics can choose. A class can't be removed while a Topic uses it.
                    items:
                      description: Time for which topics keep records. Kafka counts from the timestamps that producers set.
                      properties:
                        name:
                          description: Name of the class, for `spec.retention.class` of Topics.
                          maxLength: 63
                          type: string
                          x-kubernetes-validations:
                          - rule: self.matches('^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$')
                            message: name of a class may have lower-case letters, digits and - only, and can't start or end
                              with a hyphen
                        keep:
                          description: 'Age at which Kafka may delete a record: `7y`, `2w`, `7d`, `1d12h`; `1000y` for ever.
                            Sets `retention.ms`, and `cleanup.policy` to `delete` unless the Topic sets it. With `compact`
                            alone, it sets `min.compaction.lag.ms`, and the latest record of each key stays.'
                          maxLength: 32
                          type: string
                          x-kubernetes-validations:
                          - rule: self.matches('^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$')
                            message: 'a duration has to be numbers with units, such as 7d, 1d12h, 2w or 7y. The units are
                              y (365 days), w and d after whole numbers, then h, m (minutes), s and ms. Write months in days:
                              183d for six months. To keep records for ever, set 1000y'
                        atLeast:
                          maxLength: 32
                          type: string
                          description: Minimum time for which every record is kept after it was written. Turns off limits
                            by size. Records that Kafka would delete earlier, because of an old timestamp, are refused (`lateRecords`).
                          x-kubernetes-validations:
                          - rule: self.matches('^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$')
                            message: 'a duration has to be numbers with units, such as 7d, 1d12h, 2w or 7y. The units are
                              y (365 days), w and d after whole numbers, then h, m (minutes), s and ms. Write months in days:
                              183d for six months'
                        atMost:
                          maxLength: 32
                          type: string
                          description: Time after which a record is gone for certain, from brokers' disks as well. Kafka deletes
                            whole segments, so it keeps records for longer than `keep`; Sluice sets `segment.ms` so that records
                            are gone by this time. Compacted topics can't have it.
                          x-kubernetes-validations:
                          - rule: self.matches('^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$')
                            message: 'a duration has to be numbers with units, such as 7d, 1d12h, 2w or 7y. The units are
                              y (365 days), w and d after whole numbers, then h, m (minutes), s and ms. Write months in days:
                              183d for six months'
                        lateRecords:
                          description: 'What Kafka does with records whose timestamps are older than `keep` minus `atLeast`.
                            `Refuse`, the default with `atLeast`: the producer gets an error for the whole batch. `Accept`:
                            Kafka takes them, and the Topic''s condition `FloorKept` reports those that may be gone before
                            `atLeast` is over.'
                          enum:
                          - Refuse
                          - Accept
                          type: string
                        deletionWindow:
                          maxLength: 32
                          type: string
                          description: 'Time for which a topic is kept, and can be restored, after its Topic with `deletionPolicy:
                            Delete` was deleted. Its producers are refused meanwhile.'
                          x-kubernetes-validations:
                          - rule: self.matches('^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$')
                            message: 'a duration has to be numbers with units, such as 7d, 1d12h, 2w or 7y. The units are
                              y (365 days), w and d after whole numbers, then h, m (minutes), s and ms. Write months in days:
                              183d for six months'
                        allowShorterKeep:
                          maxLength: 32
                          type: string
                          description: Consent to lowering `keep` to exactly this value. Kafka then deletes older records
                            in the topics that already have this class. Set it together with the change of `keep`, or afterwards.
                            It applies to that one change only. A topic that gets this class later needs its own consent (`allowShorterRetention`).
                          x-kubernetes-validations:
                          - rule: self.matches('^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$')
                            message: 'a duration has to be numbers with units, such as 7d, 1d12h, 2w or 7y. The units are
                              y (365 days), w and d after whole numbers, then h, m (minutes), s and ms. Write months in days:
                              183d for six months'
                      required:
                      - name
                      - keep
                      type: object
                      x-kubernetes-validations:
                      - message: 'keep has to be above zero: Kafka would delete every record'
                        rule: '![self.keep, has(self.atLeast) ? self.atLeast : ''1s'', has(self.atMost) ? self.atMost : ''1s''].all(d,
                          d.matches(''^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$''))
                          || ((self.keep.contains(''y'') ? int(self.keep.substring(0, self.keep.indexOf(''y''))) * 31536000000
                          : 0) + (self.keep.contains(''w'') ? int(self.keep.substring(self.keep.indexOf(''y'') + 1, self.keep.indexOf(''w'')))
                          * 604800000 : 0) + (self.keep.contains(''d'') ? int(self.keep.substring((self.keep.contains(''w'')
                          ? self.keep.indexOf(''w'') : self.keep.indexOf(''y'')) + 1, self.keep.indexOf(''d''))) * 86400000
                          : 0) + duration(self.keep.substring((self.keep.contains(''d'') ? self.keep.indexOf(''d'') : (self.keep.contains(''w'')
                          ? self.keep.indexOf(''w'') : self.keep.indexOf(''y''))) + 1) + ''0s'').getMilliseconds()) > 0'
                      - message: atLeast has to be below keep, because keep minus atLeast is how old a record may be when
                          it is written. Raise keep, or lower atLeast
                        rule: '![self.keep, has(self.atLeast) ? self.atLeast : ''1s'', has(self.atMost) ? self.atMost : ''1s''].all(d,
                          d.matches(''^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$''))
                          || !has(self.atLeast) || ((self.atLeast.contains(''y'') ? int(self.atLeast.substring(0, self.atLeast.indexOf(''y'')))
                          * 31536000000 : 0) + (self.atLeast.contains(''w'') ? int(self.atLeast.substring(self.atLeast.indexOf(''y'')
                          + 1, self.atLeast.indexOf(''w''))) * 604800000 : 0) + (self.atLeast.contains(''d'') ? int(self.atLeast.substring((self.atLeast.contains(''w'')
                          ? self.atLeast.indexOf(''w'') : self.atLeast.indexOf(''y'')) + 1, self.atLeast.indexOf(''d'')))
                          * 86400000 : 0) + duration(self.atLeast.substring((self.atLeast.contains(''d'') ? self.atLeast.indexOf(''d'')
                          : (self.atLeast.contains(''w'') ? self.atLeast.indexOf(''w'') : self.atLeast.indexOf(''y''))) +
                          1) + ''0s'').getMilliseconds()) < ((self.keep.contains(''y'') ? int(self.keep.substring(0, self.keep.indexOf(''y'')))
                          * 31536000000 : 0) + (self.keep.contains(''w'') ? int(self.keep.substring(self.keep.indexOf(''y'')
                          + 1, self.keep.indexOf(''w''))) * 604800000 : 0) + (self.keep.contains(''d'') ? int(self.keep.substring((self.keep.contains(''w'')
                          ? self.keep.indexOf(''w'') : self.keep.indexOf(''y'')) + 1, self.keep.indexOf(''d''))) * 86400000
                          : 0) + duration(self.keep.substring((self.keep.contains(''d'') ? self.keep.indexOf(''d'') : (self.keep.contains(''w'')
                          ? self.keep.indexOf(''w'') : self.keep.indexOf(''y''))) + 1) + ''0s'').getMilliseconds()) || (((self.atLeast.contains(''y'')
                          ? int(self.atLeast.substring(0, self.atLeast.indexOf(''y''))) * 31536000000 : 0) + (self.atLeast.contains(''w'')
                          ? int(self.atLeast.substring(self.atLeast.indexOf(''y'') + 1, self.atLeast.indexOf(''w''))) * 604800000
                          : 0) + (self.atLeast.contains(''d'') ? int(self.atLeast.substring((self.atLeast.contains(''w'')
                          ? self.atLeast.indexOf(''w'') : self.atLeast.indexOf(''y'')) + 1, self.atLeast.indexOf(''d'')))
                          * 86400000 : 0) + duration(self.atLeast.substring((self.atLeast.contains(''d'') ? self.atLeast.indexOf(''d'')
                          : (self.atLeast.contains(''w'') ? self.atLeast.indexOf(''w'') : self.atLeast.indexOf(''y''))) +
                          1) + ''0s'').getMilliseconds()) == ((self.keep.contains(''y'') ? int(self.keep.substring(0, self.keep.indexOf(''y'')))
                          * 31536000000 : 0) + (self.keep.contains(''w'') ? int(self.keep.substring(self.keep.indexOf(''y'')
                          + 1, self.keep.indexOf(''w''))) * 604800000 : 0) + (self.keep.contains(''d'') ? int(self.keep.substring((self.keep.contains(''w'')
                          ? self.keep.indexOf(''w'') : self.keep.indexOf(''y'')) + 1, self.keep.indexOf(''d''))) * 86400000
                          : 0) + duration(self.keep.substring((self.keep.contains(''d'') ? self.keep.indexOf(''d'') : (self.keep.contains(''w'')
                          ? self.keep.indexOf(''w'') : self.keep.indexOf(''y''))) + 1) + ''0s'').getMilliseconds()) && has(self.lateRecords)
                          && self.lateRecords == ''Accept'')'
                      - message: atMost has to be above keep, because Kafka deletes records some time after they are due.
                          Raise atMost, or lower keep
                        rule: '![self.keep, has(self.atLeast) ? self.atLeast : ''1s'', has(self.atMost) ? self.atMost : ''1s''].all(d,
                          d.matches(''^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$''))
                          || !has(self.atMost) || ((self.atMost.contains(''y'') ? int(self.atMost.substring(0, self.atMost.indexOf(''y'')))
                          * 31536000000 : 0) + (self.atMost.contains(''w'') ? int(self.atMost.substring(self.atMost.indexOf(''y'')
                          + 1, self.atMost.indexOf(''w''))) * 604800000 : 0) + (self.atMost.contains(''d'') ? int(self.atMost.substring((self.atMost.contains(''w'')
                          ? self.atMost.indexOf(''w'') : self.atMost.indexOf(''y'')) + 1, self.atMost.indexOf(''d''))) * 86400000
                          : 0) + duration(self.atMost.substring((self.atMost.contains(''d'') ? self.atMost.indexOf(''d'')
                          : (self.atMost.contains(''w'') ? self.atMost.indexOf(''w'') : self.atMost.indexOf(''y''))) + 1)
                          + ''0s'').getMilliseconds()) > ((self.keep.contains(''y'') ? int(self.keep.substring(0, self.keep.indexOf(''y'')))
                          * 31536000000 : 0) + (self.keep.contains(''w'') ? int(self.keep.substring(self.keep.indexOf(''y'')
                          + 1, self.keep.indexOf(''w''))) * 604800000 : 0) + (self.keep.contains(''d'') ? int(self.keep.substring((self.keep.contains(''w'')
                          ? self.keep.indexOf(''w'') : self.keep.indexOf(''y'')) + 1, self.keep.indexOf(''d''))) * 86400000
                          : 0) + duration(self.keep.substring((self.keep.contains(''d'') ? self.keep.indexOf(''d'') : (self.keep.contains(''w'')
                          ? self.keep.indexOf(''w'') : self.keep.indexOf(''y''))) + 1) + ''0s'').getMilliseconds())'
                      - message: 'lateRecords has no effect without atLeast: set both'
                        rule: '!has(self.lateRecords) || has(self.atLeast)'
                    maxItems: 30
                    minItems: 1
                    type: array
                    x-kubernetes-list-map-keys:
                    - name
                    x-kubernetes-list-type: map
                required:
                - classes
                type: object
              schemaRegistry:
                description: The schema registry of this Kafka, for Topics with `spec.schema.registry`.
                properties:
                  url:
                    description: Address of the registry. For Apicurio it ends with the path of Confluent's API, such as `/apis/ccompat/v7`.
                    maxLength: 500
                    type: string
                    x-kubernetes-validations:
                    - rule: self.matches('^https?://[a-zA-Z0-9._:\\[\\]-]+(/[a-zA-Z0-9._~/%-]*)?$')
                      message: url has to be one URL that begins with https:// or http://, without credentials or a query;
                        credentials go into the Secret of secretName
                  secretName:
                    maxLength: 253
                    minLength: 1
                    type: string
                    description: Secret with `username` and `password`, with a bearer `token`, or with `tls.crt` and `tls.key`.
                      Its `ca.crt`, if present, is trusted instead of the system's CAs.
                required:
                - url
                type: object
                x-kubernetes-validations:
                - message: 'the credentials in secretName would be sent unencrypted: use a url that begins with https://'
                  rule: '!has(self.secretName) || self.url.startsWith(''https://'')'
              keys:
                description: Rotation of the cluster's certificates and CAs without restarts, and rotation and revocation
                  of Users' credentials. `{}` allows all of it on request. Adding it to a running cluster restarts each node
                  twice. For an external cluster, only `keys.users` can be set.
                properties:
                  certificateLifetime:
                    maxLength: 32
                    type: string
                    description: 'Validity of the brokers'' certificates, such as `24h`. Sluice renews them after two thirds
                      of this time, without a restart. Default: `365d`.'
                    x-kubernetes-validations:
                    - rule: self.matches('^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$')
                      message: 'a duration has to be numbers with units, such as 7d, 1d12h, 2w or 7y. The units are y (365
                        days), w and d after whole numbers, then h, m (minutes), s and ms. Write months in days: 183d for
                        six months'
                  caLifetime:
                    maxLength: 32
                    type: string
                    description: 'Validity of the listeners'' CA, which clients trust. Sluice replaces it after two thirds
                      of this time, without a restart. Default: ten years, and replaced only on request.'
                    x-kubernetes-validations:
                    - rule: self.matches('^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$')
                      message: 'a duration has to be numbers with units, such as 7d, 1d12h, 2w or 7y. The units are y (365
                        days), w and d after whole numbers, then h, m (minutes), s and ms. Write months in days: 183d for
                        six months'
                  caOverlap:
                    maxLength: 32
                    type: string
                    description: 'Time that clients get to load the new `ca.crt`, before the listeners'' new CA begins to
                      sign certificates. Default: `7d`, or a quarter of `caLifetime` if that is less.'
                    x-kubernetes-validations:
                    - rule: self.matches('^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$')
                      message: 'a duration has to be numbers with units, such as 7d, 1d12h, 2w or 7y. The units are y (365
                        days), w and d after whole numbers, then h, m (minutes), s and ms. Write months in days: 183d for
                        six months'
                  clientsCaLifetime:
                    maxLength: 32
                    type: string
                    description: 'Validity of the CA that signs Users'' certificates. Sluice replaces it after two thirds
                      of this time, without a restart. Default: ten years, and replaced only on request.'
                    x-kubernetes-validations:
                    - rule: self.matches('^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$')
                      message: 'a duration has to be numbers with units, such as 7d, 1d12h, 2w or 7y. The units are y (365
                        days), w and d after whole numbers, then h, m (minutes), s and ms. Write months in days: 183d for
                        six months'
                  quorumCaLifetime:
                    maxLength: 32
                    type: string
                    description: 'Validity of the CA and the certificates for connections to the controllers. Sluice replaces
                      them after two thirds of this time, which restarts each node once. Default: ten years.'
                    x-kubernetes-validations:
                    - rule: self.matches('^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$')
                      message: 'a duration has to be numbers with units, such as 7d, 1d12h, 2w or 7y. The units are y (365
                        days), w and d after whole numbers, then h, m (minutes), s and ms. Write months in days: 183d for
                        six months'
                  inMaintenanceWindows:
                    type: boolean
                    description: 'Whether renewals of the cluster''s certificates and CAs wait for one of the `maintenanceWindows`.
                      They wait for half of the remaining validity at most. Default: false.'
                  ca:
                    description: Your own CA for listeners and replication. Anybody with a certificate from this CA can be
                      a super user, so use the CA for this cluster only.
                    properties:
                      secretName:
                        maxLength: 253
                        type: string
                        description: Secret in the cluster's namespace with `tls.crt`, `tls.key` and optionally `ca.crt`,
                          as PEM. Sluice reads it every minute, and never changes it.
                        x-kubernetes-validations:
                        - rule: self.matches('^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$')
                          message: secretName has to be the name of a Secret in the cluster's namespace
                      issuerRef:
                        description: Issuer of cert-manager. Sluice creates the Certificate, and cert-manager renews it.
                        properties:
                          name:
                            description: Name of the issuer.
                            maxLength: 253
                            minLength: 1
                            type: string
                          kind:
                            maxLength: 63
                            minLength: 1
                            type: string
                            description: '`Issuer` (in the cluster''s namespace), `ClusterIssuer`, or the kind of an external
                              issuer. Default: `Issuer`.'
                          group:
                            maxLength: 253
                            minLength: 1
                            type: string
                            description: API group of an external issuer.
                        required: *id034
                        type: object
                      duration:
                        maxLength: 32
                        type: string
                        description: 'With `issuerRef`: the lifetime to ask for. Default: `90d` for a listener, `365d` for
                          a CA.'
                        x-kubernetes-validations:
                        - rule: self.matches('^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$')
                          message: 'a duration has to be numbers with units, such as 7d, 1d12h, 2w or 7y. The units are y
                            (365 days), w and d after whole numbers, then h, m (minutes), s and ms. Write months in days:
                            183d for six months'
                      caSecretRef:
                        description: Further CA certificates, if the chain in `tls.crt` and `ca.crt` doesn't end at a root
                          CA. Public root CAs needn't be added.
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
                        required: *id011
                        type: object
                    type: object
                    x-kubernetes-validations:
                    - &id035
                      message: set either secretName (you provide the certificate) or issuerRef (cert-manager issues it)
                      rule: has(self.secretName) != has(self.issuerRef)
                    - &id036
                      message: 'duration needs issuerRef, because Sluice doesn''t renew the certificate in your Secret: leave
                        duration out'
                      rule: '!has(self.duration) || has(self.issuerRef)'
                    - &id037
                      message: 'duration has to be at least 1h: cert-manager issues no shorter certificates'
                      rule: '!has(self.duration) || !self.duration.matches(''^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$'')
                        || (self.duration.contains(''y'') ? int(self.duration.substring(0, self.duration.indexOf(''y'')))
                        * 31536000000 : 0) + (self.duration.contains(''w'') ? int(self.duration.substring(self.duration.indexOf(''y'')
                        + 1, self.duration.indexOf(''w''))) * 604800000 : 0) + (self.duration.contains(''d'') ? int(self.duration.substring((self.duration.contains(''w'')
                        ? self.duration.indexOf(''w'') : self.duration.indexOf(''y'')) + 1, self.duration.indexOf(''d'')))
                        * 86400000 : 0) + duration(self.duration.substring((self.duration.contains(''d'') ? self.duration.indexOf(''d'')
                        : (self.duration.contains(''w'') ? self.duration.indexOf(''w'') : self.duration.indexOf(''y''))) +
                        1) + ''0s'').getMilliseconds() >= 3600000'
                  clientsCa:
                    description: Your own CA for Users' certificates. Anybody with a certificate from this CA can be a super
                      user, so use the CA for this cluster only.
                    properties:
                      secretName:
                        maxLength: 253
                        type: string
                        description: Secret in the cluster's namespace with `tls.crt`, `tls.key` and optionally `ca.crt`,
                          as PEM. Sluice reads it every minute, and never changes it.
                        x-kubernetes-validations:
                        - rule: self.matches('^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$')
                          message: secretName has to be the name of a Secret in the cluster's namespace
                      issuerRef:
                        description: Issuer of cert-manager. Sluice creates the Certificate, and cert-manager renews it.
                        properties:
                          name:
                            description: Name of the issuer.
                            maxLength: 253
                            minLength: 1
                            type: string
                          kind:
                            maxLength: 63
                            minLength: 1
                            type: string
                            description: '`Issuer` (in the cluster''s namespace), `ClusterIssuer`, or the kind of an external
                              issuer. Default: `Issuer`.'
                          group:
                            maxLength: 253
                            minLength: 1
                            type: string
                            description: API group of an external issuer.
                        required: *id034
                        type: object
                      duration:
                        maxLength: 32
                        type: string
                        description: 'With `issuerRef`: the lifetime to ask for. Default: `90d` for a listener, `365d` for
                          a CA.'
                        x-kubernetes-validations:
                        - rule: self.matches('^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$')
                          message: 'a duration has to be numbers with units, such as 7d, 1d12h, 2w or 7y. The units are y
                            (365 days), w and d after whole numbers, then h, m (minutes), s and ms. Write months in days:
                            183d for six months'
                      caSecretRef:
                        description: Further CA certificates, if the chain in `tls.crt` and `ca.crt` doesn't end at a root
                          CA. Public root CAs needn't be added.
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
                        required: *id011
                        type: object
                    type: object
                    x-kubernetes-validations:
                    - *id035
                    - *id036
                    - *id037
                  users:
                    description: Defaults for `spec.keys` of the cluster's Users.
                    properties:
                      passwordLifetime:
                        maxLength: 32
                        type: string
                        description: 'Age at which a password is replaced, such as `30d`. Default: only on request.'
                        x-kubernetes-validations:
                        - rule: self.matches('^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$')
                          message: 'a duration has to be numbers with units, such as 7d, 1d12h, 2w or 7y. The units are y
                            (365 days), w and d after whole numbers, then h, m (minutes), s and ms. Write months in days:
                            183d for six months'
                      certificateLifetime:
                        maxLength: 32
                        type: string
                        description: 'Age at which a client certificate is replaced, such as `30d`. Default: two thirds of
                          a year.'
                        x-kubernetes-validations:
                        - rule: self.matches('^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$')
                          message: 'a duration has to be numbers with units, such as 7d, 1d12h, 2w or 7y. The units are y
                            (365 days), w and d after whole numbers, then h, m (minutes), s and ms. Write months in days:
                            183d for six months'
                      unusedFor:
                        maxLength: 32
                        type: string
                        description: 'Time without a connection at any broker after which a former login (credentials that
                          were replaced) stops being valid. On an external cluster, such a login stays valid until the next
                          rotation. Default: `1d`.'
                        x-kubernetes-validations:
                        - rule: self.matches('^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$')
                          message: 'a duration has to be numbers with units, such as 7d, 1d12h, 2w or 7y. The units are y
                            (365 days), w and d after whole numbers, then h, m (minutes), s and ms. Write months in days:
                            183d for six months'
                      maxOverlap:
                        maxLength: 32
                        type: string
                        description: 'Time after its replacement at which a former login stops being valid, even if clients
                          still use it. Default: no limit.'
                        x-kubernetes-validations:
                        - rule: self.matches('^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$')
                          message: 'a duration has to be numbers with units, such as 7d, 1d12h, 2w or 7y. The units are y
                            (365 days), w and d after whole numbers, then h, m (minutes), s and ms. Write months in days:
                            183d for six months'
                      inMaintenanceWindows:
                        type: boolean
                        description: 'Whether credentials that have reached their lifetime wait for one of the cluster''s
                          `maintenanceWindows`. Default: false.'
                    type: object
                    x-kubernetes-validations:
                    - message: 'passwordLifetime has to be between 10m and 3650d: clients need time to read a new password'
                      rule: '!has(self.passwordLifetime) || !self.passwordLifetime.matches(''^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$'')
                        || (((self.passwordLifetime.contains(''y'') ? int(self.passwordLifetime.substring(0, self.passwordLifetime.indexOf(''y'')))
                        * 31536000000 : 0) + (self.passwordLifetime.contains(''w'') ? int(self.passwordLifetime.substring(self.passwordLifetime.indexOf(''y'')
                        + 1, self.passwordLifetime.indexOf(''w''))) * 604800000 : 0) + (self.passwordLifetime.contains(''d'')
                        ? int(self.passwordLifetime.substring((self.passwordLifetime.contains(''w'') ? self.passwordLifetime.indexOf(''w'')
                        : self.passwordLifetime.indexOf(''y'')) + 1, self.passwordLifetime.indexOf(''d''))) * 86400000 : 0)
                        + duration(self.passwordLifetime.substring((self.passwordLifetime.contains(''d'') ? self.passwordLifetime.indexOf(''d'')
                        : (self.passwordLifetime.contains(''w'') ? self.passwordLifetime.indexOf(''w'') : self.passwordLifetime.indexOf(''y'')))
                        + 1) + ''0s'').getMilliseconds()) >= 600000 && ((self.passwordLifetime.contains(''y'') ? int(self.passwordLifetime.substring(0,
                        self.passwordLifetime.indexOf(''y''))) * 31536000000 : 0) + (self.passwordLifetime.contains(''w'')
                        ? int(self.passwordLifetime.substring(self.passwordLifetime.indexOf(''y'') + 1, self.passwordLifetime.indexOf(''w'')))
                        * 604800000 : 0) + (self.passwordLifetime.contains(''d'') ? int(self.passwordLifetime.substring((self.passwordLifetime.contains(''w'')
                        ? self.passwordLifetime.indexOf(''w'') : self.passwordLifetime.indexOf(''y'')) + 1, self.passwordLifetime.indexOf(''d'')))
                        * 86400000 : 0) + duration(self.passwordLifetime.substring((self.passwordLifetime.contains(''d'')
                        ? self.passwordLifetime.indexOf(''d'') : (self.passwordLifetime.contains(''w'') ? self.passwordLifetime.indexOf(''w'')
                        : self.passwordLifetime.indexOf(''y''))) + 1) + ''0s'').getMilliseconds()) <= 315360000000)'
                    - message: 'certificateLifetime has to be between 10m and 240d: certificates are renewed after two thirds
                        of a year at the latest'
                      rule: '!has(self.certificateLifetime) || !self.certificateLifetime.matches(''^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$'')
                        || (((self.certificateLifetime.contains(''y'') ? int(self.certificateLifetime.substring(0, self.certificateLifetime.indexOf(''y'')))
                        * 31536000000 : 0) + (self.certificateLifetime.contains(''w'') ? int(self.certificateLifetime.substring(self.certificateLifetime.indexOf(''y'')
                        + 1, self.certificateLifetime.indexOf(''w''))) * 604800000 : 0) + (self.certificateLifetime.contains(''d'')
                        ? int(self.certificateLifetime.substring((self.certificateLifetime.contains(''w'') ? self.certificateLifetime.indexOf(''w'')
                        : self.certificateLifetime.indexOf(''y'')) + 1, self.certificateLifetime.indexOf(''d''))) * 86400000
                        : 0) + duration(self.certificateLifetime.substring((self.certificateLifetime.contains(''d'') ? self.certificateLifetime.indexOf(''d'')
                        : (self.certificateLifetime.contains(''w'') ? self.certificateLifetime.indexOf(''w'') : self.certificateLifetime.indexOf(''y'')))
                        + 1) + ''0s'').getMilliseconds()) >= 600000 && ((self.certificateLifetime.contains(''y'') ? int(self.certificateLifetime.substring(0,
                        self.certificateLifetime.indexOf(''y''))) * 31536000000 : 0) + (self.certificateLifetime.contains(''w'')
                        ? int(self.certificateLifetime.substring(self.certificateLifetime.indexOf(''y'') + 1, self.certificateLifetime.indexOf(''w'')))
                        * 604800000 : 0) + (self.certificateLifetime.contains(''d'') ? int(self.certificateLifetime.substring((self.certificateLifetime.contains(''w'')
                        ? self.certificateLifetime.indexOf(''w'') : self.certificateLifetime.indexOf(''y'')) + 1, self.certificateLifetime.indexOf(''d'')))
                        * 86400000 : 0) + duration(self.certificateLifetime.substring((self.certificateLifetime.contains(''d'')
                        ? self.certificateLifetime.indexOf(''d'') : (self.certificateLifetime.contains(''w'') ? self.certificateLifetime.indexOf(''w'')
                        : self.certificateLifetime.indexOf(''y''))) + 1) + ''0s'').getMilliseconds()) <= 20736000000)'
                    - message: 'unusedFor has to be between 10m and 3650d: a client that restarts is without a connection
                        for a while'
                      rule: '!has(self.unusedFor) || !self.unusedFor.matches(''^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$'')
                        || (((self.unusedFor.contains(''y'') ? int(self.unusedFor.substring(0, self.unusedFor.indexOf(''y'')))
                        * 31536000000 : 0) + (self.unusedFor.contains(''w'') ? int(self.unusedFor.substring(self.unusedFor.indexOf(''y'')
                        + 1, self.unusedFor.indexOf(''w''))) * 604800000 : 0) + (self.unusedFor.contains(''d'') ? int(self.unusedFor.substring((self.unusedFor.contains(''w'')
                        ? self.unusedFor.indexOf(''w'') : self.unusedFor.indexOf(''y'')) + 1, self.unusedFor.indexOf(''d'')))
                        * 86400000 : 0) + duration(self.unusedFor.substring((self.unusedFor.contains(''d'') ? self.unusedFor.indexOf(''d'')
                        : (self.unusedFor.contains(''w'') ? self.unusedFor.indexOf(''w'') : self.unusedFor.indexOf(''y'')))
                        + 1) + ''0s'').getMilliseconds()) >= 600000 && ((self.unusedFor.contains(''y'') ? int(self.unusedFor.substring(0,
                        self.unusedFor.indexOf(''y''))) * 31536000000 : 0) + (self.unusedFor.contains(''w'') ? int(self.unusedFor.substring(self.unusedFor.indexOf(''y'')
                        + 1, self.unusedFor.indexOf(''w''))) * 604800000 : 0) + (self.unusedFor.contains(''d'') ? int(self.unusedFor.substring((self.unusedFor.contains(''w'')
                        ? self.unusedFor.indexOf(''w'') : self.unusedFor.indexOf(''y'')) + 1, self.unusedFor.indexOf(''d'')))
                        * 86400000 : 0) + duration(self.unusedFor.substring((self.unusedFor.contains(''d'') ? self.unusedFor.indexOf(''d'')
                        : (self.unusedFor.contains(''w'') ? self.unusedFor.indexOf(''w'') : self.unusedFor.indexOf(''y'')))
                        + 1) + ''0s'').getMilliseconds()) <= 315360000000)'
                    - message: 'maxOverlap has to be between 1m and 3650d: to end logins at once, run kubectl sluice revoke
                        user'
                      rule: '!has(self.maxOverlap) || !self.maxOverlap.matches(''^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$'')
                        || (((self.maxOverlap.contains(''y'') ? int(self.maxOverlap.substring(0, self.maxOverlap.indexOf(''y'')))
                        * 31536000000 : 0) + (self.maxOverlap.contains(''w'') ? int(self.maxOverlap.substring(self.maxOverlap.indexOf(''y'')
                        + 1, self.maxOverlap.indexOf(''w''))) * 604800000 : 0) + (self.maxOverlap.contains(''d'') ? int(self.maxOverlap.substring((self.maxOverlap.contains(''w'')
                        ? self.maxOverlap.indexOf(''w'') : self.maxOverlap.indexOf(''y'')) + 1, self.maxOverlap.indexOf(''d'')))
                        * 86400000 : 0) + duration(self.maxOverlap.substring((self.maxOverlap.contains(''d'') ? self.maxOverlap.indexOf(''d'')
                        : (self.maxOverlap.contains(''w'') ? self.maxOverlap.indexOf(''w'') : self.maxOverlap.indexOf(''y'')))
                        + 1) + ''0s'').getMilliseconds()) >= 60000 && ((self.maxOverlap.contains(''y'') ? int(self.maxOverlap.substring(0,
                        self.maxOverlap.indexOf(''y''))) * 31536000000 : 0) + (self.maxOverlap.contains(''w'') ? int(self.maxOverlap.substring(self.maxOverlap.indexOf(''y'')
                        + 1, self.maxOverlap.indexOf(''w''))) * 604800000 : 0) + (self.maxOverlap.contains(''d'') ? int(self.maxOverlap.substring((self.maxOverlap.contains(''w'')
                        ? self.maxOverlap.indexOf(''w'') : self.maxOverlap.indexOf(''y'')) + 1, self.maxOverlap.indexOf(''d'')))
                        * 86400000 : 0) + duration(self.maxOverlap.substring((self.maxOverlap.contains(''d'') ? self.maxOverlap.indexOf(''d'')
                        : (self.maxOverlap.contains(''w'') ? self.maxOverlap.indexOf(''w'') : self.maxOverlap.indexOf(''y'')))
                        + 1) + ''0s'').getMilliseconds()) <= 315360000000)'
                type: object
                x-kubernetes-validations:
                - message: 'certificateLifetime has to be between 3m and 3650d: brokers need a minute to load a new certificate'
                  rule: '!has(self.certificateLifetime) || !self.certificateLifetime.matches(''^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$'')
                    || (((self.certificateLifetime.contains(''y'') ? int(self.certificateLifetime.substring(0, self.certificateLifetime.indexOf(''y'')))
                    * 31536000000 : 0) + (self.certificateLifetime.contains(''w'') ? int(self.certificateLifetime.substring(self.certificateLifetime.indexOf(''y'')
                    + 1, self.certificateLifetime.indexOf(''w''))) * 604800000 : 0) + (self.certificateLifetime.contains(''d'')
                    ? int(self.certificateLifetime.substring((self.certificateLifetime.contains(''w'') ? self.certificateLifetime.indexOf(''w'')
                    : self.certificateLifetime.indexOf(''y'')) + 1, self.certificateLifetime.indexOf(''d''))) * 86400000 :
                    0) + duration(self.certificateLifetime.substring((self.certificateLifetime.contains(''d'') ? self.certificateLifetime.indexOf(''d'')
                    : (self.certificateLifetime.contains(''w'') ? self.certificateLifetime.indexOf(''w'') : self.certificateLifetime.indexOf(''y'')))
                    + 1) + ''0s'').getMilliseconds()) >= 180000 && ((self.certificateLifetime.contains(''y'') ? int(self.certificateLifetime.substring(0,
                    self.certificateLifetime.indexOf(''y''))) * 31536000000 : 0) + (self.certificateLifetime.contains(''w'')
                    ? int(self.certificateLifetime.substring(self.certificateLifetime.indexOf(''y'') + 1, self.certificateLifetime.indexOf(''w'')))
                    * 604800000 : 0) + (self.certificateLifetime.contains(''d'') ? int(self.certificateLifetime.substring((self.certificateLifetime.contains(''w'')
                    ? self.certificateLifetime.indexOf(''w'') : self.certificateLifetime.indexOf(''y'')) + 1, self.certificateLifetime.indexOf(''d'')))
                    * 86400000 : 0) + duration(self.certificateLifetime.substring((self.certificateLifetime.contains(''d'')
                    ? self.certificateLifetime.indexOf(''d'') : (self.certificateLifetime.contains(''w'') ? self.certificateLifetime.indexOf(''w'')
                    : self.certificateLifetime.indexOf(''y''))) + 1) + ''0s'').getMilliseconds()) <= 315360000000)'
                - message: 'caLifetime has to be between 30m and 3650d: clients need time to read a new CA'
                  rule: '!has(self.caLifetime) || !self.caLifetime.matches(''^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$'')
                    || (((self.caLifetime.contains(''y'') ? int(self.caLifetime.substring(0, self.caLifetime.indexOf(''y'')))
                    * 31536000000 : 0) + (self.caLifetime.contains(''w'') ? int(self.caLifetime.substring(self.caLifetime.indexOf(''y'')
                    + 1, self.caLifetime.indexOf(''w''))) * 604800000 : 0) + (self.caLifetime.contains(''d'') ? int(self.caLifetime.substring((self.caLifetime.contains(''w'')
                    ? self.caLifetime.indexOf(''w'') : self.caLifetime.indexOf(''y'')) + 1, self.caLifetime.indexOf(''d'')))
                    * 86400000 : 0) + duration(self.caLifetime.substring((self.caLifetime.contains(''d'') ? self.caLifetime.indexOf(''d'')
                    : (self.caLifetime.contains(''w'') ? self.caLifetime.indexOf(''w'') : self.caLifetime.indexOf(''y'')))
                    + 1) + ''0s'').getMilliseconds()) >= 1800000 && ((self.caLifetime.contains(''y'') ? int(self.caLifetime.substring(0,
                    self.caLifetime.indexOf(''y''))) * 31536000000 : 0) + (self.caLifetime.contains(''w'') ? int(self.caLifetime.substring(self.caLifetime.indexOf(''y'')
                    + 1, self.caLifetime.indexOf(''w''))) * 604800000 : 0) + (self.caLifetime.contains(''d'') ? int(self.caLifetime.substring((self.caLifetime.contains(''w'')
                    ? self.caLifetime.indexOf(''w'') : self.caLifetime.indexOf(''y'')) + 1, self.caLifetime.indexOf(''d'')))
                    * 86400000 : 0) + duration(self.caLifetime.substring((self.caLifetime.contains(''d'') ? self.caLifetime.indexOf(''d'')
                    : (self.caLifetime.contains(''w'') ? self.caLifetime.indexOf(''w'') : self.caLifetime.indexOf(''y'')))
                    + 1) + ''0s'').getMilliseconds()) <= 315360000000)'
                - message: 'caOverlap has to be between 10s and 365d: clients need time to read a new CA'
                  rule: '!has(self.caOverlap) || !self.caOverlap.matches(''^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$'')
                    || (((self.caOverlap.contains(''y'') ? int(self.caOverlap.substring(0, self.caOverlap.indexOf(''y'')))
                    * 31536000000 : 0) + (self.caOverlap.contains(''w'') ? int(self.caOverlap.substring(self.caOverlap.indexOf(''y'')
                    + 1, self.caOverlap.indexOf(''w''))) * 604800000 : 0) + (self.caOverlap.contains(''d'') ? int(self.caOverlap.substring((self.caOverlap.contains(''w'')
                    ? self.caOverlap.indexOf(''w'') : self.caOverlap.indexOf(''y'')) + 1, self.caOverlap.indexOf(''d'')))
                    * 86400000 : 0) + duration(self.caOverlap.substring((self.caOverlap.contains(''d'') ? self.caOverlap.indexOf(''d'')
                    : (self.caOverlap.contains(''w'') ? self.caOverlap.indexOf(''w'') : self.caOverlap.indexOf(''y''))) +
                    1) + ''0s'').getMilliseconds()) >= 10000 && ((self.caOverlap.contains(''y'') ? int(self.caOverlap.substring(0,
                    self.caOverlap.indexOf(''y''))) * 31536000000 : 0) + (self.caOverlap.contains(''w'') ? int(self.caOverlap.substring(self.caOverlap.indexOf(''y'')
                    + 1, self.caOverlap.indexOf(''w''))) * 604800000 : 0) + (self.caOverlap.contains(''d'') ? int(self.caOverlap.substring((self.caOverlap.contains(''w'')
                    ? self.caOverlap.indexOf(''w'') : self.caOverlap.indexOf(''y'')) + 1, self.caOverlap.indexOf(''d'')))
                    * 86400000 : 0) + duration(self.caOverlap.substring((self.caOverlap.contains(''d'') ? self.caOverlap.indexOf(''d'')
                    : (self.caOverlap.contains(''w'') ? self.caOverlap.indexOf(''w'') : self.caOverlap.indexOf(''y''))) +
                    1) + ''0s'').getMilliseconds()) <= 31536000000)'
                - message: 'clientsCaLifetime has to be between 30m and 3650d: clients need time to read a new certificate'
                  rule: '!has(self.clientsCaLifetime) || !self.clientsCaLifetime.matches(''^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$'')
                    || (((self.clientsCaLifetime.contains(''y'') ? int(self.clientsCaLifetime.substring(0, self.clientsCaLifetime.indexOf(''y'')))
                    * 31536000000 : 0) + (self.clientsCaLifetime.contains(''w'') ? int(self.clientsCaLifetime.substring(self.clientsCaLifetime.indexOf(''y'')
                    + 1, self.clientsCaLifetime.indexOf(''w''))) * 604800000 : 0) + (self.clientsCaLifetime.contains(''d'')
                    ? int(self.clientsCaLifetime.substring((self.clientsCaLifetime.contains(''w'') ? self.clientsCaLifetime.indexOf(''w'')
                    : self.clientsCaLifetime.indexOf(''y'')) + 1, self.clientsCaLifetime.indexOf(''d''))) * 86400000 : 0)
                    + duration(self.clientsCaLifetime.substring((self.clientsCaLifetime.contains(''d'') ? self.clientsCaLifetime.indexOf(''d'')
                    : (self.clientsCaLifetime.contains(''w'') ? self.clientsCaLifetime.indexOf(''w'') : self.clientsCaLifetime.indexOf(''y'')))
                    + 1) + ''0s'').getMilliseconds()) >= 1800000 && ((self.clientsCaLifetime.contains(''y'') ? int(self.clientsCaLifetime.substring(0,
                    self.clientsCaLifetime.indexOf(''y''))) * 31536000000 : 0) + (self.clientsCaLifetime.contains(''w'') ?
                    int(self.clientsCaLifetime.substring(self.clientsCaLifetime.indexOf(''y'') + 1, self.clientsCaLifetime.indexOf(''w'')))
                    * 604800000 : 0) + (self.clientsCaLifetime.contains(''d'') ? int(self.clientsCaLifetime.substring((self.clientsCaLifetime.contains(''w'')
                    ? self.clientsCaLifetime.indexOf(''w'') : self.clientsCaLifetime.indexOf(''y'')) + 1, self.clientsCaLifetime.indexOf(''d'')))
                    * 86400000 : 0) + duration(self.clientsCaLifetime.substring((self.clientsCaLifetime.contains(''d'') ?
                    self.clientsCaLifetime.indexOf(''d'') : (self.clientsCaLifetime.contains(''w'') ? self.clientsCaLifetime.indexOf(''w'')
                    : self.clientsCaLifetime.indexOf(''y''))) + 1) + ''0s'').getMilliseconds()) <= 315360000000)'
                - message: 'quorumCaLifetime has to be between 1d and 3650d: each new CA of the quorum restarts all nodes'
                  rule: '!has(self.quorumCaLifetime) || !self.quorumCaLifetime.matches(''^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$'')
                    || (((self.quorumCaLifetime.contains(''y'') ? int(self.quorumCaLifetime.substring(0, self.quorumCaLifetime.indexOf(''y'')))
                    * 31536000000 : 0) + (self.quorumCaLifetime.contains(''w'') ? int(self.quorumCaLifetime.substring(self.quorumCaLifetime.indexOf(''y'')
                    + 1, self.quorumCaLifetime.indexOf(''w''))) * 604800000 : 0) + (self.quorumCaLifetime.contains(''d'')
                    ? int(self.quorumCaLifetime.substring((self.quorumCaLifetime.contains(''w'') ? self.quorumCaLifetime.indexOf(''w'')
                    : self.quorumCaLifetime.indexOf(''y'')) + 1, self.quorumCaLifetime.indexOf(''d''))) * 86400000 : 0) +
                    duration(self.quorumCaLifetime.substring((self.quorumCaLifetime.contains(''d'') ? self.quorumCaLifetime.indexOf(''d'')
                    : (self.quorumCaLifetime.contains(''w'') ? self.quorumCaLifetime.indexOf(''w'') : self.quorumCaLifetime.indexOf(''y'')))
                    + 1) + ''0s'').getMilliseconds()) >= 86400000 && ((self.quorumCaLifetime.contains(''y'') ? int(self.quorumCaLifetime.substring(0,
                    self.quorumCaLifetime.indexOf(''y''))) * 31536000000 : 0) + (self.quorumCaLifetime.contains(''w'') ? int(self.quorumCaLifetime.substring(self.quorumCaLifetime.indexOf(''y'')
                    + 1, self.quorumCaLifetime.indexOf(''w''))) * 604800000 : 0) + (self.quorumCaLifetime.contains(''d'')
                    ? int(self.quorumCaLifetime.substring((self.quorumCaLifetime.contains(''w'') ? self.quorumCaLifetime.indexOf(''w'')
                    : self.quorumCaLifetime.indexOf(''y'')) + 1, self.quorumCaLifetime.indexOf(''d''))) * 86400000 : 0) +
                    duration(self.quorumCaLifetime.substring((self.quorumCaLifetime.contains(''d'') ? self.quorumCaLifetime.indexOf(''d'')
                    : (self.quorumCaLifetime.contains(''w'') ? self.quorumCaLifetime.indexOf(''w'') : self.quorumCaLifetime.indexOf(''y'')))
                    + 1) + ''0s'').getMilliseconds()) <= 315360000000)'
                - message: caOverlap can be a quarter of caLifetime at most, since the overlap has to end before the former
                    CA expires
                  rule: '!has(self.caLifetime) || !has(self.caOverlap) || !self.caLifetime.matches(''^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$'')
                    || !self.caOverlap.matches(''^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$'')
                    || ((self.caOverlap.contains(''y'') ? int(self.caOverlap.substring(0, self.caOverlap.indexOf(''y'')))
                    * 31536000000 : 0) + (self.caOverlap.contains(''w'') ? int(self.caOverlap.substring(self.caOverlap.indexOf(''y'')
                    + 1, self.caOverlap.indexOf(''w''))) * 604800000 : 0) + (self.caOverlap.contains(''d'') ? int(self.caOverlap.substring((self.caOverlap.contains(''w'')
                    ? self.caOverlap.indexOf(''w'') : self.caOverlap.indexOf(''y'')) + 1, self.caOverlap.indexOf(''d'')))
                    * 86400000 : 0) + duration(self.caOverlap.substring((self.caOverlap.contains(''d'') ? self.caOverlap.indexOf(''d'')
                    : (self.caOverlap.contains(''w'') ? self.caOverlap.indexOf(''w'') : self.caOverlap.indexOf(''y''))) +
                    1) + ''0s'').getMilliseconds()) * 4 <= ((self.caLifetime.contains(''y'') ? int(self.caLifetime.substring(0,
                    self.caLifetime.indexOf(''y''))) * 31536000000 : 0) + (self.caLifetime.contains(''w'') ? int(self.caLifetime.substring(self.caLifetime.indexOf(''y'')
                    + 1, self.caLifetime.indexOf(''w''))) * 604800000 : 0) + (self.caLifetime.contains(''d'') ? int(self.caLifetime.substring((self.caLifetime.contains(''w'')
                    ? self.caLifetime.indexOf(''w'') : self.caLifetime.indexOf(''y'')) + 1, self.caLifetime.indexOf(''d'')))
                    * 86400000 : 0) + duration(self.caLifetime.substring((self.caLifetime.contains(''d'') ? self.caLifetime.indexOf(''d'')
                    : (self.caLifetime.contains(''w'') ? self.caLifetime.indexOf(''w'') : self.caLifetime.indexOf(''y'')))
                    + 1) + ''0s'').getMilliseconds())'
                - message: 'Sluice doesn''t renew a CA of your own: leave out caLifetime if keys.ca is set, and clientsCaLifetime
                    if keys.clientsCa is set'
                  rule: '!(has(self.ca) && has(self.caLifetime)) && !(has(self.clientsCa) && has(self.clientsCaLifetime))'
              regions:
                items:
                  maxLength: 63
                  minLength: 1
                  pattern: ^[A-Za-z0-9]([A-Za-z0-9._-]*[A-Za-z0-9])?$
                  type: string
                maxItems: 32
                minItems: 1
                type: array
                description: All regions in which the cluster stores data, by names of your choice (`eu`, `eu-central-1`).
                  Records of a Topic with `spec.residency` are copied here only if its `spec.residency` lists all of these
                  regions.
                x-kubernetes-list-type: set
              allowedNamespaces:
                description: Other namespaces whose objects may refer to this cluster; `*` means all.
                items:
                  maxLength: 63
                  minLength: 1
                  type: string
                maxItems: 1000
                type: array
              deletionProtection:
                description: Whether Kubernetes refuses to delete this MessagingCluster and its namespace. To delete them,
                  set it to `false` first.
                type: boolean
              tenants:
                description: Namespaces whose objects may use only names in Kafka with certain prefixes. Other allowed namespaces
                  may use any name that has no tenant's prefix. The cluster's own namespace may use all names.
                items:
                  description: A namespace, and the names in Kafka that belong to it.
                  properties:
                    namespace:
                      description: The namespace. `allowedNamespaces` must allow it, too.
                      maxLength: 63
                      type: string
                      x-kubernetes-validations:
                      - rule: self.matches('^[a-z0-9]([a-z0-9-]*[a-z0-9])?$')
                        message: namespace has to be the name of one namespace, without a wildcard
                    prefixes:
                      description: Prefixes, such as `shop.`, for the names of the tenant's topics, groups, transactional
                        ids, users and schema subjects. They can't overlap with those of another tenant.
                      items:
                        maxLength: 60
                        type: string
                        x-kubernetes-validations:
                        - rule: self.matches('^[a-zA-Z0-9][a-zA-Z0-9._-]*$')
                          message: 'a prefix has to start with a letter or digit, and may have only letters, digits, dots,
                            underscores and hyphens. It takes no wildcard: write "shop." instead of "shop.*"'
                      maxItems: 20
                      minItems: 1
                      type: array
                      x-kubernetes-list-type: set
                  required:
                  - namespace
                  - prefixes
                  type: object
                maxItems: 500
                type: array
                x-kubernetes-list-map-keys:
                - namespace
                x-kubernetes-list-type: map
            type: object
            x-kubernetes-validations:
            - message: set either nodePools (Sluice runs Kafka) or external (Kafka exists already)
              rule: has(self.external) != has(self.nodePools)
            - message: 'a cluster can''t change between nodePools and external: create another MessagingCluster'
              rule: has(self.external) == has(oldSelf.external)
            - message: at least one node pool needs the role controller
              rule: '!has(self.nodePools) || self.nodePools.exists(p, ''controller'' in p.roles)'
            - message: at least one node pool needs the role broker
              rule: '!has(self.nodePools) || self.nodePools.exists(p, ''broker'' in p.roles)'
            - fieldPath: .version
              message: 'unknown version: this release of Sluice runs Kafka 4.3.1, 4.4.0'
              rule: '!has(self.version) || self.version in [''4.3.1'', ''4.4.0'']'
            - message: 'Sluice doesn''t configure an external cluster: leave out version, image, config, allowShorterRetention,
                template, upgrade, maintenanceWindows, rebalance and failover'
              rule: '!has(self.external) || !(has(self.version) || has(self.image) || has(self.config) || has(self.allowShorterRetention)
                || has(self.template) || has(self.upgrade) || has(self.maintenanceWindows) || has(self.rebalance) || has(self.failover))'
            - message: 'an external cluster has its own listeners: leave out listeners, and set its addresses in external.bootstrapServers'
              rule: '!has(self.external) || self.listeners.all(l, l.name == ''tls'' && l.port == 9093 && l.type == ''ClusterIP''
                && l.authentication == ''TLS'')'
            - message: 'Sluice creates no NetworkPolicies or volumes for an external cluster, and deletes none: leave out
                networkPolicy and deletionPolicy'
              rule: '!has(self.external) || (self.networkPolicy.enabled && !has(self.networkPolicy.clientPeers) && self.deletionPolicy
                == ''Retain'')'
            - message: 'a cluster can''t be lowered to a single controller, and its only controller can''t be replaced by
                another one: set at least 3 controllers, in the same pool or in another one'
              rule: '!has(oldSelf.nodePools) || !has(self.nodePools) || self.nodePools.filter(p, ''controller'' in p.roles).map(p,
                p.replicas).sum() >= 3 || (oldSelf.nodePools.filter(p, ''controller'' in p.roles).all(p, self.nodePools.exists(q,
                q.name == p.name && q.replicas == p.replicas)) && self.nodePools.filter(p, ''controller'' in p.roles).all(p,
                oldSelf.nodePools.exists(q, q.name == p.name)))'
            - message: 'an odd number of controllers is needed: one controller more doesn''t help the cluster survive another
                failure'
              rule: '!has(self.nodePools) || self.nodePools.filter(p, ''controller'' in p.roles).map(p, p.replicas).sum()
                % 2 == 1'
            - message: 'two listeners have the same port: give each listener its own'
              rule: self.listeners.all(a, self.listeners.filter(b, a.port == b.port).size() == 1)
            - message: 'the listener names controller and replication are the operator''s own: choose another name'
              rule: self.listeners.all(a, !(a.name in ['controller', 'replication']))
            - message: 'a listener for tokens needs Sluice''s classes in the brokers: add keys: {} to the spec'
              rule: has(self.keys) || has(self.external) || self.listeners.all(l, !(l.authentication in ['ServiceAccount',
                'OIDC']))
            - message: 'Sluice doesn''t have the certificates and CAs of an external cluster: in spec.keys, set only keys.users'
              rule: '!has(self.external) || !has(self.keys) || !(has(self.keys.certificateLifetime) || has(self.keys.caLifetime)
                || has(self.keys.caOverlap) || has(self.keys.clientsCaLifetime) || has(self.keys.quorumCaLifetime) || has(self.keys.inMaintenanceWindows))'
            - message: 'keys.users.inMaintenanceWindows would wait for ever: add maintenanceWindows, or leave it out'
              rule: '!has(self.keys) || !has(self.keys.users) || !has(self.keys.users.inMaintenanceWindows) || !self.keys.users.inMaintenanceWindows
                || (has(self.maintenanceWindows) && size(self.maintenanceWindows) > 0)'
            - message: 'keys.inMaintenanceWindows has no window to wait for: add maintenanceWindows, or leave it out'
              rule: '!has(self.keys) || !has(self.keys.inMaintenanceWindows) || !self.keys.inMaintenanceWindows || (has(self.maintenanceWindows)
                && size(self.maintenanceWindows) > 0)'
            - message: 'a listener''s certificate needs brokers that reload their keys: add keys: {} to the spec'
              rule: has(self.keys) || self.listeners.all(l, !has(l.certificate))
            - message: 'a container in sidecars or initContainers uses the port of a listener, and all containers of a pod
                share its ports: choose another port'
              rule: '!has(self.template) || ((!has(self.template.sidecars) || self.template.sidecars.all(c, !has(c.ports)
                || c.ports.all(p, !self.listeners.exists(l, l.port == p.containerPort)))) && (!has(self.template.initContainers)
                || self.template.initContainers.all(c, !has(c.ports) || c.ports.all(p, !self.listeners.exists(l, l.port ==
                p.containerPort)))))'
            - message: 'a container in sidecars or initContainers uses the port of a listener, and all containers of a pod
                share its ports: choose another port'
              rule: '!has(self.nodePools) || self.nodePools.all(n, !has(n.template) || ((!has(n.template.sidecars) || n.template.sidecars.all(c,
                !has(c.ports) || c.ports.all(p, !self.listeners.exists(l, l.port == p.containerPort)))) && (!has(n.template.initContainers)
                || n.template.initContainers.all(c, !has(c.ports) || c.ports.all(p, !self.listeners.exists(l, l.port == p.containerPort))))))'
            - message: 'template.securityContext.runAsUser can''t be changed: the files on the volumes belong to the user
                that the pool began with. Restore the former value. To run brokers as another user, add another pool'
              rule: '!has(self.nodePools) || !has(oldSelf.nodePools) || self.nodePools.all(n, oldSelf.nodePools.all(o, o.name
                != n.name || (has(n.template) ? n.template.?securityContext.?runAsUser.orValue(1001) : self.?template.?securityContext.?runAsUser.orValue(1001))
                == (has(o.template) ? o.template.?securityContext.?runAsUser.orValue(1001) : oldSelf.?template.?securityContext.?runAsUser.orValue(1001))))'
          status:
            description: Observed state of a cluster.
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
              clusterId:
                type: string
                description: Kafka's cluster id.
              version:
                type: string
                description: Kafka version that every node runs.
              formatVersion:
                type: string
                description: 'The oldest Kafka version that can read the cluster''s metadata: the version that the cluster
                  was formatted with, or a later version whose feature levels have been finalized.'
              brokers:
                type: integer
                description: Number of brokers.
                format: int64
              capabilities:
                description: 'For an external cluster: the features of Sluice that work with this Kafka, and what the others
                  lack. `kubectl sluice doctor` prints them.'
                items:
                  description: Whether a feature of Sluice works with this Kafka.
                  properties:
                    name:
                      description: 'The feature: `Topics`, `TopicChanges`, `ReplicaChanges`, `ACLs`, `Passwords`, `Quotas`,
                        `Lag`, `Snapshots`, `Backpressure`, `Replays`, `Rewinds`, `Holds`, `DeletionWindows`, `Erasures`,
                        `Import`.'
                      type: string
                    works:
                      description: 'Whether the feature can be used. `Unknown`: Sluice couldn''t try it.'
                      enum:
                      - 'Yes'
                      - Partly
                      - 'No'
                      - Unknown
                      type: string
                    message:
                      type: string
                      description: What this Kafka lacks, unless `works` is `Yes`.
                  required:
                  - name
                  - works
                  type: object
                type: array
              nodes:
                description: Kafka nodes that Sluice runs.
                items:
                  description: One Kafka node.
                  properties:
                    id:
                      description: Kafka's node id.
                      type: integer
                      format: int64
                    name:
                      description: Name of the StatefulSet and the PersistentVolumeClaim.
                      type: string
                    pool:
                      description: Node pool.
                      type: string
                    zone:
                      type: string
                      description: The zone in which the node stays, if its pool has `zones`.
                    ready:
                      description: Whether the pod is ready.
                      type: boolean
                    current:
                      description: Whether the pod runs what the spec asks for.
                      type: boolean
                    awaySince:
                      type: string
                      description: Since when the broker has been unavailable. Missing while it serves clients.
                    transfer:
                      description: 'What becomes of the broker''s replicas. `Filling`: the broker is new, and gets its share
                        of the replicas. `Draining`: the broker is no longer in the spec, and is removed when other brokers
                        have all of its replicas. `Replaced`: the broker has been unavailable for too long, and other brokers
                        have its replicas until it is back. `Balancing`: replicas are being balanced over the brokers, as
                        requested.'
                      enum:
                      - Filling
                      - Draining
                      - Replaced
                      - Balancing
                      type: string
                  required:
                  - id
                  - name
                  - pool
                  - ready
                  - current
                  type: object
                type: array
              listeners:
                description: Where clients connect.
                items:
                  description: Address at which clients connect to a listener.
                  properties:
                    name:
                      description: Name of the listener.
                      type: string
                    bootstrapServers:
                      description: Value for `bootstrap.servers`.
                      type: string
                  required:
                  - name
                  - bootstrapServers
                  type: object
                type: array
              storage:
                description: Usage of the brokers' disks. Sluice updates it when a disk becomes nearly full, and when it has
                  room again.
                items:
                  description: A broker's disk when `room` last changed, or its size.
                  properties:
                    broker:
                      description: Kafka's node id.
                      type: integer
                      format: int64
                    room:
                      description: 'State of the disk''s free space. `Low`: less than a tenth is free, or the disk will be
                        full within six hours at its present growth. `Filling`: it will be full within three days. `Enough`:
                        neither applies.'
                      enum:
                      - Enough
                      - Filling
                      - Low
                      type: string
                    size:
                      description: Size of the volume.
                      type: string
                    used:
                      description: How much of the disk was used when Sluice last updated this entry; metrics have the present
                        number.
                      type: string
                    fullAt:
                      type: string
                      description: When the disk will be full, estimated from its growth when Sluice last updated this entry.
                  required:
                  - broker
                  - room
                  - size
                  - used
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - broker
                x-kubernetes-list-type: map
              strayFolders:
                description: Brokers that have stray folders, and brokers whose disks Sluice can't check for them.
                items:
                  description: 'The stray folders of a broker: data of replicas that were moved away or deleted while the
                    broker was down.'
                  properties:
                    broker:
                      description: Kafka's node id.
                      type: integer
                      format: int64
                    folders:
                      type: integer
                      description: Number of stray folders at the last check; missing if Sluice hasn't seen any.
                      format: int64
                    size:
                      type: string
                      description: Size of the records in these folders.
                    message:
                      description: Why the folders still exist, or why Sluice can't see them.
                      type: string
                  required:
                  - broker
                  - message
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - broker
                x-kubernetes-list-type: map
              uncleanElections:
                description: Unclean elections that were allowed, and their results.
                items:
                  description: An unclean election that was allowed.
                  properties:
                    topic:
                      description: The topic.
                      type: string
                    topicId:
                      description: Kafka's id of the topic.
                      type: string
                    partition:
                      description: The partition.
                      type: integer
                      format: int64
                    leaderEpoch:
                      description: Leader epoch in which the partition had no leader.
                      type: integer
                      format: int64
                    reason:
                      description: Reason that was given for allowing the election.
                      type: string
                    abandoned:
                      description: Brokers whose return Sluice didn't wait for.
                      items:
                        type: integer
                        format: int64
                      type: array
                    allowedAt:
                      description: When Sluice recorded the consent, before it did anything.
                      type: string
                    leader:
                      type: integer
                      description: The broker that became leader; missing as long as there is none.
                      format: int64
                    overtaken:
                      default: false
                      description: True if Sluice can't tell whether the election took place, because leadership changed or
                        the topic was deleted while the operator was down.
                      type: boolean
                    audited:
                      default: false
                      description: Whether the result is in the audit log.
                      type: boolean
                  required:
                  - topic
                  - topicId
                  - partition
                  - leaderEpoch
                  - reason
                  - allowedAt
                  type: object
                type: array
              caSecretName:
                type: string
                description: Secret whose `ca.crt` clients trust.
              logins:
                type: boolean
                description: True once all nodes support logins (several names and credentials for one User), so that Users'
                  credentials can be rotated and revoked (`spec.keys`). It never becomes false again.
              keys:
                description: Ages of the cluster's certificates and CAs, and their replacements (`spec.keys`).
                properties:
                  certificates:
                    description: Certificates of the brokers' listeners.
                    properties:
                      since:
                        format: date-time
                        type: string
                        description: When the CA or certificate was created, or replaced the former one.
                      expires:
                        format: date-time
                        type: string
                        description: When the CA or certificate expires.
                      renewAt:
                        format: date-time
                        type: string
                        description: When Sluice will replace the CA or certificate. Missing if it is replaced only on request.
                      underWay:
                        type: string
                        description: The present step of a replacement, and what it waits for.
                      signsAt:
                        format: date-time
                        type: string
                        description: When the listeners' new CA begins to sign certificates, or when brokers begin to present
                          a certificate from a new root CA. Clients must have loaded the new `ca.crt` by then.
                      formerTrustedUntil:
                        format: date-time
                        type: string
                        description: Latest time until which nodes accept certificates from a former CA.
                      rotations:
                        type: integer
                        description: Number of replacements of the CA or certificate that the audit log has recorded.
                        format: int64
                      request:
                        type: string
                        description: Last value that Sluice has acted on of the annotation that requests a replacement, such
                          as `sluice.dev/rotate-ca`.
                      refused:
                        type: string
                        description: Why Sluice has refused the request in `request`.
                    type: object
                  ca:
                    description: The CA that signs the listeners' certificates, and that clients trust.
                    properties:
                      since:
                        format: date-time
                        type: string
                        description: When the CA or certificate was created, or replaced the former one.
                      expires:
                        format: date-time
                        type: string
                        description: When the CA or certificate expires.
                      renewAt:
                        format: date-time
                        type: string
                        description: When Sluice will replace the CA or certificate. Missing if it is replaced only on request.
                      underWay:
                        type: string
                        description: The present step of a replacement, and what it waits for.
                      signsAt:
                        format: date-time
                        type: string
                        description: When the listeners' new CA begins to sign certificates, or when brokers begin to present
                          a certificate from a new root CA. Clients must have loaded the new `ca.crt` by then.
                      formerTrustedUntil:
                        format: date-time
                        type: string
                        description: Latest time until which nodes accept certificates from a former CA.
                      rotations:
                        type: integer
                        description: Number of replacements of the CA or certificate that the audit log has recorded.
                        format: int64
                      request:
                        type: string
                        description: Last value that Sluice has acted on of the annotation that requests a replacement, such
                          as `sluice.dev/rotate-ca`.
                      refused:
                        type: string
                        description: Why Sluice has refused the request in `request`.
                    type: object
                  clientsCa:
                    description: The CA that signs Users' certificates.
                    properties:
                      since:
                        format: date-time
                        type: string
                        description: When the CA or certificate was created, or replaced the former one.
                      expires:
                        format: date-time
                        type: string
                        description: When the CA or certificate expires.
                      renewAt:
                        format: date-time
                        type: string
                        description: When Sluice will replace the CA or certificate. Missing if it is replaced only on request.
                      underWay:
                        type: string
                        description: The present step of a replacement, and what it waits for.
                      signsAt:
                        format: date-time
                        type: string
                        description: When the listeners' new CA begins to sign certificates, or when brokers begin to present
                          a certificate from a new root CA. Clients must have loaded the new `ca.crt` by then.
                      formerTrustedUntil:
                        format: date-time
                        type: string
                        description: Latest time until which nodes accept certificates from a former CA.
                      rotations:
                        type: integer
                        description: Number of replacements of the CA or certificate that the audit log has recorded.
                        format: int64
                      request:
                        type: string
                        description: Last value that Sluice has acted on of the annotation that requests a replacement, such
                          as `sluice.dev/rotate-ca`.
                      refused:
                        type: string
                        description: Why Sluice has refused the request in `request`.
                    type: object
                  quorumCa:
                    description: The CA of connections to the controllers.
                    properties:
                      since:
                        format: date-time
                        type: string
                        description: When the CA or certificate was created, or replaced the former one.
                      expires:
                        format: date-time
                        type: string
                        description: When the CA or certificate expires.
                      renewAt:
                        format: date-time
                        type: string
                        description: When Sluice will replace the CA or certificate. Missing if it is replaced only on request.
                      underWay:
                        type: string
                        description: The present step of a replacement, and what it waits for.
                      signsAt:
                        format: date-time
                        type: string
                        description: When the listeners' new CA begins to sign certificates, or when brokers begin to present
                          a certificate from a new root CA. Clients must have loaded the new `ca.crt` by then.
                      formerTrustedUntil:
                        format: date-time
                        type: string
                        description: Latest time until which nodes accept certificates from a former CA.
                      rotations:
                        type: integer
                        description: Number of replacements of the CA or certificate that the audit log has recorded.
                        format: int64
                      request:
                        type: string
                        description: Last value that Sluice has acted on of the annotation that requests a replacement, such
                          as `sluice.dev/rotate-ca`.
                      refused:
                        type: string
                        description: Why Sluice has refused the request in `request`.
                    type: object
                type: object
              restore:
                description: The restore from an archive (`spec.restoreFrom`).
                properties:
                  phase:
                    description: '`Pending`: nothing is written yet, and `message` says why. `Abandoned`: `spec.restoreFrom`
                      was removed before the end. `Refused`: this Kafka is in use, and nothing is restored. In these two phases
                      and in `Completed`, the cluster''s other objects don''t wait.'
                    enum:
                    - Pending
                    - AwaitingApproval
                    - Running
                    - Completed
                    - Abandoned
                    - Refused
                    type: string
                  message:
                    default: ''
                    description: What happens now, or the result.
                    type: string
                  kafkaId:
                    type: string
                    description: Cluster id of the Kafka that is restored into.
                  archiveId:
                    type: string
                    description: Id of the archive in the bucket.
                  commit:
                    type: integer
                    description: Number of the archive's commit that has the restore point.
                    format: int64
                  newestCommit:
                    type: integer
                    description: Number of the commit with the newest restore point when the plan was made.
                    format: int64
                  pointTime:
                    type: string
                    description: Time of the restore point.
                  planHash:
                    type: string
                    description: Hash of the plan, which approvals name.
                  approval:
                    description: The approvals that let the restore begin.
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
                          description: Somebody who approved a plan.
                          properties:
                            user:
                              description: Name of the user, as the API server authenticated them.
                              type: string
                            at:
                              description: Time of the request, by the clock of the operator that admitted it.
                              type: string
                          required:
                          - user
                          - at
                          type: object
                        type: array
                      brokenGlass:
                        description: Who started the replay without the needed approvals, if somebody did.
                        properties:
                          user:
                            description: Name of the user, as the API server authenticated them.
                            type: string
                          reason:
                            description: Reason that the user gave.
                            type: string
                          at:
                            description: Time of the request, by the clock of the operator that admitted it.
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
                  topics:
                    type: integer
                    description: Number of topics in the plan.
                    format: int64
                  groups:
                    type: integer
                    description: Number of consumer groups in the plan.
                    format: int64
                  percent:
                    type: integer
                    description: Share of the planned offsets that is restored.
                    format: int64
                  records:
                    type: integer
                    description: Number of records that are restored so far, without those of Sluice's own topics.
                    format: int64
                  bytes:
                    type: integer
                    description: Bytes of record batches that are restored so far, without Sluice's own topics.
                    format: int64
                  totalBytes:
                    type: integer
                    description: Expected bytes of all topics in the plan, for one replica of each partition.
                    format: int64
                  largestTopics:
                    items:
                      description: The size of a topic in a restore's plan.
                      properties:
                        name:
                          description: Name of the topic.
                          type: string
                        bytes:
                          description: Expected bytes of the restored topic, for one replica of each partition.
                          type: integer
                          format: int64
                        estimated:
                          type: boolean
                          description: True if the size comes from the archive alone, and may be far off. Such a size refuses
                            no restore.
                        tiered:
                          type: boolean
                          description: True if the topic is restored into tiered storage, so that it doesn't have to fit on
                            the brokers' disks.
                      required:
                      - name
                      - bytes
                      type: object
                    type: array
                    description: The sizes of the plan's 100 largest topics, the largest first.
                  bytesPerSecond:
                    type: integer
                    description: Bytes restored in a second, over the last minute.
                    format: int64
                  secondsLeft:
                    type: integer
                    description: Estimated time until all records are restored.
                    format: int64
                  missing:
                    items:
                      type: string
                    type: array
                    description: The holes and damaged objects that the restore waits for, as entries for `spec.restoreFrom.allowMissing`.
                  startTime:
                    type: string
                    description: When Sluice began to create the topics.
                  completionTime:
                    type: string
                    description: When the restore was completed or abandoned.
                  warnings:
                    description: How the restored cluster differs from the lost one, such as by gaps.
                    items:
                      type: string
                    type: array
                required:
                - phase
                type: object
              upgrade:
                description: The latest upgrade.
                properties:
                  phase:
                    description: '`Progressing`, `RollingBack`, `RolledBack` (the upgrade isn''t tried again until the spec
                      changes), `Reverted` (the spec no longer asks for it), or `Complete`.'
                    enum:
                    - Progressing
                    - RollingBack
                    - RolledBack
                    - Reverted
                    - Complete
                    type: string
                  target:
                    description: 'Goal of the upgrade, as two hashes: of the spec, and of the release of Sluice that creates
                      the pods.'
                    type: string
                  what:
                    description: What the upgrade changes.
                    type: string
                  cause:
                    description: '`Spec`: the spec has changed. `Release`: another release of Sluice creates other pods from
                      the same spec; nodes are restarted in maintenance windows only, unless `atOnce` is true.'
                    enum:
                    - Spec
                    - Release
                    type: string
                    default: Spec
                  atOnce:
                    default: false
                    description: Whether somebody asked not to wait for a maintenance window.
                    type: boolean
                  fromVersion:
                    type: string
                    description: Kafka version of the nodes when the upgrade began.
                  toVersion:
                    type: string
                    description: Kafka version after the upgrade.
                  startedAt:
                    description: When the upgrade began, or went on with a changed spec.
                    type: string
                  endedAt:
                    type: string
                    description: When the upgrade was completed or rolled back.
                  nodes:
                    description: Upgraded nodes that haven't been rolled back, in the order of their upgrade.
                    items:
                      description: A node that runs what is upgraded to.
                      properties:
                        id:
                          description: Kafka's node id.
                          type: integer
                          format: int64
                        since:
                          description: When the node's upgrade began.
                          type: string
                        ready:
                          default: false
                          description: Whether the node was ready at the latest check.
                          type: boolean
                        interruptions:
                          default: 0
                          description: How often the node has ceased to be ready since it was upgraded, or since the last
                            soak. Evictions and lost machines don't count.
                          type: integer
                          format: int64
                        hopelessSince:
                          type: string
                          description: Since when the node has been crashing, or unable to pull its image. Missing otherwise.
                        behindSince:
                          type: string
                          description: Since when the node has been ready without catching up with the other nodes, or making
                            progress in that. Missing once it has caught up.
                        caughtUp:
                          type: boolean
                          description: Whether the node has caught up with the other nodes since it was upgraded.
                        replicasBehind:
                          type: integer
                          description: Number of the node's replicas that weren't in sync at `behindSince`. If it falls, the
                            node is making progress.
                          format: int64
                        wasReady:
                          type: boolean
                          description: True if the node has been ready since it was upgraded, and then became unready.
                        waitsFor:
                          type: string
                          description: What the node is waiting for, if the upgrade isn't the cause. The upgrade isn't rolled
                            back for that.
                        waitedUntil:
                          type: string
                          description: When the latest such wait ended. The progress deadline counts from then.
                        excusedCrash:
                          type: string
                          description: When the node's container last ended for a cause other than the upgrade.
                      required:
                      - id
                      - since
                      type: object
                    type: array
                  soaked:
                    default: 0
                    description: Number of nodes that were upgraded when the latest soak ended successfully.
                    type: integer
                    format: int64
                  baseline:
                    description: Latency and load of the nodes without the upgrade, as far as they were measured.
                    properties:
                      latencyMillis:
                        additionalProperties:
                          type: integer
                          format: int64
                        description: Median latency of the probe before the upgrade, by operation.
                        type: object
                      busyPercent:
                        additionalProperties:
                          type: integer
                          format: int64
                        description: Median percentage of time that request handlers were busy, by nodes' roles.
                        type: object
                      gcPercent:
                        additionalProperties:
                          type: integer
                          format: int64
                        description: Median percentage of time in garbage collections, by nodes' roles.
                        type: object
                    type: object
                  evidence:
                    description: Why the upgrade was rolled back.
                    items:
                      type: string
                    type: array
                  retry:
                    type: string
                    description: Value of the annotation `sluice.dev/upgrade-retry` when the upgrade began. Another value
                      retries the upgrade.
                required:
                - phase
                - target
                - what
                - startedAt
                type: object
              features:
                description: Feature levels that can be raised after upgrades. Until they are raised, you can go back to the
                  older version.
                items:
                  description: A feature level that can be raised, now that every node runs the new version.
                  properties:
                    name:
                      description: Name of the feature.
                      type: string
                    level:
                      description: Level that is finalized now.
                      type: integer
                      format: int64
                    to:
                      description: Level to which the feature can be raised.
                      type: integer
                      format: int64
                    irreversible:
                      description: True if the level can't be lowered again, so that no older version can run the cluster
                        any more.
                      type: boolean
                  required:
                  - name
                  - level
                  - to
                  - irreversible
                  type: object
                type: array
              finalize:
                type: string
                description: Last value of the annotation `sluice.dev/upgrade-finalize` that Sluice has seen. To raise feature
                  levels again, set another value.
              roll:
                type: string
                description: Last value of the annotation `sluice.dev/roll` that Sluice has seen. To restart nodes again,
                  set another value.
              rebalance:
                type: string
                description: Last value of the annotation `sluice.dev/rebalance` that Sluice has seen. To rebalance again,
                  set another value.
            type: object
            default:
              observedGeneration: -1
        x-kubernetes-validations:
        - rule: '!has(self.spec.nodePools) || self.metadata.name.matches(''^[a-z][a-z0-9-]*$'')'
          message: 'metadata.name of a cluster that Sluice runs may have lower-case letters, digits and - only, and starts
            with a letter: Services are named after it'
        - rule: '!has(self.spec.nodePools) || self.metadata.name.size() <= 40'
          message: 'metadata.name of a cluster that Sluice runs can''t be longer than 40 characters: Services are named after
            it'
        - rule: '!has(self.spec.nodePools) || self.spec.nodePools.all(p, self.metadata.name.size() + p.name.size() <= 46)'
          message: 'metadata.name and the name of a node pool together can''t be longer than 46 characters: pods are named
            after both; choose shorter ones'
    subresources:
      status: {}
    additionalPrinterColumns:
    - name: Version
      type: string
      jsonPath: .status.version
    - name: Brokers
      type: integer
      jsonPath: .status.brokers
    - name: Listeners
      type: string
      jsonPath: .status.listeners[*].bootstrapServers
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
