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
	given       bool   // by the user; otherwise the host follows from the region
	region      string // "" if the server is asked
	lookup      minio.BucketLookupType
	correctHost bool   // the library may choose a wrong host
	host        string // the given one, with the bucket's name unless that is in the path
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
	if e.lookup, e.host = minio.BucketLookupPath, u.Host; !inPath {
		e.lookup, e.host = minio.BucketLookupDNS, at.Bucket+"."+u.Host
	}
	// A directory bucket (S3 Express) has session keys that only the library knows.
	e.correctHost = s3utils.IsAmazonEndpoint(*u) && !s3utils.IsS3ExpressBucket(at.Bucket)
	return e, nil
}

// hostFor returns the host of a request that the library has addressed to chosen.
func (e endpoint) hostFor(chosen, region string) string {
	if e.given {
		return e.host
	}
	// The library sends the requests for each region that it doesn't know to us-east-1. A name that can't be a
	// region stays there, because the answer names the bucket's region.
	bucket, fallback := strings.CutSuffix(chosen, "s3.us-east-1.amazonaws.com")
	if host := amazonHost("s3", region); fallback && host != "" {
		return bucket + host
	}
	return chosen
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
	if e.correctHost {
		o.Transport = hostTransport{e, keys, o.Transport}
	}
	c, err := minio.NewCore(e.url.Host, o)
	if err == nil {
		c.SetS3EnableDualstack(false) // those hosts may bypass a private endpoint
	}
	return c, err
}

// unsignedContent reports whether the signature of an upload leaves the content to its MD5. Without TLS, the library
// would sign each chunk. That sends some bytes for an empty content, and hostTransport can't sign chunks again.
func (e endpoint) unsignedContent(size int64) bool { return size == 0 || e.given && e.correctHost }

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

// hostTransport sends requests to the endpoint's host. The library replaces most of Amazon's hosts by one from its
// table of regions, and has no option against that.
type hostTransport struct {
	to   endpoint
	keys *credentials.Credentials
	next http.RoundTripper
}

// RoundTrip implements http.RoundTripper.
func (t hostTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	// The signature has the region, even if the server has named it: Credential=KEY/DATE/REGION/s3/aws4_request.
	scope, _, _ := strings.Cut(r.Header.Get("Authorization"), "/s3/aws4_request")
	region := scope[strings.LastIndex(scope, "/")+1:]
	host := t.to.hostFor(r.URL.Host, region)
	if host == r.URL.Host {
		return t.next.RoundTrip(r)
	}
	keys, err := t.keys.GetWithContext(nil)
	if err != nil {
		return nil, err
	}
	r = r.Clone(r.Context())
	r.Host, r.URL.Host = host, host // the signature covers it
	return t.next.RoundTrip(signer.SignV4(*r, keys.AccessKeyID, keys.SecretAccessKey, keys.SessionToken, region))
}
