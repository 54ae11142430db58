// Package command implements the Redis commands as pure functions. The input is a view of the
// state, a time and the arguments. The output is a reply and mutations. The package uses no clock,
// disk, network, randomness or goroutine.
//
// # Model
//
// A Spec describes a command. Lookup finds it by name and Resolve by the whole command line. Check
// validates everything that needs no state, and Run evaluates the command against a Context. The
// replies equal those of Redis 7.2 byte for byte. The error texts for limits that only ZanKV has
// are in texts.go.
//
// An expired key and a deleted key are absent to every command, but their rows still matter. A view
// of a namespace that replicates may return a deleted key's tombstone, as a Meta of TypeNone. The
// version in such a row becomes the Prev of the next mutation, and its floor stays the key's floor.
//
// The commands emit these mutations:
//
//	OpSet       SET, SETEX, PSETEX, SETNX, GETSET, MSET, MSETNX, MSETEX, setifeq. Floor is Assigned.
//	            ExpiryVersion is Assigned too, except for KEEPTTL on a live key, which keeps
//	            ExpireAt and ExpiryVersion.
//	OpValue     APPEND, SETRANGE, INCR and its variants, with the whole resulting value. They
//	            aren't whole-key writes, so Floor stays, even if they create the key. A live key
//	            keeps ExpireAt and ExpiryVersion; for a new key see "Creating a key".
//	OpDel       DEL, UNLINK, GETDEL, DELEX, delifeq, EXPIRE with a time in the past, FLUSHDB in a
//	            namespace that replicates, and other commands that remove a whole key.
//	OpExpireAt  EXPIRE and its variants, GETEX with a time.
//	OpPersist   PERSIST, GETEX PERSIST. Here and in OpExpireAt, Prev is the version of the expiry
//	            register and Value is empty. Before.Version and Before.Value are the row's, so
//	            that the mutation can be applied without a read.
//	OpExpire    Context.Expire.
//	OpRange     FLUSHDB in other namespaces, and RemoveKeys, with Count and Before.Expiring.
//
// Commands on collections and bitmaps emit ops on elements, such as OpHSet and OpBits.
//
// # Creating a key
//
// A command that isn't a whole-key write (HSET, INCR) may create a key. The old row may then be an
// expired one, a tombstone, or missing. Another cluster that replays the mutation may have a
// different old row, and must still reach the same state:
//
//   - The old row or tombstone has expired. An op on elements then becomes a whole-key write: Whole
//     is set, and the elements have no Prev. Otherwise readers that fold the changes, and a cluster
//     in which the old content hasn't expired yet, would add to that content. A string's value
//     always replaces the old one, so it needs no such mark.
//   - The old row or tombstone has an expiry. (A tombstone has one if the key still had it when its
//     last element was removed.) The write clears the expiry, so ExpiryVersion is Assigned. If a
//     tombstone has no expiry, its ExpiryVersion is kept, so that an older EXPIRE can't take effect
//     later.
//   - There is no old row. ExpiryVersion is then the later of Watermark and SyncedUntil, with no
//     cluster. It tells another cluster, where such a key may have expired without being removed
//     yet, up to which time the writing cluster knew the key's whole past (see package conflict). In
//     a namespace that doesn't replicate it is zero.
//
// # Invariants
//
//  1. An error reply comes with no mutation.
//  2. A command that changes nothing emits nothing. Writing the same content to a register again
//     (INCRBY 0, APPEND of nothing, EXPIREAT of the same time) is no change. A whole-key write (SET
//     of the same value) is a change. Where Redis counts a write without a change, the command reports a touch.
//  3. No command reads an expired value, except "stale.getexpired" and its like.
//  4. Every mutation's Prev, Floor and Before are those of the row that the view showed just before
//     it.
//  5. Applying the emitted mutations gives the view that the next command sees.
//
// # Concurrency and cost
//
// Only Context has state, and it serves one evaluation at a time. A reused Context keeps its
// scratch memory, so that GET, SET and INCR allocate nothing of their own. The work per call is
// bounded by Limits.Batch keys, and by the page sizes of FLUSHDB and SCAN. The memory per call is
// bounded by the reply's Account: a command that keeps elements of the state must call Reply.Hold.
package command

import (
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command/keyevent"
)

// View is the state that a command is evaluated against. It includes expired keys, which commands
// treat as absent. For a deleted key, Meta may return the tombstone: a Meta of TypeNone with its
// Version, Floor and ExpiryVersion. Commands treat that as absent too.
type View interface {
	// Meta reads a key's meta row. The returned Value is borrowed until the next call on the view.
	Meta(key []byte) (m event.Meta, ok bool, err error)
	// Keys visits a range of keys in byte order, with their meta rows, until visit returns false.
	// Key and row are borrowed for the call of visit. in.Skip must be 0. A caller that knows where it
	// will stop sets in.To, or the walk passes over all deleted rows up to the next key.
	Keys(in Range, visit func(key []byte, m *event.Meta) bool) error
	// Len returns the number of keys, including expired ones that aren't removed yet.
	Len() int64

	// The methods below read the elements of a collection. m is the key's Meta as this view
	// returned it, and the key must not have changed since. Element's result is borrowed until the
	// next call on the view, the others' for the call of visit. visit must not call the view.

	// Element reads one element. If it is absent, ok is false, and e.Version may be the version of
	// its tombstone.
	Element(key []byte, m *event.Meta, sub []byte) (e Element, ok bool, err error)
	// Elements visits a range of elements in byte order of their subkeys, until visit returns
	// false.
	Elements(key []byte, m *event.Meta, in Range, visit func(sub []byte, e *Element) bool) error
	// Scores visits a range of a sorted set's members, ordered by score and member, until visit
	// returns false.
	Scores(key []byte, m *event.Meta, in ScoreRange, visit func(score float64, member []byte) bool) error
	// CountScores counts a range of a sorted set's members.
	CountScores(key []byte, m *event.Meta, in ScoreRange) (int64, error)
}

// ExpiringCounter is a View that knows how many of its keys have an expiry, including expired keys
// that aren't removed yet. FLUSHDB records that number in its mutation. With any other View it has
// to walk over all keys to count them.
type ExpiringCounter interface {
	Expiring() int64
}

// Tx collects the mutations of a write. After Emit, the view shows the change.
type Tx interface {
	// Emit adds a mutation. Its Version, Group and Command are unset: the transaction fills them
	// in, with Stamp for Version and for Floor, KeyVersion and ExpiryVersion where they are
	// Assigned. The mutation and its slices are borrowed. Emit copies everything that it keeps
	// before it returns: Key, Value, Before.Value, and Elements with their slices.
	Emit(m *event.Mutation)
}

// Assigned is a placeholder in an emitted mutation's Floor, KeyVersion and ExpiryVersion. It stands
// for the version that the mutation will get. Any other value is the one that the register had
// before, and stays.
var Assigned = event.Version{Time: -1}

// Stamp gives an emitted mutation its version. The removal of what has expired keeps its own, which is the
// version that it removes. A new generation is the version's time, which is unique among the mutations made in
// this partition.
func Stamp(m *event.Mutation, v event.Version) {
	if m.Generation == NewGeneration {
		m.Generation = uint64(v.Time)
	}
	if m.KeyVersion == Assigned {
		m.KeyVersion = v
	}
	if !m.Expires() {
		m.Version = v
	}
	if m.Floor == Assigned {
		m.Floor = v
	}
	if m.ExpiryVersion == Assigned {
		m.ExpiryVersion = v
	}
}

// Context holds the input and output of one evaluation.
type Context struct {
	Spec *Spec
	// Args is the command line as sent. Args[0] is the command's name in any case. Keys are logical
	// keys. The slices are borrowed until Run returns.
	Args [][]byte
	// Now is the time in ms since 1970 from which expiry and relative times are computed.
	Now int64
	// NoExpiry makes a write treat expired keys and fields as live, as a Redis replica does for the
	// commands of its master.
	NoExpiry bool
	View     View
	// Tx is nil for a read.
	Tx Tx
	// Random is a random number that the caller draws for this evaluation. Commands derive all
	// their random choices from it.
	Random uint64
	Reply  *Reply
	// Replicates says that the namespace keeps tombstones. Deletes then ask for one, and FLUSHDB
	// emits a delete for each key.
	Replicates bool
	// Watermark is the replicated tombstone watermark in ns, or 0. Tombstones at or below it don't
	// exist, and the view doesn't show them.
	Watermark int64
	// SyncedUntil is the time (ns) up to which a full sync has brought all changes of other clusters,
	// or 0. It is below the versions that are assigned here.
	SyncedUntil int64
	// Resume is where a command that works in pages continues: nil for the first call, then the
	// More of the call before.
	Resume []byte
	// Limits are the node's limits; nil means DefaultLimits.
	Limits *Limits
	// SinglePartition says that this partition holds all keys of the namespace. HashTags says that
	// keys with the same hash tag are in the same partition (partition_hash crc16). SORT needs this
	// because it builds names of keys to read while it runs.
	SinglePartition, HashTags bool
	// Database is the number under which clients select the namespace. A command that names another one is
	// refused.
	Database int
	// Closed is Scripting.Closed, for a command that runs a script.
	Closed bool
	// Scripts runs and keeps scripts. Only the commands about scripts need it.
	Scripts Scripts
	// Feed is the partition's log, for commands with the flag OnFeed. Without one, they find no key.
	Feed Feed
	// Hits and Misses count the keys that Run has looked up, by whether they exist. The caller clears them.
	Hits, Misses uint64
	// Streams says that events may have streams (event.StreamFormat). Otherwise no command makes one.
	Streams bool
	// JSON says the same of JSON documents (event.JSONFormat).
	JSON bool
	// FieldExpiry says that fields of hashes may have an expiry (event.FieldExpiryFormat).
	FieldExpiry bool
	// MayBlock says that the caller can keep a blocking command waiting (see Block). Otherwise the
	// command answers at once, as within MULTI.
	MayBlock bool
	// Waited says that the blocking command found nothing before, and is being run again.
	Waited bool
	// Block is set by a blocking command that found nothing. The caller clears it.
	Block Block
	// Ahead lets a command that copies a large collection have it read first. The caller clears
	// it.
	Ahead Ahead
	// More is set by a command that isn't done. The caller then commits the emitted mutations,
	// drops this reply, and runs the same command again with Resume = More. If the command is a
	// barrier, nothing else is evaluated in between. pages.go says what happens if the leader changes.
	// Run sets More to nil when the command is done. The caller owns the slice.
	More []byte

	row  row            // the last key that was looked up
	out  event.Mutation // the mutation being emitted
	text []byte         // scratch memory for the new value
	// elements and held are scratch memory for the elements of out.
	elements []event.Element
	held     []byte
	upcoming upcoming
}

// Flags are the properties of a command, as COMMAND INFO reports them.
type Flags uint32

const (
	Write Flags = 1 << iota
	ReadOnly
	Fast
	DenyOOM
	Admin
	NoScript
	Loading
	Stale
	SkipMonitor
	NoAuth
	// Barrier: the command waits until the partition has no event in flight. Nothing else is
	// evaluated until the command's own event is applied.
	Barrier
	NoAsyncLoading
	AllowBusy
	// Blocking: the command may wait for its keys (Context.Block).
	Blocking
	// ManyRows: the command reads more of its one key than the meta row and one element, so it
	// needs a consistent snapshot.
	ManyRows
	// MovableKeys: FirstKey, LastKey and KeyStep don't cover all keys.
	MovableKeys
	// SkipSlowlog: the command's duration isn't logged, because it includes other commands' work
	// (EXEC).
	SkipSlowlog
	// NoMulti: the command is refused within MULTI.
	NoMulti
	// Unqueued: within MULTI the command runs at once.
	Unqueued
	// Untimed: the command may wait, so its duration isn't measured. Blocking implies it.
	Untimed
	// RepliesKey: a reply other than null begins with one of the command's keys.
	RepliesKey
	// NumericScan: the command scans elements, and Redis clients expect a numeric cursor. The
	// cursor is argument 2, and the first part of the reply.
	NumericScan
	// TableScan: the command scans a table. SCAN does so only on connections without a namespace.
	TableScan
	// NoMandatoryKeys: the command can do without the keys that NumKeys counts.
	NoMandatoryKeys
	// MayWrite: the command has the flag Write because it may write. As in Redis, COMMAND INFO doesn't
	// show that flag.
	MayWrite
	// Scripted: the command needs Context.Scripts. If it runs a script that fails, it may reply an error
	// although it has changed something.
	Scripted
	// PubSub: the command is about channels.
	PubSub
	// OnFeed: the command is about a consumer group of the partition's change events, and needs
	// Context.Feed. It must not be evaluated before the last such command is applied.
	OnFeed
	// OnIndex: the command is a step that reads a secondary index, and needs an IndexView. It is the
	// only one of its lane.
	OnIndex
)

// Scope says which part of the system answers a command.
type Scope uint8

const (
	// ScopeConnection: the front end, without a partition.
	ScopeConnection Scope = iota + 1
	// ScopeKeys: the partition or partitions of the command's keys.
	ScopeKeys
	// ScopeNamespace: every partition of the namespace. On a cluster port: every partition that the
	// node leads.
	ScopeNamespace
)

// Gather says how the replies of several partitions are combined. An error from any partition is
// the whole command's error.
type Gather uint8

const (
	// GatherNone: all keys must lie in one partition, else CROSSSLOT.
	GatherNone Gather = iota
	// GatherSum adds the integers.
	GatherSum
	// GatherArray puts the array elements, one per key, in the order of the arguments.
	GatherArray
	// GatherOK answers OK if all partitions did.
	GatherOK
	// GatherConcat concatenates the arrays.
	GatherConcat
	// GatherLeast: the replies have the same length, and the result has the least byte at each place.
	// So numbers 0 and 1 are combined by a logical and, and equal replies give that reply.
	GatherLeast
	// GatherStreams puts the streams that XREAD found into the order of the arguments.
	GatherStreams
	// GatherOwn: the front end has its own code for the command (SCAN, RANDOMKEY).
	GatherOwn
)

// Spec describes a command. To add a command, add its Spec to the list of its family (see
// families). A command that the front end answers itself also needs a handler in package resp.
type Spec struct {
	// Name is in lower case. A subcommand's name follows its command's after a bar, as in
	// "client|getname".
	Name string
	// Syntax describes the arguments, as in "key [count]" (see syntaxParser).
	Syntax string
	// Arity includes the name. A positive number is exact, a negative one means at least -Arity.
	Arity int
	Flags Flags
	// FirstKey, LastKey and KeyStep are indexes in Args, as in COMMAND INFO. A negative LastKey
	// counts from the end. If FirstKey is 0, there are no such keys.
	FirstKey, LastKey, KeyStep int
	// NumKeys is the index of an argument that gives the number of keys after it. They are in
	// addition to those above. 0 means that there is no such argument.
	NumKeys int
	// NumKeysStep is KeyStep for the keys that NumKeys counts. 0 means 1.
	NumKeysStep int
	// MoreKeys appends the indexes of keys that depend on other arguments, such as the key after
	// STORE. It may be nil.
	MoreKeys func(dst []int, args [][]byte) []int
	Scope    Scope
	Gather   Gather
	// Indivisible reports whether the arguments have a condition on all keys together. The keys must
	// then lie in one partition, whatever Gather says. It may be nil.
	Indivisible func(args [][]byte) bool
	// BeginsAgain reports whether a command that works in pages gives a true reply if it is interrupted and
	// begins again. It may be nil.
	BeginsAgain func(args [][]byte) bool
	// Run evaluates the command; nil for ScopeConnection. Args must have passed Check. An error
	// means that the state could not be read. The client then gets an error reply, the caller
	// discards the emitted mutations, and the node handles the fault. A client's mistakes are
	// reported in the reply instead, and then nothing was emitted. If the reply has an Account,
	// call Context.Evaluate instead.
	Run func(*Context) error
	// Effect and Notifies describe a write to those who read its mutations. They find them by Name,
	// also in the logs of earlier releases. So a write keeps its name.
	Effect   Effect
	Notifies keyevent.Naming
	// Categories are the ACL categories of COMMAND INFO that Flags don't imply, without the at
	// sign. If it is empty, Group gives the category.
	Categories []string
	// Tips are the hints of COMMAND INFO.
	Tips []string
	// Refusal is the error reply of a command that tools send, but that has no use here. Where
	// Redis may refuse the command too, the text is Redis's.
	Refusal string
	// WholeKey says that an argument may carry a key's whole content. Its size is then limited like
	// that of an event.
	WholeKey bool
	// KeyAccess are the flags of the key specification, such as "RW access update". KeyNotes are
	// its notes.
	KeyAccess, KeyNotes string
	// AccessFor returns the flags for given arguments if the options decide them. KeyAccess then
	// has variable_flags.
	AccessFor func(args [][]byte) string
	// KeySpecs replaces KeyAccess and KeyNotes for a command that treats its keys differently, or
	// whose keys FirstKey, LastKey, KeyStep and NumKeys can't describe.
	KeySpecs []KeySpec
	// Summary, Since, Group and Complexity are for COMMAND DOCS.
	Summary, Since, Group, Complexity string
	// ReplacedBy names the replacement of a deprecated command, DeprecatedSince the version that
	// deprecated it.
	ReplacedBy, DeprecatedSince string
	Subcommands                 []*Spec
	// Variants are specs of the same command for other arguments. Resolve returns the one that fits (see
	// stream_variants.go).
	Variants []*Spec
	onFeed   *Spec // the variant for consumer groups of change events
	number   int
}

// Outcome is the result of a request.
type Outcome uint8

const (
	// Pending: no answer yet.
	Pending Outcome = iota
	// Answered: Reply holds the answer.
	Answered
	// Elsewhere: this replica isn't the leader. It did not run the request and never will, so the
	// request can safely be sent to the leader, which Leader names if it is known.
	Elsewhere
	// Unknown: it was proposed, and may take effect, in whole or in part. Reply holds the error for the
	// client.
	Unknown
)

// Queued is one command of a transaction.
type Queued struct {
	Spec *Spec
	Args [][]byte
}

// Watch is a key that a client watches.
type Watch struct {
	Key []byte
	// Token is the state of the key that the reply to WATCH reported (see cluster/partition). EXEC
	// compares it with the current one.
	Token []byte
}

// ReadPoint is a leader's confirmation for reads that have arrived already: another replica answers
// them correctly once it has applied the entry at Index. Keys expire by the leader's time Now, in
// milliseconds. Otherwise a key could return when the next read reaches a node with a slower clock.
type ReadPoint struct {
	Term, Index uint64
	Now         int64
	// History is the id of the history in which Term and Index count; 0 if it isn't known.
	History uint64
}

// Request is one command, or one transaction, for one partition.
type Request struct {
	Spec *Spec
	// Args belong to the request until it is answered. The front end must not reuse their memory
	// before.
	Args  [][]byte
	Reply Reply
	// Queue are the commands of an EXEC. They are evaluated together, and Reply is the array of
	// their replies. Spec and Args are then EXEC's own and name no keys. Watched are the keys that
	// must not have changed.
	Queue   []Queued
	Watched []Watch
	// Peek has a blocking command wait as usual, but take nothing: it replies what it would take, and
	// changes nothing.
	Peek bool
	// Client is the id of a client that doesn't want to hear of its own changes, or 0 (see Writer).
	Client uint64
	// Alone is set by the partition. The request then runs when nothing else is in flight.
	Alone bool
	// Paged says that a page of the request may have taken effect (pages.go).
	Paged bool
	// ReadStale lets any replica answer a read from its applied state.
	ReadStale bool
	Scripting Scripting
	// AsOf lets a replica answer a read that has reached a ReadPoint. It is the point's time.
	AsOf int64
	// Sender may be nil.
	Sender Sender
	// Ticket is set if another node has forwarded the request, and may recall it. All requests of a lane have the same.
	Ticket *Ticket
	Result
}

// Result is all that one attempt at a Request leaves, besides the bytes of its reply. Whoever gives an attempt up
// replaces the whole Result, so that nothing of it reaches a client.
type Result struct {
	Outcome Outcome
	// Leader is the raft id of the leader if the outcome is Elsewhere, or 0 if the replica knows
	// none.
	Leader uint64
	// Published are the messages that scripts of the request have published. The front end sends them.
	Published []Publication
	// Trace is set if Scripting.Mode asks for it and a script has called a command, or if Scripting.Caller has
	// refused one.
	Trace *Trace
	// Unstored says that EVAL has run, or a closed partition has loaded, a script which the partition doesn't store.
	Unstored bool
}

// Discard gives an attempt up, with its reply.
func (r *Request) Discard(outcome Outcome) {
	r.Reply.Buf, r.Result = r.Reply.Buf[:0], Result{Outcome: outcome}
}

// Sender is the client of a Request.
type Sender interface {
	// Left reports whether the client is known to have given up its requests, or was killed. Any goroutine may
	// call it.
	Left() bool
}

// Abandoned reports whether the request's client has left. Unless the request has begun, it ends Elsewhere.
func (r *Request) Abandoned() bool { return r.Sender != nil && r.Sender.Left() }

// Writer names the client that has made one change of a key, if its Request has a Client.
type Writer struct {
	Key    []byte
	Client uint64
}
