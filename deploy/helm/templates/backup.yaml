{{- if .Values.backup.enabled }}
{{- $backup := .Values.backup }}
{{- $name := include "vivarium.name" . }}
{{- $resource := dict "root" . "component" "backup" "suffix" "backup" }}
{{- $urls := list }}
{{- range until (int .Values.servers) }}
{{- $urls = append $urls (include "vivarium.adminUrl" (dict "root" $ "ordinal" .)) }}
{{- end }}
{{- $secrets := list
  (dict "name" "tls-quorum" "path" "/tls/quorum" "key" "ca.crt" "secretName" .Values.tls.quorum.secretName)
  (dict "name" "tls-s3" "path" "/tls/s3" "key" "ca.crt" "secretName" (and $backup.url .Values.s3.caSecretName))
  (dict "name" "backup-key" "path" "/etc/vivarium/backup-key" "secretName" $backup.keySecretName)
-}}
# This account has no permissions in Kubernetes. It exists for workload identities.
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "vivarium.metadata" (merge (dict "annotations" .Values.serviceAccount.annotations) $resource) | nindent 2 }}
automountServiceAccountToken: false
---
apiVersion: batch/v1
kind: CronJob
metadata:
  {{- include "vivarium.metadata" $resource | nindent 2 }}
spec:
  schedule: {{ quote $backup.schedule }}
  concurrencyPolicy: Forbid
  successfulJobsHistoryLimit: 1
  failedJobsHistoryLimit: 3
  jobTemplate:
    metadata:
      labels:
        {{- include "vivarium.labels" $resource | nindent 8 }}
    spec:
      backoffLimit: 2
      activeDeadlineSeconds: {{ int $backup.timeoutSeconds }}
      template:
        metadata:
          {{- include "vivarium.jobPodMetadata" $resource | nindent 10 }}
        spec:
          serviceAccountName: {{ $name }}-backup
          restartPolicy: Never
          {{- include "vivarium.podDefaults" . | nindent 10 }}
          {{- include "vivarium.nodeAffinity" . | indent 10 }}
          containers:
            - name: backup
              {{- include "vivarium.containerDefaults" (dict "root" . "resources" ($backup.resources | default .Values.resources)) | nindent 14 }}
              command:
                - vivarium
                - backup
                - {{ join "," $urls | quote }}
                - {{ print "--to=" ($backup.url | default (print "/backup/" $name)) | quote }}
                - --verify
                - --full-every={{ $backup.fullEvery }}
                - --keep={{ include "vivarium.text" $backup.keep }}
                {{- if $backup.keySecretName }}
                - --key-file=/etc/vivarium/backup-key/key
                {{- end }}
                {{- if .Values.tls.quorum.secretName }}
                - --ca=/tls/quorum/ca.crt
                {{- end }}
              env:
                {{- include "vivarium.superuserEnv" (dict "root" . "optional" false) | nindent 16 }}
                {{- if $backup.url }}
                {{- include "vivarium.s3Env" . | indent 16 }}
                {{- end }}
              {{- if and $backup.url .Values.s3.secretName }}
              envFrom:
                - secretRef:
                    name: {{ quote .Values.s3.secretName }}
              {{- end }}
              volumeMounts:
                - name: tmp
                  mountPath: /tmp
                {{- if $backup.existingClaim }}
                - name: backup
                  mountPath: /backup
                {{- end }}
                {{- include "vivarium.secretMounts" $secrets | indent 16 }}
          volumes:
            - name: tmp
              emptyDir: {}
            {{- with $backup.existingClaim }}
            - name: backup
              persistentVolumeClaim:
                claimName: {{ quote . }}
            {{- end }}
            {{- include "vivarium.secretVolumes" $secrets | indent 12 }}
{{- end }}
