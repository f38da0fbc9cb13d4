# The pod network, see main.go. kind applies this file. The next two lines are phrases that kind looks for: the first
# makes it insert the subnet of the pods, the second makes it add the variable CONTROL_PLANE_ENDPOINT.
# would you kindly template this file
# would you kindly patch this file
---
kind: ClusterRole
apiVersion: rbac.authorization.k8s.io/v1
metadata:
  name: network
rules:
  - apiGroups: [""]
    resources: ["nodes", "pods", "namespaces"]
    verbs: ["list", "watch"]
  - apiGroups: ["networking.k8s.io"]
    resources: ["networkpolicies"]
    verbs: ["list", "watch"]
---
kind: ClusterRoleBinding
apiVersion: rbac.authorization.k8s.io/v1
metadata:
  name: network
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: network
subjects:
- kind: ServiceAccount
  name: network
  namespace: kube-system
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: network
  namespace: kube-system
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: network
  namespace: kube-system
  labels:
    app: network
spec:
  selector:
    matchLabels:
      app: network
  template:
    metadata:
      labels:
        app: network
    spec:
      hostNetwork: true
      nodeSelector:
        kubernetes.io/os: linux
      tolerations:
      - operator: Exists
      priorityClassName: system-node-critical
      serviceAccountName: network
      containers:
      - name: network
        image: localhost/network:1
        imagePullPolicy: IfNotPresent
        env:
        - name: NODE_NAME
          valueFrom:
            fieldRef:
              fieldPath: spec.nodeName
        - name: POD_SUBNET
          value: {{ .PodSubnet }}
        readinessProbe:
          exec:
            command: ["/bin/busybox", "test", "-e", "/ready"]
          periodSeconds: 1
        volumeMounts:
        - name: cni-cfg
          mountPath: /etc/cni/net.d
        resources:
          requests:
            cpu: "50m"
            memory: "50Mi"
        securityContext:
          privileged: false
          capabilities:
            add: ["NET_RAW", "NET_ADMIN"]
      volumes:
      - name: cni-cfg
        hostPath:
          path: /etc/cni/net.d
---
