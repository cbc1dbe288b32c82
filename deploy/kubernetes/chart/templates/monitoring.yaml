{{- $name := include "kvorum.name" . }}
{{- $monitoring := .Values.monitoring }}
{{- with $monitoring.tokenSecret }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata: { name: {{ $name }}, labels: {{ toJson $monitoring.labels }} }
spec:
  selector:
    matchLabels: {{ include "kvorum.selector" $ }}
  podMetricsEndpoints:
    - port: https
      scheme: https
      interval: 15s
      authorization:
        credentials: { name: {{ . }}, key: token }
      tlsConfig:
        serverName: node.kvorum
        ca:
          secret: { name: {{ include "kvorum.caSecret" $ }}, key: ca.crt }
      # The rules and the dashboard rely on these labels.
      relabelings:
        - { targetLabel: job, replacement: kvorum }
        - { targetLabel: cluster, replacement: {{ $.Release.Namespace }}/{{ $name }} }
        - { targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name] }
{{- end }}
{{- with $monitoring.rules }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata: { name: {{ $name }}, labels: {{ toJson $monitoring.labels }} }
spec:
  {{- nindent 2 . }}
{{- end }}
{{- with $monitoring.dashboard }}
---
apiVersion: v1
kind: ConfigMap
metadata: { name: {{ $name }}-dashboard, labels: { grafana_dashboard: "1" } }
data:
  kvorum.json: {{ toJson . }}
{{- end }}
