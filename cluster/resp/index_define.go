package resp

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/store/index"
)

// Each partition has its own copy of a definition, with a version. The first partition decides on a
// client's change and gives it its version, and then the others get it. If that is interrupted, whoever
// finds the partitions uneven completes it: the latest version wins.

// Errors about definitions have the texts of Redis errors. Redis's libraries compare the first two.
//
//lint:file-ignore ST1005 the texts are part of the protocol
var (
	ErrIndexExists   = errors.New("Index already exists")
	ErrIndexDatabase = errors.New("Cannot create index on db != 0")
	ErrIndexFormat   = errors.New(command.ErrIndexFormat)
	ErrIndexOptions  = errors.New(command.ErrIndexOptionsFormat)
)

// countedRows bounds the keys, and the entries, that all partitions together count for a description.
const countedRows = 250_000

func (ns *Namespace) mayHaveIndexes() bool { return ns.Indexes && ns.Database == 0 }

// CreateIndex defines a secondary index in all partitions of a namespace. They build it afterwards.
func (s *Server) CreateIndex(ns *Namespace, d *index.Definition) error {
	switch {
	case ns.Database != 0:
		return ErrIndexDatabase
	case !ns.Indexes:
		return ErrIndexFormat
	case !ns.IndexOptions && d.Format() == event.IndexOptionsFormat:
		// The partitions check too. But after ErrIndexExists, a client may drop an index that it can't replace.
		return ErrIndexOptions
	}
	return s.changeIndex(ns, index.Change{Name: d.Name, Code: d.Code()}, ErrIndexExists)
}

// DropIndex removes a secondary index from all partitions of a namespace. The keys stay. It returns
// index.ErrUnknown if there is none.
func (s *Server) DropIndex(ns *Namespace, name string) error {
	return s.changeIndex(ns, index.Change{Name: name}, index.ErrUnknown)
}

// changeIndex carries out a client's change. unchanged is the error if there is nothing to do.
func (s *Server) changeIndex(ns *Namespace, c index.Change, unchanged error) error {
	all, err := s.indexStatus(ns, c.Name, index.StateOnly)
	if err != nil {
		return err
	}
	latest, even := index.Latest(all)
	if !even {
		if err := s.spreadIndex(ns, latest); err != nil {
			return err
		}
	}
	if (len(latest.Code) > 0) == (len(c.Code) > 0) {
		return unchanged
	}
	c.Time, c.Decides = latest.Time, true
	decided, err := askJSON[int64](s, ns, 1, command.DefineStep(c))
	switch {
	case err != nil:
		return err
	case decided[0] == 0:
		return unchanged
	}
	c.Time, c.Decides = decided[0], false
	if err := s.spreadIndex(ns, c); err != nil {
		return fmt.Errorf("%w (some partitions have the change, and the others will get it)", err)
	}
	return nil
}

func (s *Server) spreadIndex(ns *Namespace, c index.Change) error {
	_, err := askJSON[int64](s, ns, ns.Partitions, command.DefineStep(c))
	return err
}

func (s *Server) indexStatus(ns *Namespace, name string, rows int64) ([]index.Status, error) {
	if !ns.mayHaveIndexes() || !index.ValidName(name) {
		return nil, index.ErrUnknown
	}
	return askJSON[index.Status](s, ns, ns.Partitions, command.StatusStep(name, rows))
}

// DescribeIndex describes a secondary index in all partitions of a namespace. It returns index.ErrUnknown
// if there is none. It completes a change that was interrupted, if the cluster takes writes.
func (s *Server) DescribeIndex(ns *Namespace, name string) (index.Summary, error) {
	return s.settleIndex(ns, name, max(countedRows/int64(ns.Partitions), 1))
}

// settleIndex is DescribeIndex with the number of rows that each partition counts.
func (s *Server) settleIndex(ns *Namespace, name string, rows int64) (index.Summary, error) {
	all, err := s.indexStatus(ns, name, rows)
	if err != nil {
		return index.Summary{}, err
	}
	// If this fails, the state says that the partitions are uneven.
	if latest, even := index.Latest(all); !even && s.spreadIndex(ns, latest) == nil {
		if all, err = s.indexStatus(ns, name, rows); err != nil {
			return index.Summary{}, err
		}
	}
	return index.Summarize(all)
}

// IndexNames returns the sorted names of a namespace's secondary indexes. It completes a change that has
// left some partitions without an index, if the cluster takes writes.
func (s *Server) IndexNames(ns *Namespace) ([]string, error) {
	if !ns.mayHaveIndexes() {
		return nil, nil
	}
	lists, err := askJSON[[]string](s, ns, ns.Partitions, command.ListStep())
	if err != nil {
		return nil, err
	}
	holders := map[string]int{}
	for _, name := range slices.Concat(lists...) {
		holders[name]++
	}
	for name, n := range holders {
		if n == ns.Partitions {
			continue
		}
		if _, err := s.settleIndex(ns, name, index.StateOnly); errors.Is(err, index.ErrUnknown) {
			delete(holders, name)
		} else if err != nil {
			return nil, err
		}
	}
	return slices.Sorted(maps.Keys(holders)), nil
}

func (s *Server) dropUnlessOfTable(ns *Namespace, name string) error {
	x, err := s.settleIndex(ns, name, index.StateOnly)
	if err == nil {
		if _, _, ofTable := x.Table(); !ofTable {
			err = s.DropIndex(ns, name)
		}
	}
	if errors.Is(err, index.ErrUnknown) {
		return nil
	}
	return err
}

// askLeaders runs a command at the leaders of the partitions from first up to end, and returns their
// replies. If one is an error, it returns that.
// like is an empty reply with the protocol and the account for them.
func (s *Server) askLeaders(ns *Namespace, first, end int, q command.Queued, like command.Reply) ([][]byte, error) {
	var ls lanes
	ls.init(s, false, nil)
	calls := make([]call, end-first)
	for i := range calls {
		k := &calls[i]
		k.ns, k.partition, k.inspected = ns, first+i, true
		k.Spec, k.Args, k.Reply = q.Spec, q.Args, like
		ls.add(k)
	}
	ls.relay, ls.patient = true, true
	ls.run()
	replies := make([][]byte, len(calls))
	for i := range calls {
		if replies[i] = calls[i].Reply.Buf; replies[i][0] == '-' {
			text := string(bytes.TrimSpace(replies[i][1:]))
			// The client hasn't sent this command, so its name would only confuse.
			return nil, errors.New(strings.TrimSuffix(text, withCommandAndKey("", q.Args[0], firstKey(&calls[i]))))
		}
	}
	return replies, nil
}

// askJSON runs a step in so many of the first partitions, and decodes their replies.
func askJSON[T any](s *Server, ns *Namespace, partitions int, step command.Queued) ([]T, error) {
	replies, err := s.askLeaders(ns, 0, partitions, step, command.Reply{})
	all := make([]T, len(replies))
	for i, reply := range replies {
		if json.Unmarshal(bulkOf(reply), &all[i]) != nil {
			return nil, index.ErrGarbled
		}
	}
	return all, err
}
