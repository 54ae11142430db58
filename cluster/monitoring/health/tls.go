package health

import (
	"fmt"
	"slices"
	"time"

	"github.com/zankv/zankv/cdc/base/secure"
)

// Findings about a process's certificate and authorities.
const (
	TLSFiles    Code = "tls-files"
	TLSExpiring Code = "tls-expiring"
	TLSExpired  Code = "tls-expired"
)

// expiryNotice is how long before its end a certificate is reported. For a short-lived one it is a quarter
// of its life, because tools that renew certificates do so when a third is left.
const expiryNotice = 30 * 24 * time.Hour

// expiry is a certificate that ends soon.
type expiry struct {
	what, action string
	end          time.Time
}

const replaceInPlace = "replace it; no restart is needed"

// renewals has the remedy for each use of a certificate.
var renewals = map[string]string{
	secure.ForEtcd:  "replace the files in etcd_cert_file and etcd_key_file; no restart is needed",
	secure.OfEtcd:   "replace it on etcd's members. A new CA also needs a restart of the members, nodes and drivers",
	secure.ForSink:  "replace the files in the sink's URI, then pause and resume its changefeed",
	secure.OfSink:   "renew it on the sink's server, then pause and resume the changefeed, so that it connects again",
	secure.OfClient: "replace it at its holder, such as a syncer or an operator, who must then connect again",
}

func endsSoon(issued, end, now time.Time) bool {
	return end.Sub(now) < min(expiryNotice, end.Sub(issued)/4)
}

// expiries returns the certificates of a process that end soon. own may be nil.
func expiries(own *secure.Certificate, others []secure.Lifetime, now time.Time, process string) (all []expiry) {
	if own != nil && endsSoon(own.Issued, own.Expires, now) {
		all = append(all, expiry{"the TLS certificate of " + process, replaceInPlace, own.Expires})
	}
	if own != nil && own.AuthorityExpires.Sub(now) < expiryNotice {
		all = append(all, expiry{"the certificate authority of " + process, replaceInPlace, own.AuthorityExpires})
	}
	for _, l := range others {
		if endsSoon(l.Issued, l.Expires, now) {
			what := fmt.Sprintf("at %s, the certificate %s %q", process, l.Use, l.Subject)
			all = append(all, expiry{what, renewals[l.Use], l.Expires})
		}
	}
	return all
}

// certificates returns the conditions of the certificates of a process. node is 0 for a placement driver.
func certificates(
	own *secure.Certificate, others []secure.Lifetime, now time.Time, node uint64, process string,
) (all []Finding) {
	if own != nil && own.Problem != "" {
		all = append(all, Finding{Code: TLSFiles, Severity: Warning, Fails: true, Node: node,
			patience: patienceElection, // certificate and key are replaced one after the other
			Reason: fmt.Sprintf("%s can't use its TLS files, and continues with the earlier ones: %s",
				process, own.Problem),
			Action: "repair the files; they are reloaded within a second. The process wouldn't start with them"})
	}
	soon := expiries(own, others, now, process)
	if len(soon) == 0 {
		return all
	}
	first := slices.MinFunc(soon, func(a, b expiry) int { return a.end.Compare(b.end) })
	f, verb := Finding{Code: TLSExpiring, Severity: Warning, Node: node}, "expires"
	if now.After(first.end) {
		f.Code, f.Severity, verb = TLSExpired, Critical, "expired"
	}
	f.Reason = fmt.Sprintf("%s %s at %s", first.what, verb, first.end.UTC().Format(time.RFC3339))
	if len(soon) > 1 {
		f.Reason += fmt.Sprintf("; it is the first of %d", len(soon))
	}
	f.Action = first.action + ". From that time on, new TLS connections fail"
	return append(all, f)
}
