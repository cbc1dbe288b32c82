/**
 * Recovers a shard with per-key consensus: for each key, takes the value with the highest ballot, as a
 * proposer would.
 */
import { everyAcceptor, firstAcceptors } from "../../../core/replication/per-key.ts";
import { compare } from "../../../protocols/paxos/ballot.ts";
import { paxosCodec } from "../../../protocols/paxos/codec.ts";
import { unapplied } from "../../../protocols/paxos/journal.ts";
import type { Change, Slot, Standing, Value } from "../../../protocols/paxos/messages.ts";
import { SlotStore } from "../../replicas/per-key/slot-store.ts";
import { namesOf, type ShardRemains, type Salvaged } from "./salvaged.ts";
import type { Copy } from "./survivor.ts";

interface Acceptor extends Copy {
  readonly store: SlotStore;
  readonly standing: Standing;
}

interface Chosen {
  readonly key: string;
  readonly slot: Slot;
  readonly value: Value;
}

export async function salvagePerKey({ copies, blank: offline }: ShardRemains): Promise<Salvaged> {
  const acceptors = current(copies.map(replay));
  const most = (of: (standing: Standing) => number): number =>
    Math.max(0, ...acceptors.map(({ standing }) => of(standing)));
  let keys = 0;
  let highest = most(({ floor }) => floor.version);
  for await (const page of chosen(acceptors)) {
    for (const { value } of page) {
      if (value.content.expires > 0) keys++;
      highest = Math.max(highest, value.content.version);
    }
  }
  return {
    offline,
    sources: namesOf(acceptors),
    keys,
    lastWrite: null,
    tail: 0,
    highest,
    async renew({ node, floor: version }) {
      const standing: Standing = {
        acceptors: firstAcceptors([node]),
        floor: {
          version,
          round: most(({ floor }) => floor.round),
          session: most(({ floor }) => floor.session),
        },
        round: most(({ round }) => round),
      };
      const store = new SlotStore(offline.records);
      for await (const page of chosen(acceptors)) {
        // Each key counts its own versions.
        const changes = page.map(({ key, slot, value }): Change => ({
          type: "put",
          key,
          slot: { ...slot, value: { ...value, content: { ...value.content, version } } },
        }));
        store.apply({ type: "changes", index: offline.records.appliedIndex + 1, standing, changes });
        await offline.keepUp();
      }
      const base = { type: "base", index: version, standing, changes: [] } as const;
      store.apply(base);
      return [paxosCodec.encodeRecord(base)];
    },
  };
}

function replay(copy: Copy): Acceptor {
  const { records } = copy.offline;
  const log = copy.log.map((bytes) => paxosCodec.decodeRecord(bytes));
  const store = new SlotStore(records);
  for (const entry of unapplied(log, records.appliedIndex)) store.apply(entry);
  return { ...copy, store, standing: log.at(-1)!.standing };
}

/**
 * Filters out acceptors that have since been removed: they would resurrect keys that the others have deleted
 * and forgotten (SPEC.md, M4).
 */
function current(all: readonly Acceptor[]): readonly Acceptor[] {
  const [newest] = all.map(({ standing }) => standing.acceptors).sort((a, b) => b.epoch - a.epoch);
  return all.filter(({ survivor, standing }) => {
    const { node } = survivor.identity;
    return everyAcceptor(newest!).includes(node) && newest!.joined[node] === standing.acceptors.joined[node];
  });
}

/** Every key once: with the first acceptor that has its highest ballot. */
async function* chosen(acceptors: readonly Acceptor[]): AsyncGenerator<readonly Chosen[]> {
  for (const [own, { offline, store }] of acceptors.entries()) {
    for await (const page of offline.pages(
      store.rangeOf({ type: "load-slots", id: 0, from: "", limit: 0 }),
    )) {
      yield page.flatMap(({ id: key }) => {
        const slots = acceptors.map((acceptor) => acceptor.store.get(key));
        const slot = slots[own]!;
        const isBeaten = slots.some(
          (other, at) => other !== undefined && (compare(other.accepted, slot.accepted) || own - at) > 0,
        );
        return isBeaten || slot.value === null ? [] : { key, slot, value: slot.value };
      });
    }
  }
}
