"""Scripts and commands with keys of several slots, as transactions of single-key commands (decision 0090).

A script is a function of its time, its random numbers and the replies to its calls. The client's node runs
it, and *records* each call under its key. Where it does not know a reply, it guesses one and goes on. It then
has the leaders try the recorded commands, and runs the script again with their replies, until nothing is
uncertain. The commands are then held like those of a MULTI (across/). One rule makes that right:

    a run counts only if it has made exactly the held calls, and has got the replies of their holds

So guesses, trials and pins decide how long it takes, and never what it does.

    recorder      which jobs are recorded, and their start
    reach         which scripts may leave the slot of their keys, or have done so
    group         the rounds of jobs that are recorded together, and their commit
    runs          one run of a job, of which nothing shows unless it counts
    tape          the calls of those runs by key, with known or guessed replies
    scratch       running a command on values that only this node has
    pieces        commands with several keys as commands with one
    whole_values  those of them that need their sources whole
    limits        on rounds, keys and bytes
    scans         KEYS, SCAN, DBSIZE and RANDOMKEY
"""
