package secure

import (
	"cmp"
	"crypto/x509"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Lifetime is the validity of a certificate that a process uses or is shown, besides its own Keys.
type Lifetime struct {
	// Use says where the certificate comes from, and Subject names its holder.
	Use, Subject    string
	Issued, Expires time.Time
}

// The values of Lifetime.Use.
const (
	ForEtcd  = "for etcd"
	OfEtcd   = "of etcd"
	ForSink  = "for a sink"
	OfSink   = "of a sink"
	OfClient = "of a client or another cluster"
)

// Lifetimes describes certificates.
func Lifetimes(use string, certificates ...*x509.Certificate) (all []Lifetime) {
	const longest = 200
	for _, c := range certificates {
		subject := cmp.Or(c.Subject.String(), fmt.Sprint(c.DNSNames, c.IPAddresses))
		subject = strings.ToValidUTF8(subject[:min(len(subject), longest)], "")
		all = append(all, Lifetime{use, subject, c.NotBefore, c.NotAfter})
	}
	return all
}

// LastingChain returns the verified chain that is valid longest. A renewed authority may stand beside its older
// certificate.
func LastingChain(chains [][]*x509.Certificate) []*x509.Certificate {
	if len(chains) == 0 {
		return nil
	}
	return slices.MaxFunc(chains, func(a, b []*x509.Certificate) int { return signersEnd(a).Compare(signersEnd(b)) })
}

// signersEnd returns when the first authority of a chain expires.
func signersEnd(chain []*x509.Certificate) time.Time {
	byEnd := func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) }
	return slices.MinFunc(chain[min(1, len(chain)-1):], byEnd).NotAfter
}

// mostLifetimes bounds a list, because each entry becomes a series of a metric.
const mostLifetimes = 100

// soonest sorts lifetimes by their ends, and keeps the first of each use and subject.
func soonest(all []Lifetime) []Lifetime {
	slices.SortFunc(all, func(a, b Lifetime) int {
		return cmp.Or(a.Expires.Compare(b.Expires), cmp.Compare(a.Use, b.Use), cmp.Compare(a.Subject, b.Subject))
	})
	seen := map[[2]string]bool{}
	all = slices.DeleteFunc(all, func(l Lifetime) bool {
		again := seen[[2]string{l.Use, l.Subject}]
		seen[[2]string{l.Use, l.Subject}] = true
		return again
	})
	return all[:min(len(all), mostLifetimes)]
}

// Lifetimes returns the certificates of GateOptions.Others, and those that the other ends of open connections have
// shown. The cluster's nodes report their own.
func (g *Gate) Lifetimes() (all []Lifetime) {
	if g.opts.Others != nil {
		all = slices.Clone(g.opts.Others())
	}
	g.mu.Lock()
	for _, t := range g.mu.accepted {
		if t != nil && (t.holder.Role != Node || t.holder.Cluster != g.opts.Cluster) {
			all = appendValid(all, t.shown)
		}
	}
	g.mu.Unlock()
	return soonest(all)
}

// appendValid appends a certificate that was shown, unless it has expired since. A connection outlives its
// handshake, so the holder may have renewed the certificate long ago.
func appendValid(all []Lifetime, shown Lifetime) []Lifetime {
	if time.Now().After(shown.Expires) {
		return all
	}
	return append(all, shown)
}
