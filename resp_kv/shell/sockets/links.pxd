from cluster.requests.coordinator cimport Coordinator
from engine.engine cimport Engine
from libc.stdint cimport uint32_t, uint64_t
from resp_kv.node.traffic cimport Traffic
from resp_kv.shell.sockets.alarm cimport Alarm
from resp_kv.shell.sockets.link cimport Link
from resp_kv.shell.sockets.turns cimport Turns
from resp_kv.shell.storage.store cimport EngineStore

cdef enum:
    READ_BYTES = 64 * 1024


cdef class Links(Turns):
    cdef readonly int epoll_fd
    cdef readonly dict links                       # fd -> Link
    cdef list touched_links, room_links
    cdef char* buffer                              # READ_BYTES for what was just read
    cdef Traffic traffic
    cdef Engine engine
    cdef EngineStore store
    cdef object background, loop
    cdef readonly bint sync_always
    cdef public Coordinator coordinator            # None: this node is on its own
    cdef public object peers
    cdef uint64_t part_writes                      # of the store, as `log_clock` has last seen them
    cdef uint64_t orders_logs_until_ms             # see links.pyx
    cdef int log_clock(self) except -1
    cdef list unhurried                            # links with frames that no client waits for, by `due_ns`
    cdef public dict campaigns                     # the elections that need ticks; None: nothing is ticked
    cdef uint64_t tick_ns                          # when the requests are due for their next tick
    cdef Alarm alarm                               # for `due_ns`, while no turn watches the time itself
    cdef bint is_turning                           # `Driver.turn` is running
    cdef uint64_t due_ns(self) noexcept
    cdef int flush_overdue(self, uint64_t now) except -1
    cdef int flush_later(self, Link link) except -1
    cdef int touch_link(self, Link link) except -1
    cdef int serve_link(self, Link link, uint32_t events) except -1
    cdef int flush_link(self, Link link) except -1
    cdef int end_link(self, Link link, str reason) except -1
    cdef int weigh(self, Link link) except -1
    cdef int arm_link(self, Link link, uint32_t events) except -1
    cdef int flush_links(self) except -1
    cdef int set_off(self) except -1
    cdef bint has_more(self) except -1
    cdef bint has_room(self) except -1
    cdef int count_turn(self, uint64_t usec) except -1
