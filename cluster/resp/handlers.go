package resp

import (
	"strconv"
	"strings"

	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/resp/pubsub"
)

// handlers has a function for each command of ScopeConnection, own for each of GatherOwn. They
// return the error reply, or "" if they have answered. A test checks that none is missing.
var (
	handlers = make(map[*command.Spec]func(c *conn, args [][]byte) (problem string))
	own      = make(map[*command.Spec]func(rd *round, spec *command.Spec, args [][]byte) (problem string))
)

// These functions append one reply to r. They are grouped by what they need.
var (
	sessionAnswers = map[string]func(who *session, r *command.Reply, args [][]byte){
		"echo": echo, "time": serverTime, "command": describe, "info": info, "role": role, "acl|whoami": aclWhoAmI, "module|list": moduleList,
		"script|kill": scriptKill, "function|kill": scriptKill, "acl|cat": aclCat, "acl|genpass": aclGenPass,
		"readonly": inCluster(setReadonly), "readwrite": inCluster(setReadonly),
		"client|id": clientID, "client|getname": clientGetName, "client|setname": clientSetName, "client|setinfo": clientSetInfo,
		"client|capa":     func(_ *session, r *command.Reply, _ [][]byte) { r.OK() },
		"client|no-evict": clientNoEvict, "client|no-touch": clientNoTouch,
		"client|unblock": clientUnblock, "client|pause": clientPause, "client|unpause": clientUnpause,
		"config|get": configGet, "config|set": configSet, "config|resetstat": configResetStat, "lastsave": lastSave,
		"slowlog|get": slowlogGet, "slowlog|len": slowlogLen, "slowlog|reset": slowlogReset,
		"latency|latest": latencyLatest, "latency|history": latencyHistory, "latency|reset": latencyReset,
		"latency|graph": latencyGraph, "latency|doctor": latencyDoctor, "latency|histogram": latencyHistogram,
		"memory|stats": memoryStats, "memory|doctor": memoryDoctor, "memory|purge": memoryPurge, "memory|malloc-stats": memoryMallocStats,
		"pubsub|channels": channelList(pubsub.Channel), "pubsub|shardchannels": channelList(pubsub.Shard), "pubsub|numpat": patternCount,
		"pubsub|numsub": subscriberCounts(pubsub.Channel), "pubsub|shardnumsub": subscriberCounts(pubsub.Shard),
		"cluster|slots": inCluster(clusterSlots), "cluster|shards": inCluster(clusterShards), "cluster|nodes": inCluster(clusterNodes),
		"cluster|myid": inCluster(clusterMyID), "cluster|keyslot": clusterKeySlot, "cluster|info": inCluster(clusterInfo),
		"cluster|replicas": inCluster(clusterReplicas), "cluster|slaves": inCluster(clusterReplicas),
	}
	transactionAnswers = map[string]func(tx *transaction, r *command.Reply){
		"multi": (*transaction).multi, "discard": (*transaction).discard, "unwatch": (*transaction).unwatch,
	}
	connAnswers = map[string]func(c *conn, r *command.Reply, args [][]byte){
		"hello": rebinding(hello), "auth": rebinding(auth), "ping": ping, "quit": quit, "client|getredir": clientGetRedir, "client|tracking": clientTracking, "client|trackinginfo": clientTrackingInfo, "client|caching": clientCaching,
		"acl|setuser": aclAnswer(aclSetUser), "acl|deluser": aclAnswer(aclDelUser), "acl|log": aclAnswer(aclLog),
		"acl|getuser": aclAnswer(aclGetUser), "acl|list": aclAnswer(aclList), "acl|users": aclAnswer(aclUsers),
		"acl|dryrun": aclAnswer(aclDryRun),
		"replconf":   replconf, "select": selectDB,
		"client|list": clientList, "client|info": clientInfo, "client|kill": clientKill,
	}
)

// These functions wait for earlier commands, ask partitions, or make another number of replies
// than one.
var (
	roundCommands = map[string]func(rd *round, args [][]byte) (problem string){
		"wait": waitReplicas, "waitaof": waitDisk, "cluster|countkeysinslot": clusterCountKeys,
		"cluster|getkeysinslot": clusterGetKeys,
	}
	connCommands = map[string]func(c *conn, args [][]byte) (problem string){
		"exec": runTransaction, "watch": watch, "xread": xread, "xrange": xrange, "monitor": startMonitor, "client|reply": clientReply, "reset": reset,
		"subscribe": subscribe("subscribe", pubsub.Channel), "unsubscribe": unsubscribe("unsubscribe", pubsub.Channel),
		"psubscribe": subscribe("psubscribe", pubsub.Pattern), "punsubscribe": unsubscribe("punsubscribe", pubsub.Pattern),
		"ssubscribe": subscribe("ssubscribe", pubsub.Shard), "sunsubscribe": unsubscribe("sunsubscribe", pubsub.Shard),
		"publish": publish(false), "spublish": publish(true), "sync": copyNamespace(false), "psync": copyNamespace(true),
		"save": save, "bgsave": backgroundSave,
	}
	partitionWalks = map[string]func(rd *round, spec *command.Spec, args [][]byte) (problem string){
		"scan": scan, "randomkey": randomKey, "revscan": table, "advscan": table, "advrevscan": table, "fullscan": table,
		"ft.create": answerAlone(ftCreate), "ft.dropindex": answerAlone(ftDropIndex), "ft.search": answerAlone(ftSearch),
		"ft.info": answerAlone(ftInfo), "ft._list": answerAlone(ftList), "hidx.from": answerAlone(hidxFrom),
	}
)

func init() {
	for _, s := range command.All() {
		for _, sub := range append([]*command.Spec{s}, s.Subcommands...) {
			if h := handlerOf(s, sub); h != nil {
				handlers[sub] = audited(sub, h)
			}
			if h := partitionWalks[sub.Name]; h != nil {
				own[sub] = h
			}
		}
		if feed := s.FeedVariant(); feed != nil {
			handlers[feed] = connCommands[s.Name]
		}
	}
}

// multiplies reports whether a command of the front end changes nothing, and may reply far more than it was sent.
func multiplies(spec *command.Spec) bool {
	family, _, _ := strings.Cut(spec.Name, "|")
	return family == "command" || family == "pubsub" || spec.Name == "client|list" || spec.Name == "slowlog|get"
}

// handlerOf returns the function for a command or subcommand of a family, or nil.
func handlerOf(family, spec *command.Spec) func(c *conn, args [][]byte) (problem string) {
	if spec.Refusal != "" {
		return func(*conn, [][]byte) string { return spec.Refusal }
	}
	bySession := sessionAnswers[spec.Name]
	switch {
	case strings.HasSuffix(spec.Name, "|help"):
		bySession = func(_ *session, r *command.Reply, _ [][]byte) { help(family, r) }
	case strings.HasPrefix(spec.Name, "command|"):
		bySession = describe
	}
	answer := connAnswers[spec.Name]
	if bySession != nil {
		answer = func(c *conn, r *command.Reply, args [][]byte) { bySession(&c.session, r, args) }
	} else if h := transactionAnswers[spec.Name]; h != nil {
		answer = func(c *conn, r *command.Reply, _ [][]byte) { h(&c.tx, r) }
	}
	if switchesPushes(spec) {
		return switching(answer)
	}
	if bySession != nil && multiplies(spec) {
		return func(c *conn, args [][]byte) string {
			c.replies.bounded(func(r *command.Reply) { answer(c, r, args) })
			return ""
		}
	}
	if answer != nil {
		return func(c *conn, args [][]byte) string {
			if spec.Name == "info" || family.Name == "acl" { // they see the effects of earlier commands
				c.finishEarlier()
			}
			r := c.replies.begin()
			answer(c, r, args)
			c.replies.end(r)
			return ""
		}
	}
	if h := roundCommands[spec.Name]; h != nil {
		return func(c *conn, args [][]byte) string { return h(&c.round, args) }
	}
	return connCommands[spec.Name]
}

func ping(c *conn, r *command.Reply, args [][]byte) {
	subscribed := c.subs.any() && !r.RESP3 // then every reply looks like a message
	if subscribed && len(args) <= 2 {
		r.Array(2)
		r.BulkString("pong")
	}
	switch {
	case len(args) > 2:
		r.Error(wrongArity("ping"))
	case len(args) == 2:
		r.Bulk(args[1])
	case subscribed:
		r.BulkString("")
	default:
		r.Status("PONG")
	}
}

func echo(_ *session, r *command.Reply, args [][]byte) { r.Bulk(args[1]) }

func quit(c *conn, r *command.Reply, _ [][]byte) {
	r.OK()
	c.closing = true
}

func describe(_ *session, r *command.Reply, args [][]byte) {
	if !command.Describe(r, args) {
		r.Error(command.ErrSyntax)
	}
}

// help lists a container command's subcommands.
func help(s *command.Spec, r *command.Reply) {
	r.Array(1 + 2*len(s.Subcommands))
	r.Status(strings.ToUpper(s.Name) + " <subcommand> [<arg> [value] [opt] ...]. Subcommands are:")
	for _, sub := range s.Subcommands {
		r.Status(strings.ToUpper(sub.Name[len(s.Name)+1:]))
		r.Status("    " + sub.Summary)
	}
}

func serverTime(who *session, r *command.Reply, _ [][]byte) {
	now := who.srv.now()
	r.Array(2)
	r.BulkString(strconv.FormatInt(now.Unix(), 10))
	r.BulkString(strconv.Itoa(now.Nanosecond() / 1000))
}

// reset answers RESET, which returns the connection to its initial state.
func reset(c *conn, _ [][]byte) (problem string) {
	c.round.finish()
	c.tx.end()
	c.subs.clear()
	c.endTracking()
	endMonitor(c)
	c.session.reset()
	c.drainPushes()
	c.replies.mode = replyOn
	r := c.replies.begin()
	r.Status("RESET")
	c.replies.end(r)
	return ""
}
