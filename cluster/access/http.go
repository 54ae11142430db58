package access

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"

	"github.com/zankv/zankv/cdc/base/direct"

	passwords "github.com/zankv/zankv/cluster/password"
)

// HTTP refuses requests that change something if they come from a stranger or from a web page.
// Anybody may send requests that only read; a handler that shows keys asks MayRead. host is the
// address or name under which this process registered.
func (r *Rules) HTTP(host string, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if req.Method != http.MethodGet && req.Method != http.MethodHead {
			if err := r.mayChange(host, req); err != nil {
				w.Header().Set("Content-Type", "application/json")
				w.WriteHeader(http.StatusForbidden)
				_ = json.NewEncoder(w).Encode(map[string]string{"message": err.Error()}) // fails only if the client has gone
				return
			}
		}
		next.ServeHTTP(w, req)
	})
}

// Knows reports whether a request may use a namespace with this password, or "" for none. It may if it
// comes from this machine or the cluster, or has the password in HTTP's basic authentication.
func (r *Rules) Knows(req *http.Request, password string) bool {
	_, given, _ := req.BasicAuth()
	if password == "" || passwords.Matches(password, []byte(given)) {
		return true
	}
	to, _ := req.Context().Value(http.LocalAddrContextKey).(net.Addr)
	from, err := netip.ParseAddrPort(req.RemoteAddr)
	return err == nil && to != nil && r.Member(net.TCPAddrFromAddrPort(from), to)
}

func (r *Rules) mayChange(host string, req *http.Request) error {
	if err := foreignPage(host, req); err != nil {
		return err
	}
	to, _ := req.Context().Value(http.LocalAddrContextKey).(net.Addr)
	from, err := netip.ParseAddrPort(req.RemoteAddr)
	if err != nil || to == nil {
		return nil // not over TCP
	}
	if why := r.Refusal(net.TCPAddrFromAddrPort(from), to); why != "" {
		return errors.New(why)
	}
	return nil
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
