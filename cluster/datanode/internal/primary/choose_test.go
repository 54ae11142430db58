//zankv:test system
package primary

import (
	"testing"

	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/nodeapi"
)

// Whatever three nodes name at first, and whichever they take for the leader, one round makes them agree. A
// majority's choice stays.
func TestOneRoundBringsAgreement(t *testing.T) {
	ports := []string{"a", "b", "c", "dead", ""}
	for state := range 5 * 5 * 5 {
		votes := []string{ports[state%5], ports[state/5%5], ports[state/25]}
		var all []candidate
		for i, vote := range votes {
			answer := &nodeapi.Primary{InContact: true, Master: vote}
			all = append(all, candidate{id: meta.NodeID(i + 1), port: ports[i], answer: answer})
		}
		chosen := map[string]bool{}
		for _, own := range votes {
			chosen[chooseHere(all, own, 2, false)] = true
		}
		majority := mostNamed(votes)
		held := len(majority) == 1 && (votes[0] == votes[1] || votes[1] == votes[2] || votes[0] == votes[2])
		if len(chosen) != 1 || chosen["dead"] || chosen[""] || held && !chosen[majority] {
			t.Errorf("after %q the nodes name %v", votes, chosen)
		}
	}
}
