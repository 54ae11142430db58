{{/* Templates that take a list get the chart's context, and then a component, such as node. */}}

{{- define "zankv.name" -}}
{{ (first .).Release.Name }}-{{ last . }}
{{- end }}

{{/* The DNS name of a component's headless service. Its pods are POD.DOMAIN. */}}
{{- define "zankv.domain" -}}
{{ include "zankv.name" . }}.{{ (first .).Release.Namespace }}.svc.{{ (first .).Values.clusterDomain }}
{{- end }}

{{- define "zankv.labels" -}}
app.kubernetes.io/name: zankv
app.kubernetes.io/instance: {{ (first .).Release.Name | quote }}
app.kubernetes.io/component: {{ last . }}
{{- end }}

{{- define "zankv.metadata" -}}
metadata:
  name: {{ include "zankv.name" . }}
  labels: {{- include "zankv.labels" . | nindent 4 }}
{{- end }}

{{/* A headless service, and a budget that lets one pod at a time be evicted. */}}
{{- define "zankv.peers" -}}
apiVersion: v1
kind: Service
{{ include "zankv.metadata" . }}
spec:
  clusterIP: None
  # The pods have to find each other before any of them can be ready.
  publishNotReadyAddresses: true
  selector: {{- include "zankv.labels" . | nindent 4 }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
{{ include "zankv.metadata" . }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "zankv.labels" . | nindent 6 }}
{{- end }}

{{- define "zankv.statefulSet" -}}
serviceName: {{ include "zankv.name" . }}
# In order, the second pod would wait for the first, which can't be ready without a majority.
podManagementPolicy: Parallel
selector:
  matchLabels: {{- include "zankv.labels" . | nindent 4 }}
{{- end }}

{{/* For pods that form a quorum. Kubernetes's own rolling update ignores the budget: see rollout.yaml. */}}
{{- define "zankv.quorumUpdates" -}}
updateStrategy: {type: OnDelete, rollingUpdate: null}
{{- end }}

{{- define "zankv.spread" -}}
{{- $spread := (first .).Values.spread -}}
{{- $quorum := has (last .) (list "node" "etcd") -}}
topologySpreadConstraints:
  {{- range $key, $rule := dict "topology.kubernetes.io/zone" $spread.zones "kubernetes.io/hostname" $spread.machines }}
  - topologyKey: {{ $key }}
    maxSkew: 1
    whenUnsatisfiable: {{ $rule }}
    nodeTaintsPolicy: Honor
    {{- if and $quorum (eq $key "kubernetes.io/hostname") (eq $rule "DoNotSchedule") }}
    # While there are fewer machines, none gets a second pod.
    minDomains: 3
    {{- end }}
    labelSelector:
      matchLabels: {{- include "zankv.labels" $ | nindent 8 }}
  {{- end }}
{{- end }}

{{/* The volume claim "data", from the values of node or etcd. */}}
{{- define "zankv.claim" -}}
volumeClaimTemplates:
  - metadata: {name: data}
    spec:
      accessModes: [ReadWriteOnce]
      {{- with .storageClass }}
      storageClassName: {{ . | quote }}
      {{- end }}
      resources:
        requests: {storage: {{ .storage }}}
{{- end }}

{{- define "zankv.pod" -}}
serviceAccountName: {{ .Values.serviceAccount.name | default .Release.Name | quote }}
automountServiceAccountToken: false
{{ include "zankv.anyPod" . }}
{{- end }}

{{- define "zankv.anyPod" -}}
enableServiceLinks: false
nodeSelector: {{ toJson .Values.nodeSelector }}
tolerations: {{ toJson .Values.tolerations }}
imagePullSecrets: {{ toJson .Values.image.pullSecrets }}
securityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
{{- end }}

{{- define "zankv.container" -}}
image: {{ printf "%s:%v" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
securityContext:
  readOnlyRootFilesystem: true
  allowPrivilegeEscalation: false
  capabilities: {drop: [ALL]}
{{- end }}

{{/* The volumes and mounts of a node or driver. Secrets aren't mounted by subPath, so renewals reach the pods. */}}
{{- define "zankv.volumes" -}}
- {name: config, configMap: {name: {{ include "zankv.name" (list . "config") }}}}
- {name: tmp, emptyDir: {}}
{{- with .Values.tls.secret }}
- {name: tls, secret: {secretName: {{ quote . }}, defaultMode: 0440}}
{{- end }}
{{- with .Values.etcd.tlsSecret }}
- {name: etcd-tls, secret: {secretName: {{ quote . }}, defaultMode: 0440}}
{{- end }}
{{- end }}

{{- define "zankv.mounts" -}}
- {name: config, mountPath: /etc/zankv/config}
- {name: tmp, mountPath: /tmp}
{{- if .Values.tls.secret }}
- {name: tls, mountPath: /etc/zankv/tls}
{{- end }}
{{- if .Values.etcd.tlsSecret }}
- {name: etcd-tls, mountPath: /etc/zankv/etcd-tls}
{{- end }}
{{- end }}

{{/* The variables by which ZanKV's tools in a pod find the cluster. A node's certificate makes them the operator. */}}
{{- define "zankv.toolEnv" -}}
{{- $drivers := list }}
{{- $driver := list . "driver" }}
{{- range until (int .Values.driver.replicas) }}
{{- $drivers = append $drivers (printf "%s-%d.%s:18001" (include "zankv.name" $driver) . (include "zankv.domain" $driver)) }}
{{- end -}}
- {name: ZANKV_DRIVERS, value: {{ join "," $drivers | quote }}}
{{- if .Values.tls.secret }}
- {name: ZANKV_TLS_CA, value: /etc/zankv/tls/ca.crt}
- {name: ZANKV_TLS_CERT, value: /etc/zankv/tls/tls.crt}
- {name: ZANKV_TLS_KEY, value: /etc/zankv/tls/tls.key}
{{- end }}
{{- end }}

{{/* The gRPC addresses of the data nodes, separated by commas. */}}
{{- define "zankv.nodes" -}}
{{- $node := list . "node" }}
{{- range until (int .Values.node.replicas) }}
{{- if . }},{{ end }}{{ include "zankv.name" $node }}-{{ . }}.{{ include "zankv.domain" $node }}:12382
{{- end }}
{{- end }}

{{- define "zankv.scheme" }}{{ if .Values.tls.secret }}HTTPS{{ else }}HTTP{{ end }}{{ end }}

{{- define "zankv.etcdScheme" }}{{ if .Values.etcd.tlsSecret }}https{{ else }}http{{ end }}{{ end }}
