from cluster.versions.head cimport Head
from libc.stdint cimport uint8_t, uint64_t

cpdef tuple edit(tuple record, Head head, list changes, set added, uint64_t line_hlc)
cpdef uint64_t living_since(tuple record, uint8_t tag, bytes subkey, dict cover) except? 0
