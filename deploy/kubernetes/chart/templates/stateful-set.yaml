{{- $name := include "kvorum.name" . }}
{{- $tlsSecret := include "kvorum.tlsSecret" . }}
{{- $certs := empty $tlsSecret | ternary "/etc/kvorum" "/etc/tls" }}
{{- $pair := empty $tlsSecret | ternary "node" "tls" }}
{{- $persistence := .Values.persistence | default dict }}
{{- $env := concat (.Values.env | default list) (.Values.extraEnv | default list) }}
{{- $given := dict }}
{{- range $env }}{{ $_ := set $given .name true }}{{ end }}
{{- $resources := .Values.resources | default dict }}
{{- $affinity := .Values.affinity | default dict -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  annotations:
    kvorum/chart: {{ .Chart.Name }}
    kvorum/replicas: {{ include "kvorum.wantedReplicas" . | quote }}
spec:
  serviceName: {{ $name }}-nodes
  replicas: {{ include "kvorum.replicas" . }}
  # No pod becomes ready alone.
  podManagementPolicy: Parallel
  # This may terminate a pod while another is down. Its node then serves on until the cluster can spare it.
  updateStrategy: { type: RollingUpdate }
  selector:
    matchLabels: {{ include "kvorum.selector" . }}
  template:
    metadata:
      labels: {{ merge (include "kvorum.selector" . | fromYaml) (.Values.podLabels | default dict) | toJson }}
      annotations: {{ mergeOverwrite (include "kvorum.evictable" . | fromYaml) (.Values.podAnnotations | default dict) | toJson }}
    spec:
      serviceAccountName: {{ $name }}
      # How long a pod may wait until it can be spared, or take to move its replicas away.
      terminationGracePeriodSeconds: {{ int .Values.terminationGracePeriodSeconds }}
      {{- include "kvorum.podSettings" . | nindent 6 }}
      {{- if or $affinity .Values.antiAffinityKey }}
      affinity:
        {{- range $key, $value := $affinity }}
        {{ $key }}: {{ toJson $value }}
        {{- end }}
        {{- if and .Values.antiAffinityKey (not (hasKey $affinity "podAntiAffinity")) }}
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: {{ .Values.antiAffinityKey }}
              labelSelector:
                matchLabels: {{ include "kvorum.selector" . }}
        {{- end }}
      {{- end }}
      {{- with .Values.topologySpreadConstraints }}
      topologySpreadConstraints: {{ toJson . }}
      {{- else }}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{ include "kvorum.selector" $ }}
      {{- end }}
      containers:
        - name: kvorum
          {{- include "kvorum.containerSettings" . | nindent 10 }}
          args: [serve]
          env:
            - { name: NAMESPACE, valueFrom: { fieldRef: { fieldPath: metadata.namespace } } }
            - { name: DOMAIN, value: {{ $name }}-nodes.$(NAMESPACE).svc }
            - { name: KVORUM_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: KVORUM_ADVERTISE_HOST, value: $(KVORUM_NAME).$(DOMAIN) }
            # Further pods join these three.
            - name: KVORUM_INITIAL
              value: {{ range until 3 }}{{ if . }},{{ end }}{{ $name }}-{{ . }}={{ $name }}-{{ . }}.$(DOMAIN):7412{{ end }}
            - name: KVORUM_KUBERNETES_STATEFUL_SET
              value: https://kubernetes.default.svc/apis/apps/v1/namespaces/$(NAMESPACE)/statefulsets/{{ $name }}
            - { name: KVORUM_KUBERNETES_CREDENTIALS, value: /var/run/kubernetes }
            - name: KVORUM_ALLOWED_HOSTS
              value: {{ include "kvorum.hosts" (list . "$(NAMESPACE)") }}
            - { name: KVORUM_TLS_CERT, value: {{ $certs }}/{{ $pair }}.crt }
            - { name: KVORUM_TLS_KEY, value: {{ $certs }}/{{ $pair }}.key }
            - { name: KVORUM_TLS_CA, value: {{ $certs }}/ca.crt }
            - { name: KVORUM_ADMIN_PASSWORD_FILE, value: /etc/kvorum/admin.password }
            - { name: KVORUM_HOLD_UPGRADE, value: {{ quote .Values.holdUpgrade }} }
            # A restart ends the container, so the startup probe covers the recovery that follows.
            - { name: KVORUM_SUPERVISED, value: "true" }
            {{- if not $given.KVORUM_ZONE }}
            # Kubernetes sets this label from 1.35. Without it, the node asks the API.
            - name: KVORUM_ZONE
              valueFrom: { fieldRef: { fieldPath: "metadata.labels['topology.kubernetes.io/zone']" } }
            {{- end }}
            {{- if not (or $given.KVORUM_LIMITS_MEMORY_BYTES ($resources.limits | default dict).memory) }}
            # Pods above their request are evicted first, whatever the disruption budget says.
            - { name: KVORUM_LIMITS_MEMORY_BYTES, valueFrom: { resourceFieldRef: { resource: requests.memory } } }
            {{- end }}
            # For `kubectl exec {{ $name }}-0 -- kvorum …`.
            - { name: KVORUM_URL, value: "https://localhost:7411" }
            - { name: KVORUM_CA, value: {{ $certs }}/ca.crt }
            - { name: KVORUM_USER, value: admin }
            - { name: KVORUM_PASSWORD_FILE, value: /etc/kvorum/admin.password }
            {{- range $env }}
            - {{ toJson . }}
            {{- end }}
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
            {{- toYaml $resources | nindent 12 }}
          volumeMounts:
            - { name: data, mountPath: /var/lib/kvorum }
            - { name: secrets, mountPath: /etc/kvorum, readOnly: true }
            {{- if $tlsSecret }}
            - { name: tls, mountPath: {{ $certs }}, readOnly: true }
            {{- end }}
            - { name: api, mountPath: /var/run/kubernetes, readOnly: true }
            - { name: tmp, mountPath: /tmp }
      volumes:
        # 288 is 0440.
        - { name: secrets, secret: { secretName: {{ include "kvorum.secret" . }}, defaultMode: 288 } }
        {{- with $tlsSecret }}
        - { name: tls, secret: { secretName: {{ . }}, defaultMode: 288 } }
        {{- end }}
        - name: api
          projected:
            sources:
              # Renewed with a fifth of its life left, which has to outlast the grace period.
              - serviceAccountToken: { path: token, expirationSeconds: {{ mul 6 .Values.terminationGracePeriodSeconds | max 3600 }} }
              - configMap: { name: kube-root-ca.crt }
        - { name: tmp, emptyDir: {} }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $persistence.storageClass | default .Values.storage.className }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests: { storage: {{ $persistence.size | default .Values.storage.size }} }
