package app

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"
	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/base/bytesize"
	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/base/textfile"
	"github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/program"
	"github.com/zankv/zankv/replay/syncer"
	"github.com/zankv/zankv/replay/viakafka"
)

// settings are a syncer's settings from its file and its options. The file's keys are the options'
// names.
type settings struct {
	Source      names  `json:"source"`
	Target      names  `json:"target"`
	Namespace   names  `json:"namespace"`
	Name        string `json:"name"`
	Bandwidth   string `json:"bandwidth"`
	Compression string `json:"compression"`
	Memory      string `json:"memory"`
	Proxy       string `json:"proxy"`
	HTTP        string `json:"http"`
	Pprof       string `json:"pprof"`
	Redefine    bool   `json:"redefine"`
	Settings    bool   `json:"settings"`
	HTTPTLS     string `json:"http-tls"`

	CA        string `json:"tls-ca"`
	Cert      string `json:"tls-cert"`
	Key       string `json:"tls-key"`
	Except    string `json:"tls-except"`
	TokenFile string `json:"operator-token-file"`

	credentials *direct.Credentials
	dial        direct.Dial // below TLS
}

// names is a list of names. In JSON it is a list, or a string with commas.
type names []string

// UnmarshalJSON accepts both forms.
func (n *names) UnmarshalJSON(b []byte) error {
	var text string
	if err := json.Unmarshal(b, &text); err == nil {
		*n = client.Split(text)
		return nil
	}
	var all []string
	if err := json.Unmarshal(b, &all); err != nil {
		return errors.New("want a text, or a list of texts")
	}
	*n = all
	return nil
}

// maxSettings is the largest size of the file, in bytes.
const maxSettings = 1 << 20

// syncSettings reads the file in --config, if there is one, and then the options, which take
// precedence.
func syncSettings(c *cli.Context) (*settings, error) {
	s := &settings{}
	if path := c.String("config"); path != "" {
		if err := s.read(path); err != nil {
			return nil, misused(c, "config", err)
		}
	}
	for flag, to := range map[string]*names{"source": &s.Source, "target": &s.Target, "namespace": &s.Namespace} {
		if c.IsSet(flag) {
			if *to = client.Split(c.String(flag)); len(*to) == 0 {
				return nil, misused(c, flag, errors.New("names nothing"))
			}
		}
	}
	for flag, to := range map[string]*string{
		"name": &s.Name, "bandwidth": &s.Bandwidth, "compression": &s.Compression, "memory": &s.Memory, "proxy": &s.Proxy, "http": &s.HTTP, "pprof": &s.Pprof,
		"http-tls": &s.HTTPTLS,
	} {
		if c.IsSet(flag) {
			*to = c.String(flag)
		}
	}
	if c.IsSet("settings") {
		s.Settings = c.Bool("settings")
	}
	if c.IsSet("redefine") {
		s.Redefine = c.Bool("redefine")
	}
	return s, s.loadCredentials(c)
}

// loadCredentials completes the options for TLS and the token from the file, and drops the addresses' schemes.
func (s *settings) loadCredentials(c *cli.Context) (err error) {
	for flag, value := range map[string]string{
		"tls-ca": s.CA, "tls-cert": s.Cert, "tls-key": s.Key, "tls-except": s.Except, "operator-token-file": s.TokenFile,
	} {
		if err := c.Set(flag, cmp.Or(c.String(flag), value)); err != nil {
			return err
		}
	}
	if s.credentials, err = program.LoadCredentials(c); err != nil {
		return err
	}
	for flag, side := range map[string]names{"source": s.Source, "target": s.Target} {
		if err := program.CheckSchemes(s.credentials, side); err != nil {
			return misused(c, flag, err)
		}
		for i := range side {
			side[i], _ = direct.HostPort(side[i])
		}
	}
	return program.CheckPprof(s.Pprof, s.credentials.Keys() != nil)
}

func (s *settings) read(path string) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	if info.Size() > maxSettings {
		return fmt.Errorf("%s has %d bytes: want at most %d", path, info.Size(), maxSettings)
	}
	b, err := textfile.Read(path)
	if err != nil {
		return err
	}
	d := json.NewDecoder(bytes.NewReader(b))
	d.DisallowUnknownFields()
	if err := d.Decode(s); err != nil {
		if _, syntax := errors.AsType[*json.SyntaxError](err); syntax {
			return fmt.Errorf("%s: %w", path, textfile.ExplainJSON(b, err))
		}
		hint := ""
		if _, meant := textfile.UnknownKey(err, s); meant != "" {
			hint = fmt.Sprintf("; did you mean %q?", meant)
		}
		return fmt.Errorf("%s: %w; the keys are source, target, namespace, name, bandwidth, compression, memory, "+
			"proxy, http, pprof, redefine, settings, http-tls, tls-ca, tls-cert, tls-key, tls-except, "+
			"operator-token-file%s", path, err, hint)
	}
	if d.More() {
		return fmt.Errorf("%s: unexpected text after the JSON object", path)
	}
	if err := textfile.CheckJSON(b, s); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	for _, files := range []*string{&s.CA, &s.Cert, &s.Key, &s.TokenFile} {
		if *files, err = program.ExpandPaths(*files); err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
	}
	return nil
}

// options checks the settings and returns the syncer's options.
func (s *settings) options(c *cli.Context) (*syncer.Options, error) {
	o := &syncer.Options{Source: s.Source, Target: s.Target, Name: s.Name, Redefine: s.Redefine, Settings: s.Settings}
	for _, side := range []struct {
		flag  string
		nodes names
	}{{"source", s.Source}, {"target", s.Target}} {
		if err := checkNodes(c, side.flag, side.nodes); err != nil {
			return nil, err
		}
	}
	if viakafka.Is(s.Source[0]) && viakafka.Is(s.Target[0]) {
		return nil, misused(c, "target", errors.New("--source is a topic too: one of them must be a cluster"))
	}
	if !slices.Equal(s.Namespace, names{"all"}) {
		o.Namespaces = s.Namespace
	}
	if s.Bandwidth != "" {
		n, err := bytesize.Parse(s.Bandwidth)
		if err != nil {
			return nil, misused(c, "bandwidth", err)
		}
		o.Bandwidth = &n
	}
	if s.Compression != "" {
		if o.Compression = &s.Compression; s.Compression != "zstd" && s.Compression != "none" {
			return nil, misused(c, "compression", fmt.Errorf("%q: want zstd or none", s.Compression))
		}
	}
	if s.Memory != "" {
		n, err := bytesize.Parse(s.Memory)
		if err == nil && n < syncer.MinMemory {
			err = fmt.Errorf("%q: want at least %d bytes", s.Memory, syncer.MinMemory)
		}
		if err != nil {
			return nil, misused(c, "memory", err)
		}
		o.MemoryBytes = n
	}
	dial := direct.ByEnvironment()
	if s.Proxy != "" {
		var err error
		if dial, err = direct.Through(s.Proxy); err != nil {
			return nil, misused(c, "proxy", err)
		}
	}
	o.Dial, s.dial = []grpc.DialOption{dial.On(c.Context).Option(), s.credentials.Option()}, dial
	return o, nil
}

func checkNodes(c *cli.Context, flag string, all names) error {
	if len(all) == 0 {
		return failure.Misuse(fmt.Errorf("%s: --%s is missing: name at least one of its nodes, as 10.0.0.1:12382", c.Command.Name, flag))
	}
	if uri := strings.Join(all, ","); viakafka.Is(uri) {
		if err := viakafka.CheckURI(uri); err != nil {
			return misused(c, flag, err)
		}
		return nil
	}
	for _, node := range all {
		if host, port, err := net.SplitHostPort(node); err != nil || host == "" || port == "" {
			return misused(c, flag, fmt.Errorf("%q: want HOST:PORT of a node's gRPC port", node))
		}
	}
	return nil
}
