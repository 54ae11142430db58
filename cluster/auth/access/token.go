package access

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"fmt"
	"strings"

	"github.com/zankv/zankv/cdc/base/textfile"
)

// minToken is the length of the shortest token.
const minToken = 16

// ReadToken returns the operator's token from the first line of a file, or "" if file is "".
func ReadToken(file string) (string, error) {
	if file == "" {
		return "", nil
	}
	text, err := textfile.Read(file)
	if err != nil {
		return "", fmt.Errorf("operator_token_file: %w", err)
	}
	line, _, _ := strings.Cut(string(text), "\n")
	token := strings.TrimSpace(line)
	if len(token) < minToken || strings.ContainsFunc(token, func(r rune) bool { return r < '!' || r > '~' }) {
		return "", fmt.Errorf("operator_token_file: %s: want a first line of at least %d ASCII characters "+
			"without spaces, as openssl rand -hex 32 prints it", file, minToken)
	}
	return token, nil
}

// IsToken reports whether given is the operator's token. It may wait if the caller's address has sent
// wrong ones. A process without a token takes none for a guess, because tools send theirs everywhere.
func (r *Rules) IsToken(ctx context.Context, c Caller, given string) bool {
	return r.opts.Token != "" && r.Throttle.Try(ctx, c.From, "the operator's token", func() bool {
		got, want := sha256.Sum256([]byte(given)), sha256.Sum256([]byte(r.opts.Token)) // hides the length
		return subtle.ConstantTimeCompare(got[:], want[:]) == 1
	})
}

// WithToken returns the caller as it is after it has given the operator's token.
func (c Caller) WithToken() Caller {
	if c.Rights != allRights {
		c.Who, c.Rights, c.named = "operator by token", allRights, true
	}
	return c
}

// withBearer checks the first token among the values of the header Authorization.
func (r *Rules) withBearer(ctx context.Context, c Caller, values []string) Caller {
	for _, value := range values {
		if token, ok := strings.CutPrefix(value, "Bearer "); ok {
			if c.Rights != allRights && r.IsToken(ctx, c, token) {
				return c.WithToken()
			}
			break
		}
	}
	return c
}
