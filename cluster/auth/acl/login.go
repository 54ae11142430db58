package acl

import (
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"slices"
	"strings"
)

// A user's passwords are kept as their SHA-256 in hex, because ACL GETUSER and ACL LIST show that. A salted,
// slow hash couldn't be turned back into it.

func digest(password []byte) string {
	sum := sha256.Sum256(password)
	return hex.EncodeToString(sum[:])
}

// NoPass reports whether the user accepts any password.
func (u *User) NoPass() bool { return u.noPass }

// Passwords returns the digests of the user's passwords. The slice is shared: don't change it.
func (u *User) Passwords() []string { return u.passwords }

// Accepts reports whether a client may log in as the user with a password.
func (u *User) Accepts(password []byte) bool {
	given, found := []byte(digest(password)), 0
	for _, stored := range u.passwords {
		found |= subtle.ConstantTimeCompare([]byte(stored), given)
	}
	return u.on && (u.noPass || found == 1)
}

// applyPassword applies one of the rules >password, <password, #digest and !digest.
func (u *User) applyPassword(op byte, text string) error {
	if op == '>' || op == '<' {
		text = digest([]byte(text))
	} else if len(text) != 2*sha256.Size || strings.Trim(text, "0123456789abcdef") != "" {
		return badHash
	}
	switch at, remove := slices.Index(u.passwords, text), op == '<' || op == '!'; {
	case remove && at < 0:
		return noSuchPassword
	case remove:
		u.passwords = slices.Delete(u.passwords, at, at+1)
	case at < 0 && len(u.passwords) == MaxPasswords:
		return tooManyPasswords
	case at < 0:
		u.passwords, u.noPass = append(u.passwords, text), false
	}
	return nil
}
