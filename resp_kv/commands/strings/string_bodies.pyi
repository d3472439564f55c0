from resp_kv.commands.call import CompiledHandler

GET: CompiledHandler
STRLEN: CompiledHandler
GETRANGE: CompiledHandler
MGET: CompiledHandler
SET: CompiledHandler
SETEX: CompiledHandler
PSETEX: CompiledHandler
SETNX: CompiledHandler
MSET: CompiledHandler
MSETEX: CompiledHandler
GETSET: CompiledHandler
GETDEL: CompiledHandler
GETEX: CompiledHandler
APPEND: CompiledHandler
INCR: CompiledHandler
DECR: CompiledHandler
INCRBY: CompiledHandler
DECRBY: CompiledHandler
INCRBYFLOAT: CompiledHandler
