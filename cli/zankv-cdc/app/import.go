package app

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9/logging"
	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/base/textfile"
	"github.com/zankv/zankv/cli/internal/cdc/feeds"
	"github.com/zankv/zankv/cli/internal/cdc/imports"
	"github.com/zankv/zankv/cli/internal/cdc/imports/source"
	nodes "github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/program"
	"github.com/zankv/zankv/cli/internal/term"
)

const importDescription = `Follows Redis 6.2 to 8 or Valkey as a replica, and fills an empty namespace with its
databases and function libraries. Of a Redis Cluster it follows each master. Meanwhile the namespace serves reads, and
refuses clients' writes. The command runs until a cutover; after a break, repeat it.

--cutover compares both sides, stops writes at the source and its replicas, and opens the namespace. If a step fails,
the source takes writes again. Run it beside the importer, on the same machine and with the same --dir. Without a
running importer it does the import itself. Nothing else changes the source.

Examples:
   zankv-cdc import --source redis://10.0.0.9:6379 --nodes 10.0.0.1:12382 --namespace shop --dry-run
   zankv-cdc import --source redis://10.0.0.9:6379 --nodes 10.0.0.1:12382 --namespace shop
   zankv-cdc import --source redis://10.0.0.9:6379 --nodes 10.0.0.1:12382 --namespace shop --cutover

Exit codes:
   0  the namespace is open; with --dry-run: nothing was found
   1  the sides differ, or an error; with --dry-run: something has to be checked
   2  invalid command line, a refused login, or a malformed stream
   3  data or a command stops the import, PSYNC is forbidden, or the namespace has keys
   4  no such namespace; with --abort: no import
   5  the source or the cluster didn't answer, or the cutover took too long
   6  another importer is running, it has another source, or a replica was promoted`

const (
	sourcePasswordEnv = "ZANKV_SOURCE_PASSWORD"
	// importGCPercent collects garbage less often than Go's default. The live heap is small, and all of it is new.
	importGCPercent = 300
	// importMemory makes up for that while the heap holds a large key.
	importMemory = 192 << 20
)

func importCommand() *cli.Command {
	return &cli.Command{
		Name:        "import",
		Usage:       "move the data of a running Redis into a namespace, and then its writers",
		UsageText:   "zankv-cdc import --source URL [--nodes HOST:GRPC[,…]] [--namespace NAME] [--dry-run|--cutover|--abort]",
		Description: importDescription,
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "source", Usage: "`URL` of the server: redis://[USER@]HOST[:PORT], or rediss:// for TLS"},
			&cli.StringFlag{Name: "source-password-file",
				Usage: "`FILE` with the source's password on its first line; or set " + sourcePasswordEnv},
			&cli.StringFlag{Name: "source-ca", Usage: "`FILE` with the source's authorities, in place of the system's"},
			&cli.StringFlag{Name: "source-cert", Usage: "`FILE` with a client certificate for the source"},
			&cli.StringFlag{Name: "source-key", Usage: "`FILE` with its key"},
			nodesFlag(), namespaceFlag(),
			&cli.StringFlag{Name: "dir", DefaultText: "~/.cache/zankv-import",
				Usage: "`DIRECTORY` for the source's dump, and for commands that aren't applied yet"},
			&cli.BoolFlag{Name: "dry-run", Usage: "list what would stop the import or the application, and change nothing"},
			&cli.DurationFlag{Name: "watch", Usage: "let --dry-run also check each master's writes for this `TIME`"},
			&cli.BoolFlag{Name: "start-over", Usage: "replace what was imported by a new copy"},
			&cli.BoolFlag{Name: "users", Usage: "first give the namespace the source's ACL users"},
			&cli.BoolFlag{Name: "cutover", Usage: "end the import, and move the writers"},
			&cli.DurationFlag{Name: "max-pause", Value: 5 * time.Second,
				Usage: "give a cutover up when the source's writers have waited for this `TIME`"},
			&cli.BoolFlag{Name: "writers-stopped", Usage: "let --cutover change nothing at the source: its writers are stopped"},
			&cli.BoolFlag{Name: "without-source", Usage: "let --cutover open the copy of a source that is lost"},
			&cli.BoolFlag{Name: "abort", Usage: "give the import up: empty the namespace, and open it"},
			&cli.BoolFlag{Name: "no-confirm", Usage: "don't ask before --abort"},
			jsonFlag(),
		},
		Action: runImport,
	}
}

func runImport(c *cli.Context) error {
	o, err := importOptions(c)
	if err != nil {
		return err
	}
	defer o.Cluster.Close()
	logging.Disable() // go-redis would repeat the errors that the import reports
	debug.SetGCPercent(importGCPercent)
	if os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(importMemory)
	}
	var line atomic.Pointer[func() string]
	display := term.ShowProgress(c.App.ErrWriter, func() string {
		if current := line.Load(); current != nil {
			return (*current)()
		}
		return "working"
	})
	defer display.End()
	o.Say, o.Progress = display.Say, func(current func() string) { line.Store(&current) }
	switch {
	case c.Bool("dry-run"):
		findings, err := imports.DryRun(c.Context, o)
		if display.End(); err != nil {
			return err
		}
		return printFindings(c, findings)
	case c.Bool("abort"):
		display.End()
		question := "remove all that was imported into namespace " + o.Namespace + ", even if the source is lost?"
		if err := program.Confirm(c, question); err != nil {
			return err
		}
		return failure.Interrupted(imports.Abort(c.Context, o))
	}
	return imports.Run(c.Context, o)
}

func importOptions(c *cli.Context) (o imports.Options, err error) {
	if err := program.NoArguments(c); err != nil {
		return o, err
	}
	modes := slices.DeleteFunc([]string{"dry-run", "cutover", "abort"}, func(name string) bool { return !c.Bool(name) })
	if len(modes) > 1 {
		return o, misused(c, modes[0], fmt.Errorf("it contradicts --%s", modes[1]))
	}
	o = imports.Options{
		Namespace: c.String("namespace"), Password: os.Getenv(direct.PasswordEnv), Dir: c.String("dir"),
		Users: c.Bool("users"), Cutover: c.Bool("cutover"), StartOver: c.Bool("start-over"), Watch: c.Duration("watch"),
	}
	o.MaxPause, o.WritersStopped = c.Duration("max-pause"), c.Bool("writers-stopped")
	switch o.WithoutSource = c.Bool("without-source"); {
	case o.Watch < 0 || o.Watch > 0 && !c.Bool("dry-run"):
		return o, misused(c, "watch", errors.New("want a positive time, and --dry-run"))
	case o.WithoutSource && (!o.Cutover || o.StartOver || o.WritersStopped):
		return o, misused(c, "without-source", errors.New("it needs --cutover, and no option for a living source"))
	case o.WritersStopped && !o.Cutover && !c.Bool("dry-run"):
		return o, misused(c, "writers-stopped", errors.New("it needs --cutover or --dry-run"))
	case o.StartOver && (c.Bool("dry-run") || c.Bool("abort")):
		return o, misused(c, "start-over", fmt.Errorf("it contradicts --%s", modes[0]))
	}
	if o.MaxPause <= 0 {
		return o, misused(c, "max-pause", errors.New("want a positive time"))
	}
	if o.Dir == "" {
		o.Dir, err = os.UserCacheDir()
		o.Dir = filepath.Join(o.Dir, "zankv-import")
	}
	if err == nil {
		o.Dir, err = filepath.Abs(o.Dir)
	}
	if err != nil {
		return o, misused(c, "dir", err)
	}
	if !c.Bool("abort") {
		if o.Source, err = sourceConfig(c); err != nil {
			return o, err
		}
	}
	all, err := addresses(c)
	if err == nil {
		o.Cluster = nodes.Dial(all)
	}
	return o, err
}

// sourceConfig reads the options about the source. Its errors don't repeat the URL, which may have a password.
func sourceConfig(c *cli.Context) (config source.Config, err error) {
	u, err := url.Parse(c.String("source"))
	switch {
	case err != nil, u.Scheme != "redis" && u.Scheme != "rediss", u.Hostname() == "", u.RawQuery != "":
		return config, misused(c, "source", errors.New("want redis://[USER@]HOST[:PORT], or rediss:// for TLS"))
	case !slices.Contains([]string{"", "/", "/0"}, u.Path):
		return config, misused(c, "source", errors.New("it names a database, but an import takes all"))
	}
	config.Address, config.User = net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "6379")), u.User.Username()
	config.Password, _ = u.User.Password()
	config.Network = direct.Network(c.Context)
	config.Password = cmp.Or(config.Password, os.Getenv(sourcePasswordEnv))
	if c.IsSet("source-password-file") {
		if config.Password, err = program.FirstLine(c.String("source-password-file")); err != nil {
			return config, misused(c, "source-password-file", err)
		}
	}
	if config.User != "" && config.Password == "" {
		return config, misused(c, "source", errors.New("its user needs --source-password-file or "+sourcePasswordEnv))
	}
	for _, name := range []string{"source-ca", "source-cert", "source-key"} {
		if u.Scheme == "redis" && c.IsSet(name) {
			return config, misused(c, name, errors.New("it needs a --source with rediss://"))
		}
	}
	if u.Scheme == "rediss" {
		config.TLS, err = sourceTLS(c)
	}
	return config, err
}

func sourceTLS(c *cli.Context) (*tls.Config, error) {
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if c.IsSet("source-ca") {
		text, err := textfile.Read(c.String("source-ca"))
		if config.RootCAs = x509.NewCertPool(); err == nil && !config.RootCAs.AppendCertsFromPEM(text) {
			err = errors.New("it has no certificate")
		}
		if err != nil {
			return nil, misused(c, "source-ca", err)
		}
	}
	if c.IsSet("source-cert") || c.IsSet("source-key") {
		pair, err := textfile.KeyPair(c.String("source-cert"), c.String("source-key"))
		if err != nil {
			return nil, misused(c, "source-cert and --source-key", err)
		}
		config.Certificates = []tls.Certificate{pair}
	}
	return config, nil
}

// printFindings prints the result of a dry run, and returns the failure for its exit code.
func printFindings(c *cli.Context, findings []imports.Finding) (err error) {
	count := map[imports.Weight]int{}
	for _, f := range findings {
		if count[f.Weight]++; !c.Bool("json") {
			fmt.Fprintf(c.App.Writer, "%-5s  %s\n", f.Weight, term.Plain(f.Text))
		}
	}
	if c.Bool("json") {
		err = feeds.JSON(c.App.Writer, map[string]any{"findings": findings})
	}
	switch {
	case err != nil:
		return err
	case count[imports.Stops] > 0:
		return failure.New(failure.Refused, "", "%s would stop the import or the application",
			term.Count(count[imports.Stops], "finding"))
	case count[imports.Check] > 0:
		return failure.New(failure.Unhealthy, "", "check %s before the import", term.Count(count[imports.Check], "finding"))
	}
	fmt.Fprintln(c.App.ErrWriter, "nothing in the data or the source's statistics would stop the import")
	return nil
}
