package backupfmt

import (
	"crypto/sha256"
	"encoding/hex"
	"strconv"
	"strings"
	"time"
)

// Name is what a file's name says: type:yyyy-mm-dd:namespace:table.db.
//
// Letters, digits, '_', '-' and '.' stand for themselves, and every other byte of the namespace
// and the table is a '%' and two hexadecimal digits. A name that would exceed 255 bytes is cut,
// and ends in "%-" and 16 digits of the SHA-256 of the exact name. The file's header has the exact
// names.
type Name struct {
	Type      Type
	Date      string // yyyy-mm-dd, or as JoinDate returns it
	Namespace string
	Table     string
	// Cut is set by ParseName if namespace or table are incomplete.
	Cut bool
}

const (
	dataEnd  = ".db"
	factsEnd = ".facts"
	// maxName is the longest file name that common file systems and object stores accept.
	maxName = 255
	cutMark = "%-"
	cutSize = len(cutMark) + 16
)

// String returns the name of the ZANKV file.
func (n *Name) String() string {
	return FileName(n.Type.String(), n.Date, n.Namespace, n.Table, dataEnd)
}

// FileName returns first:date:namespace:table and an ending, in the form that Name describes.
// first is a type, or another word of at most 17 bytes for files that aren't ZANKV files. The
// ending has at most 8 bytes.
func FileName(first, date, namespace, table, end string) string {
	// All files of a backup are cut alike, whatever their first word and ending.
	room := maxName - 17 - len(":"+date+":") - len(":") - 8
	ns, t := Escape(namespace), Escape(table)
	if len(ns)+len(t) > room {
		ns = cut(ns, namespace, max(room/2, room-len(t)))
		t = cut(t, table, room-len(ns))
	}
	return first + ":" + date + ":" + ns + ":" + t + end
}

// JoinDate returns the date in the names of a backup's files: yyyy-mm-dd for a day's first edition, and
// yyyy-mm-dd_2 for its second. Each further backup of a namespace during the day adds one.
func JoinDate(day string, edition int) string {
	if edition <= 1 {
		return day
	}
	return day + "_" + strconv.Itoa(edition)
}

// SplitDate is the inverse of JoinDate. It returns "" and 0 for any other text.
func SplitDate(date string) (day string, edition int) {
	day, number, _ := strings.Cut(date, "_")
	edition, _ = strconv.Atoi(number)
	if _, err := time.Parse(time.DateOnly, day); err != nil || JoinDate(day, edition) != date {
		return "", 0
	}
	return day, max(edition, 1)
}

// FactsName returns the name of the facts file that belongs to a ZANKV file.
func FactsName(data string) string { return strings.TrimSuffix(data, dataEnd) + factsEnd }

// ParseName reads the name of a ZANKV file. It returns false if the name has another form.
func ParseName(file string) (n Name, ok bool) {
	parts := strings.Split(strings.TrimSuffix(file, dataEnd), ":")
	if len(parts) != 4 || !strings.HasSuffix(file, dataEnd) {
		return n, false
	}
	t, err := ParseType(parts[0])
	if err != nil {
		return n, false
	}
	if day, _ := SplitDate(parts[1]); day == "" {
		return n, false
	}
	n = Name{Type: t, Date: parts[1], Cut: strings.Contains(file, cutMark)}
	n.Namespace, n.Table = unescape(parts[2]), unescape(parts[3])
	return n, true
}

// Escape returns a namespace or table as it is in file names, but never cut.
func Escape(s string) string {
	const digits = "0123456789ABCDEF"
	var b strings.Builder
	for i := range len(s) {
		c := s[i]
		if 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9' || c == '_' || c == '-' || c == '.' {
			b.WriteByte(c)
		} else {
			b.Write([]byte{'%', digits[c>>4], digits[c&15]})
		}
	}
	return b.String()
}

// cut shortens the escaped form of a name to room bytes, if it is longer.
func cut(escaped, name string, room int) string {
	if len(escaped) <= room {
		return escaped
	}
	at := room - cutSize
	if i := strings.LastIndexByte(escaped[:at], '%'); i > at-3 && i >= 0 {
		at = i // not within an escaped byte
	}
	sum := sha256.Sum256([]byte(name))
	return escaped[:at] + cutMark + hex.EncodeToString(sum[:8])
}

// unescape leaves a '%' without two digits as it is: the original tool doesn't escape.
func unescape(s string) string {
	s, _, _ = strings.Cut(s, cutMark)
	var b strings.Builder
	for i := 0; i < len(s); i++ {
		if s[i] == '%' && i+3 <= len(s) {
			if c, err := hex.DecodeString(s[i+1 : i+3]); err == nil {
				b.WriteByte(c[0])
				i += 2
				continue
			}
		}
		b.WriteByte(s[i])
	}
	return b.String()
}
