package access

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"

	passwords "github.com/zankv/zankv/cluster/password"
)

var errPassword = errors.New("the namespace has a password: give it by basic authentication, " +
	"as in curl -u NAMESPACE:PASSWORD")

// MayRead returns an error if the sender of a request may not see keys of a namespace. password is
// the namespace's, or "". host is as for HTTP. The rules are those of the gRPC port, and the password
// comes by basic authentication, under any user name. A refusal isn't logged, because monitoring
// systems ask for pages that show keys among other figures.
func (r *Rules) MayRead(host string, req *http.Request, password string) error {
	_, given, _ := req.BasicAuth()
	if password != "" && passwords.Matches(password, []byte(given)) {
		return nil
	}
	// A web page can read the answer only if its own name leads to this process. Browsers send no
	// header by which such a GET could be told from a program's.
	if foreignName(host, req) {
		return fmt.Errorf("the request could come from a web page: use an address or %q in its URL", host)
	}
	to, _ := req.Context().Value(http.LocalAddrContextKey).(net.Addr)
	sender, err := netip.ParseAddrPort(req.RemoteAddr)
	if err != nil || to == nil {
		return nil // not over TCP
	}
	switch from := net.TCPAddrFromAddrPort(sender); {
	case password != "" && !r.Member(from, to):
		return errPassword
	case !r.admits(from, to):
		return fmt.Errorf(`keys are shown only to this machine, the cluster and the networks in "allow": `+
			`add %s to "allow" in the configuration of %s`, ipOf(from), host)
	}
	return nil
}
