package auth

import "github.com/zankv/zankv/cluster/auth/access"

// The rules of gRPC methods. Those with a Use need the namespace that each message names.
var (
	reads       = access.Rule{Needs: access.Anybody, Use: access.Read}
	purges      = access.Rule{Needs: access.Anybody, Use: access.Write, Changes: true}
	sends       = access.Rule{Needs: access.Anybody, Use: access.Read, Replication: true}
	receives    = access.Rule{Needs: access.Anybody, Use: access.Write, Replication: true}
	relinks     = access.Rule{Needs: access.Anybody, Use: access.Write, Replication: true, Changes: true}
	forwarded   = access.Rule{Needs: access.Member | access.Operate, Use: access.Read}
	operatesCDC = access.Rule{Needs: access.Operate, Use: access.Read, Changes: true}
	// A caller that isn't the operator gets only the changefeeds of syncers: see changefeeds.go.
	definesCDC = access.Rule{
		Needs: access.Operate | access.Replicate, Use: access.Read, Replication: true, Changes: true,
	}
	// A profile has the hashes of passwords, can make an administrator, and can close a namespace.
	exports = access.Rule{Needs: access.Operate | access.Replicate, Use: access.Read, Replication: true}
	notes   = access.Rule{Needs: access.Operate | access.Replicate, Use: access.Write, Replication: true}
	merges  = access.Rule{Needs: access.Operate | access.Replicate, Use: access.Write, Replication: true, Changes: true}
	runsCDC = access.Rule{Needs: access.Operate | access.Replicate, Use: access.Read, Replication: true}
	// An import closes a namespace, and runs commands without the rules of a user.
	beginsImport = access.Rule{Needs: access.Operate, Use: access.Write, Changes: true}
	imports      = access.Rule{Needs: access.Operate, Use: access.Write}
)

// grpcRules says who may call each gRPC method. A method without a rule is refused.
var grpcRules = access.Table{
	"/zankv.feed.v1.Feed/Subscribe":   sends,
	"/zankv.feed.v1.Feed/Partitions":  sends,
	"/zankv.feed.v1.Feed/Status":      sends,
	"/zankv.feed.v1.Feed/Snapshot":    sends,
	"/zankv.feed.v1.Feed/SetConsumer": sends, // holds.go says whose
	"/zankv.feed.v1.Feed/Consumers":   sends,

	"/zankv.replay.v1.Replay/Topology":     sends,
	"/zankv.replay.v1.Replay/Confirm":      sends,
	"/zankv.replay.v1.Replay/Places":       sends,
	"/zankv.replay.v1.Replay/Open":         receives,
	"/zankv.replay.v1.Replay/Apply":        receives,
	"/zankv.replay.v1.Replay/ApplyMany":    receives,
	"/zankv.replay.v1.Replay/Begin":        relinks,
	"/zankv.replay.v1.Replay/Adopt":        relinks,
	"/zankv.replay.v1.Replay/Forget":       relinks,
	"/zankv.replay.v1.Replay/OpenDatabase": relinks,
	"/zankv.replay.v1.Libraries/Read":      sends,
	"/zankv.replay.v1.Libraries/Merge":     receives,
	"/zankv.replay.v1.Restored/Read":       sends,
	"/zankv.replay.v1.Restored/Release":    relinks,
	"/zankv.replay.v1.Restored/Mark":       purges,
	"/zankv.replay.v1.Restored/Discard":    purges,
	"/zankv.replay.v1.FullSyncs/Decide":    purges,
	"/zankv.replay.v1.Restores/List":       sends,
	"/zankv.replay.v1.Restores/Change":     purges,
	"/zankv.replay.v1.Conflicts/List":      reads,
	"/zankv.replay.v1.Conflicts/Purge":     purges,

	"/zankv.replay.v1.Profiles/Read":        sends,
	"/zankv.replay.v1.Profiles/Groups":      sends,
	"/zankv.replay.v1.Profiles/ReadScripts": sends,
	"/zankv.replay.v1.Profiles/AddScripts":  receives,
	"/zankv.replay.v1.Profiles/Export":      exports,
	"/zankv.replay.v1.Profiles/Note":        notes,
	"/zankv.replay.v1.Profiles/Merge":       merges,

	"/zankv.replay.v1.Import/Read":      reads,
	"/zankv.replay.v1.Import/Begin":     beginsImport,
	"/zankv.replay.v1.Import/End":       beginsImport,
	"/zankv.replay.v1.Import/Note":      imports,
	"/zankv.replay.v1.Import/Apply":     imports,
	"/zankv.replay.v1.Import/ApplyMany": imports,

	"/zankv.compare.v1.Compare/Digests":   reads,
	"/zankv.compare.v1.Compare/Keys":      reads,
	"/zankv.compare.v1.Compare/States":    reads,
	"/zankv.compare.v1.Compare/Elements":  reads,
	"/zankv.compare.v1.Compare/Registers": reads,
	"/zankv.compare.v1.Compare/Positions": reads,

	"/zankv.changefeed.v1.Changefeeds/List":          sends,
	"/zankv.changefeed.v1.Changefeeds/Get":           sends,
	"/zankv.changefeed.v1.Changefeeds/Create":        definesCDC,
	"/zankv.changefeed.v1.Changefeeds/Update":        definesCDC,
	"/zankv.changefeed.v1.Changefeeds/Pause":         definesCDC,
	"/zankv.changefeed.v1.Changefeeds/Resume":        definesCDC,
	"/zankv.changefeed.v1.Changefeeds/Remove":        operatesCDC,
	"/zankv.changefeed.v1.Changefeeds/SetCheckpoint": operatesCDC,
	"/zankv.changefeed.remote.v1.Registry/Session":   runsCDC,

	"/zankv.forward.v1.Forward/Exchange": access.Members,
	"/zankv.forward.v1.Forward/Read":     forwarded,
	"/zankv.forward.v1.Forward/Recall":   forwarded,
	"/zankv.forward.v1.Forward/Status":   forwarded,
	"/zankv.pubsub.v1.PubSub/Connect":    {Needs: access.Member},
}
