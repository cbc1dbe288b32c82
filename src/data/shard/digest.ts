/** Fingerprints requests to detect accidental, not malicious, reuse of an idempotency key. */
import { FNV_OFFSET, fnvStep } from "../../core/encoding/fnv.ts";
import type { CommandCall } from "../engine/contract.ts";
import { u32 } from "../engine/records/header.ts";
import type { Operation } from "../engine/log/batch.ts";

const FNV_OFFSETS = [FNV_OFFSET, 0x050c5d1f] as const;

/**
 * Eight bytes as a binary string: FNV-1a twice, from two offsets. Lengths are hashed too, to keep arguments
 * apart.
 */
export function digestOf(operation: Operation): string {
  return FNV_OFFSETS.map((offset) => {
    let hash: number = offset;
    const add = (byte: number): void => {
      hash = fnvStep(hash, byte);
    };
    const addNumber = (value: number): void => {
      for (let rest = value; rest > 0; rest = Math.floor(rest / 256)) add(rest % 256);
      add(0xff);
    };
    const addCall = ({ spec, args }: CommandCall): void => {
      addNumber(spec.id);
      for (const arg of args) {
        addNumber(arg.length);
        for (const byte of arg) add(byte);
      }
    };
    if (operation.kind === "command") addCall(operation);
    else {
      for (const { key, version } of operation.watched) {
        addNumber(version);
        for (const byte of key) add(byte);
      }
      for (const call of operation.calls) addCall(call);
    }
    return u32(hash);
  }).join("");
}
