# SPDX-License-Identifier: Apache-2.0
{{- if (.Values.cluster).enabled }}
{{- $names := include "azimuth.secrets" . | fromYaml }}
{{- if not .Values.cluster.voterSecretName }}
{{- $data := dict }}
{{- range $role := list "voter" "follower" }}
{{- $data = set $data $role (lookup "v1" "Secret" $.Release.Namespace (get $names $role)).data }}
{{- end }}
{{- /* The key of the authority is not saved, so both are made anew if one is missing. */}}
{{- if not (and $data.voter $data.follower) }}
{{- $days := 3650 }}
{{- $ca := genCA "azimuth cluster" $days }}
{{- $voters := include "azimuth.voters" . | fromYaml }}
{{- $hosts := dict "voter" (concat (keys $voters) (values $voters)) "follower" (list "*.azimuth.internal") }}
{{- range $role, $list := $hosts }}
{{- $made := genSignedCert (print "azimuth " $role) nil $list $days $ca }}
{{- $data = set $data $role (dict "tls.crt" (b64enc $made.Cert) "tls.key" (b64enc $made.Key) "ca.crt" (b64enc $ca.Cert)) }}
{{- end }}
{{- end }}
{{- range $role, $files := $data }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ get $names $role }}
  labels: {{- include "azimuth.labels" $ | nindent 4 }}
type: kubernetes.io/tls
data: {{- toYaml $files | nindent 2 }}
{{- end }}
{{- end }}
{{- if not .Values.cluster.secretName }}
{{- $fresh := dict "signing.secret" (randAlphaNum 43 | b64enc) "token" (randAlphaNum 43 | b64enc) }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $names.cluster }}
  labels: {{- include "azimuth.labels" . | nindent 4 }}
  # The volumes outlive the release, and the keys on them are encrypted with it.
  annotations: { helm.sh/resource-policy: keep }
# A tool that renders the chart without `lookup` gets an error, and does not replace the secret.
immutable: true
data: {{- (lookup "v1" "Secret" .Release.Namespace $names.cluster).data | default $fresh | toYaml | nindent 2 }}
{{- end }}
{{- end }}
