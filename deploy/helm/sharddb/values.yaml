# Built from deploy/container/Dockerfile and pushed to a registry of yours. Required.
image: ""
# A Secret with ca.crt, node.crt and node.key, for `*.RELEASE-nodes.NAMESPACE.svc`. Required.
certificatesSecret: ""
# A Secret whose key `password` is the first password of the role postgres. Required.
passwordSecret: ""

# Decommission a node before you lower this.
replicas: 3
storage:
  size: 100Gi
  # Empty for the cluster's default.
  className: ""
resources:
  requests: {cpu: "2", memory: 4Gi}
  limits: {memory: 4Gi}
# Further arguments of `sharddb start`, such as [--memory, 4GB].
arguments: []
nodeSelector: {}
tolerations: []
