package placedriver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/base/secure"
	"github.com/zankv/zankv/cluster/auth/access"
	"github.com/zankv/zankv/cluster/auth/audit"
	"github.com/zankv/zankv/cluster/auth/hostnames"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/meta/placement"
	"github.com/zankv/zankv/cluster/placedriver/console"
)

// Options configures a driver.
type Options struct {
	ClusterID string
	// Self is how the driver registers itself. Its version is also shown by GET /info.
	Self     meta.Driver
	Meta     meta.Watcher
	Drivers  meta.Drivers
	Listener net.Listener // of the HTTP API. Run closes it
	// Allow are the networks from which the API takes changes, besides this machine and the cluster's
	// processes. Everybody may ask, except for the names of tables.
	Allow []netip.Prefix
	// DistrustLoopback treats this machine's addresses like any others.
	DistrustLoopback bool
	// OperatorToken makes a caller the operator. If it isn't "", addresses don't. The driver shows it to
	// data nodes, which don't know its address.
	OperatorToken string
	Logger        *slog.Logger
	// Audit records the changes that the API takes. It may be nil.
	Audit *audit.Log
	// LogLevel is the variable that Logger takes its level from. With nil the HTTP API can't change it.
	LogLevel *slog.LevelVar
	// Balance and Window are the settings of a cluster that never had an elected driver.
	Balance bool
	Window  Window
	// Grace is how long a node must be away until its replicas are rebuilt: 16 minutes if it is 0.
	Grace time.Duration
	// Interval is the time between two looks at the cluster: 5 seconds if it is 0.
	Interval time.Duration
	// SampleEvery is the time between two points of the console's plots. With 0 there are no plots.
	SampleEvery time.Duration
	// Doctor checks the changefeeds and links for the console. With nil, the console says that nobody does.
	Doctor console.Doctor
	// LearnerRole makes the driver place the learners of this role, and nothing else. Drivers must
	// be those of the role.
	LearnerRole string
	// Limits: placement.DefaultLimits if it is zero.
	Limits placement.Limits
	// Dial connects to data nodes and other drivers; nil means TCP.
	Dial direct.Dial
	// TLS holds the certificate and the authorities; nil means clear text only. TLSMode holds for clients
	// and nodes while metadata has no modes, and a new cluster stores it; "" means secure.Accept.
	TLS     *secure.Keys
	TLSMode secure.Mode
	// OtherCertificates returns the further certificates whose expiry is reported. It may be nil.
	OtherCertificates func() []secure.Lifetime
	// OnStart is called when Run has accepted the options. It may be nil.
	OnStart func()
}

// Driver is a placement driver. Create it with New.
type Driver struct {
	opts    Options
	client  *client
	console *console.Console
	rules   *access.Rules
	names   *hostnames.Book
	gate    *secure.Gate
	unfit   error                        // why the certificate, or the lack of one, keeps the driver from running
	modes   atomic.Pointer[secure.Modes] // the newest that the store has shown
	survey  surveyor
	judging judging
	leading atomic.Pointer[leader] // nil while another driver is the elected one
}

// UsualSampling is Options.SampleEvery of the programs.
const UsualSampling = 10 * time.Second

// New returns a driver that does nothing until Run.
func New(opts Options) *Driver {
	opts.Grace = cmp.Or(opts.Grace, 16*time.Minute)
	opts.Interval = cmp.Or(opts.Interval, 5*time.Second)
	if opts.Limits == (placement.Limits{}) {
		opts.Limits = placement.DefaultLimits()
	}
	d := &Driver{opts: opts}
	d.names = hostnames.New(d.hosts, nil)
	d.openGate()
	d.client = &client{http: direct.PinTo(opts.ClusterID).HTTP(2, d.opts.Dial)}
	if opts.OperatorToken != "" {
		d.client.http.Transport = bearer{d.client.http.Transport, opts.OperatorToken}
	}
	d.rules = access.New(access.Options{
		Mode:    func() secure.Mode { return d.tlsModes().Nodes },
		Cluster: opts.ClusterID, IsHost: d.names.Has, Allow: opts.Allow, Log: opts.Logger.Warn,
		DistrustLoopback: opts.DistrustLoopback,
		Token:            opts.OperatorToken, Audit: opts.Audit, Passwords: func() []string { return opts.Meta.View().Passwords() },
	})
	d.console = d.newConsole()
	d.survey.init(d.client, opts.Meta, opts.Interval)
	return d
}

// Run serves the HTTP API and takes part in elections until ctx ends. Then it returns nil.
func (d *Driver) Run(ctx context.Context) error {
	if d.unfit != nil {
		return errors.Join(d.unfit, d.opts.Listener.Close())
	}
	if d.opts.OnStart != nil {
		d.opts.OnStart()
	}
	candidacy, err := d.opts.Drivers.Stand(d.opts.Self)
	if err != nil {
		return errors.Join(err, d.opts.Listener.Close())
	}
	server := &http.Server{Handler: d.routes(), ReadHeaderTimeout: 10 * time.Second}
	server.Handler = d.gate.Labeled(d.recipient().HTTP(server.Handler))
	group, ctx := errgroup.WithContext(ctx)
	d.rules.WarnOfLoopback()
	group.Go(func() error { return d.names.Run(ctx) })
	group.Go(func() error { return d.gate.Run(ctx) })
	group.Go(func() error { return d.console.Run(ctx) })
	group.Go(func() error {
		if err := server.Serve(d.opts.Listener); !errors.Is(err, http.ErrServerClosed) {
			return fmt.Errorf("placement driver: HTTP: %w", err)
		}
		return nil
	})
	group.Go(func() error { return errors.Join(d.campaign(ctx, candidacy), server.Close()) })
	return group.Wait()
}

// hosts returns the addresses under which the cluster's processes registered.
func (d *Driver) hosts() (all []hostnames.Host) {
	for _, node := range d.opts.Meta.View().Nodes {
		all = append(all, hostnames.Host{Name: node.BroadcastAddr, Live: node.Live})
	}
	for _, other := range d.opts.Drivers.View().Drivers {
		all = append(all, hostnames.Host{Name: other.BroadcastAddr, Live: true})
	}
	return all
}
