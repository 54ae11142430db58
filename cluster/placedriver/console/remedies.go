package console

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/zankv/zankv/cdc/base/remedy"
	"github.com/zankv/zankv/cdc/base/shell"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/monitoring/health"
)

// findingGroup holds the findings of one code and severity. A lost node has one for each partition.
type findingGroup struct {
	health.Finding          // the first
	Others         []string // the reasons of some more
	More           int      // the number of the rest
	// Command is the first step of the remedy. Host is the machine to run it on, or "" for any.
	Command, Host string
}

const shownOthers = 2

func (c *Console) findings(cluster *Cluster) (groups []findingGroup) {
	for _, f := range cluster.Verdict.Findings {
		if !strings.Contains(f.Reason, f.Partition) {
			f.Reason = f.Partition + ": " + f.Reason
		}
		i := slices.IndexFunc(groups, func(g findingGroup) bool { return g.Code == f.Code && g.Severity == f.Severity })
		switch {
		case i < 0:
			f.Action = c.withAddresses(f.Action)
			g := findingGroup{Finding: f}
			g.Command, g.Host = c.remedy(&f, cluster.Nodes)
			groups = append(groups, g)
		case len(groups[i].Others) < shownOthers:
			groups[i].Others = append(groups[i].Others, f.Reason)
		default:
			groups[i].More++
		}
	}
	return groups
}

// firstStep is the first command to run about a finding. Words in capitals are filled in from the finding.
type firstStep struct {
	command string
	onNode  bool // it is for the machine of the finding's node
}

var (
	startNode  = firstStep{"systemctl start zankv", true}
	nodeLog    = firstStep{"journalctl -u zankv -n 100", true}
	diskLoad   = firstStep{"iostat -x 1 5", true}
	diskErrors = firstStep{"dmesg --level=err,warn", true}
	diskSpace  = firstStep{"df -h /var/lib/zankv", true}
	clock      = firstStep{"timedatectl", true}
	firewall   = firstStep{"nft list ruleset", true}
	listNodes  = firstStep{command: "placedriver ctl node list DRIVER"}
	listSteps  = firstStep{command: "placedriver ctl steps list DRIVER"}
	compare    = firstStep{command: "placedriver ctl partition compare PARTITION DRIVER"}
	showTLS    = firstStep{command: "placedriver ctl tls DRIVER"}
	etcdStatus = firstStep{command: "etcdctl endpoint status --cluster -w table"}
	showHealth = firstStep{command: "placedriver ctl health DRIVER"}
)

// remedies has a row for each health.Code.
var remedies = map[health.Code]firstStep{
	"node-down": startNode, "replica-silent": startNode,
	"no-leader": listNodes, "no-quorum": listNodes, "no-replica": listNodes, "lost-history": listNodes,
	"stale-metadata": listNodes, "not-checked": listNodes, "clocks-differ": listNodes,
	"under-replicated": listSteps, "misplaced": listSteps, "step-stuck": listSteps,
	"poor-spread": showHealth, "moves-suspended": showHealth, "commit-stuck": showHealth, "growth-waits": showHealth,
	"starting": nodeLog, "replica-missing": nodeLog, "rebuild-stuck": nodeLog, "health-unreachable": nodeLog,
	"apply-stuck": nodeLog, "engine-error": nodeLog, "client-memory": nodeLog, "node-slow": nodeLog,
	"line-cut": nodeLog, "command-panic": nodeLog, "leader-displaced": showHealth,
	"leader-unreachable": firewall, "port-blocked": firewall,
	"stalled": diskLoad, "write-stopped": diskLoad, "disk-slow": diskLoad, "replica-behind": diskLoad,
	"disk-reads": diskLoad, "disk-saturated": diskLoad,
	"disk-hung": diskErrors, "replica-damaged": diskErrors, "replica-differs": diskErrors, "log-damaged": diskErrors,
	"disk-low": diskSpace, "disk-full": diskSpace, "retention-cut": diskSpace,
	"replicas-disagree": compare, "comparison-overdue": compare,
	"etcd-member-down":     {command: "zankv etcd members --config /etc/zankv/node.json"},
	"backup-overdue":       {command: "journalctl -u zankv-backup@PARTITION -n 100"},
	"restore-unfinished":   {command: "restore --help"},
	"full-sync-unfinished": {command: "zankv-repair fullsync --namespace PARTITION"},
	"importing":            {command: "zankv-cdc import --help"},
	"import-stuck":         {command: "zankv-cdc import --help"},
	"names-unresolved":     {"resolvectl status", true},
	"tls-expiring":         showTLS, "tls-expired": showTLS, "tls-files": showTLS,
	"etcd-away": etcdStatus, "etcd-low": etcdStatus, "etcd-full": etcdStatus, "etcd-unasked": etcdStatus,
	"many-clients":    {"redis-cli -p 12381 client list", true},
	"clients-refused": {"redis-cli -p 12381 info errorstats", true},
	"slow-command":    {"redis-cli slowlog get", true},
	"clock-outlier":   clock,
	"time-ahead":      {command: "placedriver ctl namespace repair-time NAMESPACE DRIVER"},
	"lost-namespace":  {command: "zankv namespace restore --help"},
	"no-driver":       {command: "systemctl status placedriver"},
}

// remedy returns the command for a finding, and the machine to run it on.
func (c *Console) remedy(f *health.Finding, nodes []Node) (command, host string) {
	r := cmp.Or(remedies[f.Code], showHealth) // a node of a later release may have further codes
	namespace := f.Partition
	if id, err := meta.ParsePartitionID(f.Partition); err == nil {
		namespace = id.Namespace
	}
	if r.onNode {
		host = "the machine of the node"
		if i := slices.IndexFunc(nodes, func(n Node) bool { return uint64(n.ID) == f.Node }); i >= 0 {
			name, _, _ := net.SplitHostPort(nodes[i].Address) // the driver has joined them
			host = fmt.Sprintf("%s (node %d)", name, f.Node)
		}
	}
	return c.withAddresses(strings.NewReplacer(
		"DRIVER", "--driver "+shell.Word(c.opts.Address), "PARTITION", shell.Word(f.Partition), "NAMESPACE", shell.Word(namespace),
	).Replace(r.command)), host
}

// withAddresses gives the commands in a text the address of this cluster.
func (c *Console) withAddresses(text string) string {
	here := remedy.Cluster{Nodes: "HOST:GRPC", Drivers: c.opts.Address}
	if nodes, err := grpcAddresses(c.opts.Meta.View()); err == nil {
		here.Nodes = strings.Join(nodes[:min(len(nodes), 3)], ",")
	}
	return here.Complete(text)
}
