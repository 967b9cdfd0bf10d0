{{- $resource := dict "root" . "component" "test" "suffix" "test" }}
{{- $hook := dict "helm.sh/hook" "test" "helm.sh/hook-delete-policy" "before-hook-creation" }}
{{- $secrets := include "vivarium.clientSecrets" (dict "root" . "optional" false) | fromJsonArray -}}
# Opens a session through the client Service. That is a write, so it succeeds only if a quorum commits it.
apiVersion: v1
kind: Pod
metadata:
  {{- include "vivarium.metadata" (merge (dict "annotations" (merge $hook .Values.jobs.podAnnotations)) $resource) | nindent 2 }}
spec:
  restartPolicy: Never
  {{- include "vivarium.podDefaults" . | nindent 2 }}
  {{- include "vivarium.nodeAffinity" . | indent 2 }}
  containers:
    - name: test
      {{- include "vivarium.containerDefaults" (dict "root" . "resources" .Values.jobs.resources) | nindent 6 }}
      command:
        - vivarium
        - shell
        - --waitforconnection
        - --server={{ include "vivarium.name" . }}.{{ include "vivarium.domain" . }}:{{ include "vivarium.clientPort" . }}
        {{- include "vivarium.clientArgs" . | indent 8 }}
        - sync
        - /
      {{- with include "vivarium.secretMounts" $secrets }}
      volumeMounts:
        {{- indent 8 . }}
      {{- end }}
  {{- with include "vivarium.secretVolumes" $secrets }}
  volumes:
    {{- indent 4 . }}
  {{- end }}
