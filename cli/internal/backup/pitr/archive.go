package pitr

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cdc/archive"
	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/admin"
	"github.com/zankv/zankv/cdc/changefeed/standing"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/cdc/feeds"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/failure"
)

const (
	// patience is how long an archive may take to begin, or to reach the backup's position.
	patience = time.Minute
	// silence is how long the operator waits for it without a word.
	silence = 3 * time.Second
	pause   = 200 * time.Millisecond
	// folderTime is the name of the folder that takes the archive if the wanted one has the archive
	// of an earlier cluster.
	folderTime = "20060102T150405Z"
)

// Archive is the archive of a namespace's changes. A nil Archive stands for none.
type Archive struct {
	client    *admin.Client
	nodes     []string
	cluster   string
	spec      changefeed.Spec
	say       func(string)
	home      *Archive // as in ArchiveOptions
	created   bool     // by this run
	newestGap int64    // before the backup began; see changefeed.Feed.NewestGap
}

// ArchiveOptions say which archive is wanted.
type ArchiveOptions struct {
	// Nodes are gRPC addresses of data nodes.
	Nodes              []string
	Cluster, Namespace string
	// URI is the changefeed's sink. The path of a folder is possible, too.
	URI string
	// Home is the archive of database 0, if Namespace is a further database. A new changefeed then
	// writes to the same place. One that an earlier backup has created keeps its place.
	Home *Archive
	// AllDatabases lets a new changefeed cover databases from their first write on.
	AllDatabases bool
	// Say gets lines for the operator.
	Say func(line string)
}

// OpenArchive finds the changefeed that archives the namespace's changes at the URI. If there is none, it
// creates one and waits until it works in every partition. If that fails, the new changefeed is
// removed again. An existing one is left as it is. The caller closes the Archive.
func OpenArchive(ctx context.Context, o ArchiveOptions) (*Archive, error) {
	uri := o.URI
	if strings.HasPrefix(uri, "/") {
		uri = (&url.URL{Scheme: "file", Path: uri}).String()
	}
	spec := changefeed.Spec{ID: "archive-" + o.Namespace, Namespace: o.Namespace, SinkURI: uri, From: "latest"}
	spec.SetDefaults()
	err := spec.Validate()
	if err == nil {
		err = archive.Check(&spec, o.Cluster)
	}
	if err != nil {
		return nil, failure.New(failure.Invalid, "name the archive, as file:///backup/archive or "+
			"s3://bucket/archive", "--archive: %w", err)
	}
	service, err := admin.Dial(o.Nodes)
	if err != nil {
		return nil, err
	}
	spec.AllDatabases = o.AllDatabases
	a := &Archive{client: service, nodes: o.Nodes, cluster: o.Cluster, spec: spec, say: o.Say, home: o.Home}
	if err := a.open(ctx); err != nil {
		return nil, errors.Join(err, service.Close())
	}
	return a, nil
}

// Close closes the connections.
func (a *Archive) Close() error {
	if a == nil {
		return nil
	}
	return a.client.Close()
}

// Noted returns what a backup's manifest says about the archive.
func (a *Archive) Noted() *backupfmt.Archive {
	if a == nil {
		return nil
	}
	return &backupfmt.Archive{URI: a.spec.SinkURI, Changefeed: a.spec.ID}
}

// NeedsBackup reports whether no earlier backup leads to the archive's end, because it is new or has a gap.
func (a *Archive) NeedsBackup() bool { return a != nil && (a.created || a.newestGap != 0) }

// EndGaps ends the gaps that the changefeed had before the backup began, and restarts it in any case. Call it
// when the archives of all databases continue a backup of all keys.
func (a *Archive) EndGaps(ctx context.Context) error {
	if a == nil {
		return nil
	}
	return a.restart(ctx, admin.Change{GapsAccepted: a.newestGap})
}

// follow waits for the changefeed that the nodes keep for this database, as a child of the home's.
func (a *Archive) follow(ctx context.Context) error {
	for deadline := time.Now().Add(patience); ; {
		all, err := a.client.List(ctx, a.spec.Namespace)
		if err != nil {
			return err
		}
		if i := slices.IndexFunc(all, func(s admin.Status) bool { return s.Spec.Parent == a.home.spec.ID }); i >= 0 {
			a.spec = all[i].Spec
			return a.begin(ctx, a.home.created)
		}
		if time.Now().After(deadline) {
			return failure.New(failure.Unhealthy, "zankv-cdc changefeed query -c "+a.home.spec.ID,
				"changefeed %s doesn't archive %s yet", a.home.spec.ID, a.spec.Namespace)
		}
		if err := wait.For(ctx, pause); err != nil {
			return err
		}
	}
}

func (a *Archive) open(ctx context.Context) error {
	if a.home != nil && a.home.spec.AllDatabases {
		return a.follow(ctx)
	}
	all, err := a.client.List(ctx, a.spec.Namespace)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(all, func(s admin.Status) bool {
		at, want := place(s.Spec.SinkURI, a.cluster, &s.Spec), place(a.spec.SinkURI, a.cluster, &s.Spec)
		below, ok := strings.CutPrefix(at, want+"/")
		_, err := time.Parse(folderTime, below)
		return at == want || ok && err == nil
	})
	if i < 0 && a.home != nil {
		a.spec.SinkURI = a.home.spec.SinkURI
		i = slices.IndexFunc(all, func(s admin.Status) bool { return s.Spec.ID == a.spec.ID })
	}
	if i < 0 {
		return a.createSomewhere(ctx)
	}
	found := all[i].Spec
	if options(a.spec.SinkURI) != "" && options(a.spec.SinkURI) != options(found.SinkURI) {
		a.say(fmt.Sprintf("changefeed %s keeps the options of its URI, %s; zankv-cdc changefeed update changes them", found.ID, cmp.Or(options(found.SinkURI), "none")))
	}
	a.spec = found
	if !found.Filter.IsZero() || found.To != "" {
		return failure.New(failure.Invalid, "name another directory",
			"changefeed %s writes to %s, but not all changes", found.ID, shown(found.SinkURI))
	}
	return a.begin(ctx, false)
}

// place names where a changefeed writes to: its URI without options and braces.
func place(uri, cluster string, spec *changefeed.Spec) string {
	u, err := url.Parse(uri)
	if err != nil {
		return uri
	}
	filled := strings.NewReplacer("{cluster}", cluster, "{namespace}", spec.Namespace, "{changefeed}", spec.ID).Replace(u.Path)
	return u.Scheme + "://" + u.Host + path.Clean("/"+filled)
}

// shown returns a URI for people, without its options.
func shown(uri string) string { return strings.TrimSuffix(changefeed.ShownURI(uri), "?…") }

func options(uri string) string {
	_, all, _ := strings.Cut(uri, "?")
	return all
}

// createSomewhere creates the changefeed. After a failover or a rebuild, the old cluster's archive
// stays as it is, because backups still need it. The new one gets a folder below.
func (a *Archive) createSomewhere(ctx context.Context) error {
	taken, err := a.taken(ctx)
	if err != nil {
		return err
	}
	if !taken {
		err := a.create(ctx)
		if f, ok := errors.AsType[*failure.Failure](err); !ok || f.Cause != changefeed.CodeHistory {
			return err
		}
	}
	uri, options, _ := strings.Cut(a.spec.SinkURI, "?")
	a.spec.SinkURI = strings.TrimRight(uri, "/") + "/" + time.Now().UTC().Format(folderTime)
	if options != "" {
		a.spec.SinkURI += "?" + options
	}
	a.say(fmt.Sprintf("%s has the archive of an earlier cluster or namespace, so this one begins in %s", shown(uri), shown(a.spec.SinkURI)))
	return a.create(ctx)
}

// taken reports whether the place has the archive of another history. A changefeed finds that out only
// after it has taken the archive over, which cuts off a cluster that still writes there.
func (a *Archive) taken(ctx context.Context) (bool, error) {
	r, err := Read(a.Noted(), a.cluster, a.spec.Namespace, 0)
	if err != nil {
		return false, nil // the changefeed says what is wrong with the place
	}
	_, history, err := r.End()
	if err != nil {
		return false, err
	}
	cluster := client.Dial(a.nodes)
	defer cluster.Close()
	places, err := cluster.Places(ctx, a.spec.Namespace)
	return err == nil && history.Differs(event.History(places[0].History)), err
}

func (a *Archive) create(ctx context.Context) (err error) {
	_, err = a.client.Create(ctx, a.spec)
	var alone error // why the changefeed can't cover all databases
	if e, ok := errors.AsType[*admin.Error](err); ok && a.spec.AllDatabases && e.Code != admin.Unavailable {
		// The node runs an earlier release, or a database has a changefeed of its own.
		alone, a.spec.AllDatabases = err, false
		_, err = a.client.Create(ctx, a.spec)
	}
	if e, ok := errors.AsType[*admin.Error](err); ok && e.Code == admin.Exists {
		return failure.New(failure.Exists, "use its URI, or remove it with zankv-cdc changefeed remove",
			"changefeed %s has another archive URI", a.spec.ID)
	}
	if err != nil {
		return err
	}
	defer func() {
		if err != nil {
			// The context may have ended.
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), patience)
			defer cancel()
			err = errors.Join(err, a.client.Remove(ctx, a.spec.ID))
		}
	}()
	if err = a.begin(ctx, true); err == nil {
		a.say(fmt.Sprintf("created changefeed %s, which archives all changes to %s", a.spec.ID, shown(a.spec.SinkURI)))
		if a.created = true; alone != nil {
			a.say(fmt.Sprintf("a database that is first used later isn't archived until the next backup: %v", alone))
		}
	}
	return err
}

// begin waits until every partition's start is settled, so that a later backup lies behind it. A
// new changefeed must also have written something. An old one that rests isn't waited for.
func (a *Archive) begin(ctx context.Context, created bool) error {
	next := uint32(0) // the first partition that may not have begun
	for deadline := time.Now().Add(patience); ; {
		s, err := a.client.Get(ctx, a.spec.ID)
		if err != nil {
			return err
		}
		a.newestGap = s.NewestGap()
		for next < s.Partitions && a.begun(&s, next, created) {
			next++
		}
		late := time.Now().After(deadline)
		if next == s.Partitions || !created && (late || stopped(&s)) {
			return nil
		}
		if created {
			err = a.trouble(&s, true)
			if f, ok := errors.AsType[*failure.Failure](err); ok &&
				(f.Cause == changefeed.CodeLogCompacted || f.Cause == changefeed.CodeGap) {
				return nil // the folder had an older archive. A snapshot fills the gap, and may take long
			}
		}
		if err == nil && late {
			err = failure.New(failure.Unhealthy, "check that the nodes run changefeeds, and that all of them and "+
				"this machine see the same directory",
				"%s still has nothing of partition %d", shown(a.spec.SinkURI), next)
		}
		if err == nil {
			err = wait.For(ctx, pause)
		}
		if err != nil {
			return err
		}
	}
}

// begun reports whether a partition's start is settled and, with written, the archive has something
// of it.
func (a *Archive) begun(s *admin.Status, partition uint32, written bool) bool {
	if s.Progress[partition].Position.IsZero() || !written {
		return !s.Progress[partition].Position.IsZero()
	}
	r, err := Read(a.Noted(), a.cluster, a.spec.Namespace, partition)
	if err != nil {
		return false
	}
	until, _, err := r.End()
	return err == nil && until.UnixNano() > s.Spec.Created // the folder may have had an archive before
}

// stopped reports whether the changefeed rests until somebody acts.
func stopped(s *admin.Status) bool {
	switch standing.State(s, standing.Of(s, time.Now())) {
	case changefeed.Paused, changefeed.Failed, changefeed.Finished:
		return true
	}
	return false
}

// trouble returns what keeps the archive from growing, or nil. With all, that includes problems
// which the changefeed may overcome by itself.
func (a *Archive) trouble(s *admin.Status, all bool) error {
	object := feeds.ObjectOf(s, time.Now())
	t := object.Trouble
	switch {
	case object.State == changefeed.Paused:
		return failure.New(failure.Unhealthy, "zankv-cdc changefeed resume -c "+a.spec.ID, "changefeed %s is paused", a.spec.ID)
	case !stopped(s) && !all:
		return nil
	case t != nil && object.State != changefeed.Normal:
		f := failure.New(failure.Unhealthy, t.Action, "changefeed %s: %s", a.spec.ID, t.Reason)
		f.Stage, f.Cause = t.Stage, t.Code
		return f
	case stopped(s):
		return failure.New(failure.Unhealthy, "", "changefeed %s is %s", a.spec.ID, object.State)
	}
	return nil
}
