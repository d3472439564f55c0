# Grows and shrinks the cluster of cluster.yaml with its load: kubectl apply -f autoscaler.yaml
# docs/reference/autoscaler.md explains the policy; kubectl logs deploy/kv-autoscaler shows every decision.

apiVersion: v1
kind: ConfigMap
metadata:
  name: kv-autoscaler
data:
  policy.toml: |
    provisioner = "kubernetes"

    [kubernetes]
    dc1 = "default/kv"               # data centre = "NAMESPACE/STATEFULSET"

    [nodes]
    least = 3
    most = 9
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: kv-autoscaler
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: kv-autoscaler
rules:
- apiGroups: [apps]
  resources: [statefulsets/scale]
  resourceNames: [kv]
  verbs: [get, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: kv-autoscaler
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: kv-autoscaler}
subjects:
- {kind: ServiceAccount, name: kv-autoscaler}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: kv-autoscaler
spec:
  replicas: 1                        # two would do no harm: of two changes to the same scale one is refused
  selector:
    matchLabels: {app: kv-autoscaler}
  template:
    metadata:
      labels: {app: kv-autoscaler}
    spec:
      serviceAccountName: kv-autoscaler
      securityContext: {runAsUser: 1000, runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}
      containers:
      - name: autoscaler
        image: resp-kv
        imagePullPolicy: IfNotPresent
        securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
        args: [autoscale, --policy, /etc/resp-kv/policy.toml, --at, "resp-kv:6379"]
        env:
        - name: REDISCLI_AUTH
          valueFrom: {secretKeyRef: {name: resp-kv, key: password}}
        resources:
          requests: {cpu: 50m, memory: 64Mi}
        volumeMounts:
        - {name: policy, mountPath: /etc/resp-kv}
      volumes:
      - name: policy
        configMap: {name: kv-autoscaler}
