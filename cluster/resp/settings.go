package resp

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/command/keyevent"
)

// settings are the parameters that CONFIG SET can change. A change lasts until the server ends.
// Options has the first value of each.
type settings struct {
	slowlogSlowerThan atomic.Int64 // µs; negative: nothing is logged
	slowlogMaxLen     atomic.Int64
	latencyThreshold  atomic.Int64 // ms; 0: latency isn't monitored
	maxClients        atomic.Int64
	idleTimeout       atomic.Int64 // ns; 0: never
}

// SlowCommands holds Redis's slowlog-log-slower-than, slowlog-max-len and latency-monitor-threshold.
type SlowCommands struct{ LogMicroseconds, LogLength, LatencyMilliseconds int64 }

// DefaultSlowCommands has Redis's defaults.
var DefaultSlowCommands = SlowCommands{LogMicroseconds: 10000, LogLength: 128}

// setting describes one parameter: its variable, its unit and its range.
type setting struct {
	value    func(*settings) *atomic.Int64
	unit     int64
	min, max int64
}

var settable = map[string]setting{
	"slowlog-log-slower-than":   {func(s *settings) *atomic.Int64 { return &s.slowlogSlowerThan }, 1, -1, math.MaxInt64},
	"slowlog-max-len":           {func(s *settings) *atomic.Int64 { return &s.slowlogMaxLen }, 1, 0, 1 << 20},
	"latency-monitor-threshold": {func(s *settings) *atomic.Int64 { return &s.latencyThreshold }, 1, 0, math.MaxInt64},
	"maxclients":                {func(s *settings) *atomic.Int64 { return &s.maxClients }, 1, 1, math.MaxUint32},
	"timeout":                   {func(s *settings) *atomic.Int64 { return &s.idleTimeout }, int64(time.Second), 0, math.MaxInt32},
}

func (s *settings) init(opt *Options) {
	s.slowlogSlowerThan.Store(opt.Slow.LogMicroseconds)
	s.slowlogMaxLen.Store(opt.Slow.LogLength)
	s.latencyThreshold.Store(opt.Slow.LatencyMilliseconds)
	s.maxClients.Store(int64(opt.MaxClients))
	s.idleTimeout.Store(int64(max(opt.IdleTimeout, 0)))
}

// add adds the settings' values to the parameters.
func (s *settings) add(parameters map[string]string) {
	for name, p := range settable {
		parameters[name] = strconv.FormatInt(p.value(s).Load()/p.unit, 10)
	}
}

// applySettings puts the current values of the settings into force.
func (s *Server) applySettings() {
	from := int64(math.MaxInt64) // ns; longer commands are passed to slow
	if micros := s.settings.slowlogSlowerThan.Load(); micros >= 0 {
		from = min(micros, math.MaxInt64/1000) * 1000
	}
	if ms := s.settings.latencyThreshold.Load(); ms > 0 {
		from = min(from, min(ms, math.MaxInt64/1000000)*1000000)
	}
	s.slowFrom.Store(from)
	s.slowlog.trim(int(s.settings.slowlogMaxLen.Load()))
}

// configSet answers CONFIG SET. It sets all given parameters or none.
func configSet(who *session, r *command.Reply, args [][]byte) {
	values, notify, problem := who.srv.parseSettings(args[2:])
	if problem == "" && notify != nil {
		problem = who.setNotify(*notify)
	}
	if problem != "" {
		r.Error(problem)
		return
	}
	for name, v := range values {
		p := settable[name]
		p.value(&who.srv.settings).Store(v * p.unit)
	}
	who.srv.applySettings()
	r.OK()
}

// parseSettings returns the values of the node's settings, and that of notifyEvents if it is given.
func (s *Server) parseSettings(args [][]byte) (values map[string]int64, notify *string, problem string) {
	if len(args)%2 != 0 {
		return nil, nil, command.ErrSyntax
	}
	known := s.parameters()
	values = make(map[string]int64)
	failed := func(name []byte, reason string) (map[string]int64, *string, string) {
		return nil, nil, settingFailed(string(name), reason)
	}
	for _, pair := range slices.Collect(slices.Chunk(args, 2)) {
		name := strings.ToLower(string(pair[0]))
		p, ok := settable[name]
		if _, fixed := known[name]; !fixed {
			return nil, nil, "ERR Unknown option or number of arguments for CONFIG SET - '" + string(pair[0]) + "'"
		}
		if !ok && name != notifyEvents {
			return failed(pair[0], "can't set immutable config")
		}
		if _, twice := values[name]; twice || name == notifyEvents && notify != nil {
			return failed(pair[0], "duplicate parameter")
		}
		if name == notifyEvents {
			text := string(pair[1])
			if !keyevent.Valid(text) {
				return failed(pair[0], "Invalid event class character. Use '"+keyevent.Letters+"'.")
			}
			notify = &text
			continue
		}
		n, ok := command.ParseInt(pair[1])
		switch {
		case !ok:
			return failed(pair[0], "argument couldn't be parsed into an integer")
		case n < p.min || n > p.max:
			return failed(pair[0], fmt.Sprintf("argument must be between %d and %d inclusive", p.min, p.max))
		case name == "maxclients" && s.opt.MostClients > 0 && n > int64(s.opt.MostClients):
			return failed(pair[0], fmt.Sprintf("The operating system is not able to handle the specified number of clients, try with %d", s.opt.MostClients))
		}
		values[name] = n
	}
	return values, notify, ""
}

func settingFailed(name, reason string) (problem string) {
	return "ERR CONFIG SET failed (possibly related to argument '" + name + "') - " + reason
}

// limitParameters returns the limits of commands under their names in the node's configuration
// file. They can be changed only there, because every node checks them.
func limitParameters(l *command.Limits) map[string]string {
	return map[string]string{
		"max-key-bytes": strconv.Itoa(l.Key), "max-subkey-bytes": strconv.Itoa(l.SubKey), "max-value-bytes": strconv.Itoa(l.Value),
		"max-batch": strconv.Itoa(l.Batch), "max-pfadd": strconv.Itoa(l.PFAdd), "max-scan-count": strconv.Itoa(l.ScanCount),
		"max-bit-offset": strconv.FormatInt(int64(l.BitOffset), 10), "max-keys": strconv.Itoa(l.Keys),
		"max-script-seconds": strconv.Itoa(int(l.ScriptTime().Seconds())),
	}
}

func configResetStat(who *session, r *command.Reply, _ [][]byte) {
	who.srv.stats.reset()
	for _, t := range who.srv.tenants.all() {
		t.errors.reset()
	}
	who.srv.channels.ResetDropped()
	if who.srv.opt.ResetStats != nil {
		who.srv.opt.ResetStats()
	}
	r.OK()
}
