package app

import (
	"errors"
	"fmt"
	"strings"

	"github.com/zankv/zankv/cdc/changefeed/admin"
	"github.com/zankv/zankv/cli/internal/backup/settings"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/term"
	"github.com/zankv/zankv/cluster/peer/profile"
)

// openSettings checks that --settings can be restored. It returns nil without that option.
func (j *job) openSettings() (*settings.Restorer, error) {
	m := j.home.Manifest
	switch held := m != nil && m.Settings != nil; {
	case !j.c.Bool("settings"):
		if held {
			j.say("note: the backup also holds users, settings, scripts and changefeeds; --settings restores them")
		}
		return nil, nil
	case !held:
		return nil, failure.Misuse(errors.New("--settings: the backup has none; backup --settings adds them"))
	}
	r, err := settings.Open(j.c.Context, m, j.cluster.Profile(j.namespace))
	return r, client.Wrong("--settings", err)
}

// restoreSettings comes after the keys, whose connections the backup's password would refuse. r may be nil.
func (j *job) restoreSettings(r *settings.Restorer) error {
	if r == nil {
		return nil
	}
	service, err := admin.Dial(j.nodes)
	if err != nil {
		return err
	}
	defer service.Close()
	if j.settings, err = r.Run(j.c.Context, service); err != nil {
		return client.Wrong("the keys are restored, but not all settings", err)
	}
	j.lacks = append(j.lacks, j.settings.Failed...)
	return nil
}

// describeSettings returns the lines about restored settings. r may be nil.
func describeSettings(r *settings.Result) string {
	if r == nil {
		return ""
	}
	text := fmt.Sprintf("users, settings and %s restored\n", term.Count(r.Scripts, "script"))
	if len(r.Changefeeds) > 0 {
		text += fmt.Sprintf("  paused changefeeds, which begin with a snapshot: %s\n",
			strings.Join(r.Changefeeds, ", "))
	}
	if len(r.Kept) > 0 {
		text += fmt.Sprintf("  not as in the backup, because later changes stay and groups aren't restored: %s\n",
			term.Plain(profile.List(r.Kept)))
	}
	return text
}
