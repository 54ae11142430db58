package monitor

import (
	"fmt"
	"net/http"
	"time"

	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/monitoring/health"
	"github.com/zankv/zankv/cluster/nodeapi"
)

// maxDriverMessage bounds a placement driver's message in bytes: a finding for each of 50,000
// partitions.
const maxDriverMessage = 32 << 20

// hearDriver answers POST /health/driver, by which the elected placement driver tells its findings.
func (m *Health) hearDriver(w http.ResponseWriter, r *http.Request) {
	var told health.Message
	err := nodeapi.ReadBody(w, r, maxDriverMessage, &told)
	if err == nil {
		err = told.Validate()
	}
	if err != nil {
		nodeapi.Refuse(w, http.StatusBadRequest, fmt.Errorf("the body is no message of a placement driver: %w", err))
		return
	}
	m.driver.Store(&health.Driver{Message: told, Heard: time.Now()})
	nodeapi.Reply(w, map[string]int{"findings": len(told.Findings)})
}

// lookAtPlacement compares the replicas with what the metadata wants: those on this node, and the
// number of each partition's.
func (m *Health) lookAtPlacement(p *health.Picture, view *meta.View) {
	running := make(map[string]bool, len(p.Replicas))
	for i := range p.Replicas {
		running[p.Replicas[i].Partition] = true
	}
	for _, part := range view.PlacedOn(m.o.Self.ID) {
		placed := &part.Placement
		name, wanted := placed.Partition.String(), view.Namespaces[placed.Partition.Namespace].Replicas
		if !running[name] && !p.Opening {
			p.Missing = append(p.Missing, name)
		}
		switch {
		case p.Driver.Work != "":
		case len(placed.Nodes) != wanted:
			p.Driver.Work = fmt.Sprintf("%s has %d replicas and should have %d", name, len(placed.Nodes), wanted)
		case len(placed.Learners[meta.RoleJoining]) > 0:
			p.Driver.Work = "a new replica of " + name + " waits for its vote"
		}
	}
}
