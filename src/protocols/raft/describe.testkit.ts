/** Messages and records in the words of transcripts. */
import { chunkWord, cursorWord, snapshotWord, type Words } from "../ordered/describe.testkit.ts";
import { describeConfiguration } from "./configuration.ts";
import { text } from "./host.testkit.ts";
import type { Entry, RaftMessage, RaftRecord, RaftVocabulary } from "./messages.ts";

export function entryWord(entry: Entry): string {
  if (entry.kind === "command") return text(entry.command);
  return entry.kind === "noop" ? "-" : `[${describeConfiguration(entry.configuration)}]`;
}

function describeRecord(record: RaftRecord): string {
  if (record.type === "hard-state") {
    return `term ${record.term} vote ${record.vote ?? "-"}${record.incarnation > 0 ? ` incarnation ${record.incarnation}` : ""}`;
  }
  if (record.type === "promise") return `promise ${record.length}`;
  if (record.type === "log-start") {
    return `start ${record.index}/${record.term} [${describeConfiguration(record.configuration)}]`;
  }
  return `log ${record.start}.. ${record.entries.map((entry) => `${entry.term}:${entryWord(entry)}`).join(" ")}`;
}

function describeMessage(m: RaftMessage): string {
  const words: string[] = [m.type, `t${m.term}`];
  switch (m.type) {
    case "vote-request":
      if (m.pre) words.push("pre");
      if (m.transfer) words.push("transfer");
      words.push(`last ${m.lastIndex}/${m.lastTerm}`);
      break;
    case "vote-response":
      if (m.pre) words.push("pre");
      words.push(m.granted ? "granted" : "refused");
      if (m.promised !== undefined) words.push(`promised ${m.promised}`);
      break;
    case "promise-request":
      words.push(`for ${m.length} until ${m.until}`);
      break;
    case "promise":
      words.push(`until ${m.until}`);
      break;
    case "append":
      words.push(`r${m.round} after ${m.prevIndex}/${m.prevTerm} commit ${m.commit}`);
      words.push(m.entries.map((entry) => `${entry.term}:${entryWord(entry)}`).join(" ") || "nothing");
      break;
    case "append-accepted":
      words.push(`r${m.round} match ${m.match}`);
      break;
    case "append-rejected":
      words.push(`r${m.round} at ${m.prevIndex} hint ${m.hintIndex}/${m.hintTerm}`);
      break;
    case "heartbeat":
      words.push(`r${m.round} commit ${m.commit}`);
      break;
    case "heartbeat-response":
      words.push(`r${m.round} matched ${m.matched} durable ${m.durable}`);
      break;
    case "commit":
      words.push(`${m.commit}`);
      break;
    case "sleep":
      words.push(`r${m.round} at ${m.commit}`);
      break;
    case "asleep":
      words.push(`r${m.round}`);
      break;
    case "read-index":
      words.push(`${m.incarnation}.${m.read}${m.lease ? " by lease" : ""}`);
      break;
    case "read-index-response":
      words.push(`${m.incarnation}.${m.read} at ${m.index ?? "-"}`);
      break;
    case "snapshot":
      words.push(
        `${snapshotWord(m.snapshot)} of t${m.snapshotTerm} [${describeConfiguration(m.configuration)}]`,
      );
      words.push(m.chunk === null ? "which piece?" : chunkWord(m.chunk));
      break;
    case "snapshot-response":
      words.push(`${snapshotWord(m.snapshot)} wants ${cursorWord(m.cursor)}`);
      break;
    default:
      break;
  }
  return words.join(" ");
}

export const WORDS: Words<RaftVocabulary> = {
  message: describeMessage,
  record: describeRecord,
  members: describeConfiguration,
};
