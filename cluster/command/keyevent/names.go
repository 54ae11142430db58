package keyevent

import "github.com/zankv/zankv/cdc/event"

// operations has the notification of each operation. It holds unless the command's Naming has another.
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

// Naming says how Redis notifies of a command's changes. With the zero Naming, the operation names them.
type Naming struct {
	Change string  // of a key that stays
	Class  Classes // of Change, unless it is that of the key's type
	// Empties: Redis notifies of the change even if it removes the key, and then of the removal.
	Empties bool
	// Moves: the command changes two keys, and Redis notifies of the second one first.
	Moves bool
	// Replaces: the key counts as new even if there was one.
	Replaces bool
	Silent   bool
	// Expires: the command sets or removes the expiry of fields. Change is of a write besides that.
	Expires bool
	// ExpiryFirst: Redis notifies of the key's new expiry before the write.
	ExpiryFirst bool
	// Removes begins the name of the stream's row that the command removes in its last page.
	Removes byte
}
