{{/*
The prefix of all resource names. It must be a valid Service name of at most 43 characters: Kubernetes limits the name
of a StatefulSet to 52, and the observers add a suffix of 9. Other release names get a hash, which keeps them distinct.
*/}}
{{- define "vivarium.name" -}}
{{- $name := .Values.fullnameOverride | default .Release.Name }}
{{- if regexMatch "^[a-z]([-a-z0-9]{0,41}[a-z0-9])?$" $name }}
{{- $name }}
{{- else }}
{{- $readable := regexReplaceAll "^([0-9])" $name "zk-${1}" | replace "." "-" | trunc 34 | trimAll "-" }}
{{- printf "%s-%s" $readable (sha256sum $name | trunc 8) }}
{{- end }}
{{- end }}

{{/* The DNS suffix of the Services in the release's namespace. */}}
{{- define "vivarium.domain" -}}
{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* "true" or nothing. */}}
{{- define "vivarium.isBitnami" -}}
{{ if (.Values.bitnami | default dict).enabled }}true{{ end }}
{{- end }}

{{/* The last part of the headless Service's name. Clients and certificates may have the pods' names under Bitnami's chart. */}}
{{- define "vivarium.membersSuffix" -}}
{{ ternary "members" "headless" (empty (include "vivarium.isBitnami" .)) }}
{{- end }}

{{- define "vivarium.membersService" -}}
{{ include "vivarium.name" . }}-{{ include "vivarium.membersSuffix" . }}
{{- end }}

{{/* The name of the log volume, with which the names of its claims start. */}}
{{- define "vivarium.logVolume" -}}
{{ ternary "datalog" "data-log" (empty (include "vivarium.isBitnami" .)) }}
{{- end }}

{{- define "vivarium.authSecret" -}}
{{ .Values.auth.existingSecret | default (printf "%s-auth" (include "vivarium.name" .)) }}
{{- end }}

{{/* The Prometheus job label. The alert rules in examples/monitoring select jobs whose name contains "zookeeper". */}}
{{- define "vivarium.prometheusJob" -}}
zookeeper-{{ include "vivarium.name" . }}
{{- end }}

{{- define "vivarium.releaseLabels" -}}
app.kubernetes.io/name: vivarium
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/* Selects voters and observers, but neither Job pods nor the console. */}}
{{- define "vivarium.memberSelector" -}}
{{ include "vivarium.releaseLabels" . }}
vivarium.io/member: "true"
{{- end }}

{{/* Selects one component. Arguments: root, component. */}}
{{- define "vivarium.selector" -}}
{{ include "vivarium.releaseLabels" .root }}
app.kubernetes.io/component: {{ .component }}
{{- end }}

{{/* The labels of a resource or a pod. Arguments: root, component, and optionally labels. */}}
{{- define "vivarium.labels" -}}
{{- $selector := include "vivarium.selector" . | fromYaml }}
{{- merge $selector (.labels | default dict) .root.Values.commonLabels | toYaml }}
{{- end }}

{{/* The metadata of a resource. Arguments: root, component, and optionally suffix, labels and annotations. */}}
{{- define "vivarium.metadata" -}}
name: {{ list (include "vivarium.name" .root) .suffix | compact | join "-" | quote }}
namespace: {{ .root.Release.Namespace | quote }}
labels:
  {{- include "vivarium.labels" . | nindent 2 }}
{{- with merge (dict) (.annotations | default dict) .root.Values.commonAnnotations }}
annotations:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}
