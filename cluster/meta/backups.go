package meta

import "time"

// BackupWatch says that a namespace is backed up regularly. It is zero if nobody has said so.
type BackupWatch struct {
	// OverdueSeconds is the time without a complete backup after which the cluster reports that.
	OverdueSeconds int64 `json:"OverdueSeconds"`
	// Since is when the watch began, Succeeded the end of the last complete backup or 0. Both are in s since 1970.
	Since     int64 `json:"Since"`
	Succeeded int64 `json:"Succeeded,omitempty"`
}

// Note records that a backup has begun or has succeeded. With overdue 0 the watch ends.
func (w *BackupWatch) Note(overdue time.Duration, succeeded bool, now time.Time) {
	if overdue == 0 {
		*w = BackupWatch{}
		return
	}
	if w.OverdueSeconds = int64(overdue / time.Second); w.Since == 0 {
		w.Since = now.Unix()
	}
	if succeeded {
		w.Succeeded = now.Unix()
	}
}

// Overdue reports whether no backup has succeeded for too long.
func (w *BackupWatch) Overdue(now time.Time) bool {
	return w.OverdueSeconds > 0 && now.Unix()-max(w.Since, w.Succeeded) > w.OverdueSeconds
}
