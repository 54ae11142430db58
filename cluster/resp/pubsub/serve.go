package pubsub

import (
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/zankv/zankv/cluster/resp/pubsub/pubsubpb"
)

// remote is what another node has reported on its current stream.
type remote struct {
	topics  table[uint32] // numbers of subscribers
	version uint64        // of topics; 0 until the node has reported all of them
	intake  *intake
}

// intake is how far this node has come in another node's series of messages. It outlasts their streams.
type intake struct {
	series uint64 // 0 for release 1.4.0
	mu     struct {
		sync.Mutex        // is held while messages or losses are delivered
		received   uint64 // each message up to this number was delivered, or its loss was
	}
}

func (in *intake) received() uint64 {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.mu.received
}

// receivers returns the number of the node's subscribers that get a message.
func (r *remote) receivers(m *Message) (n int64) {
	r.topics.matching(m, func(subscribers uint32) { n += int64(subscribers) })
	return n
}

// Register registers the service that other nodes connect to.
func (b *Broker) Register(r grpc.ServiceRegistrar) {
	pubsubpb.RegisterPubSubServer(r, &service{b: b})
}

type service struct {
	pubsubpb.UnimplementedPubSubServer
	b *Broker
}

var errReplaced = status.Error(codes.Aborted, "the node has opened another stream")

// Connect takes another node's messages and interests until the stream ends.
func (s *service) Connect(stream grpc.BidiStreamingServer[pubsubpb.Frame, pubsubpb.Known]) error {
	f, err := stream.Recv()
	if err != nil {
		return err
	}
	from, r := f.Node, &remote{topics: newTable[uint32]()}
	s.b.connected(from, f.Series, r)
	defer s.b.disconnected(from, r)
	s.b.Lost("") // the node may have restarted before it sent its last messages
	for ; err == nil; f, err = stream.Recv() {
		if !s.b.apply(from, r, f) {
			return errReplaced
		}
		if f.Version != 0 {
			k := &pubsubpb.Known{Version: f.Version, Series: r.intake.series, Received: r.intake.received()}
			if k.Asked = f.Asked; f.Asked != 0 {
				k.Interests = s.b.grantLease(from)
			}
			if err := stream.Send(k); err != nil {
				return err
			}
		}
	}
	return err
}

// connected makes r the state of a node. Its former stream delivers nothing more.
func (b *Broker) connected(from, series uint64, r *remote) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if r.intake = b.intakes[from]; r.intake == nil || r.intake.series != series {
		r.intake = &intake{series: series}
	}
	b.remotes[from], b.intakes[from] = r, r.intake
	b.countChangesLocked()
	if l := b.links[from]; l != nil {
		l.greet()
	}
}

func (b *Broker) disconnected(from uint64, r *remote) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.remotes[from] == r {
		delete(b.remotes, from)
		b.countChangesLocked()
	}
}

// apply takes a frame. It returns false if the node has opened another stream since.
func (b *Broker) apply(from uint64, r *remote, f *pubsubpb.Frame) bool {
	if len(f.Interests) > 0 || f.Version != 0 {
		b.learn(r, f)
	}
	b.mu.RLock()
	defer b.mu.RUnlock()
	if b.remotes[from] != r {
		return false
	}
	now := time.Now()
	b.takeMessagesLocked(from, r.intake, f, now)
	for _, report := range f.Reports {
		b.takeReportLocked(report, now)
	}
	return true
}

// takeMessagesLocked delivers a frame's losses and messages.
func (b *Broker) takeMessagesLocked(from uint64, in *intake, f *pubsubpb.Frame, now time.Time) {
	in.mu.Lock()
	defer in.mu.Unlock()
	b.tellLossesLocked(from, f.Losses, in.mu.received, now)
	for i, m := range f.Messages {
		// A frame may leave its socket after a long cut, when a third node has reported its messages as lost.
		if number := f.Last - uint64(len(f.Messages)-1-i); f.Last != 0 && number <= in.mu.received {
			continue
		}
		t, published := m.GetTopic(), now
		if i < len(f.Ages) {
			published = before(now, f.Ages[i])
		}
		b.deliverLocked(&Message{
			Namespace: t.GetNamespace(), Kind: Kind(t.GetKind()), Channel: t.GetName(), Payload: m.Payload,
		}, published)
	}
	in.mu.received = max(in.mu.received, f.Last)
}

func (b *Broker) learn(r *remote, f *pubsubpb.Frame) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, i := range f.Interests {
		at := topicOf(i.GetTopic())
		if i.Subscribers > 0 {
			r.topics.set(at, i.Subscribers)
		} else {
			r.topics.remove(at)
		}
	}
	r.version = max(r.version, f.Version)
	b.countChangesLocked()
}
