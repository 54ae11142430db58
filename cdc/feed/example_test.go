package feed_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net"

	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/feed"
	"github.com/zankv/zankv/cdc/feed/feedtest"
)

// A reader prints a partition's changes up to the end of its log. With Follow, it would wait for more.
func Example() {
	node, stop := startExampleNode() // in production, a data node's gRPC address, such as "10.1.0.1:12382"
	defer stop()

	reader, err := feed.Open(context.Background(), feed.Config{
		Nodes: []string{node}, Namespace: "default", Partition: 0, From: feed.Earliest(),
	})
	if err != nil {
		log.Fatal(err)
	}
	defer reader.Close()
	for {
		item, err := reader.Next()
		if errors.Is(err, io.EOF) {
			return
		} else if err != nil {
			log.Fatal(err)
		}
		if item.Event == nil { // a bookmark only reports progress
			continue
		}
		for _, m := range item.Event.Mutations {
			fmt.Printf("%s %s %s = %s\n", item.Stamp.Position, m.Op, m.Key, m.Value)
		}
	}
	// Output:
	// 2-1 set users:1 = Ada
	// 2-2 set users:2 = Alan
}

// startExampleNode serves a log of two writes from memory.
func startExampleNode() (address string, stop func()) {
	history := feedtest.NewHistoryOf(0)
	history.Set(2, "users:1", "Ada")
	history.Set(2, "users:2", "Alan")
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		log.Fatal(err)
	}
	node := exampleNode{feedtest.NewReplica(history), listener.Addr().String()}
	server := grpc.NewServer(feed.ServerOptions()...)
	feed.NewServer(node, feed.Options{}).Register(server)
	go server.Serve(listener)
	return node.address, server.Stop
}

type exampleNode struct {
	replica feed.Source
	address string
}

func (n exampleNode) Source(string, uint32) (feed.Source, error) { return n.replica, nil }

func (n exampleNode) Partitions(context.Context, string) ([]feed.Partition, error) {
	return []feed.Partition{{Leader: n.address, Replicas: []string{n.address}}}, nil
}
