{{- $driver := list . "driver" }}
{{- $scheme := include "zankv.scheme" . }}
{{- include "zankv.peers" $driver }}
---
# A placement driver keeps no files. It is in a StatefulSet for a name that its certificate can cover.
apiVersion: apps/v1
kind: StatefulSet
{{ include "zankv.metadata" $driver }}
spec:
  replicas: {{ .Values.driver.replicas }}
  {{- include "zankv.statefulSet" $driver | nindent 2 }}
  template:
    metadata:
      labels: {{- include "zankv.labels" $driver | nindent 8 }}
      annotations:
        checksum/config: {{ include (print .Template.BasePath "/config.yaml") . | sha256sum }}
    spec:
      {{- include "zankv.pod" . | nindent 6 }}
      {{- include "zankv.spread" $driver | nindent 6 }}
      containers:
        - name: driver
          {{- include "zankv.container" . | nindent 10 }}
          command:
            - sh
            - -ec
            - |
              sed "s/@POD@/$POD/" /etc/zankv/config/placedriver.json > /tmp/placedriver.json
              exec placedriver --config /tmp/placedriver.json
          env:
            - name: POD
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            {{- include "zankv.toolEnv" . | nindent 12 }}
          ports:
            - {name: http, containerPort: 18001}
          # This route answers once the driver has read the cluster's state from etcd.
          readinessProbe:
            httpGet: {path: /namespaces, port: 18001, scheme: {{ $scheme }}}
            periodSeconds: 3
            timeoutSeconds: 3
          livenessProbe:
            httpGet: {path: /ping, port: 18001, scheme: {{ $scheme }}}
            timeoutSeconds: 5
            failureThreshold: 6
          resources: {{ toJson .Values.driver.resources }}
          volumeMounts: {{- include "zankv.mounts" . | nindent 12 }}
      volumes: {{- include "zankv.volumes" . | nindent 8 }}
