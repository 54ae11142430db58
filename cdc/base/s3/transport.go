package s3

import (
	"crypto/x509"
	"fmt"
	"net/http"
	"os"
	"sync"

	"github.com/minio/minio-go/v7"

	"github.com/zankv/zankv/cdc/base/secure"
	"github.com/zankv/zankv/cdc/base/textfile"
)

// bundleVariable names a file with the certificates of the authorities to trust, as for Amazon's
// own tools. Without it, these are the system's.
const bundleVariable = "AWS_CA_BUNDLE"

// transports keep connections for all buckets of the process: one for each bundle, and "" for
// connections without TLS.
var transports struct {
	sync.Mutex
	by map[string]*http.Transport
}

func transport(encrypted bool) (*http.Transport, error) {
	bundle, key := os.Getenv(bundleVariable), ""
	if encrypted {
		key = "bundle " + bundle
	}
	transports.Lock()
	defer transports.Unlock()
	if t := transports.by[key]; t != nil {
		return t, nil
	}
	t, err := minio.DefaultTransport(encrypted)
	if err == nil && encrypted && bundle != "" {
		t.TLSClientConfig.RootCAs, err = authorities(bundle)
	}
	if err != nil {
		return nil, err
	}
	if encrypted {
		secure.WatchSink(t.TLSClientConfig)
	}
	t.ResponseHeaderTimeout = 0 // watchedTransport has the limit
	if transports.by == nil {
		transports.by = map[string]*http.Transport{}
	}
	transports.by[key] = t
	return t, nil
}

func authorities(bundle string) (*x509.CertPool, error) {
	content, err := textfile.Read(bundle)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", bundleVariable, err)
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(content) {
		return nil, fmt.Errorf("%s: %s has no certificate in PEM form", bundleVariable, bundle)
	}
	return pool, nil
}
