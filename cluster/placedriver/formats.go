package placedriver

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/meta/admin"
)

// raiseFormats answers POST /cluster/upgrade/formats. From then on, leaders write events in the newest
// format that the nodes know. It refuses as long as one of them doesn't know it. Nodes that are gone for
// good, which aren't live and hold nothing, don't count. Passwords are hashed with the switch.
func (l *leader) raiseFormats(r *http.Request) (any, error) {
	v, err := l.known()
	if err != nil {
		return nil, err
	}
	newest, behind := 1, []string{}
	for _, n := range v.Nodes {
		newest = max(newest, n.EventFormat)
	}
	for id, n := range v.Nodes {
		if max(n.EventFormat, 1) < newest && (n.Live || replicasOn(v, id) > 0) {
			behind = append(behind, fmt.Sprintf("node %d (%s)", id, n.Version))
		}
	}
	if slices.Sort(behind); len(behind) > 0 {
		return nil, refuse(http.StatusConflict, "events can't be written in format %d: upgrade %s first", newest, strings.Join(behind, ", "))
	}
	raise := admin.Hasher{}.After(func(ns *meta.Namespace) error {
		if newest > 1 {
			ns.EventFormat = max(ns.EventFormat, newest)
		}
		return nil
	})
	for name := range v.Namespaces {
		if _, err := l.office.Update(r.Context(), name, raise); err != nil {
			return nil, err
		}
	}
	return map[string]int{"event_format": newest}, nil
}
