package acl

import (
	"fmt"
	"strings"
)

// Limits of users. They bound the time that a check takes.
const (
	// MaxUsers is the number of users of a namespace, without Default.
	MaxUsers     = 4096
	MaxPasswords = 32
	MaxName      = 128
	// MaxSelectors includes the root selector.
	MaxSelectors = 64
	// MaxRulesBytes is the length of Encode's result.
	MaxRulesBytes = 64 << 10
)

// mistake is what is wrong with a rule. The texts are Redis's, as far as Redis refuses the rule too.
type mistake string

func (m mistake) Error() string { return string(m) }

const (
	badSyntax    mistake = "Syntax error"
	unknownName  mistake = "Unknown command or category name in ACL"
	keysAfterAll mistake = "Adding a pattern after the * pattern (or the 'allkeys' flag) is not valid and does not " +
		"have any effect. Try 'resetkeys' to start with an empty list of patterns"
	channelsAfterAll mistake = "Adding a pattern after the * pattern (or the 'allchannels' flag) is not valid and " +
		"does not have any effect. Try 'resetchannels' to start with an empty list of channels"
	badHash mistake = "The password hash must be exactly 64 characters and contain only lowercase hexadecimal " +
		"characters"
	argOfSubcommand mistake = "Allowing first-arg of a subcommand is not supported"
	noSuchPassword  mistake = "The password you are trying to remove from the user does not exist"

	defaultStays  mistake = "The 'default' user cannot be removed"
	defaultRights mistake = "The 'default' user has all rights, and can only be switched on and off: " +
		"create other users, and switch it off"
	defaultPassword mistake = "The password of the 'default' user is the namespace's: " +
		"an operator sets it with placedriver ctl namespace set"
	lockedOut mistake = "While the 'default' user is off, another user must be on, have a password or nopass, " +
		"and be allowed ACL SETUSER"
)

var (
	tooManyUsers     = mistake(fmt.Sprintf("A namespace can have at most %d users", MaxUsers))
	tooManyPasswords = mistake(fmt.Sprintf("A user can have at most %d passwords", MaxPasswords))
	tooManySelectors = mistake(fmt.Sprintf("A user can have at most %d selectors", MaxSelectors-1))
	tooManyRules     = mistake(fmt.Sprintf("The rules of a user can take at most %d bytes", MaxRulesBytes))
)

// refused returns the error for a rule of ACL SETUSER. Its text is the reply, without "ERR".
func refused(rule string, why error) error {
	return mistake(fmt.Sprintf("Error in ACL SETUSER modifier '%.200s': %v", rule, why))
}

// checkName returns an error if a new user can't have the name.
func checkName(name string) error {
	switch {
	case hasSpace(name):
		return mistake("Usernames can't contain spaces or null characters")
	case name == "" || len(name) > MaxName:
		return mistake(fmt.Sprintf("Usernames must have 1 to %d bytes", MaxName))
	case name[0] == '@':
		return mistake("Usernames that begin with @ are reserved")
	case strings.ToValidUTF8(name, "") != name:
		return mistake("Usernames must be valid UTF-8")
	}
	return nil
}

func hasSpace(s string) bool { return strings.ContainsAny(s, " \t\n\v\f\r\x00") }
