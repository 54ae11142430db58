package direct

import "net/http"

const (
	// Header is in every request of an HTTP client made here. Nodes require it of web browsers, which
	// let a foreign page add no header of its own.
	Header = "X-Zankv-Client"
	// PasswordEnv is the environment variable with the password of the namespace that a program reads
	// or writes over gRPC. PasswordKey is the metadata that carries it.
	PasswordEnv = "ZANKV_PASSWORD"
	PasswordKey = "zankv-password-bin" // gRPC encodes values of such keys, so they may hold any bytes
	// UserEnv is the environment variable with the ACL user whose password that is. Without it the password
	// is the namespace's. UserKey is the metadata that carries it.
	UserEnv = "ZANKV_USER"
	UserKey = "zankv-user-bin"
)

// transport adds Header, the recipient and the operator's token to requests.
type transport struct {
	*http.Transport
	sendsToken bool
	pin        *Pin
}

// RoundTrip implements http.RoundTripper.
func (t transport) RoundTrip(req *http.Request) (*http.Response, error) {
	req = req.Clone(req.Context()) // a RoundTripper may not change the request
	req.Header.Set(Header, "1")
	// If there are no credentials because their files are bad, the dial reports it.
	if c, err := CredentialsOf(req.Context()); t.sendsToken && err == nil && c.tokenFor(req.URL.Host) != "" {
		req.Header.Add("Authorization", "Bearer "+c.tokenFor(req.URL.Host)) // after a namespace's password
	}
	t.pin.address(req.Context(), req.Header.Set)
	resp, err := t.Transport.RoundTrip(req)
	if err != nil {
		return nil, err
	}
	if refusal := resp.Header.Get(refusalKey); refusal != "" { // the server closes the connection
		_ = resp.Body.Close()
		return nil, misdirection(refusal)
	}
	if s := SpeakerOf(req.Context()); s != nil {
		*s = Speaker{resp.Header.Get(clusterKey), resp.Header.Get(doubtKey)}
	}
	return resp, nil
}
