package partition

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command"
)

const testSender = 77

// ticket gives the commands of a lane the ticket that a follower of m would.
func (m *member) ticket(number uint64, commands ...string) *command.Ticket {
	p := m.replica.Progress()
	t := &command.Ticket{Sender: testSender, Number: number, Term: p.Term, History: p.History, After: p.Index}
	for _, line := range commands {
		req := request(strings.Split(line, " ")...)
		req.Ticket, t.Requests = t, append(t.Requests, req)
	}
	return t
}

// recall asks the leader for lanes of one term.
func (c *cluster) recall(lanes ...*command.Ticket) []command.Verdict {
	c.t.Helper()
	synctest.Wait() // or the recall may overtake the lanes
	q := &command.Recall{Sender: lanes[0].Sender, Term: lanes[0].Term, History: lanes[0].History}
	for _, l := range lanes {
		q.Lanes = append(q.Lanes, command.RecalledLane{Number: l.Number, After: l.After})
	}
	verdicts, err := c.leader().replica.Recall(c.t.Context(), q)
	must(c.t, err)
	return verdicts
}

func (c *cluster) wantRecalled(lane *command.Ticket, kind command.VerdictKind, replies ...string) {
	c.t.Helper()
	v := c.recall(lane)[0]
	if v.Kind != kind || !slices.EqualFunc(v.Replies, replies, func(a []byte, b string) bool { return string(a) == b }) {
		c.t.Errorf("lane %d: got kind %d with %.40q, want %d with %.40q", lane.Number, v.Kind, v.Replies, kind, replies)
	}
}

func wantOutcomes(t *testing.T, lane *command.Ticket, want ...command.Outcome) {
	t.Helper()
	for i, req := range lane.Requests {
		if req.Outcome != want[i] {
			t.Errorf("%.20q: got outcome %d with %.40q, want %d", req.Args, req.Outcome, req.Reply.Buf, want[i])
		}
	}
}

func (c *cluster) other(than *member) *member {
	return c.members[slices.IndexFunc(c.members, func(m *member) bool { return m != than })]
}

func TestReceiptsReachToTheLastChange(t *testing.T) {
	alsoWithMisses(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		old := c.leader()
		lane := old.ticket(1, "get n", "incr n", "setnx n 5", "lpop n", "incr n", "get n", "setnx n 6")
		script := old.ticket(2, "script load return(1)")
		idle := old.ticket(3, "del absent")
		foreign := old.ticket(3, "incr foreign")
		foreign.Sender++
		for _, l := range []*command.Ticket{lane, script, idle, foreign} {
			old.submit(l.Requests...)
		}
		c.transfer(c.other(old))
		wrongType := string(lane.Requests[3].Reply.Buf)
		c.wantRecalled(lane, command.Decided, "$-1\r\n", ":1\r\n", ":0\r\n", wrongType, ":2\r\n")
		c.wantRecalled(script, command.Decided, string(script.Requests[0].Reply.Buf))
		c.wantRecalled(idle, command.Decided)
		c.wantRecalled(foreign, command.Decided, ":1\r\n")
	})
}

func TestLaneRunsOnlyWhereARecallFindsIt(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		m := c.leader()
		late := m.ticket(1, "incr n")
		c.transfer(c.other(m))
		c.transfer(m)
		recalled, ahead, foreign := m.ticket(2, "incr n"), m.ticket(3, "incr n"), m.ticket(4, "incr n")
		ahead.After += 100
		foreign.History++
		c.wantRecalled(recalled, command.Decided)
		c.wantRecalled(foreign, command.LogTooShort)
		foreign.Number++
		m.replica.DiskHangs(true) // ends the tenure, but not the term
		pause(10)
		m.replica.DiskWorks()
		ahead.Number += 10
		for _, lane := range []*command.Ticket{late, recalled, ahead, foreign} {
			m.submit(lane.Requests...)
			wantOutcomes(t, lane, command.Elsewhere)
		}
		m.submit(m.ticket(20, "incr n").Requests...)
		if got := c.do("get", "n"); got != "$1\r\n1\r\n" {
			t.Errorf("got %q, want 1", got)
		}
	})
}

func TestRecallInTheSameTermWaitsForTheLog(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		m := c.leader()
		waiter, flying := m.ticket(1, "blpop jobs 0"), m.ticket(2, "incr n")
		waited, behind := m.pending(waiter.Requests...), request("blpop", "jobs", "0")
		served := m.pending(behind)
		pause(5)
		m.pending(flying.Requests...)
		c.wantRecalled(flying, command.Decided, ":1\r\n")
		c.wantRecalled(waiter, command.Decided)
		c.do("rpush", "jobs", "first")
		answered(t, "the recalled wait", waited)
		answered(t, "the wait behind it", served)
		if got := string(behind.Reply.Buf); !strings.Contains(got, "first") {
			t.Errorf("the wait behind the recalled one got %q", got)
		}
		popper := m.ticket(3, "blpop jobs 0")
		m.pending(popper.Requests...)
		pause(5)
		c.do("rpush", "jobs", "second")
		c.wantRecalled(popper, command.Decided, "*2\r\n$4\r\njobs\r\n$6\r\nsecond\r\n")
	})
}

// A read behind a write in doubt must not be answered: the write may yet take effect before it.
func TestLaneEndsAtAWriteInDoubt(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3, func(o *Options) { o.ProposalTimeout = 1 })
		m := c.leader()
		pause(int(untilTick(0, m.replica.opts.Clock()).Milliseconds()) + 450) // 50 ms before the housekeeping
		c.isolate(m, true)
		lane := m.ticket(1, "set a x", "dbsize")
		done := m.pending(lane.Requests...)
		pause(51)
		must(t, m.replica.do(t.Context(), func() { m.replica.lead.retry = true })) // while the lease still holds
		answered(t, "the lane", done)
		wantOutcomes(t, lane, command.Unknown, command.Elsewhere)
	})
}

// The first page of a trim is committed. Neither the command nor the read before it may run again.
//
//zankv:test system
func TestReceiptsComeWithTheFirstPage(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		c.do("eval", "for i = 1, 12000 do redis.call('XADD', KEYS[1], '*', 'f', 'v') end", "1", "s")
		m := c.leader()
		lane := m.ticket(1, "xlen s", "xtrim s maxlen 0")
		m.pending(lane.Requests...)
		must(t, m.replica.WaitApplied(t.Context(), lane.After))
		c.isolate(m, true)
		testkit.Eventually(t, "another leads", func() bool { return c.serving() != nil && c.serving() != m })
		c.wantRecalled(lane, command.Decided, ":12000\r\n", command.Interrupted)
		if got := c.do("xlen", "s"); got != ":2000\r\n" {
			t.Errorf("got %q entries, want those of the second page", got)
		}
	})
}

// A group of more pending entries than an event has room for is removed in pages.
func TestLastPageReplacesTheReceipt(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		limits := command.Limits{Event: 20_000}
		limits.SetDefaults()
		fence := &fakeFence{}
		c := newCluster(t, 3, func(o *Options) { o.Limits, o.MaxEventBytes, o.Fence = &limits, limits.Event, fence })
		m := c.leader()
		m.submit(streamRequest("xgroup create s g 0 mkstream"))
		for i := range 200 {
			m.submit(streamRequest("xadd s * f v"), streamRequest(fmt.Sprint("xreadgroup group g c", i%2, " streams s >")))
		}
		lane := m.ticket(1, "incr n", "xgroup delconsumer s g c0", "incr n")
		m.submit(lane.Requests...)
		c.wantRecalled(lane, command.Decided, ":1\r\n", ":100\r\n", ":2\r\n")

		// A refusal between two pages must not say that nothing was changed.
		removal := streamRequest("xgroup delconsumer s g c1")
		done := m.pending(removal)
		synctest.Wait()
		fence.state.Store(uint32(FenceRefuses))
		answered(t, "the removal", done)
		if got := string(removal.Reply.Buf); !strings.HasPrefix(got, "-UNKNOWN") || !strings.Contains(got, "syncer") {
			t.Errorf("got %q, want UNKNOWN with the reason", got)
		}
	})
}

func TestLongReplies(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		const largest = 2 << 20
		c := newCluster(t, 1, func(o *Options) { o.MaxEventBytes = largest })
		m := c.leader()
		c.do("set", "long", strings.Repeat("x", freeReply+largeReplies))
		split := m.ticket(1, "incr n", "get long", "incr n")
		m.submit(split.Requests...)
		wantOutcomes(t, split, command.Answered, command.Answered, command.Elsewhere)
		c.wantRecalled(split, command.Decided, ":1\r\n")

		// An event that just fits still does so with its receipt.
		script := "eval redis.call('SET',KEYS[1],string.rep('v',ARGV[1]));return(string.rep('r',ARGV[2])) 1 k %d %d"
		full := m.ticket(2, fmt.Sprintf(script, largest-1000, receiptReply-100))
		lost := m.ticket(3, fmt.Sprintf(script, 1, receiptReply))
		m.submit(full.Requests...)
		m.submit(lost.Requests...)
		long := strings.Repeat("r", receiptReply-100)
		c.wantRecalled(full, command.Decided, fmt.Sprintf("$%d\r\n%s\r\n", len(long), long))
		c.wantRecalled(lost, command.Decided, "")

		var lanes []*command.Ticket
		for i := range uint64(20) {
			lanes = append(lanes, m.ticket(10+i, fmt.Sprintf(script, 1, receiptReply-100)))
			m.pending(lanes[i].Requests...)
		}
		const fit = recallBytes / receiptReply
		unanswered := func(v command.Verdict) bool { return len(v.Replies) == 0 }
		if all := c.recall(lanes...); slices.IndexFunc(all, unanswered) != fit || all[fit].Kind != command.AskAgain {
			t.Errorf("the first answer has the replies of %d lanes, want %d", slices.IndexFunc(all, unanswered), fit)
		}
		if slices.ContainsFunc(c.recall(lanes[fit:]...), unanswered) {
			t.Error("the second answer lacks replies")
		}
		entries, err := m.replica.log.Entries(lost.After+1, m.replica.Applied()+1, 1<<40)
		must(t, err)
		for _, e := range entries {
			if len(e.Data) > largest+batchReceipts+receiptReply {
				t.Errorf("entry %d has %d bytes", e.Index, len(e.Data))
			}
		}
	})
}

func TestTruncatedLogDecidesNothing(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 1, func(o *Options) { o.Retention = Retention{Age: 1, Bytes: 1} })
		m := c.leader()
		lane := m.ticket(1, "incr n")
		m.submit(lane.Requests...)
		testkit.Eventually(t, "the log is truncated", func() bool {
			c.do("incr", "other")
			must(t, m.replica.Flush())
			return m.replica.FirstIndex() > lane.After+1
		})
		c.wantRecalled(lane, command.LogTooShort)
		c.wantRecalled(m.ticket(2, "incr n"), command.Decided)
	})
}

func TestRecallObeysTheFence(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		fence := &fakeFence{}
		c := newCluster(t, 1, func(o *Options) { o.Fence = fence })
		m := c.leader()
		ran, unrun := m.ticket(1, "setnx lock mine"), m.ticket(2, "incr n")
		m.submit(ran.Requests...)
		fence.hold()
		if v, err := m.replica.Recall(t.Context(), &command.Recall{Term: ran.Term}); err == nil {
			t.Errorf("while the fence holds: got %v", v)
		}
		fence.state.Store(uint32(FenceRefuses))
		c.wantRecalled(ran, command.Superseded)
		c.wantRecalled(unrun, command.Decided)
	})
}

func FuzzReceipts(f *testing.F) {
	var r receipts
	for number := range uint64(3) {
		published := slices.Repeat([]command.Publication{{Channel: []byte("c"), Message: []byte("m")}}, int(number))
		r.add(&command.Ticket{Sender: number / 2, Number: 1 + number<<20}, 0, []byte(":1\r\n"), published)
		f.Add(event.AppendReceipts(event.Append(nil, &event.Event{Term: 1}), r.data))
	}
	f.Fuzz(func(t *testing.T, entry []byte) {
		logged, data := event.CutReceipts(entry)
		size := len(logged)
		readReceipts(data, func(r *receipt) bool {
			published, ok := decodeMessages(r.messages)
			for _, p := range published {
				size += len(p.Channel) + len(p.Message)
			}
			size += len(r.reply)
			return ok
		})
		if size > len(entry) {
			t.Errorf("found %d bytes in %d", size, len(entry))
		}
	})
}
