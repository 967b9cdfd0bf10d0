{{/* The fields that all pods share. The API token is mounted explicitly, in the containers that need it. */}}
{{- define "vivarium.podDefaults" -}}
automountServiceAccountToken: false
{{- /* Service links such as VIVARIUM_PORT or ZOO_PORT could be mistaken for configuration. */}}
enableServiceLinks: false
securityContext:
  {{- toYaml .Values.podSecurityContext | nindent 2 }}
{{- range $field := list "imagePullSecrets" "nodeSelector" "tolerations" "priorityClassName" }}
{{- if get $.Values $field }}
{{ pick $.Values $field | toYaml }}
{{- end }}
{{- end }}
{{- end }}

{{/* The fields that all of the chart's containers share. Arguments: root, resources. */}}
{{- define "vivarium.containerDefaults" -}}
image: {{ .root.Values.image | quote }}
imagePullPolicy: {{ .root.Values.imagePullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  {{- toYaml .root.Values.securityContext | nindent 2 }}
resources:
  {{- toYaml .resources | nindent 2 }}
{{- end }}

{{/* Identifies the release to `vivarium kubernetes`. */}}
{{- define "vivarium.releaseEnv" -}}
- name: VIVARIUM_NAME
  value: {{ include "vivarium.name" . | quote }}
- name: VIVARIUM_NAMESPACE
  value: {{ .Release.Namespace | quote }}
- name: VIVARIUM_CLUSTER_DOMAIN
  value: {{ .Values.clusterDomain | quote }}
{{- if include "vivarium.isBitnami" . }}
- name: VIVARIUM_MEMBERS_SERVICE
  value: {{ include "vivarium.membersService" . | quote }}
{{- end }}
{{- end }}

{{/* The superuser's credentials. Arguments: root, optional. */}}
{{- define "vivarium.superuserEnv" -}}
- name: SUPERUSER_PASSWORD
  valueFrom:
    secretKeyRef:
      name: {{ include "vivarium.authSecret" .root | quote }}
      key: password
      optional: {{ .optional }}
- name: VIVARIUM_AUTH
  value: super:$(SUPERUSER_PASSWORD)
{{- end }}

{{/* A volume with the pod's credentials for the Kubernetes API, and its mount. */}}
{{- define "vivarium.apiVolume" -}}
- name: api-access
  projected:
    sources:
      - serviceAccountToken:
          path: token
      - configMap:
          name: kube-root-ca.crt
{{- end }}

{{- define "vivarium.apiMount" -}}
- name: api-access
  mountPath: /var/run/secrets/kubernetes.io/serviceaccount
  readOnly: true
{{- end }}

{{/*
The next two helpers take a list of Secrets. Each entry has a volume name, a path, a secretName, and optionally `key`
(the only key to mount) and `optional`. Entries without a secretName are skipped.
*/}}
{{- define "vivarium.secretVolumes" -}}
{{- range . }}
{{- if .secretName }}
- name: {{ .name }}
  secret:
    secretName: {{ .secretName | quote }}
    optional: {{ .optional | default false }}
    {{- with .key }}
    items:
      - key: {{ . }}
        path: {{ . }}
    {{- end }}
{{- end }}
{{- end }}
{{- end }}

{{- define "vivarium.secretMounts" -}}
{{- range . }}
{{- if .secretName }}
- name: {{ .name }}
  mountPath: {{ .path }}
  readOnly: true
{{- end }}
{{- end }}
{{- end }}

{{/* The Secrets of a Job that connects to the client port, as a JSON list. Arguments: root, optional. */}}
{{- define "vivarium.clientSecrets" -}}
{{- $values := .root.Values }}
{{- $certificate := and $values.tls.client.secretName ($values.tls.client.jobSecretName | default $values.tls.client.secretName) }}
{{- list
  (dict "name" "tls-client" "path" "/tls/client" "secretName" $certificate "optional" .optional)
  (dict "name" "secrets" "path" "/secrets" "secretName" (and $values.jobs.loginArgs $values.secretName) "optional" .optional)
  | toJson }}
{{- end }}

{{/* The port that the Jobs and the console connect to. They prefer TLS, because they send passwords. */}}
{{- define "vivarium.clientPort" -}}
{{ get (include "vivarium.ports" . | fromJson) (ternary "client" "client-tls" (empty .Values.tls.client.secretName)) }}
{{- end }}

{{/* A Job's TLS and login options for that port. */}}
{{- define "vivarium.clientArgs" -}}
{{- if .Values.tls.client.secretName }}
- --ca=/tls/client/ca.crt
{{- if ne .Values.tls.client.clientAuth "none" }}
- --cert=/tls/client/tls.crt
- --key=/tls/client/tls.key
{{- end }}
{{- end }}
{{- range .Values.jobs.loginArgs }}
- {{ quote . }}
{{- end }}
{{- end }}

{{/* The URL of a voter's admin server. Arguments: root, ordinal. */}}
{{- define "vivarium.adminUrl" -}}
{{- $name := include "vivarium.name" .root }}
{{- $scheme := ternary "http" "https" (empty .root.Values.tls.quorum.secretName) }}
{{- $port := (include "vivarium.ports" .root | fromJson).admin }}
{{- printf "%s://%s-%d.%s.%s:%s" $scheme $name .ordinal (include "vivarium.membersService" .root) (include "vivarium.domain" .root) $port }}
{{- end }}

{{/* The metadata of a Job's pod. Its labels match neither a Service nor a PodDisruptionBudget. Arguments: root, component. */}}
{{- define "vivarium.jobPodMetadata" -}}
labels:
  {{- include "vivarium.labels" . | nindent 2 }}
{{- with .root.Values.jobs.podAnnotations }}
annotations:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/* The environment variables for S3-compatible storage. The credentials come from s3.secretName through envFrom. */}}
{{- define "vivarium.s3Env" -}}
{{- with .Values.s3.endpoint }}
- name: AWS_ENDPOINT_URL
  value: {{ quote . }}
{{- end }}
{{- with .Values.s3.region }}
- name: AWS_REGION
  value: {{ quote . }}
{{- end }}
{{- if .Values.s3.caSecretName }}
- name: AWS_CA_BUNDLE
  value: /tls/s3/ca.crt
{{- end }}
{{- end }}

{{/* The Jobs and the console run on the same kind of node as the servers, but the rules between pods do not apply to them. */}}
{{- define "vivarium.nodeAffinity" -}}
{{- with .Values.affinity.nodeAffinity }}
affinity:
  nodeAffinity:
    {{- toYaml . | nindent 4 }}
{{- end }}
{{- end }}
