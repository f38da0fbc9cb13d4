# Appended to kind-config.yaml for tests, so that Kubernetes detects a dead node and replaces its pods within a minute
# instead of six. The intervals keep the proportions of their defaults. From Kubernetes 1.36 on, kind generates
# kubeadm's configuration in version v1beta4 and ignores the first patch, so that it takes six minutes again.
kubeadmConfigPatches:
  - |
    apiVersion: kubeadm.k8s.io/v1beta3
    kind: ClusterConfiguration
    apiServer:
      extraArgs:
        default-not-ready-toleration-seconds: "15"
        default-unreachable-toleration-seconds: "15"
    controllerManager:
      extraArgs:
        node-monitor-grace-period: 20s
        node-monitor-period: 2s
  - |
    kind: KubeletConfiguration
    nodeStatusUpdateFrequency: 4s
