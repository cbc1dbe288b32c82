/** A binary hash tree in an array: the root is at 1, and the children of `at` are at `2 * at` and `2 * at + 1`. */
import type { Effect, Setup, Step, Store } from "../runner/contract.ts";
import { hash } from "../runner/hash.ts";

type Entry = [key: number, version: number];
type Message = { at: number; hash: number } | { entries: Entry[] };

const ROOT = 1;
const LEAVES = 128;
const NEXT_ROUND: Effect = { type: "set-timer", timer: "exchange", min: 300, max: 600 };

const leafOf = (key: number): number => LEAVES + (hash(key) % LEAVES);
const isLeaf = (at: number): boolean => at >= LEAVES;
const childrenOf = (at: number): number[] => [2 * at, 2 * at + 1];

export default function antiEntropy({ peers }: Setup, store: Store): Step<Message> {
  const keys: Set<number>[] = [];
  /** Each hash is computed when it is first needed, and dropped when a key below it changes. */
  const hashes: (number | undefined)[] = [];

  const entriesOf = (leaf: number): Entry[] =>
    Array.from(keys[leaf] ?? [])
      .sort((a, b) => a - b)
      .map((key) => [key, store.get(key)]);
  const hashOf = (at: number): number =>
    (hashes[at] ??= hash(isLeaf(at) ? entriesOf(at) : childrenOf(at).map(hashOf)));
  const summaryOf = (at: number): Message => ({ at, hash: hashOf(at) });

  function index(key: number): void {
    const leaf = leafOf(key);
    (keys[leaf] ??= new Set()).add(key);
    for (let at = leaf; at >= ROOT; at >>= 1) hashes[at] = undefined;
  }

  function merge([key, version]: Entry): void {
    if (version <= store.get(key)) return;
    store.set(key, version);
    index(key);
  }

  /** Entries travel one way in an exchange. They travel the other way when the peer begins one. */
  function answer(message: Message): Message[] {
    if ("entries" in message) {
      message.entries.forEach(merge);
      return [];
    }
    const { at } = message;
    if (message.hash === hashOf(at)) return [];
    return isLeaf(at) ? [{ entries: entriesOf(at) }] : childrenOf(at).map(summaryOf);
  }

  for (const [key] of store.entries()) index(key);
  return (_now, input) => {
    if (input.type === "message")
      return answer(input.message).map((message) => ({ type: "send", to: input.from, message }));
    if (input.type === "request") {
      merge([input.value, store.get(input.value) + 1]);
      return [];
    }
    const to = peers[Math.floor(Math.random() * peers.length)]!;
    return [{ type: "send", to, message: summaryOf(ROOT) }, NEXT_ROUND];
  };
}
