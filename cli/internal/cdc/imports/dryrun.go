package imports

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/bytesize"
	"github.com/zankv/zankv/cdc/base/private"
	"github.com/zankv/zankv/cli/internal/backup/restore"
	"github.com/zankv/zankv/cli/internal/cdc/imports/source"
	"github.com/zankv/zankv/cli/internal/cdc/imports/spool"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/term"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/command/rdb"
	"github.com/zankv/zankv/cluster/store"
)

// Weight says what a finding of a dry run means.
type Weight string

// The weights.
const (
	Stops Weight = "stops" // the import or the application
	Check Weight = "check" // it may, or it couldn't be checked
	Note  Weight = "note"
)

// Finding is a result of a dry run.
type Finding struct {
	Weight Weight `json:"weight"`
	Text   string `json:"text"`
}

// smallBacklog is a repl-backlog-size that a busy master fills during a restart of the importer.
const smallBacklog = 64 << 20

type dryRun struct {
	*Options
	target   *target
	limits   restore.Limits
	findings []Finding
}

// DryRun returns what would stop an import or the application. It fetches a dump of each master, and changes
// nothing on either side.
func DryRun(ctx context.Context, o Options) ([]Finding, error) {
	t, err := findTarget(ctx, o.Cluster, o.Namespace)
	if err != nil {
		return nil, err
	}
	d := &dryRun{Options: &o, target: t}
	if d.limits, err = o.askLimits(ctx, t); err != nil {
		return nil, err
	}
	if err := d.unlessRefused(t.checkEmpty(ctx)); err != nil {
		return nil, err
	}
	shards, info, err := source.Discover(ctx, &o.Source)
	if note := replicaNote(o.Source.Address, info); note != "" {
		d.add(Note, "%s", note)
	}
	err = d.unlessRefused(err)
	for i := 0; err == nil && i < len(shards); i++ {
		err = d.shard(ctx, shards[i])
	}
	slices.SortStableFunc(d.findings, func(a, b Finding) int {
		order := []Weight{Stops, Check, Note}
		return slices.Index(order, a.Weight) - slices.Index(order, b.Weight)
	})
	return d.findings, err
}

func (d *dryRun) add(w Weight, format string, args ...any) {
	if f := (Finding{w, fmt.Sprintf(format, args...)}); !slices.Contains(d.findings, f) {
		d.findings = append(d.findings, f)
	}
}

// unlessRefused turns a refusal into a finding, and returns other errors.
func (d *dryRun) unlessRefused(err error) error {
	if f, ok := errors.AsType[*failure.Failure](err); ok && f.Code == failure.Refused {
		d.add(Stops, "%v", err)
		return nil
	}
	return err
}

func (d *dryRun) shard(ctx context.Context, s source.Shard) error {
	master := source.NewMaster(&d.Source, s)
	defer master.Close()
	info, err := master.Locate(ctx, "")
	if err != nil {
		return d.unlessRefused(err)
	}
	c := d.Source.Client(master.Address(), 0)
	defer c.Close()
	d.settings(info)
	// In a Redis Cluster the keys of a command share a slot, and so a partition.
	crosses := d.target.cut.Partitions > 1 && (s.Slots == "" || d.target.cut.Hash != store.HashCRC16)
	if err := d.commands(ctx, c, crosses); err != nil {
		d.add(Check, "the application's commands weren't checked: %v", err)
	}
	if err := d.modules(ctx, c); err != nil {
		d.add(Check, "the modules weren't checked: %v", err)
	}
	d.users(ctx, master.Address())
	d.cutover(ctx, c, master, info)
	return d.unlessRefused(d.dump(ctx, master, info))
}

// cutover tries the commands of a cutover, with the settings that the servers have already.
func (d *dryRun) cutover(ctx context.Context, c *redis.Client, master *source.Master, info source.Info) {
	lines := [][]any{{"scan", 0, "count", 1}, {"memory", "usage", "none"}, {"dump", "zankv:none"}, {"pttl", "none"}}
	if info.AtLeast(7, 0) {
		lines = append(lines, []any{"function", "list", "libraryname", "none"})
	}
	for _, line := range lines {
		if err := c.Do(ctx, line...).Err(); err != nil && !errors.Is(err, redis.Nil) && !redis.HasErrorPrefix(err, "MOVED") {
			d.add(Check, "a cutover can't compare the keys with this login: %s: %v", line[0], err)
		}
	}
	if d.WritersStopped {
		return
	}
	if _, _, err := planFence(ctx, &d.Source, master); err != nil {
		d.add(Check, "a cutover can't stop the writers: %s; %s", failure.Of(err).Message, failure.Of(err).Action)
	}
	const hello = "__sentinel__:hello"
	if listeners, err := c.PubSubNumSub(ctx, hello).Result(); err != nil {
		d.add(Note, "whether Sentinel watches the source wasn't checked: %v", err)
	} else if listeners[hello] > 0 {
		d.add(Note, "Sentinel watches the source. A cutover fences the replicas too, and fails if one was promoted. "+
			"Keep --max-pause below down-after-milliseconds, and run SENTINEL REMOVE on each Sentinel afterwards")
	}
}

func (d *dryRun) settings(info source.Info) {
	if size := info.Number("repl_backlog_size"); size < smallBacklog {
		d.add(Note, "repl-backlog-size is %s: if clients write more while the importer is down, the import starts over",
			bytesize.Text(size))
	}
	if policy := info["maxmemory_policy"]; info.Number("maxmemory") > 0 && policy != "noeviction" {
		d.add(Check, "the source evicts keys (%s), and ZanKV never does", policy)
	}
}

// commands checks the commands that the server has run since its start or CONFIG RESETSTAT.
func (d *dryRun) commands(ctx context.Context, c *redis.Client, crosses bool) error {
	stats, err := source.AskInfo(ctx, c, "commandstats")
	if err != nil {
		return err
	}
	var several []string
	for _, field := range slices.Sorted(maps.Keys(stats)) {
		name, calls := strings.TrimPrefix(field, "cmdstat_"), stats.Part(field, "calls")
		main, sub, _ := strings.Cut(name, "|")
		spec := command.Lookup([]byte(main))
		if spec != nil && sub != "" {
			spec = spec.Subcommand([]byte(sub))
		}
		switch {
		case calls == "0":
		case spec == nil || spec.Refusal != "":
			if err := d.lacking(ctx, c, name, calls); err != nil {
				return err
			}
		case crosses && needsOnePartition(spec):
			several = append(several, strings.ToUpper(name))
		}
	}
	if len(several) > 0 {
		d.add(Check, "the keys of each call of %s must be in one of the %d partitions: give them one {hash tag}, or use "+
			"a namespace with one partition", strings.Join(several, ", "), d.target.cut.Partitions)
	}
	return nil
}

// lacking adds the finding for a command that ZanKV lacks or refuses.
func (d *dryRun) lacking(ctx context.Context, c *redis.Client, name, calls string) error {
	described, err := c.Do(ctx, "command", "info", name).Slice()
	if err != nil {
		return fmt.Errorf("COMMAND INFO: %w", err)
	}
	var flags []any
	for _, one := range described {
		if fields, _ := one.([]any); len(fields) > 2 {
			flags, _ = fields[2].([]any)
		}
	}
	name = fmt.Sprintf("%s (calls: %s)", strings.ToUpper(strings.ReplaceAll(name, "|", " ")), calls)
	switch {
	case strings.HasPrefix(name, "MIGRATE "), strings.Contains(name, "ASKING "):
		d.add(Note, "ZanKV lacks %s: move no slots during the import", name)
	case slices.Contains(flags, "write"):
		d.add(Stops, "ZanKV lacks the write command %s", name)
	case slices.Contains(flags, "admin"), strings.HasPrefix(name, "CLUSTER "):
		d.add(Note, "ZanKV lacks the administrative command %s", name)
	default:
		d.add(Stops, "ZanKV lacks %s: the application would get an error", name)
	}
	return nil
}

// needsOnePartition reports whether a command may have several keys, and refuses those of several partitions.
func needsOnePartition(s *command.Spec) bool {
	several := s.LastKey != s.FirstKey || s.NumKeys != 0 || s.MoreKeys != nil
	spreads := s.Gather != command.GatherNone && s.Indivisible == nil || s.Flags&command.RepliesKey != 0
	return several && !spreads || s.Flags&command.Scripted != 0 && s.Scope == command.ScopeKeys
}

func (d *dryRun) modules(ctx context.Context, c *redis.Client) error {
	info, err := c.Info(ctx, "modules").Result()
	for line := range strings.Lines(info) {
		name := source.Info{"": strings.TrimPrefix(line, "module:")}.Part("", "name")
		// Valkey lists its Lua engine.
		if name != "" && !slices.Contains([]string{"ReJSON", "json", "lua"}, name) {
			d.add(Note, "the module %s is loaded: its keys stop the import if the application uses them", name)
		}
	}
	return err
}

func (d *dryRun) users(ctx context.Context, address string) {
	users, err := askUsers(ctx, &d.Source, address)
	if err != nil {
		d.add(Check, "the users weren't checked: %v", err)
	}
	for _, u := range users {
		switch {
		case u.problem == "":
			d.add(Note, "user %q can be taken over with --users", u.name)
		case u.name == "default":
			d.add(Note, "user %q can't be taken over: %s", u.name, u.problem)
		default:
			d.add(Check, "user %q can't be taken over: %s", u.name, u.problem)
		}
	}
}

func (d *dryRun) dump(ctx context.Context, master *source.Master, info source.Info) error {
	link, err := master.Sync(ctx, "", source.Anew)
	if err != nil {
		return err
	}
	defer link.Close()
	defer context.AfterFunc(ctx, link.Close)()
	if err := private.MkdirAll(d.Dir); err != nil {
		return err
	}
	dir, err := os.MkdirTemp(d.Dir, "dry-run-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	sp, err := spool.Open(dir)
	if err != nil {
		return err
	}
	defer sp.Close()
	f, err := private.Create(sp.DumpPath())
	if err != nil {
		return err
	}
	if err := errors.Join(link.ReceiveDump(f), f.Close()); err != nil {
		return err
	}
	if err := receiveFor(link, sp, d.Watch); err != nil {
		return err
	}
	link.Close()
	s, err := surveyDump(ctx, dumpFile{path: f.Name()}, d.limits, func(*rdb.Key) error { return nil })
	if source.Final(err) {
		d.add(Stops, "%v", err)
		return nil
	}
	if refused := s.refused.String(); refused != "" {
		d.add(Stops, "ZanKV can't store %s", refused)
	}
	if dropped := s.dropped.String(); dropped != "" {
		d.add(Check, "not imported: %s", dropped)
	}
	d.add(Note, "%s (%s) has %s; function libraries: %d", link.Address, info.Product(), term.Count(s.keys, "key"),
		len(s.libraries))
	if err != nil || d.Watch == 0 {
		return err
	}
	return d.watch(ctx, link, sp, s.large)
}
