# SPDX-License-Identifier: Apache-2.0
{{- if and (.Values.cluster).enabled (not .Values.restore) }}
{{- $name := include "azimuth.name" . }}
{{- $secrets := include "azimuth.secrets" . | fromYaml }}
# Applies the configuration as a revision. It is not a hook: with --wait, Helm runs hooks only when the
# servers are ready, and they are not ready before their first revision.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "azimuth.job" . }}
  labels: {{- include "azimuth.labels" . | nindent 4 }}
  annotations:
    # Argo CD has no revision number, so reverted values give the name of a finished Job. It has to run again.
    argocd.argoproj.io/sync-options: Force=true,Replace=true
spec:
  {{- include "azimuth.failsAtOnce" . | nindent 2 }}
  template:
    metadata: {{- include "azimuth.taskMetadata" (list . "apply") | nindent 6 }}
    spec:
      {{- include "azimuth.taskPod" . | nindent 6 }}
      {{- with (.Values.affinity).nodeAffinity }}
      affinity:
        nodeAffinity: {{- toYaml . | nindent 10 }}
      {{- end }}
      containers:
        - name: apply
          {{- include "azimuth.taskContainer" . | nindent 10 }}
          env:
            - { name: AZIMUTH_TOKEN_FILE, value: /run/secrets/cluster/token }
            - { name: AZIMUTH_CA, value: /run/secrets/cluster-tls/ca.crt }
          command:
            - sh
            - -c
            - |
              azimuth() { node /azimuth/bin/azimuth.mjs "$@"; }
              azimuth check /etc/azimuth/azimuth.yaml || exit

              # The files may need a Secret, a permission or a version that only the new pods have. If the
              # rollout stalls, the new pods may need the files instead, so the wait ends then.
              addresses() { getent ahosts "$1" | cut -d' ' -f1 | sort -u; }
              waiting=none
              patience=60
              while [ $((patience -= 1)) -gt 0 ]; do
                addresses {{ $name }}-servers > /tmp/all
                addresses {{ $name }}-current > /tmp/current
                old=$(comm -23 /tmp/all /tmp/current | xargs)
                [ -z "$old" ] && [ -s /tmp/all ] && break
                if [ -s /tmp/all ] && [ "$old" != "$waiting" ]; then
                  echo "Waiting until these pods are replaced: $old"
                  waiting=$old
                  patience=60
                fi
                sleep 2
              done
              [ $patience -gt 0 ] || echo "The rollout has made no progress for two minutes. Applying the files now."

              # An upgrade may be restarting the voters.
              tries=20
              while true; do
                for host in {{ include "azimuth.voters" . | fromYaml | values | sortAlpha | join " " }}; do
                  export AZIMUTH_SERVER="https://$host:{{ .Values.api.port }}"
                  # It fails until this voter belongs to a majority.
                  base=$(azimuth revision) || continue
                  # The values of the release replace any revision, also one that was made by hand.
                  azimuth apply /etc/azimuth/azimuth.yaml --yes --base "$base" --reason "Helm release {{ .Release.Name }}, revision {{ .Release.Revision }}" && exit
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
