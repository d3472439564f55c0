from cluster.atomic.keyspace_view cimport KeyspaceView
from resp_kv.commands.row cimport Command


cpdef object run_shortcut(KeyspaceView keyspace, Command row, list args, node)
