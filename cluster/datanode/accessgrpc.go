package datanode

import (
	"context"
	"encoding/json"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/admin/adminpb"
	"github.com/zankv/zankv/cluster/meta/remote/remotepb"
	"github.com/zankv/zankv/cluster/password"
	"github.com/zankv/zankv/cluster/peer/compare/comparepb"
	"github.com/zankv/zankv/cluster/peer/replaypb"
)

// guardGRPC returns the options that check every message which the gRPC server receives. A request on a
// namespace with a password needs that password, unless it comes from this machine or the cluster.
// Commands that nodes forward are checked by the front end.
func (n *Node) guardGRPC() []grpc.ServerOption {
	return []grpc.ServerOption{
		grpc.UnaryInterceptor(func(ctx context.Context, req any, _ *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
			if err := n.admit(ctx, req); err != nil {
				return nil, err
			}
			return handle(ctx, req)
		}),
		grpc.StreamInterceptor(func(srv any, stream grpc.ServerStream, _ *grpc.StreamServerInfo, handle grpc.StreamHandler) error {
			if from, ok := peer.FromContext(stream.Context()); n.access.open || ok && n.access.Member(from.Addr, from.LocalAddr) {
				return handle(srv, stream)
			}
			return handle(srv, &guardedStream{ServerStream: stream, n: n})
		}),
	}
}

type guardedStream struct {
	grpc.ServerStream
	n     *Node
	begun bool
}

// RecvMsg implements grpc.ServerStream.
func (s *guardedStream) RecvMsg(m any) error {
	if err := s.ServerStream.RecvMsg(m); err != nil {
		return err
	}
	if part, ok := m.(*replaypb.ApplyRequest); ok && s.begun && part.GetHeader() == nil {
		return nil // a further part of what the first message announced
	}
	s.begun = true
	return s.n.admit(s.Context(), m)
}

// admit returns an error if the sender of a message may not send it.
func (n *Node) admit(ctx context.Context, m any) error {
	from, ok := peer.FromContext(ctx)
	if !ok || n.access.open || n.access.Member(from.Addr, from.LocalAddr) {
		return nil
	}
	name := n.namespaceOf(m)
	if ns := n.table.lookup(name); ns != nil && ns.config.Password != "" {
		for _, given := range metadata.ValueFromIncomingContext(ctx, direct.PasswordKey) {
			if password.Matches(ns.config.Password, []byte(given)) {
				return nil
			}
		}
		return status.Errorf(codes.Unauthenticated, "namespace %s has a password: give it in the environment variable %s", name, direct.PasswordEnv)
	}
	if why := n.access.Refusal(from.Addr, from.LocalAddr); why != "" {
		return status.Error(codes.PermissionDenied, why)
	}
	return nil
}

// namespaceOf returns the namespace that a message is about, or "".
func (n *Node) namespaceOf(m any) string {
	switch m := m.(type) {
	case interface{ GetNamespace() string }:
		return m.GetNamespace()
	case interface{ GetScope() *comparepb.Scope }:
		return m.GetScope().GetNamespace()
	case *replaypb.ApplyRequest:
		return m.GetHeader().GetNamespace()
	case *adminpb.CreateRequest:
		return m.GetSpec().GetNamespace()
	case interface{ GetId() string }: // the other requests about a changefeed
		return n.namespaceOfFeed(m.GetId())
	case *remotepb.ClientMessage:
		return n.namespaceOfRequest(m.GetRequest())
	}
	return ""
}

func (n *Node) namespaceOfFeed(id string) string {
	if n.opts.Changefeeds.Registry == nil {
		return ""
	}
	if f := n.opts.Changefeeds.Registry.View().Feeds[id]; f != nil {
		return f.Spec.Namespace
	}
	return ""
}

func (n *Node) namespaceOfRequest(req *remotepb.Request) string {
	definition := req.GetCreate()
	if definition == nil {
		definition = req.GetUpdate()
	}
	if definition != nil {
		var s changefeed.Spec
		_ = json.Unmarshal(definition, &s) // the registry refuses what isn't a definition
		return s.Namespace
	}
	for _, id := range []string{req.GetRemove(), req.GetClaim().GetChangefeed(), req.GetSetProgress().GetChangefeed()} {
		if id != "" {
			return n.namespaceOfFeed(id)
		}
	}
	return ""
}
