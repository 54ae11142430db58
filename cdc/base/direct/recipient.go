package direct

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
)

// Recipient makes a server refuse the requests that are meant for another process, and gives its answers their
// Speaker.
type Recipient struct {
	Cluster string
	Node    uint64 // 0 for a placement driver
	// Others reports whether another running process of the cluster has registered an address, and this one hasn't.
	Others func(address string) bool
	// Doubt returns Speaker.Doubt, in ASCII, for an answer about a namespace. "" stands for the whole cluster.
	Doubt func(namespace string) string
}

// check returns the refusal of a request that was sent to an address, or nil.
func (r Recipient) check(address string, header func(key string) string) error {
	cluster, node := header(clusterKey), header(nodeKey)
	switch err := CheckCluster(r.Cluster, cluster); {
	case err != nil:
		return err
	case node != "" && node != strconv.FormatUint(r.Node, 10):
		return misdirection(fmt.Sprintf("%s%s, not to node %.20s", misdirectedMark, r.name(), node))
	case node == "" && cluster != "" && r.Others(address):
		return misdirection(misdirectedMark + r.name() + ", but another process has registered it")
	}
	return nil
}

func (r Recipient) name() string {
	if r.Node == 0 {
		return "a placement driver"
	}
	return fmt.Sprint("node ", r.Node)
}

// HTTP returns a handler that passes the requests for this process on.
func (r Recipient) HTTP(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if err := r.check(req.Host, req.Header.Get); err != nil {
			w.Header().Set("Connection", "close")
			w.Header().Set(refusalKey, err.Error())
			w.Header().Set("Content-Type", "application/json")
			w.WriteHeader(http.StatusMisdirectedRequest)
			_ = json.NewEncoder(w).Encode(map[string]string{"message": err.Error()}) // the client may be gone
			return
		}
		r.Sign(w.Header())
		next.ServeHTTP(w, req)
	})
}

// Sign puts the Speaker into an answer's header. A handler calls it again if its work may change the doubt.
func (r Recipient) Sign(h http.Header) {
	h.Set(clusterKey, r.Cluster)
	h.Del(doubtKey)
	if doubt := r.Doubt(""); doubt != "" {
		h.Set(doubtKey, doubt)
	}
}

// GRPC returns the options for a gRPC server. They must precede its other chains of interceptors.
func (r Recipient) GRPC() []grpc.ServerOption {
	return []grpc.ServerOption{grpc.ChainUnaryInterceptor(r.unary), grpc.ChainStreamInterceptor(r.stream)}
}

func (r Recipient) checkCall(ctx context.Context) error {
	header := func(key string) string { return first(metadata.ValueFromIncomingContext(ctx, key)) }
	return r.check(header(":authority"), header)
}

func (r Recipient) unary(ctx context.Context, req any, _ *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
	if err := r.checkCall(ctx); err != nil {
		return nil, err
	}
	namespace := ""
	if named, ok := req.(interface{ GetNamespace() string }); ok {
		namespace = named.GetNamespace()
	}
	// It fails only if the call has ended.
	_ = grpc.SetTrailer(ctx, metadata.Pairs(clusterKey, r.Cluster, doubtKey, r.Doubt(namespace)))
	return next(ctx, req)
}

func (r Recipient) stream(srv any, s grpc.ServerStream, _ *grpc.StreamServerInfo, next grpc.StreamHandler) error {
	if err := r.checkCall(s.Context()); err != nil {
		return err
	}
	return next(srv, s)
}

func first(values []string) string {
	if len(values) == 0 {
		return ""
	}
	return values[0]
}
