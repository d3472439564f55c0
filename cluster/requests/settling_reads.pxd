from cluster.requests.reads cimport Reads
from cluster.requests.request cimport Course
from cluster.settling.reports cimport Reports


cdef class SettlingReads(Reads):
    cdef Reports reports
    cdef Course waiting
