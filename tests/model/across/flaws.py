"""One flaw for each rule of the design, with a history in which it is noticed."""

from typing import NamedTuple


class Flaw(NamedTuple):
    scenario: str
    seed: int
    description: str


FLAWS = {
    # Holding
    "split_by_slot": Flaw("races", 1, "Each partition runs its commands by itself."),
    "missing_key_gets_no_mark": Flaw("races", 9, "A missing key gets no placeholder."),
    "watched_key_gets_no_mark": Flaw("watches", 54, "A key that is only watched is compared, but not held."),
    "marks_are_in_memory": Flaw("failovers", 0, "A new leader knows no marks."),
    "hold_answers_before_majority": Flaw("races", 28, "Holds and checks do not wait for their entry."),
    "placeholder_is_purged": Flaw("flicker", 0, "A placeholder is purged like any tombstone."),
    "set_yields_to_placeholder": Flaw("races", 19, "A late SET takes a placeholder for a later write."),
    # Checking and deciding
    "no_check": Flaw("races", 1, "An attempt commits as soon as it holds all keys."),
    "check_follows_own_hold": Flaw("races", 8, "A check does not wait for the other holds."),
    "home_is_not_checked": Flaw("races", 11, "A home that was not held last skips its check."),
    "last_home_is_held_early": Flaw("hot", 6, "The home that skips its check is held with the others."),
    "abort_after_decide": Flaw("faults", 3, "A coordinator aborts and retries when DECIDE is not answered."),
    "missing_home_means_abort": Flaw("late", 11, "A DECIDE that finds no part counts as aborted."),
    "void_part_says_aborted": Flaw("outages", 145, "A part that a late step has left causes a retry."),
    # Finishing
    "finish_overwrites_set": Flaw("races", 12, "The commands also run on a key that has lost its mark."),
    "finish_takes_any_mark": Flaw("races", 26, "A finish takes another lane's mark for its own."),
    "finish_is_blind": Flaw("races", 81, "A SET that a finish has missed is not written anew."),
    "no_trial_replies": Flaw("races", 7, "An overwritten key answers from its new value."),
    "only_trial_replies": Flaw("crowd", 2, "The client gets the trial's replies, also for SPOP."),
    "replacement_is_not_logged": Flaw("failovers", 57, "A finish does not log what has replaced a mark."),
    # Meeting a mark
    "get_ignores_mark": Flaw("races", 2, "A plain GET shows the value under a mark."),
    "command_ignores_mark": Flaw("races", 22, "A logged command does not wait."),
    "unlogged_update_copies_mark": Flaw("races", 58, "An update at ONE does not wait, and keeps the mark."),
    "orphan_stays": Flaw("faults", 0, "Nobody clears a mark without a held part."),
    # Time
    "deadline_is_not_restored": Flaw("expiry", 2, "A key loses its deadline with the mark."),
    "fields_expire_under_mark": Flaw("expiry", 3, "A held hash goes with its last field."),
    "new_items_outlive_deadline": Flaw("expiry", 3, "A deadline that passed under a mark spares new items."),
    "finish_runs_at_own_time": Flaw("expiry", 7, "Each part runs its commands by the clock."),
    "time_is_first_hold": Flaw("expiry", 3, "The attempt's time is the earliest of its holds."),
    "deadline_before_time_is_ignored": Flaw("expiry", 3, "A key may expire between the holds."),
    "field_deadlines_are_not_reported": Flaw("expiry", 3, "A field may expire between the holds."),
    "given_deadlines_are_not_reported": Flaw("joined", 21, "A PEXPIREAT may fall due between the holds."),
    # Lanes and parts
    "lane_is_free_at_decision": Flaw("faults", 31, "A lane is used again before all parts have finished."),
    "lane_is_free_after_abort": Flaw("slow", 641, "A lane is used again while its abort is on the way."),
    "step_ignores_number": Flaw("late", 8, "A late step acts on the part of the lane's next attempt."),
    "hold_overwrites_later_part": Flaw("faults", 123, "A late hold replaces the part of a later attempt."),
    "old_hold_is_accepted": Flaw("late", 40, "A hold may come after its part has expired."),
    "abort_leaves_no_part": Flaw("slow", 3, "An abort that finds no part stores none."),
    "finished_part_is_deleted": Flaw("faults", 44, "A closed part is not kept."),
    "decision_expires": Flaw("late", 6, "A committed home expires without a CLOSE."),
    # Resolving
    "no_resolver": Flaw("faults", 0, "Only the coordinator ends parts."),
    "time_out_releases": Flaw("faults", 11, "A resolver aborts its part without asking the home."),
    "close_needs_no_answers": Flaw("outages", 6, "A home is closed although a partition has not answered."),
    "node_is_not_asked": Flaw("far", 3, "A resolver aborts whatever has outlasted its patience."),
    # Progress
    "younger_waits": Flaw("crowd", 1, "An attempt keeps its keys while it waits for an older one."),
    "ages_are_compared_once": Flaw("crowd", 29, "A waiting hold goes on waiting for a new, older holder."),
    "home_is_never_last": Flaw("hot", 0, "A failed check does not change the next attempt."),
    "last_home_is_checked": Flaw("hot", 0, "A home that was held last checks its marks too."),
    "joined_attempt_never_splits": Flaw("hot", 6, "Transactions with different hot keys stay joined."),
    # WATCH
    "no_alias": Flaw("watches", 0, "A mark that came and went ends a watch."),
    "alias_is_never_extended": Flaw("watches", 0, "An alias covers only the last mark."),
    "alias_is_always_extended": Flaw("watches", 2, "An alias reaches back across a write."),
    "alias_outlasts_write": Flaw("watches", 2, "An alias counts although the key has a later dot."),
    "alias_compares_only_dots": Flaw("watches", 0, "An alias hides an expiry or a purged deletion."),
    "watch_ignores_mark": Flaw("watches", 11, "WATCH notes a key that is held."),
    "watching_transaction_is_joined": Flaw("watches", 5, "One client's watch decides for others."),
    # Read-only transactions
    "one_read_only": Flaw("flicker", 2, "Nothing is validated."),
    "validation_follows_own_read": Flaw("flicker", 2, "A validation does not wait for the other reads."),
    "validation_compares_values": Flaw("flicker", 131, "A key that came and went counts as unchanged."),
    "validation_ignores_expiry": Flaw("expiry", 36, "An equal dot is enough, whatever has expired."),
    "purges_are_ignored": Flaw("flicker", 205, "A key without a tombstone counts as never written."),
    "reader_ignores_marks": Flaw("flicker", 3, "Both reads take a mark for an ordinary version."),
    "reader_ignores_watches": Flaw("watches", 1, "A reader does not compare its client's watches."),
    "reader_always_holds": Flaw("quiet", 0, "A reader holds its keys from the start."),
    "reader_never_holds": Flaw("hot", 1, "A reader goes on reading twice, however often that fails."),
}
