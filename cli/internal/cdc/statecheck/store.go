package statecheck

import (
	"bytes"
	"context"
	"errors"
	"io"
	"slices"
	"time"

	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cdc/feed"
	"github.com/zankv/zankv/cdc/message"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/repair/links"
	"github.com/zankv/zankv/cluster/store"
)

const (
	// mostBytes is more than a record can have.
	mostBytes = 65 << 20
	// leastLarge is the size below which a content fits into any record.
	leastLarge = message.MinMaxBytes / 2
	// keysAtOnce is the number of keys in one request.
	keysAtOnce = 5000
	// giveUp is how long a partition's replicas are looked for.
	giveUp = 30 * time.Second
)

// storeSide reads the keys of a changefeed's namespace.
type storeSide struct {
	format
	cluster *client.Cluster
	cut     store.Partitioning
	// contents has a second one if masks hash, with another secret. A key is hashed if they disagree.
	contents []*message.StateContent
}

func newStoreSide(c *client.Cluster, top *replaypb.TopologyResponse, f format) (*storeSide, error) {
	s := &storeSide{format: f, cluster: c}
	s.cut = store.Partitioning{Hash: top.Hash, Partitions: uint32(len(top.Partitions))}
	for _, secret := range []string{"one", "another"} {
		spec := *f.spec
		spec.MaskKey = []byte(secret)
		content, err := message.NewStateContent(&spec, top.Cluster)
		if s.contents = append(s.contents, content); err != nil || !spec.HashesValues() {
			return s, err
		}
	}
	return s, nil
}

// read calls visit for those of some keys that should have a record. nil stands for all keys. It sees every write that
// was acknowledged before the call.
func (s *storeSide) read(ctx context.Context, keys [][]byte, visit func([]byte, value) error) error {
	places, err := s.cluster.PlacesOf(ctx, s.spec.Namespace, int(s.cut.Partitions))
	if err != nil {
		return err
	}
	wanted := make([][][]byte, len(places))
	slices.SortFunc(keys, bytes.Compare)
	for _, key := range slices.CompactFunc(keys, bytes.Equal) {
		n := s.cut.PartitionOf(key)
		wanted[n] = append(wanted[n], key)
	}
	for n, place := range places {
		config := feed.SnapshotConfig{
			Nodes: s.cluster.Nodes(), Namespace: s.spec.Namespace, Partition: uint32(n), Partitions: s.cut.Partitions,
			AtLeast: links.Position(place.LastEvent), MostBytes: mostBytes, GiveUp: giveUp,
		}
		requests := slices.Collect(slices.Chunk(wanted[n], keysAtOnce))
		if keys == nil {
			requests = append(requests, nil)
		}
		for _, config.Keys = range requests {
			if err := s.readSnapshot(ctx, config, visit); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s *storeSide) readSnapshot(ctx context.Context, c feed.SnapshotConfig, visit func([]byte, value) error) error {
	snapshot, err := feed.OpenSnapshot(ctx, c)
	if err != nil {
		return err
	}
	defer snapshot.Close()
	var key []byte
	size := 0 // of its rows, before masks
	endKey := func() error {
		content := s.contents[0].Take(key)
		hashed := len(s.contents) > 1 && !bytes.Equal(content, s.contents[1].Take(key))
		if content == nil {
			return nil
		}
		v := s.sum(parse(content))
		v.Hashed, v.Large = hashed, max(size, len(content)) >= leastLarge
		return visit(key, v)
	}
	for {
		rows, names, err := snapshot.Next()
		if errors.Is(err, io.EOF) {
			return endKey()
		} else if err != nil {
			return err
		}
		for i := range rows.Mutations {
			m := &rows.Mutations[i]
			if !bytes.Equal(key, m.Key) {
				if err := endKey(); err != nil {
					return err
				}
				key, size = bytes.Clone(m.Key), 0
			}
			for _, content := range s.contents {
				content.Add(m, names)
			}
			size += len(m.Value)
			for _, e := range m.Elements {
				size += len(e.Sub) + len(e.Value)
			}
		}
	}
}
