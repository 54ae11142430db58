package resp

import (
	"bytes"
	"fmt"
	"net"
	"slices"
	"strconv"

	"github.com/zankv/zankv/cluster/command"
)

// Error texts of the protocol. Those that Redis has too are Redis 7.2's. ZanKV's SDKs look for
// those that begin with ERR_CLUSTER_CHANGED and those that end in "ERR handle command".
const (
	crossSlot      = "CROSSSLOT Keys in request don't hash to the same slot"
	clusterDown    = "CLUSTERDOWN Hash slot not served"
	noClusterMode  = "ERR This instance has cluster support disabled"
	noAuth         = "NOAUTH Authentication required."
	wrongPass      = "WRONGPASS invalid username-password pair or user is disabled."
	noPasswordSet  = "ERR AUTH <password> called without any password configured for the default user. Are you sure your configuration is correct?"
	clusterChanged = "ERR_CLUSTER_CHANGED"
	noLeader       = clusterChanged + ": partition of the node has no leader"
	lineBusy       = "BUSY more is sent to the partition's leader than the connection to its node takes; nothing was changed, try again later"
	noNamespace    = "ERR_CLUSTER_CHANGED: namespace is not found"
	notFound       = "ERR_CLUSTER_CHANGED: partition of the namespace is not found"
	notLeader      = "ERR_CLUSTER_CHANGED: partition of the namespace is not leader on the node"
	badKey         = "invalid redis key"
	badArguments   = "invalid arguments"
	badTable       = "invalid table name"
	unboundCommand = "ERR the connection is bound to no namespace: use AUTH <namespace> <password>, or the namespace's own port"
	// unknownOutcome must not look like an error that a client retries.
	unknownOutcome = "UNKNOWN the outcome of the write is not known: it may or may not take effect"
)

// syncerOnly is a partition's complete reply to a write that only the syncer may make. The front
// end adds the command's name.
const syncerOnly = "-" + command.ErrSyncerOnly + "\r\n"

// forcedOut is a partition's complete reply to a blocked command when its leadership ends.
const forcedOut = "-" + command.ErrUnblockedByForce + "\r\n"

// unblocked is the complete reply to a blocked command whose client has gone.
const unblocked = "-" + command.ErrUnblocked + "\r\n"

// maxTable is the longest table name in bytes.
const maxTable = 254

// withCommandAndKey appends ZanKV's suffix to an error: the command and its key.
func withCommandAndKey(text string, name, key []byte) string {
	text += " : ERR handle command " + string(name)
	if key != nil {
		text += ", " + string(key)
	}
	return text
}

// withoutNamespace returns the error for a key at the shared port that names no namespace. Programs match
// the text before the hint.
func withoutNamespace(command []byte) string {
	return withCommandAndKey(badKey, command, nil) + " (this port serves all namespaces: write the key as " +
		"namespace:table:key, send AUTH <namespace> <password> first, or use the namespace's own port)"
}

// withoutTable returns the error for a key or cursor that doesn't have the given form. Programs match the text
// before the hint.
func withoutTable(command, key []byte, form string) string {
	return fmt.Sprintf("%s (write it as %s; a table's name has 1 to %d bytes)",
		withCommandAndKey(badTable, command, key), form, maxTable)
}

// notHere returns the error for a call that this node can neither run nor forward.
func notHere(k *call, replica bool) string {
	key := firstKey(k)
	switch {
	case !replica:
		return withCommandAndKey(notFound, k.Args[0], key)
	case k.isWrite():
		return noLeader
	}
	return withCommandAndKey(notLeader+" : Err handle command "+string(k.Args[0]), k.Args[0], key)
}

// firstKey returns the call's first key as the client sent it.
func firstKey(k *call) []byte {
	at := k.Spec.KeyPositions(nil, k.Args)
	if len(at) == 0 {
		return nil
	}
	key := k.Args[slices.Min(at)]
	if !k.prefixed {
		return key
	}
	return append([]byte(k.ns.Name+":"), key...)
}

// moved returns the error that redirects a cluster client to the leader's cluster port.
func moved(k *call, leader Node) string {
	slot, _ := slotRange(k.ns, k.partition)
	if at := k.Spec.KeyPositions(nil, k.Args); len(at) > 0 {
		slot = keySlot(k.Args[slices.Min(at)])
	}
	return movedTo(slot, leader)
}

func movedTo(slot int, leader Node) string {
	return "MOVED " + strconv.Itoa(slot) + " " + net.JoinHostPort(leader.Host, strconv.Itoa(leader.ClusterPort))
}

func wrongArity(name string) string {
	return fmt.Sprintf("ERR wrong number of arguments for '%s' command", name)
}

// wrongSubcommand returns the error for a subcommand with too many arguments.
func wrongSubcommand(args [][]byte) string {
	return fmt.Sprintf("ERR unknown subcommand or wrong number of arguments for '%s'. Try %s HELP.", args[1], bytes.ToUpper(args[0]))
}
