package main

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/urfave/cli/v2"
	"go.etcd.io/etcd/raft/v3/raftpb"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/repair/offline"
	"github.com/zankv/zankv/cli/internal/term"
)

// storeSummary describes a partition's state, with everything that the log has.
type storeSummary struct {
	Partition string         `json:"partition"`
	Flushed   event.Position `json:"flushed"` // what is in the store's files
	Applied   event.Position `json:"applied"`
	LastEvent event.Position `json:"last_event"`
	Time      time.Time      `json:"time"` // of the partition's clock
	History   event.History  `json:"history"`
	Keys      int64          `json:"keys"`
	Expiring  int64          `json:"expiring_keys"`
	Error     string         `json:"error,omitempty"` // why the state can't be read
}

// inspectStores shows the partitions' states, or one key.
func inspectStores(c *cli.Context, i *inspection) error {
	if c.IsSet("key") {
		if !i.one {
			return errors.New("--key needs --partition")
		}
		return i.printKey(c, []byte(c.String("key")))
	}
	_, lost, err := i.Log()
	if err != nil {
		lost = fmt.Errorf("writes since the last flush are missing in what follows: %w", err)
	}
	if err := warn(c, lost); err != nil {
		return err
	}
	all := []storeSummary{}
	for _, p := range i.partitions {
		one := storeSummary{Partition: p.String()}
		if s, err := i.OpenStore(p); err != nil {
			one.Error = err.Error()
			if err := warn(c, fmt.Errorf("%s: %w", p, err)); err != nil {
				return err
			}
		} else {
			st := s.State()
			one.Flushed, one.Applied, one.LastEvent, one.Time, one.History, one.Keys, one.Expiring = s.Flushed, st.Applied, st.LastEvent, time.Unix(0, st.Clock).UTC(), st.History, st.Keys, st.Expiring
			if err := s.Close(); err != nil {
				return err
			}
		}
		all = append(all, one)
	}
	return show(c, all, []string{"PARTITION", ">FLUSHED", ">APPLIED", ">LAST EVENT", "TIME", "HISTORY", ">KEYS", ">EXPIRING"}, func(s *storeSummary) []string {
		if s.Error != "" {
			return []string{s.Partition, term.None, term.None, term.None, "can't be read"}
		}
		return []string{s.Partition, s.Flushed.String(), s.Applied.String(), s.LastEvent.String(), s.Time.Format(time.RFC3339), s.History.String(), fmt.Sprint(s.Keys), fmt.Sprint(s.Expiring)}
	})
}

// printKey prints the mutations that recreate a key.
func (i *inspection) printKey(c *cli.Context, key []byte) (err error) {
	s, err := i.OpenStore(i.partitions[0])
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	snap := s.Snapshot()
	defer snap.Close()
	rows, err := snap.Rows(below(key))
	if err != nil {
		return err
	}
	defer rows.Close()
	rows.Until(append(slices.Clone(key), 0))
	state := s.State()
	st := event.Stamp{Cluster: i.Cluster, Namespace: i.partitions[0].Namespace, Partition: uint32(i.partitions[0].Number), History: state.History, Position: state.Applied, Prev: state.LastEvent, Chain: state.Chain}
	write, found := eventPrinter(c), false
	for {
		all, err := rows.Next()
		if err == io.EOF && !found {
			return fmt.Errorf("%s has no key %.80q", i.partitions[0], key)
		}
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
		all = slices.DeleteFunc(all, func(m event.Mutation) bool { return string(m.Key) != string(key) })
		found = found || len(all) > 0
		if err := write(&st, &event.Event{Time: state.Clock, Mutations: all}, state.Clusters); err != nil {
			return err
		}
	}
}

// below returns a key that is less than key, with hardly any other key between them.
func below(key []byte) []byte {
	if len(key) == 0 {
		return nil
	}
	last := key[len(key)-1]
	near := slices.Clone(key[:len(key)-1])
	if last == 0 {
		return near
	}
	return append(append(near, last-1), 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff)
}

// partitionSummary has the state of one replica in a stopped node's folder, and its needs.
type partitionSummary struct {
	Partition string         `json:"partition"`
	Replica   uint64         `json:"raft_replica_id"`
	Voters    []uint64       `json:"voters"`
	Applied   event.Position `json:"applied"`
	Last      event.Position `json:"last_position"`
	Needs     string         `json:"needs"`
}

// inspectPartitions sums up the partitions.
func inspectPartitions(c *cli.Context, i *inspection) error {
	log, lost, err := i.Log()
	if err != nil {
		lost = fmt.Errorf("the log can't be read: %w", err)
	}
	if err := warn(c, lost); err != nil {
		return err
	}
	all := []partitionSummary{}
	for _, p := range i.partitions {
		one := partitionSummary{Partition: p.String(), Replica: p.Replica, Voters: []uint64{}}
		if log != nil {
			g := log.Group(p.Group)
			one.Last.Index = g.LastIndex()
			one.Last.Term, _ = g.Term(one.Last.Index) // 0 in an empty log
		}
		if one.Needs, err = i.examine(p, &one); err != nil {
			one.Needs = "another replica: its state can't be read"
			if err := warn(c, fmt.Errorf("%s: %w", p, err)); err != nil {
				return err
			}
		}
		all = append(all, one)
	}
	return show(c, all, []string{"PARTITION", ">REPLICA", ">APPLIED", ">LAST ENTRY", "NEEDS"}, func(p *partitionSummary) []string {
		return []string{p.Partition, fmt.Sprint(p.Replica), p.Applied.String(), p.Last.String(), term.Plain(p.Needs)}
	})
}

// examine reads a partition's state. It returns what the partition needs to serve.
func (i *inspection) examine(p offline.Partition, one *partitionSummary) (string, error) {
	s, err := i.OpenStore(p)
	if err != nil {
		return "", err
	}
	state := s.State()
	if err := s.Close(); err != nil {
		return "", err
	}
	var conf raftpb.ConfState
	if err := conf.Unmarshal(state.ConfState); err != nil {
		return "", fmt.Errorf("configuration in the store: %w", err)
	}
	one.Applied, one.Voters = state.Applied, conf.Voters
	slices.Sort(one.Voters)
	switch n := len(conf.Voters); {
	case one.Last.Term == 0:
		return "the log, or the file rejoin and other replicas: see the manual on disks", nil
	case n == 1:
		return "nothing else", nil
	case n == 2:
		return "the other replica, or recovery with this one alone", nil
	default:
		return fmt.Sprintf("%d of its %d replicas, or recovery with one alone", n/2+1, n), nil
	}
}
