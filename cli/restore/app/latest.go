package app

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cdc/base/s3"
	"github.com/zankv/zankv/cdc/base/shell"
	"github.com/zankv/zankv/cli/internal/backup/backupdir"
	"github.com/zankv/zankv/cli/internal/backup/pitr"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/term"
)

// wholeBackups returns the complete backups in a folder, oldest first, if they are of one namespace. After a
// failover, they are of several clusters.
func wholeBackups(dir string) ([]backupdir.Listed, error) {
	if isFolder, _ := backupdir.IsFolder(dir); !isFolder {
		return nil, nil
	}
	// Opening the path reports what is wrong with it. But an outage may be over by then, with the wrong backup chosen.
	all, err := backupdir.List(dir)
	if isOutage(err) {
		return nil, err
	}
	for _, l := range all {
		if isOutage(l.Err) {
			return nil, l.Err
		}
	}
	all = slices.DeleteFunc(all, func(l backupdir.Listed) bool { return l.Manifest == nil || !l.Manifest.Whole() })
	foreign := func(l backupdir.Listed) bool { return l.Manifest.Namespace != all[0].Manifest.Namespace }
	if slices.ContainsFunc(all, foreign) {
		return nil, nil
	}
	slices.SortStableFunc(all, func(a, b backupdir.Listed) int { return a.Manifest.Finished.Compare(b.Manifest.Finished) })
	return all, nil
}

// isOutage reports whether an error is one of S3 or its login that may pass.
func isOutage(err error) bool {
	e, ok := errors.AsType[*s3.Error](err)
	return ok && !e.Final && !errors.Is(err, fs.ErrNotExist)
}

// chooseBackup returns the path of a manifest if there is a choice among the backups of a folder: the one that
// an interrupted run has chosen, or the last one before the moment. Otherwise it returns "".
func chooseBackup(j *job, dir string, to *pitr.Moment) (string, error) {
	all, err := wholeBackups(dir)
	if err != nil {
		return "", err
	}
	if len(all) == 0 || len(all) == 1 && !hasMoment(j.c) {
		return "", nil
	}
	if err := j.lookUp(all[0].Manifest.Namespace); err != nil {
		return "", err
	}
	i := slices.IndexFunc(all, func(l backupdir.Listed) bool {
		return j.attempt.resumable(backupdir.Of(dir, l.Manifest)) != nil
	})
	if i < 0 && hasMoment(j.c) {
		i = lastBefore(all, to)
	}
	if i < 0 {
		return "", nil
	}
	m := all[i].Manifest
	j.say(fmt.Sprintf("starting from %s, a backup of cluster %s from %s, with %s in database 0",
		all[i].Name, m.Cluster, m.Started.UTC().Format(time.RFC3339), term.Count(uint64(m.Keys()), "key")))
	return s3.Join(dir, all[i].Name), nil
}

// lastBefore returns the index of the last backup before a moment, or else 0. It returns -1 for positions among
// the backups of several clusters.
func lastBefore(all []backupdir.Listed, to *pitr.Moment) (last int) {
	for i, l := range all {
		if to.Positions != nil && l.Manifest.Cluster != all[0].Manifest.Cluster {
			return -1
		}
		if !slices.ContainsFunc(l.Manifest.Cuts, func(c backupfmt.Cut) bool { return !to.Follows(&c) }) {
			last = i
		}
	}
	return last
}

// inspectLatest returns an error if --to latest has chosen an archive that may lack the latest writes. An
// operator who names the manifest or the archive has made that choice, and so has an interrupted run.
func (j *job) inspectLatest(target lineage) error {
	c, m := j.c, j.home.Manifest
	if j.chosen == "" || c.String("to") != "latest" || c.IsSet("archive") || j.attempt.resumed != nil {
		return nil
	}
	err := pitr.CheckLatest(c.Context, j.home)
	overwrites := j.namespace == m.Namespace && c.String("table") == ""
	if err == nil && overwrites && target.filled && !target.own {
		err = failure.New(failure.Refused, "", "the archive isn't that of the running cluster %s, "+
			"which got its data through a link and may have taken writes since", j.top.Cluster)
	}
	if err == nil {
		return nil
	}
	return failure.New(failure.Of(err).Code,
		fmt.Sprintf("to restore the end of the archive of %s anyway, use --data %s", m.Cluster, shell.Word(j.chosen)),
		"--to latest may not be the latest state, so nothing was written: %w", err)
}
