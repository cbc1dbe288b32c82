/**
 * Registers that are busy for a moment, then deleted and left alone for long enough to be forgotten, and then
 * used again.
 */
import { deleteRegister, readRegister, writeRegister } from "./registers.ts";
import { type MakeWorkload, numberedKeys } from "./workload.ts";

const OPERATIONS_PER_VISIT = 8;

export const vanishing: MakeWorkload = (prefix) => {
  const keys = numberedKeys(prefix, 50);
  let planned = 0;
  return {
    name: "vanishing",
    model: "register",
    keys,
    pause: 100,
    comparesReplicas: true,
    plan(random, unique) {
      const step = planned % OPERATIONS_PER_VISIT;
      const at = Math.floor(planned++ / OPERATIONS_PER_VISIT) % keys.length;
      const key = keys[at]!;
      // Keep every third key: idle data must survive membership changes.
      if (step === OPERATIONS_PER_VISIT - 1 && at % 3 !== 0) return deleteRegister(key);
      return step < 2 || random.next() < 0.4 ? readRegister(key) : writeRegister(key, `v${unique}`);
    },
    lastRead: readRegister,
  };
};
