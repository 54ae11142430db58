package client

import (
	"context"
	"errors"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cdc/client/replaypb"
)

// createWithin bounds a node's answer to OpenDatabase. The node gives up earlier, and says why.
const createWithin = 25 * time.Second

// Database is a namespace that clients of its home reach with SELECT.
type Database struct {
	Name   string
	Home   string // equals Name if Number is 0
	Number int
}

// DatabaseOf returns which database of which namespace a name is. A node of an earlier release doesn't
// say, so then the name decides.
func DatabaseOf(top *replaypb.TopologyResponse, name string) Database {
	if top.GetNamesDatabases() {
		number := int(top.GetDatabases()[name])
		return Database{name, database.Home(name, number), number}
	}
	for number := 1; number < database.Count; number++ {
		if home := database.Home(name, number); home != name && slices.Contains(top.GetNamespaces(), home) {
			return Database{name, home, number}
		}
	}
	return Database{name, name, 0}
}

// Databases returns all that users mean by a namespace: itself, and then its further databases that
// exist, by number. The name of a database, such as default_db1, means only that one. top may be the
// topology of any namespace, or of none.
func Databases(top *replaypb.TopologyResponse, namespace string) []Database {
	all := []Database{DatabaseOf(top, namespace)}
	for number := 1; number < database.Count && all[0].Number == 0; number++ {
		name := database.Name(namespace, number)
		if d := DatabaseOf(top, name); d.Number == number && slices.Contains(top.GetNamespaces(), name) {
			all = append(all, d)
		}
	}
	return all
}

// ErrOldRelease means that no node can create a database for another cluster.
var ErrOldRelease = errors.New("its nodes are of a release that can't create databases for other clusters")

// OpenDatabase creates a database of the namespace home, unless it exists, and returns when it is
// ready. It asks each node once, and may be repeated. A refusal is a *NodeError with a problem: Unknown
// if the namespace is missing or deleted, Refused if a namespace that is no database has the name.
func (c *Client) OpenDatabase(ctx context.Context, home string, number int) error {
	req := &replaypb.OpenDatabaseRequest{Namespace: home, Number: uint32(number)}
	order, err := c.Order(ctx)
	if err != nil {
		return err
	}
	failed := ErrOldRelease
	for _, address := range order {
		// AskWithin is too short for a creation.
		err := c.At(ctx, address, createWithin, func(ctx context.Context, n Node) error {
			_, err := replaypb.NewReplayClient(n.Conn).OpenDatabase(ctx, req)
			return err
		})
		if err == nil {
			return nil
		}
		if status.Code(err) != codes.Unimplemented {
			failed = &NodeError{Address: address, Err: err}
			if Classify(err) == Final || ctx.Err() != nil {
				break
			}
		}
	}
	return failed
}
