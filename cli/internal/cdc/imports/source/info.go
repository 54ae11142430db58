package source

import (
	"context"
	"net"
	"strconv"
	"strings"

	"github.com/redis/go-redis/v9"
)

// Info has the fields of a server's INFO.
type Info map[string]string

// AskInfo returns a section of INFO.
func AskInfo(ctx context.Context, c *redis.Client, section string) (Info, error) {
	text, err := c.Info(ctx, section).Result()
	if err != nil {
		return nil, explain(c.Options().Addr, err)
	}
	return parseInfo(text), nil
}

func parseInfo(text string) Info {
	info := Info{}
	for line := range strings.Lines(text) {
		if name, value, ok := strings.Cut(strings.TrimSpace(line), ":"); ok {
			info[name] = value
		}
	}
	return info
}

// Number returns a field as a number, or 0.
func (i Info) Number(name string) int64 {
	n, _ := strconv.ParseInt(i[name], 10, 64)
	return n
}

// Part returns a part of a field like "ip=10.0.0.1,port=6379", or "".
func (i Info) Part(name, part string) string {
	for pair := range strings.SplitSeq(i[name], ",") {
		if value, ok := strings.CutPrefix(pair, part+"="); ok {
			return value
		}
	}
	return ""
}

// Keys returns the number of keys in a database.
func (i Info) Keys(database int) int64 {
	n, _ := strconv.ParseInt(i.Part("db"+strconv.Itoa(database), "keys"), 10, 64)
	return n
}

// Empty reports whether the server has no keys.
func (i Info) Empty() bool {
	for name := range i {
		if strings.HasPrefix(name, "db") && i.Part(name, "keys") != "" {
			return false
		}
	}
	return true
}

// ShuttingDown reports whether the server waits for its replicas, to exit then.
func (i Info) ShuttingDown() bool { return i["shutdown_in_milliseconds"] != "" }

// AtLeast reports whether the server is of a version of Redis or a later one. Valkey counts as 7.2.
func (i Info) AtLeast(major, minor int) bool {
	first, rest, _ := strings.Cut(i["redis_version"], ".")
	second, _, _ := strings.Cut(rest, ".")
	a, _ := strconv.Atoi(first)
	b, _ := strconv.Atoi(second)
	return a > major || a == major && b >= minor
}

// Product returns the server's name and version.
func (i Info) Product() string {
	if i.valkey() {
		return "Valkey " + i["valkey_version"]
	}
	return "Redis " + i["redis_version"]
}

func (i Info) valkey() bool { return i["valkey_version"] != "" }

// IsMaster reports whether the server follows no other.
func (i Info) IsMaster() bool { return i["role"] == "master" }

// ID returns the server's replication id.
func (i Info) ID() string { return i["master_replid"] }

// Offset returns the number of bytes in the server's replication stream.
func (i Info) Offset() int64 { return i.Number("master_repl_offset") }

// Knows reports whether the server's stream is the one with an id, or continues it after a failover.
func (i Info) Knows(id string) bool { return id != "" && (i.ID() == id || i["master_replid2"] == id) }

// Master returns the address of the server that a replica follows.
func (i Info) Master() string { return net.JoinHostPort(i["master_host"], i["master_port"]) }

// replicas returns the addresses of the server's replicas. An importer has none.
func (i Info) replicas() (all []string) {
	for n := range i.Number("connected_slaves") {
		name := "slave" + strconv.FormatInt(n, 10)
		if port := i.Part(name, "port"); port != "" && port != "0" {
			all = append(all, net.JoinHostPort(i.Part(name, "ip"), port))
		}
	}
	return all
}
