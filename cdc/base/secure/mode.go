package secure

import "fmt"

// Mode says how far a cluster has gone from clear text to TLS.
type Mode string

// The modes, in order.
const (
	Accept  Mode = "accept"  // ports serve both, and nodes dial in clear text
	Prefer  Mode = "prefer"  // ports serve both, and nodes dial TLS without falling back
	Require Mode = "require" // ports close connections without TLS
)

// ParseMode returns the mode with a name.
func ParseMode(name string) (Mode, error) {
	if m := Mode(name); m == Accept || m == Prefer || m == Require {
		return m, nil
	}
	return "", fmt.Errorf("TLS mode %.32q: want %s, %s or %s", name, Accept, Prefer, Require)
}
