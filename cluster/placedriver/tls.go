package placedriver

import (
	"net/http"

	"github.com/zankv/zankv/cdc/base/secure"
)

// tlsModes returns the modes of TLS that are in force in this driver: the newest that it has seen. A store
// that was restored from a backup has older ones until the nodes have corrected it.
func (d *Driver) tlsModes() secure.Modes {
	for {
		known, stored := d.modes.Load(), d.opts.Meta.View().TLS
		if stored.Changed <= known.Changed {
			return known.Or(d.opts.TLSMode)
		}
		d.modes.CompareAndSwap(known, new(stored))
	}
}

// openGate puts TLS below the listener and below Dial. Run returns its error.
func (d *Driver) openGate() {
	o := &d.opts
	d.modes.Store(new(secure.Modes))
	d.gate, d.unfit = secure.NewGate(secure.GateOptions{
		Keys: o.TLS, Cluster: o.ClusterID, Host: o.Self.BroadcastAddr, Modes: d.tlsModes, Logger: o.Logger,
		Dial: d.names.Dial(o.Dial),
	})
	o.Listener, o.Dial = d.gate.Listen(o.Listener, secure.HTTP), d.gate.Dial()
}

// tellTLS answers GET /tls.
func (d *Driver) tellTLS(*http.Request) (any, error) { return d.gate.Report(), nil }

// certificate adds the ends of the driver's certificate, if it has one.
func (g *gauges) certificate(c *secure.Certificate) {
	if c != nil {
		g.add("tls_certificate_expiry_timestamp_seconds", "When the TLS certificate expires", c.Expires.Unix(), nil)
		g.add("tls_authority_expiry_timestamp_seconds", "When its authority expires", c.AuthorityExpires.Unix(), nil)
	}
}
