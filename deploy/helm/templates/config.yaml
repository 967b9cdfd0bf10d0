{{- if lt (int .Values.servers) 1 }}{{ fail "servers must be at least 1; use 1, 3 or 5" }}{{ end }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}
  labels: {{ include "vivarium.labels" . }}
data:
  zoo.cfg: |
    dataDir=/data
    standaloneEnabled=false
    quorumListenOnAllIPs=true
    admin.enableServer=true
    {{- if not (hasKey .Values.settings "session.generateSecret") }}
    {{- /* The servers generate the secret and keep it on their volumes, so rendering is repeatable. */}}
    session.generateSecret=true
    {{- end }}
    {{- range $name, $value := .Values.settings }}
    {{ $name }}={{ $value }}
    {{- end }}
    {{- range until (int .Values.servers) }}
    {{- $host := printf "%s-%d.%s-members.%s.svc.%s" $.Release.Name . $.Release.Name $.Release.Namespace $.Values.clusterDomain }}
    server.{{ add1 . }}={{ $host }}:2888:3888;2181
    {{- end }}
