package app

import (
	"cmp"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/client"

	"github.com/zankv/zankv/cdc/base/bytesize"
	"github.com/zankv/zankv/cli/internal/backup/restore"
	"github.com/zankv/zankv/cli/internal/backup/settings"
	"github.com/zankv/zankv/cli/internal/cdc/feeds"
	"github.com/zankv/zankv/cli/internal/term"
)

// countExisting asks the target which of the keys it has.
func countExisting(j *job) (err error) {
	for _, p := range j.parts {
		if !j.has(p.options.Namespace) {
			continue
		}
		if p.existing, err = restore.CountExisting(j.c.Context, p.options, j.top, j.progress); err != nil {
			return p.named(err)
		}
	}
	return nil
}

// databaseExisting counts the keys that a database of the target has already.
type databaseExisting struct {
	Number int `json:"number"`
	restore.Existing
}

// describeExisting says what would happen to the existing keys of each database, for programs and for people.
func describeExisting(j *job) (all []databaseExisting, text string) {
	fate := "overwritten"
	if j.c.Bool("if-absent") {
		fate = "left alone"
	}
	for _, p := range j.parts {
		number := cmp.Or(client.DatabaseOf(j.top, j.namespace).Number, p.Number)
		all = append(all, databaseExisting{number, p.existing})
		text += fmt.Sprintf("database %d: %s would be %s",
			number, term.Count(uint64(p.existing.Keys), "existing key"), fate)
		if n := p.existing.Unknown; n > 0 {
			text += fmt.Sprintf("; the cluster refused to answer for %d more", n)
		}
		text += "\n"
	}
	return all, text
}

// reportPlan prints what would be restored.
func (j *job) reportPlan() error {
	files := []map[string]any{}
	t := term.NewTable("FILE", ">KEYS", ">SIZE")
	for _, p := range j.parts {
		for i, content := range p.contents {
			name := p.Files[i].Name
			if path := j.c.String("data"); strings.HasSuffix(path, ".rdb") { // not its temporary conversion
				name = filepath.Base(path)
			}
			file := map[string]any{"name": name, "keys": content.Keys, "bytes": content.Bytes}
			if j.several() {
				file["database"] = p.Number
			}
			files = append(files, file)
			t.Row(name, fmt.Sprint(content.Keys), bytesize.Text(content.Bytes))
		}
	}
	w := j.c.App.Writer
	databases, existing := describeExisting(j)
	if j.c.Bool("json") {
		return feeds.JSONLine(w,
			map[string]any{"cluster": j.top.Cluster, "namespace": j.namespace, "files": files, "databases": databases})
	}
	if _, err := t.WriteTo(w); err != nil {
		return err
	}
	_, err := fmt.Fprintf(w, "%sthe files are intact and would be restored into %s of cluster %s\n",
		existing, j.namespace, j.top.Cluster)
	return err
}

// databaseCounts are the results of one database.
type databaseCounts struct {
	Number int `json:"number"`
	restore.Counts
}

// reportCounts prints what was restored: the totals, and each database if there are several.
func (j *job) reportCounts(took time.Duration) error {
	var total struct {
		restore.Counts
		Databases []databaseCounts `json:"databases,omitempty"`
		Settings  *settings.Result `json:"settings,omitempty"`
	}
	total.Settings = j.settings
	for _, p := range j.parts {
		total.Add(p.counts)
		if j.several() {
			total.Databases = append(total.Databases, databaseCounts{p.Number, p.counts})
		}
	}
	if j.c.Bool("json") {
		return feeds.JSONLine(j.c.App.Writer, total)
	}
	text := fmt.Sprintf("%s restored into %s of cluster %s in %s%s\n", term.Count(uint64(total.Restored), "key"),
		j.namespace, j.top.Cluster, term.Seconds(took.Seconds()), leftOut(total.Counts))
	for _, d := range total.Databases {
		text += fmt.Sprintf("  database %d: %s%s\n", d.Number, term.Count(uint64(d.Restored), "key"), leftOut(d.Counts))
	}
	_, err := io.WriteString(j.c.App.Writer, text+describeSettings(j.settings))
	return err
}

// leftOut describes the keys that weren't restored.
func leftOut(counts restore.Counts) (text string) {
	if counts.Existing > 0 {
		text += fmt.Sprintf("; %d exist and were left alone", counts.Existing)
	}
	if counts.Expired > 0 {
		text += fmt.Sprintf("; %d had expired", counts.Expired)
	}
	if counts.Skipped > 0 {
		text += fmt.Sprintf("; %d skipped as too large", counts.Skipped)
	}
	return text
}
