package dump

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cli/internal/backup/backupdir"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/term"
)

// toBucket is Run for a location in a bucket. Objects can't grow, so the backup is made in a local
// folder and then uploaded.
func toBucket(ctx context.Context, o Options, top *replaypb.TopologyResponse, progress *Progress) (manifest string, m *backupfmt.Manifest, err error) {
	up, err := backupdir.OpenUpload(ctx, o.Dir)
	if err != nil {
		return "", nil, err
	}
	defer up.Close()
	switch uploads, err := up.RemoveParts(ctx); {
	case err != nil:
		o.Say(fmt.Sprintf("parts of interrupted uploads may stay in the bucket: %v", err)) // they do no harm to the backup
	case uploads > 0:
		o.Say("removed the parts of " + term.Count(uploads, "interrupted upload"))
	}
	if err := o.chooseEdition(ctx, top.Cluster); err != nil {
		return "", nil, err
	}
	want := backupfmt.Manifest{Namespace: o.Namespace, Types: typeNames(o.Types), Date: o.today(o.Now())}
	if o.Table != "" {
		only := backupfmt.Escape(o.Table)
		want.Table = &only
	}
	name := backupfmt.FileName(firstWord(o.Types), want.Date, o.Namespace, o.Table, ".json")
	if manifest, m, err = interruptedUploads(ctx, up, name, o.Say); m != nil || err != nil {
		return manifest, m, err
	}
	if err := up.Vacant(&want); err != nil {
		return "", nil, err
	}
	to := o.Dir
	o.Dir = up.Dir
	local, m, err := Run(ctx, o, top, progress)
	if err != nil {
		return "", nil, err
	}
	o.Say(fmt.Sprintf("uploading the backup to %s", to))
	manifest, err = up.Complete(ctx, filepath.Base(local))
	return manifest, m, err
}

// interruptedUploads completes the uploads of earlier runs. If the wanted backup is among them, it
// is returned.
func interruptedUploads(ctx context.Context, up *backupdir.Upload, want string, say func(string)) (manifest string, m *backupfmt.Manifest, err error) {
	all, err := backupdir.List(up.Dir)
	if err != nil {
		return "", nil, err
	}
	for i := range all {
		if all[i].Err != nil {
			return "", nil, all[i].Err
		}
		say("uploading " + all[i].Name + ", which an earlier run has made")
		uri, err := up.Complete(ctx, all[i].Name)
		if f, ok := errors.AsType[*failure.Failure](err); ok && f.Code == failure.Exists {
			say(f.Message + "; so the earlier run's is removed")
			err = backupdir.Remove(up.Dir, &all[i])
		}
		if err != nil {
			return "", nil, err
		}
		if all[i].Name == want && uri != "" {
			manifest, m = uri, all[i].Manifest
		}
	}
	return manifest, m, nil
}
