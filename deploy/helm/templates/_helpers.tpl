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

{{/* azimuth.yaml: the values, and what the pod decides. */}}
{{- define "azimuth.config" -}}
{{- $access := dict "withoutToken" .Values.api.withoutToken }}
{{- $own := dict "listen" (list "*:53") "state" "/var/lib/azimuth" "api" (printf "*:%d" (int .Values.api.port)) "apiAccess" $access }}
{{- $node := mergeOverwrite (dict) $own (deepCopy (.Values.config.node | default dict)) }}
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
