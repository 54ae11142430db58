package datanode

import (
	"context"
	"io"
	"net"
	"syscall"
	"time"

	"golang.org/x/net/netutil"
	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/base/wait"
)

// mostClients is the number of Redis connections that a node takes if the process has enough file
// descriptors.
const mostClients = 10000

// connections bounds a node's connections, so that clients never take the file descriptors that
// the log, the stores and the other nodes need.
type connections struct {
	redis int // on all Redis ports together
	other int // on the HTTP port, and as many on the gRPC port
}

// connectionsFor shares the file descriptors of a process with the given number of nodes: half of
// them are for Redis clients, an eighth for each of the other two ports, and a quarter is the
// reserve.
func connectionsFor(files uint64, nodes int) connections {
	share := int(min(files, 1<<30)) / max(nodes, 1)
	return connections{redis: max(min(share/2, mostClients), 1), other: max(share/8, 1)}
}

func (o *Options) fileLimit() uint64 {
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		o.Logger.Warn("the limit of file descriptors isn't known", "error", err)
		limit.Cur = 1024
	}
	return limit.Cur
}

// logFiles returns the number of files that the log may keep open: half of the reserve.
func (o *Options) logFiles() int64 {
	return int64(min(o.fileLimit(), 1<<30)) / int64(max(o.NodesInProcess, 1)) / 8
}

func (o *Options) connections() connections {
	limit := o.fileLimit()
	c := connectionsFor(limit, o.NodesInProcess)
	if c.redis < mostClients {
		o.Logger.Info("there are few file descriptors: raise the limit (ulimit -n) to serve more clients",
			"limit", limit, "maxclients", c.redis)
	}
	return c
}

// bounded returns a listener that leaves further connections waiting until an open one ends.
func (c connections) bounded(l net.Listener) net.Listener { return netutil.LimitListener(l, c.other) }

// refusedAtOnce bounds the connections that are being refused.
const refusedAtOnce = 64

// acceptPause is the pause after a port couldn't accept a connection.
const acceptPause = 2 * time.Second

// refuseClients answers the first command of each connection to a Redis port with an error, until
// ctx ends.
func refuseClients(ctx context.Context, group *errgroup.Group, ln net.Listener) {
	group.Go(func() error {
		<-ctx.Done()
		return ignoreClosed(ln.Close())
	})
	group.Go(func() error {
		var answers errgroup.Group
		answers.SetLimit(refusedAtOnce)
		defer func() { _ = answers.Wait() }() // none returns an error
		for ctx.Err() == nil {
			conn, err := ln.Accept()
			if err != nil { // the port is closed, or the process is out of file descriptors
				_ = wait.For(ctx, acceptPause)
				continue
			}
			answers.Go(func() error { refuseClient(conn); return nil })
		}
		return nil
	})
}

func refuseClient(conn net.Conn) {
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(time.Second)) // fails only if the connection is gone
	if _, err := conn.Read(make([]byte, 512)); err != nil {
		return
	}
	_, _ = io.WriteString(conn, "-ERR this node only sends the cluster's changes to another cluster: connect to a data node\r\n")
	if half, ok := conn.(interface{ CloseWrite() error }); ok {
		_ = half.CloseWrite()
	}
	_, _ = io.Copy(io.Discard, conn) // closing before the client has sent all could lose the answer
}
