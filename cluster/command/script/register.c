// redis.register_function. This file reads its arguments; library.go judges the name and the flags.
#include <strings.h>

#include "machine.h"

// The stack while a function is registered. The flags follow one by one.
enum { ARGUMENTS = 1, FLAGS, CALLBACK, NAME, DESCRIPTION };

#define GIVEN " given to redis.register_function"

// take pops the value of a named argument into its place.
static void take(lua_State *L, int place, bool fits, const char *problem) {
	if (!fits) {
		zk_raise(L, problem);
	}
	lua_replace(L, place);
}

// take_named pops the value of the named argument whose key is below it.
static void take_named(lua_State *L) {
	if (!lua_isstring(L, -2)) {
		zk_raise(L, "named argument key" GIVEN " is not a string");
	}
	const char *key = lua_tostring(L, -2); // changes a number, but that is an unknown argument
	if (strcasecmp(key, "function_name") == 0) {
		take(L, NAME, lua_isstring(L, -1), "function_name argument" GIVEN " must be a string");
	} else if (strcasecmp(key, "description") == 0) {
		take(L, DESCRIPTION, lua_isstring(L, -1), "description argument" GIVEN " must be a string");
	} else if (strcasecmp(key, "callback") == 0) {
		take(L, CALLBACK, lua_isfunction(L, -1), "callback argument" GIVEN " must be a function");
	} else if (strcasecmp(key, "flags") == 0) {
		take(L, FLAGS, lua_istable(L, -1),
			"flags argument to redis.register_function must be a table representing function flags");
	} else {
		zk_raise(L, "unknown argument" GIVEN);
	}
}

static void read_named(lua_State *L) {
	if (!lua_istable(L, ARGUMENTS)) {
		zk_raise(L, "calling redis.register_function with a single argument is only applicable to Lua table "
			"(representing named arguments).");
	}
	lua_settop(L, DESCRIPTION);
	for (lua_pushnil(L); lua_next(L, ARGUMENTS);) {
		take_named(L);
	}
	if (lua_isnil(L, NAME)) {
		zk_raise(L, "redis.register_function must get a function name argument");
	}
	if (lua_isnil(L, CALLBACK)) {
		zk_raise(L, "redis.register_function must get a callback argument");
	}
	for (int i = 1; lua_istable(L, FLAGS); i++) {
		luaL_checkstack(L, LUA_MINSTACK, "too many flags");
		lua_rawgeti(L, FLAGS, i);
		if (lua_isnil(L, -1)) {
			lua_pop(L, 1);
			return;
		}
	}
}

static void read_positional(lua_State *L) {
	if (!lua_isstring(L, 1)) {
		zk_raise(L, "first argument to redis.register_function must be a string");
	}
	if (!lua_isfunction(L, 2)) {
		zk_raise(L, "second argument to redis.register_function must be a function");
	}
	lua_pushvalue(L, 2); // CALLBACK
	lua_pushvalue(L, 1); // NAME
	lua_pushnil(L);      // DESCRIPTION
}

int zk_register_function(lua_State *L) {
	struct machine *m = zk_machine(L);
	if (m->run.job != ZK_LOAD) {
		return zk_raise(L, "redis.register_function can only be called on FUNCTION LOAD command");
	}
	if (lua_gettop(L) == 1) {
		read_named(L);
	} else if (lua_gettop(L) == 2) {
		read_positional(L);
	} else {
		return zk_raise(L, "wrong number of arguments to redis.register_function");
	}
	zk_ask(L, ZK_REGISTER, NAME);
	lua_settop(L, CALLBACK);
	lua_rawgeti(L, LUA_REGISTRYINDEX, FUNCTIONS);
	zk_push_reply(L, m->answer.data); // the function's id
	if (!lua_isnumber(L, -1)) {
		return lua_error(L);
	}
	lua_pushvalue(L, CALLBACK);
	lua_rawset(L, -3);
	return 0;
}
