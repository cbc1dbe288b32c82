{{- $backup := .Values.backup }}
{{- $cluster := include "kvorum.name" . }}
{{- $name := print $cluster "-backup" }}
{{- if and $backup.url $backup.claim }}
{{- fail "set only one of backup.url and backup.claim" }}
{{- end }}
{{- if and $backup.url (not (hasPrefix "s3://" $backup.url)) }}
{{- fail "backup.url must begin with s3://; for a volume, set backup.claim" }}
{{- end }}
{{- if or $backup.url $backup.claim -}}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  annotations: {{ toJson $backup.serviceAccount.annotations }}
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: {{ $name }} }
spec:
  # Only one process can write to a destination.
  {{- /* It stops only if the values ask for no nodes, since `kubectl scale` would not start it again. */}}
  replicas: {{ max (include "kvorum.wantedReplicas" .) (include "kvorum.replicas" .) | min 1 }}
  strategy: { type: Recreate }
  selector:
    matchLabels: { app.kubernetes.io/name: {{ $name }} }
  template:
    metadata:
      labels: { app.kubernetes.io/name: {{ $name }} }
      annotations: { {{ include "kvorum.evictable" . }} }
    spec:
      serviceAccountName: {{ $name }}
      {{- include "kvorum.podSettings" . | nindent 6 }}
      containers:
        - name: backup
          {{- include "kvorum.containerSettings" . | nindent 10 }}
          args: {{ concat (list "backup" ($backup.url | default "/backups/kvorum")) $backup.args | toStrings | toJson }}
          env:
            # Not the Service: the requests of one backup have to reach the same node.
            - name: KVORUM_URL
              value: {{ range until 3 }}{{ if . }},{{ end }}https://{{ $cluster }}-{{ . }}.{{ $cluster }}-nodes.{{ $.Release.Namespace }}.svc:7411{{ end }}
            - { name: KVORUM_CA, value: /etc/kvorum/ca.crt }
            - { name: KVORUM_USER, value: admin }
            - { name: KVORUM_PASSWORD_FILE, value: /etc/kvorum/admin.password }
            {{- with $backup.webIdentity.roleArn }}
            - { name: AWS_ROLE_ARN, value: {{ quote . }} }
            - { name: AWS_WEB_IDENTITY_TOKEN_FILE, value: /etc/kvorum/web-identity.token }
            {{- end }}
            {{- range $backup.env }}
            - {{ toJson . }}
            {{- end }}
          resources: {{ toJson $backup.resources }}
          volumeMounts:
            - { name: secrets, mountPath: /etc/kvorum, readOnly: true }
            - { name: tmp, mountPath: /tmp }
            {{- if $backup.claim }}
            - { name: backups, mountPath: /backups }
            {{- end }}
      volumes:
        - name: secrets
          projected:
            defaultMode: 288
            sources:
              - secret: { name: {{ include "kvorum.secret" . }}, items: [{ key: admin.password, path: admin.password }] }
              - secret: { name: {{ include "kvorum.caSecret" . }}, items: [{ key: ca.crt, path: ca.crt }] }
              {{- if $backup.webIdentity.roleArn }}
              - serviceAccountToken: { path: web-identity.token, audience: {{ quote $backup.webIdentity.audience }} }
              {{- end }}
        - { name: tmp, emptyDir: {} }
        {{- with $backup.claim }}
        - { name: backups, persistentVolumeClaim: { claimName: {{ . }} } }
        {{- end }}
{{- end }}
