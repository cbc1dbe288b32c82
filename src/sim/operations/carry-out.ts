/** Executes a workload's planned operation as calls on a node. */
import { isDefinite } from "../../core/errors.ts";
import type { Ack } from "../../core/replication/machine.ts";
import { Failure, NULL_ARRAY, type Reply } from "../../core/reply.ts";
import type { DatabaseCall, DatabaseWatch } from "../../data/engine/database-call.ts";
import type { CallOptions, KvorumNode } from "../../node/api.ts";
import {
  textOf,
  type PlannedOperation,
  type Watch,
  watchOf,
  getCommand,
  versionCommand,
} from "./workload.ts";

/** One reply for each call, or the one failure; null when the guard did not hold. */
export type Outcome = readonly Reply[] | null;

/** Executes the operation as a node's endpoint would: as GET, MULTI … EXEC, or WATCH, GET, MULTI … EXEC. */
export function carryOut(
  node: KvorumNode,
  operation: PlannedOperation,
  options: CallOptions,
  ack: Ack | null,
  done: (outcome: Outcome) => void,
): void {
  const { calls } = operation;
  const watch = watchOf(operation);
  const writing = ack === null ? options : { ...options, ack };
  if (watch === null && calls.length === 1) {
    const [call] = calls;
    node.execute(call!, call!.spec.access === "write" ? writing : options, (reply) => done([reply]));
    return;
  }
  const commit: Commit = (chosen, watched) =>
    node.transaction(chosen, watched, writing, (reply) => {
      if (reply === NULL_ARRAY) done(null);
      else done(Array.isArray(reply) ? (reply as readonly Reply[]) : [reply]);
    });
  if (watch === null) commit(calls, []);
  else readWatched(watch, (call, then) => node.execute(call, options, then), commit, done);
}

type Commit = (calls: readonly DatabaseCall[], watched: readonly DatabaseWatch[]) => void;

/** Reads the version and then the text of each key. Ends in `commit` or in `done`. */
export function readWatched(
  watch: Watch,
  read: (call: DatabaseCall, then: (reply: Reply) => void) => void,
  commit: Commit,
  done: (outcome: Outcome) => void,
): void {
  const watched: DatabaseWatch[] = [];
  const texts: (string | null)[] = [];
  const ask: typeof read = (call, then) =>
    read(call, (reply) => (reply instanceof Failure ? done([definitely(reply)]) : then(reply)));
  const next = (): void => {
    const key = watch.keys[texts.length];
    if (key === undefined) {
      const calls = watch.calls(texts);
      if (calls === null) done(null);
      else commit(calls, watched);
      return;
    }
    const get = getCommand(key);
    ask(versionCommand(key), (version) =>
      ask(get, (value) => {
        watched.push({ key: get.args[0]!, database: 0, version: version as number });
        texts.push(textOf(value));
        next();
      }),
    );
  };
  next();
}

/** Makes a failure to read the guard definite: nothing was written, whatever happened to the read. */
const definitely = (failure: Failure): Failure =>
  isDefinite(failure) ? failure : new Failure(failure.message, "no-leader");
