"""Serves cluster versions 1 and 2, in which the commands and options are refused that older releases lack.

Remove with it:

    the trait GATED      commands/row.pxd, commands/routes.py, connections/queue.pyx, routing/router.pyx,
                         dispatch/replicated.pyx
    calls of `require`   connections/client_control.py, commands/elements.py, strings/string_bodies.pyx,
                         streams/bodies.pyx, streams/deleting.py, streams/reading.py
    other refusals       keys/sorting.py, scripts/scripts.pyx, server/sync.py, strings/bits.py
    `is_offered`         server/introspection.py
    the gate of JSON     json/access.py, keys/dump.py, server/modules.py
"""
