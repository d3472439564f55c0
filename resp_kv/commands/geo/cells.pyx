"""Positions as cells of a grid, and distances between them.

A score holds 26 bits of latitude and 26 of longitude by turns, so that what is near has mostly near scores.
All cells of one size are runs of scores: a search looks through the few that cover its area. The latitudes
are those of the Mercator projection, up to 85.05 degrees, and the earth is a ball: both as Redis has it.
"""

from cluster.collections.sorted_set cimport SortedSet, number_of, score_in
from cluster.collections.tree cimport Place, Tree, item_at, reach, step
from libc.math cimport M_PI, asin, cos, fabs, sin, sqrt
from libc.stdint cimport uint64_t

cdef enum:
    STEPS = 26

cdef struct Position:
    double longitude, latitude

CELLS_MAX = 16                     # that a search looks through, on each side of the date line
LONGITUDE_MAX, LATITUDE_MAX = 180.0, 85.05112878
cdef double LATITUDES = 85.05112878
cdef double EARTH_RADIUS_M = 6372797.560856
cdef double ROUNDING_M = 1         # by which two ways to compute a distance may differ, at most
LETTERS = b"0123456789bcdefghjkmnpqrstuvwxyz"
GEOHASH_LETTERS = 11


cdef uint64_t spread(uint64_t bits) noexcept nogil:
    """Zeros between the bits of a number of 32."""
    bits = (bits | bits << 16) & <uint64_t>0x0000FFFF0000FFFF
    bits = (bits | bits << 8) & <uint64_t>0x00FF00FF00FF00FF
    bits = (bits | bits << 4) & <uint64_t>0x0F0F0F0F0F0F0F0F
    bits = (bits | bits << 2) & <uint64_t>0x3333333333333333
    return (bits | bits << 1) & <uint64_t>0x5555555555555555


cdef uint64_t gathered(uint64_t bits) noexcept nogil:
    """Every second bit, from the lowest on."""
    bits &= <uint64_t>0x5555555555555555
    bits = (bits | bits >> 1) & <uint64_t>0x3333333333333333
    bits = (bits | bits >> 2) & <uint64_t>0x0F0F0F0F0F0F0F0F
    bits = (bits | bits >> 4) & <uint64_t>0x00FF00FF00FF00FF
    bits = (bits | bits >> 8) & <uint64_t>0x0000FFFF0000FFFF
    return (bits | bits >> 16) & <uint64_t>0x00000000FFFFFFFF


cdef uint64_t encoded(double longitude, double latitude, double latitude_max) noexcept nogil:
    cdef double across = (longitude + 180) / 360 * (1 << STEPS)
    cdef double up = (latitude + latitude_max) / (2 * latitude_max) * (1 << STEPS)
    return spread(<uint64_t>up) | spread(<uint64_t>across) << 1


def score_of(double longitude, double latitude):
    """The position as a score of a sorted set."""
    return <double>encoded(longitude, latitude, LATITUDES)


cdef Position middle_of(double score) noexcept:
    cdef uint64_t bits = <uint64_t>score
    cdef double up = gathered(bits), across = gathered(bits >> 1), steps = 1 << STEPS
    cdef double west = -180 + across / steps * 360, east = -180 + (across + 1) / steps * 360
    cdef double south = -LATITUDES + up / steps * (2 * LATITUDES)
    cdef double north = -LATITUDES + (up + 1) / steps * (2 * LATITUDES)
    return Position(min(max((west + east) / 2, -180), 180),
                    min(max((south + north) / 2, -LATITUDES), LATITUDES))


def position_of(double score):
    """(longitude, latitude) of the middle of a score's cell."""
    cdef Position middle = middle_of(score)
    return middle.longitude, middle.latitude


def geohash_of(double score):
    """Eleven letters, as other programs have them: their latitudes go up to 90 degrees."""
    longitude, latitude = position_of(score)
    cdef uint64_t bits = encoded(longitude, latitude, 90)
    letters = [LETTERS[bits >> (52 - 5 * place) & 31] for place in range(1, GEOHASH_LETTERS)]
    return bytes([*letters, LETTERS[0]])


cdef double radians(double degrees) noexcept nogil:
    return degrees * (M_PI / 180)


cdef double distance_north(double one, double other) noexcept:
    """Metres between two latitudes."""
    return EARTH_RADIUS_M * fabs(radians(other) - radians(one))


cpdef double distance(double longitude, double latitude, double other_longitude,
                      double other_latitude) noexcept:
    """Metres between two positions, by the haversine formula."""
    cdef double north = radians(latitude), other_north = radians(other_latitude)
    cdef double across = sin((radians(other_longitude) - radians(longitude)) / 2)
    cdef double up = sin((other_north - north) / 2)
    if across == 0:
        return EARTH_RADIUS_M * fabs(other_north - north)
    return 2 * EARTH_RADIUS_M * asin(sqrt(up * up + cos(north) * cos(other_north) * across * across))


def find_places(SortedSet zset, double longitude, double latitude, double half_width_m, double half_height_m,
                bint is_circle, Py_ssize_t count):
    """Return [(metres away, score, member), ...] of the places in a box around a position, or in the circle
    that fits the box. It stops at the first `count` unless that is 0. Raises NeedsDisk and StoreError."""
    cdef Tree order = zset.ordered()
    cdef list found = []
    cdef Place place
    cdef Position there
    cdef Py_ssize_t rank
    cdef double first, end, away, score
    cdef Place taken
    for first, end in covering(longitude, latitude, half_width_m, half_height_m):
        rank = order.rank(number_of(first), None, False)
        place.leaf = NULL
        while reach(order, &place, rank) and item_at(place).number < number_of(end):
            score, taken = score_in(item_at(place).number), place      # most objects need not be touched
            step(&place)
            rank += 1
            there = middle_of(score)
            if is_circle and distance_north(there.latitude, latitude) > half_width_m + ROUNDING_M:
                continue
            if not is_circle and (distance_north(there.latitude, latitude) > half_height_m or distance(
                    there.longitude, there.latitude, longitude, there.latitude) > half_width_m):
                continue
            away = distance(longitude, latitude, there.longitude, there.latitude)
            if is_circle and away > half_width_m:
                continue
            found.append((away, score, <object>item_at(taken).text))
            if len(found) == count:
                return found
            order.expect(len(found))
    return found


def covering(double longitude, double latitude, double half_width_m, double half_height_m):
    """[(first score, behind the last), ...] of the cells that hold all within a box around a position."""
    cdef double up = half_height_m / EARTH_RADIUS_M * (180 / M_PI)
    cdef double south = max(latitude - up, -LATITUDES), north = min(latitude + up, LATITUDES)
    cdef double nearest_pole = min(fabs(latitude) + up, 90)       # where a metre spans most degrees
    cdef double chord = sin(min(half_width_m / EARTH_RADIUS_M, M_PI) / 2)
    cdef double across = 180
    if chord < cos(radians(nearest_pole)):
        across = 2 * asin(chord / cos(radians(nearest_pole))) * (180 / M_PI)
    if across >= 180:
        sides = [(-180.0, 180.0)]
    elif longitude - across < -180:
        sides = [(-180.0, longitude + across), (longitude - across + 360, 180.0)]
    elif longitude + across > 180:
        sides = [(longitude - across, 180.0), (-180.0, longitude + across - 360)]
    else:
        sides = [(longitude - across, longitude + across)]
    return [run for west, east in sides for run in runs_of(west, east, south, north)]


cdef list runs_of(double west, double east, double south, double north):
    """The same for a box of degrees: the smallest cells of which few are enough."""
    cdef uint64_t low = encoded(west, south, LATITUDES), high = encoded(east, north, LATITUDES)
    cdef uint64_t x1 = gathered(low >> 1), x2 = gathered(high >> 1), y1 = gathered(low), y2 = gathered(high)
    cdef uint64_t x, y, start
    cdef int coarser = 0
    while ((x2 >> coarser) - (x1 >> coarser) + 1) * ((y2 >> coarser) - (y1 >> coarser) + 1) > CELLS_MAX:
        coarser += 1
    runs = []
    for x in range(x1 >> coarser, (x2 >> coarser) + 1):
        for y in range(y1 >> coarser, (y2 >> coarser) + 1):
            start = (spread(y) | spread(x) << 1) << (2 * coarser)
            runs.append((start, start + (<uint64_t>1 << (2 * coarser))))
    return runs
