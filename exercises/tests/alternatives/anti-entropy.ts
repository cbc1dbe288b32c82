/**
 * A tree with ten children for each parent, by the last digits of the keys, whose hashes are XORs. Each node asks all its
 * peers at once, entries travel both ways, and new writes are also pushed.
 */
import type { Effect, NodeId, Setup, Step, Store } from "../../runner/contract.ts";
import { hash } from "../../runner/hash.ts";

type Message =
  | { kind: "hashes"; hashes: { suffix: string; hash: number }[] }
  | { kind: "entries"; entries: [number, number][]; wanted?: string };

const digitsOf = (key: number): string => String(key % 1_000).padStart(3, "0");

export default function antiEntropy({ peers }: Setup, store: Store): Step<Message> {
  const tree = new Map<string, number>();
  const hashOf = (suffix: string): number => tree.get(suffix) ?? 0;
  const below = (suffix: string): [number, number][] =>
    store.entries().filter(([key]) => digitsOf(key) === suffix);
  const send = (to: NodeId, message: Message): Effect<Message> => ({ type: "send", to, message });
  const hashesOf = (suffixes: string[]): Message => ({
    kind: "hashes",
    hashes: suffixes.map((suffix) => ({ suffix, hash: hashOf(suffix) })),
  });

  function toggle(key: number): void {
    const change = store.get(key) && hash([key, store.get(key)]);
    for (const suffix of [0, 1, 2, 3].map((at) => digitsOf(key).slice(at)))
      tree.set(suffix, hashOf(suffix) ^ change);
  }

  function merge(key: number, version: number): void {
    toggle(key);
    store.set(key, Math.max(version, store.get(key)));
    toggle(key);
  }

  function descend(suffix: string): Message {
    if (suffix.length === 3) return { kind: "entries", entries: below(suffix), wanted: suffix };
    return hashesOf(Array.from({ length: 10 }, (_, digit) => `${digit}${suffix}`));
  }

  for (const [key] of store.entries()) toggle(key);
  return (_now, input) => {
    if (input.type === "request") {
      const key = input.value;
      merge(key, store.get(key) + 1);
      return peers.map((to) => send(to, { kind: "entries", entries: [[key, store.get(key)]] }));
    }
    if (input.type !== "message")
      return [
        ...peers.map((to) => send(to, hashesOf([""]))),
        { type: "set-timer", timer: "round", min: 1_000, max: 1_000 },
      ];
    const { from, message } = input;
    if (message.kind === "hashes")
      return message.hashes
        .filter((theirs) => theirs.hash !== hashOf(theirs.suffix))
        .map(({ suffix }) => send(from, descend(suffix)));
    for (const entry of message.entries) merge(...entry);
    return message.wanted === undefined
      ? []
      : [send(from, { kind: "entries", entries: below(message.wanted) })];
  };
}
