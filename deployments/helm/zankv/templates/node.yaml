{{- $node := list . "node" }}
{{- $scheme := include "zankv.scheme" . }}
{{- include "zankv.peers" $node }}
---
# Applications connect here, and get a node that is ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "zankv.labels" $node | nindent 4 }}
spec:
  selector: {{- include "zankv.labels" $node | nindent 4 }}
  ports:
    - {name: redis, port: 12381}
    - {name: grpc, port: 12382}
    {{- range .Values.namespaces }}
    - {name: redis-{{ .port }}, port: {{ .port }}}
    {{- with .sentinelPort }}
    - {name: sentinel-{{ . }}, port: {{ . }}}
    {{- end }}
    {{- end }}
---
apiVersion: apps/v1
kind: StatefulSet
{{ include "zankv.metadata" $node }}
spec:
  replicas: {{ .Values.node.replicas }}
  {{- include "zankv.statefulSet" $node | nindent 2 }}
  {{- include "zankv.quorumUpdates" . | nindent 2 }}
  template:
    metadata:
      labels: {{- include "zankv.labels" $node | nindent 8 }}
      annotations:
        checksum/config: {{ include (print .Template.BasePath "/config.yaml") . | sha256sum }}
    spec:
      {{- include "zankv.pod" . | nindent 6 }}
      {{- include "zankv.spread" $node | nindent 6 }}
      terminationGracePeriodSeconds: {{ add (.Values.node.config.stop_seconds | default 30) .Values.node.stopDelaySeconds 15 }}
      containers:
        - name: node
          {{- include "zankv.container" . | nindent 10 }}
          command:
            - sh
            - -ec
            - |
              sed "s/@POD@/$POD/; s/@ZONE@/$ZONE/; s/@MACHINE@/$MACHINE/" /etc/zankv/config/node.json > /tmp/node.json
              exec zankv --config /tmp/node.json
          env:
            - name: POD
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: ZONE
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
            - name: MACHINE
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
            {{- include "zankv.toolEnv" . | nindent 12 }}
          lifecycle:
            preStop: {exec: {command: [sleep, {{ int .Values.node.stopDelaySeconds | quote }}]}}
          ports:
            - {name: http, containerPort: 12380}
          # The disruption budget lets an upgrade go on to the next pod when this one is ready. So it isn't ready
          # until its replicas have caught up. That can take hours, and a restart wouldn't help: the limit is a year.
          startupProbe:
            httpGet: {path: /node/allready, port: 12380, scheme: {{ $scheme }}}
            periodSeconds: 3
            timeoutSeconds: 3
            failureThreshold: 10512000
          # With voter=true a node fails if the others can't rely on it, so that the budget lets none of them stop.
          readinessProbe:
            httpGet: {path: "/health?voter=true", port: 12380, scheme: {{ $scheme }}}
            periodSeconds: 3
            timeoutSeconds: 3
          # Not /health: a node without a majority waits for the others, and a restart doesn't bring them back.
          livenessProbe:
            httpGet: {path: /ping, port: 12380, scheme: {{ $scheme }}}
            timeoutSeconds: 5
            failureThreshold: 6
          resources: {{ toJson .Values.node.resources }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/zankv}
            {{- include "zankv.mounts" . | nindent 12 }}
      volumes: {{- include "zankv.volumes" . | nindent 8 }}
  {{- include "zankv.claim" .Values.node | nindent 2 }}
