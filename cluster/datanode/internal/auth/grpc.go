package auth

import (
	"context"
	"errors"
	"sync/atomic"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/changefeed/admin/adminpb"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cluster/auth/access"
	"github.com/zankv/zankv/cluster/meta/remote/remotepb"
	"github.com/zankv/zankv/cluster/peer/compare/comparepb"
)

// GRPC returns the options that hold each call of the gRPC server against grpcRules.
func (g *Guard) GRPC() []grpc.ServerOption {
	return []grpc.ServerOption{grpc.ChainUnaryInterceptor(g.guardCall), grpc.ChainStreamInterceptor(g.guardStream)}
}

// grpcCall is a call with its sender and its rule.
type grpcCall struct {
	guard  *Guard
	ctx    context.Context // has the caller
	method string
	caller access.Caller
	rule   access.Rule
}

// beginCall returns the call even if it is refused, for the audit log.
func (g *Guard) beginCall(ctx context.Context, method string) (call *grpcCall, err error) {
	caller := g.Rules.OfCall(ctx)
	call = &grpcCall{guard: g, ctx: access.NewContext(ctx, caller), method: method, caller: caller}
	if call.rule, err = g.Rules.Admit(caller, grpcRules, method); err != nil {
		err = status.Error(codes.PermissionDenied, err.Error())
	}
	return call, err
}

func (g *Guard) guardCall(ctx context.Context, req any, info *grpc.UnaryServerInfo,
	handle grpc.UnaryHandler) (answer any, err error) {
	call, err := g.beginCall(ctx, info.FullMethod)
	if err == nil {
		err = call.admit(req)
	}
	if err == nil {
		answer, err = handle(call.ctx, req)
	}
	call.record(req, err)
	call.logRefusal(err)
	if list, ok := answer.(*adminpb.ListResponse); ok && err == nil {
		call.keepVisible(list)
	}
	return answer, err
}

func (g *Guard) guardStream(srv any, stream grpc.ServerStream, info *grpc.StreamServerInfo,
	handle grpc.StreamHandler) error {
	call, err := g.beginCall(stream.Context(), info.FullMethod)
	guarded := &guardedStream{ServerStream: stream, call: call}
	if err == nil {
		err = handle(srv, guarded)
	}
	if call.logRefusal(err); isRefusal(err) {
		e := call.entry(nil, err)
		if name := guarded.namespace.Load(); name != nil {
			e.Details["namespace"] = *name
		}
		g.o.Audit.RecordLimited(e)
	}
	return err
}

// guardedStream checks each message that it receives.
type guardedStream struct {
	grpc.ServerStream
	call  *grpcCall
	begun bool
	// namespace is that of the last message received. It is nil before the first.
	namespace atomic.Pointer[string]
}

// Context implements grpc.ServerStream.
func (s *guardedStream) Context() context.Context { return s.call.ctx }

// RecvMsg implements grpc.ServerStream.
func (s *guardedStream) RecvMsg(m any) error {
	if err := s.ServerStream.RecvMsg(m); err != nil {
		return err
	}
	if part, ok := m.(*replaypb.ApplyRequest); ok && s.begun && part.GetHeader() == nil {
		return s.stillAdmitted() // a further part of what the first message announced
	}
	s.begun = true
	if s.call.rule.Use != 0 {
		name := s.call.guard.namespaceOf(m)
		s.namespace.Store(&name)
	}
	return s.call.admit(m)
}

// SendMsg implements grpc.ServerStream.
func (s *guardedStream) SendMsg(m any) error {
	if err := s.stillAdmitted(); err != nil {
		return err
	}
	return s.ServerStream.SendMsg(m)
}

// stillAdmitted returns an error if the stream's user has lost its right or is off. As on a Redis port, another
// password for the namespace ends nothing.
func (s *guardedStream) stillAdmitted() error {
	name := s.namespace.Load()
	if name == nil {
		return nil
	}
	if ns := s.call.guard.o.Table.Lookup(*name); ns == nil || s.call.caller.UserName() == "" && !ns.Config.DefaultOff {
		return nil
	}
	return s.call.mayUse(*name)
}

// admit returns an error if the caller may not send a message.
func (c *grpcCall) admit(m any) error {
	if c.rule.Use == 0 {
		return nil
	}
	if !c.caller.Has(access.Operate) && !c.guard.isForSyncers(m) {
		return status.Error(codes.PermissionDenied, "a syncer may use only the changefeeds of syncers; "+
			c.guard.Rules.NoOperator().Error())
	}
	return c.mayUse(c.guard.namespaceOf(m))
}

func (c *grpcCall) mayUse(name string) error {
	switch err := c.guard.Rules.MayUse(c.ctx, c.caller, c.guard.guarded(name), c.rule); {
	case err == nil:
		return nil
	case errors.Is(err, access.ErrPassword):
		return status.Errorf(codes.Unauthenticated,
			"namespace %s has a password: give it in the environment variable %s",
			name, direct.PasswordEnv)
	case errors.Is(err, access.ErrLogin):
		return status.Errorf(codes.Unauthenticated, "namespace %s: %v: see the environment variables %s and %s",
			name, err, direct.UserEnv, direct.PasswordEnv)
	case errors.Is(err, access.ErrAddress):
		return status.Error(codes.PermissionDenied, c.guard.Rules.Refusal(c.caller))
	default:
		return status.Error(codes.PermissionDenied, err.Error())
	}
}

// namespaceOf returns the namespace that a message is about, or "".
func (g *Guard) namespaceOf(m any) string {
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
		return g.definitionOf(m.GetId()).Namespace
	case *remotepb.ClientMessage:
		return g.subjectOf(m.GetRequest()).Namespace
	}
	return ""
}
