// Functions of Lua 5.1.5 that aren't safe as they are, or that Redis changes. DESIGN.md lists the
// published faults, and what closes each.
#include <string.h>

#include "machine.h"

// A match recurses once for each repetition and parenthesis of its pattern, with about 100 bytes of
// stack. So many fit into the reserve of zk_stack_is_low.
#define MOST_PATTERN_OPERATORS 3000

// The instructions between two looks of a coroutine at the end of the run.
#define COROUTINE_STEPS 100

// zk_wrap replaces a function of a library, or a global one if library is NULL. The wrapper can call
// the original with zk_wrapped.
void zk_wrap(lua_State *L, const char *library, const char *name, lua_CFunction wrapper) {
	if (library) {
		lua_getglobal(L, library);
	} else {
		lua_pushvalue(L, LUA_GLOBALSINDEX);
	}
	lua_getfield(L, -1, name);
	lua_pushcclosure(L, wrapper, 1);
	lua_setfield(L, -2, name);
	lua_pop(L, 1);
}

// zk_wrapped runs the original in the wrapper's frame, so its errors name the same function and line.
int zk_wrapped(lua_State *L) { return lua_tocfunction(L, lua_upvalueindex(1))(L); }

// zk_compile is luaL_loadbuffer for source text only.
int zk_compile(lua_State *L, const char *code, size_t size, const char *name) {
	int top = lua_gettop(L);
	// The parser doesn't keep the name from the collector. Equal strings are one object, so this does.
	name = lua_pushfstring(L, "%s", name);
	if (size > 0 && code[0] == LUA_SIGNATURE[0]) { // behind a blank, bytecode is a syntax error
		lua_pushliteral(L, " ");
		lua_pushlstring(L, code, size);
		lua_concat(L, 2);
		code = lua_tolstring(L, -1, &size);
	}
	int status = luaL_loadbuffer(L, code, size, name);
	if (status != 0 && strstr(lua_tostring(L, -1), "nesting of [[...]] is deprecated")) {
		status = zk_load_nested_brackets(L, code, size, name);
	}
	lua_replace(L, top + 1);
	lua_settop(L, top + 1);
	return status;
}

// nil_and_error returns nil and the error on top of the stack.
static int nil_and_error(lua_State *L) {
	lua_pushnil(L);
	lua_insert(L, -2);
	return 2;
}

static int load_string(lua_State *L) {
	size_t size;
	const char *code = luaL_checklstring(L, 1, &size);
	return zk_compile(L, code, size, luaL_optstring(L, 2, code)) == 0 ? 1 : nil_and_error(L);
}

// read_all returns the concatenated results of a reader function.
static int read_all(lua_State *L) {
	if (zk_stack_is_low()) {
		return luaL_error(L, "C stack overflow");
	}
	luaL_Buffer code;
	luaL_buffinit(L, &code);
	for (;;) {
		luaL_checkstack(L, 2, "too many nested functions");
		lua_pushvalue(L, 1);
		lua_call(L, 0, 1);
		if (!lua_isnil(L, -1) && !lua_isstring(L, -1)) {
			return luaL_error(L, "reader function must return a string");
		}
		if (lua_objlen(L, -1) == 0) {
			lua_pop(L, 1);
			luaL_pushresult(&code);
			return 1;
		}
		luaL_addvalue(&code);
	}
}

// load reads all the code first, so that no script runs while the parser does.
static int load(lua_State *L) {
	const char *name = luaL_optstring(L, 2, "=(load)");
	luaL_checktype(L, 1, LUA_TFUNCTION);
	lua_pushcfunction(L, read_all);
	lua_pushvalue(L, 1);
	if (lua_pcall(L, 1, 1, 0) != 0) {
		return nil_and_error(L);
	}
	size_t size;
	const char *code = lua_tolstring(L, -1, &size);
	return zk_compile(L, code, size, name) == 0 ? 1 : nil_and_error(L);
}

// unpack checks the number of results without the original's overflow.
static int unpack(lua_State *L) {
	luaL_checktype(L, 1, LUA_TTABLE);
	int64_t first = luaL_optint(L, 2, 1), last = luaL_optint(L, 3, (lua_Integer)lua_objlen(L, 1));
	int64_t count = first > last ? 0 : last - first + 1;
	if (count > LUAI_MAXCSTACK || !lua_checkstack(L, (int)count)) {
		return luaL_error(L, "too many results to unpack");
	}
	for (int64_t i = first; i <= last; i++) {
		lua_rawgeti(L, 1, (int)i);
	}
	return (int)count;
}

// matching keeps a pattern from overflowing the C stack. gsub also nests, with a large frame.
static int matching(lua_State *L) {
	if (zk_stack_is_low()) {
		return luaL_error(L, "C stack overflow");
	}
	if (lua_type(L, 2) == LUA_TSTRING && lua_objlen(L, 2) > MOST_PATTERN_OPERATORS) {
		size_t operators = 0;
		for (const char *p = lua_tostring(L, 2); (p = strpbrk(p, "?*+-()")); p++) {
			operators++;
		}
		if (operators > MOST_PATTERN_OPERATORS) {
			return luaL_error(L, "pattern too complex");
		}
	}
	return zk_wrapped(L);
}

static int find(lua_State *L) { return lua_toboolean(L, 4) ? zk_wrapped(L) : matching(L); } // 4 is "plain"

// pcall returns only the text of an error from redis.call, as in Redis.
static int pcall(lua_State *L) {
	int results = zk_wrapped(L);
	if (!lua_toboolean(L, 1) && lua_istable(L, 2)) {
		lua_getfield(L, 2, "err");
		if (lua_isstring(L, 3)) {
			lua_replace(L, 2);
		}
		lua_settop(L, 2);
	}
	return results;
}

// collect_garbage doesn't let a script stop the collector for the scripts after it.
static int collect_garbage(lua_State *L) {
	if (strcmp(luaL_optstring(L, 1, ""), "stop") == 0) {
		lua_pushinteger(L, 0);
		return 1;
	}
	return zk_wrapped(L);
}

// make_coroutine wraps coroutine.create and coroutine.wrap. Each coroutine has a hook of its own,
// which zk_end can't reach, so it is set from the start.
static int make_coroutine(lua_State *L) {
	zk_wrapped(L);
	int result = lua_gettop(L);
	if (!lua_isthread(L, result)) {
		lua_getupvalue(L, result, 1);
	}
	lua_sethook(lua_tothread(L, -1), zk_hook, LUA_MASKCOUNT, COROUTINE_STEPS);
	lua_settop(L, result);
	return 1;
}

void zk_guard_libraries(lua_State *L) {
	lua_register(L, "load", load);
	lua_register(L, "loadstring", load_string);
	lua_register(L, "unpack", unpack);
	zk_wrap(L, NULL, "pcall", pcall);
	zk_wrap(L, NULL, "collectgarbage", collect_garbage);
	zk_wrap(L, "coroutine", "create", make_coroutine);
	zk_wrap(L, "coroutine", "wrap", make_coroutine);
	zk_wrap(L, "string", "find", find);
	zk_wrap(L, "string", "gfind", matching);
	zk_wrap(L, "string", "gmatch", matching);
	zk_wrap(L, "string", "gsub", matching);
	zk_wrap(L, "string", "match", matching);
}
