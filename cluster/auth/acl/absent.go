package acl

import (
	"slices"
	"strings"
)

// Rules written for Redis name commands that ZanKV lacks. Such a rule has no effect, but the user keeps it: it
// must hold when the user is copied to Redis, or when a later release has the command. Other unknown names are
// refused, because a misspelled -flushall would leave the command allowed.

// absent has the categories, commands and subcommands of Redis 8.8 and its bundled modules that ZanKV lacks.
var absent = withPrefixes(map[string]string{
	"@": `array bloom cms cuckoo tdigest timeseries topk`,
	"": `asking failover hotkeys lolwut migrate pfdebug pfselftest restore-asking trimslots
		xcfgset xidmprecord
		arcount ardel ardelrange arget argetrange argrep arinfo arinsert arlastitems arlen armget armset arnext
		arop arring arscan arseek arset
		vadd vcard vdim vemb vgetattr vinfo vismember vlinks vrandmember vrange vrem vsetattr vsim`,
	"cluster|": `addslots addslotsrange bumpepoch count-failure-reports delslots delslotsrange failover flushslots
		forget links meet migration myshardid replicate reset saveconfig set-config-epoch setslot slot-stats
		syncslots`,
	"hotkeys|": `get help reset start stop`,
	"module|":  `load loadex unload`,

	"bf.":  `add card debug exists info insert loadchunk madd mexists reserve scandump`,
	"cf.":  `add addnx compact count debug del exists info insert insertnx loadchunk mexists reserve scandump`,
	"cms.": `incrby info initbydim initbyprob merge query`,
	"ft.": `add aliasadd aliasdel aliaslist aliasupdate alter config cursor del dictadd dictdel dictdump drop explain
		explaincli get hybrid mget profile spellcheck sugadd sugdel sugget suglen synadd syndump synupdate tagvals
		_aliasaddifnx _aliasdelifx _alterifnx _createifnx _dropifx _dropindexifx`,
	"ft.config|":  `get help set`,
	"ft.cursor|":  `del gc profile read`,
	"_ft.":        `config debug`,
	"search.":     `clusterinfo clusterrefresh clusterset`,
	"tdigest.":    `add byrank byrevrank cdf create info max merge min quantile rank reset revrank trimmed_mean`,
	"timeseries.": `clusterset refreshcluster`,
	"topk.":       `add count incrby info list query reserve`,
	"ts.": `add alter create createrule decrby del deleterule get incrby info madd mget mrange mrevrange nrange
		nrevrange queryindex querylabels range read revrange`,
})

func withPrefixes(groups map[string]string) map[string]bool {
	names := map[string]bool{}
	for prefix, group := range groups {
		for name := range strings.FieldsSeq(group) {
			names[prefix+name] = true
		}
	}
	return names
}

// isAbsent reports whether the rule names something in absent, or allows a first argument of such a command.
func (r commandRule) isAbsent() bool {
	name, arg, _ := strings.Cut(r.name, "|")
	return absent[r.name] ||
		r.allow && absent[name] && name[0] != '@' && arg != "" && !hasSpace(arg) && !strings.Contains(arg, "|")
}

// withoutAbsent returns a selector with the same rights whose rules name only what ZanKV has.
func (s *selector) withoutAbsent() *selector {
	c := *s
	c.rules = slices.DeleteFunc(slices.Clone(s.rules), commandRule.isAbsent)
	return &c
}
