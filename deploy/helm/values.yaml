# SPDX-License-Identifier: Apache-2.0
# Values of the chart; docs/kubernetes.md has examples. values.schema.json checks them.

image:
  # Where you have pushed the image of the Dockerfile.
  repository: azimuth
  # The version of the chart's appVersion if empty.
  tag: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# Three voters and any number of followers, with one configuration and one set of DNSSEC keys. A Job
# applies `config` and `zoneFiles` as a revision at the install and at each upgrade.
cluster:
  enabled: false
  # With autoscaling, its minimum counts.
  followers: 2
  # The chart makes the three Secrets below if their names are empty, and keeps them over upgrades.
  # `helm template` and Argo CD cannot keep them: name your own there.
  #
  # tls.crt, tls.key and ca.crt for azimuth-0 to azimuth-2, and for azimuth-0.azimuth-servers to
  # azimuth-2.azimuth-servers, if the StatefulSet is called azimuth.
  voterSecretName: ""
  # The same from the same authority, for *.azimuth.internal and no other name.
  followerSecretName: ""
  # `signing.secret`, which encrypts the DNSSEC keys, and `token`, which has the role admin in the API.
  # Make each with `openssl rand -hex 32`.
  secretName: ""

# Independent servers, without `cluster.enabled`. Each has its own changes by API, and only a single
# one may sign. With autoscaling, its minimum counts.
replicas: 2

# azimuth.yaml. Zone files are in zones/, secrets in /run/secrets/azimuth/. The chart sets node.state,
# node.api and, without hostNetwork, node.listen.
config:
  zones: {}

# Sections of azimuth.yaml as a text, which Helm leaves as it is. In `config` it sorts the keys, which
# changes the meaning of catalog.groups, and reads `country: NO` as false.
configText: ""

# Zone files by name: `example.org: |` and the text of the file. At most 1 MiB in all. Those that
# config.zones does not name are served as they are.
zoneFiles: {}

# A Secret whose keys become files in /run/secrets/azimuth/.
secretName: ""

# Larger zones, databases and the like: volumes and volumeMounts of the pod.
extraVolumes: []
extraVolumeMounts: []

service:
  type: LoadBalancer
  # Keeps the address of the client, which decides where it is sent.
  externalTrafficPolicy: Local
  # For LoadBalancer; empty lets the cluster choose.
  loadBalancerIP: ""
  loadBalancerClass: ""
  # For ClusterIP; empty lets the cluster choose.
  clusterIP: ""
  # PreferDualStack or RequireDualStack for IPv4 and IPv6; empty gives the first family of the cluster.
  ipFamilyPolicy: ""
  # Such as [IPv6, IPv4]. The first one cannot be changed later.
  ipFamilies: []
  annotations: {}

# Servers answer on the addresses of their nodes, one server on each. In a cluster this applies to the
# followers. With config.node.xdp they run as root, with four capabilities.
hostNetwork: false

# The user and the group of all pods.
userId: 1000

# The agent on each node, in the network of the node: docs/load.md.
agent:
  enabled: false
  # agent.yaml. Without `tokenFile` or `clientCa`, it listens on loopback only.
  config: {}
  # A Secret whose keys become files in /run/secrets/azimuth/.
  secretName: ""
  resources:
    requests: { cpu: 20m, memory: 128Mi }
  nodeSelector: {}
  tolerations: []

# Stops the servers that have a volume, and starts a pod with the first volume for `azimuth restore`.
restore: false

# The HTTP API, reached inside the cluster only. With hostNetwork it is on the addresses of the node.
api:
  port: 8443
  # What needs no token: `health` for the probes of Kubernetes alone, or also `metrics`.
  # Empty: `metrics` with a serviceMonitor, else `health`.
  withoutToken: ""

# A service account that may list and watch, for sources of the kind `kubernetes`:
# docs/discovery.md.
discovery:
  enabled: false
  # Empty: that of the release. ["*"]: all.
  namespaces: []
  # Add pods or nodes for labels that begin with `pod:` or `node:`, and nodes, ingresses or gateways for those roles.
  read: [endpointslices, services]
  serviceAccountAnnotations: {}

# A ServiceMonitor for the Prometheus operator.
serviceMonitor:
  enabled: false
  interval: 15s
  labels: {}

# In a cluster it scales the followers.
# Servers = queries per second ÷ queriesPerReplica, rounded up. Needs the metric
# dns_queries_per_second from the Prometheus adapter.
autoscaling:
  enabled: false
  minReplicas: 2
  maxReplicas: 10
  queriesPerReplica: 50000
  # A lower rate must last so long before a server is removed. Seconds.
  scaleDownSecs: 600

# Servers that an upgrade of Kubernetes may take out at the same time. For voters it is always 1.
disruptionBudget:
  maxUnavailable: 1

# The saved table, zones that were received or updated. Without it, they are lost with the pod.
# Voters need it. Followers have no volume: they fetch everything when they start.
persistence:
  enabled: true
  size: 2Gi
  storageClass: ""

# Of each server. The Jobs request little, and have the same limits.
#
# limits.memory defaults to 1Gi, or to the request if that is larger. A server refuses work that does
# not fit its limit. Without one it would count on all free memory of the node, and be killed or
# evicted: a container cannot see what the kubelet allows all pods together.
resources:
  requests: { cpu: "1", memory: 512Mi }

nodeSelector: {}
tolerations: []
affinity: {}
podAnnotations: {}
podLabels: {}
priorityClassName: ""
