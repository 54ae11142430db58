// The global variables and libraries, which all runs of a machine share and none can change.
//
// Redis patches Lua to have read-only tables. Here a script gets views instead. A view is an empty
// table whose metatable shows the content of another table and refuses assignments. The functions
// that bypass metatables are wrapped, so a script can't tell the difference.
#include <lua5.1/lualib.h>

#include "machine.h"

#define READ_ONLY "Attempt to modify a readonly table"

// Its address is a key in the metatables of views. No script can make that key.
static char view_mark;

static int refuse_assignment(lua_State *L) { return luaL_error(L, READ_ONLY); }

static int refuse_global(lua_State *L) {
	if (!lua_isstring(L, 2)) {
		return luaL_error(L, "Second argument to luaProtectedTableError must be a string or number");
	}
	return luaL_error(L, "Script attempted to access nonexistent global variable '%s'", lua_tostring(L, 2));
}

// make_view replaces the table on top of the stack by a view of it.
static void make_view(lua_State *L) {
	lua_newtable(L);
	lua_createtable(L, 0, 4);
	lua_pushvalue(L, -3);
	lua_setfield(L, -2, "__index");
	lua_pushcfunction(L, refuse_assignment);
	lua_setfield(L, -2, "__newindex");
	lua_pushlightuserdata(L, &view_mark);
	lua_pushboolean(L, true);
	lua_rawset(L, -3);
	lua_setmetatable(L, -2);
	lua_replace(L, -2);
}

// hide_metatable pops two tables. The lower one becomes the metatable of the value below them, and
// getmetatable returns a view of the upper one instead.
static void hide_metatable(lua_State *L) {
	make_view(L);
	lua_setfield(L, -2, "__metatable");
	lua_setmetatable(L, -2);
}

// refuse_missing makes it an error to read a missing field of the table on top of the stack.
static void refuse_missing(lua_State *L) {
	lua_newtable(L);
	lua_pushcfunction(L, refuse_global);
	lua_setfield(L, -2, "__index");
	lua_pushvalue(L, -1);
	hide_metatable(L);
}

// reveal replaces a function's first argument by its content, if it is a view.
static bool reveal(lua_State *L) {
	if (!lua_istable(L, 1) || !lua_getmetatable(L, 1)) {
		return false;
	}
	lua_pushlightuserdata(L, &view_mark);
	lua_rawget(L, -2);
	bool is_view = lua_toboolean(L, -1);
	if (is_view) {
		lua_getfield(L, -2, "__index");
		lua_replace(L, 1);
	}
	lua_pop(L, 2);
	return is_view;
}

// reading wraps a function that reads its first argument, and never returns it.
static int reading(lua_State *L) {
	reveal(L);
	return zk_wrapped(L);
}

// writing wraps a function that changes its first argument.
static int writing(lua_State *L) {
	if (reveal(L)) {
		lua_pushliteral(L, READ_ONLY);
		return lua_error(L);
	}
	return zk_wrapped(L);
}

static void open_lua_libraries(lua_State *L) {
	static const lua_CFunction libraries[] = {luaopen_base, luaopen_table, luaopen_string, luaopen_math};
	for (size_t i = 0; i < sizeof libraries / sizeof *libraries; i++) {
		lua_pushcfunction(L, libraries[i]);
		lua_call(L, 0, 0);
	}
	// With newproxy a script could set a finalizer, which would run during another script.
	static const char *const removed[] = {"dofile", "loadfile", "print", "newproxy", "_G"};
	for (size_t i = 0; i < sizeof removed / sizeof *removed; i++) {
		lua_pushnil(L);
		lua_setglobal(L, removed[i]);
	}
	zk_guard_libraries(L);
	zk_replace_random(L);
}

static void wrap_raw_functions(lua_State *L) {
	zk_wrap(L, NULL, "getmetatable", reading);
	zk_wrap(L, NULL, "next", reading);
	zk_wrap(L, NULL, "rawget", reading);
	zk_wrap(L, NULL, "rawset", writing);
	zk_wrap(L, NULL, "setmetatable", writing);
	zk_wrap(L, "table", "insert", writing); // the others leave an empty table alone
	lua_getglobal(L, "pairs");              // it returns its upvalue as the iterator
	lua_getglobal(L, "next");
	lua_setupvalue(L, -2, 1);
	lua_pop(L, 1);
}

static void open_redis_libraries(lua_State *L) {
	zk_open_redis(L, false);
	lua_setglobal(L, "redis");
	zk_open_json(L);
	lua_setglobal(L, "cjson");
	zk_open_msgpack(L);
	lua_setglobal(L, "cmsgpack");
	zk_open_struct(L);
	lua_setglobal(L, "struct");
	zk_open_bit(L);
	lua_setglobal(L, "bit");
}

// protect_libraries replaces each global table by a view, and hides the metatable of strings.
static void protect_libraries(lua_State *L) {
	for (lua_pushnil(L); lua_next(L, LUA_GLOBALSINDEX); lua_pop(L, 1)) {
		if (lua_istable(L, -1)) {
			lua_pushvalue(L, -2);
			lua_pushvalue(L, -2);
			make_view(L);
			lua_rawset(L, LUA_GLOBALSINDEX);
		}
	}
	lua_pushliteral(L, "");
	lua_getmetatable(L, -1);
	lua_newtable(L);
	lua_getglobal(L, "string");
	lua_setfield(L, -2, "__index");
	hide_metatable(L);
	lua_pop(L, 1);
}

// make_load_globals makes the global variables that a library's code sees: a small `redis`.
static void make_load_globals(lua_State *L) {
	lua_newtable(L);
	zk_open_redis(L, true);
	refuse_missing(L);
	make_view(L);
	lua_setfield(L, -2, "redis");
	refuse_missing(L);
	lua_rawseti(L, LUA_REGISTRYINDEX, LOAD_GLOBALS);
}

// zk_open_sandbox prepares a new state, and fills its registry.
void zk_open_sandbox(lua_State *L) {
	open_lua_libraries(L);
	wrap_raw_functions(L);
	open_redis_libraries(L);
	protect_libraries(L);
	make_load_globals(L);

	lua_pushvalue(L, LUA_GLOBALSINDEX);
	refuse_missing(L);
	lua_pushvalue(L, -1);
	lua_rawseti(L, LUA_REGISTRYINDEX, GLOBALS);
	make_view(L);
	lua_pushvalue(L, -1);
	lua_setglobal(L, "_G");
	lua_rawseti(L, LUA_REGISTRYINDEX, ENVIRONMENT);

	lua_newtable(L);
	lua_rawseti(L, LUA_REGISTRYINDEX, FUNCTIONS);
}

// zk_show_globals puts the table with this key in the registry behind the global variables.
void zk_show_globals(lua_State *L, int key) {
	lua_rawgeti(L, LUA_REGISTRYINDEX, ENVIRONMENT);
	lua_getmetatable(L, -1);
	lua_rawgeti(L, LUA_REGISTRYINDEX, key);
	lua_setfield(L, -2, "__index");
	lua_pop(L, 2);
}
