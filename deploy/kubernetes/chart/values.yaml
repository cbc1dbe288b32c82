# docs/operating/deploying.md installs this chart. values.schema.json refuses values that are not described here.

# Objects are named after the release. Either of these changes that, to RELEASE-NAME or to NAME. The volumes have that
# name too, so the chart refuses to rename an installed cluster. As a dependency, it refuses a name that is taken.
nameOverride: ""
fullnameOverride: ""

# There is no published image: build one from deploy/docker/Dockerfile.
# Either its whole name, or { registry, repository, tag, digest, pullPolicy }. The tag defaults to the chart's version.
image:
imagePullSecrets: []

# At least 3. With 0, all nodes stop and keep their data. Also spelt replicaCount.
# A number from `kubectl scale` stays until this value changes.
replicas: 3

# After a change of the image, you can go back until you run `kvorum upgrade finish`.
holdUpgrade: false

# An existing Secret with admin.password, and with node.crt, node.key and ca.crt unless `tls` is set.
# Default: the name of the objects.
secret: ""

tls:
  # An existing Secret with tls.crt, tls.key and ca.crt.
  secret: ""
  # Or a CA issuer of cert-manager, such as { name: kvorum-ca }. Whoever can use it can add nodes.
  issuerRef: {}

clusterDomain: cluster.local
# Further names by which clients reach the Service.
hosts: []

service:
  type: ClusterIP
  annotations: {}

# Kubernetes does not let these change after the installation. Also spelt persistence: { size, storageClass }.
storage:
  size: 20Gi
  className: ""

# How long a pod may wait until it can be spared, or take to move its replicas away.
terminationGracePeriodSeconds: 3600

# Further options (docs/reference/configuration.md), such as [{ name: KVORUM_LOG_LEVEL, value: debug }].
# Also spelt extraEnv.
env: []

# Nodes size their caches by the memory limit, or else by the request. No CPU limit: a throttled leader misses its heartbeats.
resources:
  requests: { cpu: "1", memory: 2Gi }

# No two pods run where this label is the same. Empty: they may, as on a laptop.
antiAffinityKey: kubernetes.io/hostname
nodeSelector: {}
tolerations: []
# Replaces the rule of antiAffinityKey only if it has a podAntiAffinity.
affinity: {}
# Default: as evenly over the zones as the machines allow.
topologySpreadConstraints: []
priorityClassName: ""
podAnnotations: {}
podLabels: {}

# One pod that runs `kvorum backup`, if there is a destination.
backup:
  # s3://BUCKET/PREFIX
  url: ""
  # Or an existing PersistentVolumeClaim.
  claim: ""
  args: [--follow, --keep, "48"]
  # Such as AWS_REGION, or KVORUM_BACKUP_KEY from a Secret.
  env: []
  serviceAccount:
    # For web identity on EKS: { eks.amazonaws.com/role-arn: ROLE }.
    annotations: {}
  # For web identity elsewhere: the pod gets a token of its service account, and assumes this role with it.
  webIdentity:
    roleArn: ""
    audience: sts.amazonaws.com
  resources:
    requests: { cpu: 100m, memory: 512Mi }

# For the Prometheus operator.
monitoring:
  # An existing Secret whose key `token` has the grant read:_cluster. Creates a PodMonitor.
  tokenSecret: ""
  # --set-file monitoring.rules=deploy/monitoring/kvorum.rules.yml creates a PrometheusRule.
  rules: ""
  # --set-file monitoring.dashboard=deploy/monitoring/kvorum.dashboard.json creates a ConfigMap for Grafana.
  dashboard: ""
  # The labels by which your Prometheus selects monitors and rules.
  labels: {}
