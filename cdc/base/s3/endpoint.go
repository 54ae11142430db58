package s3

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"
	"github.com/minio/minio-go/v7/pkg/signer"
)

// endpoint says where the requests for a bucket go.
type endpoint struct {
	url         *url.URL
	given       bool   // by the user; otherwise the library picks Amazon's host for the region
	region      string // "" if the server is asked
	lookup      minio.BucketLookupType
	restoreHost string // the host for hostTransport, or "" if the library's is right
}

func endpointOf(at Location) (endpoint, error) {
	at = at.fromEnvironment()
	u, err := server(cmp.Or(at.Endpoint, "https://s3.amazonaws.com"))
	if err != nil {
		return endpoint{}, err
	}
	e := endpoint{url: u, given: at.Endpoint != "", region: cmp.Or(at.Region, s3utils.GetRegionFromURL(*u))}
	if e.region == "" && !strings.HasSuffix(u.Hostname(), ".amazonaws.com") {
		e.region = "us-east-1" // what other servers go by, unless they are told
	}
	inPath := !s3utils.IsVirtualHostSupported(*u, at.Bucket)
	if at.PathStyle != "" {
		inPath, _ = strconv.ParseBool(at.PathStyle) // Parse has checked it
	}
	host := u.Host
	if e.lookup = minio.BucketLookupPath; !inPath {
		e.lookup, host = minio.BucketLookupDNS, at.Bucket+"."+host
	}
	// A directory bucket (S3 Express) has session keys that only the library knows.
	if e.given && s3utils.IsAmazonEndpoint(*u) && !s3utils.IsS3ExpressBucket(at.Bucket) {
		e.restoreHost = host
	}
	return e, nil
}

// client returns a client that sends a request up to a number of times.
func (e endpoint) client(keys *credentials.Credentials, attempts int) (*minio.Core, error) {
	secure := e.url.Scheme == "https"
	connections, err := transport(secure)
	if err != nil {
		return nil, err
	}
	o := &minio.Options{
		Creds: keys, Transport: watchedTransport{connections}, Secure: secure, Region: e.region,
		BucketLookup: e.lookup, MaxRetries: attempts,
	}
	if e.restoreHost != "" {
		o.Transport = hostTransport{e.restoreHost, keys, o.Transport}
	}
	c, err := minio.NewCore(e.url.Host, o)
	if err == nil {
		c.SetS3EnableDualstack(false) // those hosts may bypass a private endpoint
	}
	return c, err
}

// unsignedContent reports whether the signature of an upload leaves the content to its MD5. Without TLS, the library
// would sign each chunk. That sends some bytes for an empty content, and hostTransport can't sign chunks again.
func (e endpoint) unsignedContent(size int64) bool { return size == 0 || e.restoreHost != "" }

// wrongRegion explains an answer that names another region than that of the request. It returns "" for others.
func (e endpoint) wrongRegion(answer *minio.ErrorResponse) string {
	moved := answer.StatusCode == http.StatusMovedPermanently
	if answer.Region == "" || !moved && answer.StatusCode != http.StatusBadRequest {
		return ""
	}
	why := "the bucket is in region " + answer.Region
	switch {
	case e.region != "" && e.region != answer.Region:
		why += fmt.Sprintf(", not %s: set region=%s in the URI", e.region, answer.Region)
		if moved && e.given {
			why += ", and give an endpoint of that region"
		}
		return why
	case moved, answer.Code == "IllegalLocationConstraintException":
		return why + ": give an endpoint of that region"
	}
	return ""
}

// hostTransport sends requests to the host that the user has given. The library replaces most of Amazon's hosts by
// one from its table of regions, and has no option against that.
type hostTransport struct {
	host string
	keys *credentials.Credentials
	next http.RoundTripper
}

// RoundTrip implements http.RoundTripper.
func (t hostTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Host == t.host {
		return t.next.RoundTrip(r)
	}
	keys, err := t.keys.GetWithContext(nil)
	if err != nil {
		return nil, err
	}
	// The signature covers the host. The old one has the region: Credential=KEY/DATE/REGION/s3/aws4_request.
	scope, _, _ := strings.Cut(r.Header.Get("Authorization"), "/s3/aws4_request")
	region := scope[strings.LastIndex(scope, "/")+1:]
	r = r.Clone(r.Context())
	r.Host, r.URL.Host = t.host, t.host
	return t.next.RoundTrip(signer.SignV4(*r, keys.AccessKeyID, keys.SecretAccessKey, keys.SessionToken, region))
}
