{{- $b := .Values.backup }}
{{- if and $b.claim $b.bucket }}
{{- fail "set backup.claim or backup.bucket, not both" }}
{{- end }}
{{- if or $b.claim $b.bucket }}
{{- range .Values.namespaces }}
{{- $backup := list $ (printf "backup-%s" (.name | lower | replace "_" "-" | trimAll "-")) }}
{{- $to := printf "%s/%s" ($b.bucket | default "/backup" | trimSuffix "/") .name }}
---
apiVersion: batch/v1
kind: CronJob
{{ include "zankv.metadata" $backup }}
spec:
  schedule: {{ quote $b.schedule }}
  timeZone: Etc/UTC
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 3
      template:
        metadata:
          labels: {{- include "zankv.labels" $backup | nindent 12 }}
        spec:
          {{- include "zankv.pod" $ | nindent 10 }}
          restartPolicy: Never
          containers:
            - name: backup
              {{- include "zankv.container" $ | nindent 14 }}
              command:
                - sh
                - -ec
                - |
                  backup -lookup "$LOOKUP" -ns "$NAMESPACE" -data_dir "$DIRECTORY" -wait 30m "$@"
                  backup prune "$DIRECTORY" --keep "$KEEP"
                - backup
                - -qps={{ int64 $b.qps }}
                - -overdue-after={{ $b.overdueAfter }}
                {{- if .passwordSecret }}
                - -password-env=PASSWORD
                {{- end }}
                {{- range $b.options }}
                - {{ quote . }}
                {{- end }}
              env:
                {{- include "zankv.toolEnv" $ | nindent 16 }}
                - {name: LOOKUP, value: {{ include "zankv.nodes" $ | quote }}}
                - {name: NAMESPACE, value: {{ quote .name }}}
                - {name: DIRECTORY, value: {{ quote $to }}}
                - {name: KEEP, value: {{ quote $b.keep }}}
                - {name: XDG_CACHE_HOME, value: /tmp}
                {{- with .passwordSecret }}
                - name: PASSWORD
                  valueFrom: {secretKeyRef: {name: {{ quote . }}, key: password}}
                {{- end }}
              {{- with $b.envSecret }}
              envFrom: [{secretRef: {name: {{ quote . }}}}]
              {{- end }}
              resources: {{ toJson $b.resources }}
              volumeMounts:
                - {name: tmp, mountPath: /tmp}
                {{- if $b.claim }}
                - {name: backup, mountPath: /backup}
                {{- end }}
                {{- if $.Values.tls.secret }}
                - {name: tls, mountPath: /etc/zankv/tls}
                {{- end }}
          volumes:
            - {name: tmp, emptyDir: {}}
            {{- with $b.claim }}
            - {name: backup, persistentVolumeClaim: {claimName: {{ quote . }}}}
            {{- end }}
            {{- with $.Values.tls.secret }}
            - {name: tls, secret: {secretName: {{ quote . }}, defaultMode: 0440}}
            {{- end }}
{{- end }}
{{- end }}
