from engine.coding.buffer cimport Buffer
from engine.entries.entry cimport Entry
from engine.files.disk cimport File
from engine.log.patch cimport PatchWriter
from libc.stdint cimport int32_t, uint8_t, uint64_t


cdef class LogWriter:
    cdef readonly File file                # None: begin() has not succeeded yet
    cdef public bint fresh                 # no sync of it was taken yet
    cdef readonly bint was_prepared        # its name was durable before it began
    cdef object disk
    cdef str path
    cdef readonly uint64_t number
    cdef readonly uint64_t start_position
    cdef readonly uint64_t written         # bytes of whole frames in the file, header included
    cdef uint64_t reserved                 # bytes of the file that surely have disk space
    cdef uint64_t reserve_bytes
    cdef uint64_t zeroed                   # zeros follow the frames up to here, if that is beyond them
    cdef bint overwrites_in_place          # otherwise zeros save nothing
    cdef uint64_t seen_synced              # the synced position at the last commit
    cdef int small_syncs                   # rises with each small sync, and is halved by a large one
    cdef bint has_patches                  # so its header says format 2
    cdef uint64_t rebuilt_bytes            # that recovery has to copy for its patches
    cdef Buffer pending                    # the frame that the next commit writes
    cdef uint64_t pending_records          # in that frame
    cpdef set_aside(self, uint64_t records, uint64_t text_bytes)
    cdef int ensure(self, uint64_t count) except -1
    cdef int add(self, const Entry* e, int32_t offset, uint8_t byte) except -1
    cdef bint add_patch(self, const Entry* e, PatchWriter patch) except -1
    cdef int commit(self, uint64_t sequence, uint64_t synced) except -1
    cdef int write_zeros(self, uint64_t synced) except -1
    cdef bint dirty(self) noexcept
    cdef uint64_t end_position(self) noexcept
