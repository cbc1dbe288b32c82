/**
 * Transcripts of Raft. Its commands, besides those of ../ordered/transcript.testkit.ts:
 *
 *   > nodes 1 2 3 [prevote=off] [lease=off]     a new group of these founders; nothing is delivered or synced by itself
 *                                               [bytes=40]: at most so many of entries in one append; [sleep=100]: idle groups
 *                                               fall asleep after so long; [over-limit=on]: too many groups beat at each node
 *   > node 4                                    a replica that has not been told its group
 *   > logs 1=1,1,2 2=1,1 term=3                 like `nodes`, with entries of these terms in their logs
 *   > campaign 1                                the election timeout of 1 is over, after as much silence as it takes
 *   > beat 1                                    the heartbeat timer of 1
 *   > propose 1 x / change 1 voters 1 2 [learners 3] / transfer 1 to 2
 *   > status [1 2] / log [1 2]
 */
import { invariant } from "../../core/assert.ts";
import type { NodeId, RequestId } from "../../core/ids.ts";
import { nodeId } from "../../core/ids.ts";
import type { Committed, LogIndex, Millis } from "../../core/replication/machine.ts";
import { TranscriptRunner } from "../ordered/transcript.testkit.ts";
import { raftCodec } from "./codec.ts";
import { configuration, describeConfiguration } from "./configuration.ts";
import { entryWord, WORDS } from "./describe.testkit.ts";
import { founding, testOptions, bytes, TestHost } from "./host.testkit.ts";
import type { HostEvents } from "./host.testkit.ts";
import { Invariants } from "./invariants.testkit.ts";
import type { Entry, RaftEffect, RaftInput, RaftOutcome, RaftRecord } from "./messages.ts";
import type { RaftVocabulary } from "./messages.ts";
import type { RaftOptions } from "./options.ts";

export const runTranscript = (source: string): string => new RaftTranscript().run(source);

class RaftTranscript extends TranscriptRunner<RaftVocabulary, TestHost> implements HostEvents {
  protected readonly codec = raftCodec;
  protected readonly words = WORDS;
  readonly #invariants = new Invariants(() => this.now);

  protected execute([verb, ...args]: readonly string[]): boolean {
    const host = (): TestHost => this.host(args[0]);
    switch (verb) {
      case "nodes":
        this.#create(args, (ids) => founding(configuration(ids)));
        return true;
      case "node":
        this.#create(args, () => []);
        return true;
      case "logs":
        this.#createWithLogs(args);
        return true;
      case "campaign":
        this.#campaign(host());
        return true;
      case "beat":
        this.fire(host(), "heartbeat");
        return true;
      case "propose":
        this.step(host(), { type: "propose", id: this.request(), command: bytes(args.slice(1).join(" ")) });
        return true;
      case "change":
        this.#change(host(), args.slice(1));
        return true;
      case "transfer": {
        const to = nodeId(Number(args[2]));
        this.step(host(), { type: "admin", id: this.request(), request: { type: "transfer", to } });
        return true;
      }
      case "status":
        for (const one of this.hostsOf(args)) this.#status(one);
        return true;
      case "log":
        for (const one of this.hostsOf(args)) this.#log(one);
        return true;
      default:
        return false;
    }
  }

  // ---- the cast

  #create(args: readonly string[], records: (ids: readonly NodeId[]) => readonly RaftRecord[]): void {
    const ids = args.filter((arg) => !arg.includes("=")).map((id) => nodeId(Number(id)));
    for (const id of ids) this.#add(id, records(ids), raftOptions(args)).start(this.now);
  }

  #createWithLogs(args: readonly string[]): void {
    const logs = args.filter((arg) => /^\d/.test(arg));
    const term = Number(args.find((arg) => arg.startsWith("term="))?.slice(5));
    const ids = logs.map((log) => nodeId(Number(log.split("=")[0])));
    for (const log of logs) {
      const [id, terms] = log.split("=");
      const entries = (terms ?? "")
        .split(",")
        .filter((word) => word !== "")
        .map((word, at): Entry => ({
          kind: "command",
          term: Number(word),
          command: bytes(`${at + 1}/${word}`),
        }));
      const host = this.#add(
        nodeId(Number(id)),
        [
          ...founding(configuration(ids)),
          { type: "hard-state", term, vote: null, incarnation: 0 },
          { type: "entries", start: 1, entries },
        ],
        raftOptions(args),
      );
      host.start(this.now);
    }
  }

  #add(id: NodeId, records: readonly RaftRecord[], options: Partial<RaftOptions>): TestHost {
    const host = new TestHost(testOptions(id, options), records, this, 2);
    this.hosts.set(id, host);
    this.#invariants.added(host);
    return host;
  }

  // ---- what happens

  protected crashed(host: TestHost): void {
    this.#invariants.crashed(host);
  }

  /** Fires the election timer until it is more than a re-armed guard. */
  #campaign(host: TestHost): void {
    for (let tries = 0; tries < 4; tries++) {
      const before = this.flights.length + host.unsyncedWrites.length;
      this.fire(host, "election");
      if (this.flights.length + host.unsyncedWrites.length > before) return;
    }
  }

  #change(host: TestHost, args: readonly string[]): void {
    const at = args.indexOf("learners");
    const ids = (words: readonly string[]): NodeId[] => words.map((id) => nodeId(Number(id)));
    const voters = ids(args.slice(1, at < 0 ? undefined : at));
    const learners = at < 0 ? [] : ids(args.slice(at + 1));
    this.step(host, { type: "admin", id: this.request(), request: { type: "change", voters, learners } });
  }

  // ---- what is said about it

  #status(host: TestHost): void {
    const { raft } = host;
    if (raft === null) {
      this.say(`${host.id} is down`);
      return;
    }
    const commit = `commit ${raft.commitIndex} of (${raft.logStart}, ${raft.lastIndex}]`;
    this.say(
      `${host.id} ${raft.isQuiesced ? "sleeping " : ""}${raft.role}${raft.isReady ? " ready" : ""} term ${raft.term} leader ${raft.leader ?? "-"} ${commit}` +
        ` config ${describeConfiguration(raft.configuration)}`,
    );
  }

  #log(host: TestHost): void {
    const [, start, log] = host.raft?.checkpoint() ?? [];
    invariant(start?.type === "log-start", "a running node has a log");
    const entries = log?.type === "entries" ? log.entries : [];
    const words = entries.map((entry) => `${entry.term}:${entryWord(entry)}`);
    this.say(`${host.id} after ${start.index}/${start.term}: ${words.join(" ")}`);
  }

  stepped(host: TestHost, input: RaftInput, effects: readonly RaftEffect[]): void {
    this.describe(host, input, effects);
    this.#invariants.stepped(host, input, effects);
  }

  send(host: TestHost, to: NodeId, frame: Uint8Array): void {
    this.#invariants.sent(host, to, raftCodec.decodeMessage(frame));
    this.launch(host, to, frame);
  }

  watch(_host: TestHost, _peers: readonly NodeId[]): void {}

  durable(host: TestHost, records: readonly RaftRecord[]): void {
    this.#invariants.durable(host, records);
  }

  applied(host: TestHost, entry: Committed<RaftVocabulary>): void {
    this.#invariants.applied(host, entry);
  }

  replied(_host: TestHost, _id: RequestId, _outcome: RaftOutcome): void {}

  readReady(host: TestHost, _ids: readonly RequestId[], _index: LogIndex, validUntil: Millis | null): void {
    if (validUntil !== null) this.#invariants.promised(host, validUntil);
  }

  leader(_host: TestHost, _leader: NodeId | null, _epoch: number): void {}
}

function raftOptions(args: readonly string[]): Partial<RaftOptions> {
  const bytes = args.find((arg) => arg.startsWith("bytes="));
  const sleep = args.find((arg) => arg.startsWith("sleep="));
  return {
    ...(sleep === undefined ? {} : { sleepAfter: Number(sleep.slice(6)) }),
    ...(bytes === undefined ? {} : { maxMessageBytes: Number(bytes.slice(6)) }),
    ...(args.includes("over-limit=on") ? { maxActiveGroups: 0 } : {}),
    ...(args.includes("prevote=off") ? { preVote: false } : {}),
    ...(args.includes("lease=off") ? { lease: false } : {}),
    ...(args.includes("quorum-check=off") ? { checkQuorum: false } : {}),
  };
}
