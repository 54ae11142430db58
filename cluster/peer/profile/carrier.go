package profile

import (
	"context"
	"crypto/sha1"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
)

// Source is a cluster's namespace, or its copy in a topic.
type Source interface {
	// Profile returns the profile without secrets. It may lack the groups.
	Profile(ctx context.Context) (*Profile, error)
	// Export returns the profile with the hashes of passwords.
	Export(ctx context.Context) (*Profile, error)
	ScriptSource
}

// ScriptSource has the scripts that EVALSHA can name.
type ScriptSource interface {
	// Scripts returns their names, in order.
	Scripts(ctx context.Context) ([]string, error)
	// Codes returns the codes of some of the named scripts, and none only if none exists.
	Codes(ctx context.Context, names []string) ([][]byte, error)
}

// ScriptName returns the name by which EVALSHA knows a script.
func ScriptName(code []byte) string { return fmt.Sprintf("%x", sha1.Sum(code)) }

// Scripts is a ScriptSource in memory. It has the codes by name.
type Scripts map[string][]byte

// ScriptsOf returns the source of some codes.
func ScriptsOf(codes [][]byte) Scripts {
	all := Scripts{}
	for _, code := range codes {
		all[ScriptName(code)] = code
	}
	return all
}

// Scripts implements ScriptSource.
func (s Scripts) Scripts(context.Context) ([]string, error) { return slices.Sorted(maps.Keys(s)), nil }

// Codes implements ScriptSource.
func (s Scripts) Codes(_ context.Context, names []string) (codes [][]byte, err error) {
	size := 0
	for _, name := range names {
		if code, ok := s[name]; ok && size < CodesBytes {
			codes, size = append(codes, code), size+len(code)
		}
	}
	return codes, nil
}

// CodesBytes is the size from which an answer of Codes takes no further code.
const CodesBytes = 1 << 20

// CopyScripts calls add with the codes of the scripts that aren't in have, which is in order.
func CopyScripts(ctx context.Context, from ScriptSource, have []string,
	add func(context.Context, [][]byte) error) error {
	names, err := from.Scripts(ctx)
	if err != nil {
		return err
	}
	names = slices.DeleteFunc(names, func(name string) bool {
		_, found := slices.BinarySearch(have, name)
		return found
	})
	for some := range slices.Chunk(names, scriptsAtOnce) {
		for len(some) > 0 {
			codes, err := from.Codes(ctx, some)
			if err == nil && len(codes) > 0 {
				err = add(ctx, codes)
			}
			if err != nil {
				return err
			}
			before := len(some)
			for _, code := range codes {
				name := ScriptName(code)
				some = slices.DeleteFunc(some, func(wanted string) bool { return wanted == name })
			}
			if len(some) == before { // they were flushed meanwhile
				break
			}
		}
	}
	return nil
}

// scriptsAtOnce bounds the names in one request for codes.
const scriptsAtOnce = 256

// groupsEvery is how often a GroupWatch asks all partitions for their groups.
const groupsEvery = time.Minute

// GroupWatch is a Source whose profiles have groups that are up to a minute old. It asks for them beside the
// caller's rounds, so that a partition without a leader delays no revocation.
type GroupWatch struct {
	Namespace
	groups atomic.Pointer[[]string]
}

// Run asks for the groups until ctx ends. After a failure the last ones stay.
func (w *GroupWatch) Run(ctx context.Context) {
	for {
		if groups, err := w.Groups(ctx); err == nil {
			w.groups.Store(&groups)
		}
		if wait.For(ctx, groupsEvery) != nil {
			return
		}
	}
}

// Profile implements Source.
func (w *GroupWatch) Profile(ctx context.Context) (*Profile, error) {
	p, err := w.Namespace.Profile(ctx)
	if groups := w.groups.Load(); err == nil && groups != nil {
		p.Groups = *groups
	}
	return p, err
}

// Carrier carries a profile to another cluster.
type Carrier struct {
	From Source
	To   Namespace
	// Settings also merges users and settings, and copies scripts. Otherwise the profile is only noted.
	Settings bool
}

// Round brings the target up to date. It may be repeated, interrupted, and run by several processes at once.
func (c *Carrier) Round(ctx context.Context) error {
	theirs, err := c.From.Profile(ctx)
	if err != nil {
		return err
	}
	own, noted, err := c.To.Read(ctx)
	if err != nil {
		return err
	}
	theirs.Carried = c.Settings
	var errs []error
	if was := noted[theirs.Cluster]; !theirs.Same(was) && (was != nil || !theirs.Plain() || c.Settings) ||
		own.Open && theirs.Replaces(own) {
		errs = append(errs, c.To.Note(ctx, theirs))
	}
	if c.Settings {
		errs = append(errs, Carry(ctx, c.From, c.To, theirs, own))
	}
	return errors.Join(errs...)
}

// Carry merges the users and settings of a source into a namespace, and copies its scripts. theirs and own are
// their profiles.
func Carry(ctx context.Context, from Source, to Namespace, theirs, own *Profile) error {
	if len(Due(own, theirs)) > 0 {
		exported, err := from.Export(ctx)
		if err == nil {
			err = to.Merge(ctx, exported, false)
		}
		if err != nil {
			return fmt.Errorf("users and settings: %w", err)
		}
	}
	if own.Open && !theirs.Open {
		return nil
	}
	have, err := to.Scripts(ctx)
	if err == nil {
		err = CopyScripts(ctx, from, have, to.AddScripts)
	}
	if err != nil {
		return fmt.Errorf("scripts: %w", err)
	}
	return nil
}
