package direct

import (
	"crypto/tls"
	"net"
	"net/http"
	"time"
)

// Foreign returns a client for a server that doesn't belong to the cluster, such as a user's webhook.
// It connects through the environment's proxy if there is one. secure may be nil. It follows no
// redirection, and requests must bring their own time limit in their context.
func Foreign(secure *tls.Config) *http.Client {
	return &http.Client{
		Transport: &http.Transport{
			Proxy: http.ProxyFromEnvironment, DialContext: (&net.Dialer{Timeout: 10 * time.Second}).DialContext, TLSClientConfig: secure, ForceAttemptHTTP2: true,
			TLSHandshakeTimeout: 10 * time.Second, MaxIdleConnsPerHost: 64, IdleConnTimeout: time.Minute, MaxResponseHeaderBytes: 64 << 10,
		},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}
