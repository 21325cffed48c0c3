# SPDX-License-Identifier: Apache-2.0
{{- $isCluster := (.Values.cluster).enabled }}
{{- $scaled := include "azimuth.name" . }}
{{- if $isCluster }}
{{- $scaled = include "azimuth.followers" . }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "azimuth.name" . }}
  labels: {{- include "azimuth.labels" . | nindent 4 }}
spec:
  # Two of the three voters are a majority.
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "azimuth.selector" . | nindent 6 }}
      app.kubernetes.io/component: voter
---
{{- end }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $scaled }}
  labels: {{- include "azimuth.labels" . | nindent 4 }}
spec:
  maxUnavailable: {{ .Values.disruptionBudget.maxUnavailable }}
  selector:
    matchLabels:
      {{- include "azimuth.selector" . | nindent 6 }}
      {{- if $isCluster }}
      app.kubernetes.io/component: follower
      {{- end }}
{{- with .Values.autoscaling }}
{{- if .enabled }}
{{- if gt (int .minReplicas) (int .maxReplicas) }}
{{- fail "autoscaling.minReplicas is greater than autoscaling.maxReplicas" }}
{{- end }}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: {{ include "azimuth.name" $ }}
  labels: {{- include "azimuth.labels" $ | nindent 4 }}
spec:
  scaleTargetRef:
    apiVersion: apps/v1
    kind: StatefulSet
    name: {{ $scaled }}
  minReplicas: {{ .minReplicas }}
  maxReplicas: {{ .maxReplicas }}
  metrics:
    # With an average value, Kubernetes divides the sum of all pods by it and rounds up.
    - type: Pods
      pods:
        metric: { name: dns_queries_per_second }
        target: { type: AverageValue, averageValue: {{ .queriesPerReplica | int | quote }} }
  behavior:
    scaleDown: { stabilizationWindowSeconds: {{ .scaleDownSecs }} }
{{- end }}
{{- end }}
