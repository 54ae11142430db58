package config

import (
	"bytes"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/BurntSushi/toml"

	"github.com/zankv/zankv/cluster/configfile"
)

// OriginalKeys are the keys of the original ZanKV's placement driver that have no effect here.
var OriginalKeys = []string{
	"balance_ver", "data_dir", "log_dir", "metric_address", "profile_port", "reverse_proxy_port",
}

// decode decodes a file's text into c, and returns the keys without an effect. The text is JSON if it
// begins with a brace or the file's name says so, and otherwise TOML.
func decode(file string, text []byte, c any) (ignored []string, err error) {
	if bytes.HasPrefix(bytes.TrimSpace(text), []byte("{")) || filepath.Ext(file) == ".json" {
		return configfile.Decode(text, c, OriginalKeys)
	}
	var values map[string]any
	if err := toml.Unmarshal(text, &values); err != nil {
		if p, ok := errors.AsType[toml.ParseError](err); ok {
			return nil, fmt.Errorf("line %d: invalid TOML: %s", p.Position.Line, p.Message)
		}
		return nil, err
	}
	return configfile.DecodeValues(values, c, OriginalKeys)
}
