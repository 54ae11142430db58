package s3

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
)

const loginHelp = "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or write ~/.aws/credentials"

// login is a source of credentials, for any goroutine.
type login interface {
	// keys returns the keys for a request. While the source is unavailable, it retries for the time of patience.
	keys(ctx context.Context, patience time.Duration) (credentials.Value, error)
	// noteRefusal says that the server has refused a request with these keys.
	noteRefusal()
}

// shared is the login of all buckets of the process, and the settings that it was made from.
var shared struct {
	sync.Mutex
	settings []string
	login    login
}

// sharedLogin returns the same login until the settings change.
func sharedLogin() (login, error) {
	settings := slices.DeleteFunc(os.Environ(), func(s string) bool { return !strings.HasPrefix(s, "AWS_") })
	settings = append(settings, credentialsFile())
	shared.Lock()
	defer shared.Unlock()
	if !slices.Equal(settings, shared.settings) {
		l, err := newLogin()
		if err != nil {
			return nil, err
		}
		shared.settings, shared.login = settings, l
	}
	return shared.login, nil
}

// newLogin finds credentials. The first source that is configured counts, and if it fails, no other is
// tried:
//
//  1. AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, with AWS_SESSION_TOKEN
//  2. the role of a container, which AWS_WEB_IDENTITY_TOKEN_FILE, AWS_CONTAINER_CREDENTIALS_FULL_URI
//     or AWS_CONTAINER_CREDENTIALS_RELATIVE_URI names
//  3. the file ~/.aws/credentials, or the one in AWS_SHARED_CREDENTIALS_FILE, with AWS_PROFILE
//  4. the role of the machine, which its metadata service knows, unless AWS_EC2_METADATA_DISABLED
//     is true
func newLogin() (login, error) {
	set := func(names ...string) bool {
		for _, name := range names {
			if os.Getenv(name) != "" {
				return true
			}
		}
		return false
	}
	switch file := credentialsFile(); {
	case set("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"):
		if !set("AWS_ACCESS_KEY_ID") || !set("AWS_SECRET_ACCESS_KEY") {
			return nil, errors.New("only one of AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY is set")
		}
		return localKeys{credentials.NewEnvAWS()}, nil
	case set("AWS_WEB_IDENTITY_TOKEN_FILE"):
		return newRole(webIdentityEndpoint()), nil
	case set("AWS_CONTAINER_CREDENTIALS_FULL_URI", "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"):
		return newRole(containerEndpoint()), nil
	case file != "" || set("AWS_PROFILE", "AWS_SHARED_CREDENTIALS_FILE"):
		return localKeys{credentials.NewFileAWSCredentials("", "")}, nil
	case os.Getenv("AWS_EC2_METADATA_DISABLED") == "true":
		return nil, errors.New("there are no credentials: " + loginHelp)
	}
	return newRole(machineEndpoint()), nil
}

// credentialsFile returns the path of ~/.aws/credentials if it exists.
func credentialsFile() string {
	home, err := os.UserHomeDir()
	if err != nil {
		return ""
	}
	path := filepath.Join(home, ".aws", "credentials")
	if _, err := os.Stat(path); err != nil {
		return ""
	}
	return path
}

// localKeys come from the environment or a file.
type localKeys struct{ source *credentials.Credentials }

func (l localKeys) keys(context.Context, time.Duration) (credentials.Value, error) {
	keys, err := l.source.GetWithContext(nil)
	if err = cmp.Or(err, checkKeys(keys)); err != nil {
		return keys, &loginError{kind: loginRefused, why: err.Error(), remedy: loginHelp}
	}
	return keys, nil
}

func (l localKeys) noteRefusal() { l.source.Expire() }

func checkKeys(keys credentials.Value) error {
	if keys.AccessKeyID == "" || keys.SecretAccessKey == "" {
		return errors.New("the source has no key")
	}
	return nil
}

// loginError says that no request was sent, because there are no credentials. It wraps nothing: callers would take
// a missing file for a missing object.
type loginError struct {
	kind        loginFailure
	why, remedy string
}

type loginFailure int

const (
	loginRefused     loginFailure = iota // somebody has to change a setting
	loginUnavailable                     // a later attempt may succeed
	loginAbsent                          // the machine seems to have no metadata service, so a few attempts suffice
)

func (e *loginError) Error() string { return "no credentials: " + e.why + ": " + e.remedy }

// provider is a login as a credentials.Provider.
type provider struct {
	login
	patience time.Duration
}

// await waits for keys. Each operation begins with it, because the library asks without a context. So Retrieve
// waits only if keys expire during an operation.
func (p provider) await(ctx context.Context) error {
	_, err := p.keys(ctx, p.patience)
	return err
}

func (p provider) Retrieve() (credentials.Value, error) {
	return p.keys(context.Background(), p.patience)
}

func (p provider) RetrieveWithCredContext(*credentials.CredContext) (credentials.Value, error) {
	return p.Retrieve()
}

// IsExpired keeps the library from using a copy of the keys.
func (provider) IsExpired() bool { return true }
