package changefeed

import (
	"net/url"
	"regexp"
	"strings"
)

// Hidden stands for a secret part of a URI.
const Hidden = "…"

// webhookOption begins the options that a webhook's sink reads. Its server gets the others.
const webhookOption = "zankv-"

var secretOption = regexp.MustCompile(`(?i)pass|pwd|token|secret|credential|signature|auth|(access|api)[-_]?key`)

// ListedURI returns a sink's URI for lists of changefeeds. It hides a login before the host, a webhook's
// path, the options for a webhook's server, and the values of options that are named like a secret. The
// names of files and variables stay. Tools can use the result, because only webhooks take secrets in URIs.
func ListedURI(uri string) string {
	address, query, _ := strings.Cut(uri, "?")
	if scheme, rest, ok := strings.Cut(address, "://"); ok {
		host, _, _ := strings.Cut(rest, "/")
		if i := strings.LastIndex(host, "@"); i >= 0 {
			address = scheme + "://" + Hidden + rest[i:]
		}
	}
	address = withoutWebhookPath(address)
	if query == "" {
		return address
	}
	options := strings.Split(query, "&")
	for i, option := range options {
		written, _, hasValue := strings.Cut(option, "=")
		name, _ := url.QueryUnescape(written) // a name that can't be read is none of ours
		foreign := isWebhook(address) && !strings.HasPrefix(name, webhookOption)
		names := strings.HasSuffix(name, "-file") || strings.HasSuffix(name, "-env")
		switch {
		case foreign && !hasValue:
			options[i] = Hidden
		case foreign || hasValue && !names && secretOption.MatchString(name):
			options[i] = written + "=" + Hidden
		}
	}
	return address + "?" + strings.Join(options, "&")
}

func isWebhook(address string) bool {
	scheme, _, _ := strings.Cut(address, "://")
	return strings.EqualFold(scheme, "http") || strings.EqualFold(scheme, "https")
}

// withoutWebhookPath hides the path if an address is a webhook's. Whoever knows it can often post there.
func withoutWebhookPath(address string) string {
	scheme, rest, _ := strings.Cut(address, "://")
	if host, path, _ := strings.Cut(rest, "/"); isWebhook(address) && path != "" {
		return scheme + "://" + host + "/" + Hidden
	}
	return address
}

// ShownURI returns a URI, valid or not, for errors and logs. It leaves out everything before an @,
// the options and a webhook's path, because they may be secret.
func ShownURI(uri string) string {
	rest, query, options := strings.Cut(uri, "?")
	if scheme, after, ok := strings.Cut(rest, "://"); ok {
		if i := strings.LastIndex(after, "@"); i >= 0 {
			rest = scheme + "://…" + after[i:]
		}
	} else if strings.Contains(rest, "@") {
		rest = "…"
	}
	rest = withoutWebhookPath(rest)
	if options && query != "" {
		rest += "?…"
	}
	const most = 80
	if len(rest) > most {
		rest = strings.ToValidUTF8(rest[:most], "") + "…"
	}
	return rest
}
