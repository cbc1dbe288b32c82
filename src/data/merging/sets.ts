/**
 * Sets: every member is an item. Adding an existing member is an event too, so that it wins over a concurrent
 * removal or, with timestamps, over an earlier one.
 */
import { binaryBytes, binaryString } from "../../core/bytes.ts";
import { Failure, SetReply } from "../../core/reply.ts";
import { keyArg } from "../engine/arguments.ts";
import type { Args } from "../engine/contract.ts";
import { VALUE_TOO_LARGE } from "../engine/failures.ts";
import { inPieces, mapped, type Work } from "../engine/work.ts";
import { MEMBER, splitAddress, STAMPED } from "./address.ts";
import type { Mutation, DotFun } from "./lattices/index.ts";
import { type Entries, type Look, type MergingCommand, sizeCommand, type Writing } from "./look.ts";
import { stampedAddition } from "./stamped.ts";

const adding: Mutation<DotFun<null>> = (store, dot) => ({
  store: [{ dot, value: null }],
  replaced: store.map((written) => written.dot),
});

export const membersOf = (entries: Entries): string[] => entries.map(({ id }) => splitAddress(id).part);

export function addMember(work: Writing, key: string, member: string): void {
  if (work.memberKind === STAMPED) work.changeCell(key, STAMPED, member, stampedAddition(work.stamp()));
  else work.changeMember(key, member, adding);
}

function* sadd(work: Writing, args: Args): Work {
  const key = keyArg(args, 0);
  const size = work.size(key, MEMBER);
  if (size instanceof Failure) return size;
  for (const arg of args) if (arg.length > work.maxValueBytes) return VALUE_TOO_LARGE;
  let added = 0;
  yield* inPieces(args.slice(1), (arg) => {
    const member = binaryString(arg);
    if (!work.hasMember(key, member)) added++;
    addMember(work, key, member);
  });
  return added;
}

function* srem(work: Writing, args: Args): Work {
  const key = keyArg(args, 0);
  const size = work.size(key, MEMBER);
  if (size instanceof Failure) return size;
  let removed = 0;
  yield* inPieces(args.slice(1), (arg) => {
    const member = binaryString(arg);
    if (work.hasMember(key, member)) removed++;
    // A member too long to be added needs no tombstone.
    else if (arg.length > work.maxValueBytes) return;
    work.remove(key, work.memberKind, member);
  });
  return removed;
}

function has(look: Look, args: Args): Failure | number[] {
  const key = keyArg(args, 0);
  const size = look.size(key, MEMBER);
  if (size instanceof Failure) return size;
  return args.slice(1).map((arg) => (look.hasMember(key, binaryString(arg)) ? 1 : 0));
}

export const setCommands: Readonly<Record<string, MergingCommand>> = {
  sadd: { access: "write", run: sadd },
  srem: { access: "write", run: srem },
  sismember: {
    access: "read",
    run(look, args) {
      const found = has(look, args);
      return found instanceof Failure ? found : found[0]!;
    },
  },
  smismember: { access: "read", run: has },
  scard: sizeCommand(MEMBER),
  smembers: {
    access: "read",
    ranges: (look, args) => look.whole(keyArg(args, 0), look.memberKind),
    *run(look, args) {
      const entries = look.wholeEntries(keyArg(args, 0), look.memberKind);
      if (entries instanceof Failure) return entries;
      return new SetReply(yield* mapped(entries, ({ id }) => binaryBytes(splitAddress(id).part)));
    },
  },
};
