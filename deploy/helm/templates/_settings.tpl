{{/* Formats a value for zoo.cfg or a command line. Helm reads numbers as floats, and would print 4194304 as 4.194304e+06. */}}
{{- define "vivarium.text" -}}
{{- if kindIs "slice" . }}
{{- range $index, $item := . }}{{ if $index }},{{ end }}{{ include "vivarium.text" $item }}{{ end }}
{{- else if kindIs "string" . }}
{{- trim . }}
{{- else }}
{{- toJson . }}
{{- end }}
{{- end }}

{{/*
Copies the map `from` to the map `into`, with dotted names and text values. `--set settings.jute.maxbuffer=1` creates
nested maps. Those entries and the ones with the optional prefix "zookeeper." override the defaults in values.yaml.
*/}}
{{- define "vivarium.flatten" -}}
{{- range $key, $value := .from }}
{{- $name := print $.prefix $key | trimPrefix "zookeeper." }}
{{- if kindIs "map" $value }}
{{- include "vivarium.flatten" (dict "from" $value "into" $.into "prefix" (print $name ".")) }}
{{- else if or $.prefix (ne $name $key) (not (hasKey $.into $name)) }}
{{- if kindIs "invalid" $value }}
{{- $_ := set $.into $name nil }}
{{- else if and (kindIs "bool" $value) (has $name (list "forceSync" "leaderServes" "skipACL")) }}
{{- /* YAML reads yes and no as booleans, but these settings accept only the words. */}}
{{- $_ := set $.into $name (ternary "yes" "no" $value) }}
{{- else }}
{{- $_ := set $.into $name (include "vivarium.text" $value) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{/* The entries of `settings`, as a flat JSON object of strings. */}}
{{- define "vivarium.userSettings" -}}
{{- $settings := dict }}
{{- include "vivarium.flatten" (dict "from" .Values.settings "into" $settings "prefix" "") }}
{{- range $name, $value := $settings }}
{{- if kindIs "invalid" $value }}{{ $_ := unset $settings $name }}{{ end }}
{{- end }}
{{- toJson $settings }}
{{- end }}

{{/* The settings that the chart derives from other values. An entry of `settings` overrides them. */}}
{{- define "vivarium.derivedSettings" -}}
admin.enableServer: "true"
admin.serverPort: "8080"
admin.allowSuperuserBackup: "true"
admin.reachabilityTimeoutMs: {{ add .Values.dnsCacheSeconds 5 | mul 1000 | quote }}
quorumListenOnAllIPs: "true"
quorumUseSourceAddress: "true"
session.generateSecret: "true"
shutdownTimeoutMs: {{ sub .Values.terminationGracePeriodSeconds (add .Values.preStopSeconds 2) | max 0 | mul 1000 | quote }}
{{- if not .Values.tls.client.only }}
clientPort: "2181"
{{- end }}
{{- if .Values.tls.client.secretName }}
secureClientPort: "2281"
client.certReload: "true"
ssl.clientAuth: {{ .Values.tls.client.clientAuth }}
ssl.keyStore.location: /tls/client/tls.crt
ssl.keyStore.keyPath: /tls/client/tls.key
ssl.trustStore.location: /tls/client/ca.crt
{{- end }}
{{- if .Values.tls.quorum.secretName }}
sslQuorum: "true"
sslQuorumReloadCertFiles: "true"
ssl.quorum.keyStore.location: /tls/quorum/tls.crt
ssl.quorum.keyStore.keyPath: /tls/quorum/tls.key
ssl.quorum.trustStore.location: /tls/quorum/ca.crt
admin.portUnification: "true"
{{- end }}
{{- end }}

{{/* All static settings, as a JSON object of strings. `vivarium kubernetes prepare` adds directories and membership. */}}
{{- define "vivarium.settings" -}}
{{- $settings := include "vivarium.derivedSettings" . | fromYaml }}
{{- range $name, $value := include "vivarium.userSettings" . | fromJson }}
{{- if not (and $.Values.console.enabled (hasPrefix "gateway." $name)) }}
{{- $_ := set $settings $name $value }}
{{- end }}
{{- end }}
{{- /* The scaling Jobs and the console need these four-letter words. */}}
{{- $words := get $settings "4lw.commands.whitelist" | nospace | splitList "," }}
{{- if not (has "*" $words) }}
{{- $words = concat $words (list "srvr" "conf" "mntr") (ternary (list "cons") (list) .Values.console.enabled) }}
{{- $_ := set $settings "4lw.commands.whitelist" ($words | compact | uniq | join ",") }}
{{- end }}
{{- omit $settings "reconfigEnabled" "standaloneEnabled" | toJson }}
{{- end }}

{{/* The console's settings, as a JSON object of strings. It gets only the entries of `settings` that name no server file. */}}
{{- define "vivarium.consoleSettings" -}}
{{- $user := include "vivarium.userSettings" . | fromJson }}
{{- $isHttps := get $user "gateway.https" | default (and .Values.console.expose (ne .Values.tls.client.secretName "") | toString) | lower | eq "true" }}
{{- $settings := dict }}
{{- $names := "gateway\\..*|http\\.allowedHosts|jute\\.maxbuffer" }}
{{- if $isHttps }}
{{- $names = print $names "|ssl\\.(clientAuth|protocol|enabledProtocols|ciphersuites|crl|ocsp|ocsp\\.responderUrl)" }}
{{- $settings = dict
  "client.certReload" "true"
  "ssl.clientAuth" .Values.tls.client.clientAuth
  "ssl.keyStore.location" "/tls/console/tls.crt"
  "ssl.keyStore.keyPath" "/tls/console/tls.key"
  "ssl.trustStore.location" "/tls/console/ca.crt"
}}
{{- if hasKey $user "ssl.crl.location" }}{{ $_ := set $settings "ssl.crl.location" "/tls/console/ca.crl" }}{{ end }}
{{- end }}
{{- range $name, $value := $user }}
{{- if regexMatch (printf "^(%s)$" $names) $name }}{{ $_ := set $settings $name $value }}{{ end }}
{{- end }}
{{- set $settings "gateway.https" (toString $isHttps) | toJson }}
{{- end }}

{{/* The text of zoo.cfg, in the Java Properties syntax. */}}
{{- define "vivarium.zooCfg" -}}
{{- range $name, $value := include "vivarium.settings" . | fromJson -}}
{{ $name }}={{ $value | replace "\\" "\\\\" | replace "\n" "\\n" | replace "\r" "\\r" }}
{{ end }}
{{- end }}

{{/* The ports that a server listens on, as a JSON object from port name to number. */}}
{{- define "vivarium.ports" -}}
{{- $settings := include "vivarium.settings" . | fromJson }}
{{- $keys := dict "client" "clientPort" "client-tls" "secureClientPort" "admin" "admin.serverPort" }}
{{- $ports := dict "quorum" "2888" "election" "3888" }}
{{- range $name, $key := $keys }}
{{- if hasKey $settings $key }}{{ $_ := set $ports $name (get $settings $key) }}{{ end }}
{{- end }}
{{- if get $settings "metricsProvider.className" | hasSuffix "PrometheusMetricsProvider" }}
{{- $https := get $settings "metricsProvider.httpsPort" | default "-1" }}
{{- $http := get $settings "metricsProvider.httpPort" | default (ternary "7000" "-1" (eq $https "-1")) }}
{{- if and (ne $http "-1") (has $https (list "-1" $http)) }}{{ $_ := set $ports "metrics" $http }}{{ end }}
{{- if not (has $https (list "-1" $http)) }}{{ $_ := set $ports "metrics-tls" $https }}{{ end }}
{{- end }}
{{- toJson $ports }}
{{- end }}
