package app

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cdc/base/secure"
	"github.com/zankv/zankv/cli/internal/program"
	"github.com/zankv/zankv/replay/viakafka"
)

// checkTLS returns an error if the credentials don't fit a cluster. The syncer would only ask it again.
func (s *settings) checkTLS(c *cli.Context) error {
	for i, side := range []names{s.Source, s.Target} {
		if viakafka.Is(strings.Join(side, ",")) {
			continue
		}
		if err := program.CheckTLS(c.Context, []string{"source", "target"}[i], side, s.dial); err != nil {
			return err
		}
	}
	return nil
}

// secure lets the syncer's own port speak TLS, with the first certificate. port may be nil.
func (s *settings) secure(c *cli.Context, port *web) error {
	mode, keys := secure.Mode(s.HTTPTLS), s.credentials.Keys()
	certified := keys != nil && keys.Status().Self.TLS
	switch {
	case mode != "" && mode != secure.Accept && mode != secure.Require:
		return misused(c, "http-tls", fmt.Errorf("%q: want accept or require", mode))
	case port == nil:
	case certified && keys.Serves():
		port.listener, port.onlyTLS = keys.Listen(port.listener, "http/1.1"), mode != secure.Accept
	case mode == secure.Require || certified && mode == "":
		return misused(c, "http", errors.New("for TLS on this port, the first file in --tls-cert must name a host, "+
			"as those of zankv certs --syncers do; --http-tls accept serves clear text"))
	}
	return nil
}

func refuseClearText(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if local, _ := req.Context().Value(http.LocalAddrContextKey).(net.Addr); !secure.PeerOf(local).TLS {
			w.Header().Set("Upgrade", "TLS/1.2")
			http.Error(w, "this port requires TLS: use https://", http.StatusUpgradeRequired)
			return
		}
		h.ServeHTTP(w, req)
	})
}
