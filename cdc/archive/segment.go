package archive

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/event"
)

// key identifies a segment of a partition: the epoch of its owner, and its number within the epoch,
// from 1.
type key struct{ epoch, number uint64 }

func (k key) compare(o key) int {
	return cmp.Or(cmp.Compare(k.epoch, o.epoch), cmp.Compare(k.number, o.number))
}

// segment describes a file by its name.
type segment struct {
	key
	// after is the stream's position at the start of the segment: of an event, a heartbeat or a
	// snapshot.
	after event.Position
	// inSnapshot says that the segment begins within a snapshot.
	inSnapshot bool
	// rewound says that the start was set by hand. The content may repeat earlier events or leave
	// some out.
	rewound bool
	// prev is the segment that this one continues, and prevBytes is how many bytes of it belong to
	// the stream. prev is zero for the stream's first segment.
	prev      key
	prevBytes int64
	// In a bucket, a segment has the offset of its beginning in the stream instead of prevBytes.
	// Whatever segments are merged, the offset of the next one stays.
	inBucket bool
	offset   int64

	packed   bool  // with zstd
	size     int64 // of the file
	modified time.Time
}

const (
	plainSuffix  = ".jsonl"
	packedSuffix = ".jsonl.zst"
	// scrapSuffix marks files that aren't complete yet.
	scrapSuffix = ".tmp"
)

// name returns the file's name. The package comment describes its format.
func (s *segment) name() string {
	mark, suffix := "", plainSuffix
	switch {
	case s.inSnapshot:
		mark = "s"
	case s.rewound:
		mark = "r"
	}
	if s.packed {
		suffix = packedSuffix
	}
	bytes := strconv.FormatInt(s.prevBytes, 10)
	if s.inBucket {
		bytes = offsetMark + strconv.FormatInt(s.offset, 10)
	}
	return fmt.Sprintf("%020d-%d%s.%012d-%06d.%d-%d-%s%s", s.after.Index, s.after.Term, mark, s.epoch, s.number,
		s.prev.epoch, s.prev.number, bytes, suffix)
}

// offsetMark precedes an offset in a name.
const offsetMark = "at"

var namePattern = regexp.MustCompile(`^(\d{20})-(\d{1,20})([rs]?)\.(\d{12,20})-(\d{6,20})\.(\d{1,20})-(\d{1,20})-(at)?(\d{1,19})\.jsonl(\.zst)?$`)

// parseName accepts exactly the names that segment.name returns.
func parseName(name string) (segment, bool) {
	m := namePattern.FindStringSubmatch(name)
	if m == nil {
		return segment{}, false
	}
	var n [10]uint64
	for _, i := range []int{1, 2, 4, 5, 6, 7, 9} {
		var err error
		if n[i], err = strconv.ParseUint(m[i], 10, 64); err != nil {
			return segment{}, false
		}
	}
	s := segment{
		key: key{n[4], n[5]}, after: event.Position{Index: n[1], Term: n[2]}, inSnapshot: m[3] == "s", rewound: m[3] == "r", prev: key{n[6], n[7]},
		packed: m[10] != "", inBucket: m[8] != "",
	}
	if s.inBucket {
		s.offset = int64(n[9])
	} else {
		s.prevBytes = int64(n[9])
	}
	return s, s.prevBytes >= 0 && s.offset >= 0 && s.number > 0 && s.prev.compare(s.key) < 0 && s.name() == name
}

// part is the part of a segment that belongs to the stream.
type part struct {
	segment
	// bytes is the length of the part; -1 for the newest segment, whose end isn't known from a
	// name.
	bytes int64
}

// synced reports whether all of the part is certainly durable. In a bucket, a segment appears as a
// whole. In a folder, another one continues only what was synced.
func (p *part) synced() bool { return p.inBucket || p.bytes >= 0 }

// cutShort reports whether more was written than a content of this size. Empty segments of a bucket aren't packed.
func (p *part) cutShort(size int64) bool {
	return size < p.bytes || size == 0 && p.bytes < 0 && p.inBucket && p.packed
}

// replaces reports whether a segment counts instead of another one with the same key. If a segment
// exists in both forms, the packed one is complete, because it got its name only then. In a bucket,
// a merged segment replaces those that it was made of, and it begins where the first of them began.
func (s *segment) replaces(o *segment) bool {
	if s.inBucket && o.inBucket && s.offset != o.offset {
		return s.offset < o.offset
	}
	return !o.packed
}

// before returns how many bytes of the preceding segment belong to the stream.
func (s *segment) before(prev *segment) int64 {
	if s.inBucket {
		return s.offset - prev.offset
	}
	return s.prevBytes
}

// lineage finds the stream among the segments of a folder, and returns its parts from the oldest to
// the newest. The stream ends with the newest segment of the highest epoch, and each segment names
// its predecessor. The remaining segments come from owners that didn't know yet that they had been
// replaced, were merged, or are cut off by a missing segment.
func lineage(all []segment) (parts []part, rest []segment) {
	byKey := make(map[key]segment, len(all))
	var at key
	for _, s := range all {
		if have, ok := byKey[s.key]; !ok || s.replaces(&have) {
			byKey[s.key] = s
		}
		if s.compare(at) > 0 {
			at = s.key
		}
	}
	for {
		s, ok := byKey[at]
		if !ok {
			break
		}
		delete(byKey, at)
		bytes := int64(-1)
		if n := len(parts); n > 0 {
			bytes = parts[n-1].before(&s)
		}
		parts = append(parts, part{s, bytes})
		at = s.prev
	}
	slices.Reverse(parts)
	return parts, slices.SortedFunc(maps.Values(byKey), func(a, b segment) int { return a.compare(b.key) })
}

// segmentsOf returns the segments among the files of a folder.
func segmentsOf(entries []entry) []segment {
	var all []segment
	for _, e := range entries {
		if s, ok := parseName(e.name); ok {
			s.size, s.modified = e.size, e.modified
			all = append(all, s)
		}
	}
	return all
}

// folderOf returns the name of a partition's folder.
func folderOf(namespace string, partition uint32) string {
	return namespace + "-" + strconv.FormatUint(uint64(partition), 10)
}

// Partition names a partition that has a folder in an archive.
type Partition struct {
	Namespace string
	Number    uint32
}

// parseFolder accepts exactly the names that folderOf returns.
func parseFolder(name string) (Partition, bool) {
	i := strings.LastIndexByte(name, '-')
	if i <= 0 {
		return Partition{}, false
	}
	n, err := strconv.ParseUint(name[i+1:], 10, 32)
	p := Partition{Namespace: name[:i], Number: uint32(n)}
	return p, err == nil && folderOf(p.Namespace, p.Number) == name
}
