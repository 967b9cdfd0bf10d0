apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}
  labels: {{ include "vivarium.labels" . }}
spec:
  serviceName: {{ .Release.Name }}-members
  replicas: {{ .Values.servers }}
  # Start all pods at once, because none is ready without a quorum. Updates still roll one pod at a time.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{ include "vivarium.labels" . }}
  template:
    metadata:
      labels: {{ include "vivarium.labels" . }}
      annotations:
        checksum/config: {{ include (print .Template.BasePath "/config.yaml") . | sha256sum | quote }}
        prometheus.io/scrape: "true"
        prometheus.io/port: {{ get .Values.settings "metricsProvider.httpPort" | default 8080 | quote }}
    spec:
      automountServiceAccountToken: false
      imagePullSecrets: {{ toJson .Values.imagePullSecrets }}
      nodeSelector: {{ toJson .Values.nodeSelector }}
      tolerations: {{ toJson .Values.tolerations }}
      securityContext:
        { runAsNonRoot: true, runAsUser: 1000, runAsGroup: 1000, fsGroup: 1000, seccompProfile: { type: RuntimeDefault } }
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{ include "vivarium.labels" . }}
      containers:
        - name: vivarium
          image: {{ .Values.image | quote }}
          # Pod ordinals start at 0, and server IDs start at 1.
          command: [sh, -c, 'export ZOO_MY_ID=`expr ${POD##*-} + 1`; exec /docker-entrypoint.sh zkServer.sh start-foreground']
          env:
            - { name: POD, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
          ports:
            - { name: client, containerPort: 2181 }
            - { name: quorum, containerPort: 2888 }
            - { name: election, containerPort: 3888 }
            - { name: admin, containerPort: 8080 }
            {{- with get .Values.settings "metricsProvider.httpPort" }}
            - { name: metrics, containerPort: {{ int . }} }
            {{- end }}
          livenessProbe: { httpGet: { path: /livez, port: admin }, timeoutSeconds: 5, failureThreshold: 6 }
          readinessProbe: { httpGet: { path: /readyz, port: admin }, timeoutSeconds: 5, periodSeconds: 5 }
          resources: {{ toJson .Values.resources }}
          securityContext: { allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: { drop: [ALL] } }
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: conf, mountPath: /conf }
            - { name: tmp, mountPath: /tmp }
            {{- if .Values.secretName }}
            - { name: secrets, mountPath: /secrets }
            {{- end }}
      volumes:
        - { name: conf, configMap: { name: {{ .Release.Name }} } }
        - { name: tmp, emptyDir: {} }
        {{- with .Values.secretName }}
        - { name: secrets, secret: { secretName: {{ quote . }} } }
        {{- end }}
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: {{ .Values.storage.size }} } }
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ .Release.Name }}
  labels: {{ include "vivarium.labels" . }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{ include "vivarium.labels" . }}
