// Package password checks passwords so that guessing them is slow, both from a stolen copy of the
// metadata and over the network.
//
// A stored password is a hash (hash.go), or clear text that an earlier release wrote. A Throttle
// (throttle.go) stands before each check of a password that came over the network.
//
// Invariants:
//  1. A hash doesn't match itself, so it is no password.
//  2. A process computes one slow hash at a time for checks. Once it has seen the right password of a
//     hash, it checks all further ones without the slow hash (known.go).
//  3. An address gets ten wrong passwords at once and then ten a second, over all its connections.
//  4. Wrong passwords from one address make no other address wait for a pause.
//  5. Memory is bounded, and no password reaches the log.
//
// All functions and methods may be called from any goroutine.
package password

import (
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"fmt"
	"strconv"
	"strings"
)

// A hash is the text
//
//	$zankv-pbkdf2-sha256$ROUNDS$SALT$KEY
//
// SALT has 16 bytes and KEY 32, both in base64 without padding. KEY is PBKDF2-HMAC-SHA256 (RFC 8018) of
// the password's SHA-256, so that the cache of checks needs no password in clear text.
const (
	prefix    = "$zankv-pbkdf2-sha256$"
	saltBytes = 16
	rounds    = 100_000
	maxRounds = 10_000_000
)

// digest is the SHA-256 of a password.
type digest = [sha256.Size]byte

type hash struct {
	rounds    int
	salt, key []byte
}

// Hash returns the form in which a password is stored. Each call draws a new salt, and takes some tens of
// milliseconds of CPU time.
func Hash(password string) string {
	d := sha256.Sum256([]byte(password))
	h := hash{rounds: rounds, salt: make([]byte, saltBytes)}
	rand.Read(h.salt)
	text := base64.RawStdEncoding.EncodeToString
	return fmt.Sprintf("%s%d$%s$%s", prefix, h.rounds, text(h.salt), text(h.derive(d)))
}

// IsHash reports whether a stored password is a hash, and not clear text.
func IsHash(stored string) bool {
	_, ok := parse(stored)
	return ok
}

// Matches reports whether a password is the one that stored holds, as a hash or in clear text. Nothing
// matches "". A check that the process has made before costs one SHA-256.
func Matches(stored string, password []byte) bool {
	given := sha256.Sum256(password)
	if right, ok := known.verdict(stored, given); ok {
		return right
	}
	if h, ok := parse(stored); ok {
		return known.learn(stored, h, given)
	}
	return stored != "" && equal(sha256.Sum256([]byte(stored)), given)
}

func equal(a, b digest) bool { return subtle.ConstantTimeCompare(a[:], b[:]) == 1 }

func parse(stored string) (h hash, ok bool) {
	rest, ok := strings.CutPrefix(stored, prefix)
	if !ok {
		return h, false
	}
	parts := strings.Split(rest, "$")
	if len(parts) != 3 {
		return h, false
	}
	var errs [3]error
	h.rounds, errs[0] = strconv.Atoi(parts[0])
	h.salt, errs[1] = base64.RawStdEncoding.DecodeString(parts[1])
	h.key, errs[2] = base64.RawStdEncoding.DecodeString(parts[2])
	return h, errs == [3]error{} && h.rounds > 0 && h.rounds <= maxRounds &&
		len(h.salt) == saltBytes && len(h.key) == sha256.Size
}

func (h hash) derive(d digest) []byte {
	key, err := pbkdf2.Key(sha256.New, string(d[:]), h.salt, h.rounds, sha256.Size)
	if err != nil {
		panic(err) // only for lengths of salt and key other than ours
	}
	return key
}
