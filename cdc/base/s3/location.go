package s3

import (
	"errors"
	"fmt"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"strconv"
	"strings"
)

// Scheme begins the URI of every location.
const Scheme = "s3://"

// Location is a place in a bucket. Its String is a URI that Parse reads.
type Location struct {
	Bucket string
	// Prefix is the beginning of the objects' names, without slashes at its ends. "" is the whole
	// bucket.
	Prefix string
	// Endpoint is the server as http://host:port or https://host. If it is empty, the environment
	// variables AWS_ENDPOINT_URL_S3 and AWS_ENDPOINT_URL name it, and Amazon's is the default.
	Endpoint string
	// Region is that of the bucket. If it is empty, AWS_REGION and AWS_DEFAULT_REGION name it, and
	// otherwise the server is asked.
	Region string
	// PathStyle is "true" if requests have the bucket in the path, and "false" if they have it in
	// the host's name. If it is empty, the latter is for Amazon's servers.
	PathStyle string
	// SSE is the server-side encryption that each write asks for: AES256 or aws:kms. If it is empty, the
	// bucket's default applies. KMSKey is the id, alias or ARN of the key for aws:kms, or empty.
	SSE, KMSKey string
}

// options returns the fields that a URI's options set, by their names.
func (l *Location) options() map[string]*string {
	return map[string]*string{
		"endpoint": &l.Endpoint, "region": &l.Region, "path-style": &l.PathStyle, "sse": &l.SSE,
		"sse-kms-key-id": &l.KMSKey,
	}
}

// Is reports whether a path or URI is one for Parse.
func Is(uri string) bool { return strings.HasPrefix(uri, Scheme) }

// Parse reads a URI. The options that it doesn't know are for the caller.
func Parse(uri string) (l Location, rest url.Values, err error) {
	u, err := url.Parse(uri)
	if err != nil {
		// The error has the URI, and that may have a password.
		return l, nil, errors.New("an s3:// URI can't be read: write % as %25, ? as %3F and # as %23")
	}
	switch {
	case u.User != nil:
		return l, nil, errors.New("s3://" + u.Host + " has credentials in it, which lists and logs would show: " + loginHelp)
	case u.Scheme != "s3" || u.Host == "" || u.Port() != "":
		return l, nil, fmt.Errorf("%q: want s3://BUCKET/PREFIX", uri)
	case u.Fragment != "":
		return l, nil, fmt.Errorf("%q: write # in a prefix as %%23", uri)
	}
	l.Bucket, l.Prefix = u.Host, strings.Trim(u.Path, "/")
	if l.Prefix != "" && path.Clean("/"+l.Prefix) != "/"+l.Prefix {
		return l, nil, fmt.Errorf("%q: want a prefix without empty parts and dots alone", uri)
	}
	if rest, err = url.ParseQuery(u.RawQuery); err != nil {
		return l, nil, fmt.Errorf("%q: %w", uri, err)
	}
	return l, rest, l.take(rest)
}

// take moves the location's own options out of a query.
func (l *Location) take(query url.Values) error {
	for name, to := range l.options() {
		switch values := query[name]; len(values) {
		case 0:
		case 1:
			*to = values[0]
		default:
			return fmt.Errorf("%s is given %d times", name, len(values))
		}
		delete(query, name)
	}
	for name := range query {
		if lower := strings.ToLower(name); strings.Contains(lower, "key") || strings.Contains(lower, "secret") || strings.Contains(lower, "token") || strings.Contains(lower, "password") {
			return fmt.Errorf("the option %s looks like credentials, which lists and logs would show: %s", name, loginHelp)
		}
	}
	if _, err := strconv.ParseBool(l.PathStyle); l.PathStyle != "" && err != nil {
		return fmt.Errorf("path-style=%s: want true or false", l.PathStyle)
	}
	if l.Endpoint != "" {
		if _, err := server(l.Endpoint); err != nil {
			return err
		}
	}
	_, err := l.encryption()
	return err
}

// server reads an endpoint.
func server(endpoint string) (*url.URL, error) {
	u, err := url.Parse(endpoint)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.User != nil || strings.Trim(u.Path, "/") != "" || u.RawQuery != "" {
		return nil, errors.New("endpoint: want http://HOST:PORT or https://HOST")
	}
	return u, nil
}

// String returns the location as a URI.
func (l Location) String() string {
	u := url.URL{Scheme: "s3", Host: l.Bucket, Path: "/" + l.Prefix}
	if l.Prefix == "" {
		u.Path = ""
	}
	query := url.Values{}
	for name, value := range l.options() {
		if *value != "" {
			query.Set(name, *value)
		}
	}
	// An endpoint stays readable: a query may have these characters.
	u.RawQuery = strings.NewReplacer("%3A", ":", "%2F", "/").Replace(query.Encode())
	return u.String()
}

// Join returns the location of a name below this one.
func (l Location) Join(name string) Location {
	if l.Prefix != "" {
		name = l.Prefix + "/" + name
	}
	l.Prefix = name
	return l
}

// fromEnvironment fills in what the URI leaves open.
func (l Location) fromEnvironment() Location {
	first := func(value string, names ...string) string {
		for _, name := range names {
			if value == "" {
				value = os.Getenv(name)
			}
		}
		return value
	}
	l.Endpoint = first(l.Endpoint, "AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL")
	l.Region = first(l.Region, "AWS_REGION", "AWS_DEFAULT_REGION")
	return l
}

// Join returns the path or URI of a file in a directory, which may be local or in a bucket.
func Join(dir, name string) string {
	if !Is(dir) {
		return filepath.Join(dir, name)
	}
	at, _, err := Parse(dir)
	if err != nil {
		return dir // opening it gives the same error
	}
	return at.Join(name).String()
}
