package conformance

import "regexp"

// change is a behaviour in which a current server differs from Redis 7.0, and ZanKV doesn't follow
// it. .ci/conformance has the servers' versions.
type change struct {
	servers string         // "redis", "valkey" or both
	lines   *regexp.Regexp // matches the words of a command, in lower case and joined by spaces
	// excuses reports whether the change explains two different replies. If it is nil, the lines are
	// sent to neither side, because the contents would differ afterwards.
	excuses func(ours, theirs []byte) bool
	what    string
}

const both = "redis valkey"

func beginning(pattern string) *regexp.Regexp { return regexp.MustCompile(`(?s)^(` + pattern + `)`) }

// changes are all known changes of replies.
var changes = []change{
	{both, beginning(`[hsz]?scan (\S* )? 0$|[hsz]scan \S+ ( |$)`), anyReply,
		"a cursor may begin with a space, and may not be empty"},
	{"valkey", beginning(`scan `), theySay("unknown type name"), "an unknown TYPE is an error"},
	{"redis", beginning(``), weSay("', with args beginning with: \r\n"),
		"an unknown command without arguments has a shorter error"},
	{"valkey", beginning(`getex `), theySay("-ERR "), "GETEX checks its time before it looks at the key"},
	{both, beginning(`lrem \S+ -9223372036854775808 `), nil, "the least integer is refused as a count"},
	{both, beginning(`sort(_ro)? `), theySay("can't be converted into double"), "numbers are parsed more strictly"},
	{"valkey", beginning(`z.* \(?(0x| 1)`), nil, "scores can't be hexadecimal or begin with a space"},
	{"redis", beginning(`geo`), sameCoordinates, "coordinates have the fewest digits that give the same number"},
	{"valkey", beginning(`geo`), weSay("could not decode requested zset member"), "the error names the missing member"},
	{"valkey", beginning(`geosearch`), theySay("BYPOLYGON"), "the error names the option BYPOLYGON"},
	{"valkey", beginning(`bitcount \S+ \S*$`), weSay("syntax error"), "BITCOUNT takes a start without an end"},
	{"valkey", beginning(`bitfield.*\x00`), nil, "a type doesn't end at a zero byte"},

	{"redis", beginning(`xinfo stream `), theySay("idmp-"), "XINFO STREAM has fields about idempotent producers"},
	{"redis", beginning(`restore .* 0 \x1b`), nil, "DUMP writes streams in a newer format"},

	{"redis", beginning(`eval `), weSay("not allowed with BLOCK option"), "scripts may call XREAD with BLOCK"},
	{"redis", beginning(`eval `), theySay("Invalid log level"), "redis.log has another error"},
	{"redis", beginning(`eval return os `), anyReply, "scripts have os.clock"},
	{"valkey", beginning(`eval|fcall|function|script`), nil,
		"most errors of scripts have other texts, and redis.log in a library's top level crashes 9.1.0"},

	{both, beginning(`command docs `), anyReply, "arguments have other names, and there are more options"},
	{both, beginning(`command (info|getkeysandflags) sinterstore`), anyReply, "its destination has the flag OW"},
	{"redis", beginning(`command info (wait|[ps]?subscribe|cluster\|.*)$`), anyReply, "they have more flags"},
	{"redis", beginning(`command info acl\|(deluser|save|setuser)$`), anyReply, "they have tips for a cluster"},
	{"valkey", beginning(`command info `), anyReply, "commands have other flags and categories"},
}

// notificationChanges are all known changes of keyspace notifications.
var notificationChanges = []change{
	{both, beginning(`set .* (px|ex)at 1( |$)`), nil, "SET with a time in the past notifies del, or nothing"},
	{"valkey", beginning(`p?expire(at)? \S+ (-\d+|0|1)( |$)|getex .* (px|ex)at 1( |$)`), nil,
		"an expiry in the past notifies expired instead of del"},
}
