package auth

import (
	"fmt"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/zankv/zankv/cdc/feed/feedpb"
	"github.com/zankv/zankv/cluster/auth/audit"
)

func isRefusal(err error) bool {
	code := status.Code(err)
	return code == codes.PermissionDenied || code == codes.Unauthenticated
}

func removesHold(req any) bool {
	hold, ok := req.(*feedpb.SetConsumerRequest)
	return ok && hold.Position.Event().IsZero()
}

// record writes a call to the audit log if it was refused or is a change. A reader must not be able to flood
// the log by removing its own consumer again and again.
func (c *grpcCall) record(req any, err error) {
	hold, _ := req.(*feedpb.SetConsumerRequest)
	removes := removesHold(req)
	switch log := c.guard.o.Audit; {
	case isRefusal(err), removes && c.guard.holderOf(c.caller, hold.Namespace).Confined:
		log.RecordLimited(c.entry(req, err))
	case c.rule.Changes, removes:
		log.Record(c.entry(req, err))
	}
}

// logRefusal tells the node's log if a call has ended because of its caller's address.
func (c *grpcCall) logRefusal(err error) {
	if !isRefusal(err) {
		return
	}
	if why := c.guard.Rules.Refusal(c.caller); status.Convert(err).Message() == why {
		c.guard.Rules.LogRefusal(c.caller, why)
	}
}

// entry describes a call. req may be nil.
func (c *grpcCall) entry(req any, err error) audit.Entry {
	e := audit.Entry{
		Who: c.caller.Who, From: c.caller.From, What: c.method[strings.LastIndex(c.method, ".")+1:],
		Details: map[string]string{},
	}
	if m, ok := req.(proto.Message); ok {
		addDetails(e.Details, m.ProtoReflect())
	}
	if removesHold(req) {
		e.What += " (remove)"
	}
	if name := c.guard.namespaceOf(req); name != "" {
		e.Details["namespace"] = name
	}
	if user := c.caller.UserName(); user != "" {
		e.Details["user"] = user
	}
	if err != nil {
		e.Error = status.Code(err).String() // the text may repeat the request
	}
	return e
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
