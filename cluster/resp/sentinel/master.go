package sentinel

import (
	"cmp"
	"crypto/sha1"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
)

// This file answers the commands that ask about the master and the Sentinels.

const (
	// switchTakes is how long a question for the master's address waits during a switch, which looks again
	// every switchPause. Predis never returns to a Sentinel that didn't know.
	switchTakes = time.Second
	switchPause = 20 * time.Millisecond

	unknownMaster = "no cluster that this node reaches takes writes"
)

// named refuses a subcommand whose argument isn't the namespace.
func named(answer func(*request)) func(*request) {
	return func(q *request) {
		if q.args[0] == q.server.o.Namespace {
			answer(q)
		} else {
			q.r.Error("ERR No such master with that name")
		}
	}
}

func (q *request) view() View { return q.server.o.View(q.ctx) }

// masterAddress names the master. Like Redis's Sentinel, it names a silent one until there is another.
func (q *request) masterAddress() {
	if q.args[0] != q.server.o.Namespace {
		q.r.NullArray()
		return
	}
	v := q.view()
	for began := time.Now(); v.Master == "" && v.Silent == "" && v.InContact && time.Since(began) < switchTakes; {
		if wait.For(q.ctx, switchPause) != nil {
			break
		}
		v = q.view()
	}
	// No reply sends all libraries to the next Sentinel. Predis and Redisson take null as final, and send the
	// command's name in upper case. redis-rb 4 takes any error as final, and sends it in lower case.
	switch host, port, err := net.SplitHostPort(cmp.Or(v.Master, v.Silent)); {
	case err == nil:
		q.r.Array(2)
		bulks(q.r, host, port)
	case q.word == "sentinel":
		q.r.NullArray()
	default:
		q.r.Error("IDONTKNOW " + unknownMaster + ": ask another Sentinel")
	}
}

func (q *request) masters() {
	if v := q.view(); v.Master == "" {
		q.r.Array(0)
	} else {
		q.r.Array(1)
		q.describeMaster(v)
	}
}

func (q *request) master() {
	if v := q.view(); v.Master == "" {
		q.r.Error("MASTERDOWN " + unknownMaster)
	} else {
		q.describeMaster(v)
	}
}

func (q *request) sentinels() {
	others := q.view().Others
	q.r.Array(len(others))
	for _, address := range others {
		q.describeNode(runID(address), address, "sentinel",
			"last-hello-message", "0", "voted-leader", "?", "voted-leader-epoch", "0")
	}
}

func (q *request) describeMaster(v View) {
	_, epoch := q.server.counts()
	q.describeNode(q.server.o.Namespace, v.Master, "master", "info-refresh", "0", "role-reported", "master",
		"role-reported-time", "0", "config-epoch", strconv.FormatInt(epoch, 10), "num-slaves", "0",
		"num-other-sentinels", strconv.Itoa(len(v.Others)), "quorum", "1", "failover-timeout", "0",
		"parallel-syncs", "0")
}

// describeNode appends a map. more has further names and values. Libraries parse the timers and counters of
// Redis's links, which have no meaning here and are 0.
func (q *request) describeNode(name, address, flags string, more ...string) {
	host, port, _ := net.SplitHostPort(address)
	fields := append([]string{
		"name", name, "ip", host, "port", port, "runid", runID(address), "flags", flags,
		"link-pending-commands", "0", "link-refcount", "0", "last-ping-sent", "0", "last-ok-ping-reply", "0",
		"last-ping-reply", "0", "down-after-milliseconds", "0",
	}, more...)
	q.r.Map(len(fields) / 2)
	bulks(q.r, fields...)
}

// checkQuorum reports whether the cluster could replace its master. Raft's quorum decides that.
func (q *request) checkQuorum() {
	if v := q.view(); v.InContact {
		q.r.Status(fmt.Sprintf("OK %d usable Sentinels. Quorum and failover authorization can be reached",
			len(v.Others)+1))
	} else {
		q.r.Error("NOQUORUM no leader of the namespace answers this node")
	}
}

func (q *request) myID() { q.r.BulkString(runID(q.view().Self)) }

// runID returns 40 hexadecimal digits that stand for an address.
func runID(address string) string { return fmt.Sprintf("%x", sha1.Sum([]byte(address))) }

func (q *request) role() {
	q.r.Array(2)
	q.r.BulkString("sentinel")
	q.r.Array(1)
	q.r.BulkString(q.server.o.Namespace)
}

func (q *request) info() {
	v, status := q.view(), "ok"
	if v.Master == "" {
		status = "odown"
	}
	_, port, _ := net.SplitHostPort(v.Self)
	clients, _ := q.server.counts()
	var shown []string
	for _, section := range [][2]string{
		{"Server", fmt.Sprintf("redis_version:%s\nredis_mode:sentinel\nrun_id:%s\ntcp_port:%s\nuptime_in_seconds:%d\n",
			version, runID(v.Self), port, time.Since(q.server.began)/time.Second)},
		{"Clients", fmt.Sprintf("connected_clients:%d\n", clients)},
		{"Sentinel", fmt.Sprintf("sentinel_masters:1\nsentinel_tilt:0\nsentinel_tilt_since_seconds:-1\n"+
			"sentinel_running_scripts:0\nsentinel_scripts_queue_length:0\nsentinel_simulate_failure_flags:0\n"+
			"master0:name=%s,status=%s,address=%s,slaves=0,sentinels=%d\n",
			q.server.o.Namespace, status, cmp.Or(v.Master, v.Silent), len(v.Others)+1)},
	} {
		wants := func(arg string) bool {
			return slices.Contains([]string{strings.ToLower(section[0]), "default", "all", "everything"},
				strings.ToLower(arg))
		}
		if len(q.args) == 0 || slices.ContainsFunc(q.args, wants) {
			shown = append(shown, "# "+section[0]+"\n"+section[1])
		}
	}
	q.r.BulkString(strings.ReplaceAll(strings.Join(shown, "\n"), "\n", "\r\n"))
}
