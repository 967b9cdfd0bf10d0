{{- /*
The web console and the REST API, in a process that can fail without affecting a server.

Every caller acts with this pod's identity. It therefore gets no private key, password or API token of the servers or the
Jobs, and none of the additions to the server pods.
*/}}
{{- if .Values.console.enabled }}
{{- $console := .Values.console }}
{{- $name := include "vivarium.name" . }}
{{- $domain := include "vivarium.domain" . }}
{{- $resource := dict "root" . "component" "console" "suffix" "console" }}
{{- $serverSettings := include "vivarium.settings" . | fromJson }}
{{- $settings := include "vivarium.consoleSettings" . | fromJson }}
{{- $isHttps := eq (get $settings "gateway.https") "true" }}
{{- $usesTls := not (empty .Values.tls.client.secretName) }}
{{- /* Where a client certificate is optional, the console presents none, so that anonymous callers stay anonymous. */}}
{{- $presentsCertificate := and $usesTls (eq (get $serverSettings "ssl.clientAuth" | lower) "need") }}
{{- $hasCertificate := or $isHttps $presentsCertificate }}
{{- $quorumSecret := .Values.tls.quorum.secretName }}
{{- $secrets := list
  (dict "name" "tls-console" "path" "/tls/console" "key" (ternary "" "ca.crt" $hasCertificate) "secretName" (and (or $usesTls $isHttps) .Values.tls.client.consoleSecretName))
  (dict "name" "quorum-ca" "path" "/tls/quorum" "key" "ca.crt" "secretName" $quorumSecret)
}}
{{- $container := dict "root" . "resources" $console.resources }}
{{- /*
The kubelet can neither reach a loopback port nor present a certificate, so the probes run in the container. They do not
use /healthz, which fails without a quorum: that is when an operator needs the Ensemble page.
*/}}
{{- $probe := list "wget" "--quiet" "--output-document=/dev/null" "--tries=1" "--timeout=4" "--no-proxy" }}
{{- if $isHttps }}
{{- $probe = append $probe "--no-check-certificate" }}
{{- end }}
{{- if get $settings "ssl.clientAuth" | lower | eq "need" }}
{{- $probe = concat $probe (list "--certificate=/tls/console/tls.crt" "--private-key=/tls/console/tls.key") }}
{{- end }}
{{- $probe = append $probe (printf "%s://127.0.0.1:%d/console/" (ternary "https" "http" $isHttps) (int $console.port)) -}}
# This account has no permissions. The namespace's default account may have some, such as a workload identity.
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "vivarium.metadata" $resource | nindent 2 }}
automountServiceAccountToken: false
---
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "vivarium.metadata" $resource | nindent 2 }}
spec:
  # Sign-ins and REST sessions are in the memory of one process.
  replicas: 1
  selector:
    matchLabels:
      {{- include "vivarium.selector" $resource | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "vivarium.labels" $resource | nindent 8 }}
    spec:
      serviceAccountName: {{ $name }}-console
      {{- include "vivarium.podDefaults" . | nindent 6 }}
      {{- include "vivarium.nodeAffinity" . | indent 6 }}
      {{- if $hasCertificate }}
      initContainers:
        - name: check
          {{- include "vivarium.containerDefaults" $container | nindent 10 }}
          command:
            - vivarium
            - kubernetes
            - check-console
            - --cert=/tls/console/tls.crt
            - --ca=/tls/console/ca.crt
            {{- if $quorumSecret }}
            - --quorum-ca=/tls/quorum/ca.crt
            {{- end }}
            {{- range $key, $value := $serverSettings }}
            {{- if regexMatch "^(X509AuthenticationProvider\\.superUser$|ssl\\.x509\\.)" $key }}
            - {{ printf "--set=%s=%s" $key $value | quote }}
            {{- end }}
            {{- end }}
          env:
            {{- include "vivarium.releaseEnv" . | nindent 12 }}
          volumeMounts:
            {{- include "vivarium.secretMounts" $secrets | indent 12 }}
      {{- end }}
      containers:
        - name: console
          {{- include "vivarium.containerDefaults" $container | nindent 10 }}
          command:
            - vivarium
            - gateway
            - --server={{ $name }}.{{ $domain }}:{{ include "vivarium.clientPort" . }}
            - --admin={{ include "vivarium.adminUrl" (dict "root" . "ordinal" 0) }}/commands
            - --host={{ ternary "0.0.0.0" "127.0.0.1" (eq $console.expose true) }}
            - --port={{ int $console.port }}
            - --console={{ $console.mode }}
            {{- if $usesTls }}
            - --ca=/tls/console/ca.crt
            {{- end }}
            {{- if $presentsCertificate }}
            - --cert=/tls/console/tls.crt
            - --key=/tls/console/tls.key
            {{- end }}
            {{- range $key, $value := $settings }}
            - {{ printf "--set=%s=%s" $key $value | quote }}
            {{- end }}
          {{- if $quorumSecret }}
          env:
            # The admin server presents the quorum certificate.
            - name: NODE_EXTRA_CA_CERTS
              value: /tls/quorum/ca.crt
          {{- end }}
          ports:
            - name: console
              containerPort: {{ int $console.port }}
          {{- range $kind, $timing := dict "startup" (list 2 60) "liveness" (list 10 3) }}
          {{ $kind }}Probe:
            exec:
              command: {{ toJson $probe }}
            timeoutSeconds: 5
            periodSeconds: {{ first $timing }}
            failureThreshold: {{ last $timing }}
          {{- end }}
          {{- with include "vivarium.secretMounts" $secrets }}
          volumeMounts:
            {{- indent 12 . }}
          {{- end }}
      {{- with include "vivarium.secretVolumes" $secrets }}
      volumes:
        {{- indent 8 . }}
      {{- end }}
{{- if $console.expose }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "vivarium.metadata" $resource | nindent 2 }}
spec:
  selector:
    {{- include "vivarium.selector" $resource | nindent 4 }}
  ports:
    - name: console
      port: {{ int $console.port }}
      targetPort: console
{{- end }}
{{- end }}
