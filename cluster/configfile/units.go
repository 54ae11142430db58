package configfile

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/base/bytesize"
	"github.com/zankv/zankv/cdc/base/duration"
)

// A key's name tells the unit of its number.
var (
	inBytes   = regexp.MustCompile(`(_bytes(_per_sec(ond)?)?|block_cache|write_buffer_size)$`)
	inSeconds = regexp.MustCompile(`(_seconds|_ttl|max_clock_offset)$`)
)

// unitOf returns the parser of a key that is a size or a duration, and a description of its texts. It returns
// nil for other keys.
func unitOf(key string) (parse func(string) (int64, error), texts string) {
	const size = `a size as "1.5GiB"`
	switch key = strings.ToLower(key); {
	case strings.HasPrefix(key, "tags."): // the operator chooses these names
	case inBytes.MatchString(key):
		return bytesize.Parse, size
	case key == "rsync_limit":
		return bytesize.KiB, size
	case inSeconds.MatchString(key):
		return countOf(time.Second), `whole seconds as "90s" or "7d"`
	case strings.HasSuffix(key, "_ms"):
		return countOf(time.Millisecond), `whole milliseconds as "200ms"`
	}
	return nil, ""
}

func countOf(unit time.Duration) func(string) (int64, error) {
	return func(text string) (int64, error) { return duration.Count(text, unit) }
}

// toNumber converts a size or a duration to a number in the key's unit. It returns other values as they are,
// so that the decoder reports a wrong one with its line.
func toNumber(key string, value json.RawMessage) json.RawMessage {
	var text string
	if parse, _ := unitOf(key); parse != nil && json.Unmarshal(value, &text) == nil {
		if n, err := parse(text); err == nil {
			return strconv.AppendInt(nil, n, 10)
		}
	}
	return value
}

// wanted describes the values that the key of an error takes.
func wanted(u *json.UnmarshalTypeError) string {
	if parse, texts := unitOf(keyOf(u)); parse != nil {
		return fmt.Sprintf("%s, or %s", u.Type, texts)
	}
	return u.Type.String()
}
