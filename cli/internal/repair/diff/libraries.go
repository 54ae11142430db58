package diff

import (
	"context"
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/event/library"
	"github.com/zankv/zankv/cli/internal/repair/contents"
)

// Library is a library of functions, or the definition of an index, that differs.
type Library struct {
	Name string
	A, B LibraryState
}

// LibraryState is what one side has of a library.
type LibraryState struct {
	// Version is the latest in any partition. Lacking are the partitions that have another code.
	Version library.Version
	Lacking []int
	// Undated and Unknown are those of contents.Libraries.
	Undated bool
	Unknown string
}

const (
	// LibraryPatience is how long a syncer may take to carry a library's change.
	LibraryPatience = 3 * time.Second
	libraryPoll     = 200 * time.Millisecond
)

// Libraries returns the libraries whose code differs between two sides or between the partitions of
// one, in the order of their names. If a side doesn't know its libraries, all count as different. A nil
// side has none. A library is read again until its change is as old as patience.
func Libraries(ctx context.Context, a, b contents.Side, patience time.Duration) ([]Library, error) {
	for began := time.Now(); ; {
		var sides [2]contents.Libraries
		for i, s := range []contents.Side{a, b} {
			var err error
			if s == nil {
				sides[i].Partitions = []library.Set{{}}
			} else if sides[i], err = contents.LibrariesOf(ctx, s); err != nil {
				return nil, err
			}
		}
		found := differingLibraries(&sides[0], &sides[1])
		recent := func(l Library) bool {
			return !l.A.Undated && !l.B.Undated && time.Since(time.Unix(0, l.Time())) < patience
		}
		if !slices.ContainsFunc(found, recent) || time.Since(began) >= patience {
			return found, nil
		}
		if err := wait.For(ctx, libraryPoll); err != nil {
			return nil, err
		}
	}
}

func differingLibraries(a, b *contents.Libraries) (found []Library) {
	sets := slices.Concat(a.Partitions, b.Partitions)
	if a.Unknown != "" || b.Unknown != "" {
		sets = append(sets, library.Set{})
	}
	for _, name := range library.Differing(sets...) {
		found = append(found, Library{name, stateOf(a, name), stateOf(b, name)})
	}
	return found
}

func stateOf(side *contents.Libraries, name string) LibraryState {
	s := LibraryState{Undated: side.Undated, Unknown: side.Unknown}
	for _, p := range side.Partitions {
		if p[name].Later(s.Version) {
			s.Version = p[name]
		}
	}
	for number, p := range side.Partitions {
		if p[name].Digest != s.Version.Digest {
			s.Lacking = append(s.Lacking, number)
		}
	}
	return s
}

// Time returns when the library was last changed on either side (ns), or 0 if that isn't known.
func (l *Library) Time() (latest int64) {
	for _, v := range []library.Version{l.A.Version, l.B.Version} {
		if v.Dated() {
			latest = max(latest, v.Time)
		}
	}
	return latest
}

// Unreplicated reports whether B may lack A's last change of the library. Without times, any difference
// may be such a change.
func (l *Library) Unreplicated() bool {
	covered := l.B.Version.Dated() && l.B.Version.Later(l.A.Version) && len(l.B.Lacking) == 0
	return !covered || l.A.Undated
}

// Contents describes what two sides, a and b, have of the library, in one line.
func (l *Library) Contents(a, b string) string {
	return fmt.Sprintf("%s: %s  %s: %s", a, l.A.describe(), b, l.B.describe())
}

func (s *LibraryState) describe() string {
	text := "absent"
	switch {
	case s.Unknown != "":
		return "not compared, because " + s.Unknown
	case s.Version.Exists():
		text = fmt.Sprintf("code %x", s.Version.Digest[:6])
	case s.Version.Dated():
		text = "deleted"
	}
	if s.Version.Dated() {
		text += ", written " + time.Unix(0, s.Version.Time).UTC().Format("2006-01-02T15:04:05.000Z07:00")
	}
	if len(s.Lacking) > 0 {
		text += fmt.Sprintf(", but not in the partitions %v", s.Lacking)
	}
	return text
}

// JSON returns the difference for --json.
func (l *Library) JSON() map[string]any {
	word, name := library.Kind(l.Name)
	return map[string]any{word: name, "a": l.A.json(), "b": l.B.json()}
}

func (s *LibraryState) json() map[string]any {
	if s.Unknown != "" {
		return map[string]any{"unknown": s.Unknown}
	}
	out := map[string]any{"exists": s.Version.Exists()}
	if s.Version.Exists() {
		out["sha256"] = hex.EncodeToString(s.Version.Digest[:])
	}
	if s.Version.Dated() {
		out["time"] = strconv.FormatInt(s.Version.Time, 10)
	}
	if len(s.Lacking) > 0 {
		out["other_partitions"] = s.Lacking
	}
	return out
}

// LibraryCommands names the commands with which an operator writes some libraries and indexes again.
func LibraryCommands(names []string) string {
	const functions, indexes = "FUNCTION LOAD REPLACE or FUNCTION DELETE", "FT.DROPINDEX and FT.CREATE"
	switch {
	case !slices.ContainsFunc(names, library.IsIndex):
		return functions
	case slices.ContainsFunc(names, func(name string) bool { return !library.IsIndex(name) }):
		return functions + ", and " + indexes + ","
	}
	return indexes
}
