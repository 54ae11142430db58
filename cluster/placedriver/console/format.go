package console

import (
	"bytes"
	"encoding/json"
	"fmt"
	"html/template"
	"math"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/zankv/zankv/cdc/base/bytesize"
)

// formats are the functions of the templates.
var formats = template.FuncMap{
	"bytes":   func(n int64) string { return bytesize.Text(float64(n)) },
	"count":   func(n any) string { return grouped(fmt.Sprint(n)) },
	"rate":    rate,
	"seconds": seconds,
	"moment":  func(t time.Time) string { return t.UTC().Format("2006-01-02 15:04:05.000") },
	"clock":   func(t time.Time) string { return t.UTC().Format("15:04:05") },
	"age":     func(t time.Time) string { return seconds(math.Round(max(time.Since(t).Seconds(), 1))) },
	"text":    text,
	"typed":   typed,

	"throughput": func(bytes float64) string { return bytesize.Text(bytes) + "/s" },
}

func rate(n float64) string { return scaled(n, 1000, "", "k", "M", "G") }

// scaled returns n in the largest unit that leaves it at least 1, with about three digits.
func scaled(n, step float64, units ...string) string {
	for len(units) > 1 && n >= step {
		n, units = n/step, units[1:]
	}
	if n >= 100 {
		return strconv.FormatFloat(n, 'f', 0, 64) + units[0]
	}
	return strconv.FormatFloat(math.Round(n*10)/10, 'f', -1, 64) + units[0]
}

// seconds returns a duration for people. A negative one isn't known.
func seconds(s float64) string {
	switch whole := int64(s); {
	case s < 0:
		return "unknown"
	case s == 0:
		return "0 s"
	case s < 60:
		return scaled(s*1e6, 1000, " µs", " ms", " s")
	case s < 3600:
		return fmt.Sprintf("%d min", whole/60)
	case s < 48*3600:
		return fmt.Sprintf("%d h %d min", whole/3600, whole%3600/60)
	default:
		return fmt.Sprintf("%d days", whole/(24*3600))
	}
}

// grouped puts a comma between each three digits.
func grouped(digits string) string {
	for i := len(digits) - 3; i > 0; i -= 3 {
		digits = digits[:i] + "," + digits[i:]
	}
	return digits
}

// mostText is the number of bytes of a key or value that a page shows.
const mostText = 256

// text returns a user's bytes for a page. They are quoted, with escapes, unless they are printable text
// that can't be taken for a quotation. So no byte is invisible, or reorders the text around it.
func text(s string) string {
	more := ""
	if len(s) > mostText {
		cut := mostText
		for cut > mostText-utf8.UTFMax && !utf8.RuneStart(s[cut]) {
			cut--
		}
		s, more = s[:cut], fmt.Sprintf("… and %d bytes", len(s)-cut)
	}
	hidden := func(r rune) bool { return !strconv.IsPrint(r) }
	if s == "" || s[0] == '"' || s != strings.TrimSpace(s) || !utf8.ValidString(s) || strings.ContainsFunc(s, hidden) {
		s = strconv.Quote(s)
	}
	return s + more
}

// jsonText returns a JSON object or array on one line, without the quotes and escapes of other text.
func jsonText(value []byte) (string, bool) {
	var line bytes.Buffer
	trimmed := bytes.TrimSpace(value)
	if len(trimmed) == 0 || trimmed[0] != '{' && trimmed[0] != '[' || json.Compact(&line, trimmed) != nil {
		return "", false
	}
	return text(line.String()), true
}

// valueText is text for a value, which may be JSON.
func valueText(value []byte) string {
	if shown, ok := jsonText(value); ok {
		return shown
	}
	return text(string(value))
}
