package app

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cdc/base/bytesize"
	"github.com/zankv/zankv/cli/internal/backup/backupdir"
	"github.com/zankv/zankv/cli/internal/backup/pitr"
	"github.com/zankv/zankv/cli/internal/cdc/feeds"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/term"
)

func verifyCommand() *cli.Command {
	return &cli.Command{
		Name:      "verify",
		Usage:     "check backups and their archives, and show which points in time can be restored",
		UsageText: "backup verify [--json] PATH",
		Description: `PATH is a directory or a manifest. The command reads all files and verifies their checksums.
For each backup, it prints when the partitions were read, and then the points in time that restore --to can recover
with the archives. The exit code is 1 if something is damaged or an archive has a gap.`,
		Flags:  []cli.Flag{&cli.BoolFlag{Name: "json", Usage: "print the result as JSON"}},
		Action: verify,
	}
}

// verified is the result of verify.
type verified struct {
	Backups    []verifiedBackup `json:"backups"`
	Restorable []span           `json:"restorable"`
}

// verifiedBackup is the backup of one database. Its partitions were read between From and To.
type verifiedBackup struct {
	Name  string    `json:"name"`
	Keys  int64     `json:"keys"`
	Bytes int64     `json:"bytes"`
	From  time.Time `json:"from,omitzero"`
	To    time.Time `json:"to,omitzero"`
	State string    `json:"state"` // "intact", or the problem
	read  bool      // its manifest
}

// span is pitr.Moments in JSON.
type span struct {
	From    time.Time `json:"from"`
	To      time.Time `json:"to"`
	Archive string    `json:"archive"`
}

func verify(c *cli.Context) error {
	if c.NArg() != 1 {
		return failure.Misuse(errors.New("verify: name one directory or manifest"))
	}
	dir, all, err := listed(c.Args().First())
	if err != nil {
		return err
	}
	if len(all) == 0 {
		return failure.New(failure.NotFound, "", "%s has no complete backup", c.Args().First())
	}
	result := verified{Restorable: []span{}}
	var whole []pitr.Set
	var unread error // of an archive
	for i := range all {
		state := "intact"
		set, err := intact(c, dir, &all[i])
		if err != nil {
			if c.Context.Err() != nil {
				return err
			}
			state = err.Error()
		} else {
			later, err := laterDatabases(dir, set[0])
			whole, unread = append(whole, slices.Concat(set, later)), cmp.Or(unread, err)
		}
		result.add(all[i].Name, all[i].Manifest, state)
		for j := 1; j < len(set); j++ {
			result.add(backupdir.DatabasesFolder+"/"+set[0].Databases[j-1].Manifest, set[j], state)
		}
	}
	moments, problem := pitr.Restorable(c.Context, whole)
	problem = cmp.Or(problem, unread)
	for _, m := range moments {
		result.Restorable = append(result.Restorable, span{m.From.UTC(), m.To.UTC(), m.Archive})
		if m.Warning != "" {
			fmt.Fprintf(c.App.ErrWriter, "warning: %s: %s\n", m.Archive, m.Warning)
		}
	}
	if damaged := len(all) - len(whole); damaged > 0 {
		problem = errors.Join(failure.New(failure.Error, "", "%d of %s damaged", damaged, term.Count(len(all), "backup")),
			problem)
	}
	if c.Bool("json") {
		return cmp.Or(feeds.JSONLine(c.App.Writer, result), problem)
	}
	return cmp.Or(result.write(c.App.Writer), problem)
}

// laterDatabases returns an empty backup for each database that was first used after a backup.
// restore --to needs their archives, too.
func laterDatabases(dir string, m *backupfmt.Manifest) (later pitr.Set, err error) {
	if m.Archive == nil || m.Databases == nil {
		return nil, nil
	}
	home := &backupdir.Backup{Dir: dir, Manifest: m}
	numbers, err := pitr.Later(home, m.Archive, pitr.Moment{}, func(int) bool { return false })
	for _, number := range numbers {
		later = append(later, pitr.Empty(m, number))
	}
	return later, err
}

// row adds a backup to the table. m is nil if the manifest is damaged.
func (v *verified) add(name string, m *backupfmt.Manifest, state string) {
	b := verifiedBackup{Name: name, State: state, read: m != nil}
	if b.read {
		b.Keys, b.Bytes = m.Keys(), m.Bytes()
		for _, cut := range m.Cuts {
			if b.From.IsZero() || cut.Time.Before(b.From) {
				b.From = cut.Time.UTC()
			}
			if cut.Time.After(b.To) {
				b.To = cut.Time.UTC()
			}
		}
	}
	v.Backups = append(v.Backups, b)
}

func (v *verified) write(w io.Writer) error {
	t := term.NewTable("BACKUP", ">KEYS", ">SIZE", "FROM", "TO", "STATE")
	for _, b := range v.Backups {
		keys, size, from, to := term.None, term.None, term.None, term.None
		if b.read {
			keys, size = fmt.Sprint(b.Keys), bytesize.Text(b.Bytes)
		}
		if !b.From.IsZero() {
			from, to = b.From.Format(time.RFC3339), b.To.Format(time.RFC3339)
		}
		t.Row(b.Name, keys, size, from, to, b.State)
	}
	_, err := t.WriteTo(w)
	for i := 0; err == nil && i < len(v.Restorable); i++ {
		m := &v.Restorable[i]
		from, to := m.From.Format(time.RFC3339), m.To.Format(time.RFC3339)
		line := fmt.Sprintf("restore --to can recover any point in time from %s to %s, with %s", from, to, m.Archive)
		if m.To.Before(m.From) {
			line = fmt.Sprintf("restore --to will recover any point in time from %s on; %s has only reached %s",
				from, m.Archive, to)
		}
		_, err = fmt.Fprintln(w, line)
	}
	return err
}
