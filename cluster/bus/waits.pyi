from enum import IntEnum

class Awaited(IntEnum):
    FOR_REPLICA = 1
    FOR_ELECTION = 2
    FOR_LOCK = 3
    FOR_FSYNC = 4
    FOR_DISK_READ = 5
    FOR_LOG_WRITE = 6
    FOR_FLUSH = 7
    FOR_THROTTLE = 8
    FOR_LOOP = 9
    FOR_PAUSE = 10
    FOR_EVICTION = 11
