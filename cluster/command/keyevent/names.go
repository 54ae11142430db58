package keyevent

import "github.com/zankv/zankv/cdc/event"

// operations has the notification of each operation. It holds for all commands that commands doesn't name.
var operations = map[event.Op]string{
	event.OpSet: "set", event.OpValue: "set", event.OpBits: "setbit", event.OpExpireAt: "expire", event.OpPersist: "persist",
	event.OpHSet: "hset", event.OpHDel: "hdel", event.OpSAdd: "sadd", event.OpSRem: "srem", event.OpZAdd: "zadd", event.OpZRem: "zrem",
	event.OpLPush: "lpush", event.OpRPush: "rpush", event.OpLPop: "lpop", event.OpRPop: "rpop",
	event.OpLSet: "lset", event.OpLInsert: "linsert", event.OpLRem: "lrem",
}

// types has the class of the notifications about each type.
var types = map[event.Type]Classes{
	event.TypeString: String, event.TypeBitmap: String, event.TypeHash: Hash, event.TypeList: List,
	event.TypeSet: Set, event.TypeZSet: ZSet, event.TypeStream: Stream, event.TypeJSON: Module,
}

// naming says how Redis notifies of a command's changes.
type naming struct {
	change string  // of a key that stays
	class  Classes // of change, unless it is that of the key's type
	// empties: Redis notifies of the change even if it removes the key, and then of the removal.
	empties bool
	// moves: the command changes two keys, and Redis notifies of the second one first.
	moves bool
	// replaces: the key counts as new even if there was one.
	replaces bool
	silent   bool
	// expires: the command sets or removes the expiry of fields. change is of a write besides that.
	expires bool
	// expiryFirst: Redis notifies of the key's new expiry before the write.
	expiryFirst bool
	// removes begins the name of the stream's row that the command removes in its last page.
	removes byte
}

// commands has the commands whose notifications aren't named by the operation.
var commands = map[string]naming{
	"append": {change: "append"}, "setrange": {change: "setrange"}, "bitop": {change: "set"},
	"increx": {change: "incrby"},
	"incr":   {change: "incrby"}, "decr": {change: "incrby"}, "incrby": {change: "incrby"}, "decrby": {change: "incrby"},
	"incrbyfloat": {change: "incrbyfloat"}, "pfadd": {change: "pfadd"}, "pfmerge": {change: "pfadd"},
	"setbit": {change: "setbit"}, "bitfield": {change: "setbit"}, "msetex": {expiryFirst: true},

	"hincrby": {change: "hincrby"}, "hincrbyfloat": {change: "hincrbyfloat"},
	"hexpire": {expires: true}, "hpexpire": {expires: true}, "hexpireat": {expires: true}, "hpexpireat": {expires: true},
	"hpersist": {expires: true}, "hgetex": {expires: true}, "hsetex": {change: "hset", expires: true},

	"ltrim": {change: "ltrim", empties: true}, "sort": {change: "sortstore"},
	"lmove": {moves: true}, "blmove": {moves: true}, "rpoplpush": {moves: true}, "brpoplpush": {moves: true},

	"spop": {change: "spop", empties: true}, "sinterstore": {change: "sinterstore"}, "sunionstore": {change: "sunionstore"},
	"sdiffstore": {change: "sdiffstore"},

	"zincrby": {change: "zincr"}, "zpopmin": {change: "zpopmin", empties: true}, "bzpopmin": {change: "zpopmin", empties: true}, "zpopmax": {change: "zpopmax", empties: true},
	"bzpopmax": {change: "zpopmax", empties: true}, "zremrangebyscore": {change: "zremrangebyscore", empties: true}, "zremrangebyrank": {change: "zremrangebyrank", empties: true},
	"zremrangebylex": {change: "zremrangebylex", empties: true}, "zinterstore": {change: "zinterstore"}, "zunionstore": {change: "zunionstore"},
	"zdiffstore": {change: "zdiffstore"}, "zrangestore": {change: "zrangestore"}, "geosearchstore": {change: "geosearchstore"},
	"georadius": {change: "georadiusstore"}, "georadiusbymember": {change: "georadiusstore"},

	"xdel": {change: "xdel"}, "xtrim": {change: "xtrim"}, "xsetid": {change: "xsetid"}, "xgroup|create": {change: "xgroup-create"},
	"xgroup|destroy": {change: "xgroup-destroy", removes: groupRow}, "xgroup|setid": {change: "xgroup-setid"},
	"xgroup|delconsumer": {change: "xgroup-delconsumer", removes: consumerRow},

	"copy": {change: "copy_to", class: Generic, replaces: true}, "restore": {change: "restore", class: Generic, replaces: true},
	"rename":   {change: "rename_to", class: Generic, moves: true, replaces: true},
	"renamenx": {change: "rename_to", class: Generic, moves: true},
	"flushdb":  {silent: true}, "flushall": {silent: true}, "delprefix": {silent: true},
}
