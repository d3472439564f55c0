"""The header of a frame, with the names that its fields have in each kind of frame.

All have the layout of `Header` (wire.pxd). `take_header` fills one from a frame; to send one, clear it and
give it to `make_frame`. The tables of docs/internals/wire-format.md go by the names of `Header`.
"""

from cluster.bus.wire cimport HEADER_BYTES, Frame
from libc.stdint cimport uint8_t, uint16_t, uint32_t, uint64_t
from libc.string cimport memcpy, memset


cdef packed struct WriteHeader:            # WRITE and BUNDLE
    uint64_t request, sent_hlc
    uint64_t hlc, actor, deadline_ms, annotation
    uint32_t unheard                       # with INSISTS: the positions that have not answered yet
    uint32_t since
    uint16_t level                         # of a plain write
    uint16_t silent                        # with INSISTS: the positions that were waited for in vain
    uint8_t flags, status


cdef packed struct AckHeader:              # ACKNOWLEDGE, and the OUTCOME with the status PAIRED
    uint64_t request, sent_hlc
    uint64_t hlc                           # of the write
    uint64_t actor                         # with MISSED: of the command; with PAIRED: of the write
    uint64_t unused
    uint64_t newest_hlc                    # of what the replica has instead
    uint32_t lease_left_ms
    uint32_t since
    uint16_t unused_too
    uint16_t named                         # who has to hear of the write, too (leases/grants.pxd), or 0
    uint8_t flags, status


cdef packed struct ForwardHeader:
    uint64_t request, sent_hlc
    uint64_t hlc, actor, deadline_ms
    uint64_t pairing_since                 # the partition's epoch if the sender offers to pair, else 0
    uint32_t timeout_ms
    uint32_t since
    uint16_t level
    uint16_t yields                        # it may not be stamped past another blind write
    uint8_t flags, status


cdef packed struct OutcomeHeader:
    uint64_t request, sent_hlc
    uint64_t hlc, actor                    # of the write
    uint64_t taken_by                      # positions in the plan of the epoch `since`
    uint64_t newest_hlc                    # of what has overtaken it
    uint32_t longest_wait                  # at its coordinator (waits.pyx), or 0
    uint32_t since
    uint16_t unused_too
    uint16_t may_be_stored
    uint8_t flags, status


cdef packed struct JobHeader:              # EXECUTE
    uint64_t request, sent_hlc
    uint64_t ticket_number, ticket_session
    uint64_t cut_off_ms                    # by the sender's wall clock
    uint64_t pop_number                    # for which waiting client it pops, or 0
    uint32_t timeout_ms
    uint32_t since
    uint16_t level
    uint16_t origin                        # the node of its client, once it is relayed
    uint8_t flags
    uint8_t hops


cdef packed struct ReplyHeader:
    uint64_t request, sent_hlc
    uint8_t[32] unused
    uint32_t longest_wait                  # at its leader (waits.pyx), or 0
    uint32_t since
    uint16_t cause                         # of a failure (quorum/failure.py)
    uint16_t unused_too
    uint8_t flags, status


cdef packed struct AppendedHeader:         # with the status STORED it is an AckHeader, too
    uint64_t request                       # of the first entry
    uint64_t sent_hlc
    uint8_t[16] unused
    uint64_t granted_ms                    # the length of the leader lease; 0: LEASE_MS
    uint64_t unused_too
    uint32_t lease_left_ms
    uint32_t since
    uint16_t entries                       # so many in a row have fared alike
    uint16_t named
    uint8_t flags, status


cdef packed struct VoteHeader:             # VOTE and VOTED (commits/votes.py)
    uint64_t request, sent_hlc
    uint64_t unused
    uint64_t term                          # of the campaign, or the number of a survey's question
    uint64_t last_index
    uint64_t known_term                    # that the sender has accepted last; with TOO_LOW, has promised
    uint32_t lease_left_ms
    uint32_t since
    uint16_t unused_too
    uint16_t holder                        # of the voter's leader lease, + 1, or 0
    uint8_t flags, status


cdef packed struct LeaseHeader:            # LEASE and GRANTED
    uint64_t request, sent_hlc
    uint64_t request_digest, grants_digest     # of the two bodies (leases/renewals.pyx), or 0
    uint64_t unused
    uint64_t asked_ms                      # by the steady clock of the node that asks
    uint32_t length_ms                     # that is wanted, or granted; 0: LEASE_MS
    uint8_t[8] unused_too
    uint8_t flags, status


cdef inline void clear_header(void* header) noexcept:
    memset(header, 0, HEADER_BYTES)


cdef inline void take_header(void* header, const Frame* frame) noexcept:
    memcpy(header, &frame.header, HEADER_BYTES)
