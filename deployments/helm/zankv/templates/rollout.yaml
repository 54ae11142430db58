{{- $rollout := list . "rollout" }}
{{- $name := include "zankv.name" $rollout }}
{{- $sets := list (include "zankv.name" (list . "node")) }}
{{- $pods := list }}
{{- range until (int .Values.node.replicas) }}{{ $pods = append $pods (printf "%s-%d" (first $sets) .) }}{{ end }}
{{- if not .Values.etcd.endpoints }}
{{- $sets = append $sets (include "zankv.name" (list . "etcd")) }}
{{- range until 3 }}{{ $pods = append $pods (printf "%s-%d" (last $sets) .) }}{{ end }}
{{- end }}
apiVersion: v1
kind: ServiceAccount
{{ include "zankv.metadata" $rollout }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
{{ include "zankv.metadata" $rollout }}
rules:
  - {apiGroups: [apps], resources: [statefulsets], resourceNames: {{ toJson $sets }}, verbs: [get]}
  - {apiGroups: [""], resources: [pods], resourceNames: {{ toJson $pods }}, verbs: [get, delete]}
  - {apiGroups: [""], resources: [pods/eviction], resourceNames: {{ toJson $pods }}, verbs: [create]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
{{ include "zankv.metadata" $rollout }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}, namespace: {{ .Release.Namespace }}}
---
apiVersion: batch/v1
kind: Job
{{ include "zankv.metadata" $rollout }}
  annotations:
    helm.sh/hook: post-upgrade,post-rollback
    helm.sh/hook-weight: "-1"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  template:
    metadata:
      labels: {{- include "zankv.labels" $rollout | nindent 8 }}
    spec:
      serviceAccountName: {{ $name }}
      {{- include "zankv.anyPod" . | nindent 6 }}
      restartPolicy: OnFailure
      terminationGracePeriodSeconds: 1
      containers:
        - name: rollout
          {{- include "zankv.container" . | nindent 10 }}
          command:
            - placedriver
            - ctl
            - node
            - rollout
            {{- if not .Values.etcd.endpoints }}
            - --etcd={{ last $sets }}
            {{- end }}
            - {{ first $sets }}
          env: {{- include "zankv.toolEnv" . | nindent 12 }}
          {{- with .Values.tls.secret }}
          volumeMounts:
            - {name: tls, mountPath: /etc/zankv/tls}
      volumes:
        - {name: tls, secret: {secretName: {{ quote . }}, defaultMode: 0440}}
      {{- end }}
