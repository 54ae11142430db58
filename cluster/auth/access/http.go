package access

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"strings"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cluster/auth/audit"
)

// HTTP returns a handler that passes to mux the requests that table admits, and writes changes and refusals
// to the audit log. It takes no changes from web pages. host is the address or name under which this process
// registered.
func (r *Rules) HTTP(host string, table Table, mux *http.ServeMux) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		unknown, pattern := mux.Handler(req)
		if pattern == "" {
			unknown.ServeHTTP(w, req) // 404 or 405
			return
		}
		c := r.OfRequest(req)
		rule, err := r.Admit(c, table, pattern)
		if err == nil && req.Method != http.MethodGet && req.Method != http.MethodHead {
			err = foreignPage(host, req)
		}
		var changes audit.Request
		answer := &outcome{ResponseWriter: w}
		req = req.WithContext(changes.Context(NewContext(req.Context(), c)))
		if err != nil {
			forbid(answer, err)
		} else {
			mux.ServeHTTP(answer, req)
		}
		if !answer.refused && !rule.Changes {
			return
		}
		e := audit.Entry{
			Who: c.Who, From: c.From, What: req.Method + " " + req.URL.Path, Details: parameters(req),
			Error: answer.failure,
		}
		if answer.refused {
			r.opts.Audit.RecordLimited(e)
		} else {
			r.opts.Audit.Record(changes.Entries(e)...)
		}
	})
}

func forbid(w http.ResponseWriter, err error) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(http.StatusForbidden)
	_ = json.NewEncoder(w).Encode(map[string]string{"message": err.Error()}) // fails only if the client has gone
}

// outcome notes the status of an answer.
type outcome struct {
	http.ResponseWriter
	failure string
	refused bool // for lack of a right or a password
}

// WriteHeader implements http.ResponseWriter.
func (o *outcome) WriteHeader(status int) {
	if status >= http.StatusBadRequest {
		o.failure = fmt.Sprintf("%d %s", status, http.StatusText(status))
	}
	o.refused = status == http.StatusUnauthorized || status == http.StatusForbidden
	o.ResponseWriter.WriteHeader(status)
}

// Explain replaces the status that the audit log gets for an answer, where that would mislead. Call it after
// WriteHeader.
func Explain(w http.ResponseWriter, failure string) {
	if o, ok := w.(*outcome); ok {
		o.failure = failure
	}
}

// Unwrap is for http.ResponseController.
func (o *outcome) Unwrap() http.ResponseWriter { return o.ResponseWriter }

// parameters returns those of an answered request: its query, and its body if the handler read it as a form.
func parameters(req *http.Request) map[string]string {
	form := req.Form
	if form == nil {
		form = req.URL.Query()
	}
	all := map[string]string{}
	for name, values := range form {
		if !strings.ContainsAny(name, "{\" ") { // curl -d calls JSON a form, too
			all[name] = strings.Join(values, ",")
		}
	}
	return all
}

// MayRead returns an error if the sender of a request may not see keys of a namespace. host is as for
// HTTP. A refusal isn't logged, because monitoring systems ask for pages that show keys among other figures.
func (r *Rules) MayRead(host string, req *http.Request, ns Namespace) error {
	c := r.OfRequest(req)
	switch err := r.MayUse(req.Context(), c, ns, Keys); {
	case errors.Is(err, ErrPassword):
		return fmt.Errorf("%w: give it by basic authentication, as in curl -u NAMESPACE:PASSWORD", err)
	case errors.Is(err, ErrAddress):
		return fmt.Errorf(`keys are shown only to this machine, the cluster and the networks in "allow": `+
			`add %s to "allow" in the configuration of %s`, c.host(), host)
	case err != nil:
		return err
	}
	// A web page can read the answer only if its own name leads to this process. Browsers send no
	// header by which such a GET could be told from a program's.
	if !c.named && foreignName(host, req) && !r.broughtPassword(req.Context(), c, ns) {
		return fmt.Errorf("the request could come from a web page: use an address or %q in its URL", host)
	}
	return nil
}

// MayWrite returns an error if the sender of a request may not change a namespace's data.
func (r *Rules) MayWrite(req *http.Request, ns Namespace) error {
	err := r.MayUse(req.Context(), r.OfRequest(req), ns, Rule{Use: Write})
	if errors.Is(err, ErrPassword) {
		return fmt.Errorf("%w: give it as in curl -u :PASSWORD", err)
	}
	return err
}

// foreignPage returns an error for a request that a web page of somebody else may have made a browser
// send. Browsers say which page a request comes from. They let a page of another site add no header of
// its own. A page whose own name leads to this process could, so the request must name the process by
// its address.
func foreignPage(own string, req *http.Request) error {
	if req.Header.Get("Origin") == "" && req.Header.Get("Sec-Fetch-Site") == "" {
		return nil
	}
	if foreignName(own, req) || req.Header.Get(direct.Header) == "" {
		return fmt.Errorf("the request comes from a web page: it needs the header %s, and the node's address instead of a name", direct.Header)
	}
	return nil
}

// foreignName reports whether a request names this process by anything but an address, localhost or
// its own name.
func foreignName(own string, req *http.Request) bool {
	host := req.Host
	if h, _, err := net.SplitHostPort(host); err == nil {
		host = h
	}
	_, err := netip.ParseAddr(host)
	return err != nil && host != "localhost" && host != own
}
