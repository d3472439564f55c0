from resp_kv.scripting.lua51 cimport lua_State


cdef bytes plain_reply(lua_State* lua, bint client_resp3, bint script_resp3)
