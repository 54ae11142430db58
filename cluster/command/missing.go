package command

import "strings"

// Missing lists what Redis 8.8 or Valkey 9.1 has and ZanKV lacks, apart from arrays, vector sets and modules. An
// entry is a command, or a command and after a colon its missing options. `make conformance` checks the list
// against both servers, and deployments/manual/redis.md shows it.
var Missing = []string{
	"XADD: IDMP IDMPAUTO", "XCFGSET", "XIDMPRECORD",
	"GEOSEARCH: BYPOLYGON", "GEOSEARCHSTORE: BYPOLYGON",
	"MIGRATE", "RESTORE-ASKING", "ASKING", "TRIMSLOTS", "CLUSTERSCAN", "FAILOVER",
	"SHUTDOWN: FAILOVER SAFE", "BGSAVE: CANCEL", "MODULE LOAD", "MODULE LOADEX", "MODULE UNLOAD", "SCRIPT SHOW",
	"HOTKEYS", "COMMANDLOG", "LOLWUT", "PFDEBUG", "PFSELFTEST", "CLIENT IMPORT-SOURCE",
	"CLIENT KILL: CAPA DB FLAGS IDLE IP LIB-NAME LIB-VER MAXAGE NAME PRIMARY NOT-…",
	"CLIENT LIST: ADDR CAPA DB FLAGS IDLE IP LADDR LIB-NAME LIB-VER MAXAGE NAME SKIPME USER NOT-…",
	"CLUSTER: ADDSLOTS… BUMPEPOCH CANCELSLOTMIGRATIONS COUNT-FAILURE-REPORTS DELSLOTS… FAILOVER FLUSHSLOT… FORGET " +
		"GETSLOTMIGRATIONS LINKS MEET MIGRAT… MYSHARDID REPLICATE RESET SAVECONFIG SET… SLOT-STATS SYNCSLOTS",
}

// MissingOptions returns the options of a command that Missing lists. "…" ends one that stands for all with that
// beginning.
func MissingOptions(name string) []string {
	for _, entry := range Missing {
		if command, options, _ := strings.Cut(entry, ": "); strings.EqualFold(command, name) {
			return strings.Fields(options)
		}
	}
	return nil
}
