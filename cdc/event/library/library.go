// Package library orders the versions of a library of functions, so that all partitions of all
// clusters agree on one.
//
// A library is one register, and its latest write wins. A deletion is a version without code. The
// definition of a secondary index is such a register too, with a name that ForIndex makes.
// replay/DESIGN.md explains how versions travel.
package library

import (
	"bytes"
	"crypto/sha256"
	"maps"
	"slices"
)

// Digest is the SHA-256 of a library's code. The zero Digest stands for no code.
type Digest [sha256.Size]byte

// DigestOf returns the digest of a code.
func DigestOf(code []byte) Digest {
	if len(code) == 0 {
		return Digest{}
	}
	return sha256.Sum256(code)
}

// Version is one write of a library. The zero Version means that nothing is known of the library.
type Version struct {
	// Time is the hybrid clock of the partition in which a client made the write, ns since 1970.
	Time   int64
	Digest Digest
}

// Times of libraries that an earlier release stored without a version. Where two such libraries
// differ, the one that applications use must win. That is the one in the cluster that is open to them.
const (
	UndatedClosed = 0
	UndatedOpen   = 1
)

// Exists reports whether the version has code.
func (v Version) Exists() bool { return v.Digest != Digest{} }

// Dated reports whether Time tells when the version was written.
func (v Version) Dated() bool { return v.Time > 1e9 }

// Later reports whether v wins over w: by time, then by digest.
func (v Version) Later(w Version) bool {
	return v.Time > w.Time || v.Time == w.Time && bytes.Compare(v.Digest[:], w.Digest[:]) > 0
}

// Library is a version with its content.
type Library struct {
	Name string
	Time int64
	Code []byte // empty for a deletion
}

// Version returns the library's version.
func (l *Library) Version() Version { return Version{l.Time, DigestOf(l.Code)} }

// Change is an entry of the list of recent changes that a namespace's first partition keeps. Its
// Time is when that partition evaluated it, wherever it was first made.
type Change struct {
	Library
	// After is the index of the last entry before the change in the partition's log.
	After uint64
}

// Set holds versions by the libraries' names.
type Set map[string]Version

// Join returns the latest version of each library.
func Join(sets ...Set) Set {
	all := Set{}
	for _, s := range sets {
		for name, v := range s {
			if v.Later(all[name]) {
				all[name] = v
			}
		}
	}
	return all
}

// Names returns the names in order.
func (s Set) Names() []string { return slices.Sorted(maps.Keys(s)) }

// Sum returns a digest of all codes. Times and deletions don't count.
func (s Set) Sum() (sum Digest) {
	h := sha256.New()
	for _, name := range s.Names() {
		if v := s[name]; v.Exists() {
			h.Write(v.Digest[:]) // the code has the name
		}
	}
	h.Sum(sum[:0])
	return sum
}

// Differing returns the names, in order, whose code isn't the same in all sets.
func Differing(sets ...Set) []string {
	all := Join(sets...)
	return slices.DeleteFunc(all.Names(), func(name string) bool {
		return !slices.ContainsFunc(sets, func(s Set) bool { return s[name].Digest != all[name].Digest })
	})
}
