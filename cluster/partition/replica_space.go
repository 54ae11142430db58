package partition

import (
	"slices"

	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/multiraft"
)

const othersFullText = "MISCONF the disks of most replicas of this partition are full: it takes no writes until there is space, see GET /health of its nodes"

// lacksSpace reports whether a request is refused because the disks are full.
func lacksSpace(space multiraft.Space, req *command.Request) bool {
	if !isTransaction(req) {
		return needsMore(space, req.Spec)
	}
	return slices.ContainsFunc(req.Queue, func(q command.Queued) bool { return needsMore(space, q.Spec) })
}

// needsMore reports whether a command needs more space. Commands that only remove content are taken as long as
// possible. A script is judged by the commands that it calls (scripts.Run).
func needsMore(space multiraft.Space, spec *command.Spec) bool {
	if spec.Flags&command.Write == 0 || spec.Flags&command.MayWrite != 0 && spec.Scope == command.ScopeKeys {
		return false
	}
	return space == multiraft.SpaceNone || space == multiraft.SpaceLow && spec.Flags&command.DenyOOM != 0
}

// refuseForSpace answers a write that there is no space for. The refusal is answered like a read,
// so that only the leader gives it.
func (ld *leader) refuseForSpace(l *queuedLane, req *command.Request) {
	req.Reply.Buf = req.Reply.Buf[:0]
	req.Reply.Error(ld.spaceText())
	ld.answerRead(l, req)
}

func (w *wiring) spaceText() string {
	if text := w.opts.DiskFull(); text != "" {
		return text
	}
	return othersFullText
}
