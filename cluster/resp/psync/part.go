package psync

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/feed"
)

// Directory finds the partitions and the databases of namespaces.
type Directory interface {
	Partitions(ctx context.Context, namespace string) ([]feed.Partition, error)
	// Databases returns the numbers of a namespace's databases in order, 0 first. A namespace that is
	// itself a database of another one has only 0.
	Databases(namespace string) []int
	// LocalDeletion reports whether a namespace's feed lacks the removals of expired keys.
	LocalDeletion(namespace string) bool
}

type partID struct {
	database  int
	partition uint32
}

// part is a partition of a database.
type part struct {
	partID
	namespace  string   // the database's
	nodes      []string // those with replicas
	partitions uint32   // of the namespace
	// changes reads the events after the snapshot; nil if the file has none of this part.
	changes *feed.Reader
}

func (p *part) String() string { return fmt.Sprintf("partition %s-%d", p.namespace, p.partition) }

// parts returns the partitions of some databases.
func (s *Source) parts(ctx context.Context, namespace string, databases ...int) (all []*part, err error) {
	for _, number := range databases {
		name := database.Name(namespace, number)
		partitions, err := s.directory.Partitions(ctx, name)
		if err != nil {
			return nil, err
		}
		for _, p := range partitions {
			one := &part{
				partID: partID{number, p.Number}, namespace: name, nodes: p.Replicas, partitions: uint32(len(partitions)),
			}
			if len(p.Replicas) == 0 {
				return nil, fmt.Errorf("%s has no replica that is alive", one)
			}
			all = append(all, one)
		}
	}
	return all, nil
}

// end returns the last event in the leader's log, which has every acknowledged write.
func (s *Source) end(ctx context.Context, p *part) (event.Position, error) {
	in, err := feed.Open(ctx, feed.Config{
		Nodes: p.nodes, Namespace: p.namespace, Partition: p.partition, From: feed.Latest(),
		GiveUp: giveUp, Dial: s.dial, Logger: s.logger,
	})
	if err != nil {
		return event.Position{}, err
	}
	defer in.Close()
	for err == nil {
		_, err = in.Next()
	}
	if !errors.Is(err, io.EOF) {
		return event.Position{}, err
	}
	last, _ := in.Position()
	return last, nil
}
