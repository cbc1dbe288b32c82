/** What a restore changes in the directories that the cluster already has (../SPEC.md, BK20 and BK22). */
import type { KeyspaceInfo } from "../../../api/keyspaces.ts";
import { servedKey, serversKeyOf } from "../../../api/objects/served.ts";
import { BATCH } from "../../../api/types/directory/limits.ts";
import { fromReply, type PlacementPage } from "../../../api/types/directory/replies.ts";
import { TYPES } from "../../../api/types/table.ts";
import { binaryString } from "../../../core/bytes.ts";
import { typeName } from "../../../data/engine/records/header.ts";
import { type KeySelection, selectorOf } from "../../../data/shard/backup/selection.ts";
import type { KvorumNode } from "../../../node/api.ts";
import { inParallel } from "../attempts.ts";
import { keyPrefixOf } from "../selection.ts";
import { ask, isVisible, pagesOf, shardOf } from "./shards.ts";

const CALLS_AT_ONCE = 16;

export class Directories {
  readonly #node: KvorumNode;
  readonly #keyspace: KeyspaceInfo;

  constructor(node: KvorumNode, keyspace: KeyspaceInfo) {
    this.#node = node;
    this.#keyspace = keyspace;
  }

  /** Whether the keyspace has the directory of a served class. */
  async hasServers(): Promise<boolean> {
    const key = serversKeyOf(this.#keyspace.name);
    if (!isVisible(this.#node, this.#keyspace, key)) return false;
    const header = await ask<Uint8Array | null>(this.#node, shardOf(this.#keyspace, key), ".header", key);
    return header !== null && typeName(header) === "directory";
  }

  /** The shards must have skipped to `floor` before. */
  skipTo(floor: number): Promise<void> {
    return this.#forEach((key) => this.#renew(key, floor, []));
  }

  /** Gives new tokens to the owners whose tokens are lower than this one. */
  recallBelow(least: number): Promise<void> {
    return this.#forEach((key) => this.#recall(key, (_, token) => token < least));
  }

  /** Makes servers unload the selected objects. */
  async recallObjects(selections: readonly KeySelection[]): Promise<void> {
    const { name } = this.#keyspace;
    const selectors = selections.map(selectorOf);
    const isSelected = (key: string): boolean => selectors.some((selects) => selects(key));
    // Servers cannot release anything while their directory is closed.
    if (isSelected(binaryString(serversKeyOf(name))) || !(await this.hasServers())) return;
    await this.#recall(serversKeyOf(name), (object) =>
      isSelected(keyPrefixOf(name) + Buffer.from(servedKey(object)).toString("latin1")),
    );
  }

  async #forEach(visit: (key: Uint8Array) => Promise<void>): Promise<void> {
    await inParallel(this.#keyspace.shardList, CALLS_AT_ONCE, async (shard) => {
      for await (const [, keys] of pagesOf(this.#node, shard, TYPES.directory.index.list, "", "256")) {
        const visible = keys.filter((key) => isVisible(this.#node, this.#keyspace, key));
        await inParallel(visible, CALLS_AT_ONCE, visit);
      }
    });
  }

  async #recall(directory: Uint8Array, isWanted: (key: string, token: number) => boolean): Promise<void> {
    const shard = shardOf(this.#keyspace, directory);
    // Objects without an entry are not listed, so their servers unload them all.
    await this.#renew(directory, 0, []);
    // All are listed first, since a recalled key returns at the end of the list.
    const batches: number[][] = [];
    for (let after: string[] | null = []; after !== null;) {
      const reply = await ask(this.#node, shard, "directory.keys", directory, ...after);
      const { keys, cursor } = fromReply(reply) as PlacementPage;
      batches.push(
        keys.flatMap(({ key, owners }) => owners.flatMap(({ token }) => (isWanted(key, token) ? token : []))),
      );
      after = cursor === null ? null : ["AFTER", cursor];
    }
    const tokens = [...new Set(batches.flat())];
    for (let at = 0; at < tokens.length; at += BATCH)
      await this.#renew(directory, 0, tokens.slice(at, at + BATCH));
  }

  async #renew(key: Uint8Array, floor: number, tokens: readonly number[]): Promise<void> {
    const words = [floor, ...tokens].map(String);
    await ask(this.#node, shardOf(this.#keyspace, key), ".restore-tokens", key, ...words);
  }
}
