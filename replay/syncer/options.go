package syncer

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/worker"
	"github.com/zankv/zankv/replay"
)

// Options configure a Syncer. Source and Target are required.
type Options struct {
	// Source and Target are the gRPC addresses (host:port) of any nodes of the two clusters. One
	// of them may be a URI instead, kafka://BROKERS/TOPIC. The process is then a link's producer
	// (Target) or consumer (Source): see package viakafka.
	Source, Target []string
	// Namespaces are the namespaces to replicate. If empty, these are all that both clusters have,
	// including later ones. A namespace includes its databases, which are created in the target.
	Namespaces []string
	// Name is shown as the owner of partitions. Each process should have its own. The default is
	// made of the host name and the process id.
	Name string
	// Bandwidth limits what this process sends of each namespace, in bytes a second on the wire.
	// Compression is zstd or none. If one is nil, an existing definition keeps its value.
	Bandwidth   *int64
	Compression *string
	// MemoryBytes limits the memory of changes in transit (256 MiB).
	MemoryBytes int64
	// Settings also carries the namespaces' users, passwords, settings and scripts (see package profile).
	Settings bool
	// Redefine changes existing definitions that contradict these options.
	Redefine bool
	// AnyTarget accepts a definition that names at least one of the nodes in Target. It is for a
	// Target that was looked up, and so may differ from start to start.
	AnyTarget bool
	// Feed reads the source instead of a connection to the nodes in Source. Its owner closes it.
	// It makes this the syncer of a node, which ends a link in the other direction that was given up.
	Feed changefeed.Source
	// NormalInit compares the clusters at the start. Where they are equal, the target continues
	// from the source's present positions, without a full sync. Run only one such process at a
	// time.
	NormalInit bool
	// Version is the program's version, shown in statistics.
	Version string
	// Dial are additional gRPC options, such as that of direct.Credentials.
	Dial []grpc.DialOption
	// SourceDial and TargetDial are the ways of a node to two clusters, TLS included. Set both or neither.
	SourceDial, TargetDial direct.Dial

	Logger *slog.Logger
	// LookEvery is how often the process looks for new namespaces and databases (1 s).
	LookEvery time.Duration

	target *direct.Pin // of all connections that toTarget configures
}

// MinMemory is the smallest value of MemoryBytes.
const MinMemory = 8 << 20

// toTarget returns the gRPC options for a target that isn't the process's own cluster.
func (o *Options) toTarget() []grpc.DialOption {
	return append(slices.Clip(o.Dial), o.TargetDial.Option(), o.target)
}

func (o *Options) setDefaults() error {
	o.Dial = append(slices.Clip(o.Dial), o.SourceDial.Option(), direct.PinIn(o.Dial))
	o.target = new(direct.Pin)
	host, err := os.Hostname()
	if err != nil {
		host = "unknown"
	}
	o.Name = cmp.Or(o.Name, "syncer@"+host+":"+strconv.Itoa(os.Getpid()))
	o.MemoryBytes = cmp.Or(o.MemoryBytes, worker.DefaultBudget)
	o.LookEvery = cmp.Or(o.LookEvery, time.Second)
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	switch {
	case len(o.Source) == 0:
		return errors.New("syncer: no node of the source is named: name at least one, as 10.0.0.1:12382")
	case len(o.Target) == 0:
		return errors.New("syncer: no node of the target is named: name at least one, as 10.1.0.1:12382")
	case topicOf(o.Source) != "" && topicOf(o.Target) != "":
		return errors.New("syncer: source and target are both topics: one of them must be a cluster")
	case o.NormalInit && topicOf(o.Source)+topicOf(o.Target) != "":
		return errors.New("syncer: a normal init compares the clusters, and can't go through Kafka")
	case o.MemoryBytes < MinMemory:
		return fmt.Errorf("syncer: memory of %d bytes: want at least %d", o.MemoryBytes, MinMemory)
	case o.Bandwidth != nil && *o.Bandwidth < 0:
		return fmt.Errorf("syncer: bandwidth of %d bytes a second: want 0 or more", *o.Bandwidth)
	case o.Compression != nil && !slices.Contains([]string{"zstd", "none"}, *o.Compression):
		return fmt.Errorf("syncer: compression %.20q: want zstd or none", *o.Compression)
	case len(o.Name) > 255:
		return fmt.Errorf("syncer: a name of %d bytes: want at most 255", len(o.Name))
	}
	return nil
}

// Kind classifies an Error.
type Kind uint8

const (
	// Unknown: a configured namespace is missing in one of the clusters.
	Unknown Kind = 1
	// Differs: an existing definition contradicts the options.
	Differs Kind = 2
	// SameCluster: source and target are the same cluster.
	SameCluster Kind = 3
	// Unreachable: no node answered in time.
	Unreachable Kind = 4
)

// Error is the reason why a process can't do what its options ask for.
type Error struct {
	Kind Kind
	// What describes the problem, Action the remedy.
	What, Action string
	Err          error
}

func (e *Error) Error() string {
	if e.Err != nil {
		return fmt.Sprintf("%s: %v", e.What, e.Err)
	}
	return e.What
}

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.Err }

// ChangefeedID returns the id of the changefeed that replicates a namespace to a target cluster.
func ChangefeedID(namespace, target string) string {
	return shortID("sync-" + namespace + "-to-" + target)
}

// shortID replaces the end of an id that is too long by a digest.
func shortID(id string) string {
	if len(id) <= changefeed.MaxID {
		return id
	}
	sum := sha256.Sum256([]byte(id))
	digest := hex.EncodeToString(sum[:8])
	return id[:changefeed.MaxID-len(digest)-1] + "-" + digest
}

// confine returns the definition and the gRPC options with which this process runs a link. Any other syncer can
// change the link's addresses, so the secrets go only to those in Target, and to the nodes that these name.
func (o *Options) confine(spec changefeed.Spec) (changefeed.Spec, []grpc.DialOption) {
	c, err := replay.ParseURI(spec.SinkURI)
	if err != nil || !slices.ContainsFunc(c.Nodes, func(n string) bool { return slices.Contains(o.Target, n) }) {
		return spec, append(o.toTarget(), direct.WithoutSecrets())
	}
	_, rest, _ := strings.Cut(spec.SinkURI, "://")
	spec.SinkURI = replay.Scheme + "://" + strings.Join(o.Target, ",") + rest[strings.IndexAny(rest+"/", "/?"):]
	return spec, o.toTarget()
}
