from resp_kv.routing.execute.job cimport Job

cpdef Job decoded_job(node, bytes key, bytes body, int flags, int write_level, write_timeout_ms)
