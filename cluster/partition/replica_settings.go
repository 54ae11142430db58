package partition

import "github.com/zankv/zankv/cluster/command"

// Settings are the options of a replica that can change while it runs.
type Settings struct {
	// ReadQuorum makes every read ask a quorum, even under a lease.
	ReadQuorum bool
	// Unsynced is the namespace's optimizedfsync setting.
	Unsynced  bool
	Retention Retention
	// Of Replication, only Policy and TombstoneTTL can change while the replica runs.
	Replication Replication
	// EventFormat is the format in which this replica, as leader, writes events. All replicas must know
	// it: those that don't refuse the events, and stop.
	EventFormat byte
	// LocalDeletion removes expired keys in pages that name no key, so the feed doesn't show them. It
	// needs event.ExpiredFormat.
	LocalDeletion bool
	// Refusal is the error that answers every command of a client. "" lets commands run.
	Refusal string
	// Withdrawn is the number up to which attempts to grow will never be committed. The leader ends their seals.
	Withdrawn uint64
}

// Configure replaces the settings. Replicas may get them at different times and still agree: the
// leader decides with its own, and the decisions are in the events. Retention concerns only this
// replica's log.
func (r *Replica) Configure(s Settings) {
	s.Retention.setDefaults()
	r.group.SetUnsynced(s.Unsynced)
	r.box.call(func() {
		r.settings.Store(&s)
		r.peers.SetReplication(s.Replication)
		if s.Refusal != "" {
			r.lead.endWaits()
		}
	})
}

// refuseAll answers a client's command with the refusal that the settings demand. It returns false
// if they demand none.
func (w *wiring) refuseAll(reply *command.Reply) bool {
	text := w.settings.Load().Refusal
	if text != "" {
		reply.Error(text)
	}
	return text != ""
}
