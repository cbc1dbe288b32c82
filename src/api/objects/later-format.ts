/** The error for what a later release has stored. */
import { KvorumError } from "../../core/errors.ts";

export const laterFormat = (what: "object" | "state", format: number, known: number): KvorumError =>
  new KvorumError(
    "contradiction",
    `The ${what} is stored in format ${format}, and this release of Kvorum reads ${known}.`,
    "Upgrade Kvorum in this program.",
  );
