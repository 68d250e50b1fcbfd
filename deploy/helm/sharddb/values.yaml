# Built from deploy/container/Dockerfile and pushed to a registry of yours. Required.
image: ""
# A Secret with ca.crt, node.crt and node.key, for `*.RELEASE-nodes.NAMESPACE.svc`. Required.
certificatesSecret: ""
# A Secret whose key `password` is the first password of the role postgres. Required.
passwordSecret: ""

# A Secret with tls.crt and tls.key, to offer TLS to clients. The certificate should name `RELEASE.NAMESPACE.svc`.
tlsSecret: ""
# A Secret whose ca.crt has the authorities that sign the certificates of clients.
clientCaSecret: ""
# A Secret whose key `keys` is a file of `sharddb key add`, to encrypt the volumes. Set it before they are made.
keySecret: ""
# Lines in the format of pg_hba.conf.
accessRules: ""
# Keeps the cluster version from rising, so that an upgrade can be taken back until `sharddb cluster finalize`.
holdClusterVersion: false

# Decommission a node before you lower this.
replicas: 3
storage:
  size: 100Gi
  # Empty for the cluster's default.
  className: ""
# A node plans for the limit of memory, and for the limit of processors or else their request.
resources:
  requests: {cpu: "2", memory: 4Gi}
  limits: {memory: 4Gi}
# Further arguments of `sharddb start`, such as [--memory, 4GB].
arguments: []
# Further variables, in the form of a container's `env`, such as [{name: SHARDDB_LOG_FORMAT, value: json}].
variables: []
# A change restarts the nodes, as a renewed certificate needs.
podAnnotations: {}
nodeSelector: {}
tolerations: []
