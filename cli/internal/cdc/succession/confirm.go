package succession

import (
	"fmt"
	"slices"

	"github.com/zankv/zankv/cdc/kafka"
	"github.com/zankv/zankv/cluster/peer/profile"
)

// Confirm sorts moves whose definitions a link has reported. Any syncer can report any definition, and the nodes
// would send the files and variables that it names to its brokers. So a changefeed with a login moves only if the
// operator has named that login for these brokers: in one of uris, or in a changefeed that to has already.
func Confirm(reported []Move, to *profile.Profile, uris []string) (moves []Move, stays []Stay) {
	uris = slices.Clone(uris)
	for _, own := range to.Changefeeds {
		uris = append(uris, own.SinkURI)
	}
	for _, m := range reported {
		next := m.Successor(nil)
		next.PinTopic() // as the nodes will. It decodes the topic, which may hide options
		if isPermitted(m.Spec.SinkURI, uris) && isPermitted(next.SinkURI, uris) {
			moves = append(moves, m)
			continue
		}
		stays = append(stays, Stay{m.Spec.ID, true, fmt.Sprintf("only the link has reported its URI, %.500q, "+
			"with which the nodes would read and send a secret", m.Spec.SinkURI)})
	}
	return moves, stays
}

func isPermitted(uri string, by []string) bool {
	c, err := kafka.ParseURI(uri)
	return err == nil && (!c.UsesSecrets() || slices.ContainsFunc(by, func(given string) bool {
		known, err := kafka.ParseURI(given)
		return err == nil && known.Permits(c)
	}))
}
