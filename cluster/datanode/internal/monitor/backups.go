package monitor

import (
	"errors"
	"fmt"
	"math"
	"net/http"
	"strconv"
	"time"

	"github.com/zankv/zankv/cdc/base/duration"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/monitoring/health"
	"github.com/zankv/zankv/cluster/nodeapi"
)

// noteBackup answers POST /cluster/backups/{namespace}?overdue_seconds=N&succeeded=BOOL.
func (m *Health) noteBackup(w http.ResponseWriter, req *http.Request) {
	seconds, err := duration.Count(req.FormValue("overdue_seconds"), time.Second)
	succeeded, bad := strconv.ParseBool(req.FormValue("succeeded"))
	if err != nil || bad != nil || seconds < 0 || seconds > math.MaxInt32 {
		nodeapi.Refuse(w, http.StatusBadRequest,
			fmt.Errorf("parameters %.80q: want overdue_seconds=NUMBER and succeeded=true or false", req.URL.RawQuery))
		return
	}
	ns, err := m.o.Meta.Update(req.Context(), req.PathValue("namespace"), func(ns *meta.Namespace) error {
		ns.Backups.Note(time.Duration(seconds)*time.Second, succeeded, time.Now())
		return nil
	})
	switch {
	case errors.Is(err, meta.ErrNotFound):
		nodeapi.Refuse(w, http.StatusNotFound, err)
	case err != nil:
		nodeapi.Refuse(w, http.StatusServiceUnavailable, err)
	default:
		nodeapi.Reply(w, map[string]any{"namespace": ns.Name, "overdue_seconds": ns.Backups.OverdueSeconds})
	}
}

func lateBackups(view *meta.View, now time.Time) (all []health.LateBackup) {
	for name, ns := range view.Namespaces {
		if ns.Deleted() || !ns.Backups.Overdue(now) {
			continue
		}
		late := health.LateBackup{Namespace: name}
		if ns.Backups.Succeeded != 0 {
			late.Succeeded = time.Unix(ns.Backups.Succeeded, 0)
		}
		all = append(all, late)
	}
	return all
}

func unfinishedRestores(view *meta.View) (all []health.Restore) {
	for name, ns := range view.Namespaces {
		if !ns.Deleted() && len(ns.Restores) > 0 {
			all = append(all, health.Restore{Namespace: name, Began: ns.Restores.Began()})
		}
	}
	return all
}
