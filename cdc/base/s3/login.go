package s3

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/minio/minio-go/v7/pkg/credentials"
)

const loginHelp = "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or write ~/.aws/credentials"

// login finds credentials. The first source that is configured counts, and if it fails, no other is
// tried:
//
//  1. AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, with AWS_SESSION_TOKEN
//  2. the role of a container, which AWS_WEB_IDENTITY_TOKEN_FILE, AWS_CONTAINER_CREDENTIALS_FULL_URI
//     or AWS_CONTAINER_CREDENTIALS_RELATIVE_URI names
//  3. the file ~/.aws/credentials, or the one in AWS_SHARED_CREDENTIALS_FILE, with AWS_PROFILE
//  4. the role of the machine, which its metadata service knows, unless AWS_EC2_METADATA_DISABLED
//     is true
type login struct{ credentials.Provider }

func newLogin() (*login, error) {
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
		return &login{&credentials.EnvAWS{}}, nil
	case set("AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_CONTAINER_CREDENTIALS_FULL_URI", "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"):
		return &login{&credentials.IAM{}}, nil
	case file != "" || set("AWS_PROFILE", "AWS_SHARED_CREDENTIALS_FILE"):
		return &login{&credentials.FileAWSCredentials{}}, nil
	case os.Getenv("AWS_EC2_METADATA_DISABLED") == "true":
		return nil, errors.New("there are no credentials: " + loginHelp)
	}
	return &login{&credentials.IAM{}}, nil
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

// loginError says that no request was sent, because there are no credentials.
type loginError struct{ err error }

func (e *loginError) Error() string { return fmt.Sprintf("no credentials: %v: %s", e.err, loginHelp) }
func (e *loginError) Unwrap() error { return e.err }

// RetrieveWithCredContext implements credentials.Provider.
func (l *login) RetrieveWithCredContext(c *credentials.CredContext) (credentials.Value, error) {
	v, err := l.Provider.RetrieveWithCredContext(c)
	if err == nil && (v.AccessKeyID == "" || v.SecretAccessKey == "") {
		err = errors.New("the source has no key")
	}
	if err != nil {
		return v, &loginError{err}
	}
	return v, nil
}

// Retrieve implements credentials.Provider.
func (l *login) Retrieve() (credentials.Value, error) { return l.RetrieveWithCredContext(nil) }
