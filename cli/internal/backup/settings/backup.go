// Package settings puts a namespace's users, settings, scripts and changefeeds into a backup, and back.
package settings

import (
	"context"
	"fmt"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cluster/peer/profile"
)

// Read returns the settings for a manifest, and the profile in them.
func Read(ctx context.Context, from profile.Namespace) (*backupfmt.Settings, *profile.Profile, error) {
	p, err := from.Export(ctx)
	if err == nil {
		p.Groups, err = from.Groups(ctx)
	}
	if err != nil {
		return nil, nil, err
	}
	s := &backupfmt.Settings{Profile: p.Encode()}
	return s, p, profile.CopyScripts(ctx, from, nil, func(_ context.Context, codes [][]byte) error {
		s.Scripts = append(s.Scripts, codes...)
		return nil
	})
}

// LeftOut describes what a backup doesn't hold of a profile; "" if it holds all. held says that it has the
// settings. archive is the backup's own, or nil.
func LeftOut(p *profile.Profile, held bool, archive *backupfmt.Archive) string {
	var left []string
	advice := ""
	for _, d := range profile.Differences(p, &profile.Profile{}) {
		name := d.Name
		if d.Kind == profile.KindPassword {
			name = "of the namespace"
		}
		clearText := d.Kind == profile.KindPassword && p.HasClearPassword()
		switch {
		case d.Kind == profile.KindChangefeed && archive != nil && archive.Changefeed == d.Name:
			continue
		case d.Kind == profile.KindGroup:
		case clearText:
			name += " (it has no hash: run placedriver ctl upgrade formats)"
		case held:
			continue
		default:
			advice = ". --settings adds users, settings, scripts and changefeeds"
		}
		left = append(left, d.Kind+" "+name)
	}
	if len(left) == 0 {
		return ""
	}
	return fmt.Sprintf("the backup doesn't hold: %s%s", profile.List(left), advice)
}
