package faults

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/admin"
)

// stormWanted has the last command about each user and changefeed that the cluster has acknowledged: a
// password or "deleted" for a user, and the command's name for a changefeed. A name is missing while the
// outcome of its last command is unknown.
type stormWanted map[string]string

// administer changes a user or a changefeed through a random node, in half of the cases.
func (s *storm) administer(r *rand.Rand) string {
	n, name := stormPick(r, s.Nodes), stormPick(r, []string{"user-a", "user-b", "feed-a", "feed-b"})
	if r.IntN(2) == 0 || !n.Running() || n.isolated {
		return ""
	}
	var command string
	var err error
	switch {
	case strings.HasPrefix(name, "feed"):
		command = stormPick(r, []string{"pause", "resume", "remove"})
		if last := s.wanted[name]; last == "" || last == "remove" {
			command = stormPick(r, []string{"create", "create", command})
		}
		err = n.Changefeed(command, name)
	case r.IntN(3) == 0:
		var reply string
		if reply, err = n.Do("ACL", "DELUSER", name); reply == "0" {
			return ""
		}
		command = "deleted"
	default:
		command = fmt.Sprint("password-", len(s.schedule))
		_, err = n.Do("ACL", "SETUSER", name, "reset", "on", ">"+command, "+ping")
	}
	if s.wanted[name] = command; err != nil {
		delete(s.wanted, name)
	}
	return fmt.Sprintf("%s through %s: %s (%v)", name, n, command, err)
}

// checkWanted needs a repaired cluster, and writes.
func (s *storm) checkWanted() {
	began := time.Now()
	states := map[string]changefeed.State{
		"pause": changefeed.Paused, "create": changefeed.Normal, "resume": changefeed.Normal,
	}
	for name, command := range s.wanted {
		if strings.HasPrefix(name, "user") {
			s.checkUser(name, command)
			continue
		}
		for _, n := range s.Nodes {
			s.Await(name+" after "+command, func() error {
				got, _, err := listFeeds(n)
				if got[name] == changefeed.Warning && s.shortLog && s.restored {
					err = acceptGaps(n, name)
				}
				if err == nil && got[name] != states[command] {
					err = fmt.Errorf("%s lists it as %q", n, got[name])
				}
				return err
			})
		}
		if states[command] == changefeed.Normal {
			awaitDelivery(s.Cluster, name)
		} else if s.Sleep(5 * time.Second); s.Sinks.Received(name, began) {
			s.T.Errorf("%s delivers after %s", name, command)
		}
	}
}

// removePaused removes the paused changefeeds. The driver keeps a replica whose log alone has changes for one.
func (s *storm) removePaused() {
	states, _, err := listFeeds(s.Nodes[0])
	s.Must(err)
	for name, state := range states {
		if state == changefeed.Paused {
			s.Must(s.Nodes[0].Changefeed("remove", name))
		}
	}
}

// acceptGaps follows the manual on etcd. It ends no other kind of warning.
func acceptGaps(n *Node, id string) error {
	return n.Changefeeds(func(ctx context.Context, client *admin.Client) error {
		st, err := client.Get(ctx, id)
		for _, p := range st.Progress {
			if err == nil && p.Gap != nil && p.Gap.Found > st.Spec.GapsAccepted {
				_, err = client.Update(ctx, id, admin.Change{GapsAccepted: p.Gap.Found})
				break
			}
		}
		return err
	})
}

func (s *storm) checkUser(name, password string) {
	if password != "deleted" {
		loginOnAll(s.Cluster, "OK", name, password)
		return
	}
	for _, n := range s.Nodes {
		if users := n.Must("ACL", "USERS"); strings.Contains(users, name) {
			s.T.Errorf("%s has the deleted user %s", n, name)
		}
	}
}
