from resp_kv.routing.across.parts cimport Header, Step
from resp_kv.routing.execute.context cimport CommandContext

cdef list run_step(CommandContext context, mark_waits, Step step, Header header, list requests)
