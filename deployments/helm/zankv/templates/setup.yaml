{{- if .Values.namespaces }}
{{- $setup := list . "setup" }}
apiVersion: batch/v1
kind: Job
{{ include "zankv.metadata" $setup }}
  annotations:
    helm.sh/hook: post-install,post-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  activeDeadlineSeconds: 1800
  template:
    metadata:
      labels: {{- include "zankv.labels" $setup | nindent 8 }}
    spec:
      {{- include "zankv.pod" . | nindent 6 }}
      restartPolicy: OnFailure
      containers:
        - name: setup
          {{- include "zankv.container" . | nindent 10 }}
          command:
            - sh
            - -c
            - |
              # A namespace is placed on the nodes that are live, so wait for all of them.
              create() {
                until placedriver ctl namespace list | grep "^$1 " || {
                  [ "$(placedriver ctl node list | grep -c ' ok$')" -ge {{ .Values.node.replicas }} ] &&
                    placedriver ctl namespace create "$@" --wait
                }; do sleep 2; done
              }
              {{- range $i, $ns := .Values.namespaces }}
              create {{ squote .name }} --partitions {{ .partitions | default 1 }} --replicas {{ .replicas | default 3 }}
              {{- if .passwordSecret }} --password-env PASSWORD_{{ $i }}{{ end }}
              {{- end }}
          env:
            {{- include "zankv.toolEnv" . | nindent 12 }}
            {{- range $i, $ns := .Values.namespaces }}
            {{- with .passwordSecret }}
            - name: PASSWORD_{{ $i }}
              valueFrom: {secretKeyRef: {name: {{ quote . }}, key: password}}
            {{- end }}
            {{- end }}
          {{- with .Values.tls.secret }}
          volumeMounts:
            - {name: tls, mountPath: /etc/zankv/tls}
      volumes:
        - {name: tls, secret: {secretName: {{ quote . }}, defaultMode: 0440}}
      {{- end }}
{{- end }}
