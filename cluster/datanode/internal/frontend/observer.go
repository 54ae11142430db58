package frontend

import (
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/resp"
)

// Observer is the Redis front end as one replica's partition.Observer and partition.ScriptHost.
type Observer struct {
	Server *resp.Server
	ID     meta.PartitionID
}

func (f *Observer) Tracked() bool  { return f.Server.Tracks(f.ID.Namespace, f.ID.Number) }
func (f *Observer) Listened() bool { return f.Server.Listened(f.ID.Namespace) }

func (f *Observer) OnChange(keys [][]byte, writers []command.Writer) {
	f.Server.KeysChanged(f.ID.Namespace, f.ID.Number, keys, writers)
}

func (f *Observer) OnApplied(ev *event.Event, writers []command.Writer, told int64) {
	f.Server.Notify(f.ID.Namespace, ev, writers, told)
}

func (f *Observer) Subscribers(sharded bool, channel []byte) int64 {
	return f.Server.Subscribers(f.ID.Namespace, sharded, channel)
}

func (f *Observer) AnswerScript(mode command.ScriptMode, spec *command.Spec, args [][]byte, reply *command.Reply) {
	f.Server.AnswerScript(f.ID.Namespace, mode, spec, args, reply)
}
