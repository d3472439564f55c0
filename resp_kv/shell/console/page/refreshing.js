// Keeps the parts of the page current, and says of each when it is not.

import { NO_ANSWER } from "./asking.js";
import { made, moment, write } from "./showing.js";

// A part is stale when its answer is this late, long before its request times out. A node waits 3 s for a member.
const LATE_MS = 4000;

// Runs `work` again and again while the page is visible. `report(staleness)` is called after each run, and
// when an answer is late. It gets null if the part is current, or else { reason, since }, where `since` is the
// time of the last success, or null.
export async function keepCurrent(work, pauseMs, report) {
  let since = null;
  const fail = (reason) => report({ reason, since });
  for (;;) {
    if (document.hidden) {
      fail("the page was in the background");
      await new Promise((resolve) => document.addEventListener("visibilitychange", resolve, { once: true }));
    }
    const lateness = setTimeout(fail, LATE_MS, NO_ANSWER);
    try {
      await work();
      since = new Date();
      report(null);
    } catch (error) {
      fail(error.message);
    }
    clearTimeout(lateness);
    await new Promise((resolve) => setTimeout(resolve, pauseMs));
  }
}

// Returns a `report` for the sections under the headings with these ids.
export function inSections(...headings) {
  const notes = headings.map((id) => {
    const heading = document.getElementById(id), note = made("p", "", "staleness bad");
    heading.after(made("small", "Paused while text is selected.", "paused"), note);
    return note;
  });
  return (staleness) => notes.forEach((note) => {
    note.parentElement.classList.toggle("stale", Boolean(staleness));
    write(note, !staleness ? "" : staleness.since
      ? `These figures are stale, from ${moment(staleness.since)}: ${staleness.reason}`
      : `No figures: ${staleness.reason}`, { mayPause: false });
  });
}
