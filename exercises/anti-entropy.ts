/**
 * Anti-entropy (docs/course/epidemics.md), among three or five nodes. Each has a `store` of keys and their versions, both
 * whole numbers, with the methods `get(key)`, `set(key, version)` and `entries()`. A request `write` raises the version of
 * the key `value` by one, and needs no reply. The higher version wins, and no key is ever deleted.
 *
 * Messages are lost, delayed and duplicated for any length of time, and nodes crash. A store survives that, so you need
 * not persist anything. But a node can start with keys and versions that it has never seen.
 *
 * - Any two nodes that reach each other must get equal stores within a minute, even if all others are away.
 * - Three nodes that start with 4,000 keys, and differ in three, may send 60,000 bytes in all until they agree. Messages
 *   count as JSON, in which one such store has about 44,000 bytes.
 * - Once they have agreed for two seconds, no message may have more than 150 bytes.
 *
 * `hash` turns any JSON value into a number.
 *
 * Hints beyond the chapter:
 *
 * - Pick peers at random, or take all in turn, since a fixed partner may be down. Pass on all that you have, whoever
 *   wrote it.
 * - Each hash travels with its place in the tree, so neither side has to remember the exchange.
 * - The key alone determines its leaf, for example by its hash modulo a fixed number of leaves. If a sorted list were
 *   cut into equal parts, one missing key would shift all later ones.
 * - A leaf's hash covers keys and versions, sorted by key. The keys alone would hide an update, and in a sum of
 *   versions, two differences can cancel out.
 * - Build the tree at the start. After each change, also one from a peer, renew the hashes from that leaf up to the
 *   root.
 *
 * To test your program:
 *
 *     npm run exercise anti-entropy
 */
import type { Setup, Step, Store } from "./runner/contract.ts";
import { hash } from "./runner/hash.ts";

type Message = { hash: number } | { entries: [key: number, version: number][] };

export default function antiEntropy({ peers }: Setup, store: Store): Step<Message> {
  return (_now, input) => {
    if (input.type === "request") {
      store.set(input.value, store.get(input.value) + 1);
      return [];
    }
    if (input.type === "message") {
      const { from, message } = input;
      if ("entries" in message) for (const [key, version] of message.entries) store.set(key, version);
      else if (message.hash !== hash(store.entries()))
        return [{ type: "send", to: from, message: { entries: store.entries() } }];
      return [];
    }
    return [
      { type: "send", to: peers[0]!, message: { hash: hash(store.entries()) } },
      { type: "set-timer", timer: "exchange", min: 300, max: 600 },
    ];
  };
}
