package auth

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/changefeed/admin/adminpb"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cluster/auth/access"
	"github.com/zankv/zankv/cluster/auth/audit"
	"github.com/zankv/zankv/cluster/meta/remote/remotepb"
	"github.com/zankv/zankv/cluster/peer/compare/comparepb"
)

// GRPC returns the options that hold each call of the gRPC server against grpcRules.
func (g *Guard) GRPC() []grpc.ServerOption {
	return []grpc.ServerOption{grpc.UnaryInterceptor(g.guardCall), grpc.StreamInterceptor(g.guardStream)}
}

// grpcCall is a call whose sender has the rights that its method needs.
type grpcCall struct {
	guard  *Guard
	ctx    context.Context // has the caller
	method string
	caller access.Caller
	rule   access.Rule
}

func (g *Guard) beginCall(ctx context.Context, method string) (*grpcCall, error) {
	caller := g.Rules.OfCall(ctx)
	rule, err := g.Rules.Admit(caller, grpcRules, method)
	if err != nil {
		return nil, status.Error(codes.PermissionDenied, err.Error())
	}
	return &grpcCall{guard: g, ctx: access.NewContext(ctx, caller), method: method, caller: caller, rule: rule}, nil
}

func (g *Guard) guardCall(ctx context.Context, req any, info *grpc.UnaryServerInfo,
	handle grpc.UnaryHandler) (any, error) {
	call, err := g.beginCall(ctx, info.FullMethod)
	if err == nil {
		err = call.admit(req)
	}
	if err != nil {
		return nil, err
	}
	answer, err := handle(call.ctx, req)
	if call.rule.Changes {
		call.record(req, err)
	}
	if list, ok := answer.(*adminpb.ListResponse); ok && err == nil {
		call.keepVisible(list)
	}
	return answer, err
}

func (g *Guard) guardStream(srv any, stream grpc.ServerStream, info *grpc.StreamServerInfo,
	handle grpc.StreamHandler) error {
	call, err := g.beginCall(stream.Context(), info.FullMethod)
	if err != nil {
		return err
	}
	return handle(srv, &guardedStream{ServerStream: stream, call: call})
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
	if ns := s.call.guard.o.Table.Lookup(*name); ns == nil || !s.call.caller.NamesUser() && !ns.Config.DefaultOff {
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

// record writes a change to the audit log.
func (c *grpcCall) record(req any, err error) {
	e := audit.Entry{Who: c.caller.Who, From: c.caller.From, What: c.method[strings.LastIndex(c.method, ".")+1:]}
	if m, ok := req.(proto.Message); ok {
		e.Details = map[string]string{}
		addDetails(e.Details, m.ProtoReflect())
	}
	if err != nil {
		e.Error = status.Code(err).String() // the text may repeat the request
	}
	c.guard.o.Audit.Record(e)
}

// addDetails adds a request's plain fields, and those of a definition in it. Bytes and lists may be data.
func addDetails(details map[string]string, m protoreflect.Message) {
	for field, value := range m.Range {
		switch kind := field.Kind(); {
		case field.IsList() || field.IsMap() || kind == protoreflect.BytesKind:
		case kind != protoreflect.MessageKind:
			details[string(field.Name())] = fmt.Sprint(value.Interface())
		case field.Name() == "spec":
			addDetails(details, value.Message())
		}
	}
}
