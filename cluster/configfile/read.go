// Package configfile reads what the configuration files of data nodes and placement drivers have in common: their
// syntax, units and addresses. It knows neither program.
package configfile

import (
	"fmt"
	"io"
	"os"

	"github.com/zankv/zankv/cdc/base/textfile"
)

// maxFile is the largest configuration file in bytes.
const maxFile = 1 << 20

// Read reads a configuration file.
func Read(file string) ([]byte, error) {
	f, err := os.Open(file)
	if err != nil {
		return nil, fmt.Errorf("config: %w", err)
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(f, maxFile+1))
	if err != nil {
		return nil, fmt.Errorf("config: %w", err)
	}
	if len(b) > maxFile {
		return nil, fmt.Errorf("config: %s has over %d bytes: that is no configuration", file, maxFile)
	}
	if b, err = textfile.Clean(b); err != nil {
		return nil, fmt.Errorf("config: %s: %w", file, err)
	}
	return b, nil
}
