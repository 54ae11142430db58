package datanode

import (
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/resp"
)

// replicaFront is the Redis front end as one replica's partition.Observer and partition.ScriptHost.
type replicaFront struct {
	server *resp.Server
	id     meta.PartitionID
}

func (f *replicaFront) Tracked() bool  { return f.server.Tracks(f.id.Namespace, f.id.Number) }
func (f *replicaFront) Listened() bool { return f.server.Listened(f.id.Namespace) }

func (f *replicaFront) OnChange(keys [][]byte, writers []command.Writer) {
	f.server.KeysChanged(f.id.Namespace, f.id.Number, keys, writers)
}

func (f *replicaFront) OnApplied(ev *event.Event, writers []command.Writer, told int64) {
	f.server.Notify(f.id.Namespace, ev, writers, told)
}

func (f *replicaFront) Subscribers(sharded bool, channel []byte) int64 {
	return f.server.Subscribers(f.id.Namespace, sharded, channel)
}

func (f *replicaFront) AnswerScript(mode command.ScriptMode, spec *command.Spec, args [][]byte, reply *command.Reply) {
	f.server.AnswerScript(f.id.Namespace, mode, spec, args, reply)
}
