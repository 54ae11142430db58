package health

import (
	"fmt"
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

// certificate returns the conditions of the certificate of a process, which may have none. node is 0 for
// a placement driver.
func certificate(c *secure.Certificate, now time.Time, node uint64, process string) (all []Finding) {
	if c == nil {
		return nil
	}
	if c.Problem != "" {
		all = append(all, Finding{Code: TLSFiles, Severity: Warning, Fails: true, Node: node,
			patience: patienceElection, // certificate and key are replaced one after the other
			Reason: fmt.Sprintf("%s can't use its TLS files, and continues with the earlier ones: %s",
				process, c.Problem),
			Action: "repair the files; they are reloaded within a second. The process wouldn't start with them"})
	}
	what, end := "the TLS certificate", c.Expires
	soon := end.Sub(now) < min(expiryNotice, end.Sub(c.Issued)/4)
	if c.AuthorityExpires.Sub(now) < expiryNotice && (!soon || c.AuthorityExpires.Before(end)) {
		what, end, soon = "the certificate authority", c.AuthorityExpires, true
	}
	if !soon {
		return all
	}
	f, verb := Finding{Code: TLSExpiring, Severity: Warning, Node: node}, "expires"
	if now.After(end) {
		f.Code, f.Severity, verb = TLSExpired, Critical, "expired"
	}
	f.Reason = fmt.Sprintf("%s of %s %s at %s", what, process, verb, end.UTC().Format(time.RFC3339))
	f.Action = "replace it; no restart is needed. From that time on, new TLS connections fail"
	return append(all, f)
}
