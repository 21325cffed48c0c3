{{/* SPDX-License-Identifier: Apache-2.0 */}}
{{/* The parts of pods that run one task and answer no queries: check, apply and restore. */}}

{{/* Takes a list: the context, and the name of the task. */}}
{{- define "azimuth.taskMetadata" -}}
{{- $root := first . }}
{{- $labels := $root.Values.podLabels | default dict | deepCopy }}
{{- $annotations := $root.Values.podAnnotations | default dict | deepCopy }}
{{- /* The check needs no network, and the sidecar of a service mesh would keep its Job from ending. */}}
{{- if eq (last .) "check" }}
{{- $labels = set $labels "sidecar.istio.io/inject" "false" }}
{{- $annotations = set $annotations "linkerd.io/inject" "disabled" }}
{{- end -}}
labels:
  # Another name than that of the servers, so that no Service selects this pod.
  app.kubernetes.io/name: azimuth-{{ last . }}
  app.kubernetes.io/instance: {{ $root.Release.Name }}
  {{- with $labels }}{{ toYaml . | nindent 2 }}{{ end }}
{{- with $annotations }}
annotations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{- define "azimuth.taskPod" -}}
{{ include "azimuth.pod" . }}
restartPolicy: Never
automountServiceAccountToken: false
# The task of an earlier upgrade must not continue beside this one.
terminationGracePeriodSeconds: 1
securityContext: {{- include "azimuth.user" . | nindent 2 }}
{{- end }}

{{/*
A task must find room beside the servers, so it requests little. It keeps their limits, because it
reads the same zones, and a quota may demand limits.
*/}}
{{- define "azimuth.taskContainer" -}}
{{- $limits := pick (include "azimuth.resources" . | fromYaml).limits "cpu" "memory" "ephemeral-storage" }}
{{- $requests := dict "cpu" "100m" "memory" "128Mi" }}
{{- /* Kubernetes refuses a request above the limit. */}}
{{- if regexMatch `^(\d\d?m|0?\.0\d*)$` (toString $limits.cpu) }}{{ $requests = set $requests "cpu" $limits.cpu }}{{ end }}
{{- include "azimuth.image" . }}
{{ include "azimuth.rights" list }}
resources:
  requests: {{- toYaml $requests | nindent 4 }}
  limits: {{- toYaml $limits | nindent 4 }}
{{- end }}

{{/* A wrong configuration does not improve with another pod. An evicted pod is replaced. */}}
{{- define "azimuth.failsAtOnce" -}}
backoffLimit: 0
podFailurePolicy:
  rules:
    - { action: Ignore, onPodConditions: [{ type: DisruptionTarget, status: "True" }] }
{{- end }}

{{/*
Not empty if the check would wait in vain for an object that a volume names. A parent chart makes its
objects after the hooks, and an operator may make them after the install. `helm template` sees no objects.
*/}}
{{- define "azimuth.awaitsVolumes" -}}
{{- $namespace := .Release.Namespace }}
{{- if or .Release.IsInstall (contains "/charts/" .Template.BasePath) }}
{{- range include "azimuth.volumes" . | fromYamlArray }}
{{- $named := dict "Secret" (.secret).secretName "ConfigMap" (.configMap).name "PersistentVolumeClaim" (.persistentVolumeClaim).claimName }}
{{- range $kind, $name := $named }}
{{- if and $name (not (lookup "v1" $kind $namespace $name)) }}{{ $name }}{{ end }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
