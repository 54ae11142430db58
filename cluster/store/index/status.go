package index

import (
	"bytes"
	"slices"

	"github.com/zankv/zankv/cdc/event/library"
)

// Status describes an index in one replica.
type Status struct {
	Name string `json:"name"`
	// Time and Code are the version of the definition (see package library). Both are empty if the
	// partition has never had the index. After a deletion only Code is.
	Time int64  `json:"time,omitempty"`
	Code []byte `json:"code,omitempty"`
	// Built says that the replica has entries for all keys. Progress is an estimate from 0 to 1.
	Built    bool    `json:"built,omitempty"`
	Progress float64 `json:"progress,omitempty"`
	Figures
}

// Whoever asks for a Status says how many rows may be counted. These numbers ask for less.
const (
	// SizesOnly asks for Bytes and Progress. They cost a walk over the rows in memtables.
	SizesOnly = 0
	// StateOnly asks for no figure. Progress is 0 until the index is built.
	StateOnly = -1
)

// Figures are the sizes of an index.
type Figures struct {
	Bytes int64 `json:"bytes"`
	// Keys counts the keys that the index covers. Invalid counts the values that don't fit their
	// field's type, and Entries all others.
	Keys    int64 `json:"keys"`
	Entries int64 `json:"entries"`
	Invalid int64 `json:"invalid"`
	// Estimated says that there was too much to count.
	Estimated bool `json:"estimated,omitempty"`
}

// Add adds the figures of another partition.
func (f *Figures) Add(g Figures) {
	f.Bytes, f.Keys, f.Entries, f.Invalid = f.Bytes+g.Bytes, f.Keys+g.Keys, f.Entries+g.Entries, f.Invalid+g.Invalid
	f.Estimated = f.Estimated || g.Estimated
}

// State is the state of an index, with the numbers of the original ZanKV.
type State int

// The states. They follow from the partitions' Status, and aren't stored.
const (
	Init      State = 0 // some partitions lack the definition
	Building  State = 1
	BuildDone State = 2 // one replica has built the index, and other partitions haven't
	Ready     State = 3 // all partitions answer
	Deleted   State = 4 // some partitions still have the definition
)

func (s State) String() string {
	return [...]string{"Init", "Building", "BuildDone", "Ready", "Deleted"}[s]
}

// Change asks a partition to store a version of a definition.
type Change struct {
	Name string `json:"name"`
	Time int64  `json:"time"`
	// Code is empty for a deletion.
	Code []byte `json:"code,omitempty"`
	// Decides says that the change is a client's, and that this partition is the first to get it. It is
	// refused if the index exists already, or doesn't for a deletion. Its version gets a time above Time.
	// Any other change is stored if its version is later than the partition's.
	Decides bool `json:"decides,omitempty"`
}

// Summary describes an index in all partitions of a namespace.
type Summary struct {
	*Definition
	State State
	// Built counts the partitions whose leaders answer queries. Progress is an estimate from 0 to 1.
	Built    int
	Progress float64
	Figures
}

// Latest returns the latest version of a definition in any partition. even says that all have its code.
func Latest(partitions []Status) (latest Change, even bool) {
	var version library.Version
	for i := range partitions {
		st := &partitions[i]
		if v := st.Version(); i == 0 || v.Later(version) {
			latest, version = Change{Name: st.Name, Time: st.Time, Code: st.Code}, v
		}
	}
	return latest, !slices.ContainsFunc(partitions, func(st Status) bool { return !bytes.Equal(st.Code, latest.Code) })
}

// Version returns the version of the definition.
func (st *Status) Version() library.Version {
	return library.Version{Time: st.Time, Digest: library.DigestOf(st.Code)}
}

// Summarize adds up the status of an index in the leaders of all partitions. It returns ErrUnknown if none
// has the index.
func Summarize(partitions []Status) (s Summary, err error) {
	latest, even := Latest(partitions)
	code := latest.Code
	if len(code) == 0 {
		i := slices.IndexFunc(partitions, func(st Status) bool { return len(st.Code) > 0 })
		if i < 0 {
			return s, ErrUnknown
		}
		code = partitions[i].Code
	}
	for i := range partitions {
		if st := &partitions[i]; bytes.Equal(st.Code, code) {
			s.Add(st.Figures)
			if s.Progress += st.Progress; st.Built {
				s.Built++
			}
		}
	}
	s.Progress /= float64(len(partitions))
	switch {
	case len(latest.Code) == 0:
		s.State = Deleted
	case !even:
		s.State = Init
	case s.Built < len(partitions):
		s.State = Building
	default:
		s.State = Ready
	}
	s.Definition, err = Decode(code)
	return s, err
}
