package health

import (
	"fmt"
	"time"
)

// BackupOverdue means that a namespace's regular backup hasn't succeeded for too long.
const BackupOverdue Code = "backup-overdue"

// LateBackup is a namespace whose backup is overdue. Succeeded is zero if none has succeeded yet.
type LateBackup struct {
	Namespace string
	Succeeded time.Time
}

func lateBackups(p *Picture) (all []Finding) {
	for _, b := range p.LateBackups {
		reason := fmt.Sprintf("the regular backup of namespace %s has never succeeded", b.Namespace)
		if !b.Succeeded.IsZero() {
			reason = fmt.Sprintf("the regular backup of namespace %s last succeeded at %s",
				b.Namespace, b.Succeeded.UTC().Format(time.RFC3339))
		}
		all = append(all, Finding{
			Code: BackupOverdue, Severity: Warning, Fails: true, Partition: b.Namespace, Reason: reason,
			Action: "read the backup's log, and run it again. If it has ended for good, make a last one with " +
				"--overdue-after 0",
		})
	}
	return all
}

// RestoreUnfinished means that a restore is running or was interrupted, so that a namespace lacks some of its keys.
const RestoreUnfinished Code = "restore-unfinished"

// Restore is a namespace with unfinished restores. Began is that of the oldest.
type Restore struct {
	Namespace string
	Began     time.Time
}

func unfinishedRestores(p *Picture) (all []Finding) {
	for _, r := range p.Restores {
		all = append(all, Finding{
			Code: RestoreUnfinished, Severity: Warning, Fails: true, Partition: r.Namespace,
			Reason: fmt.Sprintf("a restore into namespace %s began at %s and hasn't finished, so keys may be missing",
				r.Namespace, r.Began.UTC().Format(time.RFC3339)),
			Action: "if restore isn't running, repeat its command. To accept the keys as they are, add --abandon",
		})
	}
	return all
}
