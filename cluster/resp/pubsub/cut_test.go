package pubsub

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/testkit/memnet"
	"github.com/zankv/zankv/cluster/resp/pubsub/pubsubpb"
)

// learnsWithin is the time from a cut until a subscriber learns of a loss, as the manual has it.
const learnsWithin = 35 * time.Second

// lost is what a listener notes for Message.Lost.
const lost = "lost"

// listener is a subscriber that hears nothing after a loss, like a client that is disconnected.
type listener struct {
	mu  sync.Mutex
	got []string
}

func (l *listener) Receive(m *Message) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case len(l.got) > 0 && l.got[len(l.got)-1] == lost:
	case m.Lost:
		l.got = append(l.got, lost)
	default:
		l.got = append(l.got, strings.TrimSpace(string(m.Payload)))
	}
}

func (l *listener) heard() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.got)
}

func (l *listener) want(t *testing.T, texts ...string) {
	t.Helper()
	if got := l.heard(); !slices.Equal(got, texts) {
		t.Errorf("the subscriber got %q, want %q", got, texts)
	}
}

func (n *node) listen(kind Kind, name string) *listener {
	l := new(listener)
	n.Subscribe(l, Topic{"ns", kind, name})
	n.Settle()
	return l
}

func (n *node) say(kind Kind, channel, text string) int64 {
	return n.Publish(&Message{Namespace: "ns", Kind: kind, Channel: []byte(channel), Payload: []byte(text)})
}

// count publishes the numbers below n on channel "c", one a second. It returns them.
func (n *node) count(below int) (texts []string) {
	for i := range below {
		texts = append(texts, strconv.Itoa(i))
		publish(n, texts[i])
		time.Sleep(time.Second)
	}
	return texts
}

// sites is a cluster with one node at each site. a publishes, and b has the subscribers.
type sites struct {
	*memnet.Network
	t    *testing.T
	all  []*node
	a, b *node
}

// onSites runs a test in a bubble. The options are those of a's connections.
func onSites(t *testing.T, nodes int, test func(*testing.T, *sites), options ...grpc.DialOption) {
	testkit.Bubble(t, func(t *testing.T) {
		s := &sites{Network: memnet.New(), t: t}
		for id := range uint64(nodes) {
			n := start(t, s.Host(), id+1, "127.0.0.1:0", false, options...)
			for _, other := range s.all {
				s.Delay(n.host, other.host, 5*time.Millisecond)
			}
			s.all, options = append(s.all, n), nil
		}
		s.introduce()
		time.Sleep(time.Second)
		test(t, s)
	})
}

func (s *sites) introduce() {
	var nodes []Node
	for _, n := range s.all {
		nodes = append(nodes, n.Node)
	}
	for _, n := range s.all {
		n.SetNodes(nodes)
	}
	s.a, s.b = s.all[0], s.all[1]
}

// restart replaces a stopped node by a new process.
func (s *sites) restart(i int, addr string) {
	s.all[i] = start(s.t, s.all[i].host, s.all[i].ID, addr, false)
	s.introduce()
}

func (s *sites) cut(on bool) { s.Cut(s.a.host, s.b.host, on) }

func (s *sites) cutAndReset(on bool) {
	if s.cut(on); on {
		s.b.host.Reset()
	}
}

// cuts has the ways in which the line between a and b fails.
var cuts = map[string]func(s *sites, on bool){
	"both ways":          (*sites).cut,
	"from the publisher": func(s *sites, on bool) { s.a.host.Block(s.b.host, on) },
	"to the publisher":   func(s *sites, on bool) { s.b.host.Block(s.a.host, on) },
	"with a reset":       (*sites).cutAndReset,
}

// A cut of up to 25 s only delays messages, also for a client that subscribes during it.
func TestShortCut(t *testing.T) {
	for name, cut := range cuts {
		for _, seconds := range []int{1, 5, 24} {
			t.Run(fmt.Sprint(name, " ", seconds), func(t *testing.T) {
				onSites(t, 3, func(t *testing.T, s *sites) {
					early := s.b.listen(Channel, "c")
					s.a.say(Channel, "d", "gets a lease")
					publish(s.a, "before")
					time.Sleep(20 * time.Millisecond) // it has arrived, and isn't confirmed
					cut(s, true)
					late := s.b.listen(Channel, "d")
					s.a.say(Channel, "d", "for the late one")
					texts := s.a.count(seconds)
					latest := s.b.listen(Channel, "c")
					cut(s, false)
					time.Sleep(time.Minute)
					early.want(t, append([]string{"before"}, texts...)...)
					late.want(t, "for the late one")
					if name == "with a reset" { // no message has waited in a socket, so all come with their true ages
						latest.want(t)
					}
				})
			})
		}
	}
}

// A loss keeps its place among the messages that wait for a node.
func TestLose(t *testing.T) {
	onSites(t, 2, func(t *testing.T, s *sites) {
		near, far, other := s.a.listen(Channel, "c"), s.b.listen(Channel, "c"), s.b.listen(Channel, "d")
		s.cutAndReset(true)
		for _, text := range []string{"1", "2"} {
			s.a.say(Channel, "c", text)
			s.a.say(Channel, "d", text)
			s.a.Lose(Topic{"ns", Channel, "c"})
		}
		s.cutAndReset(false)
		time.Sleep(time.Minute)
		near.want(t, "1", lost)
		far.want(t, "1", lost)
		other.want(t, "1", "2")
		s.a.Lose(Topic{Namespace: "ns", Kind: AnyKind})
		time.Sleep(time.Second)
		other.want(t, "1", "2", lost)
	})
}

// During a long cut, a third node tells exactly those subscribers who miss a message.
func TestLongCut(t *testing.T) {
	for _, name := range []string{"both ways", "from the publisher", "with a reset"} {
		t.Run(name, func(t *testing.T) {
			onSites(t, 3, func(t *testing.T, s *sites) {
				served := s.b.listen(Channel, "served")
				missing := []*listener{s.b.listen(Channel, "c"), s.b.listen(Pattern, "c*"), s.b.listen(Shard, "s")}
				spared := []*listener{s.b.listen(Channel, "s"), s.b.listen(Pattern, "x*"), s.b.listen(Shard, "c")}
				s.a.say(Channel, "served", "unconfirmed")
				time.Sleep(20 * time.Millisecond)
				cuts[name](s, true)
				cut := time.Now()
				time.Sleep(2*pingEvery + time.Second)
				n := publish(s.a, "m") + s.a.say(Shard, "s", "m") + s.a.Subscribers(Topic{"ns", Channel, "c"}) +
					s.a.Receivers(&Message{Namespace: "ns", Kind: Channel, Channel: []byte("c")})
				if topics := s.a.Topics("ns", Channel, nil); n != 0 || len(topics) != 0 {
					t.Errorf("%d subscribers of %q count across the cut", n, topics)
				}
				time.Sleep(learnsWithin - time.Since(cut))
				for _, l := range missing {
					l.want(t, lost)
				}
				again := s.b.listen(Channel, "c")
				time.Sleep(time.Minute)
				cuts[name](s, false)
				time.Sleep(5 * time.Second)
				if n := publish(s.a, "after"); n != 3 {
					t.Errorf("%d subscribers count after the cut, want 3", n)
				}
				time.Sleep(time.Second)
				again.want(t, "after")
				served.want(t, "unconfirmed")
				for _, l := range spared {
					l.want(t)
				}
			})
		})
	}
}

// Without a third node, the subscriber learns of the loss when the line is back, before any later message.
func TestLongCutOfTwoNodes(t *testing.T) {
	onSites(t, 2, func(t *testing.T, s *sites) {
		l := s.b.listen(Channel, "c")
		s.cutAndReset(true)
		s.a.count(60)
		s.cut(false)
		s.a.count(5)
		l.want(t, lost)
		if s.a.Dropped() == 0 {
			t.Error("no message counts as dropped")
		}
	})
}

// A full queue is a loss for the subscribers of its oldest messages. Those of many topics are one for the namespace.
func TestFullQueue(t *testing.T) {
	for _, topics := range []int{1, 10000} {
		onSites(t, 2, func(t *testing.T, s *sites) {
			first, last := s.b.listen(Pattern, "0*"), s.b.listen(Channel, "c")
			elsewhere := new(listener)
			s.b.Subscribe(elsewhere, Topic{"other", Pattern, "*"})
			s.cutAndReset(true)
			time.Sleep(leaseTime)
			for i := range 10000 {
				s.a.say(Channel, fmt.Sprintf("%05d", i%topics), "m")
			}
			publish(s.a, "last")
			if messages, losses := s.a.keptFor(s.b); messages > queueBytes+1024 || losses > maxLossBytes+1024 {
				t.Errorf("%d bytes of messages and %d of losses are kept", messages, losses)
			}
			s.cut(false)
			time.Sleep(5 * time.Second)
			first.want(t, lost)
			last.want(t, map[int]string{1: "last", 10000: lost}[topics])
			elsewhere.want(t)
			if messages, losses := s.a.keptFor(s.b); messages+losses != 0 {
				t.Errorf("%d bytes of messages and %d of losses stay", messages, losses)
			}
		})
	}
}

// A node that takes messages too slowly loses some, although its stream goes on.
func TestSlowLine(t *testing.T) {
	for _, receiver := range []func(*pubsubpb.Frame){func(*pubsubpb.Frame) {}, as140} {
		onSites(t, 2, func(t *testing.T, s *sites) {
			changes := s.b.listen(Changes, "")
			s.cut(true)
			for range 200 {
				s.a.say(Changes, "", "key"+strings.Repeat(" ", queueBytes/20))
				time.Sleep(time.Millisecond)
			}
			s.cut(false)
			time.Sleep(time.Second)
			// For Changes, a message without a payload means the same as a loss.
			if got := changes.heard(); !slices.Contains(got, lost) && !slices.Contains(got, "") {
				t.Errorf("%d messages, and no loss", len(got))
			}
		}, tapped(receiver))
	}
}

// Much more than a queue's size passes without a loss, if the line takes it.
func TestSteadyFlow(t *testing.T) {
	onSites(t, 2, func(t *testing.T, s *sites) {
		l := s.b.listen(Channel, "c")
		for range 500 {
			publish(s.a, "m"+strings.Repeat(" ", queueBytes/50))
			time.Sleep(time.Millisecond)
		}
		if _, losses := s.a.keptFor(s.b); losses > 0 {
			t.Error("messages were given up while they were on their way")
		}
		publish(s.a, "large"+strings.Repeat(" ", queueBytes/2))
		time.Sleep(time.Second)
		l.want(t, append(slices.Repeat([]string{"m"}, 500), "large")...)
	})
}

// A subscriber to Changes that the publisher hasn't heard of is told that it may have missed some.
func TestUnheardSubscriberToChanges(t *testing.T) {
	onSites(t, 2, func(t *testing.T, s *sites) {
		s.cut(true)
		l := s.b.listen(Changes, "")
		s.cut(false)
		time.Sleep(time.Second)
		l.want(t, lost)
	})
}

// Another node's death, silence or restart disturbs no subscriber. A subscription waits only once for silent nodes.
func TestOtherNodesFail(t *testing.T) {
	onSites(t, 4, func(t *testing.T, s *sites) {
		l := s.b.listen(Channel, "c")
		s.all[2].host.Isolate(true)
		s.all[3].host.Isolate(true)
		testkit.Within(t, settleTime+time.Millisecond, "the first subscription", func() { s.b.listen(Channel, "d") })
		testkit.Within(t, 20*time.Millisecond, "the second subscription", func() { s.b.listen(Channel, "e") })
		s.all[3].stop()
		texts := s.a.count(60)
		s.all[2].host.Isolate(false)
		s.all[3].host.Isolate(false)
		s.restart(3, s.all[3].Addr)
		texts = append(texts, s.all[3].count(3)...)
		texts = append(texts, s.all[2].count(3)...)
		publish(s.a, "at the stop"+strings.Repeat(" ", queueBytes)) // it takes several round trips
		s.a.stop()
		time.Sleep(time.Minute)
		l.want(t, append(texts, "at the stop")...)
	})
}

// A restarted node's subscribers get all new messages. They hear neither of old ones nor of their loss.
func TestSubscribersOfARestartedNode(t *testing.T) {
	for _, seconds := range []int{1, 60} {
		for _, moves := range []bool{false, true} {
			onSites(t, 3, func(t *testing.T, s *sites) {
				s.b.listen(Channel, "c")
				publish(s.a, "unconfirmed")
				time.Sleep(20 * time.Millisecond)
				s.b.stop()
				s.a.count(seconds)
				b := start(t, s.b.host, s.b.ID, map[bool]string{false: s.b.Addr, true: "127.0.0.1:0"}[moves], false)
				b.SetNodes([]Node{s.a.Node, s.all[2].Node})
				l := b.listen(Channel, "c")
				publish(s.a, "new")
				s.all[1] = b
				s.introduce()
				time.Sleep(time.Minute)
				l.want(t, "new")
			})
		}
	}
}

// tap passes each frame that a node sends to a function, which may change it.
type tap struct {
	grpc.ClientStream
	each func(*pubsubpb.Frame)
}

func (s tap) SendMsg(m any) error {
	s.each(m.(*pubsubpb.Frame))
	return s.ClientStream.SendMsg(m)
}

func tapped(each func(*pubsubpb.Frame)) grpc.DialOption {
	return grpc.WithChainStreamInterceptor(func(ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn,
		method string, next grpc.Streamer, options ...grpc.CallOption) (grpc.ClientStream, error) {
		stream, err := next(ctx, desc, conn, method, options...)
		return tap{stream, each}, err
	})
}

// A node without a subscriber gets no messages from a steady publisher, but for the first.
func TestOnlyNodesWithSubscribers(t *testing.T) {
	var sent atomic.Int64
	onSites(t, 2, func(t *testing.T, s *sites) {
		for range 100 {
			publish(s.a, "m")
			time.Sleep(100 * time.Millisecond)
		}
		if sent.Load() != 1 {
			t.Errorf("%d messages were sent", sent.Load())
		}
	}, tapped(func(f *pubsubpb.Frame) { sent.Add(int64(len(f.Messages))) }))
}

// A node of release 1.4.0 skips the newer fields. It gets no message twice, and no old one.
func TestReceiverThatConfirmsNothing(t *testing.T) {
	onSites(t, 2, func(t *testing.T, s *sites) {
		l := s.b.listen(Channel, "c")
		publish(s.a, "once")
		time.Sleep(20 * time.Millisecond)
		s.b.host.Reset()
		time.Sleep(time.Second)
		s.cutAndReset(true)
		time.Sleep(time.Second)
		publish(s.a, "old")
		time.Sleep(10 * time.Second)
		s.cut(false)
		time.Sleep(5 * time.Second)
		publish(s.a, "new")
		time.Sleep(time.Second)
		l.want(t, "once", "new")
	}, tapped(as140))
}

// as140 removes the fields that release 1.4.0 skips.
func as140(f *pubsubpb.Frame) {
	f.Series, f.Last, f.Ages, f.Losses, f.Asked, f.Reports = 0, 0, nil, nil, 0, nil
}

// Whatever happens to the lines, a subscriber gets all messages since it subscribed, or the first ones and a loss.
//
//zankv:test system
func TestRandomCuts(t *testing.T) {
	for seed := range testkit.Seeds(t, 10) {
		onSites(t, 3, func(t *testing.T, s *sites) {
			random, next := rand.New(rand.NewPCG(seed, 0)), 0
			pauses := []time.Duration{0, 3 * time.Millisecond, time.Second / 3, 3 * time.Second, 20 * time.Second}
			owed, channels := map[*listener][]string{}, map[string][]*listener{}
			newest := "none"
			for range 200 {
				from, to := s.all[random.IntN(3)].host, s.all[random.IntN(3)].host
				switch random.IntN(10) {
				case 0:
					from.Block(to, random.IntN(2) == 0)
				case 1:
					from.Reset()
				case 2:
					newest = fmt.Sprint("c", next)
					channels[newest] = append(channels[newest], s.b.listen(Channel, newest))
				case 3, 4, 5:
					time.Sleep(pauses[random.IntN(len(pauses))])
				default:
					next++
					s.a.say(Channel, "unheard", "renews the lease")
					s.a.say(Channel, newest, strconv.Itoa(next))
					for _, l := range channels[newest] {
						owed[l] = append(owed[l], strconv.Itoa(next))
					}
				}
			}
			s.a.host.Block(s.b.host, false)
			time.Sleep(time.Minute)
			for l, want := range owed {
				got := l.heard()
				if n := len(got) - 1; n >= 0 && n < len(want) && got[n] == lost {
					want = append(want[:n:n], lost)
				}
				l.want(t, want...)
			}
		})
	}
}
