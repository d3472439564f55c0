// The page's requests to its node (console.py).

export const NO_ANSWER = "this node does not answer";
const TIMEOUT_MS = 12000;          // a little longer than the node waits for a command

export async function request(path, options) {
  let answer, text;
  try {
    answer = await fetch(path, { ...options, signal: AbortSignal.timeout(TIMEOUT_MS) });
    text = await answer.text();
  } catch {
    throw new Error(NO_ANSWER);
  }
  if (!answer.ok) throw new Error(text.trim());
  return JSON.parse(text);
}

// Other errors of the cluster's commands only say that this node has no cluster.
export const refusal = (answer) => answer.error?.startsWith("NOPERM") ? answer.error : null;

export const post = (path, question) => request(path, {
  method: "POST",
  headers: { "Content-Type": "application/json" },
  body: JSON.stringify(question),
});

// One { value } or { error } for each command.
export const ask = (commands, node = "") => post("ask", { node, commands });

// One { node, answers } or { node, failure } for each member. A node without a cluster is named "this node".
export const askAll = (commands) => post("ask-all", { commands });

export const sentence = (text) => text.endsWith(".") ? text : `${text}.`;

// The { node, value } of the members that answer one command, and a sentence about the others.
export async function askEach(command) {
  const all = (await askAll([command])).map(({ node, answers, failure }) => ({ node, failure, ...answers?.[0] }));
  const isMissing = ({ failure, error }) => failure || error;
  const missing = all.filter(isMissing).map(({ node, failure, error }) =>
    sentence(`Left out: ${failure ?? `${node} answers ${error}`}`));
  return [all.filter((told) => !isMissing(told)), missing.join(" ")];
}

// As `ask`, for the keys of a database. A long string arrives as { start, bytes }. Such a look is no use of a
// key, and does not count for a cache's hit ratio, unless the user lacks the right to say so.
export async function askShortened(database, commands) {
  const first = [["CLIENT", "NO-TOUCH", "ON"], ...database ? [["SELECT", `${database}`]] : []];
  const answers = await post("ask", { node: "", commands: [...first, ...commands], shortened: true });
  if (database && answers[1].error) throw new Error(answers[1].error);
  return answers.slice(first.length);
}

export function fieldsOf(info) {
  return Object.fromEntries(info.split("\r\n").filter((line) => line.includes(":")).map((line) => {
    const end = line.indexOf(":");
    return [line.slice(0, end), line.slice(end + 1)];
  }));
}
