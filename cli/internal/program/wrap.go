package program

import (
	"regexp"
	"strings"
	"unicode/utf8"
)

const (
	// helpWidth is the most columns of a line of help.
	helpWidth = 100
	// longestHead is the widest first column of a list. The text of a longer head begins below it.
	longestHead = 28
	// glue is a space at which fill doesn't break.
	glue = "\x00"
)

func width(s string) int { return utf8.RuneCountInString(s) }

// fill puts words into lines. The first line begins with first and the others with further. All but the
// last end with end.
func fill(first, further string, words []string, end string) (text string) {
	if len(words) == 0 {
		return ""
	}
	line := first + words[0]
	for _, word := range words[1:] {
		if width(line+" "+word+end) > helpWidth {
			text, line = text+line+end+"\n", further+word
		} else {
			line += " " + word
		}
	}
	return strings.ReplaceAll(text+line+"\n", glue, " ")
}

// columns returns a list of heads with their texts beside them.
func columns(rows [][2]string) (text string) {
	most := 0
	for _, row := range rows {
		if width(row[0]) <= longestHead {
			most = max(most, width(row[0]))
		}
	}
	indent := margin + strings.Repeat(" ", most+2)
	for _, row := range rows {
		first := margin + row[0]
		if width(row[0]) > most || row[1] == "" {
			text, first = text+first+"\n", ""
		}
		text += fill(first+indent[width(first):], indent, strings.Fields(row[1]), "")
	}
	return text
}

var (
	continued   = regexp.MustCompile(` \\\n *`)
	commandLine = regexp.MustCompile(`^ +(zankv(-[a-z]+)?|placedriver|backup|restore|redis-cli) `)
	lastColumn  = regexp.MustCompile(`^(.*  )?`)
	shellWords  = regexp.MustCompile(`('[^']*'|"[^"]*"|\[([^][]|\[[^][]*\])*\]|\S)+`)
)

// joined undoes the line breaks that only keep the source narrow: those after a backslash.
func joined(text string) string { return continued.ReplaceAllString(text, " ") }

// description wraps a command's description. Lines without indentation form paragraphs. An indented line
// is a command, which continues after a backslash, or else a row, whose last column is wrapped.
func description(source string) (text string) {
	var paragraph []string
	for line := range strings.Lines(joined(source)) {
		if line = strings.TrimRight(line, " \n"); line != "" && line[0] != ' ' {
			paragraph = append(paragraph, strings.Fields(line)...)
			continue
		}
		text, paragraph = text+fill(margin, margin, paragraph, ""), nil
		head := lastColumn.FindString(line)
		indent := margin + strings.Repeat(" ", width(head))
		switch {
		case line == "":
			text += "\n"
		case commandLine.MatchString(line):
			text += fill(margin+head, indent+"  ", options(line[len(head):]), ` \`)
		default:
			text += fill(margin+head, indent, strings.Fields(line[len(head):]), "")
		}
	}
	return text + fill(margin, margin, paragraph, "")
}

// options splits a command line where it may be wrapped: not within quotes or brackets, and not between
// an option and its value.
func options(line string) (parts []string) {
	open := false
	for _, word := range shellWords.FindAllString(line, -1) {
		if open && !strings.ContainsAny(word[:1], "-[|'") {
			parts[len(parts)-1] += " " + word
		} else {
			parts = append(parts, word)
		}
		open = word[0] == '-' || word == "|"
	}
	return parts
}
