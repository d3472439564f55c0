from resp_kv.commands.call import CompiledHandler

HSET: CompiledHandler
HMSET: CompiledHandler
HSETNX: CompiledHandler
HGET: CompiledHandler
HMGET: CompiledHandler
HDEL: CompiledHandler
HLEN: CompiledHandler
HEXISTS: CompiledHandler
HSTRLEN: CompiledHandler
HGETALL: CompiledHandler
HKEYS: CompiledHandler
HVALS: CompiledHandler
HINCRBY: CompiledHandler
