/** Rewrites what a node's validator says about a request's JSON, for people who have filled in a form. */

/** The labels of the fields that are not named as in the request. */
const LABELS: Readonly<Record<string, string>> = {
  by: "Amount",
  ttl: "Time to live",
  to: "New name",
  minInSync: "The number in sync",
  args: "Arguments",
};

const PHRASES: readonly (readonly [RegExp, string])[] = [
  [/^Too small: expected \w+ to have >=1 .*/, "must not be empty"],
  [/^Too small: expected \w+ to have >=(\d+) (\w+)/, "needs at least $1 $2"],
  [/^Too big: expected \w+ to have <=(\d+) (\w+)/, "may have at most $1 $2"],
  [/^Too small: expected \w+ to be >=(\S+)/, "must be at least $1"],
  [/^Too small: expected \w+ to be >(\S+)/, "must be above $1"],
  [/^Too big: expected \w+ to be <=(\S+)/, "must be at most $1"],
  [/^Invalid input: expected (?:int|number)\b.*/, "must be a whole number"],
  [/^Invalid string\b.*/, "has characters that are not allowed there"],
  [/^Invalid\b.*/, "is not valid"],
  [/^expected /, "must be "],
];

/** "change.by: expected …" becomes "Amount must be …". Null for anything else. */
function sentenceOf(issue: string): string | null {
  const [, name, complaint = ""] = /^(?:\w+\.)*([a-z]\w*)(?:\.\d+)*: (.+)$/i.exec(issue) ?? [];
  const phrase = PHRASES.find(([pattern]) => pattern.test(complaint));
  if (name === undefined || phrase === undefined) return null;
  const words = name.replace(/[A-Z]/g, (capital) => ` ${capital.toLowerCase()}`);
  return `${LABELS[name] ?? words[0]!.toUpperCase() + words.slice(1)} ${complaint.replace(...phrase)}.`;
}

export function inPlainWords({ code, message }: { readonly code: string; readonly message: string }): string {
  if (code !== "bad-request") return message;
  const issues = message.replace(/^Malformed: |\.$/g, "").split("; ");
  const sentences = issues.map(sentenceOf);
  if (sentences.every((sentence) => sentence === null)) return message;
  return sentences.map((sentence, at) => sentence ?? `${issues[at]}.`).join(" ");
}
