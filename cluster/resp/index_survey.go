package resp

import (
	"errors"
	"slices"

	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/store/index"
)

// SurveyIndexes describes the secondary indexes that any partition of a namespace has, sorted by name.
// It counts no rows and changes nothing.
func (s *Server) SurveyIndexes(ns *Namespace) (all []index.Summary, err error) {
	err = s.eachIndex(ns, index.SizesOnly, func(partitions []index.Status) error {
		x, err := index.Summarize(partitions)
		if errors.Is(err, index.ErrUnknown) { // dropped meanwhile
			return nil
		}
		all = append(all, x)
		return err
	})
	return all, err
}

// CompleteIndexes completes each creation and deletion that has reached only some partitions of a
// namespace. It returns the names of those indexes.
func (s *Server) CompleteIndexes(ns *Namespace) (completed []string, err error) {
	err = s.eachIndex(ns, index.StateOnly, func(partitions []index.Status) error {
		latest, even := index.Latest(partitions)
		if even {
			return nil
		}
		completed = append(completed, latest.Name)
		return s.spreadIndex(ns, latest)
	})
	return completed, err
}

// eachIndex visits the indexes that any partition has, with their status in all partitions.
func (s *Server) eachIndex(ns *Namespace, rows int64, visit func([]index.Status) error) error {
	if !ns.mayHaveIndexes() {
		return nil
	}
	lists, err := askJSON[[]string](s, ns, ns.Partitions, command.ListStep())
	if err != nil {
		return err
	}
	names := slices.Concat(lists...)
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		partitions, err := s.indexStatus(ns, name, rows)
		if err == nil {
			err = visit(partitions)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
