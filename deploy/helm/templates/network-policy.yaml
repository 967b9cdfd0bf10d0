{{- if .Values.networkPolicy.enabled }}
# The kubelet's probes come from the pod's own node, which a NetworkPolicy always admits.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ .Release.Name }}
  labels: {{ include "vivarium.labels" . }}
spec:
  podSelector:
    matchLabels: {{ include "vivarium.labels" . }}
  policyTypes: [Ingress]
  ingress:
    # Clients and Prometheus.
    - ports:
        - { port: 2181 }
        {{- range $name := list "metricsProvider.httpPort" "secureClientPort" "gateway.port" }}
        {{- with get $.Values.settings $name }}
        - { port: {{ int . }} }
        {{- end }}
        {{- end }}
    # The members reach each other on every port.
    - from:
        - podSelector:
            matchLabels: {{ include "vivarium.labels" . }}
    {{- with .Values.networkPolicy.adminFrom }}
    - from: {{ toJson . }}
      ports: [{ port: 8080 }]
    {{- end }}
    {{- with .Values.networkPolicy.quorumFrom }}
    - from: {{ toJson . }}
      ports: [{ port: 2888 }, { port: 3888 }]
    {{- end }}
{{- end }}
