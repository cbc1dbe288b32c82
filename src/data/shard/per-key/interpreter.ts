/**
 * Runs the commands of ordered keyspaces on the content of one key, as if it were a shard with only that key.
 *
 * ```
 * content = nothing | header length varint | header (RECORDS.md; empty: the key is absent) | receipts
 * ```
 */
import { invariant, InvariantError } from "../../../core/assert.ts";
import { ByteReader, ByteWriter } from "../../../core/bytes.ts";
import type { RecordWriter } from "../../../core/records.ts";
import { type Content, type Interpreter, NEVER } from "../../../core/replication/per-key.ts";
import type { Reply } from "../../../core/reply.ts";
import { MAX_VALUE_BYTES } from "../../../core/sizes.ts";
import { PEER_VERSION } from "../../../core/world.ts";
import { OperationContext } from "../../commands/operation-context.ts";
import { expireAt, type Header, isKeySpace } from "../../engine/records/header.ts";
import { EMPTY } from "../../engine/keys/keys.ts";
import { Meter } from "../../engine/limits/meter.ts";
import { keepsWhole, takesData } from "../../engine/sessions/remembered.ts";
import { callsOf, type Operation } from "../../engine/log/batch.ts";
import { ShardState } from "../../engine/state/shard-state.ts";
import { BatchRun } from "../apply.ts";
import { type ArchiveStep, type ArchiveView, type Checked, LOOK_AGAIN } from "./archive.ts";
import { Receipts } from "./receipts.ts";

/** Counts the sessions of a shard. No client can name it: their keys begin with the keyspace's name. */
export const SESSIONS_KEY = "";

/** The last session token, from the content of `SESSIONS_KEY`; any read of that key returns it. */
export const lastToken = (content: Content | undefined): number =>
  content === undefined || content.bytes.length === 0 ? 0 : content.version;

export type KeyCommand = Operation | Checked | ArchiveStep;
export type KeyResult = Reply | ArchiveView;

const isOperation = (command: KeyCommand): command is Operation =>
  command.kind === "command" || command.kind === "transaction";

/** Keeps the header, and none of the indexes. */
class OneKey implements RecordWriter {
  header: Header | undefined;
  wasSet = false;

  constructor(header: Header | undefined) {
    this.header = header;
  }

  get(space: string): Uint8Array | undefined {
    return isKeySpace(space) ? this.header : undefined;
  }

  firstByte(space: string): number {
    return this.get(space)?.[0] ?? -1;
  }

  put(space: string, _id: string, value: Uint8Array): void {
    if (!isKeySpace(space)) return;
    this.header = value;
    this.wasSet = true;
  }

  delete(space: string): void {
    if (isKeySpace(space)) this.header = undefined;
  }

  drop(): void {
    throw new InvariantError("a key that is agreed on by itself is no collection");
  }
}

/** Strips the envelope, which the receipts have already handled. */
function bare(operation: Operation): Operation {
  if (operation.envelope === undefined) return operation;
  const { envelope: _envelope, ...rest } = operation;
  return rest;
}

const hasCall = (operation: Operation, name: string): boolean =>
  callsOf(operation).some(({ spec }) => spec.name === name);

const ignore = (): void => undefined;

const writer = new ByteWriter(1024, { slabs: true });

export interface InterpreterHost {
  maxValueBytes(): number;
  clusterVersion(): number;
  /** Versions begin above it, in a keyspace that has the name of a dropped one. Default 0. */
  floor?(): number;
  /** Returns the result of `run`, or a failure if the operation is quarantined or throws. */
  guard(operation: Operation, run: () => Reply): Reply;
}

export class KeyInterpreter implements Interpreter<KeyCommand, KeyResult> {
  /** The highest version that this process has met. */
  highestVersion = 0;
  readonly #state = new ShardState({ bytes: 0, changes: 0 });
  /** Only the proposer runs a command, so the limits apply regardless of the other nodes' versions. */
  readonly #context = new OperationContext(this.#state, ignore, new Meter({ outsideLog: true }));
  readonly #host: InterpreterHost;

  constructor(host: InterpreterHost) {
    this.#host = host;
  }

  isRead(command: KeyCommand): boolean {
    if (!isOperation(command)) return command.kind === "look-up";
    return command.envelope === undefined && callsOf(command).every(({ spec }) => spec.access === "read");
  }

  run(
    key: string,
    content: Content,
    commands: readonly KeyCommand[],
    wall: number,
  ): { readonly content: Content; readonly results: readonly KeyResult[] } {
    if (key === SESSIONS_KEY) {
      let after = content;
      const results = commands.map((command) => {
        if (!this.isRead(command)) after = { ...after, bytes: Uint8Array.of(0), version: after.version + 1 };
        return lastToken(after);
      });
      return { content: after, results };
    }
    const reader = new ByteReader(content.bytes);
    const stored = reader.remaining === 0 ? EMPTY : reader.bytes();
    const records = new OneKey(content.expires > wall ? stored : undefined);
    this.#state.logTime = wall;
    this.#state.version = Math.max(content.version, this.#host.floor?.() ?? 0);
    this.highestVersion = Math.max(this.highestVersion, content.version);
    const isRead = content.due > wall && commands.every((command) => this.isRead(command));
    if (isRead && commands.every(isOperation)) {
      // The version of an absent key needs consensus, like a change: the floor alone differs between nodes
      // and rises with other keys.
      const mustDecide =
        records.header === undefined && commands.some((operation) => hasCall(operation, ".version"));
      const results = commands.map((operation) =>
        this.#host.guard(operation, () => this.#perform(records, operation)),
      );
      return { content: mustDecide ? { ...content } : content, results };
    }

    const receipts = new Receipts(content.session, reader);
    receipts.tidy(wall, true);
    const once = (operation: Operation, found?: Checked["found"]): Reply =>
      this.#host.guard(operation, () =>
        receipts.once(
          operation,
          wall,
          keepsWhole(takesData(operation), this.#host.clusterVersion()),
          () => this.#perform(records, bare(operation)),
          found,
        ),
      );
    const results = commands.map((command) => {
      if (isOperation(command)) return once(command);
      if (command.kind !== "checked") return receipts.step(command, wall);
      return receipts.hasAllSince(command.generation) ? once(command.operation, command.found) : LOOK_AGAIN;
    });
    if (isRead) return { content, results };
    return { content: contentOf(records.header, receipts, this.#state.version, wall), results };
  }

  #perform(records: OneKey, operation: Operation): Reply {
    const state = this.#state;
    const { version } = state;
    // An absent key has the last version that was given out, so WATCH notices that it came and went.
    state.noteRemovalOfAll();
    const batch = {
      time: state.logTime,
      seed: 0,
      maxValueBytes: this.#host.maxValueBytes(),
      // No other node runs the operation, and all versions store a string alike.
      clusterVersion: PEER_VERSION,
      operations: [operation],
    };
    // Work on a draft, so that an exception changes nothing.
    const draft = new OneKey(records.header);
    const run = new BatchRun(draft, state, this.#context, batch, undefined, ignore);
    let step = run.next();
    while (step.type === "pause") step = run.next();
    invariant(step.type === "done", "commands on strings load no ranges");
    // What leaves the key absent is no change for WATCH. But a restore raises the floor of versions that way.
    if (records.header === undefined && !draft.wasSet && !hasCall(operation, ".restore"))
      state.version = version;
    records.header = draft.header;
    return step.replies[0]!;
  }
}

function contentOf(header: Header | undefined, receipts: Receipts, version: number, wall: number): Content {
  const tidyAt = receipts.tidy(wall, header !== undefined);
  // A register that no message can hold would stop its key.
  receipts.fitInto(MAX_VALUE_BYTES - (header?.length ?? 0));
  if (header !== undefined || !receipts.isEmpty) writer.bytes(header ?? EMPTY);
  receipts.write(writer);
  const expires = header === undefined ? 0 : Math.min(expireAt(header) || NEVER, NEVER);
  const due = Math.min(tidyAt, expires || NEVER);
  return { bytes: writer.finish(), expires, due, version, session: receipts.floor };
}
