from libc.stdint cimport uint64_t
from resp_kv.commands.row cimport Command
from resp_kv.routing.across.parts cimport Part, Share
from resp_kv.routing.across.trials cimport Finding
from resp_kv.routing.recording.scratch cimport Scratch


cdef class Trial:
    cdef list calls, replies               # encoded
    cdef dict replies_by_call              # made when a guess needs it
    cdef Finding finding                   # None after a HOLD
    cdef Share seen                        # the answer, with the key's version and when it expires
    cdef uint64_t time_ms                  # at which the calls ran
    cdef uint64_t since_hlc                # see Part
    cdef bytes earlier_reply(self, bytes call, Py_ssize_t repeats)


cdef class Track:
    cdef readonly bytes key                # stored
    cdef readonly int db
    cdef int partition
    cdef Trial trial                       # the last of its key, or None
    cdef list calls, replies               # encoded
    cdef list writes                       # (protocol, row, words) of the calls that may write
    cdef Py_ssize_t applied                # how many of those the Scratch has seen; -1 before it has the key
    cdef dict counts                       # call -> how often it was made; None before the first guess
    cdef bint is_known                     # all its replies are those of a trial at the tape's time
    cdef bint is_foreseen                  # the others follow from the record that a trial has sent
    cdef Share share(self, Py_ssize_t count)


cdef class Tape:
    cdef readonly object router
    cdef list keyspaces
    cdef dict trials
    cdef Scratch scratch
    cdef uint64_t time_ms
    cdef readonly dict tracks              # by stored key
    cdef readonly list messages            # (row, words) of its PUBLISH commands
    cdef readonly Py_ssize_t size, guesses
    cdef readonly bint may_add
    cdef public int position               # of the job that runs, in its group
    cdef public bint is_outdated           # another run would get other replies
    cdef Track first_guess
    cdef Py_ssize_t calls_to_first_guess   # in that track
    cdef readonly int first_guess_position
    cdef bint tells_events
    cpdef bytes call(self, client, int db, bytes name, list words, int resp=*, list events=*, Command row=*)
    cdef Track new_track(self, int db, bytes key)
    cdef bytes guess(self, client, Track track, bytes call, Command row, list words, int resp)
    cdef bytes run_on_scratch(self, client, Track track, Command row, list words, int resp)
    cdef bint has_effects(self, Track track) except -1
    cpdef note_guess(self)
    cdef Trial take(self, Share asked, Share seen)
