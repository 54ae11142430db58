package meta

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/zankv/zankv/cdc/base/database"
)

// maxLeaderDCs bounds the bytes of Namespace.LeaderDCs.
const maxLeaderDCs = 1024

// ErrUnknownDC means that no node is in a data centre that an operator has named.
var ErrUnknownDC = errors.New("no node is in the data centre")

// LeaderDCNames returns the names in LeaderDCs, or nil if any data centre may lead.
func (n *Namespace) LeaderDCNames() []string {
	if n.LeaderDCs == "" {
		return nil
	}
	names := strings.Split(n.LeaderDCs, ",")
	for i := range names {
		names[i] = strings.TrimSpace(names[i])
	}
	return names
}

func (n *Namespace) validateLeaderDCs() error {
	if len(n.LeaderDCs) > maxLeaderDCs || slices.Contains(n.LeaderDCNames(), "") {
		return fmt.Errorf("meta: namespace %s: leader_dcs %.80q: want names of data centres, separated by commas, "+
			"in at most %d bytes", n.Name, n.LeaderDCs, maxLeaderDCs)
	}
	return nil
}

// CheckLeaderDCs returns ErrUnknownDC if a namespace names a data centre that no registered node is in. The names in
// stored are exempt: their nodes may have been removed since, and that must not block other changes.
func (v *View) CheckLeaderDCs(ns *Namespace, stored []string) error {
	if err := ns.validateLeaderDCs(); err != nil {
		return err
	}
	known := v.dataCentres()
	for _, name := range ns.LeaderDCNames() {
		if slices.Contains(known, name) || slices.Contains(stored, name) {
			continue
		}
		if len(known) == 0 {
			return fmt.Errorf("leader_dcs: %w %.80q: no node has the tag dc_info", ErrUnknownDC, name)
		}
		return fmt.Errorf("leader_dcs: %w %.80q: the nodes' tags dc_info are %s",
			ErrUnknownDC, name, strings.Join(known, ", "))
	}
	return nil
}

// dataCentres returns those of the registered nodes, in order.
func (v *View) dataCentres() (names []string) {
	for _, node := range v.Nodes {
		if name := node.Tags["dc_info"]; name != "" {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// LeaderDCs returns the data centres in which a namespace wants its leaders, or nil for any. A database follows its
// namespace.
func (v *View) LeaderDCs(namespace string) []string {
	ns := v.Namespaces[namespace]
	if ns != nil {
		ns = v.Namespaces[database.Home(namespace, ns.Database)]
	}
	if ns == nil {
		return nil
	}
	return ns.LeaderDCNames()
}

// MayLead reports whether a namespace allows its leaders in a node's data centre.
func (v *View) MayLead(namespace string, id NodeID) bool {
	return v.LeaderDCs(namespace) == nil || v.Chosen(namespace, id)
}

// Chosen reports whether a namespace's LeaderDCs name a node's data centre.
func (v *View) Chosen(namespace string, id NodeID) bool {
	node := v.Nodes[id]
	return node != nil && slices.Contains(v.LeaderDCs(namespace), node.Tags["dc_info"])
}
