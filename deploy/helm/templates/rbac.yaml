# SPDX-License-Identifier: Apache-2.0
{{- with .Values.discovery }}
{{- if .enabled }}
{{- $name := include "azimuth.name" $ }}
{{- $isGlobal := has "*" .namespaces }}
{{- $groups := dict "endpointslices" "discovery.k8s.io" "ingresses" "networking.k8s.io" "gateways" "gateway.networking.k8s.io" }}
{{- $roles := list }}
{{- if $isGlobal }}
{{- $roles = append $roles (dict "read" .read) }}
{{- else }}
{{- range $namespace := .namespaces | default (list $.Release.Namespace) }}
{{- $roles = append $roles (dict "namespace" $namespace "read" (without $.Values.discovery.read "nodes")) }}
{{- end }}
{{- if has "nodes" .read }}
{{- $roles = append $roles (dict "read" (list "nodes")) }}
{{- end }}
{{- end }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  labels: {{- include "azimuth.labels" $ | nindent 4 }}
  {{- with .serviceAccountAnnotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
{{- /* Releases of one name in two namespaces must not share a role. */}}
{{- $role := printf "%s-%s" $name $.Release.Namespace }}
{{- range $roles }}
{{- $kind := ternary "Role" "ClusterRole" (hasKey . "namespace") }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}
metadata:
  name: {{ $role }}
  {{- with .namespace }}
  namespace: {{ . | quote }}
  {{- end }}
  labels: {{- include "azimuth.labels" $ | nindent 4 }}
rules:
  {{- range .read }}
  - { apiGroups: [{{ get $groups . | quote }}], resources: [{{ . }}], verbs: [list, watch] }
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}Binding
metadata:
  name: {{ $role }}
  {{- with .namespace }}
  namespace: {{ . | quote }}
  {{- end }}
  labels: {{- include "azimuth.labels" $ | nindent 4 }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: {{ $kind }}, name: {{ $role }} }
subjects:
  - { kind: ServiceAccount, name: {{ $name }}, namespace: {{ $.Release.Namespace | quote }} }
{{- end }}
{{- end }}
{{- end }}
