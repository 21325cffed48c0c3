# SPDX-License-Identifier: Apache-2.0
{{- include "azimuth.checkSigners" . }}
{{- $name := include "azimuth.name" . }}
{{- /*
Voters keep the name, the selector and the volumes of independent servers, so that those can become a
cluster. Followers are a StatefulSet for the sake of their names: a key rollover waits for each name
that has gone, and a Deployment would leave new ones behind with every upgrade.
*/}}
{{- $roles := list "" }}
{{- if (.Values.cluster).enabled }}{{ $roles = list "voter" "follower" }}{{ end }}
{{- range $role := $roles }}
{{- $isFollower := eq $role "follower" }}
{{- $hasVolume := and $.Values.persistence.enabled (not $isFollower) }}
{{- $isOnHost := and $.Values.hostNetwork (ne $role "voter") }}
{{- $hasXdp := and $isOnHost (($.Values.config.node).xdp).interfaces }}
{{- $setName := ternary (include "azimuth.followers" $) $name $isFollower }}
{{- $isScaled := and $.Values.autoscaling.enabled (ne $role "voter") }}
{{- $replicas := "" }}
{{- if and $.Values.restore (not $isFollower) }}{{ $replicas = "0" }}
{{- else if $isScaled }}{{ $replicas = include "azimuth.keptReplicas" (list $ $setName) }}
{{- else if $isFollower }}{{ $replicas = dig "followers" 2 $.Values.cluster | toString }}
{{- else if $role }}{{ $replicas = "3" }}
{{- else }}{{ $replicas = toString $.Values.replicas }}
{{- end }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $setName }}
  labels: {{- include "azimuth.labels" $ | nindent 4 }}
  {{- if and $isScaled $replicas }}
  annotations: { azimuth/keeps-replicas: "true" }
  {{- end }}
spec:
  {{- with $replicas }}
  replicas: {{ . }}
  {{- end }}
  serviceName: {{ $name }}-servers
  # No pod waits for another to be ready: a cluster is founded only when all three voters run.
  podManagementPolicy: Parallel
  {{- if and $.Values.restore $isFollower }}
  # A new follower stays empty while the voters are stopped, so a newer chart must not replace any.
  updateStrategy: { type: RollingUpdate, rollingUpdate: { partition: 1000000 } }
  {{- end }}
  selector:
    matchLabels:
      {{- include "azimuth.selector" $ | nindent 6 }}
      {{- if $isFollower }}
      app.kubernetes.io/component: follower
      {{- end }}
  template:
    metadata:
      {{- $labels := $.Values.podLabels | default dict | deepCopy }}
      {{- $annotations := $.Values.podAnnotations | default dict | deepCopy }}
      {{- if $role }}
      {{- $labels = set $labels "app.kubernetes.io/component" $role }}
      {{- $labels = set $labels "azimuth/pod-digest" (include "azimuth.podDigest" $) }}
      {{- /* Most of the section `node` is read only at a start. */}}
      {{- $annotations = set $annotations "checksum/node" (include "azimuth.roleConfigs" $ | sha256sum) }}
      {{- end }}
      labels:
        {{- include "azimuth.labels" $ | nindent 8 }}
        {{- with $labels }}{{ toYaml . | nindent 8 }}{{ end }}
      {{- with $annotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      {{- include "azimuth.pod" $ | nindent 6 }}
      {{- if ($.Values.discovery).enabled }}
      serviceAccountName: {{ $name }}
      automountServiceAccountToken: true
      {{- else }}
      automountServiceAccountToken: false
      {{- end }}
      terminationGracePeriodSeconds: 60
      {{- if $isOnHost }}
      hostNetwork: true
      # Otherwise the pod gets the resolvers of the node, which know no Service.
      dnsPolicy: ClusterFirstWithHostNet
      {{- end }}
      securityContext:
        {{- include "azimuth.user" $ | nindent 8 }}
        {{- /* Kubernetes refuses settings for the network of a node. */}}
        {{- if not $isOnHost }}
        # Port 53 without root.
        sysctls:
          - { name: net.ipv4.ip_unprivileged_port_start, value: "53" }
          # ICMP probes without NET_RAW.
          - { name: net.ipv4.ping_group_range, value: "{{ include "azimuth.userId" $ }} {{ include "azimuth.userId" $ }}" }
        {{- end }}
      {{- if $isFollower }}
      # A shell in the server's own container would drop the capability for port 53.
      initContainers:
        - name: name
          {{- include "azimuth.image" $ | nindent 10 }}
          {{- include "azimuth.rights" list | nindent 10 }}
          {{- /* Equal resources add nothing to those of the pod, and keep its QoS class. */}}
          resources: {{- include "azimuth.resources" $ | nindent 12 }}
          env:
            - { name: POD, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
          command:
            - sh
            - -ec
            - sed "s/follower-ORDINAL/follower-${POD##*-}/" /etc/azimuth-nodes/follower.yaml > /etc/azimuth/azimuth.yaml
          volumeMounts:
            - { name: config, mountPath: /etc/azimuth }
            - { name: cluster-nodes, mountPath: /etc/azimuth-nodes, readOnly: true }
      {{- end }}
      containers:
        - name: azimuth
          {{- include "azimuth.image" $ | nindent 10 }}
          {{- include "azimuth.rights" (ternary (list "BPF" "PERFMON" "NET_ADMIN") list (not (empty $hasXdp))) | nindent 10 }}
          resources: {{- include "azimuth.resources" $ | nindent 12 }}
          ports:
            - { name: dns-udp, containerPort: 53, protocol: UDP }
            - { name: dns-tcp, containerPort: 53, protocol: TCP }
            - { name: api, containerPort: {{ $.Values.api.port }}, protocol: TCP }
          # The first start may compile large zones.
          startupProbe:
            httpGet: { path: /readyz, port: api, scheme: HTTPS }
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 300
          readinessProbe:
            httpGet: { path: /readyz, port: api, scheme: HTTPS }
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 2
          livenessProbe:
            httpGet: { path: /healthz, port: api, scheme: HTTPS }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          lifecycle:
            # Queries still arrive until all nodes know that the pod goes.
            preStop:
              exec: { command: [sleep, "10"] }
          volumeMounts:
            {{- if $isFollower }}
            - { name: config, mountPath: /etc/azimuth }
            {{- else }}
            - { name: config, mountPath: /etc/azimuth, readOnly: true }
            {{- end }}
            {{- if $role }}
            - { name: cluster-tls, mountPath: /run/secrets/cluster-tls, readOnly: true }
            {{- else }}
            - { name: zones, mountPath: /etc/azimuth/zones, readOnly: true }
            {{- end }}
            {{- if eq $role "voter" }}
            - { name: cluster-secrets, mountPath: /run/secrets/cluster, readOnly: true }
            {{- end }}
            - { name: state, mountPath: /var/lib/azimuth }
            {{- include "azimuth.mounts" $ | nindent 12 }}
      volumes:
        {{- if $role }}
        {{- $secrets := include "azimuth.secrets" $ | fromYaml }}
        - name: cluster-tls
          secret: { secretName: {{ get $secrets $role }}, defaultMode: 0440 }
        {{- if $isFollower }}
        - name: config
          emptyDir: {}
        - name: cluster-nodes
          configMap: { name: {{ $name }}-nodes }
        {{- else }}
        - name: config
          configMap:
            name: {{ $name }}-nodes
            items: [{ key: voter.yaml, path: azimuth.yaml }]
        - name: cluster-secrets
          secret: { secretName: {{ $secrets.cluster }}, defaultMode: 0440 }
        {{- end }}
        {{- else }}
        - name: config
          configMap:
            name: {{ $name }}
        # No list of items: a new zone would change the pod, and restart all servers.
        - name: zones
          configMap:
            name: {{ $name }}-zones
        {{- end }}
        - name: tmp
          emptyDir: {}
        {{- if not $hasVolume }}
        - name: state
          emptyDir: {}
        {{- end }}
        {{- include "azimuth.volumes" $ | nindent 8 }}
      # One failed node or zone takes out as few servers as possible.
      topologySpreadConstraints:
        {{- range $key := list "kubernetes.io/hostname" "topology.kubernetes.io/zone" }}
        - maxSkew: 1
          topologyKey: {{ $key }}
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              {{- include "azimuth.selector" $ | nindent 14 }}
              {{- with $role }}
              app.kubernetes.io/component: {{ . }}
              {{- end }}
        {{- end }}
      {{- with $.Values.affinity }}
      affinity: {{- toYaml . | nindent 8 }}
      {{- end }}
  {{- if $hasVolume }}
  volumeClaimTemplates:
    - metadata:
        name: state
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $.Values.persistence.storageClass }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests: { storage: {{ $.Values.persistence.size }} }
  {{- end }}
{{- end }}
