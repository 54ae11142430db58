package audit

import (
	"maps"
	"regexp"
	"slices"
	"strings"
)

const hidden = "(hidden)"

// bounds limit the bytes of each text in an entry, and the number of its details.
type bounds struct{ text, details int }

var wholeEntry, shortEntry = bounds{1024, 32}, bounds{128, 4}

var (
	secretName = regexp.MustCompile(`(?i)password|secret|token`)
	// A URI's credentials, path and options may all be secret: a webhook's path often is its key.
	uri = regexp.MustCompile(`([A-Za-z][A-Za-z0-9+.-]*://)(?:[^\s"]*@)?([^\s"/?#]*)([^\s"]*)`)
)

// redacted returns a copy of the entry that is bounded in size and has no secrets.
func (e Entry) redacted(most bounds) Entry {
	clean := most.clean
	details := map[string]string{}
	names := slices.Sorted(maps.Keys(e.Details))
	for _, name := range names[:min(len(names), most.details)] {
		value := e.Details[name]
		if value != "" && secretName.MatchString(name) {
			value = hidden
		}
		details[clean(name)] = clean(value)
	}
	return Entry{Who: clean(e.Who), From: clean(e.From), What: clean(e.What), Details: details, Error: clean(e.Error)}
}

// clean cuts a text to its bound, after its URIs: a URI without its end may show a password as its host.
func (most bounds) clean(text string) string {
	if text = cutURIs(text); len(text) > most.text {
		return strings.ToValidUTF8(text[:most.text], "") + "…"
	}
	return text
}

// cutURIs cuts a text's URIs to scheme and host. file:// keeps its path.
func cutURIs(text string) string {
	if !strings.Contains(text, "://") { // the pattern is slow on long texts, such as a restore's plan
		return text
	}
	return uri.ReplaceAllStringFunc(text, func(whole string) string {
		parts := uri.FindStringSubmatch(whole)
		if parts[1] == "file://" {
			path, _, _ := strings.Cut(whole, "?")
			return path
		}
		if strings.Contains(whole, "?") && strings.LastIndex(whole, "@") > strings.Index(whole, "?") {
			return parts[1] + hidden // the @ may belong to an option, and then the "host" does too
		}
		return parts[1] + parts[2]
	})
}
