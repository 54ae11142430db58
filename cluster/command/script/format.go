package script

import (
	"fmt"
	"strconv"
	"strings"
)

// directive is a part of a format such as "%-5.2f".
type directive struct {
	flags            string
	width, precision int // precision is -1 if there is none
	verb             byte
}

// stringFormat implements string.format with the rules of C's printf.
func stringFormat(f frame) int {
	format := f.text(1)
	var out []byte
	arg := 1
	for i := 0; i < len(format); {
		c := format[i]
		i++
		if c != '%' {
			out = append(out, c)
			continue
		}
		if i < len(format) && format[i] == '%' {
			out = append(out, '%')
			i++
			continue
		}
		var d directive
		d, i = f.directive(format, i)
		if arg++; arg > f.GetTop() {
			f.fail(arg, "no value")
		}
		s := f.formatted(&d, arg)
		f.allocate(len(s))
		out = append(out, s...)
	}
	return f.string(string(out))
}

// directive parses what follows a percent sign.
func (f frame) directive(format string, i int) (d directive, next int) {
	start := i
	for i < len(format) && strings.IndexByte("-+ #0", format[i]) >= 0 {
		i++
	}
	if d.flags = format[start:i]; len(d.flags) > 5 {
		f.RaiseError("invalid format (repeated flags)")
	}
	d.width, i = twoDigits(format, i)
	d.precision = -1
	if i < len(format) && format[i] == '.' {
		d.precision, i = twoDigits(format, i+1)
	}
	if i < len(format) && isDigit(format[i]) {
		f.RaiseError("invalid format (width or precision too long)")
	}
	if i < len(format) {
		d.verb = format[i]
	}
	return d, i + 1
}

func twoDigits(s string, i int) (n, next int) {
	for range 2 {
		if i < len(s) && isDigit(s[i]) {
			n = n*10 + int(s[i]-'0')
			i++
		}
	}
	return n, i
}

func (f frame) formatted(d *directive, arg int) string {
	switch d.verb {
	case 'c':
		return d.pad(string([]byte{byte(f.integer(arg))}))
	case 'd', 'i':
		return fmt.Sprintf(d.goFormat('d'), f.integer(arg))
	case 'u':
		return fmt.Sprintf(d.goFormat('d'), uint64(f.integer(arg)))
	case 'o', 'x', 'X':
		return fmt.Sprintf(d.goFormat(d.verb), uint64(f.integer(arg)))
	case 'e', 'E', 'f', 'g', 'G':
		return d.float(f.number(arg))
	case 'q':
		return quoted(f.text(arg))
	case 's':
		s := f.text(arg)
		if d.precision < 0 && len(s) >= 100 {
			return s
		}
		s, _, _ = strings.Cut(s, "\x00") // C's strings end there
		if d.precision >= 0 {
			s = s[:min(len(s), d.precision)]
		}
		return d.pad(s)
	}
	f.RaiseError("invalid option '%%%s' to 'format'", string([]byte{d.verb}))
	return ""
}

// goFormat returns the format for package fmt, which has the same rules for numbers.
func (d *directive) goFormat(verb byte) string {
	s := "%" + d.flags
	if d.width > 0 {
		s += strconv.Itoa(d.width)
	}
	if d.precision >= 0 {
		s += "." + strconv.Itoa(d.precision)
	}
	return s + string([]byte{verb})
}

func (d *directive) float(n float64) string {
	if n-n != 0 { // infinite, or not a number
		s := formatFloat(n, 'f', 0)
		if strings.Contains(d.flags, "+") && s[0] != '-' {
			s = "+" + s
		}
		if d.verb < 'a' {
			s = strings.ToUpper(s)
		}
		return d.pad(s)
	}
	exact := *d
	if exact.precision < 0 {
		exact.precision = 6
	}
	if exact.precision == 0 && d.verb|0x20 == 'g' {
		exact.precision = 1
	}
	return fmt.Sprintf(exact.goFormat(d.verb), n)
}

func (d *directive) pad(s string) string {
	space := strings.Repeat(" ", max(d.width-len(s), 0))
	if strings.Contains(d.flags, "-") {
		return s + space
	}
	return space + s
}

var quotes = strings.NewReplacer(`"`, `\"`, `\`, `\\`, "\n", "\\\n", "\r", `\r`, "\x00", `\000`)

func quoted(s string) string { return `"` + quotes.Replace(s) + `"` }
