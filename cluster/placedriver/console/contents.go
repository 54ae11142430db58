package console

import (
	"cmp"
	"fmt"
	"strconv"
	"time"

	"github.com/zankv/zankv/cdc/base/bytesize"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/peer/compare/comparepb"
	"github.com/zankv/zankv/conflict"
)

// shownParts bounds the elements of a side.
const shownParts = 10

// causes says in plain words why a key has diverged.
var causes = map[conflict.Reason]string{
	conflict.NotPrev: "Both clusters changed this key before either had the other's change, " +
		"and such changes can't be merged.",
	conflict.TypesClash: "The clusters gave this key different types.",
	conflict.TooOld:     "A write arrived so late that this cluster can't tell whether it had deleted the key since.",
	conflict.OnlyHere:   "A full sync found content here that the other cluster neither has nor deleted.",
	conflict.NoRule:     "The other cluster made a change that this release can't apply.",
}

// explain says what has happened in a dispute. self is this cluster's id.
func explain(d *dispute, self string) string {
	head := d.head()
	cause := cmp.Or(causes[head.Reason], "Both clusters wrote this before either had the other's write.")
	switch {
	case d.diverged != nil:
		return fmt.Sprintf("%s The writes of %s to it are held back (%d so far) until you choose a side.",
			cause, head.Source, head.Count)
	case d.whole():
		return cause
	case d.last().Action == conflict.Overwrite:
		return fmt.Sprintf("%s The write of %s was the later one, and won.", cause, head.Source)
	}
	return fmt.Sprintf("%s The content in %s stayed.", cause, self)
}

// keyContent describes a key as a cluster has it, in lines. s is nil if it couldn't be read.
func keyContent(s *comparepb.State) (lines []string) {
	kind := event.Type(s.GetType())
	switch {
	case s == nil:
		return []string{"(the key can't be read at the moment)"}
	case kind == event.TypeNone:
		return []string{"(absent)"}
	case kind.OneValue() && len(s.Preview) == 1:
		if lines = []string{valueText(s.Preview[0])}; s.Count > uint64(len(s.Preview[0])) {
			lines = append(lines, "("+bytesize.Text(float64(s.Count))+" in all)")
		}
		return lines
	case kind == event.TypeBitmap:
		return []string{"(a bitmap of " + bytesize.Text(float64(s.Count)) + ")"}
	}
	for rest := s.Preview; len(rest) > 0 && len(lines) < shownParts; rest = rest[1:] {
		line := valueText(rest[0])
		if (kind == event.TypeHash || kind == event.TypeZSet) && len(rest) > 1 {
			line, rest = line+"  "+valueText(rest[1]), rest[1:]
		}
		lines = append(lines, line)
	}
	if kind == event.TypeStream || s.Count > uint64(len(lines)) {
		lines = append(lines, fmt.Sprintf("(the start of a %s of %d)", kind, s.Count))
	}
	return lines
}

// heldBack describes the writes of the other cluster that some records have kept.
func heldBack(records []*conflict.Record) (lines []string) {
	for _, r := range records[:min(len(records), shownParts)] {
		head := cmp.Or(r.Command, r.Op.String())
		if r.Register == conflict.RegisterElement {
			head += " " + text(string(r.Sub))
		}
		written := r.There
		written.Count = 0 // that of the whole key there, at that time
		for _, line := range content(&written, r) {
			lines = append(lines, head+"  "+line)
		}
	}
	return lines
}

func versionOf(s *conflict.Side) string {
	if s.Version == (conflict.Version{}) {
		return ""
	}
	return time.Unix(0, s.Version.Time).UTC().Format("written 2006-01-02 15:04:05.000")
}

// content describes one side of a conflict, in lines.
func content(s *conflict.Side, record *conflict.Record) (lines []string) {
	switch {
	case record.Register == conflict.RegisterExpiry && s.ExpireAt == 0:
		return []string{"(no expiry)"}
	case record.Register == conflict.RegisterExpiry:
		return []string{"(expires " + time.UnixMilli(s.ExpireAt).UTC().Format(time.RFC3339) + ")"}
	case !s.Exists:
		return []string{"(absent)"}
	case len(s.Digest) > 0:
		return []string{fmt.Sprintf("(%s, more than the conflict log keeps)", bytesize.Text(float64(s.Size)))}
	case s.Count == 0 && len(s.Parts) == 0:
		return []string{value(s.Type, s.Value, s.Score)}
	}
	for _, p := range s.Parts[:min(len(s.Parts), shownParts)] {
		if s.Type == event.TypeList {
			lines = append(lines, valueText(p.Value))
		} else {
			lines = append(lines, text(string(p.Sub))+"  "+value(s.Type, p.Value, p.Score))
		}
	}
	if all := max(s.Count, uint64(len(s.Parts))); all > uint64(len(lines)) {
		lines = append(lines, fmt.Sprintf("(a %s of %d)", s.Type, all))
	}
	return lines
}

func value(t event.Type, bytes []byte, score float64) string {
	switch t {
	case event.TypeZSet:
		return "(score " + strconv.FormatFloat(score, 'g', -1, 64) + ")"
	case event.TypeSet:
		return "(member)"
	}
	return valueText(bytes)
}
