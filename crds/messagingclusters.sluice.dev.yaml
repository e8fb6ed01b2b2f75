# Generated from operator/sluice/api by `python -m sluice.api.generate`; do not edit.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: messagingclusters.sluice.dev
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
                description: 'Kafka version: 4.3.1, 4.3.2, 4.4.0. Defaults to the newest of these versions when the cluster
                  is created. The status records the chosen version.'
              image:
                minLength: 1
                type: string
                description: Broker image. Defaults to Sluice's image for the Kafka version. `version` must match the Kafka
                  version in the image.
              nodePools:
                items:
                  description: 'Nodes that are alike: same roles, storage, zones and resources.'
                  properties:
                    name:
                      description: Name of the pool, which becomes part of its nodes' names.
                      maxLength: 20
                      type: string
                      x-kubernetes-validations:
                      - rule: self.matches('^[a-z]([a-z0-9-]{0,18}[a-z0-9])?$')
                        message: the name of a pool must start with a letter, contain only lower-case letters, digits and
                          -, and not end with a hyphen
                    roles:
                      description: 'Roles of the nodes: `controller`, `broker` or both.'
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
                    removedIds:
                      description: Node ids that this pool doesn't use. The pool's nodes have the lowest of its ids that aren't
                        listed here. To remove a specific broker, add its id and lower `replicas` by one in the same change,
                        and leave the id in the list afterwards. Not allowed for pools with the `controller` role.
                      items:
                        maximum: 99999
                        minimum: 0
                        type: integer
                        format: int32
                      maxItems: 99
                      type: array
                      x-kubernetes-list-type: set
                    storage:
                      description: Settings for each node's volume.
                      properties:
                        size:
                          description: Minimum size of each volume, such as `100Gi`. You can raise it if the storage class
                            allows expansion, but you can't lower it.
                          maxLength: 30
                          type: string
                          x-kubernetes-validations:
                          - rule: self.matches('^[0-9]+(\\.[0-9]+)?(Ki|Mi|Gi|Ti|Pi|k|M|G|T|P)?$')
                            message: size has to be a Kubernetes quantity such as 100Gi, without a sign
                          - message: size has to be above zero
                            rule: '!isQuantity(self) || quantity(self).isGreaterThan(quantity(''0''))'
                        growTo:
                          maxLength: 30
                          type: string
                          description: 'Size up to which Sluice expands each volume automatically before it is full, such
                            as `2Ti`. It can''t be smaller than `size`, and the storage class must allow expansion. Default:
                            no automatic expansion.'
                          x-kubernetes-validations:
                          - rule: self.matches('^[0-9]+(\\.[0-9]+)?(Ki|Mi|Gi|Ti|Pi|k|M|G|T|P)?$')
                            message: growTo has to be a Kubernetes quantity such as 2Ti, without a sign
                        storageClassName:
                          maxLength: 253
                          minLength: 1
                          type: string
                          description: 'Storage class. Default: the Kubernetes cluster''s default class.'
                        encryption:
                          description: With `Required`, Sluice creates volumes only with a storage class that is known to
                            encrypt them, and reports volumes that aren't known to be encrypted. Setting this field doesn't
                            restart any nodes.
                          enum:
                          - Required
                          type: string
                        volumeAttributesClassName:
                          maxLength: 253
                          type: string
                          description: VolumeAttributesClass of the volumes, which sets their IOPS or throughput, for example.
                            If you remove this field, existing volumes keep their class.
                          x-kubernetes-validations:
                          - rule: self.matches('^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$')
                            message: volumeAttributesClassName has to be the name of a VolumeAttributesClass, such as fast-iops
                        labels:
                          additionalProperties:
                            type: string
                          maxProperties: 50
                          type: object
                          description: Additional labels of the PersistentVolumeClaims.
                        annotations:
                          additionalProperties:
                            type: string
                          maxProperties: 50
                          type: object
                          description: Additional annotations of the PersistentVolumeClaims.
                      required:
                      - size
                      type: object
                      x-kubernetes-validations:
                      - message: storageClassName can't be changed, because Kubernetes can't move a volume to another class.
                          Add a pool with the new class, and remove this pool
                        rule: has(self.storageClassName) == has(oldSelf.storageClassName) && (!has(self.storageClassName)
                          || self.storageClassName == oldSelf.storageClassName)
                    zones:
                      items:
                        maxLength: 63
                        type: string
                        x-kubernetes-validations:
                        - rule: self.matches('^[A-Za-z0-9]([A-Za-z0-9._-]*[A-Za-z0-9])?$')
                          message: each entry of zones must be a valid label value, such as eu-west-1a
                      maxItems: 20
                      minItems: 1
                      type: array
                      description: Zones over which the nodes are spread evenly, as values of the label in `rackTopologyKey`.
                        Each node remains in its zone, which becomes its `broker.rack`. Consumers with `client.rack` read
                        from a replica in their own zone. A node that already has a volume keeps the zone of that volume,
                        so the list must include that zone. Can't be combined with `rack`.
                      x-kubernetes-list-type: set
                    rack:
                      minLength: 1
                      type: string
                      description: Rack (zone) of these nodes, which becomes their `broker.rack`. The pods run only on Kubernetes
                        nodes whose `rackTopologyKey` label is set to this value.
                    rackTopologyKey:
                      default: topology.kubernetes.io/zone
                      description: Label of Kubernetes nodes that identifies the rack or zone.
                      type: string
                    resources:
                      description: Requests and limits of the Kafka container. If neither includes `memory`, the container
                        requests its heap size plus 512 MiB.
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
                    jvm:
                      description: Settings of the Java virtual machine.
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
                          description: Additional options for `java`. Each entry is one argument without spaces.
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
                                description: How many seconds the pod tolerates a `NoExecute` taint. By default, there is
                                  no limit.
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
                                description: Key of a node label. Nodes with the same value form a domain, and pods are spread
                                  over the domains.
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
                                      required: &id012
                                      - key
                                      - operator
                                      type: object
                                    type: array
                                type: object
                              matchLabelKeys:
                                description: Keys of pod labels. A pod is counted only if its values for these labels match
                                  this pod's.
                                items:
                                  type: string
                                type: array
                              minDomains:
                                type: integer
                                description: Minimum number of domains (values of `topologyKey`) over which pods are spread.
                                format: int64
                              nodeAffinityPolicy:
                                type: string
                                description: Whether the pod's node affinity is respected (`Honor`) or not (`Ignore`) when
                                  domains are counted.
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
                              description: Must be `true`, because Sluice runs nothing as root.
                            runAsUser:
                              maximum: 2147483647
                              minimum: 1
                              type: integer
                              description: User that runs the containers and owns the files on the volumes. Defaults to 1001.
                                OpenShift may require a user from the namespace's range.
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
                              description: When Kubernetes changes the group of the volumes' files to `fsGroup`. Defaults
                                to `OnRootMismatch`.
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
                          - &id015
                            message: 'runAsUser and runAsGroup apply to the whole pod: set them in template.securityContext
                              instead'
                            rule: '!has(self.runAsUser) && !has(self.runAsGroup)'
                          - &id016
                            message: 'this container never runs as root or privileged: remove runAsNonRoot and privileged,
                              or set runAsNonRoot: true and privileged: false'
                            rule: (!has(self.runAsNonRoot) || self.runAsNonRoot) && (!has(self.privileged) || !self.privileged)
                        env:
                          description: Environment variables of Kafka's container. `jvm.options` may refer to them as `$(NAME)`.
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
                                description: Value of the variable. `$(OTHER)` is replaced by the value of a variable defined
                                  earlier in the list.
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
                            message: 'NODE_ID, PATH, PROCESS_ROLES and variables that start with KAFKA_ or SLUICE_ are reserved
                              for Sluice: remove them from env. Set the heap in jvm.heap, Java options in jvm.options, and
                              Kafka''s configuration in spec.config'
                            rule: self.all(v, !(v.name in ['NODE_ID', 'PATH', 'PROCESS_ROLES']) && !['KAFKA_', 'SLUICE_'].exists(p,
                              v.name.startsWith(p)))
                        volumes:
                          description: Additional volumes.
                          items:
                            description: A volume of the pod.
                            properties:
                              name:
                                description: Name by which `volumeMounts` refers to the volume.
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
                                description: An empty directory that is deleted with the pod.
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
                                description: Files with information about the pod.
                              image:
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                                description: Files from an image, such as a Java agent.
                              nfs:
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                                description: A directory on an NFS server.
                            required: &id019
                            - name
                            type: object
                            x-kubernetes-validations:
                            - &id020
                              fieldPath: .name
                              message: 'the volume names config, data, identity, tls, tmp, and names that start with sluice-,
                                are reserved for Sluice: choose another name'
                              rule: '!(self.name in [''config'', ''data'', ''identity'', ''tls'', ''tmp'']) && !self.name.startsWith(''sluice-'')'
                            - &id021
                              message: 'a volume needs exactly one source: configMap, csi, downwardAPI, emptyDir, ephemeral,
                                image, nfs, persistentVolumeClaim, projected, secret. Other sources, such as hostPath, aren''t
                                allowed'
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
                                description: Path in the container at which the volume is mounted.
                                maxLength: 1024
                                minLength: 1
                                type: string
                              subPath:
                                type: string
                                description: Path in the volume to mount instead of its root.
                              subPathExpr:
                                type: string
                                description: Like `subPath`, but can contain variables such as `$(POD_NAME)`.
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
                              message: 'the volumes config, data, identity, tls, tmp contain Kafka''s data and private keys,
                                so only Sluice may mount them: mount a volume from template.volumes instead'
                              rule: '!(self.name in [''config'', ''data'', ''identity'', ''tls'', ''tmp'']) && !self.name.startsWith(''sluice-'')'
                            - &id025
                              fieldPath: .mountPath
                              message: mountPath must start with /, and can't contain //, /./ or /../
                              rule: self.mountPath.matches('^(/[^/]+)+/?$') && !self.mountPath.matches('/[.][.]?(/|$)') ||
                                self.mountPath == '/'
                            - &id026
                              fieldPath: .mountPath
                              message: 'Kafka needs its files at /dev/termination-log, /etc/kafka, /opt/kafka, /tmp, /var/lib/kafka,
                                so mountPath can''t be one of these paths, or a directory above or below them: choose another
                                path, such as /mnt/…'
                              rule: '[''/dev/termination-log/'', ''/etc/kafka/'', ''/opt/kafka/'', ''/tmp/'', ''/var/lib/kafka/''].all(taken,
                                !taken.startsWith((self.mountPath.endsWith(''/'') ? self.mountPath : self.mountPath + ''/''))
                                && !(self.mountPath.endsWith(''/'') ? self.mountPath : self.mountPath + ''/'').startsWith(taken))'
                          maxItems: 20
                          type: array
                          x-kubernetes-list-map-keys: &id027
                          - mountPath
                          x-kubernetes-list-type: map
                        sidecars:
                          description: Containers that run alongside Kafka. A sidecar that isn't running doesn't prevent Kafka
                            from serving clients, and doesn't block rolling restarts.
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
                                description: Directory in which the command runs.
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
                                      description: Value of the variable. `$(OTHER)` is replaced by the value of a variable
                                        defined earlier in the list.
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
                                      description: Port number.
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
                                      description: '`TCP` (the default), `UDP` or `SCTP`.'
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
                                    message: 'the port names controller, metrics, replication and client-… are reserved, because
                                      Kafka''s Services refer to them: choose another name'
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
                                    description: Resource requests of the container, such as `cpu` and `memory`.
                                  limits:
                                    type: object
                                    x-kubernetes-preserve-unknown-fields: true
                                    description: Resource limits of the container, such as `cpu` and `memory`.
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
                                      description: Path in the container at which the volume is mounted.
                                      maxLength: 1024
                                      minLength: 1
                                      type: string
                                    subPath:
                                      type: string
                                      description: Path in the volume to mount instead of its root.
                                    subPathExpr:
                                      type: string
                                      description: Like `subPath`, but can contain variables such as `$(POD_NAME)`.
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
                                    message: 'the volumes config, data, identity, tls, tmp contain Kafka''s data and private
                                      keys, so only Sluice may mount them: mount a volume from template.volumes instead'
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
                                description: Probe that determines whether the container is ready. Kafka serves clients even
                                  if this container isn't ready.
                              startupProbe:
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                                description: Probe that determines whether the container has started.
                              restartPolicy:
                                type: string
                                description: '`Always` makes an init container a sidecar that starts before Kafka and stops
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
                              message: 'the container name kafka, and names that start with sluice-, are reserved for Sluice:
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
                                description: Directory in which the command runs.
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
                                      description: Value of the variable. `$(OTHER)` is replaced by the value of a variable
                                        defined earlier in the list.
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
                                      description: Port number.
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
                                      description: '`TCP` (the default), `UDP` or `SCTP`.'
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
                                    description: Resource requests of the container, such as `cpu` and `memory`.
                                  limits:
                                    type: object
                                    x-kubernetes-preserve-unknown-fields: true
                                    description: Resource limits of the container, such as `cpu` and `memory`.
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
                                      description: Path in the container at which the volume is mounted.
                                      maxLength: 1024
                                      minLength: 1
                                      type: string
                                    subPath:
                                      type: string
                                      description: Path in the volume to mount instead of its root.
                                    subPathExpr:
                                      type: string
                                      description: Like `subPath`, but can contain variables such as `$(POD_NAME)`.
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
                                description: Probe that determines whether the container is ready. Kafka serves clients even
                                  if this container isn't ready.
                              startupProbe:
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                                description: Probe that determines whether the container has started.
                              restartPolicy:
                                type: string
                                description: '`Always` makes an init container a sidecar that starts before Kafka and stops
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
                          description: 'Whether a token for the Kubernetes API is mounted in the pods. Vault''s agent needs
                            one, for example. Default: false.'
                      type: object
                      x-kubernetes-validations:
                      - &id030
                        message: 'volumeMounts refers to a volume that isn''t listed in volumes of the same template: add
                          the volume there'
                        rule: '!has(self.volumeMounts) || self.volumeMounts.all(m, has(self.volumes) && self.volumes.exists(v,
                          v.name == m.name))'
                      - &id031
                        message: 'a container in sidecars mounts a volume that isn''t listed in volumes of the same template:
                          add the volume there'
                        rule: '!has(self.sidecars) || self.sidecars.all(c, !has(c.volumeMounts) || c.volumeMounts.all(m, has(self.volumes)
                          && self.volumes.exists(v, v.name == m.name)))'
                      - &id032
                        message: 'a container in initContainers mounts a volume that isn''t listed in volumes of the same
                          template: add the volume there'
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
                      description: How long a node may take to stop before Kubernetes kills it, in seconds. A killed broker
                        has to recover its logs when it starts again. Defaults to 45. Brokers with thousands of partitions
                        may need more.
                      format: int32
                    startupTimeoutSeconds:
                      maximum: 604800
                      minimum: 600
                      type: integer
                      description: How long a node may take to start before Kubernetes kills and restarts it, in seconds.
                        This includes log recovery after a crash, so brokers with large disks may need more. Defaults to 7200.
                        Changing this field restarts the pool's nodes.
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
                  - message: 'set either zones or rack, not both: with zones, each node uses its zone as its rack'
                    rule: '!(has(self.zones) && has(self.rack))'
                  - message: 'removedIds can''t be set on a pool with the role controller: lower replicas to remove the nodes
                      with the highest ids, or replace the pool'
                    rule: '!has(self.removedIds) || size(self.removedIds) == 0 || !(''controller'' in self.roles)'
                  - message: 'a pool has 100 ids, so replicas and the number of removedIds can''t add up to more than 100:
                      add another pool'
                    rule: '!has(self.removedIds) || self.replicas + size(self.removedIds) <= 100'
                maxItems: 20
                minItems: 1
                type: array
                description: Pools of the Kafka nodes that Sluice runs.
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              external:
                description: Connection to an existing Kafka cluster that Sluice doesn't run.
                properties:
                  bootstrapServers:
                    description: Addresses of one or more brokers, as `host:port`.
                    items:
                      maxLength: 300
                      minLength: 1
                      type: string
                    maxItems: 50
                    minItems: 1
                    type: array
                  tls:
                    description: Encrypt connections with TLS. Without this field, connections are unencrypted.
                    properties:
                      caSecretRef:
                        description: 'PEM-encoded CA certificates for verifying the brokers. They replace the system''s CAs.
                          Default: the system''s CAs.'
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
                    description: Sluice's credentials. Without this field, Sluice doesn't authenticate.
                    properties:
                      type:
                        description: Authentication mechanism.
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
                        description: Name of the Secret that contains `username` and `password`, or `tls.crt` and `tls.key`
                          for TLS. You can use the Secret of a Strimzi KafkaUser unchanged. For OAUTHBEARER, it contains `token`,
                          or `clientId` and `clientSecret` if you use `clientCredentials`. Add `username` if the token doesn't
                          identify Sluice's principal. For AWS_MSK_IAM, it contains `AWS_ACCESS_KEY_ID` and `AWS_SECRET_ACCESS_KEY`.
                          Without a Secret, Sluice uses the operator's IAM role, if the chart's `cloudIdentity.namespaces`
                          allows it.
                      clientCredentials:
                        description: 'For OAUTHBEARER: the OAuth server from which Sluice fetches and renews tokens.'
                        properties:
                          tokenUrl:
                            description: 'URL of the token endpoint: `token_endpoint` in `<issuer>/.well-known/openid-configuration`.'
                            maxLength: 500
                            type: string
                            x-kubernetes-validations:
                            - rule: self.matches('^https://[a-zA-Z0-9._:\\[\\]-]+(/[!-~]*)?$')
                              message: tokenUrl must start with https://, because the client secret is sent to this URL
                          scope:
                            maxLength: 1000
                            type: string
                            description: OAuth scopes to request, separated by spaces.
                          audience:
                            maxLength: 500
                            type: string
                            description: The `audience` parameter, for OAuth servers that require it.
                          caSecretRef:
                            description: 'PEM-encoded CA certificates for verifying `tokenUrl`. They replace the system''s
                              CAs. Default: the system''s CAs.'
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
                          type: string
                          x-kubernetes-validations:
                          - rule: self.matches('^[ -~]+$')
                            message: the value of an extension has to be one line of printable ASCII characters
                        maxProperties: 20
                        type: object
                        description: 'For OAUTHBEARER: SASL extensions that are sent to the brokers with the token, such as
                          Confluent Cloud''s `logicalCluster` and `identityPoolId`.'
                      region:
                        maxLength: 40
                        type: string
                        description: 'For AWS_MSK_IAM: the cluster''s region. Default: the region in the brokers'' addresses.'
                        x-kubernetes-validations:
                        - rule: self.matches('^[a-z]+(-[a-z]+)+-[0-9]+$')
                          message: region must be an AWS region code, such as eu-central-1
                    required:
                    - type
                    type: object
                    x-kubernetes-validations:
                    - message: 'secretName is required for every type except AWS_MSK_IAM: set it to the name of the Secret
                        that contains the credentials'
                      rule: has(self.secretName) || self.type == 'AWS_MSK_IAM'
                    - message: 'clientCredentials and extensions apply only to type OAUTHBEARER: set that type, or remove
                        these fields'
                      rule: self.type == 'OAUTHBEARER' || !(has(self.clientCredentials) || has(self.extensions))
                    - message: 'region applies only to type AWS_MSK_IAM: set that type, or remove region'
                      rule: self.type == 'AWS_MSK_IAM' || !has(self.region)
                    - message: names in extensions may contain only letters, as in logicalCluster, and Kafka doesn't accept
                        the name auth
                      rule: '!has(self.extensions) || self.extensions.all(name, name != ''auth'' && name.matches(''^[A-Za-z]+$''))'
                  readOnly:
                    description: Only read from this Kafka cluster. Sluice doesn't change any topic, configuration, ACL, quota,
                      credential or committed offset. Instead, the `Ready` condition of each object that refers to the cluster
                      reports what Sluice would change.
                    type: boolean
                required:
                - bootstrapServers
                type: object
                x-kubernetes-validations:
                - message: 'TLS authentication requires an encrypted connection: set external.tls (tls: {} trusts the system''s
                    CAs)'
                  rule: '!has(self.authentication) || self.authentication.type != ''TLS'' || has(self.tls)'
                - message: 'without TLS, PLAIN would send the password unencrypted: set external.tls (tls: {} trusts the system''s
                    CAs), or use SCRAM'
                  rule: '!has(self.authentication) || self.authentication.type != ''PLAIN'' || has(self.tls)'
                - message: 'without TLS, the token would be sent unencrypted: set external.tls (tls: {} trusts the system''s
                    CAs)'
                  rule: '!has(self.authentication) || !(self.authentication.type in [''OAUTHBEARER'', ''AWS_MSK_IAM'']) ||
                    has(self.tls)'
              config:
                additionalProperties:
                  maxLength: 32768
                  x-kubernetes-int-or-string: true
                description: Broker configuration as in Kafka's documentation, with strings as values. Sluice applies dynamic
                  settings without a restart, and other settings with a rolling restart. (`log.retention.hours` and `.minutes`
                  are set as `log.retention.ms`, which is dynamic.)
                maxProperties: 500
                type: object
                x-kubernetes-validations:
                - message: 'config contains an empty key: each key must be the name of a Kafka setting'
                  rule: '!('''' in self)'
                - message: 'a key in config contains a character that is not valid in the name of a Kafka setting: use only
                    letters, digits and the characters "." "_" "-"'
                  rule: self.all(k, k == '' || k.matches('^[a-zA-Z0-9._-]+$'))
                - message: 'config contains a setting that Sluice manages itself: remove advertised.listeners, allow.everyone.if.no.acl.found,
                    authorizer.class.name, auto.include.jmx.reporter, broker.id, broker.rack, cluster.id, early.start.listeners,
                    kafka.metrics.reporters, listeners, log.dir, log.dirs, metadata.log.dir, metric.reporters, node.id, principal.builder.class,
                    process.roles, security.inter.broker.protocol, security.providers, super.users, unclean.leader.election.enable
                    and all keys that start with controller., inter.broker., listener., prometheus.metrics.reporter., sasl.,
                    ssl., zookeeper., except controller.quorum.election.timeout.ms and controller.quorum.fetch.timeout.ms
                    (use the dedicated fields for listeners, storage, racks and authentication; to accept the loss of a partition''s
                    records, use failover.uncleanElection)'
                  messageExpression: 'self.filter(k, !(k in [''controller.quorum.election.timeout.ms'', ''controller.quorum.fetch.timeout.ms'']
                    || !(k in [''advertised.listeners'', ''allow.everyone.if.no.acl.found'', ''authorizer.class.name'', ''auto.include.jmx.reporter'',
                    ''broker.id'', ''broker.rack'', ''cluster.id'', ''early.start.listeners'', ''kafka.metrics.reporters'',
                    ''listeners'', ''log.dir'', ''log.dirs'', ''metadata.log.dir'', ''metric.reporters'', ''node.id'', ''principal.builder.class'',
                    ''process.roles'', ''security.inter.broker.protocol'', ''security.providers'', ''super.users'', ''unclean.leader.election.enable''])
                    && !k.startsWith(''controller.'') && !k.startsWith(''inter.broker.'') && !k.startsWith(''listener.'')
                    && !k.startsWith(''prometheus.metrics.reporter.'') && !k.startsWith(''sasl.'') && !k.startsWith(''ssl.'')
                    && !k.startsWith(''zookeeper.''))).map(k, "config contains a setting that Sluice manages itself: remove
                    " + k + " (use the dedicated fields for listeners, storage, racks and authentication; to accept the loss
                    of a partition''s records, use failover.uncleanElection)")[0]'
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
                description: 'Confirms values in `config` that make Kafka delete records immediately and permanently. Repeat
                  the key and its new value here: `log.retention.ms` (or `.minutes`, `.hours`), `log.retention.bytes` or `log.cleanup.policy`.
                  The confirmation is required if any topic that was ever written to inherits the setting. It applies only
                  to these exact values, not to later changes.'
                maxProperties: 5
                type: object
                x-kubernetes-validations:
                - message: allowShorterRetention accepts only the keys log.retention.ms, log.retention.minutes, log.retention.hours,
                    log.retention.bytes and log.cleanup.policy. Other settings need no confirmation
                  rule: self.all(k, k in ['log.cleanup.policy', 'log.retention.bytes', 'log.retention.hours', 'log.retention.minutes',
                    'log.retention.ms'])
              logging:
                description: Log levels of the Kafka nodes. The `LogLevelsApplied` condition reports whether the nodes use
                  them.
                properties:
                  levels:
                    additionalProperties:
                      description: The levels that Kafka accepts for a logger.
                      enum:
                      - TRACE
                      - DEBUG
                      - INFO
                      - WARN
                      - ERROR
                      - FATAL
                      type: string
                    description: 'Log levels by logger, such as `kafka.authorizer.logger: DEBUG`. A logger is a Java class,
                      a package or `root`. The levels are `TRACE`, `DEBUG`, `INFO`, `WARN`, `ERROR` and `FATAL`. They apply
                      to all brokers and controllers without a restart. If you remove an entry, the logger returns to its
                      default level.'
                    maxProperties: 100
                    type: object
                    x-kubernetes-validations:
                    - message: each key in logging.levels must be root, or the name of a Java class or package with at most
                        200 characters, such as kafka.server.ReplicaManager. A package includes its classes without a wildcard
                      rule: self.all(k, k.size() <= 200 && k.matches('^[A-Za-z0-9_$-]+([.][A-Za-z0-9_$-]+)*$'))
                    - message: 'the level of kafka.Kafka$ can''t be changed, because Sluice reads this logger''s messages
                        to handle the failure of a node: remove the entry'
                      rule: '!(''kafka.Kafka$'' in self)'
                    - message: 'the level of org.apache.kafka.raft.QuorumState can''t be changed, because Sluice reads this
                        logger''s messages to handle the failure of a node: remove the entry'
                      rule: '!(''org.apache.kafka.raft.QuorumState'' in self)'
                    - message: 'the level of org.apache.kafka.server.BrokerLifecycleManager can''t be changed, because Sluice
                        reads this logger''s messages to handle the failure of a node: remove the entry'
                      rule: '!(''org.apache.kafka.server.BrokerLifecycleManager'' in self)'
                    - message: 'the level of org.apache.kafka.storage.internals.log.LogDirFailureChannel can''t be changed,
                        because Sluice reads this logger''s messages to handle the failure of a node: remove the entry'
                      rule: '!(''org.apache.kafka.storage.internals.log.LogDirFailureChannel'' in self)'
                type: object
              listeners:
                default:
                - name: tls
                  port: 9093
                  type: ClusterIP
                  authentication: TLS
                description: Listeners to which clients connect.
                items:
                  description: An address at which clients reach the brokers.
                  properties:
                    name:
                      description: Name of the listener.
                      maxLength: 11
                      type: string
                      x-kubernetes-validations:
                      - rule: self.matches('^[a-z][a-z0-9]{0,10}$')
                        message: the name of a listener must start with a letter, and contain only lower-case letters and
                          digits
                    port:
                      description: Port on which the broker pods listen. 9090 and 9091 are reserved for Sluice, and 9404 for
                        the nodes' metrics.
                      maximum: 65535
                      minimum: 9092
                      type: integer
                      x-kubernetes-validations:
                      - message: 'port 9404 is reserved for the metrics of Kafka nodes: choose another port'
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
                      description: 'How clients authenticate: with a certificate (mTLS), a password (SCRAM), a token from
                        Kubernetes (`ServiceAccount`) or another issuer (`OIDC`), or not at all (`None`, an open listener).'
                      enum:
                      - TLS
                      - SCRAM-SHA-512
                      - ServiceAccount
                      - OIDC
                      - None
                      type: string
                    tls:
                      description: Whether connections are encrypted. `false` requires the authentication `SCRAM-SHA-512`
                        or `None`.
                      type: boolean
                    user:
                      maxLength: 253
                      type: string
                      description: 'With `authentication: None`: the User whose ACLs and quotas apply to every connection.
                        It must be in the cluster''s namespace, and have `authentication: None` too. The listener allows nothing
                        while the User is missing. Changing this field doesn''t restart any nodes.'
                      x-kubernetes-validations:
                      - rule: self.matches('^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$')
                        message: 'user has to be the name of a User object in the cluster''s namespace, without a prefix such
                          as User:'
                    allowExternalAccess:
                      description: 'Confirms that clients outside Kubernetes may connect without authentication. Required
                        with `authentication: None`, unless the type is `ClusterIP`.'
                      type: boolean
                    clientPeers:
                      items:
                        description: Pods or addresses that may connect.
                        properties:
                          podSelector:
                            description: Pods that may connect. An empty selector matches all pods of the selected namespaces.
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
                                  required: *id012
                                  type: object
                                type: array
                            type: object
                          ipBlock:
                            description: IP addresses that may connect. Use this field instead of `podSelector` and `namespaceSelector`.
                            properties:
                              cidr:
                                description: Range of IP addresses, such as `10.0.0.0/8`.
                                type: string
                              except:
                                description: IP ranges to exclude from `cidr`.
                                items:
                                  type: string
                                type: array
                            required: &id034
                            - cidr
                            type: object
                        type: object
                      minItems: 1
                      type: array
                      description: NetworkPolicyPeers that may connect to this listener. They replace `networkPolicy.clientPeers`,
                        which is the default.
                    oidc:
                      description: The issuer of the tokens, if `authentication` is `OIDC`.
                      properties:
                        issuer:
                          description: URL of the issuer, exactly as in the tokens' `iss` claim.
                          maxLength: 500
                          type: string
                          x-kubernetes-validations:
                          - rule: self.matches('^https://[a-zA-Z0-9._:\\[\\]-]+(/[!-~]*)?$')
                            message: issuer has to be a URL that begins with https://, exactly as it appears in the tokens'
                              iss claim
                        audience:
                          description: Value that a token's `aud` claim has to contain. Choose a value that no other service
                            accepts.
                          maxLength: 253
                          type: string
                          x-kubernetes-validations:
                          - rule: self.matches('^[!-+\\--~]+$')
                            message: audience has to be a single value of the aud claim, without spaces or commas
                        subjectClaim:
                          description: Claim that a User's `spec.subject` is compared with. Use a claim that clients can't
                            set themselves.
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
                          description: 'CA certificates in PEM that are trusted for `issuer` and `jwksUri`, instead of the
                            system''s CAs. Default: the system''s CAs.'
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
                          description: Subjects that Users in other namespaces may use. Users in the cluster's own namespace
                            may use any subject.
                          items:
                            description: The subjects that Users of one namespace may name.
                            properties:
                              namespace:
                                description: The namespace, which must also be in `allowedNamespaces`.
                                maxLength: 63
                                type: string
                                x-kubernetes-validations:
                                - rule: self.matches('^[a-z0-9]([a-z0-9-]*[a-z0-9])?$')
                                  message: namespace has to be the name of one namespace, without a wildcard
                              subjects:
                                description: Subjects that Users of this namespace may set in `spec.subject`. `*` matches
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
                      description: Host that brokers advertise to clients. `{nodeId}` is replaced by the broker's id. Defaults
                        to the load balancer's address.
                    nodePorts:
                      additionalProperties:
                        maximum: 65535
                        minimum: 1
                        type: integer
                        format: int32
                      description: Fixed ports for a `NodePort` listener. Each key is a node id or `bootstrap`. Brokers that
                        don't exist yet can be listed, too. Kubernetes chooses all other ports.
                      maxProperties: 1000
                      type: object
                      x-kubernetes-validations:
                      - message: a key of nodePorts has to be a node id, or bootstrap
                        rule: self.all(k, k == 'bootstrap' || k.matches('^(0|[1-9][0-9]*)$'))
                    annotations:
                      additionalProperties:
                        type: string
                      description: Annotations of the listener's Services (for load balancers). `{nodeId}` in a value is replaced
                        by the broker's id. Annotations with `{nodeId}` aren't added to the bootstrap Service.
                      type: object
                    loadBalancerClass:
                      maxLength: 253
                      minLength: 1
                      type: string
                      description: Load balancer implementation for a `LoadBalancer` listener, if the Kubernetes cluster has
                        several.
                    externalTrafficPolicy:
                      description: Traffic policy of a `LoadBalancer` listener. `Local` sends traffic only to the Kubernetes
                        node that runs the broker, and preserves clients' IP addresses. The Kubernetes default is `Cluster`.
                      enum:
                      - Cluster
                      - Local
                      type: string
                    loadBalancerSourceRanges:
                      description: Networks that may connect to a `LoadBalancer` listener, if the load balancer supports this
                        restriction. If the list is empty, any network may connect.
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
                      description: The Gateway and the host names of a `TLSRoute` listener.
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
                          description: Host name that clients connect to first. It must resolve to the Gateway.
                          maxLength: 253
                          type: string
                          x-kubernetes-validations:
                          - rule: self.matches('^([a-z0-9]([a-z0-9-]*[a-z0-9])?\\.)*[a-z]([a-z0-9-]*[a-z0-9])?$')
                            message: bootstrapHost has to be a host name in lower case, such as kafka.example.com
                        brokerHost:
                          description: Host name of each broker. `{nodeId}` is replaced by the broker's id. All of these names
                            must resolve to the Gateway.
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
                      description: A certificate from your own PKI, instead of one that Sluice signs. Setting or renewing
                        the certificate doesn't restart any nodes.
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
                          description: The cert-manager issuer to use. Sluice creates the Certificate, and cert-manager renews
                            it.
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
                          required: &id035
                          - name
                          type: object
                        duration:
                          maxLength: 32
                          type: string
                          description: 'With `issuerRef`: the certificate lifetime to request. Default: `90d` for a listener,
                            `365d` for a CA.'
                          x-kubernetes-validations:
                          - rule: self.matches('^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$')
                            message: 'a duration must consist of numbers with units, such as 7d, 1d12h, 2w or 7y. The units
                              are y (365 days), w, d, h, m (minutes), s and ms, and y, w and d need whole numbers. Write months
                              in days: 183d for six months'
                        caSecretRef:
                          description: Additional CA certificates, if the chain in `tls.crt` and `ca.crt` doesn't end at a
                            root CA. You don't have to add public root CAs. If the Secret in `secretName` contains only `ca.key`,
                            as Strimzi's does, this is the CA's own certificate.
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
                              message: each name has to be a lowercase host name or an IP address, without a port
                          maxItems: 50
                          type: array
                          x-kubernetes-list-type: set
                        switchAfter:
                          maxLength: 32
                          type: string
                          description: 'Time that clients get to load a `ca.crt` with a new root, before brokers present a
                            certificate from that root. Set it to `0s` if clients already trust the root. Default: `keys.caOverlap`.'
                          x-kubernetes-validations:
                          - rule: self.matches('^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$')
                            message: 'a duration must consist of numbers with units, such as 7d, 1d12h, 2w or 7y. The units
                              are y (365 days), w, d, h, m (minutes), s and ms, and y, w and d need whole numbers. Write months
                              in days: 183d for six months'
                      type: object
                      x-kubernetes-validations:
                      - message: set either secretName (you provide the certificate) or issuerRef (cert-manager issues it)
                        rule: has(self.secretName) != has(self.issuerRef)
                      - message: 'duration requires issuerRef, because Sluice doesn''t renew a certificate in your own Secret:
                          remove duration'
                        rule: '!has(self.duration) || has(self.issuerRef)'
                      - message: duration has to be at least 1h, which is the shortest lifetime that cert-manager supports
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
                  - message: 'clients reach a ClusterIP listener through the names of its Services: remove advertisedHost,
                      or set type NodePort, which also works through kubectl port-forward'
                    rule: self.type != 'ClusterIP' || !has(self.advertisedHost)
                  - message: 'authentication: OIDC and the oidc field must be used together: set both, or remove both'
                    rule: (self.authentication == 'OIDC') == has(self.oidc)
                  - message: 'nodePorts requires type NodePort: change the type, or remove nodePorts'
                    rule: '!has(self.nodePorts) || self.type == ''NodePort'''
                  - message: 'loadBalancerClass, loadBalancerSourceRanges and externalTrafficPolicy require type LoadBalancer:
                      change the type, or remove these fields'
                    rule: '!(has(self.loadBalancerClass) || has(self.loadBalancerSourceRanges) || has(self.externalTrafficPolicy))
                      || self.type == ''LoadBalancer'''
                  - message: 'type TLSRoute and the tlsRoute field must be used together: set both, or remove both'
                    rule: (self.type == 'TLSRoute') == has(self.tlsRoute)
                  - message: 'clients reach the brokers of a TLSRoute listener at tlsRoute.brokerHost: remove advertisedHost'
                    rule: self.type != 'TLSRoute' || !has(self.advertisedHost)
                  - message: 'loadBalancerClass can''t be changed: Kubernetes only reads it when it creates a load balancer.
                      Add another listener with the new class'
                    rule: self.type != 'LoadBalancer' || oldSelf.type != 'LoadBalancer' || (has(self.loadBalancerClass) ==
                      has(oldSelf.loadBalancerClass) && (!has(self.loadBalancerClass) || self.loadBalancerClass == oldSelf.loadBalancerClass))
                  - message: 'certificates (the default authentication) and tokens require TLS: with tls: false, set authentication
                      to SCRAM-SHA-512 or None'
                    rule: '!has(self.tls) || self.tls || self.authentication in [''SCRAM-SHA-512'', ''None'']'
                  - message: 'a Gateway routes by the host name in the TLS handshake: remove tls: false, or choose another
                      type than TLSRoute'
                    rule: '!has(self.tls) || self.tls || self.type != ''TLSRoute'''
                  - message: 'a listener without TLS shows no certificate: remove tls: false, or remove certificate'
                    rule: '!has(self.tls) || self.tls || !has(self.certificate)'
                  - message: 'a listener with authentication: None needs user: the name of a User with authentication: None,
                      whose ACLs and quotas apply to every connection'
                    rule: self.authentication != 'None' || has(self.user)
                  - message: 'only a listener without authentication names a User: set authentication: None, or remove user'
                    rule: self.authentication == 'None' || !has(self.user)
                  - message: 'anyone outside Kubernetes who can reach this listener gets its User''s access without authentication:
                      choose another authentication, or confirm this with allowExternalAccess: true'
                    rule: self.authentication != 'None' || self.type == 'ClusterIP' || (has(self.allowExternalAccess) && self.allowExternalAccess)
                  - message: 'allowExternalAccess applies only to a listener with authentication: None whose type isn''t ClusterIP:
                      remove allowExternalAccess'
                    rule: '!has(self.allowExternalAccess) || !self.allowExternalAccess || (self.authentication == ''None''
                      && self.type != ''ClusterIP'')'
                maxItems: 10
                minItems: 1
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              allowListenerOutage:
                description: Names of the listeners whose clients may be cut off. Sluice rejects a change that removes a listener,
                  or changes its address, encryption or authentication, unless the listener is listed here. Remove the entry
                  after the change.
                items:
                  maxLength: 63
                  minLength: 1
                  type: string
                maxItems: 10
                type: array
                x-kubernetes-list-type: set
              bootstrapServices:
                description: Further Services through which clients find the brokers, such as `my-cluster-kafka-bootstrap`.
                  Each has the ports of all `ClusterIP` listeners, and the brokers' certificates include its name. The `BootstrapServicesReady`
                  condition reports whether the Services exist.
                items:
                  description: A further Service through which clients inside Kubernetes find the brokers.
                  properties:
                    name:
                      description: Name of the Service, in the cluster's namespace.
                      maxLength: 63
                      type: string
                      x-kubernetes-validations:
                      - rule: self.matches('^[a-z]([a-z0-9-]*[a-z0-9])?$')
                        message: 'the name of a Service must start with a letter, and contain only lower-case letters, digits
                          and -: remove the namespace and the port'
                    clientsStoppedFor:
                      maxLength: 100
                      minLength: 1
                      type: string
                      description: Set this to the cluster's `status.clusterId` to confirm that all clients that have used
                        the name for another Kafka cluster are stopped. Sluice creates the Service only then, because a running
                        consumer would skip or repeat records. You can't set it while the cluster is a standby or is being
                        restored.
                  required:
                  - name
                  type: object
                maxItems: 10
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              template:
                description: Settings that are added to the pod of every Kafka node.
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
                                required: *id012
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
                    - *id014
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
                    - *id015
                    - *id016
                  env:
                    description: Environment variables of Kafka's container. `jvm.options` may refer to them as `$(NAME)`.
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
                      required: *id001
                      type: object
                    maxItems: 100
                    type: array
                    x-kubernetes-list-map-keys: *id017
                    x-kubernetes-list-type: map
                    x-kubernetes-validations:
                    - *id018
                  volumes:
                    description: Additional volumes.
                    items:
                      description: A volume of the pod.
                      properties:
                        name:
                          description: Name by which `volumeMounts` refers to the volume.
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
                          description: An empty directory that is deleted with the pod.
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
                          description: Files with information about the pod.
                        image:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                          description: Files from an image, such as a Java agent.
                        nfs:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                          description: A directory on an NFS server.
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
                          description: Path in the container at which the volume is mounted.
                          maxLength: 1024
                          minLength: 1
                          type: string
                        subPath:
                          type: string
                          description: Path in the volume to mount instead of its root.
                        subPathExpr:
                          type: string
                          description: Like `subPath`, but can contain variables such as `$(POD_NAME)`.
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
                    description: Containers that run alongside Kafka. A sidecar that isn't running doesn't prevent Kafka from
                      serving clients, and doesn't block rolling restarts.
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
                          description: Directory in which the command runs.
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
                                description: Value of the variable. `$(OTHER)` is replaced by the value of a variable defined
                                  earlier in the list.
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
                                description: Port number.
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
                                description: '`TCP` (the default), `UDP` or `SCTP`.'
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
                              description: Resource requests of the container, such as `cpu` and `memory`.
                            limits:
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                              description: Resource limits of the container, such as `cpu` and `memory`.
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
                                description: Path in the container at which the volume is mounted.
                                maxLength: 1024
                                minLength: 1
                                type: string
                              subPath:
                                type: string
                                description: Path in the volume to mount instead of its root.
                              subPathExpr:
                                type: string
                                description: Like `subPath`, but can contain variables such as `$(POD_NAME)`.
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
                          description: Probe that determines whether the container is ready. Kafka serves clients even if
                            this container isn't ready.
                        startupProbe:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                          description: Probe that determines whether the container has started.
                        restartPolicy:
                          type: string
                          description: '`Always` makes an init container a sidecar that starts before Kafka and stops after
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
                          description: Directory in which the command runs.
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
                                description: Value of the variable. `$(OTHER)` is replaced by the value of a variable defined
                                  earlier in the list.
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
                                description: Port number.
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
                                description: '`TCP` (the default), `UDP` or `SCTP`.'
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
                              description: Resource requests of the container, such as `cpu` and `memory`.
                            limits:
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                              description: Resource limits of the container, such as `cpu` and `memory`.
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
                                description: Path in the container at which the volume is mounted.
                                maxLength: 1024
                                minLength: 1
                                type: string
                              subPath:
                                type: string
                                description: Path in the volume to mount instead of its root.
                              subPathExpr:
                                type: string
                                description: Like `subPath`, but can contain variables such as `$(POD_NAME)`.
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
                          description: Probe that determines whether the container is ready. Kafka serves clients even if
                            this container isn't ready.
                        startupProbe:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                          description: Probe that determines whether the container has started.
                        restartPolicy:
                          type: string
                          description: '`Always` makes an init container a sidecar that starts before Kafka and stops after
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
                    description: 'Whether a token for the Kubernetes API is mounted in the pods. Vault''s agent needs one,
                      for example. Default: false.'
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
                    description: NetworkPolicyPeers that may connect to listeners that have no `clientPeers` of their own.
                      If the list is empty, any peer may connect.
                    items:
                      description: Pods or addresses that may connect.
                      properties:
                        podSelector:
                          description: Pods that may connect. An empty selector matches all pods of the selected namespaces.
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
                                required: *id012
                                type: object
                              type: array
                          type: object
                        ipBlock:
                          description: IP addresses that may connect. Use this field instead of `podSelector` and `namespaceSelector`.
                          properties:
                            cidr:
                              description: Range of IP addresses, such as `10.0.0.0/8`.
                              type: string
                            except:
                              description: IP ranges to exclude from `cidr`.
                              items:
                                type: string
                              type: array
                          required: *id034
                          type: object
                      type: object
                    type: array
                type: object
                default:
                  enabled: true
              probe:
                description: The built-in probe, which continuously writes and reads test records through each broker.
                properties:
                  enabled:
                    default: true
                    description: Whether the probe runs.
                    type: boolean
                  intervalSeconds:
                    default: 5
                    description: Interval between the probe's writes and reads, in seconds.
                    maximum: 3600
                    minimum: 1
                    type: integer
                    format: int32
                type: object
                default:
                  enabled: true
                  intervalSeconds: 5
              upgrade:
                description: How nodes are upgraded to another version, image or configuration. Sluice first upgrades one
                  node, the canary, and observes it. If the canary performs worse than the other nodes, Sluice rolls the upgrade
                  back. If this field isn't set, the defaults apply.
                properties:
                  canary:
                    description: How the first nodes (the canaries) are observed, and in which steps the other brokers follow.
                    properties:
                      soakSeconds:
                        default: 60
                        description: How many seconds Sluice observes upgraded nodes after they have caught up and lead their
                          partitions again. This applies to the first node, and also to the first broker if the first node
                          isn't a broker. Set 0 to skip the pause and the analysis.
                        maximum: 604800
                        minimum: 0
                        type: integer
                        format: int32
                      steps:
                        description: Steps in which the other brokers are upgraded. Brokers that these steps don't cover are
                          upgraded one at a time, without a pause.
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
                              description: How many seconds Sluice observes upgraded nodes after they have caught up and lead
                                their partitions again. Set 0 to skip the pause and the analysis.
                              maximum: 604800
                              minimum: 0
                              type: integer
                              format: int32
                          type: object
                          x-kubernetes-validations:
                          - message: set either count or percent, to specify how many brokers this step upgrades
                            rule: has(self.count) != has(self.percent)
                        maxItems: 20
                        type: array
                    type: object
                    default:
                      soakSeconds: 60
                  soakSeconds:
                    default: 60
                    description: How many seconds Sluice observes upgraded nodes after they have caught up and lead their
                      partitions again. This final observation period (soak) starts when all nodes are upgraded. Set 0 to
                      skip the pause and the analysis.
                    maximum: 604800
                    minimum: 0
                    type: integer
                    format: int32
                  progressDeadlineSeconds:
                    default: 600
                    description: Seconds within which an upgraded node must be ready, with all of its replicas in sync. The
                      same limit applies if the node becomes unavailable later in the upgrade. If a node takes longer, the
                      upgrade is rolled back. The timer restarts whenever the node makes progress in recovering its logs or
                      catching up. It doesn't run while the node waits for something unrelated to the upgrade, such as a Kubernetes
                      node.
                    maximum: 604800
                    minimum: 10
                    type: integer
                    format: int32
                  analysis:
                    description: Criteria by which Sluice decides that an upgrade has failed.
                    properties:
                      failureLimit:
                        default: 2
                        description: Number of failures that are tolerated in each observation period (soak). Failures are
                          counted separately for the probe through each upgraded broker, and for each query. A query fails
                          if its result is outside its limits.
                        maximum: 10000
                        minimum: 0
                        type: integer
                        format: int32
                      maxRestarts:
                        default: 0
                        description: Number of container restarts that are tolerated on an upgraded node.
                        maximum: 1000
                        minimum: 0
                        type: integer
                        format: int32
                      maxLatencyMillis:
                        default: 1000
                        description: Maximum median latency of each of the probe's operations (produce, commit, end to end)
                          through an upgraded broker, in milliseconds. It is measured in the second half of a soak, because
                          brokers that have just started are slower for a while.
                        maximum: 3600000
                        minimum: 1
                        type: integer
                        format: int32
                      maxLatencyPercent:
                        default: 300
                        description: Maximum median latency through an upgraded broker, as a percentage of the median through
                          the brokers that aren't upgraded, in the same period, or of its own median before the upgrade if
                          that was higher. Medians below 50 ms always pass.
                        maximum: 1000000
                        minimum: 100
                        type: integer
                        format: int32
                      load:
                        description: Limits for the metrics of an upgraded node.
                        properties:
                          enabled:
                            default: true
                            description: Whether the analysis uses the nodes' own metrics, which the operator reads from port
                              9404 of their pods. If the operator can't read the metrics, upgrades pause.
                            type: boolean
                          minIdlePercent:
                            default: 10
                            description: Minimum percentage of time that the request handlers of an upgraded node must be
                              idle, as in Kafka's `RequestHandlerAvgIdlePercent`. A node also passes if it performs about
                              as well as the nodes that aren't upgraded yet, or as it did itself before the upgrade.
                            maximum: 100
                            minimum: 0
                            type: integer
                            format: int32
                          maxGcPercent:
                            default: 20
                            description: Maximum percentage of time that an upgraded node may spend in garbage collection.
                              A node also passes if it performs about as well as the nodes that aren't upgraded yet, or as
                              it did itself before the upgrade.
                            maximum: 100
                            minimum: 0
                            type: integer
                            format: int32
                          maxPercentOfOthers:
                            default: 300
                            description: Maximum load of an upgraded node, as a percentage of the median load of nodes with
                              the same roles that aren't upgraded yet, or of its own load before the upgrade if that was higher.
                              Sluice compares the busy time of the request handlers if they are busy more than half of the
                              time. It compares the time spent in garbage collection if that exceeds 5 %.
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
                      clients:
                        description: Whether upgraded brokers are also judged by what happens to the cluster's own clients.
                        properties:
                          enabled:
                            description: Whether Sluice pauses or rolls back an upgrade if the upgraded brokers refuse clients,
                              or if busy partitions and groups stop on them. Sluice samples the clients for up to a minute
                              before the first broker restarts.
                            type: boolean
                        type: object
                      prometheus:
                        description: Your own Prometheus queries, which an upgrade must also pass.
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
                            description: 'CA certificates in PEM that are trusted for `address`, instead of the system''s
                              CAs. Default: the system''s CAs.'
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
                            description: Seconds between two runs of each query during an observation period (soak). Three
                              acceptable results are required, so a soak lasts at least two intervals.
                            maximum: 3600
                            minimum: 1
                            type: integer
                            format: int32
                          queries:
                            description: PromQL queries that an upgrade must pass.
                            items:
                              description: A query to Prometheus, and the values that are accepted.
                              properties:
                                name:
                                  description: A name of your choice that describes what the query measures.
                                  maxLength: 63
                                  minLength: 1
                                  type: string
                                query:
                                  description: PromQL query that returns one or more numbers, all of which must be within
                                    the limits. `{{ pod }}` and `{{ node }}` are replaced by the pod and the node id of an
                                    upgraded broker, and a query that uses them runs once for each upgraded broker. `{{ others
                                    }}` is a pattern for `=~` that matches the pods of brokers that aren't upgraded. A query
                                    that uses it is skipped in the last soak, when all brokers are upgraded. `{{ namespace
                                    }}` and `{{ cluster }}` are replaced by the cluster's namespace and name.
                                  maxLength: 4096
                                  minLength: 1
                                  type: string
                                  x-kubernetes-validations:
                                  - rule: self.matches('^([^{]|\\{[^{]|\\{\\{ ?(pod|node|others|namespace|cluster) ?\\}\\})+$')
                                    message: 'query may contain only these placeholders: {{ pod }}, {{ node }}, {{ others
                                      }}, {{ namespace }}, {{ cluster }}'
                                min:
                                  type: number
                                  description: Lowest acceptable value.
                                max:
                                  type: number
                                  description: Highest acceptable value.
                              required:
                              - name
                              - query
                              type: object
                              x-kubernetes-validations:
                              - message: 'set min, max or both: without a limit, every result would pass'
                                rule: has(self.min) || has(self.max)
                              - message: min is above max, so no result could pass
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
                    description: 'When feature levels are raised after an upgrade to another version. `Manual`: when you request
                      it, with `kubectl sluice upgrade finalize` or a new value of the annotation `sluice.dev/upgrade-finalize`.
                      `AfterSoak`: after the last soak. Once the levels are raised, you can''t return to the older version.'
                    enum:
                    - Manual
                    - AfterSoak
                    type: string
                    default: Manual
                type: object
              maintenanceWindows:
                description: Periods in which Sluice may restart nodes because a new release of Sluice has changed their pods.
                  Changes to the spec don't wait for a maintenance window.
                items:
                  description: A recurring time in which Sluice may restart nodes.
                  properties:
                    schedule:
                      description: When the window opens, as a cron expression (minute, hour, day of month, month, day of
                        week), such as `0 2 * * 6`.
                      maxLength: 100
                      type: string
                      x-kubernetes-validations:
                      - rule: self.matches('^[ \\t\\n\\f\\r]*([^ \\t\\n\\f\\r]+[ \\t\\n\\f\\r]+){4}[^ \\t\\n\\f\\r]+[ \\t\\n\\f\\r]*$')
                        message: 'schedule must be a cron expression with five fields: minute, hour, day of month, month,
                          day of week'
                    durationMinutes:
                      description: How long the window is open, in minutes.
                      maximum: 10080
                      minimum: 1
                      type: integer
                      format: int32
                    timeZone:
                      description: Time zone of `schedule` as an IANA name, such as `Europe/Berlin`.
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
                    description: '`Fill`: new brokers receive their share of the existing replicas, with as few moves as possible,
                      and nothing moves between the other brokers. `Leave`: new brokers receive only replicas that are created
                      later.'
                    enum:
                    - Fill
                    - Leave
                    type: string
                    default: Fill
                  bytesPerSecond:
                    default: 52428800
                    description: Maximum rate at which each broker copies replicas that are moved or added, in bytes per second
                      in each direction. You can change it during a move. Kafka also counts the new records that a leader
                      sends to each follower of a moving partition. A partition's move therefore finishes only if this rate
                      exceeds the partition's write rate multiplied by its replication factor.
                    maximum: 1099511627776
                    minimum: 1024
                    type: integer
                    format: int64
                  diskLimitPercent:
                    maximum: 99
                    minimum: 50
                    type: integer
                    description: Maximum percentage of a broker's disk that may be used after replicas are moved or added
                      to it. Defaults to 85. Moves that would exceed the limit wait, and the `Ready` condition reports how
                      much space is missing.
                    format: int32
                type: object
              failover:
                description: How Sluice handles brokers that remain unavailable. If this field isn't set, the defaults apply.
                properties:
                  replaceAfter:
                    default: 1h
                    description: How long a broker may be unavailable (`30m`, `1h30m`, `2d`) before Sluice recreates its replicas
                      on other brokers, spread over the remaining racks. The replicas move back when the broker returns. Sluice
                      waits longer for a broker that is making progress in recovering its logs. With `Never`, Sluice waits
                      for the broker and moves no replicas.
                    maxLength: 28
                    type: string
                    x-kubernetes-validations:
                    - rule: self.matches('^([1-9][0-9]{0,5}[smhd]([0-9]{1,6}[smh]){0,3}|[1-9][0-9]{0,2}[yw]([0-9]{1,3}[wdh]){0,3}|Never)$')
                      message: replaceAfter must be a duration such as 30m or 1d12h (whole numbers with s, m for minutes,
                        h, d, w or y), or Never
                  lostVolume:
                    description: 'What happens when a Kafka node''s volume is on a Kubernetes node that is lost (the Node
                      object is deleted, or has the taint `node.kubernetes.io/out-of-service`). `Retain`: the Kafka node waits
                      for that Kubernetes node. `Replace`: the Kafka node starts elsewhere with an empty volume, as soon as
                      enough other nodes store all of its data. Records that existed only on the lost volume are lost.'
                    enum:
                    - Retain
                    - Replace
                    type: string
                    default: Retain
                  sickLeader:
                    description: 'What happens when a broker is a sick leader: it is the only in-sync replica of partitions
                      that it leads, while its followers are in sync under other leaders. `Alert`: the cluster isn''t `Ready`,
                      and a person decides. `Restart`: Sluice also restarts the broker after two minutes if other replicas
                      can take over, and keeps it stopped if it relapses within an hour. Records that only this broker has
                      acknowledged (`acks=1`) are lost.'
                    enum:
                    - Alert
                    - Restart
                    type: string
                  allowMinInSyncReplicas:
                    additionalProperties:
                      maxLength: 10
                      type: string
                    description: Confirms changes of `min.insync.replicas` while a leader is sick. Such a change clears the
                      eligible replicas, so no follower can take over from that leader. Each key is a topic's name in Kafka,
                      or `*` for the cluster's default. Each value repeats the new setting, or is `default` if the topic's
                      setting is removed.
                    maxProperties: 1000
                    type: object
                  uncleanElection:
                    description: Confirmations of unclean leader elections. Each entry allows a single election in one partition,
                      even though the new leader is missing acknowledged records. Without an entry, Sluice never starts an
                      unclean election.
                    items:
                      description: 'Confirmation of one election of a leader that lacks records which were acknowledged.  Begin
                        with topic, partition and reason: the condition then says what to set in the other fields.'
                      properties:
                        topic:
                          description: The topic.
                          maxLength: 249
                          minLength: 1
                          type: string
                        partition:
                          description: Number of the partition that has no leader.
                          minimum: 0
                          type: integer
                          format: int64
                        reason:
                          description: Why you accept the loss of records. This text is recorded in the audit log.
                          maxLength: 500
                          minLength: 1
                          type: string
                        topicId:
                          maxLength: 30
                          minLength: 1
                          type: string
                          description: Kafka's id of the topic. The confirmation doesn't apply to a later topic of the same
                            name.
                        leaderEpoch:
                          minimum: 0
                          type: integer
                          description: Leader epoch in which the partition lost its leader. The confirmation applies only
                            to that epoch.
                          format: int64
                        abandon:
                          description: Brokers that store all records of the partition and might still return, but that Sluice
                            shouldn't wait for. Records that exist only on these brokers are lost.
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
                description: Whether the volumes, credentials and cluster id are kept when this object is deleted. If they
                  are kept, a later cluster of the same name reuses them, with all data. The policy also applies to the volume
                  of a removed broker.
                enum:
                - Retain
                - Delete
                type: string
                default: Retain
              replayPolicy:
                description: Specifies how many approvals a replay on this cluster needs before it starts.
                properties:
                  approvals:
                    default: 0
                    description: Number of people, other than the creator of the ReplayJob, who must approve its plan.
                    maximum: 2
                    minimum: 0
                    type: integer
                    format: int32
                type: object
              restoreFrom:
                description: Restores data from an Archive into a new cluster, before anything else uses the cluster. The
                  restore runs only once for each Kafka cluster, so you can leave the field in the spec.
                properties:
                  archive:
                    description: The Archive that specifies the bucket and the root key.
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
                    description: Confirms that you want an older restore point than the newest. Set it to the time of the
                      newest restore point, which the cluster's condition reports. The confirmation doesn't apply to any later
                      restore point, so a `time` that is left in Git does no harm.
                  allowMissing:
                    items:
                      maxLength: 200
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                      - rule: self.matches('^(packs/[^/]+/|[^ ]*[^/ ])$')
                        message: an entry of allowMissing can't contain spaces, and only a day of packs, such as packs/2027-01-31/,
                          can end with a slash. Copy the entries from status.restore.missing
                    maxItems: 2000
                    type: array
                    description: Confirms a restore without records that are missing from the archive. Copy the entries from
                      `status.restore.missing`. An entry identifies the missing offsets of a restore point (`offsets/…`),
                      a damaged object, all damaged packs of one day (`packs/2027-01-31/`), or what an incomplete copy of
                      an archive is missing (`commits-from/…`, `lost-amendment/…`, `tail/…`). On a standby, `topics/<name>`
                      allows a switchover without that unarchived topic or without the records that super users keep adding
                      to that archived topic, or a failover that opens that topic as it is, even if it isn't filled or may
                      still contain an erased key. Remove a `topics/<name>` entry of an archived topic when you no longer
                      need it, because it also applies to later promotions. The other entries apply to nothing else, and intact
                      objects are always restored, so they can remain in Git.
                  parallelism:
                    description: Number of workers. Changes have no effect after the restore has started.
                    maximum: 32
                    minimum: 1
                    type: integer
                    format: int32
                  follow:
                    description: Makes the cluster a standby, which keeps copying new records from the archive until you promote
                      it. You can't turn a restore that has started into a standby, or a standby into a restore.
                    type: boolean
                  promote:
                    description: Makes the standby the primary. Removing this field cancels a switchover that hasn't finished.
                      After the promotion, the field has no effect.
                    properties:
                      mode:
                        description: '`Switchover` closes the primary first, and loses nothing. `Failover` needs nothing from
                          the primary, and loses the records that weren''t archived yet.'
                        enum:
                        - Switchover
                        - Failover
                        type: string
                      standbyId:
                        description: The value of `status.restore.standby.id`. The request applies only to the standby with
                          this id, so it does no harm if it remains in Git and the cluster is created again.
                        maxLength: 64
                        minLength: 1
                        type: string
                      reason:
                        maxLength: 500
                        minLength: 1
                        type: string
                        description: The reason for the audit log, such as the number of an incident. Required for a failover.
                      clientsStopped:
                        description: Confirms that you have stopped all clients of the primary. Required for a switchover
                          if Sluice can't close the primary with ACLs.
                        type: boolean
                      deadline:
                        maxLength: 32
                        type: string
                        description: 'The time that a switchover may take, such as `10m`, from when it has its approvals and
                          nothing blocks it. If the standby hasn''t taken over by then, the primary''s operator cancels the
                          switchover and reopens the primary. Default: no limit.'
                        x-kubernetes-validations:
                        - rule: self.matches('^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$')
                          message: 'a duration must consist of numbers with units, such as 7d, 1d12h, 2w or 7y. The units
                            are y (365 days), w, d, h, m (minutes), s and ms, and y, w and d need whole numbers. Write months
                            in days: 183d for six months'
                      openNow:
                        maxLength: 600
                        type: string
                        description: Confirms that a failover opens this cluster with the records that it has after one more
                          minute, even if topics are incomplete, or if the bucket, Vault or new pods are unavailable. Set
                          it to `<standbyId>/<reason>`, with the values of those two fields. It applies only to that request,
                          and never to a switchover. You can't get the missing records into their original order afterwards.
                    required:
                    - mode
                    - standbyId
                    type: object
                    x-kubernetes-validations:
                    - message: 'a failover can lose records, so it needs a reason for the audit log: set reason'
                      rule: self.mode != 'Failover' || has(self.reason)
                    - message: 'clientsStopped applies only to a switchover: remove it'
                      rule: self.mode == 'Switchover' || !has(self.clientsStopped) || !self.clientsStopped
                    - fieldPath: .deadline
                      message: 'deadline is so short that even a healthy switchover may be cancelled: set at least 1m'
                      rule: '!has(self.deadline) || !self.deadline.matches(''^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$'')
                        || (self.deadline.contains(''y'') ? int(self.deadline.substring(0, self.deadline.indexOf(''y'')))
                        * 31536000000 : 0) + (self.deadline.contains(''w'') ? int(self.deadline.substring(self.deadline.indexOf(''y'')
                        + 1, self.deadline.indexOf(''w''))) * 604800000 : 0) + (self.deadline.contains(''d'') ? int(self.deadline.substring((self.deadline.contains(''w'')
                        ? self.deadline.indexOf(''w'') : self.deadline.indexOf(''y'')) + 1, self.deadline.indexOf(''d'')))
                        * 86400000 : 0) + duration(self.deadline.substring((self.deadline.contains(''d'') ? self.deadline.indexOf(''d'')
                        : (self.deadline.contains(''w'') ? self.deadline.indexOf(''w'') : self.deadline.indexOf(''y''))) +
                        1) + ''0s'').getMilliseconds() >= 60000'
                    - fieldPath: .deadline
                      message: 'deadline is more than a week: shorten it, or remove it for a switchover without a time limit'
                      rule: '!has(self.deadline) || !self.deadline.matches(''^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$'')
                        || (self.deadline.contains(''y'') ? int(self.deadline.substring(0, self.deadline.indexOf(''y'')))
                        * 31536000000 : 0) + (self.deadline.contains(''w'') ? int(self.deadline.substring(self.deadline.indexOf(''y'')
                        + 1, self.deadline.indexOf(''w''))) * 604800000 : 0) + (self.deadline.contains(''d'') ? int(self.deadline.substring((self.deadline.contains(''w'')
                        ? self.deadline.indexOf(''w'') : self.deadline.indexOf(''y'')) + 1, self.deadline.indexOf(''d'')))
                        * 86400000 : 0) + duration(self.deadline.substring((self.deadline.contains(''d'') ? self.deadline.indexOf(''d'')
                        : (self.deadline.contains(''w'') ? self.deadline.indexOf(''w'') : self.deadline.indexOf(''y''))) +
                        1) + ''0s'').getMilliseconds() <= 604800000'
                required:
                - archive
                type: object
                x-kubernetes-validations:
                - message: 'allowOlderThan confirms the choice of an older restore point: set time too, or remove allowOlderThan'
                  rule: '!has(self.allowOlderThan) || has(self.time)'
                - message: 'a standby always follows the newest records: remove time, or remove follow'
                  rule: '!has(self.time) || !has(self.follow) || !self.follow'
                - message: 'only a standby can be promoted: set follow: true, or remove promote'
                  rule: '!has(self.promote) || (has(self.follow) && self.follow)'
              retention:
                description: Retention classes, which define how long topics keep records.
                properties:
                  classes:
                    description: Classes that Topics can choose. A class can't be removed while a Topic uses it.
                    items:
                      description: Time for which topics keep records. Kafka counts from the timestamps that producers set.
                      properties:
                        name:
                          description: Name of the class, which Topics specify in `spec.retention.class`.
                          maxLength: 63
                          type: string
                          x-kubernetes-validations:
                          - rule: self.matches('^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$')
                            message: name of a class can contain only lower-case letters, digits and hyphens, and can't start
                              or end with a hyphen
                        keep:
                          description: Age at which Kafka may delete a record, such as `7y`, `2w`, `7d` or `1d12h`. Use `1000y`
                            to keep records forever. Sets `retention.ms`, and sets `cleanup.policy` to `delete` unless the
                            Topic specifies a policy. If the policy is only `compact`, it sets `min.compaction.lag.ms`, and
                            the latest record of each key is kept.
                          maxLength: 32
                          type: string
                          x-kubernetes-validations:
                          - rule: self.matches('^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$')
                            message: 'a duration must consist of numbers with units, such as 7d, 1d12h, 2w or 7y. The units
                              are y (365 days), w, d, h, m (minutes), s and ms, and y, w and d need whole numbers. Write months
                              in days: 183d for six months. To keep records forever, set 1000y'
                        atLeast:
                          maxLength: 32
                          type: string
                          description: 'Minimum retention: every record is kept for at least this time after it was written.
                            Turns off retention by size. Kafka rejects records whose timestamps are so old that they would
                            be deleted earlier (see `lateRecords`).'
                          x-kubernetes-validations:
                          - rule: self.matches('^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$')
                            message: 'a duration must consist of numbers with units, such as 7d, 1d12h, 2w or 7y. The units
                              are y (365 days), w, d, h, m (minutes), s and ms, and y, w and d need whole numbers. Write months
                              in days: 183d for six months'
                        atMost:
                          maxLength: 32
                          type: string
                          description: 'Maximum retention: every record is deleted within this time, including from the brokers''
                            disks. Kafka deletes whole segments, so records remain for longer than `keep`. Sluice sets `segment.ms`
                            low enough to meet this limit. Can''t be used with compacted topics.'
                          x-kubernetes-validations:
                          - rule: self.matches('^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$')
                            message: 'a duration must consist of numbers with units, such as 7d, 1d12h, 2w or 7y. The units
                              are y (365 days), w, d, h, m (minutes), s and ms, and y, w and d need whole numbers. Write months
                              in days: 183d for six months'
                        lateRecords:
                          description: What Kafka does with records whose timestamps are older than `keep` minus `atLeast`.
                            With `Refuse`, the default if `atLeast` is set, the producer receives an error for the whole batch.
                            With `Accept`, Kafka stores the records, and the Topic's `FloorKept` condition reports records
                            that may be deleted before `atLeast` has passed.
                          enum:
                          - Refuse
                          - Accept
                          type: string
                        deletionWindow:
                          maxLength: 32
                          type: string
                          description: 'How long a topic is kept after you delete a Topic object that has `deletionPolicy:
                            Delete`. Until then, you can restore the topic. Kafka rejects writes to the topic during this
                            time.'
                          x-kubernetes-validations:
                          - rule: self.matches('^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$')
                            message: 'a duration must consist of numbers with units, such as 7d, 1d12h, 2w or 7y. The units
                              are y (365 days), w, d, h, m (minutes), s and ms, and y, w and d need whole numbers. Write months
                              in days: 183d for six months'
                        allowShorterKeep:
                          maxLength: 32
                          type: string
                          description: Confirms that `keep` may be lowered to exactly this value. Kafka then deletes older
                            records in the topics that already use this class. Set it together with the change of `keep`,
                            or afterwards. It applies to that one change only. A topic that joins this class later needs its
                            own confirmation (`allowShorterRetention`).
                          x-kubernetes-validations:
                          - rule: self.matches('^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$')
                            message: 'a duration must consist of numbers with units, such as 7d, 1d12h, 2w or 7y. The units
                              are y (365 days), w, d, h, m (minutes), s and ms, and y, w and d need whole numbers. Write months
                              in days: 183d for six months'
                      required:
                      - name
                      - keep
                      type: object
                      x-kubernetes-validations:
                      - message: keep must be greater than zero, because Kafka would otherwise delete every record
                        rule: '![self.keep, has(self.atLeast) ? self.atLeast : ''1s'', has(self.atMost) ? self.atMost : ''1s''].all(d,
                          d.matches(''^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$''))
                          || ((self.keep.contains(''y'') ? int(self.keep.substring(0, self.keep.indexOf(''y''))) * 31536000000
                          : 0) + (self.keep.contains(''w'') ? int(self.keep.substring(self.keep.indexOf(''y'') + 1, self.keep.indexOf(''w'')))
                          * 604800000 : 0) + (self.keep.contains(''d'') ? int(self.keep.substring((self.keep.contains(''w'')
                          ? self.keep.indexOf(''w'') : self.keep.indexOf(''y'')) + 1, self.keep.indexOf(''d''))) * 86400000
                          : 0) + duration(self.keep.substring((self.keep.contains(''d'') ? self.keep.indexOf(''d'') : (self.keep.contains(''w'')
                          ? self.keep.indexOf(''w'') : self.keep.indexOf(''y''))) + 1) + ''0s'').getMilliseconds()) > 0'
                      - message: atLeast must be less than keep, because keep minus atLeast is the maximum age of a record
                          when it is written. Raise keep, or lower atLeast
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
                      - message: atMost must be greater than keep, because Kafka deletes records some time after they expire.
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
                description: The schema registry of this cluster, for Topics with `spec.schema.registry`.
                properties:
                  url:
                    description: Address of the registry. For Apicurio it ends with the path of Confluent's API, such as `/apis/ccompat/v7`.
                    maxLength: 500
                    type: string
                    x-kubernetes-validations:
                    - rule: self.matches('^https?://[a-zA-Z0-9._:\\[\\]-]+(/[a-zA-Z0-9._~/%-]*)?$')
                      message: url has to be one URL that begins with https:// or http://, without credentials or a query;
                        put credentials in the Secret that secretName refers to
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
                description: Lifetimes of the cluster's certificates and CAs, your own CAs, and defaults for the rotation
                  of Users' credentials. For an external cluster, only `keys.users` can be set.
                properties:
                  certificateLifetime:
                    maxLength: 32
                    type: string
                    description: 'Validity of the brokers'' certificates, such as `24h`. Sluice renews them after two thirds
                      of this time, without a restart. Default: `365d`.'
                    x-kubernetes-validations:
                    - rule: self.matches('^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$')
                      message: 'a duration must consist of numbers with units, such as 7d, 1d12h, 2w or 7y. The units are
                        y (365 days), w, d, h, m (minutes), s and ms, and y, w and d need whole numbers. Write months in days:
                        183d for six months'
                  caLifetime:
                    maxLength: 32
                    type: string
                    description: 'Validity of the listeners'' CA, which clients trust. Sluice replaces it after two thirds
                      of this time, without a restart. Default: ten years, and replaced only on request.'
                    x-kubernetes-validations:
                    - rule: self.matches('^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$')
                      message: 'a duration must consist of numbers with units, such as 7d, 1d12h, 2w or 7y. The units are
                        y (365 days), w, d, h, m (minutes), s and ms, and y, w and d need whole numbers. Write months in days:
                        183d for six months'
                  caOverlap:
                    maxLength: 32
                    type: string
                    description: 'Time that clients get to load the new `ca.crt`, before the listeners'' new CA begins to
                      sign certificates. Default: `7d`, or a quarter of `caLifetime` if that is less.'
                    x-kubernetes-validations:
                    - rule: self.matches('^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$')
                      message: 'a duration must consist of numbers with units, such as 7d, 1d12h, 2w or 7y. The units are
                        y (365 days), w, d, h, m (minutes), s and ms, and y, w and d need whole numbers. Write months in days:
                        183d for six months'
                  clientsCaLifetime:
                    maxLength: 32
                    type: string
                    description: 'Validity of the CA that signs Users'' certificates. Sluice replaces it after two thirds
                      of this time, without a restart. Default: ten years, and replaced only on request.'
                    x-kubernetes-validations:
                    - rule: self.matches('^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$')
                      message: 'a duration must consist of numbers with units, such as 7d, 1d12h, 2w or 7y. The units are
                        y (365 days), w, d, h, m (minutes), s and ms, and y, w and d need whole numbers. Write months in days:
                        183d for six months'
                  quorumCaLifetime:
                    maxLength: 32
                    type: string
                    description: 'Validity of the CA and the certificates for connections to the controllers. Sluice replaces
                      them after two thirds of this time, which restarts each node once. Default: ten years.'
                    x-kubernetes-validations:
                    - rule: self.matches('^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$')
                      message: 'a duration must consist of numbers with units, such as 7d, 1d12h, 2w or 7y. The units are
                        y (365 days), w, d, h, m (minutes), s and ms, and y, w and d need whole numbers. Write months in days:
                        183d for six months'
                  inMaintenanceWindows:
                    type: boolean
                    description: 'Whether renewals of the cluster''s certificates and CAs wait for one of the `maintenanceWindows`.
                      A renewal waits for at most half of the remaining validity. Default: false.'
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
                        description: The cert-manager issuer to use. Sluice creates the Certificate, and cert-manager renews
                          it.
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
                        required: *id035
                        type: object
                      duration:
                        maxLength: 32
                        type: string
                        description: 'With `issuerRef`: the certificate lifetime to request. Default: `90d` for a listener,
                          `365d` for a CA.'
                        x-kubernetes-validations:
                        - rule: self.matches('^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$')
                          message: 'a duration must consist of numbers with units, such as 7d, 1d12h, 2w or 7y. The units
                            are y (365 days), w, d, h, m (minutes), s and ms, and y, w and d need whole numbers. Write months
                            in days: 183d for six months'
                      caSecretRef:
                        description: Additional CA certificates, if the chain in `tls.crt` and `ca.crt` doesn't end at a root
                          CA. You don't have to add public root CAs. If the Secret in `secretName` contains only `ca.key`,
                          as Strimzi's does, this is the CA's own certificate.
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
                    - &id036
                      message: set either secretName (you provide the certificate) or issuerRef (cert-manager issues it)
                      rule: has(self.secretName) != has(self.issuerRef)
                    - &id037
                      message: 'duration requires issuerRef, because Sluice doesn''t renew a certificate in your own Secret:
                        remove duration'
                      rule: '!has(self.duration) || has(self.issuerRef)'
                    - &id038
                      message: duration has to be at least 1h, which is the shortest lifetime that cert-manager supports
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
                        description: The cert-manager issuer to use. Sluice creates the Certificate, and cert-manager renews
                          it.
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
                        required: *id035
                        type: object
                      duration:
                        maxLength: 32
                        type: string
                        description: 'With `issuerRef`: the certificate lifetime to request. Default: `90d` for a listener,
                          `365d` for a CA.'
                        x-kubernetes-validations:
                        - rule: self.matches('^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$')
                          message: 'a duration must consist of numbers with units, such as 7d, 1d12h, 2w or 7y. The units
                            are y (365 days), w, d, h, m (minutes), s and ms, and y, w and d need whole numbers. Write months
                            in days: 183d for six months'
                      caSecretRef:
                        description: Additional CA certificates, if the chain in `tls.crt` and `ca.crt` doesn't end at a root
                          CA. You don't have to add public root CAs. If the Secret in `secretName` contains only `ca.key`,
                          as Strimzi's does, this is the CA's own certificate.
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
                    - *id036
                    - *id037
                    - *id038
                  users:
                    description: Defaults for `spec.keys` of the cluster's Users.
                    properties:
                      passwordLifetime:
                        maxLength: 32
                        type: string
                        description: 'Age at which a password is replaced, such as `30d`. Default: only on request.'
                        x-kubernetes-validations:
                        - rule: self.matches('^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$')
                          message: 'a duration must consist of numbers with units, such as 7d, 1d12h, 2w or 7y. The units
                            are y (365 days), w, d, h, m (minutes), s and ms, and y, w and d need whole numbers. Write months
                            in days: 183d for six months'
                      certificateLifetime:
                        maxLength: 32
                        type: string
                        description: Age at which a client certificate is rotated, such as `30d`. By default, Sluice only
                          renews it after about eight months, and the previous certificate remains valid until it expires.
                        x-kubernetes-validations:
                        - rule: self.matches('^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$')
                          message: 'a duration must consist of numbers with units, such as 7d, 1d12h, 2w or 7y. The units
                            are y (365 days), w, d, h, m (minutes), s and ms, and y, w and d need whole numbers. Write months
                            in days: 183d for six months'
                      unusedFor:
                        maxLength: 32
                        type: string
                        description: 'After a rotation, the previous credentials become invalid once no client has been connected
                          with them for this long. On an external cluster, they remain valid until the next rotation. Default:
                          `1d`.'
                        x-kubernetes-validations:
                        - rule: self.matches('^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$')
                          message: 'a duration must consist of numbers with units, such as 7d, 1d12h, 2w or 7y. The units
                            are y (365 days), w, d, h, m (minutes), s and ms, and y, w and d need whole numbers. Write months
                            in days: 183d for six months'
                      maxOverlap:
                        maxLength: 32
                        type: string
                        description: 'Maximum time for which the previous credentials remain valid after a rotation, even
                          if clients still use them. Default: no limit.'
                        x-kubernetes-validations:
                        - rule: self.matches('^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$')
                          message: 'a duration must consist of numbers with units, such as 7d, 1d12h, 2w or 7y. The units
                            are y (365 days), w, d, h, m (minutes), s and ms, and y, w and d need whole numbers. Write months
                            in days: 183d for six months'
                      inMaintenanceWindows:
                        type: boolean
                        description: 'If true, credentials that reach their lifetime are rotated in one of the cluster''s
                          `maintenanceWindows`. Default: false.'
                    type: object
                    x-kubernetes-validations:
                    - message: passwordLifetime has to be between 10m and 3650d, because clients need time to read a new password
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
                    - message: certificateLifetime has to be between 10m and 240d, because certificates are valid for a year
                        and are always renewed after eight months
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
                    - message: unusedFor has to be between 10m and 3650d, because credentials have to remain valid while a
                        client restarts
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
                    - message: maxOverlap has to be between 1m and 3650d, because clients need time to switch. To invalidate
                        credentials immediately, run kubectl sluice revoke user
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
                - message: certificateLifetime has to be between 3m and 3650d, because brokers need a minute to load a new
                    certificate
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
                - message: caLifetime has to be between 30m and 3650d, because clients need time to read a new CA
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
                - message: caOverlap has to be between 10s and 365d, because clients need time to read a new CA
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
                - message: clientsCaLifetime has to be between 30m and 3650d, because clients need time to read a new certificate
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
                - message: quorumCaLifetime has to be between 1d and 3650d, because each replacement of the quorum's CA restarts
                    all Kafka nodes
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
                - message: caOverlap can be at most a quarter of caLifetime, because the overlap has to end before the previous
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
                - message: 'Sluice doesn''t renew a CA that you provide: remove caLifetime if keys.ca is set, and remove clientsCaLifetime
                    if keys.clientsCa is set'
                  rule: '!(has(self.ca) && has(self.caLifetime)) && !(has(self.clientsCa) && has(self.clientsCaLifetime))'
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
                description: All regions in which the cluster stores data, under names that you choose (`eu`, `eu-central-1`).
                  Records of a Topic with `spec.residency` are copied to this cluster only if that field lists all of these
                  regions.
                x-kubernetes-list-type: set
              allowedNamespaces:
                description: Other namespaces whose objects may refer to this cluster; `*` means all. Each of them needs an
                  entry in `tenants`.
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
                description: The Kafka names that each of the `allowedNamespaces` may use. The cluster's own namespace may
                  use all names.
                items:
                  description: A namespace, and the names in Kafka that it may use.
                  properties:
                    namespace:
                      description: The tenant's namespace, which must also be in `allowedNamespaces`. With `allNames`, `*`
                        means every allowed namespace that has no entry of its own.
                      maxLength: 63
                      type: string
                      x-kubernetes-validations:
                      - rule: self.matches('^([a-z0-9]([a-z0-9-]*[a-z0-9])?|[*])$')
                        message: namespace has to be the name of one namespace, or * alone
                    prefixes:
                      items:
                        maxLength: 60
                        type: string
                        x-kubernetes-validations:
                        - rule: self.matches('^[a-zA-Z0-9][a-zA-Z0-9._-]*$')
                          message: 'a prefix has to start with a letter or digit, and may contain only letters, digits, dots,
                            underscores and hyphens. Wildcards are not supported: write "shop." instead of "shop.*"'
                      maxItems: 20
                      minItems: 1
                      type: array
                      description: Prefixes, such as `shop.`, for the names of the tenant's topics, groups, transactional
                        ids, users and schema subjects. They can't overlap with those of another tenant.
                      x-kubernetes-list-type: set
                    allNames:
                      type: boolean
                      description: Set this to `true` instead of `prefixes` to let the namespace use every name, except those
                        under another tenant's prefixes and the internal names of Kafka and Sluice. Such namespaces aren't
                        isolated from each other.
                    reads:
                      items:
                        maxLength: 60
                        type: string
                        x-kubernetes-validations:
                        - rule: self.matches('^[a-zA-Z0-9][a-zA-Z0-9._-]*$')
                          message: 'a prefix has to start with a letter or digit, and may contain only letters, digits, dots,
                            underscores and hyphens. Wildcards are not supported: write "shop." instead of "shop.*"'
                      maxItems: 20
                      type: array
                      description: Prefixes of other topics that the tenant may read. Its Users may have `Read` and `Describe`
                        on these topics, its ConsumerGroups and Rewinds may list them, and its ReplayJobs may copy from them.
                      x-kubernetes-list-type: set
                  required:
                  - namespace
                  type: object
                  x-kubernetes-validations:
                  - message: 'a tenant needs either prefixes or allNames: true, but not both'
                    rule: has(self.prefixes) != (has(self.allNames) && self.allNames)
                  - message: 'prefixes belong to one namespace: specify that namespace instead of *, or set allNames: true'
                    rule: self.__namespace__ != '*' || !has(self.prefixes)
                  - message: 'reads can''t include Sluice''s own topics, which start with sluice-: use a longer or another
                      prefix'
                    rule: '!has(self.reads) || self.reads.all(p, !p.startsWith(''sluice-'') && !''sluice-''.startsWith(p))'
                maxItems: 500
                type: array
                x-kubernetes-list-map-keys:
                - namespace
                x-kubernetes-list-type: map
            type: object
            x-kubernetes-validations:
            - message: set either nodePools (for a Kafka cluster that Sluice runs) or external (for an existing Kafka cluster)
              rule: has(self.external) != has(self.nodePools)
            - message: 'a cluster can''t change between nodePools and external: create another MessagingCluster'
              rule: has(self.external) == has(oldSelf.external)
            - message: at least one node pool needs the role controller
              rule: '!has(self.nodePools) || self.nodePools.exists(p, ''controller'' in p.roles)'
            - message: at least one node pool needs the role broker
              rule: '!has(self.nodePools) || self.nodePools.exists(p, ''broker'' in p.roles)'
            - fieldPath: .version
              message: 'unknown version: this release of Sluice supports Kafka 4.3.1, 4.3.2, 4.4.0'
              rule: '!has(self.version) || self.version in [''4.3.1'', ''4.3.2'', ''4.4.0'']'
            - message: 'Sluice doesn''t configure an external cluster: remove version, image, config, allowShorterRetention,
                template, upgrade, maintenanceWindows, rebalance and failover'
              rule: '!has(self.external) || !(has(self.version) || has(self.image) || has(self.config) || has(self.allowShorterRetention)
                || has(self.template) || has(self.upgrade) || has(self.maintenanceWindows) || has(self.rebalance) || has(self.failover))'
            - message: 'Sluice doesn''t set the log levels of an external cluster: remove logging'
              rule: '!has(self.external) || !has(self.logging)'
            - message: 'an external cluster has its own listeners: remove listeners, and set the cluster''s addresses in external.bootstrapServers'
              rule: '!has(self.external) || self.listeners.all(l, l.name == ''tls'' && l.port == 9093 && l.type == ''ClusterIP''
                && l.authentication == ''TLS'' && !has(l.clientPeers))'
            - message: 'Sluice doesn''t manage NetworkPolicies or volumes for an external cluster: remove networkPolicy and
                deletionPolicy'
              rule: '!has(self.external) || (self.networkPolicy.enabled && !has(self.networkPolicy.clientPeers) && self.deletionPolicy
                == ''Retain'')'
            - message: 'a cluster can''t be scaled down to a single controller, and a single controller can''t be replaced
                by another single controller: configure at least 3 controllers, in one pool or several'
              rule: '!has(oldSelf.nodePools) || !has(self.nodePools) || self.nodePools.filter(p, ''controller'' in p.roles).map(p,
                p.replicas).sum() >= 3 || (oldSelf.nodePools.filter(p, ''controller'' in p.roles).all(p, self.nodePools.exists(q,
                q.name == p.name && q.replicas == p.replicas)) && self.nodePools.filter(p, ''controller'' in p.roles).all(p,
                oldSelf.nodePools.exists(q, q.name == p.name)))'
            - message: the cluster needs an odd number of controllers, because an even number tolerates no more failures than
                the odd number below it
              rule: '!has(self.nodePools) || self.nodePools.filter(p, ''controller'' in p.roles).map(p, p.replicas).sum()
                % 2 == 1'
            - message: 'two listeners have the same port: use a different port for each listener'
              rule: self.listeners.all(a, self.listeners.filter(b, a.port == b.port).size() == 1)
            - message: 'the listener names controller and replication are reserved for Sluice: choose another name'
              rule: self.listeners.all(a, !(a.name in ['controller', 'replication']))
            - message: 'Sluice doesn''t manage the certificates and CAs of an external cluster: in spec.keys, set only keys.users'
              rule: '!has(self.external) || !has(self.keys) || !(has(self.keys.certificateLifetime) || has(self.keys.caLifetime)
                || has(self.keys.caOverlap) || has(self.keys.clientsCaLifetime) || has(self.keys.quorumCaLifetime) || has(self.keys.inMaintenanceWindows))'
            - message: 'keys.users.inMaintenanceWindows requires a maintenance window: add maintenanceWindows, or remove the
                field'
              rule: '!has(self.keys) || !has(self.keys.users) || !has(self.keys.users.inMaintenanceWindows) || !self.keys.users.inMaintenanceWindows
                || (has(self.maintenanceWindows) && size(self.maintenanceWindows) > 0)'
            - message: 'keys.inMaintenanceWindows requires a maintenance window: add maintenanceWindows, or remove the field'
              rule: '!has(self.keys) || !has(self.keys.inMaintenanceWindows) || !self.keys.inMaintenanceWindows || (has(self.maintenanceWindows)
                && size(self.maintenanceWindows) > 0)'
            - message: 'a listener''s clientPeers have no effect without NetworkPolicies: remove clientPeers, or remove networkPolicy.enabled:
                false'
              rule: self.networkPolicy.enabled || self.listeners.all(l, !has(l.clientPeers))
            - message: 'an external cluster has its own listeners: remove allowListenerOutage'
              rule: '!has(self.external) || !has(self.allowListenerOutage)'
            - message: 'Sluice creates no Services for an external cluster: remove bootstrapServices'
              rule: '!has(self.external) || !has(self.bootstrapServices)'
            - message: 'bootstrapServices lead to the ClusterIP listeners, and the cluster has none: add one, or remove bootstrapServices'
              rule: '!has(self.bootstrapServices) || size(self.bootstrapServices) == 0 || self.listeners.exists(l, l.type
                == ''ClusterIP'')'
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
            - message: template.securityContext.runAsUser can't be changed, because the files on the volumes belong to the
                user that the pool was created with. Restore the previous value. To run brokers as another user, add another
                pool
              rule: '!has(self.nodePools) || !has(oldSelf.nodePools) || self.nodePools.all(n, oldSelf.nodePools.all(o, o.name
                != n.name || (has(n.template) ? n.template.?securityContext.?runAsUser.orValue(1001) : self.?template.?securityContext.?runAsUser.orValue(1001))
                == (has(o.template) ? o.template.?securityContext.?runAsUser.orValue(1001) : oldSelf.?template.?securityContext.?runAsUser.orValue(1001))))'
          status:
            description: Observed state of a cluster.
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
              clusterId:
                type: string
                description: Kafka's cluster id.
              version:
                type: string
                description: Kafka version that every node runs.
              formatVersion:
                type: string
                description: The oldest Kafka version that can read the cluster's metadata. This is the version that the cluster
                  was formatted with, or a later version whose feature levels have been finalized.
              brokers:
                type: integer
                description: Number of brokers. Not set while Kafka can't be queried.
                format: int64
              capabilities:
                description: Lists which of Sluice's features work with an external cluster, and what is missing for those
                  that don't. `kubectl sluice doctor` prints this list.
                items:
                  description: Whether a feature of Sluice works with this Kafka.
                  properties:
                    name:
                      description: 'The feature: `Topics`, `TopicChanges`, `ReplicaChanges`, `ACLs`, `Passwords`, `Quotas`,
                        `Lag`, `Snapshots`, `Backpressure`, `Replays`, `Rewinds`, `Holds`, `DeletionWindows`, `Erasures`,
                        `Import`.'
                      type: string
                    works:
                      description: 'Whether the feature can be used. `Unknown`: Sluice couldn''t check it.'
                      enum:
                      - 'Yes'
                      - Partly
                      - 'No'
                      - Unknown
                      type: string
                    message:
                      type: string
                      description: Why the feature is unavailable, limited or unchecked. Missing if `works` is `Yes`.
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
                      description: The zone to which the node is assigned, if its pool sets `zones`.
                    ready:
                      description: Whether the pod is ready.
                      type: boolean
                    current:
                      description: Whether the pod is up to date with the spec.
                      type: boolean
                    activeController:
                      type: boolean
                      description: True for the node that led the controller quorum when Sluice last checked, usually within
                        the last minute. Not set on any node while Kafka can't be queried.
                    awaySince:
                      type: string
                      description: When the broker became unavailable. Not set while the broker serves clients.
                    transfer:
                      description: 'Why the broker''s replicas are being moved. `Filling`: the broker is new, and receives
                        its share of the replicas. `Draining`: the annotation `sluice.dev/drain` lists the broker, or the
                        broker is no longer in the spec and is removed once its replicas are on other brokers. `Replaced`:
                        the broker has been unavailable for too long, and other brokers store its replicas until it returns.
                        `Balancing`: a rebalance was requested.'
                      enum:
                      - Filling
                      - Draining
                      - Replaced
                      - Balancing
                      type: string
                    drain:
                      description: Progress of the broker's drain. Set while the annotation `sluice.dev/drain` lists the broker,
                        and while the broker is being removed.
                      properties:
                        state:
                          description: '`Moving`: the replicas are being moved to other brokers. `Waiting`: no replica can
                            be moved at the moment. `Refused`: the other brokers can''t store the replicas, so none are moved.
                            `Drained`: the broker has no replicas. `Ignored`: the annotation listed the id before this broker
                            was added, so the broker isn''t drained.'
                          enum:
                          - Moving
                          - Waiting
                          - Refused
                          - Drained
                          - Ignored
                          type: string
                        message:
                          type: string
                          description: Why the state is `Waiting`, `Refused` or `Ignored`, and what you can do.
                        cause:
                          description: '`LastOfRack`: the drain is refused only because no other broker would remain in the
                            rack. `Unchecked`: the drain is waiting until Sluice can read the broker''s replicas. Not set
                            for other causes.'
                          enum:
                          - LastOfRack
                          - Unchecked
                          type: string
                        replicas:
                          type: integer
                          description: Number of replicas that the broker still stores. Sluice updates the number when it
                            has changed by at least 5%. Not set until the drain has started, so a drain that was refused from
                            the start has no number.
                          format: int64
                        cordoned:
                          default: false
                          description: Whether Sluice has cordoned the broker, so that Kafka places no new partitions on it.
                          type: boolean
                        whyNotCordoned:
                          type: string
                          description: Why Sluice doesn't cordon the broker.
                      required:
                      - state
                      type: object
                  required:
                  - id
                  - name
                  - pool
                  - ready
                  - current
                  type: object
                type: array
              removedIds:
                description: The ids in the node pools' `removedIds` that Sluice has accepted. Sluice compares the spec with
                  this list, so that a mistake in a later change doesn't remove another broker.
                items:
                  type: integer
                  format: int64
                type: array
              listeners:
                description: Addresses of the listeners.
                items:
                  description: Address at which clients connect to a listener.
                  properties:
                    name:
                      description: Name of the listener.
                      type: string
                    bootstrapServers:
                      description: Value for `bootstrap.servers`.
                      type: string
                    authentication:
                      type: string
                      description: How clients authenticate at the listener.
                    tls:
                      type: boolean
                      description: '`false` if connections aren''t encrypted. Not set for listeners that use TLS.'
                    user:
                      type: string
                      description: 'On a listener without authentication: the User that every connection acts as.'
                  required:
                  - name
                  - bootstrapServers
                  type: object
                type: array
              openListeners:
                description: Listeners without authentication, and the clients that still use them.
                items:
                  description: A listener without authentication, and its use.
                  properties:
                    name:
                      description: Name of the listener.
                      type: string
                    user:
                      description: The User object that the listener names.
                      type: string
                    closed:
                      type: string
                      description: The reason that the listener allows nothing. Missing while the User's ACLs apply.
                    servedSince:
                      format: date-time
                      type: string
                      description: Since when all brokers are known to have the listener. Missing on a standby and during
                        a restore, because the clients use another cluster then.
                    clients:
                      items:
                        description: A client that has connected to an open listener.
                        properties:
                          address:
                            description: The client's address, as brokers see it.
                            type: string
                          lastUsed:
                            format: date-time
                            type: string
                            description: When the client was last connected, to the minute. Missing if that was in the last
                              ten minutes. If brokers no longer report the client, this is the time at which Sluice noticed
                              that.
                        required:
                        - address
                        type: object
                      type: array
                      description: Clients that were connected in the last week. Lists at most 20, the most recent first.
                    moreClients:
                      type: boolean
                      description: True if brokers have seen more clients in the last week than `clients` lists.
                    unusedSince:
                      format: date-time
                      type: string
                      description: No broker has reported a client since this time. It is never earlier than `servedSince`.
                        Missing while the listener is in use, and while a broker doesn't respond.
                    unused:
                      description: The record from which `unusedSince` continues after a broker was unavailable or has restarted.
                        Missing while the listener is in use.
                      properties:
                        since:
                          description: Start of the period, to the minute. A broker forgets its clients when it restarts,
                            so each restart moves the start forward by the time that the broker hadn't reported yet.
                          format: date-time
                          type: string
                        checkedAt:
                          description: When all brokers last reported. Updated every half hour. If a broker starts more than
                            an hour after the last reports, the period begins again.
                          format: date-time
                          type: string
                      required:
                      - since
                      - checkedAt
                      type: object
                    confirmedAt:
                      format: date-time
                      type: string
                      description: When all brokers last confirmed that the listener has been unused for a week. Updated every
                        hour. Missing if it hasn't been unused for that long.
                  required:
                  - name
                  - user
                  type: object
                type: array
              storage:
                description: Usage of the brokers' disks. Sluice updates this field when a disk becomes nearly full, and when
                  the disk has enough free space again. A broker has no entry while Sluice can't measure its disk.
                items:
                  description: A broker's disk when `room` last changed, or its size.
                  properties:
                    broker:
                      description: Kafka's node id.
                      type: integer
                      format: int64
                    room:
                      description: 'State of the disk''s free space. `Low`: less than 10 % is free, or the disk will be full
                        within six hours at its current growth rate. `Filling`: it will be full within three days. `Enough`:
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
                      description: Disk usage when Sluice last updated this entry. The metrics report the current usage.
                      type: string
                    fullAt:
                      type: string
                      description: When the disk will be full, estimated from its growth when Sluice last updated this entry.
                    shared:
                      type: boolean
                      description: Set if the volume is part of a much larger file system, such as the disk of a Kubernetes
                        node. The other fields then describe that file system, and `room` remains `Enough` while the broker
                        stores less than its claim and at least five times the claim, and 10Gi, are free.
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
              volumes:
                description: The volumes that contain brokers' records. Neither retention nor an Erasure removes records from
                  a volume that no broker uses.
                items:
                  description: A volume that contains a broker's records.
                  properties:
                    broker:
                      description: Kafka's node id.
                      type: integer
                      format: int64
                    claim:
                      description: Name of the PersistentVolumeClaim.
                      type: string
                    persistentVolume:
                      type: string
                      description: Name of the PersistentVolume. Not set until the claim is bound.
                    state:
                      description: '`InUse`: the volume belongs to a broker of the cluster. `Retired`: the broker was removed,
                        and its claim was kept. `Released`: the claim was deleted, but its PersistentVolume still exists.'
                      enum:
                      - InUse
                      - Retired
                      - Released
                      type: string
                  required:
                  - broker
                  - claim
                  - state
                  type: object
                type: array
              strayFolders:
                description: Brokers that have stray folders (leftover data of moved or deleted replicas), and brokers whose
                  disks Sluice can't check for them.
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
                      description: Number of stray folders at the last check. Not set if Sluice hasn't seen any.
                      format: int64
                    size:
                      type: string
                      description: Size of the records in these folders.
                    topics:
                      type: integer
                      description: Number of topics that these folders belong to. Not set while Sluice can't check the disk.
                      format: int64
                    largest:
                      description: The largest folder of each topic, followed by the other folders. The status lists at most
                        200 folders for all brokers together.
                      items:
                        description: A stray folder on a broker's disk.
                        properties:
                          name:
                            description: Name of the directory in `/var/lib/kafka/data`.
                            type: string
                          topic:
                            description: Name of the topic. Kafka shortens a very long name.
                            type: string
                          partition:
                            description: Number of the partition.
                            type: integer
                            format: int64
                          size:
                            description: Size of the records in the folder.
                            type: string
                        required:
                        - name
                        - topic
                        - partition
                        - size
                        type: object
                      type: array
                    message:
                      description: Why the stray folders haven't been deleted, or why Sluice can't check the disk for them.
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
                      description: Unavailable brokers that Sluice didn't wait for.
                      items:
                        type: integer
                        format: int64
                      type: array
                    allowedAt:
                      description: When Sluice recorded the confirmation, before it started the election.
                      type: string
                    leader:
                      type: integer
                      description: The broker that became leader. Not set until a leader is elected.
                      format: int64
                    overtaken:
                      default: false
                      description: True if Sluice can't determine whether the election took place, because the leader changed
                        or the topic was deleted while the operator was down.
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
              sickLeaders:
                description: Brokers that are the only in-sync replica of partitions that they lead, while their followers
                  are in sync under other leaders.
                items:
                  description: A broker that sends heartbeats, but doesn't serve its followers.
                  properties:
                    broker:
                      description: The broker's id.
                      type: integer
                      format: int64
                    since:
                      description: When Sluice recognized the broker as a sick leader.
                      type: string
                  required:
                  - broker
                  - since
                  type: object
                type: array
              sickLeaderStops:
                description: The latest stops that Sluice made because `spec.failover.sickLeader` is `Restart`.
                items:
                  description: A stop of a sick leader that Sluice made by itself.
                  properties:
                    broker:
                      description: The broker's id.
                      type: integer
                      format: int64
                    at:
                      description: When Sluice stopped the broker.
                      type: string
                    podUid:
                      description: UID of the pod that Sluice stopped.
                      type: string
                    generation:
                      description: The cluster's `metadata.generation` at that time.
                      type: integer
                      format: int64
                    keptStopped:
                      type: boolean
                      description: True while Sluice keeps the broker stopped.
                  required:
                  - broker
                  - at
                  - podUid
                  - generation
                  type: object
                type: array
              caSecretName:
                type: string
                description: Secret with the CA certificate (`ca.crt`) that clients must trust.
              logins:
                type: boolean
                description: True once all nodes support several sets of credentials (logins) for one User. Rotating and revoking
                  credentials requires this support. Once true, the field remains true.
              checkedImage:
                description: Whether `spec.image` supports key rotation.
                properties:
                  name:
                    description: The value of `spec.image` that was checked.
                    type: string
                  hasLoginClasses:
                    description: Whether the image contains the Java classes for key rotation.
                    type: boolean
                required:
                - name
                - hasLoginClasses
                type: object
              keys:
                description: Ages of the cluster's certificates and CAs, and the progress of their rotation.
                properties:
                  certificates:
                    description: Certificates of the brokers' listeners.
                    properties:
                      since:
                        format: date-time
                        type: string
                        description: When the CA or certificate was created, or when it replaced the previous one.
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
                        description: The current step of a replacement, and what that step is waiting for.
                      signsAt:
                        format: date-time
                        type: string
                        description: When the listeners' new CA begins to sign certificates, or when brokers begin to present
                          a certificate from a new root CA. Clients must have loaded the new `ca.crt` by then.
                      formerTrustedUntil:
                        format: date-time
                        type: string
                        description: Nodes accept certificates from a previous CA until this time at the latest.
                      rotations:
                        type: integer
                        description: Number of replacements of the CA or certificate that the audit log has recorded.
                        format: int64
                      request:
                        type: string
                        description: 'The last replacement request that Sluice has processed: the value of an annotation such
                          as `sluice.dev/rotate-ca`.'
                      refused:
                        type: string
                        description: Why Sluice rejected the replacement request that the `request` field shows.
                    type: object
                  ca:
                    description: The CA that signs the listeners' certificates, and that clients trust.
                    properties:
                      since:
                        format: date-time
                        type: string
                        description: When the CA or certificate was created, or when it replaced the previous one.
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
                        description: The current step of a replacement, and what that step is waiting for.
                      signsAt:
                        format: date-time
                        type: string
                        description: When the listeners' new CA begins to sign certificates, or when brokers begin to present
                          a certificate from a new root CA. Clients must have loaded the new `ca.crt` by then.
                      formerTrustedUntil:
                        format: date-time
                        type: string
                        description: Nodes accept certificates from a previous CA until this time at the latest.
                      rotations:
                        type: integer
                        description: Number of replacements of the CA or certificate that the audit log has recorded.
                        format: int64
                      request:
                        type: string
                        description: 'The last replacement request that Sluice has processed: the value of an annotation such
                          as `sluice.dev/rotate-ca`.'
                      refused:
                        type: string
                        description: Why Sluice rejected the replacement request that the `request` field shows.
                    type: object
                  clientsCa:
                    description: The CA that signs Users' certificates.
                    properties:
                      since:
                        format: date-time
                        type: string
                        description: When the CA or certificate was created, or when it replaced the previous one.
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
                        description: The current step of a replacement, and what that step is waiting for.
                      signsAt:
                        format: date-time
                        type: string
                        description: When the listeners' new CA begins to sign certificates, or when brokers begin to present
                          a certificate from a new root CA. Clients must have loaded the new `ca.crt` by then.
                      formerTrustedUntil:
                        format: date-time
                        type: string
                        description: Nodes accept certificates from a previous CA until this time at the latest.
                      rotations:
                        type: integer
                        description: Number of replacements of the CA or certificate that the audit log has recorded.
                        format: int64
                      request:
                        type: string
                        description: 'The last replacement request that Sluice has processed: the value of an annotation such
                          as `sluice.dev/rotate-ca`.'
                      refused:
                        type: string
                        description: Why Sluice rejected the replacement request that the `request` field shows.
                    type: object
                  quorumCa:
                    description: The CA that secures connections to the controllers.
                    properties:
                      since:
                        format: date-time
                        type: string
                        description: When the CA or certificate was created, or when it replaced the previous one.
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
                        description: The current step of a replacement, and what that step is waiting for.
                      signsAt:
                        format: date-time
                        type: string
                        description: When the listeners' new CA begins to sign certificates, or when brokers begin to present
                          a certificate from a new root CA. Clients must have loaded the new `ca.crt` by then.
                      formerTrustedUntil:
                        format: date-time
                        type: string
                        description: Nodes accept certificates from a previous CA until this time at the latest.
                      rotations:
                        type: integer
                        description: Number of replacements of the CA or certificate that the audit log has recorded.
                        format: int64
                      request:
                        type: string
                        description: 'The last replacement request that Sluice has processed: the value of an annotation such
                          as `sluice.dev/rotate-ca`.'
                      refused:
                        type: string
                        description: Why Sluice rejected the replacement request that the `request` field shows.
                    type: object
                type: object
              firstExpiry:
                description: The certificate that expires first, among the cluster's CAs, its nodes' certificates and the
                  certificates that you provide for listeners.
                properties:
                  certificate:
                    description: Which certificate it is, in words.
                    type: string
                  expires:
                    description: When the certificate expires, unless it is renewed before then.
                    format: date-time
                    type: string
                required:
                - certificate
                - expires
                type: object
              restore:
                description: Status of the restore from an archive (`spec.restoreFrom`).
                properties:
                  phase:
                    description: '`Pending`: nothing has been written yet, and `message` explains why. `Abandoned`: `spec.restoreFrom`
                      was removed before the restore finished, or has been removed to open a standby. `Refused`: this Kafka
                      cluster is in use, and nothing is restored. The cluster''s other objects wait until the phase is `Completed`,
                      `Abandoned` or `Refused`.'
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
                    description: Current progress, or the result.
                    type: string
                  kafkaId:
                    type: string
                    description: Id of the Kafka cluster that is being restored.
                  archiveId:
                    type: string
                    description: Id of the archive in the bucket.
                  commit:
                    type: integer
                    description: Number of the archive commit that contains the restore point.
                    format: int64
                  newestCommit:
                    type: integer
                    description: Number of the archive commit that contained the newest restore point at planning time.
                    format: int64
                  pointTime:
                    type: string
                    description: Time of the restore point.
                  planHash:
                    type: string
                    description: Hash of the plan, which approvals refer to.
                  missingOffsets:
                    type: integer
                    description: While a restore is waiting for approval, the number of its offsets that the archive doesn't
                      contain.
                    format: int64
                  timeline:
                    type: integer
                    description: Before a standby has started, the number of the archive generation that it is going to follow.
                      If a standby has opened without waiting for the archive, the generation that it followed.
                    format: int64
                  leftBehind:
                    items:
                      type: string
                    type: array
                    description: While the opening of a standby is waiting for approval, the topics that `allowMissing` listed
                      before `spec.restoreFrom` was removed.
                  approval:
                    description: The approvals that allowed the restore to start.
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
                    description: Percentage of the planned offsets restored so far.
                    format: int64
                  records:
                    type: integer
                    description: Number of records restored so far, excluding Sluice's own topics.
                    format: int64
                  bytes:
                    type: integer
                    description: Bytes of record batches restored so far, excluding Sluice's own topics.
                    format: int64
                  totalBytes:
                    type: integer
                    description: Expected size of all planned topics in bytes, counting one replica of each partition. It
                      includes sizes that are estimates.
                    format: int64
                  largestTopics:
                    items:
                      description: The size of a topic in a restore's plan.
                      properties:
                        name:
                          description: Name of the topic.
                          type: string
                        bytes:
                          description: Expected size of the restored topic in bytes, counting one replica of each partition.
                          type: integer
                          format: int64
                        estimated:
                          type: boolean
                          description: True if the size may be inaccurate, because the topic is compacted or its size in the
                            original cluster is unknown. An estimated size blocks a restore only if the topic had that size
                            in the original cluster.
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
                    description: Bytes restored per second, averaged over the last minute.
                    format: int64
                  secondsLeft:
                    type: integer
                    description: Estimated time until all records are restored.
                    format: int64
                  missing:
                    items:
                      type: string
                    type: array
                    description: The missing offsets and damaged objects that are blocking the restore, as entries for `spec.restoreFrom.allowMissing`.
                  startTime:
                    type: string
                    description: When Sluice began to create the topics.
                  completionTime:
                    type: string
                    description: When the restore was completed or abandoned.
                  warnings:
                    description: Ways in which the restored cluster differs from the original cluster, such as gaps.
                    items:
                      type: string
                    type: array
                  applications:
                    items:
                      description: A step that you have to take for applications of one type before they use this cluster.
                      properties:
                        type:
                          description: Type of the applications. `Checkpoints` is always listed, because Sluice can't recognize
                            jobs that store offsets outside Kafka.
                          enum:
                          - KafkaStreams
                          - KafkaConnect
                          - Checkpoints
                          type: string
                        names:
                          items:
                            type: string
                          type: array
                          description: The first 100 application ids for Kafka Streams, or offsets topics for Kafka Connect.
                        count:
                          type: integer
                          description: Number of recognized applications of this type.
                          format: int64
                        message:
                          description: What you have to do.
                          type: string
                      required:
                      - type
                      - message
                      type: object
                    type: array
                    description: The steps that your applications need before they use this cluster, which Sluice can't take
                      for you.
                  standby:
                    description: The state of the standby, if `spec.restoreFrom.follow` is set.
                    properties:
                      id:
                        description: Id of this standby, for `spec.restoreFrom.promote.standbyId`.
                        type: string
                      state:
                        description: '`Filling`: at least one topic is being copied from its start. `Following`: all topics
                          are filled, and the standby copies new records. `SwitchingOver`: the primary is closing, and you
                          can still cancel. `Promoting`: a failover is in progress, or a switchover is taking its last steps
                          and can no longer be cancelled. `Promoted`: this cluster is the primary.'
                        enum:
                        - Filling
                        - Following
                        - SwitchingOver
                        - Promoting
                        - Promoted
                        type: string
                      primaryKafkaId:
                        description: Id of the Kafka cluster that this standby follows, or has replaced.
                        type: string
                      timeline:
                        description: Number of the archive generation that this standby follows.
                        type: integer
                        format: int64
                      completeUntil:
                        type: string
                        description: The filled topics contain all records that the primary had committed by this time.
                      delaySeconds:
                        type: integer
                        description: Age of `completeUntil` when the status was written. A disaster at that moment would have
                          lost at most the records of that many seconds.
                        format: int64
                      groupsTime:
                        type: string
                        description: Time of the restore point from which the consumer groups' offsets were last set.
                      filling:
                        items:
                          type: string
                        type: array
                        description: The first 100 topics that are being filled.
                      lostOnPrimary:
                        items:
                          type: string
                        type: array
                        description: Before the promotion, the first 100 topics of which the primary has lost records, for
                          example in an unclean election. The standby keeps its copies of these topics until you fail over
                          or delete them on the standby.
                      switchoverBlockers:
                        items:
                          type: string
                        type: array
                        description: The reasons why a switchover wouldn't start now. Not set if it would.
                      failoverBlockers:
                        items:
                          type: string
                        type: array
                        description: The reasons why a failover wouldn't finish now. Not set if it would.
                      stopClientsBecause:
                        type: string
                        description: The reason why Sluice can't close the primary. If it is set, a switchover requires `clientsStopped`.
                      longTransactions:
                        items:
                          type: string
                        type: array
                        description: Before the promotion, up to 20 transactional ids that have an open transaction on the
                          primary with a timeout of more than a minute. A switchover aborts these transactions, so stop their
                          producers first. Final numbers are replaced with `*`. Not set if the primary's operator can't report
                          them.
                      promotion:
                        description: The kind of promotion that is in progress, or that has finished.
                        enum:
                        - Switchover
                        - Failover
                        type: string
                      incomplete:
                        items:
                          type: string
                        type: array
                        description: After the promotion, the first 100 topics that may also be missing records from before
                          `completeUntil`, that contain state that is newer than the groups' offsets, whose groups couldn't
                          get their last offsets, or that may still contain an erased key.
                      previousPrimary:
                        description: After the promotion, the state of the cluster that was the primary.
                        properties:
                          state:
                            description: '`Closed` if its operator has confirmed that it rejects writes, and otherwise `MayBeOpen`.'
                            enum:
                            - MayBeOpen
                            - Closed
                            type: string
                          message:
                            description: What is known about the previous primary, and what you have to do.
                            type: string
                          strandedOffsets:
                            type: integer
                            description: Number of offsets that only the previous primary has. Not set until its operator
                              has counted them.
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
                            description: The first 100 ranges of these offsets.
                        required:
                        - state
                        - message
                        type: object
                      hasRestorePoint:
                        type: boolean
                        description: After the promotion, whether the archive contains a restore point of this cluster.
                    required:
                    - id
                    - state
                    - primaryKafkaId
                    - timeline
                    type: object
                required:
                - phase
                type: object
              demoted:
                type: boolean
                description: True if a standby has replaced this cluster, for as long as the cluster remains closed.
              upgrade:
                description: Status of the latest upgrade.
                properties:
                  phase:
                    description: '`Progressing`, `RollingBack`, `RolledBack` (the upgrade isn''t retried until the spec changes),
                      `Reverted` (the change was removed from the spec), or `Complete`.'
                    enum: &id039
                    - Progressing
                    - RollingBack
                    - RolledBack
                    - Reverted
                    - Complete
                    type: string
                  target:
                    description: 'Target of the upgrade, as two hashes: one of the spec, and one of the Sluice release that
                      creates the pods.'
                    type: string
                  what:
                    description: What the upgrade changes.
                    type: string
                  cause:
                    description: '`Spec`: the spec has changed. `Release`: another release of Sluice generates different pods
                      from the same spec. In that case, nodes restart only in maintenance windows, unless `atOnce` is true.'
                    enum:
                    - Spec
                    - Release
                    type: string
                    default: Spec
                  atOnce:
                    default: false
                    description: True if you requested that nodes restart without waiting for a maintenance window.
                    type: boolean
                  fromVersion:
                    type: string
                    description: Kafka version of the nodes when the upgrade started.
                  toVersion:
                    type: string
                    description: Kafka version after the upgrade.
                  startedAt:
                    description: When the upgrade started, or continued with a changed spec.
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
                          description: When the node's upgrade started.
                          type: string
                        ready:
                          default: false
                          description: Whether the node was ready at the latest check.
                          type: boolean
                        interruptions:
                          default: 0
                          description: How many times the node has become unready since it was upgraded, or since the last
                            soak. Evictions and lost Kubernetes nodes aren't counted.
                          type: integer
                          format: int64
                        hopelessSince:
                          type: string
                          description: When the node started crashing, or failing to pull its image. Not set otherwise.
                        behindSince:
                          type: string
                          description: Start of the period in which the node, although ready, has made no progress in catching
                            up with the other nodes. Not set once it has caught up.
                        caughtUp:
                          type: boolean
                          description: Whether the node has caught up with the other nodes since it was upgraded.
                        replicasBehind:
                          type: integer
                          description: Number of the node's replicas that weren't in sync at `behindSince`. The node is making
                            progress if this number falls, or if its replicas lag by fewer records.
                          format: int64
                        wasReady:
                          type: boolean
                          description: True if the node has been ready since it was upgraded, and then became unready.
                        waitsFor:
                          type: string
                          description: What the node is waiting for, if the cause is unrelated to the upgrade. Such a wait
                            doesn't cause a rollback.
                        waitedUntil:
                          type: string
                          description: When the node last stopped waiting for something unrelated to the upgrade, or finished
                            catching up. The progress deadline and the analysis are measured from this time.
                        excusedCrash:
                          type: string
                          description: When the node's container last exited for a reason unrelated to the upgrade.
                      required:
                      - id
                      - since
                      type: object
                    type: array
                  soaked:
                    default: 0
                    description: Number of upgraded nodes at the end of the last successful observation period (soak).
                    type: integer
                    format: int64
                  baseline:
                    description: Latency, load and clients measured on nodes that weren't upgraded yet, if available.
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
                        description: Median percentage of time that request handlers were busy, by node role.
                        type: object
                      gcPercent:
                        additionalProperties:
                          type: integer
                          format: int64
                        description: Median percentage of time spent in garbage collection, by node role.
                        type: object
                      sampledAt:
                        type: string
                        description: When Sluice sampled the nodes and their clients.
                      nodes:
                        description: Measurements of each node.
                        items:
                          description: Measurements of one node before its upgrade.
                          properties:
                            id:
                              description: Kafka's node id.
                              type: integer
                              format: int64
                            latencyMillis:
                              additionalProperties:
                                type: integer
                                format: int64
                              description: Median latency of the probe through this broker, by operation.
                              type: object
                            busyPercent:
                              type: integer
                              description: Percentage of time that request handlers were busy.
                              format: int64
                            gcPercent:
                              type: integer
                              description: Percentage of time spent in garbage collection.
                              format: int64
                            failuresPerHour:
                              additionalProperties:
                                type: integer
                                format: int64
                              type: object
                              description: Failed logins, closed connections and error responses of the broker's clients in
                                an hour, by listener or request. Not set if the broker's counters weren't read.
                            canaryRank:
                              type: integer
                              description: How well clients would test this broker. Sluice prefers the broker with the highest
                                rank as the canary.
                              format: int64
                          required: &id040
                          - id
                          type: object
                        type: array
                      steadyOffsets:
                        items:
                          description: Offsets in one topic that have grown in every sample.
                          properties:
                            topic:
                              description: The topic.
                              type: string
                            group:
                              type: string
                              description: The consumer group that commits the offsets. Not set for the topic's end offsets.
                            partitions:
                              description: Numbers of the partitions.
                              items:
                                type: integer
                                format: int64
                              type: array
                          required: &id041
                          - topic
                          - partitions
                          type: object
                        type: array
                        description: The offsets that Sluice expects to keep growing. Not set if the clients weren't sampled.
                    type: object
                  soak:
                    description: Progress of the running soak.
                    properties:
                      since:
                        type: string
                        description: Since when all upgraded nodes have been serving clients. Not set while the clock is stopped.
                      earlierSeconds:
                        default: 0
                        description: Seconds of this soak that passed before the clock stopped.
                        type: integer
                        format: int64
                    type: object
                  clients:
                    type: string
                    description: 'Result of the check of clients in the last soak that passed: which clients tested the upgraded
                      brokers, that none did, or why Sluice didn''t check them.'
                  clientsFailingSince:
                    type: string
                    description: Since when the upgrade has been paused because clients fail on upgraded brokers.
                  clientFailuresAccepted:
                    type: boolean
                    description: True if failures of clients don't stop this upgrade, because you accepted them with the annotation
                      `sluice.dev/upgrade-accept`.
                  evidence:
                    description: Why the upgrade was rolled back.
                    items:
                      type: string
                    type: array
                  withdrawn:
                    type: boolean
                    description: True if the upgrade is rolled back because you removed the change from the spec.
                  retry:
                    type: string
                    description: Value of the annotation `sluice.dev/upgrade-retry` when the upgrade started. Setting another
                      value retries the upgrade.
                required:
                - phase
                - target
                - what
                - startedAt
                type: object
              settingsTrial:
                description: Status of the latest trial of tightened limits on one broker.
                properties:
                  phase:
                    description: '`Progressing`, `RollingBack`, `RolledBack` (the values aren''t tried again until they change),
                      `Reverted` (the values have changed, or the trial was interrupted and begins again), or `Complete`.'
                    enum: *id039
                    type: string
                  values:
                    additionalProperties:
                      type: string
                    description: The limits that are tried. A limit that was removed from `spec.config` has Kafka's default.
                    type: object
                  startedAt:
                    description: When the trial started.
                    type: string
                  endedAt:
                    type: string
                    description: When the trial ended.
                  broker:
                    type: integer
                    description: The broker that gets the limits first. Not set until the clients have been sampled.
                    format: int64
                  baseline:
                    description: The clients' behavior before the trial.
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
                        description: Median percentage of time that request handlers were busy, by node role.
                        type: object
                      gcPercent:
                        additionalProperties:
                          type: integer
                          format: int64
                        description: Median percentage of time spent in garbage collection, by node role.
                        type: object
                      sampledAt:
                        type: string
                        description: When Sluice sampled the nodes and their clients.
                      nodes:
                        description: Measurements of each node.
                        items:
                          description: Measurements of one node before its upgrade.
                          properties:
                            id:
                              description: Kafka's node id.
                              type: integer
                              format: int64
                            latencyMillis:
                              additionalProperties:
                                type: integer
                                format: int64
                              description: Median latency of the probe through this broker, by operation.
                              type: object
                            busyPercent:
                              type: integer
                              description: Percentage of time that request handlers were busy.
                              format: int64
                            gcPercent:
                              type: integer
                              description: Percentage of time spent in garbage collection.
                              format: int64
                            failuresPerHour:
                              additionalProperties:
                                type: integer
                                format: int64
                              type: object
                              description: Failed logins, closed connections and error responses of the broker's clients in
                                an hour, by listener or request. Not set if the broker's counters weren't read.
                            canaryRank:
                              type: integer
                              description: How well clients would test this broker. Sluice prefers the broker with the highest
                                rank as the canary.
                              format: int64
                          required: *id040
                          type: object
                        type: array
                      steadyOffsets:
                        items:
                          description: Offsets in one topic that have grown in every sample.
                          properties:
                            topic:
                              description: The topic.
                              type: string
                            group:
                              type: string
                              description: The consumer group that commits the offsets. Not set for the topic's end offsets.
                            partitions:
                              description: Numbers of the partitions.
                              items:
                                type: integer
                                format: int64
                              type: array
                          required: *id041
                          type: object
                        type: array
                        description: The offsets that Sluice expects to keep growing. Not set if the clients weren't sampled.
                    type: object
                  podUid:
                    type: string
                    description: The broker's pod at the time when the limits took effect.
                  soakSince:
                    type: string
                    description: Since when the broker serves clients with the limits.
                  clients:
                    type: string
                    description: Which clients have tested the limits, if the trial passed.
                  evidence:
                    description: Why the limits were rolled back.
                    items:
                      type: string
                    type: array
                  retry:
                    type: string
                    description: Value of the annotation `sluice.dev/upgrade-retry` when the trial started. Setting another
                      value retries the trial.
                required:
                - phase
                - values
                - startedAt
                type: object
              changedSettings:
                additionalProperties:
                  type: string
                description: When Sluice last changed each dynamic Kafka setting on the running brokers. If clients fail during
                  an upgrade, the message lists the recent changes, because they can take effect at a restart.
                type: object
              features:
                description: Feature levels that can be raised after an upgrade. Until they are raised, you can return to
                  the older Kafka version.
                items:
                  description: A feature level that can be raised, now that every node runs the new version.
                  properties:
                    name:
                      description: Name of the feature.
                      type: string
                    level:
                      description: Currently finalized level.
                      type: integer
                      format: int64
                    to:
                      description: Level to which the feature can be raised.
                      type: integer
                      format: int64
                    irreversible:
                      description: True if the level can't be lowered again, so that older Kafka versions can no longer run
                        the cluster.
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
                  levels again, set another value with `kubectl annotate --field-manager=sluice-cli`.
              roll:
                type: string
                description: Last value of the annotation `sluice.dev/roll` that Sluice has seen. To restart nodes again,
                  set another value with `kubectl annotate --field-manager=sluice-cli`.
              rebalance:
                type: string
                description: Last value of the annotation `sluice.dev/rebalance` that Sluice has seen. To rebalance again,
                  set another value with `kubectl annotate --field-manager=sluice-cli`.
              rebalanceAdvice:
                description: Set while a rebalance would make the load of the brokers clearly more even. Sluice never starts
                  a rebalance automatically.
                properties:
                  by:
                    description: The value for the `--by` flag of `kubectl sluice rebalance`.
                    enum:
                    - bytes
                    - traffic
                    type: string
                  exclude:
                    description: The exclusions of the last rebalance, which this advice takes into account.
                    items:
                      type: string
                    type: array
                  message:
                    description: Describes what is uneven.
                    type: string
                required:
                - by
                - message
                type: object
              restart:
                description: The latest request to restart one node with the annotation `sluice.dev/restart`.
                properties:
                  request:
                    description: The value of the annotation `sluice.dev/restart`.
                    type: string
                  node:
                    type: integer
                    description: Id of the node. Not set if the value is malformed.
                    format: int64
                  by:
                    type: string
                    description: The user who requested the restart.
                  requestedAt:
                    description: When Sluice first saw the request.
                    type: string
                  state:
                    description: '`Waiting`: the node can''t be restarted yet. `Restarting`: its pod has been deleted. `Restarted`:
                      the node is ready again, and has caught up. `Withdrawn`: the annotation was removed before the restart.
                      `Ignored`: the request can''t be carried out.'
                    enum:
                    - Waiting
                    - Restarting
                    - Restarted
                    - Withdrawn
                    - Ignored
                    type: string
                  message:
                    type: string
                    description: What the restart is waiting for, or why the request is ignored.
                  warnings:
                    description: Effects of the restart on clients, which waiting couldn't have avoided.
                    items:
                      type: string
                    type: array
                  podUid:
                    type: string
                    description: UID of the pod that the node had at the time of the request. Sluice deletes only this pod,
                      so that the node is restarted only once.
                  handled:
                    description: Hashes of the last 100 values of the annotation. If one of these values is set again, for
                      example by a GitOps tool, no node is restarted.
                    items:
                      type: string
                    type: array
                required:
                - request
                - requestedAt
                - state
                type: object
              strayDeletion:
                description: The latest request to delete stray folders with the annotation `sluice.dev/delete-stray`.
                properties:
                  request:
                    description: The value of the annotation `sluice.dev/delete-stray`.
                    type: string
                  by:
                    type: string
                    description: The user who requested the deletion.
                  state:
                    description: '`Waiting`: nothing has been deleted yet. `Deleting`: the audit log contains the request,
                      and the deletion has started. `Deleted`: all of the folders are gone. `Refused`: the request has ended,
                      and nothing was deleted. `Stopped`: the request has ended during the deletion, and some folders may
                      remain.'
                    enum:
                    - Waiting
                    - Deleting
                    - Deleted
                    - Refused
                    - Stopped
                    type: string
                  message:
                    type: string
                    description: What the deletion is waiting for, or why it was refused or stopped.
                  handled:
                    description: Hashes of the last 100 values of the annotation. If one of these values is set again, for
                      example by a GitOps tool, nothing is deleted.
                    items:
                      type: string
                    type: array
                required:
                - request
                - state
                type: object
              nodeAudit:
                description: Requested restarts and drains that Sluice records in the audit log.
                properties:
                  drained:
                    description: The ids that Sluice last saw in the annotation `sluice.dev/drain`.
                    items:
                      type: integer
                      format: int64
                    type: array
                  unwritten:
                    description: Entries that Sluice will write as soon as Kafka accepts them.
                    items:
                      description: An entry that isn't in the audit log yet.
                      properties:
                        fact:
                          description: Kind of the entry.
                          type: string
                        key:
                          description: Distinguishes the entry from other entries of the same kind.
                          type: string
                        at:
                          description: Time of the entry.
                          type: string
                        node:
                          description: Id of the node.
                          type: integer
                          format: int64
                        by:
                          type: string
                          description: The user who made the request.
                        message:
                          description: Text of the entry.
                          type: string
                      required:
                      - fact
                      - key
                      - at
                      - node
                      - message
                      type: object
                    type: array
                type: object
            type: object
            default:
              observedGeneration: -1
        x-kubernetes-validations:
        - rule: '!has(self.spec.nodePools) || self.metadata.name.matches(''^[a-z][a-z0-9-]*$'')'
          message: metadata.name of a cluster that Sluice runs must start with a letter and contain only lower-case letters,
            digits and -, because Services are named after it
        - rule: '!has(self.spec.nodePools) || self.metadata.name.size() <= 40'
          message: metadata.name of a cluster that Sluice runs can't be longer than 40 characters, because Services are named
            after it
        - rule: '!has(self.spec.nodePools) || self.spec.nodePools.all(p, self.metadata.name.size() + p.name.size() <= 46)'
          message: 'metadata.name and the name of a node pool together can''t be longer than 46 characters, because pods are
            named after both: choose shorter names'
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
