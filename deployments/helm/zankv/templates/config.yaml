{{- $v := .Values }}
{{- if not (or $v.tls.secret $v.allow) }}
{{- fail "set tls.secret, or let the pods' network in with allow" }}
{{- end }}
{{- if and $v.tls.secret (not $v.etcd.endpoints) (not $v.etcd.tlsSecret) }}
{{- fail "set etcd.tlsSecret too: whoever can write to etcd controls the cluster" }}
{{- end }}

{{- $ports := dict }}
{{- $sentinels := dict }}
{{- range $v.namespaces }}
{{- if not (or .passwordSecret $v.allow) }}
{{- fail (printf "no client could use namespace %s: set its passwordSecret, or allow" .name) }}
{{- end }}
{{- if gt (int .replicas) (int $v.node.replicas) }}
{{- fail (printf "namespace %s has more replicas than there are nodes" .name) }}
{{- end }}
{{- $_ := set $ports .name (int .port) }}
{{- if .sentinelPort }}{{ $_ := set $sentinels .name (int .sentinelPort) }}{{ end }}
{{- end }}

{{- $etcd := $v.etcd.endpoints }}
{{- if not $etcd }}
{{- $member := list . "etcd" }}
{{- range until 3 }}
{{- $host := printf "%s-%d.%s" (include "zankv.name" $member) . (include "zankv.domain" $member) }}
{{- $etcd = append $etcd (printf "%s://%s:2379" (include "zankv.etcdScheme" $) $host) }}
{{- end }}
{{- end }}

{{- $both := dict "cluster_id" $v.clusterId "allow" ($v.allow | default "none") "trust_loopback" false }}
{{- if $v.tls.secret }}
{{- $both = merge $both (dict "tls_mode" "require" "tls_ca_file" "/etc/zankv/tls/ca.crt"
  "tls_cert_file" "/etc/zankv/tls/tls.crt" "tls_key_file" "/etc/zankv/tls/tls.key") }}
{{- end }}
{{- if $v.etcd.tlsSecret }}
{{- $both = merge $both (dict "etcd_ca_file" "/etc/zankv/etcd-tls/ca.crt"
  "etcd_cert_file" "/etc/zankv/etcd-tls/tls.crt" "etcd_key_file" "/etc/zankv/etcd-tls/tls.key") }}
{{- end }}

{{- $node := dict "etcd_cluster_addresses" (join "," $etcd) "data_dir" "/var/lib/zankv/node" "namespace_ports" $ports
  "broadcast_addr" (printf "@POD@.%s" (include "zankv.domain" (list . "node"))) "tags" (dict "dc_info" "@ZONE@" "rack" "@MACHINE@") }}
{{- if $sentinels }}{{ $_ := set $node "sentinel_ports" $sentinels }}{{ end }}
{{- $driver := dict "cluster_leadership_addresses" (join "," $etcd)
  "broadcast_address" (printf "@POD@.%s" (include "zankv.domain" (list . "driver"))) }}
# Each pod puts in its own @POD@, @ZONE@ and @MACHINE@ when it starts.
apiVersion: v1
kind: ConfigMap
{{ include "zankv.metadata" (list . "config") }}
data:
  node.json: | {{- mergeOverwrite $node $both $v.node.config | toPrettyJson | nindent 4 }}
  placedriver.json: | {{- mergeOverwrite $driver $both | toPrettyJson | nindent 4 }}
