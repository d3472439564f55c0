"""One flaw for each rule of the design, with a history in which it is noticed."""

from typing import NamedTuple


class Flaw(NamedTuple):
    scenario: str
    seed: int
    description: str


FLAWS = {
    # Holding
    "split_by_slot": Flaw("races", 1, "Each partition runs its commands by itself."),
    "missing_key_gets_no_mark": Flaw("races", 10, "A missing key gets no placeholder."),
    "watched_key_gets_no_mark": Flaw("watches", 151, "A retry neither marks nor checks a watched key."),
    "marks_are_in_memory": Flaw("failovers", 1, "A new leader knows no marks."),
    "hold_answers_before_majority": Flaw("races", 59, "Holds and checks do not wait for their entry."),
    "placeholder_is_purged": Flaw("flicker", 0, "A placeholder is purged like any tombstone."),
    "set_yields_to_placeholder": Flaw("races", 57, "A late SET takes a placeholder for a later write."),
    # Checking and deciding
    "no_check": Flaw("races", 1, "An attempt commits as soon as it holds all keys."),
    "check_follows_own_hold": Flaw("races", 8, "A check does not wait for the other holds."),
    "home_is_not_checked": Flaw("races", 16, "A home that was not held last skips its check."),
    "last_home_is_held_early": Flaw("hot", 29, "The home that skips its check is held with the others."),
    "abort_after_decide": Flaw("faults", 6, "A coordinator aborts and retries when DECIDE is not answered."),
    "missing_home_means_abort": Flaw("late", 11, "A DECIDE that finds no part counts as aborted."),
    "void_part_says_aborted": Flaw("outages", 145, "A part that a late step has left causes a retry."),
    # Keys that a writing transaction only reads
    "check_does_not_compare": Flaw("skew", 5, "A check looks only at the marked keys."),
    "home_does_not_compare": Flaw("skew", 4, "A decision looks only at the marked keys."),
    "part_without_marks_is_not_checked": Flaw("skew", 1, "A partition that is only read needs no check."),
    "watched_key_is_compared_once": Flaw("watches", 63, "Only the hold compares a watched key."),
    "comparison_passes_mark": Flaw("skew", 0, "A check accepts the old value under another's mark."),
    "compared_key_may_be_held": Flaw("skew", 1, "Hold and check take a mark for an ordinary version."),
    "comparison_ignores_expiry": Flaw("lapses", 0, "A key may expire while the marks are on their way."),
    "missing_key_has_one_version": Flaw("absences", 29, "A key that came and went passes the check."),
    "comparison_ignores_purges": Flaw("absences", 29, "A key without a tombstone passes the check."),
    "read_keys_are_never_marked": Flaw("churn", 0, "Attempts go on comparing, however often that fails."),
    # Finishing
    "finish_overwrites_set": Flaw("races", 17, "The commands also run on a key that has lost its mark."),
    "finish_takes_any_mark": Flaw("races", 46, "A finish takes another lane's mark for its own."),
    "finish_is_blind": Flaw("races", 81, "A SET that a finish has missed is not written anew."),
    "no_trial_replies": Flaw("races", 7, "An overwritten key answers from its new value."),
    "only_trial_replies": Flaw("crowd", 5, "The client gets the trial's replies, also for SPOP."),
    "replacement_is_not_logged": Flaw("failovers", 74, "A finish does not log what has replaced a mark."),
    # Meeting a mark
    "get_ignores_mark": Flaw("races", 21, "A plain GET shows the value under a mark."),
    "command_ignores_mark": Flaw("races", 22, "A logged command does not wait."),
    "unlogged_update_copies_mark": Flaw("races", 89, "An update at ONE does not wait, and keeps the mark."),
    "orphan_stays": Flaw("faults", 0, "Nobody clears a mark without a held part."),
    # Time
    "deadline_is_not_restored": Flaw("expiry", 2, "A key loses its deadline with the mark."),
    "fields_expire_under_mark": Flaw("expiry", 3, "A held hash goes with its last field."),
    "new_items_outlive_deadline": Flaw("expiry", 3, "A deadline that passed under a mark spares new items."),
    "finish_runs_at_own_time": Flaw("expiry", 11, "Each part runs its commands by the clock."),
    "time_is_first_hold": Flaw("expiry", 8, "The attempt's time is the earliest of its holds."),
    "deadline_before_time_is_ignored": Flaw("expiry", 8, "A key may expire between the holds."),
    "field_deadlines_are_not_reported": Flaw("expiry", 20, "A field may expire between the holds."),
    "given_deadlines_are_not_reported": Flaw("joined", 21, "A PEXPIREAT may fall due between the holds."),
    # Lanes and parts
    "lane_is_free_at_decision": Flaw("faults", 166, "A lane is used again before all parts have finished."),
    "lane_is_free_after_abort": Flaw("slow", 641, "A lane is used again while its abort is on the way."),
    "step_ignores_number": Flaw("late", 8, "A late step acts on the part of the lane's next attempt."),
    "hold_overwrites_later_part": Flaw("faults", 123, "A late hold replaces the part of a later attempt."),
    "old_hold_is_accepted": Flaw("late", 40, "A hold may come after its part has expired."),
    "abort_leaves_no_part": Flaw("slow", 3, "An abort that finds no part stores none."),
    "finished_part_is_deleted": Flaw("faults", 95, "A closed part is not kept."),
    "decision_expires": Flaw("late", 6, "A committed home expires without a CLOSE."),
    # Resolving
    "no_resolver": Flaw("faults", 0, "Only the coordinator ends parts."),
    "time_out_releases": Flaw("faults", 17, "A resolver aborts its part without asking the home."),
    "close_needs_no_answers": Flaw("outages", 6, "A home is closed although a partition has not answered."),
    "node_is_not_asked": Flaw("far", 10, "A resolver aborts whatever has outlasted its patience."),
    # Progress
    "younger_waits": Flaw("crowd", 1, "An attempt keeps its keys while it waits for an older one."),
    "ages_are_compared_once": Flaw("crowd", 32, "A waiting hold goes on waiting for a new, older holder."),
    "home_is_never_last": Flaw("hot", 0, "A failed check does not change the next attempt."),
    "last_home_is_checked": Flaw("hot", 0, "A home that was held last checks its marks too."),
    "joined_attempt_never_splits": Flaw("hot", 7, "Transactions with different hot keys stay joined."),
    # WATCH
    "no_alias": Flaw("watches", 0, "A mark that came and went ends a watch."),
    "alias_is_never_extended": Flaw("watches", 1, "An alias covers only the last mark."),
    "alias_is_always_extended": Flaw("watches", 4, "An alias reaches back across a write."),
    "alias_outlasts_write": Flaw("watches", 2, "An alias counts although the key has a later dot."),
    "alias_compares_only_dots": Flaw("watches", 10, "An alias hides an expiry or a purged deletion."),
    "watch_ignores_mark": Flaw("watches", 18, "WATCH notes a key that is held."),
    "watching_transaction_is_joined": Flaw("watches", 5, "One client's watch decides for others."),
    # Read-only transactions
    "one_read_only": Flaw("flicker", 2, "Nothing is validated."),
    "validation_follows_own_read": Flaw("flicker", 2, "A validation does not wait for the other reads."),
    "validation_compares_values": Flaw("flicker", 131, "A key that came and went counts as unchanged."),
    "validation_ignores_expiry": Flaw("expiry", 53, "An equal dot is enough, whatever has expired."),
    "purges_are_ignored": Flaw("flicker", 205, "A key without a tombstone counts as never written."),
    "reader_ignores_marks": Flaw("flicker", 3, "Both reads take a mark for an ordinary version."),
    "reader_ignores_watches": Flaw("watches", 1, "A reader does not compare its client's watches."),
    "reader_always_holds": Flaw("quiet", 0, "A reader holds its keys from the start."),
    "reader_never_holds": Flaw("hot", 4, "A reader goes on reading twice, however often that fails."),
}
