# Three nodes with TLS and a login. Create the Secret `kvorum` first: docs/operating/deploying.md.
# Written by scripts/manifest.sh from the chart with its default values.
---
# One, however many nodes there are: any two may hold the majority of a shard.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: { name: kvorum }
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app.kubernetes.io/name: kvorum }
---
apiVersion: v1
kind: ServiceAccount
metadata: { name: kvorum }
---
# A terminating node reads `replicas`, to tell a restart from its removal. A starting one looks up its zone.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: { name: kvorum }
rules:
  - { apiGroups: [apps], resources: [statefulsets], resourceNames: [kvorum], verbs: [get] }
  - { apiGroups: [discovery.k8s.io], resources: [endpointslices], verbs: [list] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: { name: kvorum }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: kvorum }
subjects:
  - { kind: ServiceAccount, name: kvorum }
---
# For clients: the pods that are ready.
apiVersion: v1
kind: Service
metadata:
  name: kvorum
spec:
  type: ClusterIP
  selector: { app.kubernetes.io/name: kvorum }
  ports:
    - { name: resp, port: 7410, targetPort: resp }
    - { name: https, port: 7411, targetPort: https }
---
# A name for each pod that outlives its address. Nodes have to find each other before any of them is ready.
apiVersion: v1
kind: Service
metadata: { name: kvorum-nodes }
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app.kubernetes.io/name: kvorum }
  ports:
    - { name: peer, port: 7412, targetPort: peer }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: kvorum
  annotations:
    kvorum/chart: kvorum
    kvorum/replicas: "3"
spec:
  serviceName: kvorum-nodes
  replicas: 3
  # No pod becomes ready alone.
  podManagementPolicy: Parallel
  # This may terminate a pod while another is down. Its node then serves on until the cluster can spare it.
  updateStrategy: { type: RollingUpdate }
  selector:
    matchLabels: { app.kubernetes.io/name: kvorum }
  template:
    metadata:
      labels: { "app.kubernetes.io/name": "kvorum" }
      annotations: { "cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes": "tmp" }
    spec:
      serviceAccountName: kvorum
      # How long a pod may wait until it can be spared, or take to move its replicas away.
      terminationGracePeriodSeconds: 3600
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: { app.kubernetes.io/name: kvorum }
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app.kubernetes.io/name: kvorum }
      containers:
        - name: kvorum
          image: registry.example/kvorum:VERSION
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          args: [serve]
          env:
            - { name: NAMESPACE, valueFrom: { fieldRef: { fieldPath: metadata.namespace } } }
            - { name: DOMAIN, value: kvorum-nodes.$(NAMESPACE).svc }
            - { name: KVORUM_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: KVORUM_ADVERTISE_HOST, value: $(KVORUM_NAME).$(DOMAIN) }
            # Further pods join these three.
            - name: KVORUM_INITIAL
              value: kvorum-0=kvorum-0.$(DOMAIN):7412,kvorum-1=kvorum-1.$(DOMAIN):7412,kvorum-2=kvorum-2.$(DOMAIN):7412
            - name: KVORUM_KUBERNETES_STATEFUL_SET
              value: https://kubernetes.default.svc/apis/apps/v1/namespaces/$(NAMESPACE)/statefulsets/kvorum
            - { name: KVORUM_KUBERNETES_CREDENTIALS, value: /var/run/kubernetes }
            - name: KVORUM_ALLOWED_HOSTS
              value: kvorum,kvorum.$(NAMESPACE),kvorum.$(NAMESPACE).svc,kvorum.$(NAMESPACE).svc.cluster.local
            - { name: KVORUM_TLS_CERT, value: /etc/kvorum/node.crt }
            - { name: KVORUM_TLS_KEY, value: /etc/kvorum/node.key }
            - { name: KVORUM_TLS_CA, value: /etc/kvorum/ca.crt }
            - { name: KVORUM_ADMIN_PASSWORD_FILE, value: /etc/kvorum/admin.password }
            - { name: KVORUM_HOLD_UPGRADE, value: "false" }
            # A restart ends the container, so the startup probe covers the recovery that follows.
            - { name: KVORUM_SUPERVISED, value: "true" }
            # Kubernetes sets this label from 1.35. Without it, the node asks the API.
            - name: KVORUM_ZONE
              valueFrom: { fieldRef: { fieldPath: "metadata.labels['topology.kubernetes.io/zone']" } }
            # Pods above their request are evicted first, whatever the disruption budget says.
            - {
                name: KVORUM_LIMITS_MEMORY_BYTES,
                valueFrom: { resourceFieldRef: { resource: requests.memory } },
              }
            # For `kubectl exec kvorum-0 -- kvorum …`.
            - { name: KVORUM_URL, value: "https://localhost:7411" }
            - { name: KVORUM_CA, value: /etc/kvorum/ca.crt }
            - { name: KVORUM_USER, value: admin }
            - { name: KVORUM_PASSWORD_FILE, value: /etc/kvorum/admin.password }
          ports:
            - { name: resp, containerPort: 7410 }
            - { name: https, containerPort: 7411 }
            - { name: peer, containerPort: 7412 }
          # The port may not answer until the log is read, and a restart would only read it again: no limit in effect.
          startupProbe:
            httpGet: { path: /health/live, port: https, scheme: HTTPS }
            periodSeconds: 2
            timeoutSeconds: 10
            failureThreshold: 1000000000
          # Only a process that answers nothing for five minutes. One that heals or waits for the others is live.
          livenessProbe:
            httpGet: { path: /health/live, port: https, scheme: HTTPS }
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 30
            terminationGracePeriodSeconds: 60
          readinessProbe:
            httpGet: { path: "/health/ready?caughtUp=true", port: https, scheme: HTTPS }
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 3
          resources:
            requests:
              cpu: "1"
              memory: 2Gi
          volumeMounts:
            - { name: data, mountPath: /var/lib/kvorum }
            - { name: secrets, mountPath: /etc/kvorum, readOnly: true }
            - { name: api, mountPath: /var/run/kubernetes, readOnly: true }
            - { name: tmp, mountPath: /tmp }
      volumes:
        # 288 is 0440.
        - { name: secrets, secret: { secretName: kvorum, defaultMode: 288 } }
        - name: api
          projected:
            sources:
              # Renewed with a fifth of its life left, which has to outlast the grace period.
              - serviceAccountToken: { path: token, expirationSeconds: 21600 }
              - configMap: { name: kube-root-ca.crt }
        - { name: tmp, emptyDir: {} }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 20Gi }
