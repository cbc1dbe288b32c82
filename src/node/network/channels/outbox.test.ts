import { expect, test } from "vitest";
import { groupId } from "../../../core/ids.ts";
import type { Failure } from "../../../core/reply.ts";
import type { Clock } from "../../../core/world.ts";
import { failureReply } from "../../../data/engine/failures.ts";
import { Publications } from "../../../data/engine/state/publications.ts";
import { MAX_KEPT_BYTES, ShardOutbox, type OutboxSequence } from "./outbox.ts";

const GROUP = groupId(1);
const START = 500;
const BEGINNING = 1000;

/** An outbox, and a sequence that notes each submission as "previous>number:messages". */
function setUp() {
  const submitted: string[] = [];
  const open: ((failure: Failure | null) => void)[] = [];
  const state = { mark: 0, joins: 0 };
  const sequence: OutboxSequence = {
    unbrokenSince: BEGINNING,
    markOf: () => state.mark,
    whenJoined(done) {
      state.joins++;
      done(null);
    },
    submit(messages, shard, done) {
      submitted.push(`${shard!.previous}>${shard!.number}:${messages.length}`);
      open.push(done);
    },
  };
  const outbox = new ShardOutbox(
    { defer: (run: () => void) => run(), wall: () => START } as Clock,
    () => sequence,
  );
  const publications = new Publications();
  const apply = (role: "own" | "leads" | "follows", time = BEGINNING, bytes = 1): void => {
    publications.add([[new Uint8Array(1), new Uint8Array(bytes)]], 0, time);
    outbox.add(GROUP, publications.take(), role === "own", role === "leads");
  };
  return { outbox, apply, submitted, open, state, lead: () => outbox.onLead(GROUP, publications.last) };
}

test("a follower stays silent, and submits what the sequence lacks when it comes to lead", () => {
  const { apply, submitted, state, lead } = setUp();
  for (let i = 0; i < 3; i++) apply("follows");
  expect([submitted, state.joins]).toEqual([[], 0]);
  state.mark = 1;
  lead();
  expect(submitted).toEqual(["1>2:1", "2>3:1"]);
});

test("a former leader submits what it has proposed, and nothing later", () => {
  const { apply, submitted } = setUp();
  apply("follows");
  apply("own");
  apply("follows");
  expect(submitted).toEqual(["0>1:1", "1>2:1"]);
});

test("what is older than the sequence is neither sent nor missed, unless this node has seen it come", () => {
  const { apply, submitted } = setUp();
  apply("follows", BEGINNING - 1);
  apply("leads", START - 1);
  apply("own", START - 1);
  apply("leads", BEGINNING - 1);
  apply("leads");
  expect(submitted).toEqual(["0>2:0", "0>3:1", "0>4:1", "0>5:1"]);
});

test("a leader that lacks the messages of its state reports them as lost", () => {
  const { outbox, submitted } = setUp();
  outbox.onLead(GROUP, { number: 7, time: BEGINNING });
  expect(submitted).toEqual(["7>7:0"]);
});

test("the oldest messages are dropped beyond the limit, and reported as lost", () => {
  const { apply, submitted, lead } = setUp();
  for (let i = 0; i < 3; i++) apply("follows", BEGINNING, MAX_KEPT_BYTES * 0.4);
  lead();
  expect(submitted).toEqual(["1>1:0", "1>2:1", "2>3:1"]);
});

test("a leader's burst beyond that limit is not dropped", () => {
  const { apply, submitted } = setUp();
  for (let i = 0; i < 3; i++) apply("own", BEGINNING, MAX_KEPT_BYTES * 0.6);
  expect(submitted).toEqual(["0>1:1", "1>2:1", "2>3:1"]);
});

test("what has failed is submitted again in its order, unless its replica is deleted", () => {
  const { outbox, apply, submitted, open } = setUp();
  const fail = (): void =>
    open
      .splice(0)
      .reverse()
      .forEach((done) => done(failureReply("timeout")));
  apply("own");
  apply("own");
  fail();
  outbox.advance();
  expect(submitted.splice(0)).toEqual(["0>1:1", "1>2:1", "0>1:1", "1>2:1"]);
  outbox.forget(GROUP);
  fail();
  outbox.advance();
  expect(submitted).toEqual([]);
});
