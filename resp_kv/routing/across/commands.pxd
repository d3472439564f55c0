from cluster.atomic.keyspace_view cimport KeyspaceView
from resp_kv.routing.across.parts cimport Share
from resp_kv.routing.execute.context cimport CommandContext

cdef KeyspaceView keyspace_of(CommandContext context, Share share)
cdef bytes run_commands(CommandContext context, Share share, bint is_late)
cdef bytes run_on_trial(CommandContext context, Share share, bint is_observed)
