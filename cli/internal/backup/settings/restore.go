package settings

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/admin"
	"github.com/zankv/zankv/cli/internal/cdc/succession"
	"github.com/zankv/zankv/cluster/peer/profile"
)

// Restorer puts the settings of a backup into a namespace.
type Restorer struct {
	manifest *backupfmt.Manifest
	stored   *profile.Profile
	to       profile.Namespace
	own      *profile.Profile
}

// Open checks a manifest's settings, and that the namespace can be asked. It changes nothing.
func Open(ctx context.Context, m *backupfmt.Manifest, to profile.Namespace) (*Restorer, error) {
	stored, err := profile.Decode(m.Settings.Profile)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", backupfmt.ErrCorrupt, err)
	}
	own, err := to.Export(ctx) // which needs the same rights as a merge
	return &Restorer{manifest: m, stored: stored, to: to, own: own}, err
}

// Result describes a restore of settings.
type Result struct {
	Scripts int `json:"scripts"`
	// Changefeeds were created paused. Failed says why others weren't.
	Changefeeds []string `json:"changefeeds,omitempty"`
	Failed      []string `json:"failed,omitempty"`
	// Kept are the users and settings that still differ from the backup, and the groups.
	Kept []profile.Difference `json:"kept,omitempty"`
}

// Run restores the settings. It may be repeated. Users and the password come last, because they may lock the
// caller out. A later change in the namespace stays, so a restore undoes no revocation that it knows of.
func (r *Restorer) Run(ctx context.Context, service *admin.Client) (*Result, error) {
	result := &Result{Scripts: len(r.manifest.Settings.Scripts)}
	for _, spec := range r.stored.Changefeeds {
		archive := r.manifest.Archive
		if r.own.Changefeed(spec.ID) != nil || archive != nil && archive.Changefeed == spec.ID {
			continue
		}
		if err := r.create(ctx, service, spec); err != nil {
			result.Failed = append(result.Failed, fmt.Sprintf("changefeed %s wasn't created: %v", spec.ID, err))
		} else {
			result.Changefeeds = append(result.Changefeeds, spec.ID)
		}
	}
	scripts := profile.ScriptsOf(r.manifest.Settings.Scripts)
	if err := profile.CopyScripts(ctx, scripts, nil, r.to.AddScripts); err != nil {
		return nil, err
	}
	if err := r.to.Merge(ctx, r.stored, true); err != nil {
		return nil, err
	}
	own, _, err := r.to.Whole(ctx)
	if err != nil {
		return nil, err
	}
	backup := *r.stored
	backup.Cluster = "the backup"
	result.Kept = slices.DeleteFunc(profile.Differences(&backup, own), func(d profile.Difference) bool {
		return d.Kind == profile.KindChangefeed
	})
	return result, nil
}

// create defines a paused changefeed that begins with a snapshot. It continues its Kafka stream only in the
// namespace that the backup was made of, so that a copy can't fence the original.
func (r *Restorer) create(ctx context.Context, service *admin.Client, spec changefeed.Spec) error {
	switch {
	case spec.To != "":
		return errors.New("it ends at a position in the earlier log")
	case strings.Contains(spec.SinkURI, changefeed.Hidden):
		return fmt.Errorf("no backup holds the secrets in its URI, %s", spec.SinkURI)
	}
	same := r.stored.Cluster == r.own.Cluster && r.manifest.Namespace == r.to.Name && r.stored.SamePartitions(r.own)
	if same && spec.Immovable() == "" {
		spec = (&succession.Move{From: r.stored.Cluster, Spec: spec}).Successor(nil)
	} else {
		spec.Takeover, spec.Archive, spec.From = nil, "", changefeed.FromSnapshot
	}
	for number := range database.Count {
		if spec.Namespace == database.Name(r.manifest.Namespace, number) {
			spec.Namespace = database.Name(r.to.Name, number)
			break
		}
	}
	spec.Paused, spec.Runner = true, spec.FittingRunner()
	_, err := service.Create(ctx, spec)
	return err
}
