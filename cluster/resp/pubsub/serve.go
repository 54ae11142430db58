package pubsub

import (
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/zankv/zankv/cdc/base/wakeup"
	"github.com/zankv/zankv/cluster/resp/pubsub/pubsubpb"
)

// remote is what another node has reported on its current stream.
type remote struct {
	topics   table[uint32] // numbers of subscribers
	complete bool          // it has reported all of its topics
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
	s.b.connected(from, r)
	defer s.b.disconnected(from, r)
	s.b.Lost("") // what the node has published since its last stream
	for ; err == nil; f, err = stream.Recv() {
		if !s.b.apply(from, r, f) {
			return errReplaced
		}
		if f.Version != 0 {
			if err := stream.Send(&pubsubpb.Known{Version: f.Version}); err != nil {
				return err
			}
		}
	}
	return err
}

// connected makes r the state of a node. Its former stream delivers nothing more.
func (b *Broker) connected(from uint64, r *remote) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.remotes[from] = r
	b.countChangesLocked()
	if l := b.links[from]; l != nil {
		l.mu.Lock()
		l.mu.open = true
		l.mu.Unlock()
		wakeup.Send(l.again)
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
	for _, m := range f.Messages {
		t := m.GetTopic()
		b.deliverLocked(&Message{Namespace: t.GetNamespace(), Kind: Kind(t.GetKind()), Channel: t.GetName(), Payload: m.Payload})
	}
	return true
}

func (b *Broker) learn(r *remote, f *pubsubpb.Frame) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, i := range f.Interests {
		at := Topic{i.GetTopic().GetNamespace(), Kind(i.GetTopic().GetKind()), string(i.GetTopic().GetName())}
		if i.Subscribers > 0 {
			r.topics.set(at, i.Subscribers)
		} else {
			r.topics.remove(at)
		}
	}
	r.complete = r.complete || f.Version != 0
	b.countChangesLocked()
}
