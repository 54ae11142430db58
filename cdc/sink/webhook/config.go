package webhook

import (
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/changefeed/sinkuri"
	"github.com/zankv/zankv/cdc/message"
)

// prefix marks the options of the sink within the URI. The server gets all others.
const prefix = "zankv-"

// Config is the content of a sink's URI. README.md of this package describes it.
type Config struct {
	URL *url.URL
	// Secret signs the requests, and Token goes into their header Authorization.
	Secret, Token sinkuri.Secret
	// Array says that the body is a JSON array, and not lines of JSON.
	Array   bool
	Timeout time.Duration
	// BatchBytes is about the size of a full request.
	BatchBytes int
	TLS        sinkuri.TLS
	// StateBytes is message.Options.StateBytes.
	StateBytes int
}

// ParseURI reads http://host/path?zankv-option=value, or https. It doesn't connect. Errors don't show
// the URI, because parts of it may be secret.
func ParseURI(uri string) (*Config, error) {
	u, err := url.Parse(uri)
	switch {
	case err != nil || u.Host == "" || u.Hostname() == "":
		return nil, errors.New("webhook: want https://host/path")
	case u.User != nil:
		return nil, fmt.Errorf("webhook: the URI has a login before its host, which everybody who lists changefeeds would see: say %stoken-file=FILE", prefix)
	case u.Fragment != "":
		return nil, errors.New("webhook: the URI has a fragment (#…): write %23 for the character itself")
	}
	own := url.Values{}
	query, err := url.ParseQuery(u.RawQuery)
	if err != nil {
		return nil, errors.New("webhook: the URI's options can't be read")
	}
	for name, values := range query {
		if option, ok := strings.CutPrefix(name, prefix); ok {
			own[option] = values
		}
	}
	// The others keep their order and spelling, in case the server cares.
	u.RawQuery = strings.Join(slices.DeleteFunc(strings.Split(u.RawQuery, "&"), func(pair string) bool {
		plain, _ := url.QueryUnescape(pair) // ParseQuery has checked it
		return strings.HasPrefix(plain, prefix)
	}), "&")
	o := sinkuri.NewOptions("webhook", own)
	return &Config{
		URL: u, Secret: o.Secret("secret"), Token: o.Secret("token"), Array: o.OneOf("format", "lines", "array") == "array",
		Timeout:    o.Duration("timeout", 30*time.Second, time.Second, 10*time.Minute),
		BatchBytes: int(o.Bytes("batch-bytes", 512<<10, 1<<10, 64<<20)), TLS: o.TLS(u.Scheme == "https"),
		StateBytes: int(o.Bytes("state-bytes", 0, 4<<10, message.MostStateBytes)),
	}, o.Err()
}
