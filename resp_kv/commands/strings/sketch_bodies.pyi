from resp_kv.commands.call import CompiledHandler

DAMAGED: str
NO_SKETCH: str
PFADD: CompiledHandler
PFCOUNT: CompiledHandler
