{{- $volumes := dict "data" .Values.storage }}
{{- if .Values.storage.log.enabled }}
{{- $_ := set $volumes (include "vivarium.logVolume" .) .Values.storage.log }}
{{- end }}
{{- $voters := dict "root" . "component" "voter" "replicas" .Values.servers }}
{{- $observers := dict "root" . "component" "observer" "suffix" "observer" "replicas" .Values.observers }}
{{- range $set := list $voters $observers }}
{{- if $set.replicas }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "vivarium.metadata" $set | nindent 2 }}
spec:
  serviceName: {{ include "vivarium.membersService" $ }}
  replicas: {{ int $set.replicas }}
  # Start all pods at once, because none is ready without a quorum. Updates still replace one pod at a time.
  podManagementPolicy: Parallel
  minReadySeconds: {{ int $.Values.minReadySeconds }}
  selector:
    matchLabels:
      {{- include "vivarium.selector" $set | nindent 6 }}
  template:
    {{- include "vivarium.serverPod" $set | nindent 4 }}
  volumeClaimTemplates:
    {{- range $name, $volume := $volumes }}
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: {{ $name }}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: {{ include "vivarium.text" $volume.size | quote }}
        {{- with $volume.className }}
        storageClassName: {{ quote . }}
        {{- end }}
    {{- end }}
{{- if $.Values.podDisruptionBudget.enabled }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "vivarium.metadata" $set | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "vivarium.selector" $set | nindent 6 }}
{{- end }}
{{- end }}
{{- end }}
