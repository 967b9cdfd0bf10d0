{{- $ports := include "vivarium.ports" . | fromJson -}}
# The Service for clients. It routes only to ready servers.
apiVersion: v1
kind: Service
metadata:
  {{- include "vivarium.metadata" (dict "root" . "component" "client" "annotations" .Values.service.annotations) | nindent 2 }}
spec:
  type: {{ .Values.service.type }}
  selector:
    {{- include "vivarium.memberSelector" . | nindent 4 }}
  ports:
    {{- range $name, $port := pick $ports "client" "client-tls" }}
    - name: {{ $name }}
      port: {{ $port }}
      targetPort: {{ $name }}
    {{- end }}
---
# The headless Service that gives each pod its DNS name. Servers must resolve each other before any of them is ready.
apiVersion: v1
kind: Service
metadata:
  {{- include "vivarium.metadata" (dict "root" . "component" "members" "suffix" (include "vivarium.membersSuffix" .)) | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "vivarium.memberSelector" . | nindent 4 }}
  ports:
    {{- range $name, $port := $ports }}
    - name: {{ $name }}
      port: {{ $port }}
    {{- end }}
