package main

import (
	"fmt"
	"io"
	"strconv"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cluster/local"
	"github.com/zankv/zankv/cluster/meta"
)

// localPorts are the options that end in -port, without that ending.
var localPorts = []string{"etcd", "redis", "http", "grpc", "raft", "namespace", "sentinel", "cluster", "driver"}

// applyPortOffset adds --port-offset to the ports that have their default.
func applyPortOffset(c *cli.Context) error {
	offset := c.Int("port-offset")
	for _, flag := range localPorts {
		flag += "-port"
		if c.IsSet(flag) || c.Int(flag) == 0 {
			continue
		}
		port := c.Int(flag) + offset
		if port < 1 || port > 65535 {
			return failure.Misuse(fmt.Errorf("--port-offset %d moves --%s to %d: want 1 to 65535", offset, flag, port))
		}
		if err := c.Set(flag, strconv.Itoa(port)); err != nil {
			return err
		}
	}
	return nil
}

// replicas returns --replicas. Its default doesn't exceed the number of nodes.
func replicas(c *cli.Context) int {
	if c.IsSet("replicas") {
		return c.Int("replicas")
	}
	return min(c.Int("replicas"), c.Int("nodes"))
}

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
	for _, flag := range localPorts {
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
