# SPDX-License-Identifier: Apache-2.0
{{- if (.Values.cluster).enabled }}
{{- $name := include "azimuth.name" . }}
{{- $secrets := include "azimuth.secrets" . | fromYaml }}
# Applies the configuration as a revision. It is not a hook: with --wait, Helm runs hooks only when the
# servers are ready, and they are not ready before their first revision.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "azimuth.job" . }}
  labels: {{- include "azimuth.labels" . | nindent 4 }}
spec:
  # The script tries again itself, so that a wrong configuration fails the Job at once.
  backoffLimit: 0
  podFailurePolicy:
    rules:
      - { action: Ignore, onPodConditions: [{ type: DisruptionTarget, status: "True" }] }
  template:
    metadata:
      labels:
        # Another name than that of the servers, so that no Service selects this pod.
        app.kubernetes.io/name: azimuth-apply
        app.kubernetes.io/instance: {{ .Release.Name }}
        {{- with .Values.podLabels }}{{ toYaml . | nindent 8 }}{{ end }}
      {{- with .Values.podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      {{- include "azimuth.pod" . | nindent 6 }}
      restartPolicy: Never
      automountServiceAccountToken: false
      # The Job of an earlier upgrade must not apply its files after this one.
      terminationGracePeriodSeconds: 1
      securityContext: {{- include "azimuth.user" . | nindent 8 }}
      {{- with (.Values.affinity).nodeAffinity }}
      affinity:
        nodeAffinity: {{- toYaml . | nindent 10 }}
      {{- end }}
      containers:
        - name: apply
          {{- include "azimuth.image" . | nindent 10 }}
          env:
            - { name: AZIMUTH_TOKEN_FILE, value: /run/secrets/cluster/token }
            - { name: AZIMUTH_CA, value: /run/secrets/cluster-tls/ca.crt }
          command:
            - sh
            - -c
            - |
              azimuth() { node /azimuth/bin/azimuth.mjs "$@"; }
              azimuth check /etc/azimuth/azimuth.yaml || exit
              # An upgrade may be restarting the voters, or replacing a version that refuses the files.
              tries=20
              while true; do
                for host in {{ include "azimuth.voters" . | fromYaml | values | sortAlpha | join " " }}; do
                  export AZIMUTH_SERVER="https://$host:{{ .Values.api.port }}"
                  # It fails until this voter belongs to a majority.
                  azimuth revision > /dev/null || continue
                  azimuth apply /etc/azimuth/azimuth.yaml --yes --reason "Helm release {{ .Release.Name }}, revision {{ .Release.Revision }}" && exit
                  [ $((tries -= 1)) -gt 0 ] || exit
                  sleep 10
                done
                sleep 2
              done
          volumeMounts:
            - { name: config, mountPath: /etc/azimuth, readOnly: true }
            - { name: zones, mountPath: /etc/azimuth/zones, readOnly: true }
            - { name: cluster-tls, mountPath: /run/secrets/cluster-tls, readOnly: true }
            - { name: cluster-secrets, mountPath: /run/secrets/cluster, readOnly: true }
            {{- include "azimuth.mounts" . | nindent 12 }}
      volumes:
        - name: config
          configMap: { name: {{ $name }} }
        - name: zones
          configMap: { name: {{ $name }}-zones }
        - name: cluster-tls
          secret:
            secretName: {{ $secrets.voter }}
            items: [{ key: ca.crt, path: ca.crt }]
        - name: cluster-secrets
          secret:
            secretName: {{ $secrets.cluster }}
            defaultMode: 0440
            items: [{ key: token, path: token }]
        - name: tmp
          emptyDir: {}
        {{- include "azimuth.volumes" . | nindent 8 }}
{{- end }}
