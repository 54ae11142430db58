package viakafka

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cdc/client/libraries"
	"github.com/zankv/zankv/cdc/event/library"
)

const (
	// listEvery is how often an unchanged directory is written. So it outlasts the log's records if
	// the source dies.
	listEvery = 10 * time.Minute
	// libraryRound is how often the libraries of all partitions are read while those of the first
	// one don't change.
	libraryRound = 10 * time.Second
)

// describe returns the entries of namespaces.
func (p *Producer) describe(ctx context.Context, names []string) ([]Entry, error) {
	all, err := p.source.Recent(ctx, "")
	if err != nil {
		return nil, sourceDown(err, "the source doesn't name its namespaces")
	}
	entries := make([]Entry, len(names))
	for i, name := range names {
		top, err := p.source.Recent(ctx, name)
		if err != nil || len(top.Partitions) == 0 {
			return nil, sourceDown(err, "the source doesn't name the partitions of %s", name)
		}
		db := client.DatabaseOf(all, name)
		entries[i] = Entry{Name: name, Home: db.Home, Number: db.Number, Hash: top.Hash,
			Partitions: uint32(len(top.Partitions)), Growths: top.Growths}
	}
	return entries, nil
}

// publishDirectory writes the list of namespaces if the catalog lacks it.
func (p *Producer) publishDirectory(ctx context.Context, _ func()) error {
	top, err := p.source.Recent(ctx, "")
	if err != nil {
		return sourceDown(err, "the source doesn't name its namespaces")
	}
	names := slices.DeleteFunc(slices.Sorted(slices.Values(top.Namespaces)), func(n string) bool {
		return !p.o.Carried(n)
	})
	entries, err := p.describe(ctx, names)
	if err != nil || len(names) == 0 {
		return err
	}
	var listed []Entry
	if err := p.publish(ctx, func(c *catalog) []byte { listed = c.directory; return nil }); err != nil {
		return err
	}
	for _, old := range listed {
		if entries, err = p.keepWhileLogged(ctx, entries, old); err != nil {
			return err
		}
	}
	return p.publish(ctx, func(c *catalog) []byte {
		if slices.EqualFunc(entries, c.directory, Entry.equal) && time.Since(time.Unix(0, c.listed)) < listEvery {
			return nil
		}
		return appendJSON(nil, tagDirectory, entries)
	})
}

// keepWhileLogged keeps an earlier entry in a directory while its log's topic has records that it
// describes. A rebuilt source may lack the namespace, or have other partitions, but targets can
// still apply those records.
func (p *Producer) keepWhileLogged(ctx context.Context, entries []Entry, old Entry) ([]Entry, error) {
	i, found := slices.BinarySearchFunc(entries, old.Name, func(e Entry, name string) int {
		return cmp.Compare(e.Name, name)
	})
	if found && entries[i].equal(old) {
		return entries, nil
	}
	tail, err := p.logTail(ctx, old.Name)
	switch {
	case tail == nil && err == nil && found:
		p.widen(ctx, entries[i]) // a consumer refuses topics with fewer partitions than the catalog lists
		return entries, nil
	case tail == nil || tail.partitions != old.Partitions || tail.hash != old.Hash:
		return entries, err
	case !found:
		return slices.Insert(entries, i, old), nil
	case entries[i].descendsFrom(tail):
		if _, err := p.existing.get(ctx, address{kindLog, old.Name}, entries[i].Partitions, nil); err == nil {
			return entries, nil // a consumer finds the former partitions through the growths
		}
	}
	entries[i].Partitions, entries[i].Hash, entries[i].Growths = old.Partitions, old.Hash, old.Growths
	return entries, nil
}

// publish brings the catalog up to date, and writes the items that lacking returns for it.
func (p *Producer) publish(ctx context.Context, lacking func(*catalog) []byte) error {
	if err := p.publishing.Acquire(ctx, 1); err != nil {
		return err
	}
	defer p.publishing.Release(1)
	s, err := p.topics.shelf(ctx, address{kind: kindCatalog}, 0, 1)
	if err == nil {
		err = p.catalog.read(ctx, s)
	}
	if err != nil {
		return err
	}
	if body := lacking(&p.catalog); body != nil {
		return p.poster.post(ctx, s, p.o.Cluster, body)
	}
	return nil
}

// watchLibraries writes a namespace's libraries to the catalog until ctx ends. It makes the
// changefeed warn while that or a loop of Run fails, and until the state topic has been opened.
func (p *Producer) watchLibraries(ctx context.Context, t *changefeed.Target) {
	defer t.Meter.Doubt.Store(nil)
	source := libraries.Through(p.source, t.Spec.Namespace, t.Partitions, callWithin)
	var own troubles
	var group sync.WaitGroup
	defer group.Wait()
	group.Go(func() {
		// The log needs no state topic, so only a target's full sync would miss it.
		state := address{kindState, source.Name}
		own.repeat(ctx, p.log, "opening "+p.topics.name(state), func(ctx context.Context, _ func()) error {
			_, err := p.topics.get(ctx, state, t.Partitions, nil)
			return err
		})
	})
	group.Go(func() { watchRoom(ctx, p, t) })
	var seen library.Set
	var done time.Time
	own.repeat(ctx, p.log, "writing the libraries of "+source.Name, func(ctx context.Context, _ func()) error {
		t.Meter.Doubt.Store(cmp.Or(p.troubles.any(), own.any()))
		first, err := source.Read(ctx, 0)
		if err == nil { // a restore may begin while the writer is open
			if err := p.refuseRestored(ctx, source.Name, 0); err != nil {
				return err
			}
		}
		// The partition's stream reports the source's trouble.
		if err != nil || len(first.Versions) == 0 || maps.Equal(first.Versions, seen) &&
			time.Since(done) < libraryRound {
			return nil
		}
		if err := p.publishLibraries(ctx, source); err != nil {
			return err
		}
		seen, done = first.Versions, time.Now()
		return nil
	})
}

func (p *Producer) publishLibraries(ctx context.Context, source *libraries.Namespace) error {
	state, err := source.ReadAll(ctx)
	if err == nil && state.Older {
		err = libraries.ErrOlder
	}
	if err != nil {
		return sourceDown(err, "the function libraries in %s can't be read", source.Name)
	}
	if err := p.refuseRestored(ctx, source.Name, 0); err != nil {
		return err
	}
	var have library.Set
	if err := p.publish(ctx, func(c *catalog) []byte { have = c.versions(source.Name); return nil }); err != nil {
		return err
	}
	for _, name := range state.Latest.Names() {
		if !state.Latest[name].Later(have[name]) {
			continue
		}
		l, ok, err := state.Library(ctx, name)
		if err != nil || !ok {
			return sourceDown(err, "%s of %s can't be read, or has just changed",
				libraries.Named([]string{name}), source.Name)
		}
		version := published{Namespace: source.Name, Name: name, Time: l.Time, Code: l.Code}
		if library.IsIndex(name) {
			version.Namespace, version.IndexOf = "", source.Name
		}
		item := appendJSON(nil, tagLibrary, version)
		if err := p.publish(ctx, func(*catalog) []byte { return item }); err != nil {
			return err
		}
	}
	return nil
}
