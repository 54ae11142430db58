package conflicts

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/zankv/zankv/cdc/base/bytesize"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/term"
	"github.com/zankv/zankv/conflict"
)

// JSON writes a row as one line: kind, namespace and partition, then the fields of the record's own
// JSON form.
func JSON(w io.Writer, r *client.Row) error {
	kind, v := "conflict", any(r.Record)
	if r.Diverged != nil {
		kind, v = "diverged", r.Diverged
	}
	b, err := json.Marshal(v)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(w, "{\"kind\":%q,\"namespace\":%q,\"partition\":%d,%s\n", kind, r.Namespace, r.Partition, b[1:])
	return err
}

// Table writes a table of rows of one kind. If there are several logs, its last column is the database.
func (l Logs) Table(w io.Writer, rows []*client.Row, diverged bool) error {
	head := []string{"ID", "KEY", "REGISTER", "DECIDED", "ACTION", "REASON", "HERE", "THERE", "SOURCE"}
	if diverged {
		head = []string{"ID", "KEY", "TYPE", "REASON", ">EVENTS", "FIRST", "LAST", "SOURCE"}
	}
	if len(l) > 1 {
		head = append(head, "DB")
	}
	t := term.NewTable(head...)
	for _, r := range rows {
		cells := []string{r.ID().String()[:shortID], short(r.Key())}
		if d := r.Diverged; d != nil {
			cells = append(cells, d.Type.String(), d.Reason.String(), strconv.FormatUint(d.Count, 10),
				term.Time(d.FirstAt), term.Time(d.LastAt), place(&d.Last))
		} else if rec := r.Record; rec != nil {
			cells = append(cells, register(rec, short), term.Time(rec.DecidedAt), rec.Action.String(),
				rec.Reason.String(), brief(&rec.Here, rec), brief(&rec.There, rec), place(&rec.Source))
		}
		if len(l) > 1 {
			cells = append(cells, strconv.Itoa(l.Of(r).Database))
		}
		t.Row(cells...)
	}
	_, err := t.WriteTo(w)
	return err
}

const (
	// shortID is the number of digits of an id in a table.
	shortID = 12
	// mostBytes is the number of characters of a key or value in a table.
	mostBytes = 32
)

// Text returns a key as in tables.
func Text(key []byte) string { return short(key) }

func short(b []byte) string {
	s := text(b)
	if utf8.RuneCountInString(s) > mostBytes {
		return string([]rune(s)[:mostBytes]) + "…"
	}
	return s
}

// text returns b for people: unchanged if it is one plain line, quoted if it is other text, else in
// base64.
func text(b []byte) string {
	switch {
	case !utf8.Valid(b):
		return "base64:" + base64.StdEncoding.EncodeToString(b)
	case strconv.Quote(string(b)) != `"`+string(b)+`"` || len(b) == 0:
		return strconv.Quote(string(b))
	}
	return string(b)
}

func register(rec *conflict.Record, show func([]byte) string) string {
	if rec.Register == conflict.RegisterElement {
		return element(rec.There.Type) + " " + show(rec.Sub)
	}
	return rec.Register.String()
}

func element(t event.Type) string {
	switch t {
	case event.TypeHash:
		return "field"
	case event.TypeBitmap:
		return "segment"
	}
	return "member"
}

func brief(s *conflict.Side, rec *conflict.Record) string {
	if rec.Register != conflict.RegisterExpiry && s.Exists && len(s.Digest) == 0 && s.Count == 0 && s.Type != event.TypeZSet && s.Type != event.TypeSet {
		return short(s.Value) + until(s.Type, s.Score)
	}
	return summary(s, rec)
}

// summary describes the content of a side in a few words.
func summary(s *conflict.Side, rec *conflict.Record) string {
	switch {
	case rec.Register == conflict.RegisterExpiry && s.ExpireAt == 0:
		return "no expiry"
	case rec.Register == conflict.RegisterExpiry:
		return moment(s.ExpireAt)
	case !s.Exists:
		return "absent"
	case s.Type == event.TypeStream: // a record counts its rows, not its entries
		return "stream"
	case s.Count > 0:
		return fmt.Sprintf("%s of %d", s.Type, s.Count)
	case len(s.Digest) > 0:
		return bytesize.Text(s.Size)
	case s.Type == event.TypeZSet:
		return "score " + strconv.FormatFloat(s.Score, 'g', -1, 64)
	case s.Type == event.TypeSet:
		return "present"
	}
	return text(s.Value) + until(s.Type, s.Score)
}

// until tells when a field of a hash expires, if it does.
func until(t event.Type, score float64) string {
	if t != event.TypeHash || score == 0 {
		return ""
	}
	return " until " + moment(int64(score))
}

func moment(ms int64) string { return time.UnixMilli(ms).UTC().Format("2006-01-02T15:04:05.000Z07:00") }

func place(p *conflict.Place) string {
	return fmt.Sprintf("%s/%d %s", p.Cluster, p.Partition, p.Position)
}

// Show writes all fields of a row. cluster is the cluster whose log has the row.
func Show(w io.Writer, r *client.Row, cluster string) error {
	var b strings.Builder
	line := func(name, format string, args ...any) {
		fmt.Fprintf(&b, "%-11s %s\n", name, term.Plain(fmt.Sprintf(format, args...)))
	}
	if d := r.Diverged; d != nil {
		line("diverged", "%s", d.ID)
		line("key", "%s", text(d.Key))
		line("partition", "%s-%d of %s", r.Namespace, r.Partition, cluster)
		line("type", "%s", d.Type)
		line("source", "%s", d.Source)
		line("reason", "%s", d.Reason)
		line("first", "%s, at %s", term.Time(d.FirstAt), place(&d.First))
		line("last", "%s, at %s", term.Time(d.LastAt), place(&d.Last))
		line("count", "%s was held back", term.Count(d.Count, "event"))
		line("latest", "%s (%s)", d.Latest, term.Time(d.Latest.Time))
	} else {
		showRecord(&b, line, r, cluster)
	}
	_, err := io.WriteString(w, b.String())
	return err
}

func showRecord(b *strings.Builder, line func(name, format string, args ...any), r *client.Row, cluster string) {
	rec := r.Record
	line("conflict", "%s", rec.ID)
	line("key", "%s", text(rec.Key))
	line("register", "%s", register(rec, text))
	line("partition", "%s-%d of %s", r.Namespace, r.Partition, cluster)
	line("decided", "%s, by the %s rule: %s (%s)", term.Time(rec.DecidedAt), rec.Rule, rec.Action, rec.Reason)
	command := ""
	if rec.Command != "" {
		command = " by " + rec.Command
	}
	line("came", "as %s%s, from %s, group %d", rec.Op, command, place(&rec.Source), rec.Group)
	if rec.Removed > 0 {
		line("removed", "%s went with it", term.Count(rec.Removed, "older element"))
	}
	fmt.Fprintf(b, "here, stored in %s\n", term.Plain(cluster))
	showSide(line, &rec.Here, rec)
	fmt.Fprintf(b, "there, made in %s\n", term.Plain(rec.There.Place.Cluster))
	showSide(line, &rec.There, rec)
}

func showSide(line func(name, format string, args ...any), s *conflict.Side, rec *conflict.Record) {
	if s.Version == (conflict.Version{}) {
		line("  version", "none: the key was never written, or its tombstone is gone")
	} else {
		line("  version", "%s (%s)", s.Version, term.Time(s.Version.Time))
	}
	if s.Place != (conflict.Place{}) {
		line("  position", "%s", place(&s.Place))
	} else {
		line("  position", "not recorded; zankv-cdc history shows it while the log has it")
	}
	line("  has", "%s", summary(s, rec))
	if len(s.Digest) > 0 {
		line("  content", "%d bytes, more than is kept; SHA-256 %x", s.Size, s.Digest)
	}
	for i := range s.Parts {
		p := &s.Parts[i]
		line("  element", "%s", part(p, s.Type))
	}
	if s.Count > 0 && len(s.Parts) == 0 && len(s.Digest) == 0 {
		line("  elements", "weren't read")
	}
	if rec.Register == conflict.RegisterKey && s.ExpireAt != 0 {
		line("  expires", "%s", moment(s.ExpireAt))
	}
}

func part(p *conflict.Part, t event.Type) string {
	s := text(p.Sub)
	switch t {
	case event.TypeHash:
		s += " = " + text(p.Value) + until(t, p.Score)
	case event.TypeZSet:
		s += " score " + strconv.FormatFloat(p.Score, 'g', -1, 64)
	case event.TypeList:
		s = text(p.Value)
	case event.TypeStream:
		name, texts := event.StreamRow(p.Sub, p.Value)
		s = text(name) + " = " + text(bytes.Join(texts, []byte{' '}))
	case event.TypeBitmap:
		s += " = " + base64.StdEncoding.EncodeToString(p.Value)
	}
	if p.Version != (conflict.Version{}) {
		s += "  (" + p.Version.String() + ")"
	}
	return s
}
