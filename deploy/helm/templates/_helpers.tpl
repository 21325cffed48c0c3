{{/* SPDX-License-Identifier: Apache-2.0 */}}
{{/* The release's own name for everything: `azimuth` if the release is called so. */}}
{{- define "azimuth.name" -}}
{{- if contains "azimuth" .Release.Name }}{{ .Release.Name | trunc 52 | trimSuffix "-" }}
{{- else }}{{ printf "%s-azimuth" .Release.Name | trunc 52 | trimSuffix "-" }}
{{- end }}
{{- end }}

{{- define "azimuth.selector" -}}
app.kubernetes.io/name: azimuth
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- define "azimuth.labels" -}}
{{ include "azimuth.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version }}
{{- end }}

{{- define "azimuth.image" -}}
image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
{{- end }}

{{/* Takes a list of more capabilities. Kubernetes grants those to root alone. */}}
{{- define "azimuth.rights" -}}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  {{- if . }}
  runAsNonRoot: false
  runAsUser: 0
  {{- end }}
  # Linux does not start Node's binary of the image where NET_BIND_SERVICE is denied.
  capabilities: { drop: [ALL], add: [{{ prepend . "NET_BIND_SERVICE" | join ", " }}] }
{{- end }}

{{/*
The resources of a server, which always have a memory limit; values.yaml says why. A default in the
values would not do, because Kubernetes refuses a limit below the request.
*/}}
{{- define "azimuth.resources" -}}
{{- $resources := .Values.resources | default dict | deepCopy }}
{{- $request := ($resources.requests).memory | default "0" }}
{{- $limit := ternary "1Gi" $request (regexMatch `^(0|\d{1,3}Mi?|0?\.\d+Gi?)$` (toString $request)) }}
{{- toYaml (set $resources "limits" (merge ($resources.limits | default dict) (dict "memory" $limit))) }}
{{- end }}

{{- define "azimuth.userId" -}}
{{ .Values.userId | default 1000 | int }}
{{- end }}

{{- define "azimuth.user" -}}
runAsNonRoot: true
runAsUser: {{ include "azimuth.userId" . }}
runAsGroup: {{ include "azimuth.userId" . }}
fsGroup: {{ include "azimuth.userId" . }}
seccompProfile: { type: RuntimeDefault }
{{- end }}

{{/* What the specs of all pods have. */}}
{{- define "azimuth.pod" -}}
enableServiceLinks: false
{{- range $key := list "imagePullSecrets" "priorityClassName" "nodeSelector" "tolerations" }}
{{- with get $.Values $key }}
{{ toYaml (dict $key .) }}
{{- end }}
{{- end }}
{{- end }}

{{/* The operator's own files, which every pod has at the same paths. */}}
{{- define "azimuth.mounts" -}}
- { name: tmp, mountPath: /tmp }
{{- if .Values.secretName }}
- { name: secrets, mountPath: /run/secrets/azimuth, readOnly: true }
{{- end }}
{{- with .Values.extraVolumeMounts }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{- define "azimuth.volumes" -}}
{{- with .Values.secretName }}
- name: secrets
  secret: { secretName: {{ . }}, defaultMode: 0440 }
{{- end }}
{{- with .Values.extraVolumes }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{- define "azimuth.zoneData" -}}
{{- with .Values.zoneFiles }}
data:
  {{- range $name, $text := . }}
  {{ printf "%s.zone" $name | quote }}: {{ $text | quote }}
  {{- end }}
{{- end }}
{{- end }}

{{/* Without the first line, the agent would take the quotes that Helm adds as part of a command. */}}
{{- define "azimuth.agentConfig" -}}
agent.yaml: {{ print "---\n" (toYaml (.Values.agent.config | default dict)) | toJson }}
{{- end }}

{{/*
The number of pods of an autoscaled StatefulSet, or nothing. Takes a list: the context, and its name.

If an upgrade drops `replicas`, Kubernetes resets it to 1. So a StatefulSet that was made with a number keeps
getting one, its present one. An annotation marks it for later upgrades.
*/}}
{{- define "azimuth.keptReplicas" -}}
{{- $root := first . }}
{{- with lookup "apps/v1" "StatefulSet" $root.Release.Namespace (last .) }}
{{- $scaler := lookup "autoscaling/v2" "HorizontalPodAutoscaler" $root.Release.Namespace (include "azimuth.name" $root) }}
{{- if or (not $scaler) (hasKey (.metadata.annotations | default dict) "azimuth/keeps-replicas") }}
{{- max .spec.replicas $root.Values.autoscaling.minReplicas }}
{{- end }}
{{- end }}
{{- end }}

{{/* The section `node`: the values, and what the pod decides. */}}
{{- define "azimuth.node" -}}
{{- $access := dict "withoutToken" (.Values.api.withoutToken | default (ternary "metrics" "health" .Values.serviceMonitor.enabled)) }}
{{- $own := dict "listen" (list "*:53") "state" "/var/lib/azimuth" "api" (printf "*:%d" (int .Values.api.port)) "apiAccess" $access }}
{{- $node := mergeOverwrite (dict) $own (deepCopy (.Values.config.node | default dict)) }}
{{- if not (regexMatch `:53"` (toJson $node.listen)) }}
{{- fail "config.node.listen needs port 53, to which the Service sends queries" }}
{{- end }}
{{- toYaml $node }}
{{- end }}

{{/* azimuth.yaml of an independent server, or the file that the Job of a cluster applies. */}}
{{- define "azimuth.config" -}}
{{- $node := include "azimuth.node" . | fromYaml }}
{{- if (.Values.cluster).enabled }}{{ $node = omit $node "cluster" }}{{ end }}
{{- $config := set (deepCopy .Values.config) "node" $node }}
{{- $text := .Values.configText | default "" }}
{{- $written := fromYaml $text }}
{{- if hasKey $written "Error" }}{{ fail (printf "configText: %s" $written.Error) }}{{ end }}
{{- range $section, $_ := $written }}
{{- if get $config $section }}
{{- fail (printf "section %s belongs either in config or in configText; node belongs in config" $section) }}
{{- end }}
{{- $config = unset $config $section }}
{{- end }}
{{- if and .Values.zoneFiles (not (hasKey $config "zoneFolders")) (not (hasKey $written "zoneFolders")) }}
{{- $config = set $config "zoneFolders" (list "zones") }}
{{- end }}
{{- toYaml $config }}
{{- with $text }}
{{ trimPrefix "---\n" . }}
{{- end }}
{{- end }}

{{/* Fails if several servers would each make their own keys for a zone. */}}
{{- define "azimuth.checkSigners" -}}
{{- $config := include "azimuth.config" . | fromYaml }}
{{- $own := $config.node.cluster | default dict }}
{{- $isCluster := or (.Values.cluster).enabled $own.servers $own.follow ($own.etcd).endpoints }}
{{- $most := ternary .Values.autoscaling.maxReplicas .Values.replicas .Values.autoscaling.enabled }}
{{- /* Zones, defaults, templates and catalogs all have this key. Helm reads `off` as false. */}}
{{- $json := omit $config "node" | toJson | replace `"dnssec":"off"` "" }}
{{- if and (not $isCluster) (gt (int $most) 1) (regexMatch `"dnssec":(true|")` $json) }}
{{- fail "independent servers would each sign with their own DNSSEC keys, and a DS fits only one of them: set cluster.enabled=true, or run one replica without autoscaling" }}
{{- end }}
{{- end }}
