from resp_kv.commands.call import CompiledHandler

HEXPIRE: CompiledHandler
HPEXPIRE: CompiledHandler
HEXPIREAT: CompiledHandler
HPEXPIREAT: CompiledHandler
HTTL: CompiledHandler
HPTTL: CompiledHandler
HEXPIRETIME: CompiledHandler
HPEXPIRETIME: CompiledHandler
HPERSIST: CompiledHandler
HGETDEL: CompiledHandler
HGETEX: CompiledHandler
HSETEX: CompiledHandler
