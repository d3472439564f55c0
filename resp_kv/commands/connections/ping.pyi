from resp_kv.commands.call import CompiledHandler

PING: CompiledHandler
