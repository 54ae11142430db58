package etcdmeta

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/zankv/zankv/cdc/base/secure"
	"github.com/zankv/zankv/cdc/base/wait"
)

// certificatesEvery is the pause between two looks at the certificates.
const certificatesEvery = 10 * time.Second

// certificateWatch has the certificates on which new connections to etcd depend. It makes handshakes of its own,
// because the client's connections outlive a certificate and its renewal.
type certificateWatch struct {
	store  *Store
	shown  map[string][]*x509.Certificate // by endpoint: the last chain
	latest atomic.Pointer[[]secure.Lifetime]
}

// WatchCertificates begins to watch the client's certificate, those of the members, and their authorities. It returns
// a function that describes them.
func (s *Store) WatchCertificates() func() []secure.Lifetime {
	w := &certificateWatch{store: s, shown: map[string][]*x509.Certificate{}}
	w.latest.Store(new([]secure.Lifetime))
	if s.tls != nil {
		s.wg.Go(func() {
			for w.look(); wait.For(s.ctx, certificatesEvery) == nil; {
				w.look()
			}
		})
	}
	return func() []secure.Lifetime { return *w.latest.Load() }
}

func (w *certificateWatch) look() {
	var all []secure.Lifetime
	if load := w.store.tls.GetClientCertificate; load != nil {
		if own, err := load(nil); err == nil { // otherwise requests fail with that error
			all = secure.Lifetimes(secure.ForEtcd, own.Leaf)
		}
	}
	for _, endpoint := range w.store.opts.Endpoints {
		all = append(all, secure.Lifetimes(secure.OfEtcd, w.ask(endpoint)...)...)
	}
	w.latest.Store(&all)
}

// ask returns a member's chain, or nil if the member doesn't answer.
func (w *certificateWatch) ask(endpoint string) (chain []*x509.Certificate) {
	ctx, cancel := w.store.request(w.store.ctx)
	defer cancel()
	config := w.store.tls.Clone()
	config.VerifyConnection = func(s tls.ConnectionState) error {
		chain = secure.LastingChain(s.VerifiedChains)
		w.shown[endpoint] = chain
		return nil
	}
	err := handshake(ctx, strings.TrimPrefix(endpoint, "https://"), config)
	if refused, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		last := w.shown[endpoint] // its authority may be the one that has expired
		return slices.Concat(refused.UnverifiedCertificates[:1], last[min(1, len(last)):])
	}
	return chain
}
