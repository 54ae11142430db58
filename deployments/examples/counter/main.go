// Command counter counts in clusters that replicate to each other, and loses no increment. Each cluster adds to its
// own field of one hash, so no two clusters write the same register.
//
//	go run ./deployments/examples/counter -cluster dc-a -add 7 hits
//
// DEL doesn't reset such a counter safely: a concurrent increment in another cluster brings that cluster's whole
// field back. Begin a new key instead, such as hits:2026-12-30, and let the old one expire.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"strconv"

	"github.com/redis/go-redis/v9"
)

// add adds n to a counter. cluster must be the id of the cluster that c is connected to.
func add(ctx context.Context, c *redis.Client, cluster, key string, n int64) error {
	return c.HIncrBy(ctx, key, cluster, n).Err()
}

// total returns the sum of this cluster's increments, and of those that have arrived from the others.
func total(ctx context.Context, c *redis.Client, key string) (sum int64, err error) {
	fields, err := c.HVals(ctx, key).Result()
	for _, field := range fields {
		n, err := strconv.ParseInt(field, 10, 64)
		if err != nil {
			return 0, fmt.Errorf("%s is no counter: %w", key, err)
		}
		sum += n
	}
	return sum, err
}

func main() {
	address := flag.String("redis", "127.0.0.1:16379", "the namespace's port in this cluster")
	cluster := flag.String("cluster", "dc-a", "this cluster's id")
	n := flag.Int64("add", 1, "the increment")
	flag.Parse()
	if flag.NArg() != 1 {
		log.Fatal("name one key")
	}
	ctx, c := context.Background(), redis.NewClient(&redis.Options{Addr: *address})
	if err := add(ctx, c, *cluster, flag.Arg(0), *n); err != nil {
		log.Fatal(err)
	}
	sum, err := total(ctx, c, flag.Arg(0))
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(sum)
}
