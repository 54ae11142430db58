package feeds

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/standing"
	"github.com/zankv/zankv/cli/internal/term"
)

// Database is a further database of a changefeed's namespace, and the changefeed that carries it.
type Database struct {
	Namespace string `json:"namespace"`
	// Changefeed is a child, or another changefeed into the same servers; "" if the database is
	// left out.
	Changefeed string           `json:"changefeed,omitempty"`
	Child      bool             `json:"child,omitempty"`
	State      changefeed.State `json:"state,omitempty"`
	// Time is Totals.Time of that changefeed.
	Time int64 `json:"time,omitempty"`
}

// DatabaseOf finds the changefeed among others that does for a database what s does for database 0.
func DatabaseOf(s *Status, namespace string, others []Status, now time.Time) Database {
	i := slices.IndexFunc(others, func(o Status) bool {
		if s.Spec.AllDatabases {
			return o.Spec.Namespace == namespace && o.Spec.Parent == s.Spec.ID
		}
		return o.Spec.Namespace == namespace && replaces(&o.Spec, &s.Spec)
	})
	if i < 0 {
		return Database{Namespace: namespace}
	}
	all := standing.Of(&others[i], now)
	return Database{namespace, others[i].Spec.ID, s.Spec.AllDatabases, standing.State(&others[i], all), standing.Total(all).Time}
}

// replaces reports whether other writes to the same servers as s, and protects the data if s does.
func replaces(other, s *changefeed.Spec) bool {
	scheme, hosts := servers(s)
	otherScheme, otherHosts := servers(other)
	return scheme == otherScheme && Protects(other) == Protects(s) &&
		slices.ContainsFunc(hosts, func(h string) bool { return slices.Contains(otherHosts, h) })
}

// servers returns the scheme of a sink, and its hosts or its bucket. All directories have the host
// "".
func servers(s *changefeed.Spec) (scheme string, hosts []string) {
	scheme, rest, _ := strings.Cut(s.SinkURI, "://")
	if end := strings.IndexAny(rest, "/?"); end >= 0 {
		rest = rest[:end]
	}
	return scheme, strings.Split(rest, ",")
}

// Protects reports whether a changefeed keeps a copy from which the data can be recovered: another
// cluster, or an archive of all changes.
func Protects(s *changefeed.Spec) bool {
	return s.IsLink() || s.Restorable() && s.To == ""
}

// Remedy says how a changefeed gets a database that it leaves out.
func Remedy(s *changefeed.Spec, namespace string) string {
	switch {
	case s.AllDatabases:
		return "the data nodes add it by themselves: check that they run this release and reach etcd"
	case s.Runner == changefeed.RunBySyncer:
		return "run zankv-cdc sync of this release, and read its log; if it runs, restart it"
	case s.ValidateAllDatabases() != nil:
		return "create a changefeed with --namespace " + namespace +
			", or one with --all-databases and {namespace} in its sink's name"
	}
	return fmt.Sprintf("zankv-cdc changefeed update -c %s --all-databases", s.ID)
}

// withChildren returns the state of a changefeed together with its children.
func withChildren(state changefeed.State, databases []Database) changefeed.State {
	worse := []changefeed.State{
		changefeed.Finished, changefeed.Normal, changefeed.Paused, changefeed.Warning, changefeed.Failed,
	}
	for _, d := range databases {
		if d.Child && slices.Index(worse, d.State) > slices.Index(worse, state) {
			state = d.State
		}
	}
	return state
}

// Databases writes a line for each further database that is carried, and one for those left out.
func Databases(w io.Writer, s *changefeed.Spec, databases []Database) {
	b := &strings.Builder{}
	var left []string
	for _, d := range databases {
		switch {
		case d.Changefeed == "":
			left = append(left, d.Namespace)
		case d.Time == 0:
			line(b, "database", "%s: changefeed %s, %s", d.Namespace, d.Changefeed, d.State)
		default:
			line(b, "database", "%s: changefeed %s, %s, checkpoint %s",
				d.Namespace, d.Changefeed, d.State, term.Time(d.Time))
		}
	}
	if len(left) > 0 {
		line(b, "leaves out", "%s; to carry: %s", strings.Join(left, ", "), Remedy(s, left[0]))
	}
	io.WriteString(w, b.String())
}
