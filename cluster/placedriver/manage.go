package placedriver

import (
	"net/http"
	"time"

	"github.com/zankv/zankv/cluster/meta"
)

// setBalance answers POST /cluster/balance?enable=BOOL[&window=HOUR,HOUR].
func (l *leader) setBalance(r *http.Request) (any, error) {
	enable, err := boolParam(r, "enable")
	if err != nil {
		return nil, err
	}
	var window *Window
	if text := r.FormValue("window"); text != "" {
		w, err := ParseWindow(text)
		if err != nil {
			return nil, err
		}
		window = &w
	}
	return l.set(func(s *settings) error {
		if s.Balance = enable; window != nil {
			s.Window = *window
		}
		return nil
	})
}

// set changes the settings, and answers with those that operators know.
func (l *leader) set(change func(*settings) error) (any, error) {
	if err := l.change(change); err != nil {
		return nil, err
	}
	l.again()
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.settings.shown(), nil
}

// shownSettings are the settings in the HTTP API.
type shownSettings struct {
	Balance     bool   `json:"balance"`
	Window      string `json:"balance_window"`
	Upgrading   bool   `json:"upgrading"`
	StableNodes int    `json:"stable_nodes"`
}

func (s *settings) shown() shownSettings {
	return shownSettings{Balance: s.Balance, Window: s.Window.String(), Upgrading: s.Upgrading, StableNodes: s.StableNodes}
}

// removeNode answers POST /cluster/node/remove?remove_node=ID. The node's replicas move to other
// nodes: to the one given by the parameter by, if there is one. restore=true lets the node keep what
// it has.
func (l *leader) removeNode(r *http.Request) (any, error) {
	v, err := l.known()
	if err != nil {
		return nil, err
	}
	node, err := nodeParam(v, r, "remove_node")
	if err != nil {
		return nil, err
	}
	if r.FormValue("restore") == "true" {
		return l.set(func(s *settings) error { delete(s.Draining, node.ID); return nil })
	}
	var by meta.NodeID
	if r.FormValue("by") != "" {
		other, err := nodeParam(v, r, "by")
		if err != nil {
			return nil, err
		}
		if by = other.ID; by == node.ID || !other.Live || other.Role != "" {
			return nil, refuse(http.StatusBadRequest, "node %d can't replace node %d: want another data node that is live", by, node.ID)
		}
	}
	return l.set(func(s *settings) error {
		if _, leaving := s.Draining[by]; leaving {
			return refuse(http.StatusBadRequest, "node %d can't replace node %d: it is being drained itself",
				by, node.ID)
		}
		s.Draining[node.ID] = by
		delete(l.inherited, node.ID)
		return nil
	})
}

// rebuildReplica answers DELETE /cluster/partition/remove_node?namespace=NS&partition=N&node=ID. The
// replica leaves its group, and a new one is built on the node that suits best.
func (l *leader) rebuildReplica(r *http.Request) (any, error) {
	v, err := l.known()
	if err != nil {
		return nil, err
	}
	id, err := meta.ParsePartitionID(r.FormValue("namespace") + "-" + r.FormValue("partition"))
	if err != nil {
		return nil, err
	}
	node, err := nodeParam(v, r, "node")
	if err != nil {
		return nil, err
	}
	p := v.Partition(id)
	switch {
	case p == nil:
		return nil, refuse(http.StatusNotFound, "there is no partition %s", id)
	case !p.Placement.Has(node.ID):
		return nil, refuse(http.StatusNotFound, "node %d has no replica of %s", node.ID, id)
	case len(p.Placement.Nodes) == 1:
		return nil, refuse(http.StatusBadRequest, "node %d has the only replica of %s", node.ID, id)
	}
	return l.set(func(s *settings) error { s.Rebuild[id.String()] = p.Placement.RaftIDs[node.ID]; return nil })
}

func (l *leader) beginUpgrade(*http.Request) (any, error) {
	return l.set(func(s *settings) error { s.Upgrading = true; return nil })
}

func (l *leader) endUpgrade(*http.Request) (any, error) {
	return l.set(func(s *settings) error { s.Upgrading = false; return nil })
}

// setStableNodes answers POST /stable/nodenum?number=N. The driver raises the number by itself, so it
// can only be decreased.
func (l *leader) setStableNodes(r *http.Request) (any, error) {
	n, err := intParam(r, "number")
	if err != nil {
		return nil, err
	}
	return l.set(func(s *settings) error {
		if n < 1 || n > s.StableNodes {
			return refuse(http.StatusBadRequest, "stable number of nodes %d: want 1 to %d, the present number; it grows by itself", n, s.StableNodes)
		}
		s.StableNodes = n
		return nil
	})
}

// cancelStep answers DELETE /cluster/steps?partition=NS-N.
func (l *leader) cancelStep(r *http.Request) (any, error) {
	id, err := meta.ParsePartitionID(r.FormValue("partition"))
	if err != nil {
		return nil, err
	}
	if err := l.cancel(id); err != nil {
		return nil, err
	}
	return map[string]string{"cancelled": id.String(), "held_until": time.Now().Add(heldFor).UTC().Format(time.RFC3339)}, nil
}
