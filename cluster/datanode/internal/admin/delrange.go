package admin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cluster/auth/audit"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/cluster/resp"
)

const (
	// databasesWait bounds the search for the databases of a namespace.
	databasesWait = 10 * time.Second
	// rangeReportEvery is the time between two lines of progress.
	rangeReportEvery = 500 * time.Millisecond
)

// ranges removes ranges of keys.
type ranges struct{ o *Options }

// deleteRange answers POST /kv/delrange/<namespace>/<table>, for all partitions of the namespace
// and its databases. It stops when the client disconnects, and can be repeated.
func (a ranges) deleteRange(w http.ResponseWriter, req *http.Request) {
	name := req.PathValue("namespace")
	ns := a.o.Table.Lookup(name)
	if ns == nil {
		nodeapi.Refuse(w, http.StatusNotFound, fmt.Errorf("no namespace %.80q in this cluster", name))
		return
	}
	switch err := a.o.Auth.MayWrite(req, ns); {
	case err != nil:
		w.Header().Set("WWW-Authenticate", `Basic realm="zankv"`)
		nodeapi.Refuse(w, http.StatusUnauthorized, err)
		return
	case ns.Meta.Deleted():
		nodeapi.Refuse(w, http.StatusConflict, errors.New(ns.Meta.WhyDeleted()))
		return
	}
	want, err := parseRangeRequest(req, a.o.Limits)
	if err == nil && want.database != allDatabases && ns.Config.Database != 0 {
		err = fmt.Errorf("namespace %s is a database, and has none of its own", name)
	}
	if err != nil {
		nodeapi.Refuse(w, http.StatusBadRequest, err)
		return
	}
	databases, err := a.currentDatabases(req.Context(), &ns.Config, want.database)
	if err != nil {
		nodeapi.Refuse(w, http.StatusServiceUnavailable, fmt.Errorf("nothing was removed: %w", err))
		return
	}
	out := rangeOutput{w: w, lines: want.progress}
	sum, err := a.deleteFromAll(req.Context(), databases, want.keys, out.report)
	out.end(sum, err)
	audit.Describe(req.Context(), map[string]any{
		"namespace": name, "start": want.keys.Start, "end": want.keys.End, "dryrun": sum.DryRun, "keys": sum.Keys,
	}, sum.Message)
}

// deleteFromAll removes a range from one database after the other.
func (a ranges) deleteFromAll(ctx context.Context, databases []*resp.Namespace, keys resp.Range,
	report func(*nodeapi.RangeReply)) (*nodeapi.RangeReply, error) {
	sum := &nodeapi.RangeReply{DryRun: keys.DryRun, Databases: []nodeapi.RangeDatabase{}}
	for _, db := range databases {
		sum.Partitions += db.Partitions
	}
	for i, db := range databases {
		before := *sum
		sum.Databases = append(sum.Databases, nodeapi.RangeDatabase{Database: db.Database})
		keys.Report = func(p resp.RangeProgress) {
			sum.Keys, sum.Counted = before.Keys+p.Keys, p.Tallied
			sum.PartitionsDone, sum.Databases[i].Keys = before.PartitionsDone+p.Partitions, p.Keys
			report(sum)
		}
		removed, err := a.o.Front.DeleteRange(ctx, db, keys)
		if removed > 0 && !keys.DryRun {
			a.o.Logger.Info("removed a range of keys", "namespace", db.Name, "keys", removed, "complete", err == nil,
				"start", fmt.Sprintf("%.80q", keys.Start), "end", fmt.Sprintf("%.80q", keys.End))
		}
		if err != nil {
			return sum, err
		}
	}
	return sum, nil
}

// currentDatabases returns a namespace and its databases, or the one with a number if it exists. This
// node's view may lack a database that already has keys, so it asks about each that it doesn't know.
func (a ranges) currentDatabases(ctx context.Context, home *resp.Namespace, only int) ([]*resp.Namespace, error) {
	if home.Database != 0 || only == 0 {
		return []*resp.Namespace{home}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, databasesWait)
	defer cancel()
	var all [database.Count]*resp.Namespace
	if only == allDatabases {
		all[0] = home
	}
	var group errgroup.Group
	unused := a.o.Databases.NewUnused()
	for number := 1; number < database.Count; number++ {
		if only != allDatabases && only != number {
			continue
		}
		group.Go(func() error {
			absent, err := unused.Absent(ctx, home.Name, number)
			if err == nil && !absent {
				err = unused.Await(ctx, home.Name, number)
			}
			if err != nil {
				return fmt.Errorf("database %d of %s can't be found: %w", number, home.Name, err)
			}
			db := a.o.Table.Lookup(database.Name(home.Name, number))
			if db != nil && db.Config.Database == number && !db.Meta.Deleted() {
				all[number] = &db.Config
			}
			return nil
		})
	}
	err := group.Wait()
	return slices.DeleteFunc(all[:], func(db *resp.Namespace) bool { return db == nil }), err
}

// rangeOutput writes the answer. With lines, progress comes first, and each object is one line.
type rangeOutput struct {
	w     http.ResponseWriter
	lines bool
	last  time.Time // of the last line; zero before the first
}

func (o *rangeOutput) report(sum *nodeapi.RangeReply) {
	if o.lines && sum.Keys+sum.Counted > 0 && time.Since(o.last) >= rangeReportEvery {
		o.line(sum)
	}
}

// line ignores errors: a client that has disconnected ends the request's context.
func (o *rangeOutput) line(sum *nodeapi.RangeReply) {
	o.last = time.Now()
	o.w.Header().Set("Content-Type", "application/x-ndjson")
	_ = json.NewEncoder(o.w).Encode(sum)
	_ = http.NewResponseController(o.w).Flush()
}

func (o *rangeOutput) end(sum *nodeapi.RangeReply, err error) {
	status := http.StatusOK
	switch sum.Done, sum.Counted = err == nil, 0; {
	case err == nil:
	case strings.HasPrefix(err.Error(), command.ErrSyncerOnly):
		status = http.StatusConflict
		sum.Message = "only the syncer may write here: delete in the cluster that clients write to"
	default:
		status, sum.Message = http.StatusServiceUnavailable, strings.TrimPrefix(err.Error(), "ERR ")
	}
	if err != nil && sum.Keys > 0 && !sum.DryRun {
		sum.Message += fmt.Sprintf(" (%d keys were removed before that; repeat the request for the rest)", sum.Keys)
	}
	if o.lines && (err == nil || !o.last.IsZero()) {
		o.line(sum)
		return
	}
	nodeapi.ReplyStatus(o.w, status, sum)
}
