from resp_kv.commands.call import CompiledHandler

SETBIT: CompiledHandler
GETBIT: CompiledHandler
BITCOUNT: CompiledHandler
