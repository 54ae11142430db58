package main

import (
	"fmt"
	"io"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cluster/local"
	"github.com/zankv/zankv/cluster/meta"
)

// checkLocalFlags refuses values that would be ignored, or would fail late.
func checkLocalFlags(c *cli.Context) error {
	const year = 365 * 24 * time.Hour
	for flag, limits := range map[string][2]time.Duration{
		"max-clock-offset": {time.Millisecond, year}, "tombstone-ttl": {time.Second, 10 * year},
	} {
		if d := c.Duration(flag); d != 0 && (d < limits[0] || d > limits[1]) {
			return failure.Misuse(fmt.Errorf("--%s is %s: want %s to %s", flag, d, limits[0], limits[1]))
		}
	}
	for _, flag := range []string{"nodes", "partitions", "replicas"} {
		if c.Int(flag) < 1 {
			return failure.Misuse(fmt.Errorf("--%s is %d: want at least 1", flag, c.Int(flag)))
		}
	}
	for _, flag := range []string{"etcd", "redis", "http", "grpc", "raft", "namespace", "sentinel", "cluster", "driver"} {
		if port := c.Int(flag + "-port"); port < 0 || port > 65535 {
			return failure.Misuse(fmt.Errorf("--%s-port is %d: want 0 to 65535", flag, port))
		}
	}
	if n := c.Int64("memory-bytes"); n < 0 {
		return failure.Misuse(fmt.Errorf("--memory-bytes is %d: want a positive number", n))
	}
	return nil
}

// printIgnoredFlags warns of each flag that only a first start obeys, and that differs from the namespace.
func printIgnoredFlags(w io.Writer, c *cli.Context, cluster *local.Cluster) {
	for _, o := range meta.Options {
		first := o.Flag == "partitions" || o.Flag == "replicas" || o.Flag == "partition-hash" || o.Flag == "sdk-routing"
		if !first || !c.IsSet(o.Flag) {
			continue
		}
		if given, has := fmt.Sprint(c.Value(o.Flag)), cluster.Setting(o.Name); given != has {
			fmt.Fprintf(w, "warning: --%s=%s is ignored: the namespace in %s was created with %s. For a new one, "+
				"use another --data-dir.\n", o.Flag, given, c.String("data-dir"), has)
		}
	}
}
