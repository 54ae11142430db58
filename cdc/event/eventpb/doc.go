// Package eventpb is generated from event.proto. Only tests import it, to check the hand-written
// codec of package event, which the log and the feed use.
package eventpb

//go:generate sh -c "protoc -I .. --go_out=.. --go_opt=module=github.com/zankv/zankv/cdc/event event.proto"
