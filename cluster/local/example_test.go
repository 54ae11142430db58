//zankv:test system
package local_test

import (
	"context"
	"fmt"
	"log"
	"log/slog"
	"os"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cluster/local"
)

// A program or its tests run a cluster of their own, and use it with any Redis client.
func Example() {
	dir, err := os.MkdirTemp("", "zankv-")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)

	ctx := context.Background()
	cluster, err := local.Start(ctx, local.Options{
		ClusterID: "dc-a", DataDir: dir, Nodes: 1, Partitions: 1, Replicas: 1, Logger: slog.New(slog.DiscardHandler),
		FreePorts: true, NamespacePort: 1, // any number opens the port, and the system chooses a free one
	})
	if err != nil {
		log.Fatal(err)
	}
	defer cluster.Close()

	client := redis.NewClient(&redis.Options{Addr: cluster.Addresses()[0].Namespace})
	defer client.Close()
	fmt.Println(client.Set(ctx, "greeting", "hello", 0))
	fmt.Println(client.Get(ctx, "greeting"))
	// Output:
	// set greeting hello: OK
	// get greeting: hello
}
