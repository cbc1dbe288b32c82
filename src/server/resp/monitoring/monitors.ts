/** MONITOR: administrators who watch the commands of this node's Redis clients, as they are read. */
import { binaryString } from "../../../core/bytes.ts";
import { Status } from "../../../core/reply.ts";
import type { Args } from "../../../data/engine/contract.ts";
import type { CommandFacts } from "../command-facts.ts";
import type { Recipient } from "../recipient.ts";

/** The limit on argument bytes in one line. */
const MAX_BYTES = 16 * 1024;
/** Commands whose arguments may contain passwords. */
const REDACTED: ReadonlySet<string> = new Set(["auth", "hello", "acl", "config"]);
const ESCAPES: Readonly<Record<string, string>> = {
  '"': '"',
  "\\": "\\",
  "\n": "n",
  "\r": "r",
  "\t": "t",
  "\x07": "a",
  "\b": "b",
};

const escaped = (char: string): string =>
  `\\${ESCAPES[char] ?? `x${char.charCodeAt(0).toString(16).padStart(2, "0")}`}`;
const quoted = (text: string): string => `"${text.replaceAll(/["\\]|[^ -~]/g, escaped)}"`;

function wordsOf(args: Args): string[] {
  const words: string[] = [];
  let room = MAX_BYTES;
  for (const arg of args) {
    words.push(binaryString(arg.subarray(0, room)));
    room -= arg.length + 1;
    if (room < 0) return [...words, "(truncated)"];
  }
  return words;
}

export class Monitors {
  readonly sessions = new Set<Recipient>();

  show(
    { name }: CommandFacts,
    args: Args,
    client: Recipient & { readonly peer: string; readonly isUpperCase: boolean },
    database: number,
  ): void {
    if (this.sessions.size === 0) return;
    const words = [
      ...(client.isUpperCase ? name.toUpperCase() : name).split("|"),
      ...(REDACTED.has(name) ? ["(redacted)"] : wordsOf(args)),
    ];
    const line = new Status(
      `${(Date.now() / 1000).toFixed(6)} [${database} ${client.peer}] ${words.map(quoted).join(" ")}`,
    );
    for (const session of this.sessions) {
      if (session === client) continue;
      if (session.access?.isAdmin === true) session.hear(line);
      else session.kill("its user may no longer use MONITOR");
    }
  }
}
