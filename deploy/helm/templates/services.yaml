# The client service. It routes only to ready servers.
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
# The headless service for the ensemble. Servers must resolve each other before any of them is ready.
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
