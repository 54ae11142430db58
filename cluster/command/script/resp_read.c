// From RESP to Lua values. The input is well formed, because the Go half made it.
#include <stdlib.h>
#include <string.h>

#include "machine.h"

// zk_wrap_in_table replaces the value on top of the stack by a table that has it in a field.
void zk_wrap_in_table(lua_State *L, const char *field) {
	lua_createtable(L, 0, 1);
	lua_insert(L, -2);
	lua_setfield(L, -2, field);
}

static bool is_line_break(char c) { return c == '\r' || c == '\n'; }

// zk_push_error pushes the table that stands for an error reply. The text begins with "-" and a code,
// or it gets the code ERR.
void zk_push_error(lua_State *L, const char *text, size_t size) {
	const char *end = text + size, *blank = NULL;
	if (size > 0 && text[0] == '-') {
		blank = memchr(text, ' ', size);
		text++;
	}
	if (blank) {
		lua_pushlstring(L, text, (size_t)(blank + 1 - text));
		text = blank + 1;
	} else {
		lua_pushliteral(L, "ERR ");
	}
	while (text < end && is_line_break(text[0])) {
		text++;
	}
	while (text < end && is_line_break(end[-1])) {
		end--;
	}
	lua_pushlstring(L, text, (size_t)(end - text));
	lua_concat(L, 2);
	zk_wrap_in_table(L, "err");
}

static const char *push_array(lua_State *L, int count, const char *rest) {
	lua_createtable(L, count, 0);
	for (int i = 1; i <= count; i++) {
		rest = zk_push_reply(L, rest);
		lua_rawseti(L, -2, i);
	}
	return rest;
}

// push_pairs pushes a map, or a set, whose values are true.
static const char *push_pairs(lua_State *L, int count, const char *rest, bool is_set) {
	lua_newtable(L);
	for (int i = 0; i < count; i++) {
		rest = zk_push_reply(L, rest);
		if (is_set) {
			lua_pushboolean(L, true);
		} else {
			rest = zk_push_reply(L, rest);
		}
		if (lua_isnil(L, -2)) {
			lua_pop(L, 2);
		} else {
			lua_rawset(L, -3);
		}
	}
	zk_wrap_in_table(L, is_set ? "set" : "map");
	return rest;
}

// push_counted pushes a reply whose first line has a length or a count.
static const char *push_counted(lua_State *L, char kind, long count, const char *rest) {
	if (count < 0) {
		lua_pushboolean(L, false);
		return rest;
	}
	switch (kind) {
	case '$':
		lua_pushlstring(L, rest, (size_t)count);
		return rest + count + 2;
	case '=': // three letters, a colon, the text
		lua_pushlstring(L, rest + 4, (size_t)count - 4);
		zk_wrap_in_table(L, "string");
		lua_pushlstring(L, rest, 3);
		lua_setfield(L, -2, "format");
		zk_wrap_in_table(L, "verbatim_string");
		return rest + count + 2;
	case '%':
	case '~':
		return push_pairs(L, (int)count, rest, kind == '~');
	default:
		return push_array(L, (int)count, rest);
	}
}

// zk_push_reply pushes the first reply, and returns what follows it.
const char *zk_push_reply(lua_State *L, const char *resp) {
	luaL_checkstack(L, 4, "the reply is nested too deeply");
	const char *line = resp + 1, *end = line;
	while (*end != '\r') {
		end++;
	}
	size_t size = (size_t)(end - line);
	switch (resp[0]) {
	case '+':
	case '(':
		lua_pushlstring(L, line, size);
		zk_wrap_in_table(L, resp[0] == '+' ? "ok" : "big_number");
		break;
	case '-':
		zk_push_error(L, resp, size + 1);
		break;
	case ':':
		lua_pushnumber(L, (lua_Number)strtoll(line, NULL, 10));
		break;
	case ',':
		lua_pushnumber(L, strtod(line, NULL));
		zk_wrap_in_table(L, "double");
		break;
	case '#':
		lua_pushboolean(L, line[0] == 't');
		break;
	case '_':
		lua_pushnil(L);
		break;
	default:
		return push_counted(L, resp[0], strtol(line, NULL, 10), end + 2);
	}
	return end + 2;
}
