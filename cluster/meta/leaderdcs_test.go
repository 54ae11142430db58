package meta

import (
	"strings"
	"testing"
)

func TestLeaderDCsAreChecked(t *testing.T) {
	for names, valid := range map[string]bool{
		"": true, "east": true, "east, west": true, "east,": false, " ": false, strings.Repeat("a", 1025): false,
	} {
		ns := DefaultNamespace()
		ns.Name, ns.Partitions, ns.Replicas, ns.LeaderDCs = "shop", 1, 3, names
		if err := ns.Validate(); (err == nil) != valid {
			t.Errorf("%.20q: got %v", names, err)
		}
	}
}
