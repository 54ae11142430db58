package datanode

import (
	"context"
	"net"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/base/secure"
)

// openGate puts TLS below all listeners and below Dial.
func (n *Node) openGate() (err error) {
	o := &n.opts
	n.gate, err = secure.NewGate(secure.GateOptions{
		Keys: o.TLS, Cluster: o.ClusterID, Host: o.Advertise, Modes: n.known.TLSModes, Logger: o.Logger,
		Dial: n.auth.Names.Dial(o.Dial), Others: o.OtherCertificates,
	})
	if err != nil {
		return err
	}
	redis := func(plain map[string]net.Listener) map[string]net.Listener {
		secured := make(map[string]net.Listener, len(plain))
		for namespace, l := range plain {
			secured[namespace] = n.gate.Listen(l, secure.Redis)
		}
		return secured
	}
	l := o.Listeners
	o.Listeners = Listeners{
		Redis: n.gate.Listen(l.Redis, secure.Redis), Namespace: redis(l.Namespace), Cluster: redis(l.Cluster),
		HTTP: n.gate.Listen(l.HTTP, secure.HTTP), GRPC: n.gate.Listen(l.GRPC, secure.GRPC),
		Raft: n.gate.Listen(l.Raft, secure.Raft), Sentinel: redis(l.Sentinel),
	}
	o.Dial = n.gate.Dial()
	return nil
}

// Secure returns the way to connect to a node of this cluster or of another one, with TLS as the mode for
// nodes demands. below makes the connections below TLS, as through a proxy; nil means Options.Dial.
func (n *Node) Secure(below direct.Dial) direct.Dial { return n.gate.DialAny(below) }

// TLSOf returns Secure for the sinks and the syncer of a node, which are made before it. The caller sets
// *node before it calls Run.
func TLSOf(node **Node) direct.NodeTLS {
	return func(below direct.Dial) direct.Dial {
		return func(ctx context.Context, address string) (net.Conn, error) {
			return (*node).Secure(below)(ctx, address)
		}
	}
}
