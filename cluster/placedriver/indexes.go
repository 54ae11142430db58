package placedriver

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/auth/audit"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/store/index"
)

// The definitions of secondary indexes are in the partitions' logs, and any data node changes them in all
// partitions. The elected driver passes operators' changes to a node. It also completes the changes that
// were interrupted, whoever began them: each leader's report in a survey has a digest of its definitions.

const (
	// maxSchemaBytes bounds the body of a request to add an index.
	maxSchemaBytes = 64 << 10
	// completeAgain is the number of intervals between two attempts to complete a namespace's changes.
	completeAgain = 6
)

// addIndex answers POST /cluster/schema/index/add.
func (l *leader) addIndex(r *http.Request) (any, error) {
	ns, table, err := l.indexedTable(r)
	if err != nil {
		return nil, err
	}
	var schema index.Schema
	body := json.NewDecoder(io.LimitReader(r.Body, maxSchemaBytes))
	body.DisallowUnknownFields()
	if err = body.Decode(&schema); err == nil && body.More() {
		err = errors.New("more follows the object")
	}
	if err != nil {
		return nil, refuse(http.StatusBadRequest, `the body: %.200v: want one object like `+
			`{"name":"by_age","index_field":"age","value_type":0}`, err)
	}
	d, err := schema.Definition(table)
	if err != nil {
		return nil, refuse(http.StatusBadRequest, "%s", strings.TrimPrefix(err.Error(), "ERR "))
	}
	audit.Describe(r.Context(), map[string]any{"index": d.Name}, "")
	return l.changeIndex(r.Context(), ns, d.Name, indexRequest{method: http.MethodPost, body: d.Code()})
}

// deleteIndex answers DELETE /cluster/schema/index/del.
func (l *leader) deleteIndex(r *http.Request) (any, error) {
	ns, table, err := l.indexedTable(r)
	if err != nil {
		return nil, err
	}
	name := r.URL.Query().Get("indexname")
	if name == "" {
		return nil, refuse(http.StatusBadRequest, "parameter indexname is missing")
	}
	return l.changeIndex(r.Context(), ns, table+":"+name, indexRequest{method: http.MethodDelete})
}

func (l *leader) changeIndex(ctx context.Context, ns *meta.NamespaceView, name string, q indexRequest) (any, error) {
	q.name, q.within = name, changeWithin
	if err := l.askAnyNode(ctx, ns, q, nil); err != nil {
		return nil, fmt.Errorf("index %.80q of namespace %s: %w", name, ns.Name, err)
	}
	l.opts.Logger.Info("an index was changed", "namespace", ns.Name, "index", name, "deleted", q.body == nil)
	return map[string]string{"namespace": ns.Name, "index": name}, nil
}

// indexedTable checks the parameters that both changes have. They are in the URL, because the body is
// JSON whatever its content type says.
func (l *leader) indexedTable(r *http.Request) (ns *meta.NamespaceView, table string, err error) {
	params := r.URL.Query()
	for _, name := range []string{"namespace", "table", "indextype"} {
		if params.Get(name) == "" {
			return nil, "", refuse(http.StatusBadRequest, "parameter %s is missing", name)
		}
	}
	v, err := l.known()
	if err != nil {
		return nil, "", err
	}
	ns, table = v.Namespaces[params.Get("namespace")], params.Get("table")
	var refused error
	if ns != nil {
		refused = l.rules.MayWrite(r, guarded(v, ns))
	}
	switch kind := params.Get("indextype"); {
	case kind == "json_secondary":
		err = refuse(http.StatusBadRequest, "json_secondary is not supported: index JSON with FT.CREATE … ON JSON")
	case kind != "hash_secondary":
		err = refuse(http.StatusBadRequest, "parameter indextype: got %.40q, want hash_secondary", kind)
	case strings.Contains(table, ":"):
		err = refuse(http.StatusBadRequest, "parameter table: got %.40q, want a name without a colon", table)
	case ns == nil:
		err = refuse(http.StatusNotFound, "there is no namespace %.40q", params.Get("namespace"))
	case refused != nil:
		err = refuse(http.StatusForbidden, "%s", refused)
	case ns.Deleted():
		err = refuse(http.StatusConflict, "%s", ns.WhyDeleted())
	case ns.Database != 0:
		err = refuse(http.StatusBadRequest, "namespace %s is a database, and only database 0 has indexes", ns.Name)
	case !mayHaveIndexes(ns):
		err = refuse(http.StatusConflict, "secondary indexes need a newer event format: "+
			"upgrade all nodes, and run placedriver ctl upgrade formats")
	}
	return ns, table, err
}

func mayHaveIndexes(ns *meta.NamespaceView) bool {
	return ns.Database == 0 && !ns.Deleted() && ns.EventFormat >= event.IndexFormat
}

// completeIndexes completes interrupted changes until the office ends. It leaves a change alone that only
// one survey has seen, because its node is probably still at work.
func (l *leader) completeIndexes() {
	var last *survey
	due := map[string]time.Time{} // by uneven namespace
	for wait.For(l.ctx, l.opts.Interval/2) == nil {
		s := l.survey.last.Load()
		if s == last || s.at.IsZero() {
			continue
		}
		before := due
		last, due = s, map[string]time.Time{}
		for name, ns := range s.view.Namespaces {
			if !mayHaveIndexes(ns) || !s.unevenIndexes(ns) {
				continue
			}
			if at, seen := before[name]; !seen || s.at.Before(at) {
				due[name] = at
			} else if !l.completeIndexesOf(ns) {
				due[name] = time.Now().Add(completeAgain * l.opts.Interval)
			}
		}
	}
}

// completeIndexesOf reports whether it has succeeded.
func (l *leader) completeIndexesOf(ns *meta.NamespaceView) bool {
	var answer struct{ Completed []string }
	q := indexRequest{method: http.MethodPost, path: "/complete", within: changeWithin}
	err := l.askAnyNode(l.ctx, ns, q, &answer)
	if err != nil && l.ctx.Err() == nil {
		l.opts.Logger.Warn("a change of an index can't be completed; retrying", "namespace", ns.Name, "err", err)
	}
	if len(answer.Completed) > 0 {
		l.opts.Logger.Info("completed a change of an index", "namespace", ns.Name, "indexes", answer.Completed)
	}
	return err == nil
}

// unevenIndexes reports whether a namespace's partitions have different definitions. It returns false
// unless all leaders have told theirs, because the latest version may be in any partition.
func (s *survey) unevenIndexes(ns *meta.NamespaceView) (uneven bool) {
	first := ""
	for i := range ns.Partitions {
		g := s.groups[ns.Partitions[i].Placement.Partition]
		if g == nil || g.indexes == "" {
			return false
		}
		first = cmp.Or(first, g.indexes)
		uneven = uneven || g.indexes != first
	}
	return uneven
}
