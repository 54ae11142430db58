// Command embedded runs a ZanKV cluster within another program, writes to it, and reads and checks
// the changes. It uses only packages that other programs may import. Building it needs cgo,
// RocksDB and Lua: `eval "$(make rocksdb)"` provides both libraries.
package main

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/feed"
	"github.com/zankv/zankv/cdc/verify"
	"github.com/zankv/zankv/cluster/local"
)

func main() {
	if err := run(context.Background()); err != nil {
		fmt.Fprintln(os.Stderr, "embedded:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context) (err error) {
	dir, err := os.MkdirTemp("", "embedded-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	cluster, err := local.Start(ctx, local.Options{
		ClusterID: "here", DataDir: dir, Nodes: 1, Partitions: 1, Replicas: 1, Logger: slog.New(slog.DiscardHandler),
		FreePorts: true, NamespacePort: 1, // the system chooses the ports that are open
	})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, cluster.Close()) }()

	node := cluster.Addresses()[0]
	if err := write(node.Namespace, "SET greeting hello", "HSET users:1 name Ada age 36", "HINCRBY users:1 age 1"); err != nil {
		return err
	}
	lines, err := changes(ctx, node.GRPC)
	if err != nil {
		return err
	}
	os.Stdout.Write(lines)
	report, err := verify.Lines(ctx, bytes.NewReader(lines), "the changes", verify.Options{})
	if err != nil {
		return err
	}
	return report.WriteText(os.Stdout)
}

// write sends commands to the cluster. Any Redis client does.
func write(address string, commands ...string) error {
	conn, err := net.Dial("tcp", address)
	if err != nil {
		return err
	}
	defer conn.Close()
	replies := bufio.NewReader(conn)
	for _, command := range commands {
		fmt.Fprint(conn, command, "\r\n")
		reply, err := replies.ReadString('\n')
		if err != nil {
			return err
		}
		if reply[0] == '-' {
			return fmt.Errorf("%s: %s", command, reply[1:])
		}
	}
	return nil
}

// changes returns all changes of the only partition, one line of JSON each.
func changes(ctx context.Context, address string) (lines []byte, err error) {
	reader, err := feed.Open(ctx, feed.Config{Nodes: []string{address}, Namespace: local.Namespace, From: feed.Earliest()})
	if err != nil {
		return nil, err
	}
	defer reader.Close()
	for {
		item, err := reader.Next()
		if errors.Is(err, io.EOF) {
			return lines, nil
		}
		if err != nil {
			return nil, err
		}
		if item.Event == nil { // a bookmark
			continue
		}
		for i := range item.Event.Mutations {
			lines = event.AppendJSON(lines, item.Stamp, item.Event, i, item.Names)
		}
	}
}
