from resp_kv.commands.call import CompiledHandler

SADD: CompiledHandler
SREM: CompiledHandler
SISMEMBER: CompiledHandler
SMISMEMBER: CompiledHandler
SCARD: CompiledHandler
SMEMBERS: CompiledHandler
SPOP: CompiledHandler
SRANDMEMBER: CompiledHandler
