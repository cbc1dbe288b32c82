/** Routes the keys of a backup to the shards that own them in this cluster. */
import { setTimeout as sleep } from "node:timers/promises";
import type { AdminRequest, AdminResult } from "../../../api/admin.ts";
import type { KeyspaceInfo, ShardInfo } from "../../../api/keyspaces.ts";
import { TOKEN_FIELD } from "../../../api/objects/lists.ts";
import { ALARMS_KEY, LISTS_KEY } from "../../../api/objects/served.ts";
import { binaryBytes, binaryString, ByteWriter } from "../../../core/bytes.ts";
import type { ErrorCode } from "../../../core/errors.ts";
import type { NodeId } from "../../../core/ids.ts";
import { databaseOfKeyspace, isDatabase } from "../../../core/keys/databases.ts";
import { shardOfKey } from "../../../core/placement/layout.ts";
import { waitsForAll } from "../../../core/replication/in-sync.ts";
import { promisesOf } from "../../../core/replication/replications.ts";
import { Failure, type Reply } from "../../../core/reply.ts";
import { SINCE } from "../../../core/versions.ts";
import { callIn } from "../../../data/engine/database-call.ts";
import { FATE, writePiece } from "../../../data/engine/keys/backup-pieces.ts";
import { isPacked, newHeader, STRING } from "../../../data/engine/records/header.ts";
import { SPACE as LIBRARIES } from "../../../data/scripts/libraries.ts";
import { sha1 } from "../../../data/scripts/sha1.ts";
import { MAX_VACATED_KEYS } from "../../../data/shard/backup/deleted-objects.ts";
import { selectorOf } from "../../../data/shard/backup/selection.ts";
import { internalCallOf } from "../../../data/shard/internal-call.ts";
import type { KvorumNode } from "../../../node/api.ts";
import type { ClaimedKeys } from "../../../node/catalog/command-types.ts";
import { hasDamagedKeys } from "../../../node/catalog/damaged-keys.ts";
import { localityOf, maxReplicas, whyPinUnmet, withLocality } from "../../../node/catalog/locality.ts";
import { floorAboveKeyspace } from "../../../node/catalog/numbers.ts";
import { covers, isRunning, overlaps, RUN_TOKEN } from "../../../node/catalog/restoring.ts";
import {
  type ClosedKeys,
  clusterVersion,
  DEFAULT_KEYSPACE,
  storingNodes,
} from "../../../node/catalog/state.ts";
import { isAdministrator, mayHaveDeletedUsers } from "../../../node/catalog/users.ts";
import { type MeasuredDisk, shareOf } from "../../../node/catalog/planner/fit.ts";
import { inParallel } from "../attempts.ts";
import { decodeChunk, type EncodedPiece, splitChunk } from "../chunks.ts";
import {
  type Alarms,
  type Cleared,
  type Destination,
  emptyTally,
  type Finish,
  type Found,
  type Recall,
  type RestoreEndpoint,
  type Selection,
  type Tally,
  type Target,
  type TargetDisk,
  type TargetHistory,
} from "../endpoint.ts";
import { BackupError, Interruption, RestoreStopped } from "../errors.ts";
import { checkKeyLength } from "../replacing.ts";
import { sha256, type Spec, specSchema, type Users } from "../repository/manifest.ts";
import { isOfDeletedObject, servedObjectOf } from "../schedules.ts";
import { keyPrefixOf } from "../selection.ts";
import { ClearingPass, converge, forgetWritesSince } from "./clearing.ts";
import { Directories } from "./directories.ts";
import { searchKeys } from "./search.ts";
import { accessOf, ask, currentKeyspaces, errorOf, replyOf, scan, succeeded } from "./shards.ts";

const CALLS_AT_ONCE = 128;
const MOVE_POLL_MS = 25;
const MOVE_TIMEOUT_MS = 5000;
/** The command waits 45 s for an answer. */
const FINISH_RETRY = { forMs: 30_000, pauseMs: 250 };

const FATES = Object.keys(FATE) as (keyof typeof FATE)[];

export class Restores implements RestoreEndpoint {
  readonly #node: KvorumNode;
  readonly #isExactCopy: boolean;

  /** `isExactCopy`: the keys are going to be compared with the backup, and no server will use them. */
  constructor(node: KvorumNode, { isExactCopy = false } = {}) {
    this.#node = node;
    this.#isExactCopy = isExactCopy;
  }

  get packsHashes(): boolean {
    return clusterVersion(accessOf(this.#node).catalog) >= SINCE.packedHashes;
  }

  async inspect(name: string, prefix: string, regions?: readonly string[]): Promise<Target> {
    const keyspace = (await currentKeyspaces(this.#node)).find((each) => each.name === name);
    if (keyspace !== undefined && promisesOf(keyspace.replication).external === true)
      throw new BackupError(
        `the data of ${name} is in ${keyspace.replication}`,
        "Restore under another name with --as.",
      );
    if (keyspace === undefined && regions !== undefined) this.#checkPin(name, regions);
    const unfinished = this.#unfinished(name, prefix);
    if (keyspace === undefined && isDatabase(name)) return { spec: null, hasKeys: false, ...unfinished };
    // A keyspace that the restore creates takes over what `default` has with its prefix.
    const { shardList } = keyspace ?? this.#keyspace(DEFAULT_KEYSPACE);
    const found = await inParallel(shardList, CALLS_AT_ONCE, async (shard) => {
      for await (const [first] of scan(this.#node, shard, prefix))
        if (first !== undefined) return binaryString(first).startsWith(prefix);
      return false;
    });
    return {
      spec: keyspace === undefined ? null : specSchema.parse(keyspace),
      hasKeys: found.includes(true),
      ...(hasDamagedKeys(accessOf(this.#node).catalog, name, prefix) && { hasDamage: true }),
      ...unfinished,
      ...(name === DEFAULT_KEYSPACE && {
        others: this.#node.keyspaces().flatMap((other) => (keyPrefixOf(other.name) === "" ? [] : other.name)),
      }),
    };
  }

  async unfinished(): Promise<readonly ClosedKeys[]> {
    await currentKeyspaces(this.#node);
    return accessOf(this.#node).catalog.restoring ?? [];
  }

  /** Tells a stopped run why its writes are refused. What refuses them is `whyRestoreRefuses`. */
  async #checkRunning({ token }: Pick<Destination, "token">): Promise<void> {
    const isAllowed = (): boolean =>
      isRunning(accessOf(this.#node).catalog.restoring ?? [], token.slice(RUN_TOKEN.length));
    if (isAllowed()) return;
    await currentKeyspaces(this.#node);
    if (!isAllowed()) throw new RestoreStopped();
  }

  /** Null if its protocol has no directories. */
  #directoriesOf(keyspace: KeyspaceInfo): Directories | null {
    return promisesOf(keyspace.replication).ordered ? new Directories(this.#node, keyspace) : null;
  }

  async find(selection: Selection): Promise<Found> {
    await currentKeyspaces(this.#node);
    const keyspace = this.#keyspace(selection.keyspace);
    if (promisesOf(keyspace.replication).external === true) return { hasKeys: false };
    const found = { hasKeys: false };
    const cursor = await searchKeys(this.#node, keyspace, selection, async () => (found.hasKeys = true));
    return found.hasKeys || cursor === null ? found : { ...found, cursor };
  }

  async recall({ keyspace, objects, below }: Recall): Promise<void> {
    await currentKeyspaces(this.#node);
    const directories = this.#directoriesOf(this.#keyspace(keyspace));
    if (objects !== undefined) await directories?.recallObjects(objects);
    if (below !== undefined) await directories?.recallBelow(below);
  }

  async history(name: string): Promise<TargetHistory> {
    await currentKeyspaces(this.#node);
    const { catalog, refusesUsers } = accessOf(this.#node);
    const times = catalog.backups?.map(({ time }) => time) ?? [];
    return {
      lastBackup: times.length === 0 ? null : Math.max(...times),
      floor: floorAboveKeyspace(catalog, name),
      users: catalog.users.map((user) => user.name),
      ...(refusesUsers && { refusesUsers }),
    };
  }

  async disks(name: string, prefix: string): Promise<TargetDisk[]> {
    const shards = (await currentKeyspaces(this.#node)).find((each) => each.name === name)?.shardList;
    const { catalog, room } = accessOf(this.#node);
    // What an interrupted run has restored takes room, and must not keep the next from finishing.
    const hasBegun = catalog.restoring?.some(
      (each) => each.keyspace === name && each.replacedWith !== undefined && prefix.startsWith(each.prefix),
    );
    if (hasBegun === true) return [];
    const storing = storingNodes(catalog).map(({ id }) => id);
    const holders = this.#node
      .nodes()
      .filter(({ id, up }) => up && (shards === undefined ? storing.includes(id) : shareOf(shards, id) > 0));
    const whole = prefix === "" ? (shards ?? []).map(({ group }) => group) : [];
    const disks = await new Promise<ReadonlyMap<NodeId, MeasuredDisk>>((done) =>
      room.measure(
        holders.map(({ id }) => id),
        whole,
        done,
      ),
    );
    return holders.map(({ id, name: node }) => {
      const disk = disks.get(id);
      if (disk === undefined) throw new Interruption(`${node} does not report its free space`);
      if (shards === undefined) return { node, room: disk.spare, share: null };
      return {
        node,
        room: disk.spare,
        share: shareOf(
          shards.filter(({ retired }) => retired !== true),
          id,
        ),
        holds: shards.map((shard) => shareOf([shard], id) > 0),
        stored: Object.values(disk.stored).reduce((sum, bytes) => sum + bytes, 0),
      };
    });
  }

  #unfinished(keyspace: string, prefix: string): Omit<Target, "spec" | "hasKeys"> {
    const { restoring = [] } = accessOf(this.#node).catalog;
    const overlapping = restoring.filter((each) => overlaps(each, { keyspace, prefix }));
    const times = overlapping.flatMap(({ replacedWith }) => replacedWith ?? []);
    const closedPatterns = [...new Set(overlapping.flatMap(({ match = [] }) => match))];
    return {
      unfinished: overlapping,
      ...(closedPatterns.length > 0 && { closedPatterns }),
      ...(overlapping.length > 0 && { isClosed: true }),
      ...(times.length > 0 && { replacedWith: Math.min(...times) }),
    };
  }

  #checkPin(name: string, regions: readonly string[]): void {
    const problem = whyPinUnmet(accessOf(this.#node).catalog, regions);
    if (problem === null) return;
    throw new BackupError(
      `${name} is pinned to ${regions.join(", ")}; nothing was restored`,
      `${problem} To restore it into other regions, first run \`kvorum keyspace create ${name}\` with the options that it should have.`,
    );
  }

  async create(spec: Spec): Promise<Spec> {
    if (!(await currentKeyspaces(this.#node)).some(({ name }) => name === spec.name)) {
      const { catalog } = accessOf(this.#node);
      // The number is a target, which nodes that join later fill.
      const replicas = Math.min(spec.replicas, maxReplicas(catalog));
      const quorum = spec.quorum && {
        ...spec.quorum,
        r: Math.min(spec.quorum.r, replicas),
        w: Math.min(spec.quorum.w, replicas),
      };
      // If omitted, the value would become the default for a new keyspace.
      const saved = spec.minInSync ?? (waitsForAll(spec) ? 1 : undefined);
      const minInSync = typeof saved === "number" ? Math.min(saved, replicas) : saved;
      const sized = { ...spec, replicas, quorum, ...(minInSync !== undefined && { minInSync }) };
      // Wishes that this cluster cannot meet must not prevent a restore. A pin is no wish, and stays.
      const { survives: _survives, leaderRegion: _leaders, readReplicas: _readers, ...modest } = sized;
      const isMet = !("code" in withLocality(catalog, sized, localityOf(sized), null));
      await this.#administer({ type: "keyspace-create", spec: isMet ? sized : modest });
      await currentKeyspaces(this.#node);
    }
    return specSchema.parse(this.#keyspace(spec.name));
  }

  async close(keys: readonly ClaimedKeys[]): Promise<void> {
    checkKnown(await this.#setClosed(keys, true));
  }

  /** A node that lags only refuses the keys a little longer. */
  async open(keys: readonly ClosedKeys[]): Promise<void> {
    await this.#setClosed(keys, false);
    if (this.#isExactCopy) return;
    for (const keyspace of new Set(keys.map((each) => each.keyspace))) await this.#doubtLists(keyspace);
  }

  /** Has servers check the lists of objects, since no row was sent for what has changed in closed keys. */
  async #doubtLists(keyspace: string): Promise<void> {
    const found = this.#node.keyspaces().find(({ name }) => name === keyspace);
    if (found === undefined || isDatabase(keyspace) || !promisesOf(found.replication).ordered) return;
    const key = keyPrefixOf(keyspace) + LISTS_KEY;
    const { restoring = [] } = accessOf(this.#node).catalog;
    // The restore that still has the key closed does this when it ends.
    if (restoring.some((each) => each.keyspace === keyspace && !each.inUse && selectorOf(each)(key))) return;
    const call = internalCallOf("hdel", [binaryBytes(key), TOKEN_FIELD]);
    const reply = await new Promise<Reply>((done) => this.#node.execute(callIn(0, call), { keyspace }, done));
    if (reply instanceof Failure && reply.code !== "wrong-type") throw errorOf(reply.code, reply.message);
  }

  /** Returns the names of the reachable nodes that have not learned of it in time. */
  async #setClosed(keys: readonly ClaimedKeys[], isClosed: boolean): Promise<readonly string[]> {
    const access = accessOf(this.#node);
    const result = await new Promise<AdminResult>((done) => access.setClosed(keys, isClosed, done));
    if (!result.ok && result.code === "fenced") throw new RestoreStopped();
    if (!result.ok) throw errorOf(result.code as ErrorCode, result.message);
    return this.#untilKnown(result.catalogVersion!);
  }

  #untilKnown(version: number): Promise<readonly string[]> {
    return new Promise((done) => accessOf(this.#node).untilKnown(version, done));
  }

  async converge(keyspace: string): Promise<void> {
    await currentKeyspaces(this.#node);
    await converge(this.#node, this.#keyspace(keyspace));
  }

  async clear(selection: Selection): Promise<Cleared> {
    await currentKeyspaces(this.#node);
    const { restoring = [] } = accessOf(this.#node).catalog;
    const closure = restoring.find((closed) => closed.isClearing === true && covers(closed, selection));
    if (closure === undefined) throw new RestoreStopped();
    const keyspace = this.#keyspace(selection.keyspace);
    const cleared = await new ClearingPass(this.#node, keyspace, selection).run();
    // An idempotency key does not tell which keys its write has changed, so it stays unless all are replaced.
    if (cleared.isDone && selection.prefix === "" && selection.match === undefined)
      await forgetWritesSince(this.#node, keyspace, closure.replacedWith!);
    return cleared;
  }

  async alarms({ keyspace, hints }: Alarms): Promise<void> {
    const key = binaryBytes(keyPrefixOf(keyspace) + ALARMS_KEY);
    const call = internalCallOf("zadd", [
      key,
      ...hints.flatMap(({ score, member }) => [String(score), member]),
    ]);
    const reply = await new Promise<Reply>((done) =>
      this.#node.execute(callIn(databaseOfKeyspace(keyspace), call), { keyspace }, done),
    );
    if (reply instanceof Failure) throw errorOf(reply.code, reply.message);
  }

  async settle(destination: Destination): Promise<void> {
    await this.#checkRunning(destination);
    const { keyspace, floor, token } = destination;
    const { replication, shardList } = this.#keyspace(keyspace);
    if (promisesOf(replication).perKey === true) {
      await inParallel(shardList, CALLS_AT_ONCE, (shard) =>
        ask(this.#node, shard, ".restore", String(floor), token, ...expiredKey()),
      );
      await this.#reportFloor(shardList[0]!, floor);
    }
    if (!promisesOf(replication).ordered) return;
    await inParallel(shardList, CALLS_AT_ONCE, async (shard) => {
      await ask(this.#node, shard, ".restore", String(floor), token);
      for (let more = 1; more === 1;) more = await ask<number>(this.#node, shard, ".restore-tidy");
    });
    if (floor > 0) await this.#directoriesOf(this.#keyspace(keyspace))?.skipTo(floor);
  }

  /** A drop cannot ask shards without a log how far they have counted, and goes by the catalog. */
  async #reportFloor({ group }: ShardInfo, floor: number): Promise<void> {
    const access = accessOf(this.#node);
    const result = await new Promise<AdminResult>((done) => access.reportNumber(group, floor, done));
    if (!result.ok) throw errorOf(result.code as ErrorCode, result.message);
  }

  async keys(destination: Destination, chunk: Uint8Array): Promise<Tally> {
    await this.#checkRunning(destination);
    const { name, shardList } = this.#keyspace(destination.keyspace);
    const noRoom = accessOf(this.#node).room.whyNotNow(
      name,
      shardList.map(({ group }) => group),
    );
    if (noRoom !== null) throw new Interruption(noRoom);
    const tally = emptyTally();
    const deadline = performance.now() + MOVE_TIMEOUT_MS;
    /** Returns the pieces that have to wait for a move. */
    const send = async ([shard, pieces]: readonly [ShardInfo, readonly EncodedPiece[]]): Promise<
      readonly EncodedPiece[]
    > => {
      const args = [binaryBytes(String(destination.floor)), binaryBytes(destination.token)];
      let hidden = 0;
      const database = databaseOfKeyspace(shard.keyspace);
      for (const { piece, key, bytes } of pieces) {
        if (piece.header !== null && this.#node.keyspaceOfKey(key, database) !== shard.keyspace) hidden++;
        args.push(key, bytes);
      }
      const isHidden = this.#isHidden(shard.keyspace, pieces[0]!);
      const refusal = isHidden ? null : await this.#vacate(shard, pieces, tally);
      const reply =
        refusal ?? (await replyOf(this.#node, shard, isHidden ? ".restore-hidden" : ".restore", args));
      if (reply instanceof Failure && reply.code === "wrong-shard" && performance.now() < deadline)
        return sleep(MOVE_POLL_MS, pieces);
      for (const number of succeeded<number[]>(shard, reply)) {
        const fate = FATES[number]!;
        if (fate !== "staged") tally[fate]++;
      }
      tally.hidden += hidden;
      return [];
    };
    for (let left = splitChunk(chunk); left.length > 0;) {
      const keyspace = this.#keyspace(destination.keyspace);
      const batches = [false, true].flatMap((isHidden) =>
        batchesOf(
          keyspace,
          left.filter((piece) => this.#isHidden(keyspace.name, piece) === isHidden),
        ),
      );
      left = (await inParallel(batches, CALLS_AT_ONCE, send)).flat();
    }
    return tally;
  }

  /** Removes the hashes of deleted objects that exist in the backup, and notes in `tally` those that have to stay. */
  async #vacate(shard: ShardInfo, pieces: readonly EncodedPiece[], tally: Tally): Promise<Failure | null> {
    const keys = [...new Set(pieces.filter(beginsObject).map(({ piece }) => piece.key))];
    if (keys.length === 0 || !promisesOf(this.#keyspace(shard.keyspace).replication).ordered) return null;
    for (let at = 0; at < keys.length; at += MAX_VACATED_KEYS) {
      const reply = await replyOf(
        this.#node,
        shard,
        ".restore-vacate",
        keys.slice(at, at + MAX_VACATED_KEYS),
      );
      if (reply instanceof Failure) return reply;
      for (const key of reply as Uint8Array[]) (tally.busy ??= []).push(servedObjectOf(binaryString(key))!);
    }
    return null;
  }

  /**
   * Whether the key's prefix belongs to another keyspace here, so that `default` would reject it. Such keys
   * are kept for a take-over.
   */
  #isHidden(keyspace: string, { key }: EncodedPiece): boolean {
    return keyspace === DEFAULT_KEYSPACE && this.#node.keyspaceOfKey(key, 0) !== DEFAULT_KEYSPACE;
  }

  async code(chunk: Uint8Array): Promise<string[]> {
    const home = this.#keyspace(DEFAULT_KEYSPACE).shardList[0]!;
    const notes = await inParallel(decodeChunk(chunk), CALLS_AT_ONCE, async ({ key, header: source }) => {
      if (source === null) return [];
      const reply = await (key === LIBRARIES
        ? replyOf(this.#node, home, ".function-load", ["append", source])
        : replyOf(this.#node, home, ".script-copy", [source]));
      // Without a code, the command itself has refused the library, as it does if one of its names is taken.
      if (key === LIBRARIES && reply instanceof Failure && reply.code === null) {
        const isSame = (await ask(this.#node, home, ".script-source", sha1(source))) !== null;
        return isSame ? [] : [`a library is left out: ${reply.message}`];
      }
      succeeded(home, reply);
      return [];
    });
    return notes.flat();
  }

  /** The first user locks out a command that has no login, so the node retries in its place (BK26). */
  async finish(finish: Finish): Promise<string[]> {
    const locksOut = finish.users.length > 0 && finish.usersBefore?.length === 0;
    const deadline = performance.now() + (locksOut ? FINISH_RETRY.forMs : 0);
    for (;;) {
      try {
        return await this.#tryToFinish(finish);
      } catch (error) {
        if (!(error instanceof Interruption) || performance.now() >= deadline) throw error;
      }
      await sleep(FINISH_RETRY.pauseMs, null, { ref: false });
    }
  }

  async #tryToFinish({ users, usersBefore, keys, alarms, recalls }: Finish): Promise<string[]> {
    await currentKeyspaces(this.#node);
    const run = keys[0]?.owner?.id;
    const isRepeated = accessOf(this.#node).catalog.restored?.some((each) => each.run === run) === true;
    if (run !== undefined && !isRepeated) await this.#checkRunning({ token: RUN_TOKEN + run });
    const added = await this.users(users, usersBefore);
    if (users.length > 0) {
      // A node can hear of the opening ahead of its catalog, which has the users.
      await currentKeyspaces(this.#node);
      checkKnown(await this.#untilKnown(accessOf(this.#node).catalog.version));
    }
    if (keys.length > 0) await this.open(keys);
    for (const each of alarms) await this.alarms(each);
    for (const each of recalls) await this.recall(each);
    return added;
  }

  async users(users: Users, before?: readonly string[]): Promise<string[]> {
    await currentKeyspaces(this.#node);
    const { catalog } = accessOf(this.#node);
    const restoredFrom = sha256(JSON.stringify(users));
    if (users.length === 0 || mayHaveDeletedUsers(catalog, restoredFrom)) return [];
    const known = new Set(this.#node.users().map(({ name }) => name));
    // A cluster accepts no other user until it has an administrator.
    const missing = users
      .filter(({ name }) => !known.has(name))
      .sort((a, b) => Number(isAdministrator(b)) - Number(isAdministrator(a)));
    for (const user of missing) await this.#administer({ type: "user-set", ...user, restoredFrom });
    // An older backup may have deleted users even if this one adds none. This changes nothing but the record.
    if (missing.length === 0 && catalog.usersFrom === undefined)
      await this.#administer({ type: "user-set", name: users[0]!.name, restoredFrom });
    return users.flatMap(({ name }) => ((before?.includes(name) ?? known.has(name)) ? [] : name));
  }

  #keyspace(name: string): KeyspaceInfo {
    const keyspace = this.#node.keyspaces().find((each) => each.name === name);
    if (keyspace === undefined) throw new Interruption(`the node knows no keyspace "${name}"`);
    return keyspace;
  }

  async #administer(request: AdminRequest): Promise<void> {
    const result = await new Promise<AdminResult>((done) => this.#node.admin(request, done));
    // No keyspace is created while `default` is being resharded or migrated.
    if (!result.ok && result.code === "config-change-pending") throw new Interruption(result.message);
    if (!result.ok && result.code !== "exists") throw errorOf(result.code as ErrorCode, result.message);
  }
}

function checkKnown(lagging: readonly string[]): void {
  if (lagging.length > 0) throw new Interruption(`the catalog of ${lagging.join(", ")} is behind`);
}

const beginsObject = ({ piece }: EncodedPiece): boolean =>
  piece.follows === "" && servedObjectOf(piece.key) !== null && !isOfDeletedObject(piece);

/**
 * Under `paxos`, new keys start above the versions of forgotten keys. This key stores only its version, and
 * is soon forgotten.
 */
function expiredKey(): [key: string, piece: Uint8Array] {
  const key = "\0restored";
  const writer = new ByteWriter();
  writePiece(writer, { key, follows: "", elements: [], header: newHeader(STRING, 0, 1, 0) });
  return [key, writer.finish()];
}

/** Splits pieces into batches of one command each. */
function batchesOf(keyspace: KeyspaceInfo, pieces: readonly EncodedPiece[]): [ShardInfo, EncodedPiece[]][] {
  const { name, replication, shardList } = keyspace;
  const { perKey = false } = promisesOf(replication);
  const batches = new Map<number, [ShardInfo, EncodedPiece[]]>();
  for (const [at, each] of pieces.entries()) {
    const { piece, key } = each;
    checkKeyLength(keyspace, piece.key.length);
    if (perKey && (piece.header === null || piece.elements.length > 0 || isPacked(piece.header)))
      throw new BackupError(`${name} cannot hold collections`, "Restore under another name with --as.");
    const shard = shardList.length === 1 ? 0 : shardOfKey(keyspace, key);
    const batch = perKey ? at : shard;
    if (batches.get(batch)?.[1].push(each) === undefined) batches.set(batch, [shardList[shard]!, [each]]);
  }
  return [...batches.values()];
}
