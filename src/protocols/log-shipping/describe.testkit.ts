/** Messages and records in the words of transcripts. A term is written as its view and counter: 3.1. */
import type { LogEntry } from "../../core/replication/ordered.ts";
import { chunkWord, cursorWord, snapshotWord } from "../ordered/describe.testkit.ts";
import { text } from "../ordered/host.testkit.ts";
import type { Run } from "./history.ts";
import type { ShippingMessage, ShippingRecord } from "./messages.ts";
import { epochOf, firstTermOf } from "./terms.ts";

export const termWord = (term: number): string => `${epochOf(term)}.${term - firstTermOf(epochOf(term))}`;

const entriesWord = (entries: readonly LogEntry[]): string =>
  entries
    .map((entry) => `${termWord(entry.term)}:${entry.kind === "command" ? text(entry.command) : "-"}`)
    .join(" ") || "nothing";

const runsWord = (runs: readonly Run[]): string =>
  `[${runs.map(({ term, last }) => `${termWord(term)} to ${last}`).join(", ")}]`;

export function describeRecord(record: ShippingRecord): string {
  switch (record.type) {
    case "term":
      return `term ${termWord(record.term)}`;
    case "entries":
      return `log ${record.start}.. ${entriesWord(record.entries)}`;
    case "log-start":
      return `start ${record.index} ${runsWord(record.runs)}${record.needsSnapshot ? " needs-snapshot" : ""}`;
    case "incarnation":
      return `incarnation ${record.incarnation}`;
    default:
      return `installing ${record.index} ${runsWord(record.runs)}`;
  }
}

export function describeMessage(m: ShippingMessage): string {
  const words = [m.type, `t${termWord(m.term)}`];
  switch (m.type) {
    case "follow":
      words.push(`r${m.round} ${runsWord(m.runs)}`);
      break;
    case "append":
      words.push(`after ${m.prevIndex}/${termWord(m.prevTerm)} commit ${m.commit} ${entriesWord(m.entries)}`);
      break;
    case "have":
      words.push(
        `r${m.round} durable ${m.match} of ${m.last} commit ${m.commit}${m.needsSnapshot ? " needs-snapshot" : ""}`,
      );
      break;
    case "snapshot":
      words.push(`${snapshotWord(m.snapshot)} ${runsWord(m.runs)}`);
      words.push(m.chunk === null ? "which piece?" : chunkWord(m.chunk));
      break;
    case "snapshot-response":
      words.push(`${snapshotWord(m.snapshot)} wants ${cursorWord(m.cursor)}`);
      break;
    case "question":
    case "answer":
      words.push(`${m.incarnation}.${m.question}${m.type === "answer" ? ` commit ${m.commit}` : ""}`);
      break;
    default:
      break;
  }
  return words.join(" ");
}
