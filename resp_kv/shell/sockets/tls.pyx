"""A Stream with TLS, by Python's ssl module on OpenSSL.

OpenSSL reads from the socket itself, one record of at most 16 KB at a time, and no call asks for less. So
nothing that is decrypted stays behind, of which epoll would not know. The handshake goes on with whatever is
read and written; who has something to send before it is done waits for the other side (WAITS).
"""

from cpython.memoryview cimport PyMemoryView_FromMemory
from resp_kv.shell.sockets.epoll cimport EPOLLIN, EPOLLRDHUP
from resp_kv.shell.sockets.stream cimport ALL_SENT, BROKEN, LOST, NOTHING_YET, SOME_LEFT, WAITS

from ssl import SSLWantReadError, SSLWantWriteError

cdef extern from "Python.h":
    int PyBUF_READ
    int PyBUF_WRITE


cdef class TlsStream(Stream):
    cdef ssize_t receive(self, char* buffer, size_t room) noexcept:
        try:
            return self.sock.read(room, PyMemoryView_FromMemory(buffer, room, PyBUF_WRITE))
        except (SSLWantReadError, SSLWantWriteError):
            return NOTHING_YET
        except Exception as error:
            self.reason = described(error)
            return LOST

    cdef int transmit(self, const char* text, Py_ssize_t count, Py_ssize_t* sent) noexcept:
        while sent[0] < count:
            try:
                sent[0] += <Py_ssize_t>self.sock.write(
                    PyMemoryView_FromMemory(<char*>text + sent[0], count - sent[0], PyBUF_READ))
            except SSLWantWriteError:
                return SOME_LEFT
            except SSLWantReadError:
                return WAITS
            except Exception as error:
                self.reason = described(error)
                return BROKEN
        return ALL_SENT

    def close(self):
        """With a word to the other side, which could else not tell an end from a cut."""
        try:
            self.sock.unwrap()
        except (OSError, ValueError):
            pass                           # it does not wait for the answer
        self.sock.close()


cdef Stream accepted(int epoll_fd, sock, ReplyBuffer out, context):
    """That of a client, with TLS if there is a context. Raises OSError where it has gone already."""
    cdef Stream stream = Stream(epoll_fd, sock, out, EPOLLIN | EPOLLRDHUP)
    return stream if context is None else secured(stream, context, True)


cpdef TlsStream secured(Stream plain, context, bint is_server):
    """The same connection with TLS from here on. Raises OSError where it has ended."""
    cdef TlsStream stream = TlsStream.__new__(TlsStream)
    stream.epoll_fd, stream.fd, stream.out, stream.armed = plain.epoll_fd, plain.fd, plain.out, plain.armed
    stream.sock = context.wrap_socket(plain.sock, server_side=is_server, do_handshake_on_connect=False)
    stream.sock.getpeername()              # the ssl module takes one that has ended for one without TLS
    return stream


cdef str described(error):
    """What OpenSSL says, without its own places in the source."""
    return f"TLS: {getattr(error, 'reason', None) or getattr(error, 'strerror', None) or error}"
