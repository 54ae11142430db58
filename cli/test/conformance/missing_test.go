package conformance

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/command/commandtest"
)

// field returns the value of a name in a map of RESP2.
func (n node) field(name string) node {
	for pair := range slices.Chunk(n.parts, 2) {
		if pair[0].text == name {
			return pair[1]
		}
	}
	return node{}
}

// offered returns the commands, subcommands and options in a reply to COMMAND DOCS, each as its words in upper case.
func offered(docs node) (all []string) {
	var options func(of string, arguments node)
	options = func(of string, arguments node) {
		for _, a := range arguments.parts {
			// The values of CLIENT KILL's SKIPME are no options.
			if token := strings.ToUpper(a.field("token").text); token != "" && token != "YES" && token != "NO" {
				all = append(all, of+" "+token)
			}
			options(of, a.field("arguments"))
		}
	}
	for pair := range slices.Chunk(docs.parts, 2) {
		if group := pair[1].field("group").text; group != "array" && group != "module" {
			name := strings.ToUpper(strings.Replace(pair[0].text, "|", " ", 1))
			all = append(append(all, name), offered(pair[1].field("subcommands"))...)
			options(name, pair[1].field("arguments"))
		}
	}
	return all
}

// listed reports whether command.Missing covers a command or an option.
func listed(words string) bool {
	return slices.ContainsFunc(command.Missing, func(entry string) bool {
		name, _, partly := strings.Cut(entry, ": ")
		rest, ok := strings.CutPrefix(words+" ", name+" ")
		return ok && (!partly || slices.ContainsFunc(command.MissingOptions(name), func(option string) bool {
			return strings.HasPrefix(rest, strings.Replace(option+" ", "… ", "", 1))
		}))
	})
}

// TestMissing compares the commands and options with those of Debian's Redis, or of the server of -current.
func TestMissing(t *testing.T) {
	ask := func(server Target) []string {
		docs, _ := parseReply(server.Do(commandtest.Words("command docs")...))
		return offered(docs)
	}
	ours := ask(newLayer(t, false))
	for _, words := range ask(Dial(t, startOracle(t))) {
		if has := slices.Contains(ours, words); has == listed(words) {
			t.Errorf("%s: ZanKV has it: %v; command.Missing lists it: %[2]v", words, has)
		}
	}
	page, err := os.ReadFile("../../../deployments/manual/redis.md")
	shown := strings.Join(strings.Fields(string(page)), " ")
	if want := "`" + strings.Join(command.Missing, "`, `") + "`."; err != nil || !strings.Contains(shown, want) {
		t.Errorf("redis.md lacks the list %s: %v", want, err)
	}
}
