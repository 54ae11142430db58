package meta

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/base/bytesize"
	"github.com/zankv/zankv/cdc/base/duration"
)

// Option is a setting of a namespace, as command lines and the HTTP API name it.
type Option struct {
	// Name is the parameter in the HTTP API, Aliases are further names there. Flag is the option
	// on command lines.
	Name    string
	Aliases []string
	Flag    string
	Usage   string
	// Fixed says why the setting can't change after creation. It is "" if Catalog.Update can
	// change it.
	Fixed string
	// only is the value of a setting that has no other. Such a setting isn't stored.
	only string
	// unset is the name of a text's default, which is stored as "".
	unset string
	// field returns a pointer to the setting.
	field func(*Namespace) any
}

// seconds is a setting that people may also write as a duration, as in 72h.
type seconds int64

// Options has the settings of a namespace. All commands and APIs take them from here.
var Options = []Option{
	{Name: "partition_num", Flag: "partitions", Usage: "`NUMBER` of partitions; it can only be multiplied later",
		Fixed: "it decides which partition has a key; placedriver ctl namespace grow multiplies it", field: func(ns *Namespace) any { return &ns.Partitions }},
	{Name: "replicator", Flag: "replicas",
		Usage: "`NUMBER` of replicas of each partition", field: func(ns *Namespace) any { return &ns.Replicas }},
	{Name: "partition_hash", Flag: "partition-hash",
		Usage: "hash `FUNCTION` for keys: crc16 or murmur3; it can't be changed later",
		Fixed: "it decides which partition has a key", field: func(ns *Namespace) any { return &ns.PartitionHash }},
	{Name: "read_mode", Flag: "read-mode",
		Usage: "`MODE` of reads: with quorum, a quorum confirms every read; if empty, leaders read under a " +
			"lease",
		field: func(ns *Namespace) any { return &ns.ReadMode }},
	{Name: "conflict_policy", Flag: "conflict-policy",
		Usage: "`POLICY` for concurrent writes in two clusters: default, or element, which also resolves " +
			"members of sets and sorted sets by time",
		field: func(ns *Namespace) any { return &ns.ConflictPolicy }},
	{Name: "notify_keyspace_events", Flag: "notify-keyspace-events",
		Usage: "`CLASSES` of keyspace notifications, as in Redis: Ex for expired keys, KEA for all, empty " +
			"for none",
		field: func(ns *Namespace) any { return &ns.NotifyEvents }},
	{Name: "password", Flag: "password", Usage: "`PASSWORD` for AUTH <namespace> <password>",
		field: func(ns *Namespace) any { return &ns.Password }},
	{Name: "optimizedfsync", Aliases: []string{"optimizefsync"}, Flag: "optimizedfsync",
		Usage: "acknowledge writes before they are synced to disk: if a quorum loses power, some may be lost", field: func(ns *Namespace) any { return &ns.OptimizedFsync }},
	{Name: "forward", Flag: "forward", Usage: "forward commands to the partition's leader; without it clients get ERR_CLUSTER_CHANGED",
		field: func(ns *Namespace) any { return &ns.Forward }},
	{Name: "refuse_cross_slot", Flag: "refuse-cross-slot",
		Usage: "reply CROSSSLOT to transactions and blocking commands with keys in several partitions; " +
			"without it, each partition's part takes effect independently",
		field: func(ns *Namespace) any { return &ns.RefuseCrossSlot }},
	{Name: SharedStandalone, Flag: "standalone", field: func(ns *Namespace) any { return &ns.Standalone },
		Usage: "refuse CLUSTER commands like a single Redis, except on cluster ports; the default for a new " +
			"namespace without such ports"},
	{Name: "sdk_routing", Flag: "sdk-routing", field: func(ns *Namespace) any { return &ns.SDKRouting },
		Usage: "let the original SDK send commands to the leaders; needs murmur3, and selects it for a new namespace"},
	{Name: "sentinel_peers", Flag: "sentinel-peers", field: func(ns *Namespace) any { return &ns.SentinelPeers },
		Usage: "`HOST:HTTP[,…]` of nodes in the namespace's other clusters: Sentinel then names the open cluster, " +
			"a closed one answers READONLY, and an old primary closes itself"},
	{Name: "leader_dcs", Flag: "leader-dcs", field: func(ns *Namespace) any { return &ns.LeaderDCs },
		Usage: "data centres in which the leaders should be, as in the nodes' tag dc_info: `DC[,…]`; empty for any"},
	{Name: "max_clients", Flag: "max-clients", field: func(ns *Namespace) any { return &ns.MaxClients },
		Usage: "the highest `NUMBER` of its connections to each node; with 0, only the node's limit applies"},
	{Name: "tags", Flag: "tags",
		Usage: "tags that a data node must have to hold replicas: `NAME[=VALUE],…`", field: func(ns *Namespace) any { return &ns.Tags }},
	{Name: "retain_seconds", Aliases: []string{"retention"}, Flag: "retain-seconds",
		Usage: "keep the write-ahead log (WAL) for this `TIME` for readers without a registered position, as " +
			"in 3600 or 72h; 0 uses the nodes' setting",
		field: func(ns *Namespace) any { return (*seconds)(&ns.RetainSeconds) }},
	{Name: "retain_bytes", Flag: "retain-bytes",
		Usage: "keep this many `BYTES` of each partition's WAL, whatever their age; 0 uses the nodes' " +
			"setting",
		field: func(ns *Namespace) any { return &ns.RetainBytes }},
	{Name: "tombstone_ttl", Flag: "tombstone-ttl",
		Usage: "remember deletions for other clusters for this `TIME`, as in 864000 or 240h; 0 uses the " +
			"nodes' setting",
		field: func(ns *Namespace) any { return (*seconds)(&ns.TombstoneSeconds) }},
	{Name: "expiration_policy", Flag: "expiration-policy", unset: ExpireWaitCompact,
		Usage: "`POLICY` for removing expired keys: consistency_deletion, also called wait_compact, logs " +
			"each removal; local_deletion doesn't, so the change stream lacks them; it can't be changed " +
			"later",
		field: func(ns *Namespace) any { return &ns.Expiration }},
	{Name: "data_version", only: "value_header_v1"},
	{Name: "engtype", only: "rockredis"},
}

// FindOption returns the option that a parameter of the HTTP API names, or nil.
func FindOption(name string) *Option {
	i := slices.IndexFunc(Options, func(o Option) bool { return o.Name == name || slices.Contains(o.Aliases, name) })
	if i < 0 {
		return nil
	}
	return &Options[i]
}

// Set sets the setting from its text. An error leaves it unchanged. Namespace.Validate checks
// values that depend on others.
func (o *Option) Set(ns *Namespace, text string) error {
	if o.field == nil {
		if text != o.only && text != "" {
			return fmt.Errorf("got %.40q, want %s, which all namespaces have", text, o.only)
		}
		return nil
	}
	switch to := o.field(ns).(type) {
	case *string:
		if *to = text; text == o.unset {
			*to = ""
		}
		return nil
	case *bool:
		return parse(to, text, "true or false", strconv.ParseBool)
	case *int:
		return parse(to, text, "a number", strconv.Atoi)
	case *int64: // all of these are sizes
		return parse(to, text, "a number of bytes, as 4096 or 10GiB", bytesize.Parse)
	case *seconds:
		return parse(to, text, "whole seconds, or a duration as in 72h", parseSeconds)
	case *map[string]string:
		return parse(to, text, "NAME or NAME=VALUE, separated by commas", parseTags)
	default:
		panic(fmt.Sprintf("meta: option %s has the type %T", o.Name, to))
	}
}

func parse[T any](to *T, text, want string, parse func(string) (T, error)) error {
	value, err := parse(text)
	if err != nil {
		return fmt.Errorf("got %.40q, want %s", text, want)
	}
	*to = value
	return nil
}

func parseSeconds(text string) (seconds, error) {
	n, err := duration.Count(text, time.Second)
	return seconds(n), err
}

// parseTags parses "ssd,dc_info=dc1": tags that a node must have, some with a value.
func parseTags(text string) (map[string]string, error) {
	if text == "" {
		return nil, nil
	}
	tags := map[string]string{}
	for tag := range strings.SplitSeq(text, ",") {
		name, value, _ := strings.Cut(strings.TrimSpace(tag), "=")
		if name == "" {
			return nil, strconv.ErrSyntax
		}
		tags[name] = value
	}
	return tags, nil
}

// Value returns the setting as JSON documents show it.
func (o *Option) Value(ns *Namespace) any {
	if o.field == nil {
		return o.only
	}
	if o.unset != "" && o.in(ns).IsZero() {
		return o.unset
	}
	return o.in(ns).Interface()
}

// Text returns the setting in the form that Set takes.
func (o *Option) Text(ns *Namespace) string {
	tags, ok := o.Value(ns).(map[string]string)
	if !ok {
		return fmt.Sprint(o.Value(ns))
	}
	var all []string
	for _, name := range slices.Sorted(maps.Keys(tags)) {
		if tags[name] != "" {
			name += "=" + tags[name]
		}
		all = append(all, name)
	}
	return strings.Join(all, ",")
}

// Switch reports whether the setting is either true or false.
func (o *Option) Switch() bool { return o.field != nil && o.in(new(Namespace)).Kind() == reflect.Bool }

func (o *Option) in(ns *Namespace) reflect.Value { return reflect.ValueOf(o.field(ns)).Elem() }

// validateFixed returns an error if two versions of a namespace differ in a setting that can't
// change after creation.
func validateFixed(stored, ns Namespace) error {
	if err := validateSamePolicy(&stored, &ns); err != nil {
		return err
	}
	stored.Deletion, stored.EventFormat = ns.Deletion, max(stored.EventFormat, ns.EventFormat)
	stored.Version, stored.Edits = max(stored.Version, ns.Version), ns.Edits
	stored.Users, stored.Lock, stored.Stamps, stored.Forgotten = ns.Users, ns.Lock, ns.Stamps, ns.Forgotten
	stored.LocalStamps, stored.Backups, stored.Growing = ns.LocalStamps, ns.Backups, ns.Growing
	stored.Restores = ns.Restores
	for i := range Options {
		o := &Options[i]
		if o.field == nil {
			continue
		}
		if o.Fixed != "" && !reflect.DeepEqual(o.Value(&stored), o.Value(&ns)) {
			return fmt.Errorf("meta: namespace %s: %s can't change after creation: %s", stored.Name, o.Name, o.Fixed)
		}
		o.in(&stored).Set(o.in(&ns))
	}
	was, is := reflect.ValueOf(stored), reflect.ValueOf(ns)
	for i := range was.NumField() {
		if !reflect.DeepEqual(was.Field(i).Interface(), is.Field(i).Interface()) {
			return fmt.Errorf("meta: namespace %s: %s can't change after creation", stored.Name, was.Type().Field(i).Name)
		}
	}
	return nil
}
