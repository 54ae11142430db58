package addresses

// row is a command line with its possible exit codes, and a pattern for its output. The pattern's first group becomes
// $FOUND. $A and $B are all nodes of a cluster, and $DRIVERS all drivers of a. world.run has the lines that are no
// programs.
type row struct{ line, codes, output string }

// withoutNodes are the commands that take no address of a node or a driver.
var withoutNodes = []string{
	"backup print", "backup verify", "backup prune", "zankv local", "zankv demo", "zankv certs", "zankv etcd members",
	"zankv etcd replace", "zankv inspect partition", "zankv inspect log", "zankv inspect store",
}

func ctl(words string) string { return "placedriver ctl " + words + " --driver $DRIVERS" }

// prelude runs while all is healthy.
var prelude = []row{
	{"a> SET t:old 1", "0", ``},
	{ctl("namespace create --namespace spare --partitions 1 --replicas 3 --wait"), "0", ``},
	{"zankv-cdc sync --source $A --target $B --namespace default &", "0", ``},
	{"sleep 5s", "0", ``},
}

// script runs with the sick machines, in this order. Where two exit codes are possible, a command that checks all
// nodes finds the sick one.
var script = []row{
	// The link from before goes on, and a new one starts.
	{"a> SET t:new 2", "0", ``},
	{"sleep 2s", "0", ``},
	{"b> GET t:new", "0", `2`},
	{"stop", "0", ``},
	{"a> SET t:both from-a", "0", ``},
	{"sleep 1s", "0", ``},
	{"b> SET t:both from-b", "0", ``},
	{"zankv-repair diff --a $A --b $B --since 1h", "1", `t:both`},
	{"zankv-repair loss --nodes $A --survivor $B --namespace default", "01", `t:both`},
	{"zankv-repair export lost.jsonl --nodes $A --survivor $B --namespace default", "0", `lost.jsonl: `},
	{"zankv-cdc sync --source $A --target $B --namespace default &", "0", ``},
	{"sleep 10s", "0", ``},
	{"zankv-repair conflicts list --nodes $B", "01", `(\S+) [^\n]*t:both`},
	{"zankv-repair conflicts show $FOUND --nodes $B", "0", `from-a`},
	{"zankv-repair conflicts apply $FOUND --side there --nodes $B --other $A", "0", ``},
	{"zankv-repair conflicts purge --all --no-confirm --nodes $B", "0", ``},
	{"zankv-repair diff --a $A --b $B --content", "0", ``},
	{"zankv-repair close --nodes $B", "0", ``},
	{"zankv-repair restored --nodes $B", "0", ``},
	{"zankv-repair fullsync --nodes $B", "0", ``},
	{"locate $DRIVERS", "0", `true`},
	{"locate $A", "0", `true`},

	{"zankv-cdc tail --nodes $A --from earliest", "0", `t:new`},
	{"zankv-cdc tail --nodes $A --snapshot", "0", `t:new`},
	{"zankv-cdc history t:new --nodes $A", "0", `SET|set`},
	{"zankv-cdc verify zankv://$A/default", "0", ``},
	{"zankv-cdc changefeed create -c f --sink-uri file://$DIR/f --nodes $A", "0", ``},
	{"sleep 10s", "0", ``},
	{"zankv-cdc changefeed list --nodes $A", "0", `\nf [^\n]*normal`},
	{"zankv-cdc changefeed query -c f --nodes $A", "0", `normal`},
	{"zankv-cdc changefeed statistics -c f --nodes $A", "0", ``},
	{"zankv-cdc consumers list --nodes $A", "0", `sync-default-to-b`},
	{"zankv-cdc consumers remove --id nobody --no-confirm --nodes $A", "4", `nobody`},
	{"zankv-cdc doctor --nodes $A", "01", `:10011`},
	{"browse $CONSOLE /console/changefeeds?namespace=default", "0", `sync-default-to-b`},
	{"zankv-cdc changefeed pause -c f --nodes $A", "0", ``},
	{"zankv-cdc changefeed update -c f --heartbeat 5s --no-confirm --nodes $A", "0", ``},
	{"zankv-cdc checkpoint show -c f --nodes $A", "0", ``},
	{"zankv-cdc checkpoint set -c f --partition all --position latest --nodes $A", "0", ``},
	{"zankv-cdc changefeed accept-gap -c f --no-confirm --nodes $A", "0", ``},
	{"zankv-cdc changefeed resume -c f --nodes $A", "0", ``},
	{"zankv-cdc changefeed remove -c f --no-confirm --nodes $A", "0", ``},
	{"zankv-cdc import --source redis://$REDIS --nodes $A --namespace spare --dry-run", "1", `check 1 finding`},

	{"backup --nodes $A --namespace default --data-dir backups", "0", ``},
	{"backup --nodes $DRIVERS --namespace default --data-dir others", "0", ``},
	{"sleep 50s", "0", ``},
	{"a> SET t:new wrong", "0", ``},
	{"zankv-repair undo --from 30s --plan undo.plan --nodes $A", "0", `repairs 1 key`},
	{"zankv-repair apply undo.plan --no-confirm", "0", ``},
	{"a> GETDEL t:new", "0", `2`},
	{"restore --nodes $A --data backups --qps 0", "0", ``},
	{"a> GET t:new", "0", `2`},

	{"zankv-repair status --clusters $A,$B --namespace default", "0", ``},
	{"zankv-repair failover --to $B --from-nodes $A --namespace default", "3", `cluster a answers`},
	{"zankv-cdc sync --source $B --target $A --namespace default &", "0", ``},
	{"zankv-repair switchover --from $A --to $B --namespace default", "0", ``},
	{"b> SET t:switched 3", "0", ``},
	{"sleep 5s", "0", ``},
	{"a> GET t:switched", "0", `3`},
	{"zankv-repair failover --to $A --from-nodes $B --namespace default --force", "0", ``},
	{"zankv-repair failback --from $A --to $B --namespace default --standby", "0", ``},
	{"stop", "0", ``},

	{"zankv namespace list --nodes $A", "0", `etcd.a:`},
	{"zankv namespace create --nodes $A", "0", `etcd.a:`},
	{"zankv namespace set --nodes $A", "0", `etcd.a:`},
	{"zankv namespace restore --nodes $A", "0", `etcd.a:`},

	{"placedriver ctl health --nodes $A", "01", `[23] of 3 data nodes live.*:10011`},
	{ctl("health"), "01", `[23] of 3 data nodes live.*:10011`},
	{ctl("namespace list"), "0", `spare`},
	{ctl("namespace create --namespace new --partitions 1 --replicas 2"), "0", ``},
	{ctl("namespace set --namespace new --read-mode quorum"), "0", ``},
	{ctl("namespace delete --namespace new --yes new"), "0", ``},
	{ctl("namespace undelete --namespace new"), "0", ``},
	{ctl("namespace delete --namespace new --yes new --grace 0s"), "0", ``},
	{ctl("namespace grow --namespace spare --partitions 2 --dry-run"), "6", `spare`},
	{ctl("namespace repair-time --namespace default"), "0", ``},
	{ctl("table delete-range default/t --prefix old --yes default/t"), "0", ``},
	{"a> EXISTS t:old", "0", `0`},
	{ctl("index list --namespace spare"), "0", ``},
	{ctl("optimize --node $WELL"), "0", ``},
	{ctl("tls"), "05", `10031  accept`},
	{ctl("partition list"), "0", `spare-0`},
	{ctl("partition compare default-0"), "05", `default-0: (equal|incomplete)`},
	{ctl("partition compared"), "01", `default-0`},
	{ctl("partition recover default-0"), "6", `leads`},
	{ctl("partition rebuild spare-0 --node $SICK"), "0", ``},
	{ctl("node list"), "0", ``},
	{ctl("node safe-to-stop $WELL"), "1", `1 healthy would be left`},
	{ctl("node rollout zankv"), "1", `in a pod`}, // there it asks as safe-to-stop does
	{ctl("node stable 3"), "0", ``},
	{ctl("node remove $WELL"), "0", ``},
	{ctl("node keep $WELL"), "0", ``},
	{ctl("node replace $SICK --by $WELL"), "0", ``},
	{ctl("steps list"), "0", ``},
	{ctl("steps cancel spare-0"), "04", `spare-0`},
	{ctl("balance on"), "0", ``},
	{ctl("balance status"), "0", `on`},
	{ctl("balance off"), "0", ``},
	{ctl("upgrade begin"), "0", ``},
	{ctl("upgrade done"), "0", ``},
	{ctl("upgrade formats"), "0", ``},
}
