package placedriver

import (
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/zankv/zankv/cluster/meta"
)

// learnerRoutes adds the changes that a driver with a learner role makes. It makes no others.
func (d *Driver) learnerRoutes(mux *http.ServeMux) {
	mine := d.opts.LearnerRole != ""
	mux.HandleFunc("POST /learner/start", d.byLeader(mine, (*leader).startAll))
	mux.HandleFunc("POST /learner/stop", d.byLeader(mine, (*leader).stopAll))
	mux.HandleFunc("DELETE /namespace/rmlearner", d.byLeader(mine, (*leader).removeLearner))
}

// learnerState is the answer to GET /learner/state.
type learnerState struct {
	Role    string `json:"role"`
	Started bool   `json:"started"`
	// Nodes are the live nodes of the role. Partitions counts those of the cluster, Placed those
	// that have a learner on each of these nodes, and Left the learners that remain, on whichever
	// node.
	Nodes      []meta.NodeID `json:"nodes"`
	Partitions int           `json:"partitions"`
	Placed     int           `json:"partitions_placed"`
	Left       int           `json:"learners"`
}

// learners answers GET /learner/state.
func (d *Driver) learners(*http.Request) (any, error) {
	if d.opts.LearnerRole == "" {
		return d.otherDrivers(nil)
	}
	v, err := d.known()
	if err != nil {
		return nil, err
	}
	set, err := readSettings(d.opts.Drivers.View().Records, d.initial())
	if err != nil {
		return nil, err
	}
	s := learnerState{Role: d.opts.LearnerRole, Started: !set.LearnersStopped, Nodes: append([]meta.NodeID{}, learnerNodes(v, d.opts.LearnerRole)...)}
	for _, ns := range v.Namespaces {
		for i := range ns.Partitions {
			have := ns.Partitions[i].Placement.Learners[s.Role]
			s.Partitions++
			s.Left += len(have)
			if len(s.Nodes) > 0 && !slices.ContainsFunc(s.Nodes, func(id meta.NodeID) bool { return !slices.Contains(have, id) }) {
				s.Placed++
			}
		}
	}
	return s, nil
}

// otherDrivers refuses a request that is for drivers with a learner role, or for those without.
func (d *Driver) otherDrivers(*http.Request) (any, error) {
	if d.opts.LearnerRole == "" {
		return nil, refuse(http.StatusNotFound, `this is for a placement driver with "learner_role": %q, and this one has none`, meta.RoleLogSyncer)
	}
	return nil, refuse(http.StatusNotFound, "this placement driver only places learners of role %s: ask another one", d.opts.LearnerRole)
}

func (l *leader) startAll(r *http.Request) (any, error) { return l.switchLearners(r, false) }
func (l *leader) stopAll(r *http.Request) (any, error)  { return l.switchLearners(r, true) }

func (l *leader) switchLearners(_ *http.Request, stopped bool) (any, error) {
	_, err := l.set(func(s *settings) error { s.LearnersStopped = stopped; return nil })
	if err != nil {
		return nil, err
	}
	return map[string]any{"role": l.opts.LearnerRole, "started": !stopped}, nil
}

// removeLearner answers DELETE /namespace/rmlearner?namespace=NS&partition=N&nid=ID. The partition
// ** stands for all of the namespace and its databases.
func (l *leader) removeLearner(r *http.Request) (any, error) {
	v, err := l.known()
	if err != nil {
		return nil, err
	}
	ns := v.Namespaces[r.FormValue("namespace")]
	if ns == nil {
		return nil, refuse(http.StatusNotFound, "there is no namespace %.40q", r.FormValue("namespace"))
	}
	chosen, last := slices.Clone(ns.Partitions), len(ns.Partitions)-1
	for _, db := range v.Family(ns.Name) {
		if db.Name != ns.Name && ns.Database == 0 {
			chosen = append(chosen, db.Partitions...)
		}
	}
	if text := r.FormValue("partition"); text != "**" {
		n, err := strconv.Atoi(text)
		if err != nil || n < 0 || n > last {
			return nil, refuse(http.StatusBadRequest, "parameter partition: got %.40q, want 0 to %d, or ** for all", text, last)
		}
		chosen = ns.Partitions[n : n+1]
	}
	node, err := nodeParam(v, r, "nid")
	if err != nil {
		return nil, err
	}
	l.mu.Lock()
	stopped := l.mu.settings.LearnersStopped
	l.mu.Unlock()
	if node.Live && !stopped {
		return nil, refuse(http.StatusConflict, "node %d runs, and would get its learners back: stop it first, or all with POST /learner/stop", node.ID)
	}
	now, removed := time.Now().UnixNano(), 0
	for i := range chosen {
		if !slices.Contains(chosen[i].Placement.Learners[l.opts.LearnerRole], node.ID) {
			continue
		}
		_, err := l.office.UpdatePlacement(r.Context(), chosen[i].Placement.Partition, func(p *meta.Placement) error {
			stopLearners(p, l.opts.LearnerRole, []meta.NodeID{node.ID}, now)
			return nil
		})
		if err != nil {
			return nil, err
		}
		removed++
	}
	l.again()
	return map[string]any{"node_id": node.ID, "removed": removed}, nil
}
