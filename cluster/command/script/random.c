// math.random with the generator of drand48. Redis uses it so that a seed gives the same numbers
// everywhere. Lua's own is libc's rand, which all threads share.
#include <math.h>

#include "machine.h"

void zk_seed(struct machine *m, uint32_t seed) { m->random = (uint64_t)seed << 16 | 0x330E; }

// next returns a number from 0 to below 1.
static double next(struct machine *m) {
	m->random = (m->random * 0x5DEECE66D + 0xB) & ((UINT64_C(1) << 48) - 1);
	return (double)((m->random >> 17) % INT32_MAX) / INT32_MAX;
}

static int math_random(lua_State *L) {
	double r = next(zk_machine(L));
	int arguments = lua_gettop(L);
	if (arguments > 2) {
		return luaL_error(L, "wrong number of arguments");
	}
	if (arguments > 0) {
		double low = arguments == 2 ? luaL_checkint(L, 1) : 1, high = luaL_checkint(L, arguments);
		luaL_argcheck(L, low <= high, arguments, "interval is empty");
		r = floor(r * (high - low + 1)) + low;
	}
	lua_pushnumber(L, r);
	return 1;
}

static int math_randomseed(lua_State *L) {
	zk_seed(zk_machine(L), (uint32_t)luaL_checkinteger(L, 1));
	return 0;
}

void zk_replace_random(lua_State *L) {
	static const luaL_Reg functions[] = {{"random", math_random}, {"randomseed", math_randomseed}, {0}};
	lua_getglobal(L, "math");
	luaL_register(L, NULL, functions);
	lua_pop(L, 1);
}
