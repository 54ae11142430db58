{{- if not .Values.etcd.endpoints }}
{{- $etcd := list . "etcd" }}
{{- $scheme := include "zankv.etcdScheme" . }}
{{- $domain := include "zankv.domain" $etcd }}
{{- $members := list }}
{{- range until 3 }}
{{- $pod := printf "%s-%d" (include "zankv.name" $etcd) . }}
{{- $members = append $members (printf "%s=%s://%s.%s:2380" $pod $scheme $pod $domain) }}
{{- end }}
{{- include "zankv.peers" $etcd }}
---
{{- if not (has .Values.etcd.clusterState (list "new" "existing")) }}
{{- fail "etcd.clusterState: want new or existing" }}
{{- end }}
# Only a member with an empty volume looks at this. It is no part of the pods, so a change restarts none.
apiVersion: v1
kind: ConfigMap
{{ include "zankv.metadata" $etcd }}
data:
  state: {{ .Values.etcd.clusterState }}
---
apiVersion: apps/v1
kind: StatefulSet
{{ include "zankv.metadata" $etcd }}
spec:
  replicas: 3
  {{- include "zankv.statefulSet" $etcd | nindent 2 }}
  {{- include "zankv.quorumUpdates" . | nindent 2 }}
  template:
    metadata:
      labels: {{- include "zankv.labels" $etcd | nindent 8 }}
    spec:
      {{- include "zankv.pod" . | nindent 6 }}
      {{- include "zankv.spread" $etcd | nindent 6 }}
      containers:
        - name: etcd
          {{- include "zankv.container" . | nindent 10 }}
          command:
            - zankv-etcd
            - --name=$(POD)
            - --data-dir=/var/lib/zankv/etcd
            - --listen-client-urls={{ $scheme }}://0.0.0.0:2379
            - --advertise-client-urls={{ $scheme }}://$(POD).{{ $domain }}:2379
            - --listen-peer-urls={{ $scheme }}://0.0.0.0:2380
            - --initial-advertise-peer-urls={{ $scheme }}://$(POD).{{ $domain }}:2380
            - --initial-cluster={{ join "," $members }}
            - --listen-metrics-urls=http://0.0.0.0:2381
            - --auto-compaction-mode=periodic
            - --auto-compaction-retention=1h
            {{- if .Values.etcd.tlsSecret }}
            {{- range list "" "peer-" }}
            - --{{ . }}client-cert-auth
            - --{{ . }}trusted-ca-file=/etc/zankv/etcd-tls/ca.crt
            - --{{ . }}cert-file=/etc/zankv/etcd-tls/tls.crt
            - --{{ . }}key-file=/etc/zankv/etcd-tls/tls.key
            {{- end }}
            {{- end }}
          env:
            - name: POD
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: ETCD_INITIAL_CLUSTER_STATE
              valueFrom: {configMapKeyRef: {name: {{ include "zankv.name" $etcd }}, key: state}}
          readinessProbe:
            httpGet: {path: /readyz, port: 2381}
            periodSeconds: 3
            timeoutSeconds: 3
          livenessProbe:
            httpGet: {path: /livez, port: 2381}
            timeoutSeconds: 5
            failureThreshold: 6
          resources: {{ toJson .Values.etcd.resources }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/zankv}
            {{- if .Values.etcd.tlsSecret }}
            - {name: etcd-tls, mountPath: /etc/zankv/etcd-tls}
            {{- end }}
      {{- with .Values.etcd.tlsSecret }}
      volumes:
        - {name: etcd-tls, secret: {secretName: {{ quote . }}, defaultMode: 0440}}
      {{- end }}
  {{- include "zankv.claim" .Values.etcd | nindent 2 }}
{{- end }}
