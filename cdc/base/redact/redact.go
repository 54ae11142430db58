// Package redact removes users' data from this product's error messages, for readers who may not see it.
//
// It relies on a convention: errors print keys, elements and rows with %q or %x. The text of another program,
// such as a sink's reply, doesn't follow it, and must be left out whole.
package redact

import "regexp"

// data matches a quoted string, which may be cut off, and bytes in hexadecimal.
var data = regexp.MustCompile(`(?s)"(?:[^"\\]|\\.)*"?|\b[[:xdigit:]]{2}(?: [[:xdigit:]]{2})+\b|\b[[:xdigit:]]{8,}\b`)

// Data returns a message with … in place of the data.
func Data(message string) string { return data.ReplaceAllString(message, "…") }
