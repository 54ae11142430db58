package sinkuri

import (
	"fmt"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// URI is a sink's URI, cut into its parts:
//
//	scheme://host:port[,host:port…]/NAME[?option=value&…]
type URI struct {
	Scheme  string
	Hosts   []string // each with a port
	Name    string   // without the first slash
	Options *Options
}

// Parse cuts a URI by hand, because net/url refuses some lists of hosts. port is that of hosts without
// one; if it is "", each host needs a port's number. Errors show nothing that may be a password.
func Parse(uri, port string, schemes ...string) (*URI, error) {
	scheme, rest, ok := strings.Cut(uri, "://")
	if !ok || !slices.Contains(schemes, scheme) {
		return nil, fmt.Errorf("want a URI that begins with %s://", strings.Join(schemes, ":// or "))
	}
	rest, query, _ := strings.Cut(rest, "?")
	hosts, name, _ := strings.Cut(rest, "/")
	if strings.Contains(rest, "@") {
		return nil, fmt.Errorf("%s: the URI has a user before its hosts, and everybody who lists changefeeds would see the login: "+
			"if the sink needs one, say user=NAME&password-file=FILE (or password-env=VARIABLE)", scheme)
	}
	if strings.Contains(rest+query, "#") {
		return nil, fmt.Errorf("%s: the URI has a fragment (#…): write %%23 for the character itself", scheme)
	}
	u := &URI{Scheme: scheme}
	var err error
	if u.Name, err = url.PathUnescape(name); err != nil {
		return nil, fmt.Errorf("%s: %w", scheme, err)
	}
	for host := range strings.SplitSeq(hosts, ",") {
		if host, err = withPort(host, port); err != nil {
			return nil, fmt.Errorf("%s: %w", scheme, err)
		}
		u.Hosts = append(u.Hosts, host)
	}
	values, err := url.ParseQuery(query)
	if err != nil {
		return nil, fmt.Errorf("%s: the URI's options can't be read", scheme)
	}
	u.Options = NewOptions(scheme, values)
	return u, nil
}

func withPort(host, usual string) (string, error) {
	if _, _, err := net.SplitHostPort(host); err != nil && usual != "" {
		host = net.JoinHostPort(strings.Trim(host, "[]"), usual)
	}
	name, port, err := net.SplitHostPort(host)
	if err != nil || name == "" || port == "" {
		return "", fmt.Errorf("host %.60q: want host:port", host)
	}
	if n, err := strconv.ParseUint(port, 10, 16); usual == "" && (err != nil || n == 0) {
		return "", fmt.Errorf("host %.60q: port %.20q: want 1 to 65535", host, port)
	}
	return host, nil
}
