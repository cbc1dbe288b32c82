/**
 * Keyless commands in a keyspace whose keys move. A client that walked it shard by shard would miss some, so
 * the first shard represents the whole keyspace and the others appear empty; only slots are listed otherwise
 * (`slot-listing.ts`). SCAN, DBSIZE, FLUSHALL and the like then work in clients that know nothing of moves.
 */
import { type Scan, scanArgs, scanOf, type ScanPage } from "../../../api/scan-call.ts";
import { binaryBytes, binaryString } from "../../../core/bytes.ts";
import type { GroupId } from "../../../core/ids.ts";
import { firstPart, shardAt } from "../../../core/placement/layout.ts";
import { intersection, isEmpty, restOf, spanOfKeyspace } from "../../../core/placement/spans.ts";
import { Failure, OK, type Reply } from "../../../core/reply.ts";
import { keyArg } from "../../../data/engine/arguments/arguments.ts";
import type { CommandCall } from "../../../data/engine/contract.ts";
import { failureReply } from "../../../data/engine/failures.ts";
import { INDEXED_TYPES } from "../../../data/engine/records/header.ts";
import { EMPTY } from "../../../data/engine/keys/keys.ts";
import { matcher, stepSize } from "../../../data/engine/keys/scan-steps.ts";
import { NOT_HERE } from "../../../data/engine/state/ownership.ts";
import { internalCall } from "../../../data/shard/internal-call.ts";
import { SCAN_PAGE_BYTES, type Standing } from "../../../data/shard/ranges/scans.ts";
import type { CallOptions } from "../../api.ts";
import { isRanged, notRanged, type RangedKeyspace } from "../../catalog/ranges.ts";
import type { CatalogKeyspace } from "../../catalog/state.ts";
import type { NodeContext } from "../../context.ts";
import { onEach } from "../../calls/on-each.ts";
import { DROPPED, type RangeRouting, type RoutingHost } from "./routing.ts";
import { listSlots } from "./slot-listing.ts";

type Host = RoutingHost & Pick<NodeContext, "change">;
type Done = (reply: Reply) => void;

/** A page ends after so many ranges, however few keys they have. */
const MAX_RANGES_PER_PAGE = 16;

/** The names of types, by the commands that list their keys. */
const LISTED_TYPES = new Map(INDEXED_TYPES.map(({ name, index }) => [index.list, name]));

const EMPTY_SHARD_REPLIES: ReadonlyMap<string, Reply> = new Map<string, Reply>([
  ...[".scan", ...LISTED_TYPES.keys()].map((name): [string, Reply] => [name, [null, []]]),
  [".dbsize", 0],
  [".randomkey", null],
  [".flush", OK],
]);

export const listsKeys = ({ spec: { name } }: CommandCall): boolean =>
  name === ".scan" || LISTED_TYPES.has(name);

export const isOverAllKeys = ({ spec }: CommandCall): boolean => EMPTY_SHARD_REPLIES.has(spec.name);

export class WholeKeyspace {
  readonly #host: Host;
  readonly #routing: RangeRouting;

  constructor(host: Host, routing: RangeRouting) {
    this.#host = host;
    this.#routing = routing;
  }

  /** False: the call is for that shard itself. */
  concerns(group: GroupId, { spec: { name } }: CommandCall): boolean {
    if (name === ".range-scan" || name === ".range-revisions") return true;
    return EMPTY_SHARD_REPLIES.has(name) && isRanged(this.#host.table().keyspaceOfGroup(group));
  }

  execute(group: GroupId, call: CommandCall, options: CallOptions, done: Done): void {
    const { name } = call.spec;
    const keyspace = this.#host.table().keyspaceOfGroup(group);
    const lists = listsKeys(call);
    if (!isRanged(keyspace) || (name === ".range-scan" && keyspace.layout.bySlot === true)) {
      done(keyspace === undefined ? DROPPED : failureReply("contradiction", notRanged(keyspace.name)));
    } else if (name === ".range-scan")
      this.#scan(keyspace, { ...scanOf(call.args), limit: stepSize(call.args[2]!) as number }, options, done);
    else if (name === ".range-revisions") this.#revisions(keyspace, call, options, done);
    else if (lists && keyspace.layout.bySlot === true) this.#listSlots(group, call, options, done);
    else if (group !== keyspace.groups[0]) done(EMPTY_SHARD_REPLIES.get(name)!);
    else if (name === ".flush") this.#flush(keyspace, options, done);
    else if (lists) this.#list(keyspace, call, options, done);
    else if (name === ".dbsize" && keyspace.layout.homes !== undefined) this.#count(group, options, done);
    else this.#askAll(keyspace, call, options, done);
  }

  #listSlots(asked: GroupId, { spec, args }: CommandCall, given: CallOptions, done: Done): void {
    const query = {
      from: args[0]!,
      count: stepSize(args[1]!) as number,
      pattern: args[2] ?? EMPTY,
      type: LISTED_TYPES.get(spec.name) ?? keyArg(args, 3).toLowerCase(),
    };
    this.#routing.retryWhileMoving(
      (options, answered) => {
        const keyspace = this.#host.table().keyspaceOfGroup(asked);
        if (!isRanged(keyspace)) return answered(DROPPED, null);
        return listSlots(
          keyspace,
          { ...query, shard: keyspace.groups.indexOf(asked) },
          (group, call, next) =>
            this.#host.executeOn(group, call, this.#routing.reading(group, options), next),
          (page) => answered(page, null),
        );
      },
      given,
      done,
    );
  }

  /** A shard that is beyond this node's layout may have given keys to one that the node has not heard of. */
  #count(first: GroupId, given: CallOptions, done: Done): void {
    const present = (): CatalogKeyspace | undefined => this.#host.table().keyspaceOfGroup(first);
    this.#routing.retryWhileMoving(
      (options, answered) => {
        const groups = present()?.groups ?? [];
        const ask = (group: GroupId, next: Done): void =>
          this.#host.executeOn(
            group,
            internalCall(".range-count"),
            this.#routing.reading(group, options),
            next,
          );
        onEach(groups, ask, (replies) => {
          const keyspace = present();
          const failure = replies.find((reply) => reply instanceof Failure);
          if (!isRanged(keyspace) || failure !== undefined) return answered(failure ?? DROPPED, null);
          const counts = replies as readonly (readonly [keys: number, step: number])[];
          const isKnown =
            keyspace.groups.length === groups.length &&
            counts.every(([, step]) => step <= keyspace.layout.step);
          return answered(
            isKnown
              ? Math.max(
                  0,
                  counts.reduce((sum, [keys]) => sum + keys, 0),
                )
              : NOT_HERE,
            null,
          );
        });
      },
      given,
      done,
    );
  }

  #askAll({ groups }: RangedKeyspace, call: CommandCall, options: CallOptions, done: Done): void {
    const ask = (group: GroupId, next: Done): void =>
      this.#host.executeOn(group, call, this.#routing.reading(group, options), next);
    onEach(groups, ask, (replies) => {
      const found = replies.filter((reply) => reply !== null);
      const failure = found.find((reply) => reply instanceof Failure);
      if (failure !== undefined) done(failure);
      else if (call.spec.name === ".randomkey")
        done(found[Math.floor(this.#host.random() * found.length)] ?? null);
      else
        done(
          Math.max(
            0,
            (found as number[]).reduce((sum, count) => sum + count),
          ),
        );
    });
  }

  /**
   * By shard: where a watch may begin. No slice may have arrived by then that has not left by then, or the
   * watcher would get an old change of a key without the newer ones. A second round shows that none has left
   * during the first.
   */
  #revisions({ groups }: RangedKeyspace, call: CommandCall, given: CallOptions, done: Done): void {
    this.#routing.retryWhileMoving(
      (options, answered) => {
        const round = (next: (all: readonly Standing[]) => void): void =>
          onEach(
            groups,
            (group, heard) =>
              this.#host.executeOn(group, call, { ...options, consistency: "linearizable" }, heard),
            (replies) => {
              const failure = replies.find((reply) => reply instanceof Failure);
              if (failure === undefined) next(replies as readonly Standing[]);
              else answered(failure, null);
            },
          );
        round((first) =>
          round((second) => {
            const isSteady = first.every(([, passed], i) => passed === second[i]![1]);
            answered(isSteady ? first.map(([revision]) => revision) : NOT_HERE, null);
          }),
        );
      },
      given,
      done,
    );
  }

  #list(keyspace: RangedKeyspace, { spec, args }: CommandCall, options: CallOptions, done: Done): void {
    const span = restOf(spanOfKeyspace(keyspace.name), keyArg(args, 0), false);
    const type = LISTED_TYPES.get(spec.name) ?? keyArg(args, 3).toLowerCase();
    const matches = matcher(args[2] ?? EMPTY);
    const scan = { ...span, limit: stepSize(args[1]!) as number, reverse: false, values: false, type };
    this.#scan(keyspace, scan, options, (page) =>
      done(page instanceof Failure ? page : [page[0], page[1].filter((key) => matches(binaryString(key)))]),
    );
  }

  #scan(
    { name, groups }: RangedKeyspace,
    scan: Scan,
    given: CallOptions,
    done: (page: ScanPage | Failure) => void,
  ): void {
    const { reverse } = scan;
    const keys: Uint8Array[] = [];
    const values: (Uint8Array | null)[] = [];
    let rest = intersection(scan, spanOfKeyspace(name));
    let parts = 0;
    let bytes = 0;
    // After a refusal it goes on from where it was.
    const read = (options: CallOptions, answered: Done): void => {
      const keyspace = this.#host.table().keyspaceOfGroup(groups[0]!);
      if (!isRanged(keyspace)) return answered(DROPPED);
      if (isEmpty(rest)) return answered([null, keys, values]);
      if (keys.length >= scan.limit || parts >= MAX_RANGES_PER_PAGE || bytes > SCAN_PAGE_BYTES / 2)
        return answered([binaryBytes(reverse ? rest.to : rest.from), keys, values]);
      const part = firstPart(keyspace.layout, rest, reverse);
      const group = groups[shardAt(keyspace.layout, part.from)]!;
      const call = internalCall(
        ".range-scan",
        ...scanArgs({ ...scan, ...part, limit: scan.limit - keys.length }),
      );
      this.#routing.traffic.note(keyspace, part.from, 0);
      return this.#host.executeOn(group, call, this.#routing.reading(group, options), (reply) => {
        if (reply instanceof Failure) return answered(reply);
        const [next, found, held] = reply as ScanPage;
        keys.push(...found);
        values.push(...held);
        if (next !== null) return answered([next, keys, values]);
        parts++;
        for (const [i, key] of found.entries()) bytes += key.length + (held[i]?.length ?? 0);
        rest = restOf(rest, reverse ? part.from : part.to, reverse);
        return read(options, answered);
      });
    };
    this.#routing.retryWhileMoving(
      (options, answered) => read(options, (reply) => answered(reply, null)),
      given,
      (page) => done(page as ScanPage | Failure),
    );
  }

  #flush(
    { name, groups }: RangedKeyspace,
    { timeout = this.#host.requestTimeout() }: CallOptions,
    done: Done,
  ): void {
    const { clock } = this.#host;
    const deadline = clock.now() + timeout;
    const awaitStep = (step: number): void => {
      if ((this.#host.table().keyspaceOfGroup(groups[0]!)?.layout?.step ?? Infinity) > step) done(OK);
      else if (clock.now() < deadline) this.#routing.park(() => awaitStep(step));
      else done(failureReply("timeout", `"${name}" will be flushed as soon as all its shards answer.`));
    };
    this.#host.change({ type: "range-flush", name }, (result) => {
      if (result.ok) awaitStep(Number(result.detail));
      else done(failureReply(result.code, result.message));
    });
  }
}
