{{- range .Values.syncers }}
{{- $syncer := list $ (printf "sync-%s" (required "each syncer needs a name" .name)) }}
{{- $tls := .tlsSecret | default $.Values.tls.secret }}
{{- $own := include "zankv.nodes" $ }}
{{- $config := deepCopy (.config | default dict) }}
{{- if not (or $config.source $config.target) }}
{{- fail (printf "syncer %s: set config.target, or config.source" .name) }}
{{- end }}
{{- $config = merge $config (dict "source" $own "target" $own) }}
{{- if $tls }}
{{- $config = merge $config (dict "tls-ca" "/etc/zankv/tls/ca.crt" "tls-cert" "/etc/zankv/tls/tls.crt"
  "tls-key" "/etc/zankv/tls/tls.key") }}
{{- end }}
---
apiVersion: v1
kind: ConfigMap
{{ include "zankv.metadata" $syncer }}
data:
  sync.json: | {{- toPrettyJson $config | nindent 4 }}
---
apiVersion: apps/v1
kind: Deployment
{{ include "zankv.metadata" $syncer }}
spec:
  replicas: {{ dig "replicas" 2 . }}
  selector:
    matchLabels: {{- include "zankv.labels" $syncer | nindent 6 }}
  template:
    metadata:
      labels: {{- include "zankv.labels" $syncer | nindent 8 }}
      annotations:
        checksum/config: {{ toJson $config | sha256sum }}
    spec:
      {{- include "zankv.pod" $ | nindent 6 }}
      {{- include "zankv.spread" $syncer | nindent 6 }}
      containers:
        - name: syncer
          {{- include "zankv.container" $ | nindent 10 }}
          command: [zankv-cdc, sync, --config, /etc/zankv/config/sync.json]
          {{- with .envSecret }}
          envFrom: [{secretRef: {name: {{ quote . }}}}]
          {{- end }}
          resources: {{ .resources | default (dict "requests" (dict "cpu" "100m" "memory" "512Mi")) | toJson }}
          volumeMounts:
            - {name: config, mountPath: /etc/zankv/config}
            - {name: tmp, mountPath: /tmp}
            {{- if $tls }}
            - {name: tls, mountPath: /etc/zankv/tls}
            {{- end }}
      volumes:
        - {name: config, configMap: {name: {{ include "zankv.name" $syncer }}}}
        - {name: tmp, emptyDir: {}}
        {{- with $tls }}
        - {name: tls, secret: {secretName: {{ quote . }}, defaultMode: 0440}}
        {{- end }}
{{- end }}
