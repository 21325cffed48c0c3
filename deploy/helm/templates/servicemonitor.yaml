# SPDX-License-Identifier: Apache-2.0
{{- if .Values.serviceMonitor.enabled }}
{{- if eq .Values.api.withoutToken "health" }}
{{- fail "serviceMonitor.enabled needs api.withoutToken: metrics" }}
{{- end }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "azimuth.name" . }}
  labels:
    {{- include "azimuth.labels" . | nindent 4 }}
    {{- with .Values.serviceMonitor.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  # The job is then called azimuth, as the alerts expect.
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels:
      {{- include "azimuth.selector" . | nindent 6 }}
      app.kubernetes.io/component: api
  endpoints:
    - port: api
      scheme: https
      interval: {{ .Values.serviceMonitor.interval }}
      # Prometheus calls the address of the pod, which no certificate names.
      tlsConfig: { insecureSkipVerify: true }
{{- end }}
