// The page's requests to its node (console.py).

export async function request(path, options) {
  const answer = await fetch(path, options).catch(() => {
    throw new Error("this node does not answer; the figures on this page are old");
  });
  if (!answer.ok) throw new Error((await answer.text()).trim());
  return answer.json();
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

// As `ask`, in a database. A long string arrives as { start, bytes }.
export async function askShortened(database, commands) {
  const select = database ? [["SELECT", `${database}`]] : [];
  const answers = await post("ask", { node: "", commands: [...select, ...commands], shortened: true });
  if (database && answers[0].error) throw new Error(answers[0].error);
  return answers.slice(select.length);
}

export function fieldsOf(info) {
  return Object.fromEntries(info.split("\r\n").filter((line) => line.includes(":")).map((line) => {
    const end = line.indexOf(":");
    return [line.slice(0, end), line.slice(end + 1)];
  }));
}
