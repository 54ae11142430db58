package restore

import (
	"fmt"
	"slices"

	"github.com/zankv/zankv/cdc/event/library"
	"github.com/zankv/zankv/cluster/store/index"
)

// whole reports whether all of a backup with a manifest is restored, with the keys' own names.
func (o *Options) whole() bool {
	m := o.Backup.Manifest
	return m != nil && len(o.Backup.Files) == len(m.Files) && o.Table == ""
}

// Indexes returns the definitions that a run creates, in a new slice. A part of a backup has none.
func (o *Options) Indexes() [][]byte {
	if !o.whole() {
		return nil
	}
	refused := func(code []byte) bool { return o.RefusedIndexes[library.NameOf(code)].Exists() }
	return slices.DeleteFunc(slices.Clone(o.Backup.Manifest.Indexes), refused)
}

// indexes creates the secondary indexes. The target builds them afterwards.
func (r *run) indexes() error {
	for _, code := range r.Indexes() {
		d, err := index.Decode(code)
		if err == nil {
			err = r.createIndex(d)
		}
		if err != nil {
			name, _ := library.IndexOf(library.NameOf(code))
			return fmt.Errorf("the keys are restored, but not the index %s: %w", name, err)
		}
	}
	return nil
}

// createIndex replaces another index of the same name, unless IfAbsent is set. An equal one stays, and so
// answers queries all the time.
func (r *run) createIndex(d *index.Definition) error {
	if err := r.connect(); err != nil {
		return err
	}
	var args [][]byte
	for _, word := range d.Command()[1:] {
		args = append(args, []byte(word))
	}
	c := r.conns[0]
	var created string
	create := c.command("FT.CREATE", nil, args...)
	create.unless, create.answer = true, &created
	equal := r.Defined[library.ForIndex(d.Name)].Digest == library.DigestOf(d.Code())
	if err := c.wait(); err != nil || created != "" || equal || r.IfAbsent {
		return err
	}
	c.command("FT.DROPINDEX", nil, []byte(d.Name))
	c.command("FT.CREATE", nil, args...)
	return c.wait()
}
