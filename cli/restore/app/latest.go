package app

import (
	"fmt"
	"slices"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cdc/base/s3"
	"github.com/zankv/zankv/cli/internal/backup/backupdir"
	"github.com/zankv/zankv/cli/internal/backup/pitr"
	"github.com/zankv/zankv/cli/internal/failure"
)

// lastBefore returns the manifest of the last backup before a moment, if the path is a folder with
// complete backups of one namespace. Otherwise it returns "". After a failover, the backups are of
// several clusters.
func lastBefore(path string, to *pitr.Moment, say func(string)) string {
	all, err := backupdir.List(path)
	all = slices.DeleteFunc(all, func(l backupdir.Listed) bool { return l.Manifest == nil || !l.Manifest.Whole() })
	if err != nil || len(all) == 0 {
		return ""
	}
	slices.SortStableFunc(all, func(a, b backupdir.Listed) int { return a.Manifest.Finished.Compare(b.Manifest.Finished) })
	last, mixed := all[0], false
	for _, l := range all {
		m := l.Manifest
		mixed = mixed || m.Cluster != last.Manifest.Cluster
		if m.Namespace != last.Manifest.Namespace || mixed && to.Positions != nil {
			return ""
		}
		if !slices.ContainsFunc(m.Cuts, func(c backupfmt.Cut) bool { return !to.Follows(&c) }) {
			last = l
		}
	}
	if mixed {
		say(fmt.Sprintf("starting from %s, a backup of cluster %s", last.Name, last.Manifest.Cluster))
	}
	return s3.Join(path, last.Name)
}

// inspectLatest returns an error if --to latest has chosen an archive that may lack the latest writes. An
// operator who names the manifest or the archive has made that choice.
func (j *job) inspectLatest(target lineage) error {
	c, m := j.c, j.home.Manifest
	if j.chosen == "" || c.String("to") != "latest" || c.IsSet("archive") {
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
		fmt.Sprintf("to restore the end of the archive of %s anyway, use --data %s", m.Cluster, j.chosen),
		"--to latest may not be the latest state, so nothing was written: %w", err)
}
