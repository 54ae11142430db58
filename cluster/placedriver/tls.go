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
		Dial: d.names.Dial(o.Dial), Others: o.OtherCertificates,
	})
	o.Listener, o.Dial = d.gate.Listen(o.Listener, secure.HTTP), d.gate.Dial()
}

// tellTLS answers GET /tls.
func (d *Driver) tellTLS(*http.Request) (any, error) { return d.gate.Report(), nil }

// certificates adds the ends of the driver's certificate, if it has one, and those of others.
func (g *gauges) certificates(c *secure.Certificate, others []secure.Lifetime) {
	for _, l := range others {
		g.add("tls_other_expiry_timestamp_seconds", "When a further certificate that is used or shown expires",
			l.Expires.Unix(), map[string]string{"use": l.Use, "subject": l.Subject})
	}
	if c != nil {
		g.add("tls_certificate_expiry_timestamp_seconds", "When the TLS certificate expires", c.Expires.Unix(), nil)
		g.add("tls_authority_expiry_timestamp_seconds", "When its authority expires", c.AuthorityExpires.Unix(), nil)
	}
}
