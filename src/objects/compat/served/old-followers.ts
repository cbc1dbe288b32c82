/** Followers of 0.4.0 cannot read the patches of an object that has format 2. Only later ones ask for calls. */
import { type Answer, refusal } from "../../../api/objects/messages.ts";
import { KvorumError } from "../../../core/errors.ts";
import type { Cursor } from "../../served/network/follow-wire.ts";

export const isOutdatedFollower = ({ wantsCalls }: Cursor, format: number): boolean =>
  format > 1 && !wantsCalls;

export const outdatedFollower = (): Answer =>
  refusal(
    new KvorumError(
      "outdated",
      "The object uses features of a newer release.",
      "Upgrade Kvorum in this program.",
    ),
  );
