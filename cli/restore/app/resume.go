package app

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cdc/base/s3"
	"github.com/zankv/zankv/cdc/base/shell"
	clusterclient "github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cli/internal/backup/backupdir"
	"github.com/zankv/zankv/cli/internal/backup/pitr"
	"github.com/zankv/zankv/cli/internal/backup/unfinished"
	"github.com/zankv/zankv/cli/internal/failure"
)

// maxNotedTables is the number of tables above which a restore counts as one of all tables.
const maxNotedTables = 32

// attempt relates a run to the unfinished restores of its target. It resumes one, replaces one, or begins its own.
type attempt struct {
	c             *cli.Context
	ledger        *unfinished.Ledger
	cluster, home string // the target; home is the namespace that has the records
	dir           string // of the backup
	selection     string // a digest of the options that say which keys go where

	plan unfinished.Plan
	// identify sets these:
	id      string
	resumed *unfinished.Record // nil if this run decides
}

// openAttempt reads the unfinished restores of a job's target.
func openAttempt(j *job) (*attempt, error) {
	c := j.c
	a := &attempt{c: c, cluster: j.top.Cluster, home: clusterclient.DatabaseOf(j.top, j.namespace).Home}
	data := c.String("data")
	if whole, err := filepath.Abs(data); err == nil && !s3.Is(data) {
		data = whole
	}
	a.dir = data
	if isFolder, _ := backupdir.IsFolder(data); !isFolder {
		a.dir, _ = backupdir.Split(data)
	}
	a.selection = unfinished.Digest(j.namespace, c.String("table"), fmt.Sprint(j.numbers), fmt.Sprintf("%q", j.only))
	a.plan = unfinished.Plan{
		Command: unfinished.Digest(a.selection, c.String("to"), c.String("before"),
			fmt.Sprint(c.Bool("if-absent"), hasMoment(c) || c.IsSet("archive"))),
		Data: unfinished.Digest(data), IfAbsent: c.Bool("if-absent"), Moments: map[int]pitr.Moment{},
	}
	a.ledger = &unfinished.Ledger{
		Cluster: j.cluster.Restores(a.home), Say: j.say, Spare: hidden(a.dir, "unfinished", a.name("")) + "-",
	}
	return a, a.ledger.Read(c.Context)
}

// name returns a name for the files of a restore, which is unique among all targets.
func (a *attempt) name(id string) string { return unfinished.Digest(a.cluster, a.home, id) }

// find returns the first unfinished restore that matches, or nil.
func (a *attempt) find(matches func(r unfinished.Record) bool) *unfinished.Record {
	if i := slices.IndexFunc(a.ledger.Records(), matches); i >= 0 {
		return &a.ledger.Records()[i]
	}
	return nil
}

// resumable returns the restore that this command has begun from a backup, or nil.
func (a *attempt) resumable(b *backupdir.Backup) *unfinished.Record {
	return a.find(func(r unfinished.Record) bool {
		return !a.c.Bool("anew") && r.Command == a.plan.Command && r.Backup == digestOf(b)
	})
}

// digestOf identifies a backup wherever it is stored.
func digestOf(b *backupdir.Backup) string {
	var parts []string
	if m := b.Manifest; m != nil {
		parts = append(parts, m.Cluster, m.Started.UTC().String())
	}
	for _, f := range b.Files {
		if parts = append(parts, f.Name); f.Entry != nil {
			parts = append(parts, f.Entry.SHA256)
		}
	}
	return unfinished.Digest(parts...)
}

// identify finds the restore that a run from a backup belongs to. Whole backups of one namespace replace each
// other. Other files may each have their own keys. Only the first call counts.
func (a *attempt) identify(b *backupdir.Backup) error {
	if a.id != "" {
		return nil
	}
	if a.resumed = a.resumable(b); a.resumed != nil {
		a.id, a.plan = a.resumed.ID, a.resumed.Plan
		return nil
	}
	a.plan.Backup, a.plan.Shown = digestOf(b), shownOptions(a.c)
	a.id = unfinished.Digest(a.selection, a.plan.Backup)
	if m := b.Manifest; m != nil && len(m.Cuts) > 0 && m.Whole() && len(b.Files) == len(m.Files) {
		a.id = unfinished.Digest(a.selection, m.Cluster, m.Namespace)
	}
	same := a.find(func(r unfinished.Record) bool { return r.Command == a.plan.Command && r.Data == a.plan.Data })
	if same == nil {
		return nil
	}
	if a.id = same.ID; a.c.Bool("anew") {
		return nil
	}
	return failure.New(failure.Refused, "bring that backup back, or start from the present one with --anew",
		"%s is unfinished, but its backup is gone; nothing was written", same)
}

// shownOptions returns the options that an operator must repeat. It leaves out patterns, which may be keys.
func shownOptions(c *cli.Context) string {
	var words []string
	for _, name := range []string{"data", "to", "before", "table", "database"} {
		if c.IsSet(name) {
			words = append(words, "--"+name, shell.Word(c.String(name)))
		}
	}
	if c.IsSet("only") {
		words = append(words, "--only …")
	}
	if c.Bool("if-absent") {
		words = append(words, "--if-absent")
	}
	return strings.Join(words, " ")
}

// noteTables adds the tables that get keys to the plan.
func (a *attempt) noteTables(parts []*part) {
	tables := []string{}
	for _, p := range parts {
		for _, content := range p.contents {
			table := cmp.Or(a.c.String("table"), content.Header.Table)
			if table == "" && !a.c.IsSet("only") { // that file may have any table
				return
			}
			tables = append(tables, unfinished.Digest(table))
		}
	}
	if tables = slices.Compact(slices.Sorted(slices.Values(tables))); len(tables) <= maxNotedTables {
		a.plan.Tables = tables
	}
}

// inspect returns an error if this run would take the half-written keys of another restore for whole ones.
// echoed is the time of the last archived change that may have come from the target.
func (a *attempt) inspect(parts []*part, echoed time.Time) error {
	const choice = "repeat that restore's command, or accept its keys as they are with --abandon"
	a.noteTables(parts)
	for _, r := range a.ledger.Records() {
		overlaps := r.Overlaps(&a.plan)
		switch {
		case a.resumed != nil && r.ID == a.id:
			a.ledger.Say(fmt.Sprintf("continuing %s, with its backup and its point in time", &r))
		case a.resumed == nil && overlaps && echoed.After(r.Began):
			return failure.New(failure.Refused, "use --before "+r.Began.Format(time.RFC3339Nano)+", "+choice,
				"%s is unfinished, and the archive has its half-written keys; nothing was written", &r)
		case overlaps && a.plan.IfAbsent && !r.IfAbsent:
			return failure.New(failure.Refused, choice,
				"%s is unfinished, and --if-absent would keep its half-written keys; nothing was written", &r)
		case r.ID == a.id:
			a.ledger.Say(fmt.Sprintf("warning: this run replaces %s. Keys that only that one has written stay, "+
				"and may be incomplete", &r))
		default:
			a.ledger.Say(fmt.Sprintf("note: %s is unfinished, too", &r))
		}
	}
	return nil
}

// begin keeps prune away from the backup, and then records the restore in the target. So no record lacks its hold.
func (a *attempt) begin(b *backupdir.Backup) (*unfinished.Run, error) {
	if m := b.Manifest; m != nil && len(m.Cuts) > 0 { // prune leaves other files alone
		hold := backupdir.Hold{Started: m.Started, Cluster: a.cluster, Namespace: a.home}
		if err := backupdir.PutHold(a.c.Context, a.dir, a.name(a.id), hold); err != nil {
			a.ledger.Say("warning: don't run backup prune until this restore has finished, because the backup " +
				"can't be marked as needed: " + err.Error())
		}
	}
	return a.ledger.Begin(a.c.Context, a.id, a.plan)
}

// release lets prune remove the backup of a restore.
func (a *attempt) release(id string) {
	if err := backupdir.RemoveHold(a.dir, a.name(id)); err != nil {
		a.ledger.Say("warning: backup prune will keep the backup: " + err.Error())
	}
}

// momentFolder returns the temporary folder in which a restore brings a database to its moment.
func (a *attempt) momentFolder(id string, number int) string {
	return hidden(a.dir, "moment", fmt.Sprint(a.name(id), number, a.c.Bool("dry-run")))
}
