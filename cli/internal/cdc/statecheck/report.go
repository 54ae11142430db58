package statecheck

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/verify"
)

// Finding is the result for one key. The names are in the JSON.
type Finding string

// The findings; meanings describes them.
const (
	absent      Finding = ""
	Equal       Finding = "equal"
	Missing     Finding = "missing"
	Stale       Finding = "stale"
	Leftover    Finding = "leftover"
	Scattered   Finding = "scattered"
	TooLarge    Finding = "too_large"
	Hashed      Finding = "hashed"
	Busy        Finding = "busy"
	Unconfirmed Finding = "unconfirmed"
)

var meanings = map[Finding]string{
	Equal:       "the last record has the key's content",
	Missing:     "the key has no record, or a tombstone",
	Stale:       "the last record has another content",
	Leftover:    "the topic has a value, but the key is gone or left out",
	Scattered:   "the key has records in two Kafka partitions",
	TooLarge:    "not compared, because the record says too_large",
	Hashed:      "the hashes of masks weren't compared",
	Busy:        "not compared, because the key and its record kept changing",
	Unconfirmed: "the key differed, and wasn't read again, because too many did",
}

func (f Finding) differs() bool { return f == Missing || f == Stale || f == Leftover || f == Scattered }

// mostExamples is the number of keys that a report names for each finding.
const mostExamples = 10

// Report is the result of a comparison.
type Report struct {
	Source     string            `json:"source"`
	Verdict    verify.Verdict    `json:"verdict"`
	Changefeed string            `json:"changefeed"`
	Namespace  string            `json:"namespace"`
	Records    int64             `json:"records"`
	Keys       map[Finding]int64 `json:"keys"`
	// Examples are quoted as in Go.
	Examples map[Finding][]string `json:"examples,omitempty"`
	Notes    []string             `json:"notes,omitempty"`
}

func newReport(source string, spec *changefeed.Spec) *Report {
	r := &Report{
		Source: changefeed.ShownURI(source), Verdict: verify.OK, Changefeed: spec.ID, Namespace: spec.Namespace,
		Keys: map[Finding]int64{Equal: 0}, Examples: map[Finding][]string{},
	}
	if spec.AllDatabases {
		r.Notes = append(r.Notes, "databases 1 to 15 have their own topics, which weren't compared")
	}
	if spec.Paused {
		r.Notes = append(r.Notes, "the changefeed is paused")
	}
	return r
}

func (r *Report) add(p *pair) {
	switch f := p.finding(); {
	case f.differs() && f != Scattered && p.written && p.followed:
		r.count(Busy, p.key)
	case f != absent:
		r.count(f, p.key)
	}
}

func (r *Report) count(f Finding, key []byte) {
	if r.Keys[f]++; f == Equal {
		return
	}
	if len(r.Examples[f]) < mostExamples {
		r.Examples[f] = append(r.Examples[f], fmt.Sprintf("%.200q", key))
	}
	if f.differs() {
		r.Verdict = verify.Violated
	} else if r.OK() {
		r.Verdict = verify.Incomplete
	}
}

// OK reports whether all keys were compared, and are equal.
func (r *Report) OK() bool { return r.Verdict == verify.OK }

// WriteText writes the report for people.
func (r *Report) WriteText(w io.Writer) error {
	var b strings.Builder
	for _, f := range slices.Sorted(maps.Keys(r.Keys)) {
		fmt.Fprintf(&b, "%d %s: %s\n", r.Keys[f], f, meanings[f])
		if f != Equal {
			fmt.Fprintf(&b, "    %s\n", strings.Join(r.Examples[f], " "))
		}
	}
	for _, note := range r.Notes {
		fmt.Fprintln(&b, "note:", note)
	}
	_, err := fmt.Fprintf(w, "%s%s: %d records of changefeed %s were compared with namespace %s\n", b.String(),
		strings.ToUpper(string(r.Verdict)), r.Records, r.Changefeed, r.Namespace)
	return err
}
