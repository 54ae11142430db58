package resp

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/resp/forwardpb"
)

// scriptKiller is an Executor that runs scripts.
type scriptKiller interface {
	// KillScript ends the script that has been running for a while, and reports whether there is one.
	KillScript() bool
}

// killPatience is how long a node has to answer SCRIPT KILL.
const killPatience = 3 * time.Second

// scriptKill answers SCRIPT KILL and FUNCTION KILL. It goes past the partitions' queues, to the nodes that lead any
// partition of the namespace's databases.
func scriptKill(who *session, r *command.Reply, _ [][]byte) {
	if who.home == nil {
		r.Error(unboundCommand)
		return
	}
	var killed, silent atomic.Bool
	var group sync.WaitGroup
	for _, ns := range who.srv.allDatabases(who.home) {
		asked := map[uint64]bool{}
		for p := range ns.Partitions {
			leader, known := who.srv.backend.Leader(ns, p)
			if !known || asked[leader.ID] {
				continue
			}
			asked[leader.ID] = true
			group.Go(func() {
				req := &forwardpb.StatusRequest{Namespace: ns.Name, KillScripts: true}
				if answer := who.srv.statusAt(leader, ns.Password, req, killPatience); answer == nil {
					silent.Store(true)
				} else if answer.Killed {
					killed.Store(true)
				}
			})
		}
	}
	switch group.Wait(); {
	case killed.Load():
		r.OK()
	case silent.Load():
		r.Error(noLeader)
	default:
		r.Error(command.ErrNotBusy)
	}
}

// killScripts ends the long scripts in this node's replicas of a namespace, and reports whether there were any.
func (s *Server) killScripts(namespace string) (killed bool) {
	ns, ok := s.backend.Namespace(namespace)
	for p := 0; ok && p < ns.Partitions; p++ {
		if exec, runs := s.backend.Executor(ns, p).(scriptKiller); runs && exec.KillScript() {
			killed = true
		}
	}
	return killed
}
