# For clients: the servers that are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
  labels: {{ include "vivarium.labels" . }}
spec:
  selector: {{ include "vivarium.labels" . }}
  ports:
    - { name: client, port: 2181 }
---
# For the servers, which have to find each other before any is ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-members
  labels: {{ include "vivarium.labels" . }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{ include "vivarium.labels" . }}
  ports:
    - { name: client, port: 2181 }
    - { name: quorum, port: 2888 }
    - { name: election, port: 3888 }
    {{- if or .Values.networkPolicy.adminFrom (not .Values.networkPolicy.enabled) }}
    - { name: admin, port: 8080 }
    {{- end }}
