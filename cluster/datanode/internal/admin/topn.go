package admin

import (
	"encoding/base64"
	"net/http"
	"time"
	"unicode/utf8"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/datanode/internal/replicas"
	"github.com/zankv/zankv/cluster/monitoring/tablestats"
	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/cluster/partition/topkeys"
)

func topListsOf(r replicas.Held, enough func() bool) (*nodeapi.TopLists, error) {
	top, err := r.TopKeys(enough)
	if err != nil {
		return nil, err
	}
	return &nodeapi.TopLists{
		Hot: shownKeys(top.Hot, r.Name()), Large: shownKeys(top.Large, r.Name()),
		Enabled: r.TracksTopKeys(), Complete: top.Complete,
	}, nil
}

// shownKeys returns keys as the HTTP API writes them: in base64 if they aren't UTF-8.
func shownKeys(keys []topkeys.Key, partition string) []nodeapi.TopKey {
	all := make([]nodeapi.TopKey, len(keys))
	for i, k := range keys {
		shown := nodeapi.TopKey{Name: k.Name, Count: k.Count, Partition: partition, Tracked: k}
		if len(k.Name) < k.Length {
			shown.Name, shown.Length = wholeRunes(k.Name), k.Length
		}
		if !utf8.ValidString(shown.Name) {
			shown.Name, shown.Encoding = base64.StdEncoding.EncodeToString([]byte(k.Name)), "base64"
		}
		if k.Type != event.TypeNone {
			shown.Type = k.Type.String()
		}
		all[i] = shown
	}
	return all
}

// wholeRunes removes a character that the end of s has cut.
func wholeRunes(s string) string {
	for i := len(s) - 1; i >= max(len(s)-utf8.UTFMax, 0); i-- {
		if utf8.RuneStart(s[i]) && !utf8.FullRuneInString(s[i:]) {
			return s[:i]
		}
	}
	return s
}

// topKeys answers GET /topn/<namespace> with one pair of lists for all its replicas here.
func (sv *Surveys) topKeys(w http.ResponseWriter, req *http.Request) {
	timeout, err := tablestats.ParseTimeout(req.URL.Query())
	if err != nil {
		nodeapi.Refuse(w, http.StatusBadRequest, err)
		return
	}
	name := req.PathValue("namespace")
	s, status, err := sv.scopeOf(req, name, nil)
	if err != nil {
		nodeapi.Refuse(w, status, err)
		return
	}
	end := time.Now().Add(timeout)
	if err := sv.Turn(req.Context(), end); err != nil {
		nodeapi.Refuse(w, http.StatusServiceUnavailable, err)
		return
	}
	sum := nodeapi.TopLists{
		Hot: []nodeapi.TopKey{}, Large: []nodeapi.TopKey{}, Enabled: !sv.TopKeysOff(name).Load(), Complete: true,
	}
	key := func(k *nodeapi.TopKey) *topkeys.Key { return &k.Tracked }
	s.noteErrors(survey(req.Context(), s.replicas, end, func(i int, enough func() bool) error {
		one, err := topListsOf(s.replicas[i], enough)
		if err != nil {
			return err
		}
		sum.Hot = topkeys.Top(append(sum.Hot, one.Hot...), key)
		sum.Large = topkeys.Top(append(sum.Large, one.Large...), key)
		sum.Complete = sum.Complete && one.Complete
		return nil
	}))
	sv.Done()
	sum.Complete = sum.Complete && len(s.missing) == 0
	nodeapi.Reply(w, nodeapi.TopKeys{TopLists: sum, Missing: s.missing, Elsewhere: s.elsewhere})
}

// switchTopKeys answers POST /topn/enable/<namespace> and /topn/disable/<namespace>. The switch also
// holds for replicas and databases that come later.
func (sv *Surveys) switchTopKeys(on bool) http.HandlerFunc {
	return func(w http.ResponseWriter, req *http.Request) {
		name := req.PathValue("namespace")
		namespaces, err := sv.o.Table.Family(name)
		if err != nil {
			nodeapi.Refuse(w, http.StatusNotFound, err)
			return
		}
		changed := map[string]bool{}
		for _, one := range sv.withDatabases(namespaces[0]) {
			changed[one] = sv.TopKeysOff(one).Swap(!on) == on
		}
		for _, ns := range namespaces {
			if changed[ns.Meta.Name] {
				resetTopKeys(ns)
			}
		}
		nodeapi.Reply(w, map[string]any{"namespace": name, "top_n_enabled": on})
	}
}

// withDatabases returns the names of a namespace and of all databases that it has or may get.
func (sv *Surveys) withDatabases(ns *replicas.Namespace) []string {
	names := []string{ns.Meta.Name}
	for number := 1; number < database.Count && ns.Config.Database == 0; number++ {
		name := database.Name(ns.Meta.Name, number)
		if other := sv.o.Table.Lookup(name); other == nil || other.Config.Database == number {
			names = append(names, name)
		}
	}
	return names
}

// clearTopKeys answers POST /topn/clear/<namespace>.
func (sv *Surveys) clearTopKeys(w http.ResponseWriter, req *http.Request) {
	name := req.PathValue("namespace")
	namespaces, err := sv.o.Table.Family(name)
	if err != nil {
		nodeapi.Refuse(w, http.StatusNotFound, err)
		return
	}
	for _, ns := range namespaces {
		resetTopKeys(ns)
	}
	nodeapi.Reply(w, map[string]any{"namespace": name, "top_n_enabled": !sv.TopKeysOff(name).Load()})
}

func resetTopKeys(ns *replicas.Namespace) {
	for i := range ns.Replicas {
		if r := ns.Replicas[i].Load(); r != nil {
			r.ResetTopKeys()
		}
	}
}
