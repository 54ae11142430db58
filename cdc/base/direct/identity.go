package direct

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// An address is no identity: another process may have it by now. So a request names the cluster and the node that it
// is meant for, and any other process refuses it before anything takes effect (recipient.go). The client then closes
// the connection, and its next request resolves the name again.
//
// These are headers of HTTP, and metadata of gRPC. Release 1.3.0 neither sends nor reads them.
const (
	clusterKey = "zankv-cluster" // in a request the wanted one, in an answer the server's
	nodeKey    = "zankv-node"    // in a request
	doubtKey   = "zankv-doubt"   // in an answer
	refusalKey = "zankv-misdirected"
)

// Pin holds the id of the cluster that some clients are meant for. It is also their option for GRPC, where the last
// Pin counts. Without an id, they accept any cluster. Any goroutine may call its methods.
type Pin struct {
	grpc.EmptyDialOption
	cluster atomic.Pointer[string]
}

// PinTo returns a Pin with an id.
func PinTo(cluster string) *Pin {
	p := new(Pin)
	p.Learn(cluster)
	return p
}

// PinIn returns the Pin that counts among some options, or a new one.
func PinIn(options []grpc.DialOption) *Pin {
	found := new(Pin)
	for _, option := range options {
		if p, ok := option.(*Pin); ok && p != nil {
			found = p
		}
	}
	return found
}

// Learn sets the id, unless the Pin has one.
func (p *Pin) Learn(cluster string) {
	if cluster != "" {
		p.cluster.CompareAndSwap(nil, &cluster)
	}
}

// Cluster returns the id, or "".
func (p *Pin) Cluster() string {
	if id := p.cluster.Load(); id != nil {
		return *id
	}
	return ""
}

type nodeContextKey struct{}

// ToNode returns a context whose requests are meant for the data node with an id. With 0, a request is meant for the
// process that has registered its address.
func ToNode(ctx context.Context, id uint64) context.Context {
	return context.WithValue(ctx, nodeContextKey{}, id)
}

// address calls set with the headers that name a request's recipient.
func (p *Pin) address(ctx context.Context, set func(key, value string)) {
	if cluster := p.Cluster(); cluster != "" {
		set(clusterKey, cluster)
	}
	if id, _ := ctx.Value(nodeContextKey{}).(uint64); id != 0 {
		set(nodeKey, strconv.FormatUint(id, 10))
	}
}

// Speaker is what a process says about itself with each answer. It is zero for release 1.3.0.
type Speaker struct {
	Cluster string
	// Doubt says why the answer may not hold for the cluster, or is "". It continues "the process …".
	Doubt string
}

// WithoutEtcd is the doubt of a process whose metadata may be out of date.
const WithoutEtcd = "can't reach etcd"

type speakerKey struct{}

// WithSpeaker returns a context whose HTTP requests and unary gRPC calls store the Speaker of their answer. They must
// not run at the same time.
func WithSpeaker(ctx context.Context) (context.Context, *Speaker) {
	s := new(Speaker)
	return context.WithValue(ctx, speakerKey{}, s), s
}

// SpeakerOf returns the Speaker of WithSpeaker, or nil.
func SpeakerOf(ctx context.Context) *Speaker {
	s, _ := ctx.Value(speakerKey{}).(*Speaker)
	return s
}

// misdirection is the refusal of a request for another process. To gRPC's users, the wanted one is unavailable.
type misdirection string

const misdirectedMark = "the address leads to "

func (m misdirection) Error() string              { return string(m) }
func (m misdirection) GRPCStatus() *status.Status { return status.New(codes.Unavailable, string(m)) }

// CheckCluster returns an error for which Misdirected is true, unless a process of the cluster reached may take a
// request for the cluster wanted. "" stands for an unknown cluster.
func CheckCluster(reached, wanted string) error {
	if reached == wanted || reached == "" || wanted == "" {
		return nil
	}
	return misdirection(fmt.Sprintf("%scluster %+.80q, not to %+.80q", misdirectedMark, reached, wanted))
}

// Misdirected reports whether a request has reached another process than the wanted one. It had no effect.
func Misdirected(err error) bool {
	var s interface{ GRPCStatus() *status.Status }
	return errors.As(err, &s) && s.GRPCStatus().Code() == codes.Unavailable &&
		strings.HasPrefix(s.GRPCStatus().Message(), misdirectedMark)
}
