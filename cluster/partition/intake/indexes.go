package intake

import (
	"fmt"

	"github.com/zankv/zankv/cdc/event/library"
	"github.com/zankv/zankv/cluster/store/index"
)

// DefineIndex adds a change of a definition to a batch, which must be a barrier without mutations. The
// results are those of command.IndexDefiner.
func (r Hooks) DefineIndex(b *Batch, c index.Change) (time int64, problem string, err error) {
	l := library.Library{Name: library.ForIndex(c.Name), Time: c.Time, Code: c.Code}
	if err := checkDefinition(c.Name, c.Code); err != nil {
		return 0, err.Error(), nil
	}
	// A partition that has yet to discard an index must not complete it in this one.
	if mark, err := r.Restored().read(); err != nil || mark == markDiscarded && !c.Decides {
		return 0, "", err
	}
	versions, err := r.core.Store().LibraryVersions()
	if err != nil {
		return 0, "", err
	}
	switch stored, creates := versions[l.Name], len(c.Code) > 0; {
	case !c.Decides && !l.Version().Later(stored), c.Decides && stored.Exists() == creates:
		return 0, "", nil
	case c.Decides && creates && len(r.core.Store().Indexes()) >= index.MaxIndexes:
		return 0, index.ErrTooMany.Error(), nil
	case c.Decides:
		l.Time = max(b.Event.Time, stored.Time+1, c.Time+1)
	}
	return l.Time, "", r.putLibraries(b, []library.Library{l}, true)
}

// IndexFormat returns the event format up to which MergeLibraries accepts definitions of indexes.
func (r *Receiver) IndexFormat() byte { return r.opts.IndexFormat() }

// admitDefinition returns an error unless the partition can store another cluster's definition.
func (r *Receiver) admitDefinition(name string, code []byte) error {
	if err := checkDefinition(name, code); err != nil {
		return fmt.Errorf("%w: %w", ErrMalformed, err)
	}
	if needed := index.FormatOf(code); r.IndexFormat() < needed {
		return refusal(RefusedState, nil, "index %.64q needs database 0 and event format %d", name, needed)
	}
	return nil
}

// checkDefinition returns an error unless code is empty, or defines the index with a name. A replica
// stops at an entry with any other code.
func checkDefinition(name string, code []byte) error {
	if len(code) > 0 {
		d, err := index.Decode(code)
		if err != nil {
			return err
		}
		if d.Name != name {
			return fmt.Errorf("ERR index %.64q has the definition of %.64q", name, d.Name)
		}
	}
	if !index.ValidName(name) {
		return fmt.Errorf("ERR %.64q can't be the name of an index", name)
	}
	return nil
}
