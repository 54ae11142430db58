package app

import (
	"errors"
	"fmt"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cdc/base/durable"
	"github.com/zankv/zankv/cli/internal/backup/backupdir"
	"github.com/zankv/zankv/cli/internal/cdc/feeds"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/term"
)

// abandon ends all unfinished restores of the target, and removes what they have left beside --data.
func abandon(j *job) error {
	c := j.c
	if j.namespace == "" {
		namespace := namespaceAt(c.String("data"))
		if namespace == "" {
			return failure.Misuse(errors.New("--namespace is missing: name the target of the restore"))
		}
		if err := j.lookUp(namespace); err != nil {
			return err
		}
	}
	a, did := j.attempt, "abandoned"
	if c.Bool("dry-run") {
		did = "would be abandoned"
	}
	for _, r := range a.ledger.Records() {
		if j.say("unfinished: " + r.String()); c.Bool("dry-run") {
			continue
		}
		a.release(r.ID)
		err := a.ledger.Abandon(c.Context, &r)
		for number := 0; number < database.Count && err == nil; number++ {
			err = durable.Remove(a.momentFolder(r.ID, number))
		}
		if err != nil {
			return err
		}
	}
	n := len(a.ledger.Records())
	if c.Bool("json") {
		return feeds.JSONLine(c.App.Writer, map[string]any{"cluster": a.cluster, "namespace": a.home, "abandoned": n})
	}
	_, err := fmt.Fprintf(c.App.Writer, "%s into %s of cluster %s %s; the keys stay as they are\n",
		term.Count(n, "restore"), a.home, a.cluster, did)
	return err
}

// namespaceAt returns the namespace of the backups that a path names, or "" if there isn't exactly one.
func namespaceAt(path string) string {
	if all, err := wholeBackups(path); err == nil && len(all) > 0 {
		return all[0].Manifest.Namespace
	}
	if b, err := backupdir.Open(path); err == nil && b.Manifest != nil {
		return b.Manifest.Namespace
	}
	return ""
}
