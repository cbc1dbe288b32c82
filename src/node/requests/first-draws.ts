/**
 * Keeps a write that draws from a large collection, such as SPOP, out of the log until every replica has
 * counted the elements. Applying it earlier would stop the shard for that scan, whereas a read counts them on
 * the side (`log/counting-reads.ts`). Only the caller's own later writes wait.
 */
import { binaryString } from "../../core/bytes.ts";
import type { GroupId, NodeId } from "../../core/ids.ts";
import type { Millis } from "../../core/replication/machine.ts";
import type { Reply } from "../../core/reply.ts";
import type { CommandCall } from "../../data/engine/contract.ts";
import { callsOf, type Operation } from "../../data/engine/log/batch.ts";
import { internalCall } from "../../data/shard/internal-call.ts";
import type { NodeContext } from "../context.ts";
import { askEach } from "../network/peers/questions.ts";
import { Request } from "../replicas/request.ts";
import { ScriptDraws } from "./script-draws.ts";

/** For each command that draws: the reads that measure its collection, and that draw from it. */
const DRAWS: ReadonlyMap<string, { readonly size: string; readonly draw: string }> = new Map([
  ["spop", { size: "scard", draw: "srandmember" }],
  ["srandmember", { size: "scard", draw: "srandmember" }],
  ["hrandfield", { size: "hlen", draw: "hrandfield" }],
]);

/** So many elements are counted within milliseconds. */
const MAX_UNPREPARED_ELEMENTS = 5000;
/** For so long after a draw from a large collection, its replicas are assumed to have their counts. */
const PREPARED_MS = 2000;
const MAX_PREPARED_KEYS = 10_000;
/** A replica that counts says so every second. One that is silent for longer is not waited for. */
const SILENCE_MS = 2000;

interface Held {
  /** Collections and sources that it still waits for. */
  open: number;
  readonly submit: () => void;
}

/** A connection; for callers without one, a key. */
type Caller = object | string;

/** The shard of a write's call at this index. */
export type GroupOfCall = (at: number) => GroupId;

export class FirstDraws {
  readonly #node: NodeContext;
  readonly #ask: (request: Request, node: NodeId) => void;
  readonly #scripts: ScriptDraws;
  readonly #lines = new Map<Caller, Held[]>();
  readonly #preparing = new Map<string, (() => void)[]>();
  readonly #prepared = new Map<string, { until: Millis; readonly isLarge: boolean }>();

  constructor(node: NodeContext, ask: (request: Request, node: NodeId) => void) {
    this.#node = node;
    this.#ask = ask;
    this.#scripts = new ScriptDraws(node.clock, (group, call, done) => this.#findCode(group, call, done));
  }

  /** A cheap test of whether the write has to go through `admit`. */
  concerns(write: Operation): boolean {
    if (this.#lines.size > 0) return true;
    return write.kind === "command"
      ? write.spec.name === "spop" || write.spec.name === ".script"
      : write.calls.some(({ spec }) => DRAWS.has(spec.name) || spec.name === ".script");
  }

  /** Calls `submit` when the write may go on, which is usually at once. */
  admit(write: Operation, groupOf: GroupOfCall, connection: object | undefined, submit: () => void): void {
    const calls = callsOf(write);
    const caller = connection ?? firstKeyOf(calls);
    const line = this.#lines.get(caller) ?? [];
    const held: Held = { open: 1, submit };
    const arrive = (): void => {
      held.open--;
      while (line[0]?.open === 0) line.shift()!.submit();
      if (line.length === 0 && this.#lines.get(caller) === line) this.#lines.delete(caller);
    };
    const prepare = (group: GroupId, draw: CommandCall): void => {
      if (this.#isPrepared(group, draw)) return;
      held.open++;
      this.#prepare(group, draw, arrive);
    };
    line.push(held);
    for (const [at, call] of calls.entries()) {
      if (DRAWS.has(call.spec.name)) prepare(groupOf(at), call);
      if (call.spec.name !== ".script") continue;
      held.open++;
      this.#scripts.find(groupOf(at), call, (draws) => {
        for (const draw of draws) prepare(groupOf(at), draw);
        arrive();
      });
    }
    if (held.open > 1) this.#lines.set(caller, line);
    arrive();
  }

  #isPrepared(group: GroupId, draw: CommandCall): boolean {
    const { clock } = this.#node;
    const known = this.#prepared.get(idOf(draw));
    if (known !== undefined && known.until > clock.now()) {
      if (known.isLarge) known.until = clock.now() + PREPARED_MS;
      return true;
    }
    const size = this.#readAtOnce(group, internalCall(DRAWS.get(draw.spec.name)!.size, draw.args[0]!));
    return size !== undefined && !isLarge(size);
  }

  /** Undefined unless a replica here can answer without waiting. */
  #readAtOnce(group: GroupId, call: CommandCall): Reply | undefined {
    const replica = this.#node.replicas.get(group);
    if (replica?.kind !== "ordered" || replica.isStopped || replica.isWithdrawn || !replica.records.isAtRest)
      return undefined;
    let reply: Reply | undefined;
    replica.guard(() => {
      const step = replica.applier.read({ kind: "command", ...call }, 0).next();
      if (step.type === "done") reply = step.replies[0]!;
    });
    return reply;
  }

  /** Takes the first replica that has the code, since a follower may lack what was just loaded. */
  #findCode(group: GroupId, call: CommandCall, done: (reply: Reply) => void): void {
    const nodes = this.#holdersOf(group);
    let open = nodes.length + 1;
    const answered = (reply: Reply): void => {
      if (open === 0) return;
      open = reply instanceof Uint8Array ? 0 : open - 1;
      if (open === 0) done(reply);
    };
    answered(this.#readAtOnce(group, call) ?? null);
    for (const node of nodes) if (open > 0) this.#read(group, call, node, answered);
  }

  /** The replicas that are up. */
  #holdersOf(group: GroupId): NodeId[] {
    const { self, transport } = this.#node;
    const { replicas = [], readers = [] } = this.#node.table().group(group) ?? {};
    return [...replicas, ...readers].filter((node) => node === self || transport.isUp(node));
  }

  /** Failures are left to the write, which meets them itself. */
  #prepare(group: GroupId, { spec, args }: CommandCall, done: () => void): void {
    const { self, clock } = this.#node;
    const key = idOf({ spec, args });
    const waiting = this.#preparing.get(key) ?? [];
    this.#preparing.set(key, waiting);
    if (waiting.push(done) > 1) return;
    const finish = (large: boolean): void => {
      if (this.#prepared.size >= MAX_PREPARED_KEYS) this.#prepared.clear();
      this.#prepared.set(key, { until: clock.now() + PREPARED_MS, isLarge: large });
      this.#preparing.delete(key);
      for (const resume of waiting) resume();
    };
    const nodes = this.#holdersOf(group);
    if (nodes.length === 0) return finish(false);
    const { size, draw } = DRAWS.get(spec.name)!;
    this.#read(group, internalCall(size, args[0]!), nodes.includes(self) ? self : nodes[0]!, (elements) => {
      if (elements !== null && !isLarge(elements)) finish(false);
      else
        askEach<NodeId, Reply>(
          nodes,
          (node, answer) => this.#read(group, internalCall(draw, args[0]!), node, answer),
          () => finish(true),
        );
    });
  }

  #read(group: GroupId, call: CommandCall, node: NodeId, done: (reply: Reply) => void): void {
    const deadline = this.#node.clock.now() + SILENCE_MS + this.#node.roundTrips.farthest;
    const operation = { kind: "command", ...call } as const;
    const request = new Request(
      { group, operation, write: false, consistency: "stale", deadline },
      null,
      done,
    );
    request.isExtensible = true;
    this.#ask(request, node);
  }
}

/** A script's key may be tried both as a set and as a hash. */
const idOf = ({ spec, args }: CommandCall): string =>
  `${DRAWS.get(spec.name)!.size} ${binaryString(args[0]!)}`;

const isLarge = (size: Reply): boolean => typeof size === "number" && size > MAX_UNPREPARED_ELEMENTS;

function firstKeyOf([call]: readonly CommandCall[]): string {
  const at = call?.spec.keys(call.args)[0];
  return at === undefined ? "" : binaryString(call!.args[at]!);
}
