package placedriver

import "github.com/zankv/zankv/cdc/base/secure"

// tlsModes returns the modes of TLS that are in force in this driver.
func (d *Driver) tlsModes() secure.Modes { return secure.Modes{}.Or(d.opts.TLSMode) }

// openGate puts TLS below the listener and below Dial. Run returns its error.
func (d *Driver) openGate() {
	o := &d.opts
	d.gate, d.unfit = secure.NewGate(secure.GateOptions{
		Keys: o.TLS, Cluster: o.ClusterID, Host: o.Self.BroadcastAddr, Modes: d.tlsModes, Dial: o.Dial, Logger: o.Logger,
	})
	o.Listener, o.Dial = d.gate.Listen(o.Listener, secure.HTTP), d.gate.Dial()
}
