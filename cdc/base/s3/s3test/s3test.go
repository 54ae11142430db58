// Package s3test starts a real S3 server for tests, on a free port of this machine and with its
// data in a temporary folder.
package s3test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/s3"
	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/testkit/freeport"
)

// Bucket is the name of the bucket that a server begins with.
const Bucket = "zankv"

const accessKey, secretKey = "test", "test-secret"

// Server is a running S3 server.
type Server struct {
	// Endpoint is its address, http://host:port or https://host:port.
	Endpoint string
	// Folder has a folder for each bucket, and in it a file for each object.
	Folder string

	// metadata is a folder with what the server would else keep in extended attributes, which not
	// every file system has.
	metadata string
	tls      []string // the arguments for a certificate, if the server has one
	port     string
	process  *exec.Cmd
	ended    chan error
}

// Start starts a server, which ends with the test. It sets the environment variables with the
// credentials, and no other source of credentials is ever asked.
func Start(t *testing.T) *Server {
	t.Helper()
	return start(t, false)
}

// StartTLS is Start for a server with a certificate. An authority of its own has signed that. The
// environment variable AWS_CA_BUNDLE names the file with the authority's certificate.
func StartTLS(t *testing.T) *Server {
	t.Helper()
	return start(t, true)
}

func start(t *testing.T, secure bool) *Server {
	t.Helper()
	testkit.NeedsProcess(t)
	if suite := os.Getenv("ZANKV_SUITE"); suite == "main" || suite == "system" {
		t.Fatal("s3test: only `make test-release` installs an S3 server: declare this test with //zankv:test release")
	}
	Login(t, accessKey, secretKey)
	dir := t.TempDir()
	s := &Server{Folder: filepath.Join(dir, "objects"), metadata: filepath.Join(dir, "metadata")}
	if secure {
		c, err := certify(dir)
		if err != nil {
			t.Fatal(err)
		}
		t.Setenv("AWS_CA_BUNDLE", c.authority)
		s.tls = []string{"--cert", c.certificate, "--key", c.key}
	}
	if err := errors.Join(os.MkdirAll(filepath.Join(s.Folder, Bucket), 0o755), os.Mkdir(s.metadata, 0o755)); err != nil {
		t.Fatal(err)
	}
	var err error
	for range 3 { // another process may take the free port first
		if err = s.Run(t); err == nil {
			break
		}
		s.port = ""
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Stop)
	return s
}

// Login sets the environment variables with credentials.
func Login(t *testing.T, access, secret string) {
	t.Helper()
	for _, other := range []string{"AWS_SESSION_TOKEN", "AWS_PROFILE", "AWS_SHARED_CREDENTIALS_FILE", "AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_CONTAINER_CREDENTIALS_FULL_URI",
		"AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_S3", "AWS_REGION", "AWS_DEFAULT_REGION", "AWS_CA_BUNDLE"} {
		t.Setenv(other, "")
	}
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	t.Setenv("AWS_ACCESS_KEY_ID", access)
	t.Setenv("AWS_SECRET_ACCESS_KEY", secret)
}

// URI returns the location of a prefix in the server's bucket.
func (s *Server) URI(prefix string) string {
	return s3.Location{Bucket: Bucket, Prefix: prefix, Endpoint: s.Endpoint}.String()
}

// Run starts the server again after Stop, at the same address.
func (s *Server) Run(t *testing.T) error {
	t.Helper()
	program, err := program()
	if err != nil {
		return err
	}
	if s.port == "" {
		if s.port, err = freePort(); err != nil {
			return err
		}
	}
	s.Endpoint = "http://127.0.0.1:" + s.port
	if len(s.tls) > 0 {
		s.Endpoint = "https://127.0.0.1:" + s.port
	}
	var said strings.Builder
	args := append([]string{"--port", "127.0.0.1:" + s.port, "--access", accessKey, "--secret", secretKey, "--quiet", "--keep-alive"}, s.tls...)
	s.process = exec.Command(program, append(args, "posix", "--sidecar", s.metadata, s.Folder)...)
	s.process.Env = []string{"HOME=" + s.Folder}
	s.process.Stdout, s.process.Stderr = &said, &said
	if err := s.process.Start(); err != nil {
		return err
	}
	s.ended = make(chan error, 1)
	go func() { s.ended <- s.process.Wait() }()
	if err := s.serving(t.Context()); err != nil {
		s.Stop()
		return fmt.Errorf("s3test: %w: %s", err, said.String())
	}
	return nil
}

func program() (string, error) {
	root, err := testkit.Root()
	if err != nil {
		return "", err
	}
	install := filepath.Join(root, "deployments", "toolchain", "s3", "install.sh")
	where, err := exec.Command(install, "--where").Output()
	if err != nil {
		return "", fmt.Errorf("s3test: no S3 server is installed (%w): `make deps-test` installs what tests need", err)
	}
	return strings.TrimSpace(string(where)), nil
}

func freePort() (string, error) {
	port, err := freeport.Range(1)
	return strconv.Itoa(port), err
}

// serving waits until the server answers.
func (s *Server) serving(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()
	at, _, err := s3.Parse(s.URI(""))
	if err != nil {
		return err
	}
	b, err := s3.Open(at, 0)
	if err != nil {
		return err
	}
	poll := time.NewTicker(20 * time.Millisecond)
	defer poll.Stop()
	for {
		if err = b.Check(ctx); err == nil {
			return nil
		}
		select {
		case ended := <-s.ended:
			s.ended <- ended
			return fmt.Errorf("the server ended: %v", ended)
		case <-ctx.Done():
			return err
		case <-poll.C:
		}
	}
}

// Stop kills the server, as a power failure would. Its data stays.
func (s *Server) Stop() {
	if s.process == nil {
		return
	}
	s.process.Process.Kill() // an error means that it has ended
	<-s.ended
	s.process = nil
}
