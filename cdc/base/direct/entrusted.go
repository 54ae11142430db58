package direct

import (
	"context"
	"maps"
	"os"
	"slices"

	"google.golang.org/grpc"
)

// Entrusted reports whether a program may take its secrets to addresses that its user didn't type, such as those
// in a link, which any syncer can define. A token or a password for all places forbids that, unless each address
// has one of its own: by PLACE=FILE in Settings.TokenFile, and by a line in LoginsEnv.
func Entrusted(ctx context.Context, addresses []string) bool {
	c, err := CredentialsOf(ctx)
	logins, unread := environmentLogins()
	return err == nil && unread == nil && (c.token == "" || covers(c.tokens, addresses)) &&
		(os.Getenv(PasswordEnv) == "" || covers(logins, addresses))
}

// EntrustAdvice tells the user how to make Entrusted true.
const EntrustAdvice = "addresses from a link get a token only by --operator-token-file HOST=FILE, " +
	"and a password only by " + LoginsEnv

func covers[V any](secrets map[place]V, addresses []string) bool {
	places := slices.Collect(maps.Keys(secrets))
	return !slices.ContainsFunc(addresses, func(address string) bool { return narrowest(places, address) == place{} })
}

type noSecrets struct{ grpc.EmptyDialOption }

// WithoutSecrets makes GRPC send no token and no login. TLS stays, because a handshake gives no key away.
func WithoutSecrets() grpc.DialOption { return noSecrets{} }
