from resp_kv.commands.call import CompiledHandler

DEL: CompiledHandler
EXISTS: CompiledHandler
TYPE: CompiledHandler
TTL: CompiledHandler
PTTL: CompiledHandler
EXPIRETIME: CompiledHandler
PEXPIRETIME: CompiledHandler
EXPIRE: CompiledHandler
PEXPIRE: CompiledHandler
EXPIREAT: CompiledHandler
PEXPIREAT: CompiledHandler
PERSIST: CompiledHandler
