package s3

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/zankv/zankv/cdc/base/direct"
)

// roleEndpoint logs in to an IAM role, for one goroutine at a time. The library takes the protocol from the
// environment.
type roleEndpoint struct {
	name   string
	url    string        // "" if the library takes it from the environment too
	remedy string        // for a refusal
	within time.Duration // bounds each request
	// guessed says that no setting names the endpoint, and that it has never answered.
	guessed bool
}

func webIdentityEndpoint() *roleEndpoint {
	e := &roleEndpoint{name: "STS", within: 10 * time.Second,
		remedy: "check AWS_ROLE_ARN, AWS_WEB_IDENTITY_TOKEN_FILE and the role's trust policy"}
	if host := amazonHost("sts", os.Getenv("AWS_REGION")); host != "" {
		e.url = "https://" + host // the library knows only two of Amazon's partitions
	}
	return e
}

func containerEndpoint() *roleEndpoint {
	return &roleEndpoint{name: "the container's credentials endpoint", within: 10 * time.Second,
		remedy: "check the role of the task or pod, and the variables AWS_CONTAINER_*"}
}

func machineEndpoint() *roleEndpoint {
	return &roleEndpoint{name: "the machine's metadata service", within: 3 * time.Second, guessed: true,
		remedy: "give the machine an IAM role, " + loginHelp}
}

// busySTS are the codes of passing failures that STS sends with status 400.
var busySTS = []string{"Throttling", "ThrottlingException", "RequestLimitExceeded", "IDPCommunicationError"}

// logIn makes one attempt.
func (e *roleEndpoint) logIn() (credentials.Value, *loginError) {
	seen, client := new(loginTransport), direct.Foreign(nil)
	client.Transport, client.Timeout = seen, e.within
	keys, err := (&credentials.IAM{Client: client, Endpoint: e.url}).RetrieveWithCredContext(nil)
	e.guessed = e.guessed && seen.status == 0
	if err = cmp.Or(err, checkKeys(keys)); err != nil {
		return keys, e.explain(err, seen)
	}
	return keys, nil
}

func (e *roleEndpoint) explain(err error, seen *loginTransport) *loginError {
	why := err.Error()
	sts, fromSTS := errors.AsType[credentials.ErrorResponse](err)
	if fromSTS {
		why = fmt.Sprintf("%.600s (%s)", why, sts.STSError.Code)
	} else if seen.status >= http.StatusMultipleChoices {
		why = fmt.Sprint(seen.status, " ", http.StatusText(seen.status)) // err may be about the body's syntax
	}
	failed := &loginError{kind: loginUnavailable, why: "log in to the IAM role at " + e.name + ": " + why}
	switch {
	case e.guessed:
		failed.kind, failed.remedy = loginAbsent, e.remedy
	case seen.unanswered && seen.status == http.StatusUnauthorized:
		// The library goes on without the metadata service's token if that doesn't arrive in a second.
		failed.remedy = "its token didn't arrive; for a container, set the machine's metadata hop limit to 2"
	case seen.unanswered:
		failed.remedy = "check the network to it, and try again later"
	case seen.status == http.StatusTooManyRequests, seen.status == http.StatusRequestTimeout,
		seen.status >= http.StatusInternalServerError, slices.Contains(busySTS, sts.STSError.Code):
		failed.remedy = "it is throttling or failing; try again later"
	default:
		failed.kind, failed.remedy = loginRefused, e.remedy
	}
	return failed
}

// loginTransport notes how the requests of one attempt end, because the library's errors are mostly plain text.
type loginTransport struct {
	status     int  // of the last answer
	unanswered bool // for any request
}

// RoundTrip implements http.RoundTripper.
func (t *loginTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	connections, err := transport(r.URL.Scheme == "https")
	if err != nil {
		return nil, err
	}
	answer, err := connections.RoundTrip(r)
	if err == nil {
		err = readAhead(answer)
	}
	if err != nil {
		t.unanswered = true
		return nil, err
	}
	t.status = answer.StatusCode
	return answer, nil
}
