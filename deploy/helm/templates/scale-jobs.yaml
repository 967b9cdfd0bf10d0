{{- /*
The `pre` Job removes members before their pods stop. The `post` Job promotes the pods that have joined.

The `pre` Job runs before the release's resources are updated, and under Argo CD even before they exist. Its account is
therefore a hook too, and its Secrets are optional. The `post` Job would wait in vain for a pod in maintenance.
*/}}
{{- $hooks := dict "pre" "pre-upgrade,pre-rollback" }}
{{- if not .Values.maintenance.pods }}
{{- $_ := set $hooks "post" "post-install,post-upgrade,post-rollback" }}
{{- end }}
{{- range $phase, $events := $hooks }}
{{- $isPre := eq $phase "pre" }}
{{- $resource := dict "root" $ "component" "scale" "suffix" (print $phase "-scale") }}
{{- $hook := dict "helm.sh/hook" $events "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" }}
{{- $accountHook := ternary (merge (dict "helm.sh/hook-weight" "-1") $hook) (dict) $isPre }}
{{- $secrets := include "vivarium.clientSecrets" (dict "root" $ "optional" $isPre) | fromJsonArray }}
---
{{ include "vivarium.account" (merge (dict "annotations" $accountHook "rules" (include "vivarium.scaleRules" $)) $resource) }}
---
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "vivarium.metadata" (merge (dict "annotations" $hook) $resource) | nindent 2 }}
spec:
  backoffLimit: 2
  activeDeadlineSeconds: {{ add $.Values.jobs.timeoutSeconds 45 }}
  # Helm leaves a failed Job in place, also after an uninstall. Its log stays available for a day.
  ttlSecondsAfterFinished: 86400
  template:
    metadata:
      {{- include "vivarium.jobPodMetadata" $resource | nindent 6 }}
    spec:
      serviceAccountName: {{ include "vivarium.name" $ }}-{{ $phase }}-scale
      restartPolicy: Never
      {{- include "vivarium.podDefaults" $ | nindent 6 }}
      {{- include "vivarium.nodeAffinity" $ | indent 6 }}
      containers:
        - name: scale
          {{- include "vivarium.containerDefaults" (dict "root" $ "resources" $.Values.jobs.resources) | nindent 10 }}
          command:
            - vivarium
            - kubernetes
            - scale
            - --phase={{ $phase }}
            - --servers={{ int $.Values.servers }}
            - --observers={{ int $.Values.observers }}
            - --timeout={{ int $.Values.jobs.timeoutSeconds }}
            - --dns-cache={{ int $.Values.dnsCacheSeconds }}
            - --port={{ include "vivarium.clientPort" $ }}
            {{- include "vivarium.clientArgs" $ | indent 12 }}
          env:
            {{- include "vivarium.releaseEnv" $ | nindent 12 }}
            {{- include "vivarium.superuserEnv" (dict "root" $ "optional" $isPre) | nindent 12 }}
          volumeMounts:
            {{- include "vivarium.apiMount" $ | nindent 12 }}
            {{- include "vivarium.secretMounts" $secrets | indent 12 }}
      volumes:
        {{- include "vivarium.apiVolume" $ | nindent 8 }}
        {{- include "vivarium.secretVolumes" $secrets | indent 8 }}
{{- end }}
