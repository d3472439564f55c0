# A cluster of three nodes that may become more: kubectl apply -f cluster.yaml
#
# First its passwords, which the nodes do not start without:
#   kubectl create secret generic resp-kv --from-literal=password=$(openssl rand -hex 16) \
#       --from-literal=cluster-secret=$(openssl rand -hex 32)
#
# Then the image `resp-kv` (deploy/docker/Dockerfile) must be on the machines: push it to a registry that they
# reach, and write its full name here and in autoscaler.yaml, as in `image: registry.example.org/resp-kv:0.7.0`.
#
# Applications connect to resp-kv:6379. Sentinel clients, which leave a frozen node sooner, take kv-0.kv:26379,
# kv-1.kv:26379 and kv-2.kv:26379, and the master name mymaster. Cluster clients start at resp-kv:6379 too, and
# are then sent to port 7379 of each pod.
#
# Choose the mode before the first start. By default database 0 is spread over the pods, so it grows with them. An
# application that is made for one Redis or for Sentinel then takes a database from 1 to 15. With the args
# `--cluster-standalone, "yes"` it may take database 0 too, but each database must fit on one pod, and cluster
# clients cannot connect.
#
# For the layouts of docs/layouts.md, make a copy of the StatefulSet for each data centre: kv-a with `--node-dc, a`
# and `nodeSelector: {topology.kubernetes.io/zone: YOUR-ZONE}` in its pod's spec, and so on. Give each as many
# replicas as it has copies, and name all these pods in the cluster-seeds of each, as in kv-a-0.kv:16379.
# Pods must reach each other at their own addresses. Then add the layout's args to all:
#   zones:         --replication-factor, "a:1,b:1,c:1",
#   standby:       --replication-factor, "a:3,b:2",
#   active sites:  --replication-factor, "a:3,b:3",
#                  --read-consistency, "LOCAL_QUORUM", --write-consistency, "LOCAL_QUORUM",
#                  --user-consistency, "jobs READ QUORUM WRITE QUORUM",        (make that user with ACL SETUSER)
# Except in zones, clients must stay in their site: label its pods, and give it a Service that selects that label.

apiVersion: v1
kind: Service                        # a name for each pod, also of those that are only starting
metadata:
  name: kv
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: resp-kv}
  ports:
  - {name: redis, port: 6379}
  - {name: cluster-clients, port: 7379}
  - {name: read, port: 8379}
  - {name: bus, port: 16379}
  - {name: sentinel, port: 26379}
---
apiVersion: v1
kind: Service                        # for clients: any node serves any key
metadata:
  name: resp-kv
spec:
  selector: {app: resp-kv}
  ports:
  - {name: redis, port: 6379}
  - {name: sentinel, port: 26379}
---
apiVersion: policy/v1
kind: PodDisruptionBudget            # machines are drained one after the other
metadata:
  name: kv
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: resp-kv}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: kv
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role                           # a pod that is stopped asks whether it is to come back
metadata:
  name: kv
rules:
- apiGroups: [apps]
  resources: [statefulsets/scale]
  verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: kv
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: kv}
subjects:
- {kind: ServiceAccount, name: kv}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: kv
spec:
  serviceName: kv
  replicas: 3                        # take this out where an autoscaler decides: `apply` would set it back
  podManagementPolicy: Parallel      # the first three have to meet before one of them is ready
  selector:
    matchLabels: {app: resp-kv}
  template:
    metadata:
      labels: {app: resp-kv}
    spec:
      serviceAccountName: kv
      terminationGracePeriodSeconds: 86400       # who leaves hands over its data first, however long that takes
      securityContext:
        {runAsUser: 1000, runAsNonRoot: true, fsGroup: 1000, seccompProfile: {type: RuntimeDefault}}
      affinity:                      # a pod stays Pending until it has a machine of its own; on a laptop, remove this
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
          - topologyKey: kubernetes.io/hostname
            labelSelector:
              matchLabels: {app: resp-kv}
      initContainers:
      - name: prepare                # empties the volume of a node that has left
        image: resp-kv
        imagePullPolicy: IfNotPresent
        securityContext: &unprivileged {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
        args: [pod, prepare, /data]
        volumeMounts:
        - {name: data, mountPath: /data}
      containers:
      - name: node
        image: resp-kv
        imagePullPolicy: IfNotPresent
        securityContext: *unprivileged
        env:
        - name: POD_IP
          valueFrom: {fieldRef: {fieldPath: status.podIP}}
        - name: POD_NAME
          valueFrom: {fieldRef: {fieldPath: metadata.name}}
        - name: MACHINE
          valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
        - name: REDISCLI_AUTH
          valueFrom: {secretKeyRef: {name: resp-kv, key: password}}
        - name: CLUSTER_SECRET
          valueFrom: {secretKeyRef: {name: resp-kv, key: cluster-secret}}
        - name: RESP_KV_STOP_WAIT    # seconds that a stop waits for other pods; keep the grace period longer
          value: "600"
        command:                     # the secrets go to standard input, since `ps` shows arguments to everybody
        - sh
        - -c
        - |
          escaped() { printf %s "$1" | od -An -v -tx1 | tr -d '\n' | sed 's/ /\\x/g'; }
          exec env --block-signal=TERM,INT,QUIT resp-kv "$@" <<END
          requirepass "$(escaped "$REDISCLI_AUTH")"
          cluster-secret "$(escaped "$CLUSTER_SECRET")"
          END
        - resp-kv
        args: [
          serve, "-", --dir, /data, --bind, 0.0.0.0,
          --cluster-enabled, "yes",
          --cluster-seeds, "kv-0.kv:16379 kv-1.kv:16379 kv-2.kv:16379",
          --cluster-client-port, "7379",
          --cluster-announce-ip, $(POD_IP), --cluster-announce-hostname, $(POD_NAME).kv,
          --node-rack, $(MACHINE),
          --node-server, $(MACHINE),
          --sentinel-port, "26379", --sentinel-read-port, "8379",
          --metrics-port, "9479", --metrics-bind, 0.0.0.0]
        ports:
        - {name: redis, containerPort: 6379}
        - {name: cluster-clients, containerPort: 7379}
        - {name: read, containerPort: 8379}
        - {name: bus, containerPort: 16379}
        - {name: sentinel, containerPort: 26379}
        - {name: metrics, containerPort: 9479}
        readinessProbe:              # fails while the node copies data, so a rollout waits for it
          periodSeconds: 5
          httpGet: {path: /readyz, port: metrics}
        livenessProbe:               # passes during a long command
          periodSeconds: 10
          timeoutSeconds: 5
          failureThreshold: 6
          terminationGracePeriodSeconds: 30      # a node that hangs hands nothing over
          httpGet: {path: /healthz, port: metrics}
        startupProbe:                # the log of the last run is read first
          periodSeconds: 5
          failureThreshold: 120
          terminationGracePeriodSeconds: 30
          httpGet: {path: /healthz, port: metrics}
        lifecycle:
          preStop:                   # leaves if the set shall have fewer pods, or else waits for the others
            exec:
              command: [sh, -c, "exec resp-kv pod stop /data > /proc/1/fd/1 2>&1"]     # into the pod's log
        resources:
          requests: {cpu: "1", memory: 2Gi}
          limits: {memory: 2Gi}      # the node sizes itself by this
        volumeMounts:
        - {name: data, mountPath: /data}
  volumeClaimTemplates:
  - metadata:
      name: data
    spec:
      accessModes: [ReadWriteOnce]
      resources:
        requests: {storage: 100Gi}
