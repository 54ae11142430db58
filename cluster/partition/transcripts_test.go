package partition

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/partition/intake"
	"github.com/zankv/zankv/conflict"
)

// TestTranscripts runs the stories in testdata. Two clusters, dc-a and dc-b, send each other their
// changes. Their clocks begin at noon, and each written command takes a second. Commands:
//
//	policy element       the conflict policy of both clusters, if it isn't the default
//	oneway               at first only dc-a sends its changes
//	clock dc-a ahead=30s sets a cluster's clock wrong
//	write dc-a           runs Redis commands on a cluster; MULTI; … EXEC takes one line
//	read                 runs them on both clusters
//	conflicts dc-b       lists the conflict log of a cluster
//	advance 10s          lets time pass
//	cut, heal            the link between the clusters breaks, and works again
//	stop dc-a            a cluster's changes don't flow any more
//	start dc-a           they flow, after a full sync if they never did or it is too long ago
//	rebuild dc-b         replaces a cluster by an empty one of the same name, and cuts the link
func TestTranscripts(t *testing.T) {
	t.Parallel()
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		inBubble(t, func(t *testing.T) {
			p := &pair{t: t, policy: conflict.PolicyDefault}
			p.now.Store(time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC).UnixNano())
			datadriven.RunTest(t, path, p.run)
		})
	})
}

// pair is the two clusters of a story.
type pair struct {
	t      *testing.T
	policy conflict.Policy
	now    atomic.Int64 // the right time, in ns
	ahead  [2]atomic.Int64
	sides  [2]*side
	links  [2]*stream // from each side to the other one
	cut    bool
	// stopped: the changes of a side don't flow.
	stopped [2]bool
}

func (p *pair) run(t *testing.T, d *datadriven.TestData) string {
	switch d.Cmd {
	case "policy":
		p.policy = conflict.PolicyElement
		return ""
	case "oneway":
		p.stopped[1] = true
		return ""
	}
	if p.sides[0] == nil {
		p.start()
	}
	var out strings.Builder
	switch d.Cmd {
	case "clock":
		var by string
		d.ScanArgs(t, "ahead", &by)
		p.ahead[p.named(d)].Store(int64(duration(t, by)))
		p.pass(0)
	case "advance":
		p.pass(duration(t, d.CmdArgs[0].Key))
		p.deliver(&out)
		for _, s := range p.sides {
			s.parts[0].leader().tickPeers()
		}
	case "write":
		p.write(&out, p.named(d), d.Input)
	case "read":
		p.read(&out, d.Input)
	case "conflicts":
		p.conflicts(&out, p.named(d))
	case "cut":
		p.cut = true
	case "heal":
		p.heal(&out)
	case "stop":
		p.stopped[p.named(d)] = true
	case "start":
		p.stopped[p.named(d)] = false
		p.heal(&out)
	case "rebuild":
		p.rebuild(p.named(d))
	default:
		d.Fatalf(t, "unknown command")
	}
	return out.String()
}

// pass lets time pass. A batch keeps the time at which it was opened, and later writes may join it.
// So pass returns when no batch of an earlier time is open.
func (p *pair) pass(by time.Duration) {
	p.now.Add(int64(by))
	for _, s := range p.sides {
		r := s.parts[0].leader().replica
		testkit.Eventually(p.t, "no batch is open", func() (none bool) {
			must(p.t, r.do(p.t.Context(), func() { none = r.proposer.open == nil }))
			return none
		})
	}
}

func duration(t *testing.T, s string) time.Duration {
	by, err := time.ParseDuration(s)
	must(t, err)
	return by
}

var pairNames = [2]string{"dc-a", "dc-b"}

// named returns the side that a command names.
func (p *pair) named(d *datadriven.TestData) int {
	i := -1
	if len(d.CmdArgs) > 0 {
		i = slices.Index(pairNames[:], d.CmdArgs[0].Key)
	}
	if i < 0 {
		d.Fatalf(p.t, "%s needs dc-a or dc-b", d.Cmd)
	}
	return i
}

func (p *pair) newSide(i int) *side {
	return newSide(p.t, pairNames[i], 1, 1, func(o *Options) {
		o.Replication.Policy, o.Replication.TombstoneTTL = p.policy, 10*24*time.Hour
		o.Clock = func() time.Time { return time.Unix(0, p.now.Load()+p.ahead[i].Load()) }
	})
}

func (p *pair) start() {
	p.sides = [2]*side{p.newSide(0), p.newSide(1)}
	for i := range p.links {
		if !p.stopped[i] {
			p.links[i] = p.sides[i].parts[0].flows(p.sides[1-i].parts[0])
		}
	}
}

func (p *pair) write(out *strings.Builder, i int, lines string) {
	for line := range strings.Lines(lines) {
		fmt.Fprintln(out, p.do(i, line))
		p.pass(time.Second)
	}
	p.deliver(out)
}

// read prints one answer if both clusters give the same.
func (p *pair) read(out *strings.Builder, lines string) {
	for line := range strings.Lines(lines) {
		a, b := p.do(0, line), p.do(1, line)
		if a == b {
			fmt.Fprintf(out, "both: %s\n", a)
		} else {
			fmt.Fprintf(out, "dc-a: %s\ndc-b: %s\n", a, b)
		}
	}
}

// do returns a command's reply on one line, in the form of redis-cli.
func (p *pair) do(i int, line string) string {
	var text string
	if transaction, ok := strings.CutPrefix(line, "MULTI; "); ok {
		queued, _, _ := strings.Cut(transaction, "; EXEC")
		text = p.sides[i].parts[0].leader().run(exec(strings.Split(queued, "; ")...))
	} else {
		text = p.sides[i].do(strings.Fields(line)...)
	}
	var items []string
	reply := strings.Split(strings.TrimSuffix(text, "\r\n"), "\r\n")
	for n := 0; n < len(reply); n++ {
		switch kind, rest := reply[n][0], reply[n][1:]; {
		case rest == "-1" && kind != ':':
			items = append(items, "(nil)")
		case kind == '$':
			n++
			items = append(items, strconv.Quote(reply[n]))
		case kind == '*' && rest == "0":
			items = append(items, "(empty)")
		case kind != '*':
			items = append(items, rest)
		}
	}
	return strings.Join(items, " ")
}

// deliver brings each cluster's changes to the other one.
func (p *pair) deliver(out *strings.Builder) {
	for from := range p.links {
		if !p.cut && !p.stopped[from] {
			p.deliverFrom(out, from)
		}
	}
}

func (p *pair) deliverFrom(out *strings.Builder, from int) {
	link := p.links[from]
	rng := link.cutToDecided(link.rangeFrom(link.place().Reached))
	_, err := link.to.leader().replica.Replay(p.t.Context(), rng)
	var why *intake.ReplayError
	if errors.As(err, &why) && why.Refusal == intake.RefusedClock {
		fmt.Fprintf(out, "%s refuses a change of %s that is %d s ahead\n", pairNames[1-from], pairNames[from], why.OffsetMS/1000)
		return
	}
	link.catchUp()
}

func (p *pair) heal(out *strings.Builder) {
	p.cut = false
	for i, link := range p.links {
		if !p.stopped[i] && (link == nil || link.needsSync()) {
			p.sides[i].replicates(pairNames[1-i])
			p.sides[i].fullSync(p.sides[1-i], rand.New(rand.NewPCG(1, 1)), 0)
			p.links[i] = p.sides[i].parts[0].follows(p.sides[1-i].parts[0])
		}
	}
	p.deliver(out)
}

// rebuild replaces a side by an empty one. Both directions lose their link, so heal begins with
// full syncs.
func (p *pair) rebuild(i int) {
	p.sides[i] = p.newSide(i)
	p.sides[i].replicates(pairNames[1-i])
	p.links, p.cut = [2]*stream{}, true
}

// conflicts prints the log in the order of keys. The log itself orders by time and id.
func (p *pair) conflicts(out *strings.Builder, i int) {
	records, diverged := p.sides[i].parts[0].leader().conflictRows()
	slices.SortStableFunc(records, func(a, b *conflict.Record) int {
		return cmp.Or(cmp.Compare(string(a.Key), string(b.Key)), cmp.Compare(string(a.Sub), string(b.Sub)), cmp.Compare(a.There.Version.Time, b.There.Version.Time))
	})
	for _, rec := range records {
		name := string(rec.Key)
		switch {
		case rec.Register != conflict.RegisterElement:
		case rec.There.Type == event.TypeBitmap:
			name += fmt.Sprintf(" segment %d", binary.BigEndian.Uint32(rec.Sub))
		default:
			name += " " + string(rec.Sub)
		}
		fmt.Fprintf(out, "%s: %s, %s\n", name, rec.Action, rec.Reason)
		fmt.Fprintf(out, "  here:  %s\n  there: %s\n", sideOf(rec, &rec.Here), sideOf(rec, &rec.There))
	}
	for _, d := range diverged {
		fmt.Fprintf(out, "%s has diverged: it lacks %d of %s's events\n", d.Key, d.Count, d.Source)
	}
	if len(records)+len(diverged) == 0 {
		fmt.Fprintln(out, "none")
	}
}

// sideOf describes one side of a conflict: the content, who wrote it, and when.
func sideOf(rec *conflict.Record, s *conflict.Side) string {
	content := contentOf(rec, s)
	if s.Version == (conflict.Version{}) {
		return content
	}
	return fmt.Sprintf("%s, by %s at %s", content, s.Version.Cluster, time.Unix(0, s.Version.Time).UTC().Format(time.TimeOnly))
}

func contentOf(rec *conflict.Record, s *conflict.Side) string {
	switch {
	case rec.Register == conflict.RegisterExpiry && s.ExpireAt == 0:
		return "no expiry"
	case rec.Register == conflict.RegisterExpiry:
		return "expires at " + time.UnixMilli(s.ExpireAt).UTC().Format(time.TimeOnly)
	case !s.Exists:
		return "nothing"
	case s.Count > 0:
		content := fmt.Sprintf("%s of %d", s.Type, s.Count)
		if len(s.Parts) > 0 {
			content += " with"
		}
		for _, part := range s.Parts {
			name := string(part.Sub) + "="
			switch s.Type {
			case event.TypeList:
				name = ""
			case event.TypeBitmap:
				name = fmt.Sprintf("segment %d=", binary.BigEndian.Uint32(part.Sub))
			}
			content += " " + name + strconv.Quote(string(part.Value))
		}
		return content
	case s.Type == event.TypeSet:
		return "present"
	case s.Type == event.TypeZSet:
		return fmt.Sprintf("score %g", s.Score)
	}
	return strconv.Quote(string(s.Value))
}
