package direct

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/zankv/zankv/cdc/base/textfile"
)

// LoginsEnv is the environment variable that names a file with a login for each cluster. A line has places
// (see Settings), a user and a password. The user "default" stands for the namespace itself:
//
//	# dc-a and dc-b
//	10.1.0.0/16        default  secret
//	10.2.0.1,10.2.0.2  repair   another secret
//
// No option replaces the variable, so the commands that a tool prints have the logins too.
const LoginsEnv = "ZANKV_LOGINS"

// Login is an ACL user with its password. Without a user, the password is the namespace's.
type Login struct{ User, Password string }

// LoginAt returns the login of the smallest place in LoginsEnv that has an address. Other addresses get
// UserEnv and the given password.
func LoginAt(address, password string) (Login, error) {
	all, err := environmentLogins()
	if login, ok := all[narrowest(slices.Collect(maps.Keys(all)), address)]; ok {
		return login, nil
	}
	return Login{os.Getenv(UserEnv), password}, err
}

// CheckLogins returns an error if LoginsEnv names a file that can't be used.
func CheckLogins() error {
	_, err := environmentLogins()
	return err
}

// Auth returns the arguments of AUTH for a namespace on the shared Redis port.
func (l Login) Auth(namespace string) (user, password string) {
	password = cmp.Or(l.Password, "none") // a namespace without a password accepts any
	if l.User == "" || strings.Contains(l.User, "/") {
		return cmp.Or(l.User, namespace), password
	}
	return namespace + "/" + l.User, password
}

// GetRequestMetadata implements credentials.PerRPCCredentials.
func (l Login) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	return map[string]string{UserKey: l.User, PasswordKey: l.Password}, nil
}

// RequireTransportSecurity implements credentials.PerRPCCredentials. Clients send passwords in AUTH
// without encryption, too.
func (l Login) RequireTransportSecurity() bool { return false }

// loginFiles maps a path to its logins. A file is read once, because readers of feeds make many clients.
var loginFiles sync.Map

func environmentLogins() (all map[place]Login, err error) {
	path := os.Getenv(LoginsEnv)
	if path == "" {
		return nil, nil
	}
	if known, ok := loginFiles.Load(path); ok {
		return known.(map[place]Login), nil
	}
	text, err := textfile.Read(path)
	if err == nil {
		all, err = parseLogins(string(text))
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", LoginsEnv, err)
	}
	loginFiles.Store(path, all)
	return all, nil
}

var loginLine = regexp.MustCompile(`^(\S+)\s+(\S+)\s+(.+)$`)

// parseLogins quotes nothing in its errors, because any word may be a misplaced password.
func parseLogins(text string) (map[place]Login, error) {
	all := map[place]Login{}
	for i, line := range strings.Split(text, "\n") {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		words := loginLine.FindStringSubmatch(line)
		if words == nil {
			return nil, fmt.Errorf("line %d: want HOSTS USER PASSWORD, as in: 10.1.0.0/16 default PASSWORD", i+1)
		}
		login := Login{words[2], words[3]}
		if login.User == "default" {
			login.User = ""
		}
		for where := range strings.SplitSeq(words[1], ",") {
			p, err := parsePlace(where)
			if err != nil {
				return nil, fmt.Errorf("line %d: want HOST, HOST:PORT or a network such as 10.1.0.0/16, "+
					"separated by commas without spaces", i+1)
			}
			if _, twice := all[p]; twice {
				return nil, fmt.Errorf("line %d: one of its hosts has a login already", i+1)
			}
			all[p] = login
		}
	}
	if len(all) == 0 {
		return nil, errors.New("the file has no logins")
	}
	return all, nil
}
