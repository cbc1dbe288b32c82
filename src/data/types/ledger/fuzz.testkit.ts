/**
 * A seeded fuzzer of proofs. What the commands answer must equal the recursive definitions of RFC 6962 over
 * Node's SHA-256; every true proof must pass and every altered one fail; and a flipped bit in any record must
 * be found at its entry.
 */
import { deepStrictEqual as same, ok } from "node:assert";
import { createHash } from "node:crypto";
import {
  appendedOf,
  checkStepOf,
  extensionOf,
  headOf,
  inclusionOf,
} from "../../../api/types/ledger/replies.ts";
import {
  LedgerAudit,
  findMisfit,
  type LedgerHead,
  type RawEntry,
  verifyConsistency,
} from "../../../api/types/ledger/verify.ts";
import type { Reply } from "../../../core/reply.ts";
import { SimulatedRandom } from "../../../sim/simulated-random.ts";
import { call, Shard, type Word } from "../../data.testkit.ts";

const digest = (...parts: string[]): string =>
  createHash("sha256").update(parts.join(""), "hex").digest("hex");
const u64 = (value: number): string => value.toString(16).padStart(16, "0");

/** With the hash that its content has. */
export function sealed(entry: Omit<RawEntry, "hash">): RawEntry {
  const { index, time, previous, data } = entry;
  return { ...entry, hash: digest("00", u64(index), u64(time), previous, Buffer.from(data).toString("hex")) };
}

type Leaves = readonly string[];

function halves(leaves: Leaves): [Leaves, Leaves] {
  const k = 2 ** (31 - Math.clz32(leaves.length - 1));
  return [leaves.slice(0, k), leaves.slice(k)];
}

const mth = (leaves: Leaves): string =>
  leaves.length <= 1 ? (leaves[0] ?? digest()) : digest("01", ...halves(leaves).map(mth));

function path(m: number, leaves: Leaves): string[] {
  if (leaves.length === 1) return [];
  const [left, right] = halves(leaves);
  return m < left.length ? [...path(m, left), mth(right)] : [...path(m - left.length, right), mth(left)];
}

function subproof(m: number, leaves: Leaves, known: boolean): string[] {
  if (m === leaves.length) return known ? [] : [mth(leaves)];
  const [left, right] = halves(leaves);
  return m <= left.length
    ? [...subproof(m, left, known), mth(right)]
    : [...subproof(m - left.length, right, false), mth(left)];
}

/** A hash too many, too few, another one, or two exchanged. */
const altered = (proof: Leaves): Leaves[] => [
  [...proof, digest()],
  [digest(), ...proof],
  ...proof.flatMap((hash, i) => [proof.toSpliced(i, 1), proof.with(i, digest(hash))]),
  ...proof.slice(1).map((hash, i) => proof.toSpliced(i, 2, hash, proof[i]!)),
];

const forged = ({ size, root }: LedgerHead): LedgerHead => ({ size, root: digest(root) });

export class ProofFuzz {
  readonly #random: SimulatedRandom;
  readonly #shard = new Shard();
  readonly #entries: RawEntry[] = [];

  constructor(seed: number) {
    this.#random = new SimulatedRandom(seed);
  }

  /** Throws what is wrong. */
  run(): void {
    for (let round = 0; round < 15; round++) {
      this.#append();
      const leaves = this.#entries
        .slice(0, this.#below(2) ? Infinity : 1 + this.#below(this.#entries.length))
        .map(({ hash }) => hash);
      const head = { size: leaves.length, root: mth(leaves) };
      same(headOf(this.#ask("head", "size", head.size)), head, "a head is not the RFC's");
      this.#include(leaves, head);
      this.#extend(leaves, head);
      this.#damage();
    }
    this.#audit();
  }

  #below(bound: number): number {
    return Math.floor(this.#random.next() * bound);
  }

  #ask(verb: string, ...words: Word[]): Reply {
    return this.#shard.read(call(`ledger.${verb}`, "l", ...words));
  }

  #append(): void {
    const time = (this.#shard.time += this.#below(3));
    const values = Array.from({ length: 1 + this.#below(this.#random.pick([1, 4, 20])) }, () =>
      new Uint8Array(this.#random.pick([0, 0, 0, 1000, 4020]) + this.#below(50)).fill(this.#below(256)),
    );
    for (const data of values)
      this.#entries.push(
        sealed({
          index: this.#entries.length,
          time,
          previous: this.#entries.at(-1)?.hash ?? "0".repeat(64),
          data,
        }),
      );
    const more = values.length > 1 ? ["more", ...values.slice(1)] : [];
    const [reply] = this.#shard.write(call("ledger.append", "l", values[0]!, ...more));
    const { index, hash } = this.#entries.at(-1)!;
    same(appendedOf(reply!), { index, hash }, "an entry is not hashed as documented");
  }

  #include(leaves: Leaves, head: LedgerHead): void {
    const from = this.#below(head.size);
    const count = this.#below(2) ? 1 : 1 + this.#below(head.size - from);
    const { entries, proof } = inclusionOf(this.#ask("prove", from, "count", count, "size", head.size));
    same(entries, this.#entries.slice(from, from + count), "other entries are read than were appended");
    if (count === 1) same(proof, path(from, leaves), "an audit path is not the RFC's");
    same(findMisfit(from, entries, head, proof), null, "a true proof of inclusion fails");
    ok(
      altered(proof).every((other) => findMisfit(from, entries, head, other)),
      "an altered proof of inclusion passes",
    );
    ok(findMisfit(from, entries, forged(head), proof), "entries pass under another root");
    ok(findMisfit(from, [], head, [head.root]), "no entries at all pass");
    const at = this.#below(count);
    for (const change of [
      { data: Uint8Array.of(1, 2) },
      { time: 1 },
      { previous: digest() },
      { index: head.size },
    ]) {
      const entry = { ...entries[at]!, ...change };
      same(
        findMisfit(from, entries.with(at, entry), head, proof)?.index,
        from + at,
        "a changed entry is not named",
      );
      ok(findMisfit(from, entries.with(at, sealed(entry)), head, proof), "a rewritten entry passes");
    }
    const beyond = sealed({ ...entries[0]!, index: head.size });
    ok(findMisfit(head.size, [beyond], head, [head.root]), "an entry beyond the head passes");
  }

  #extend(leaves: Leaves, head: LedgerHead): void {
    const size = this.#below(head.size + 1);
    const old = { size, root: mth(leaves.slice(0, size)) };
    const { proof } = extensionOf(this.#ask("prove", "from", size, "size", head.size));
    same(proof, size === 0 ? [] : subproof(size, leaves, true), "a consistency proof is not the RFC's");
    ok(verifyConsistency(old, head, proof), "a true consistency proof fails");
    ok(
      !altered(proof).some((other) => verifyConsistency(old, head, other)),
      "an altered consistency proof passes",
    );
    ok(!verifyConsistency(forged(old), head, proof), "a head extends another history");
    ok(size === 0 || !verifyConsistency(old, forged(head), proof), "another head extends this history");
    ok(size === head.size || !verifyConsistency(head, old, proof), "a shorter ledger extends a longer one");
  }

  /** In steps of random length. */
  #firstDamaged(): number | null {
    for (let from = 0; ;) {
      const { state, index } = checkStepOf(this.#ask("verify", "from", from, "count", 1 + this.#below(40)));
      if (state !== "more") return state === "ok" ? null : index;
      from = index;
    }
  }

  #damage(): void {
    same(this.#firstDamaged(), null, "a sound ledger is called damaged");
    const [, space] = [...this.#shard.records.spaces].find(([name]) => name.startsWith("e"))!;
    const [id, record] = this.#random.pick([...space]);
    const at = this.#below(record.length);
    const harm = this.#below(8);
    if (harm === 0) space.delete(id);
    else
      space.set(id, harm === 1 ? record.slice(0, at) : record.with(at, record[at]! ^ (1 << this.#below(8))));
    same(this.#firstDamaged(), Buffer.from(id, "latin1").readUInt32BE(4), "a damaged record is not named");
    space.set(id, record);
  }

  #audit(): void {
    const audit = new LedgerAudit();
    for (const entry of this.#entries) {
      ok(audit.add(sealed({ ...entry, previous: digest() })), "an audit passes a broken chain");
      same(audit.add(entry), null, "an audit refuses a sound entry");
    }
    same(audit.head, headOf(this.#ask("head")), "an audit comes to another head");
  }
}
