/** One queue in a shard in memory. */
import { expect } from "vitest";
import { binaryString } from "../../../core/bytes.ts";
import { Failure } from "../../../core/reply.ts";
import { call, type Plain, Shard, type Word } from "../../data.testkit.ts";
import { checkRecords } from "../../engine/records.testkit.ts";
import type { Call } from "../../../api/types/call.ts";
import * as queueCalls from "../../../api/types/queue/calls.ts";
import { JOB_STATES } from "../../../api/types/queue/limits.ts";
import type { TakenJob } from "../../../api/types/queue/replies.ts";

export class TestQueue extends Shard {
  /** A refusal is thrown. */
  ask<R>({ name, rest, decode }: Call<R>): R {
    const asked = call(name, "q", ...rest);
    const reply = asked.spec.access === "read" ? this.read(asked, this.time) : this.write(asked)[0]!;
    if (reply instanceof Failure) throw new Error(reply.message);
    return decode(reply);
  }

  /** `say("add a DELAY 5")`; further words may contain spaces. */
  say(line: string, ...more: readonly Word[]): Plain {
    const [verb, ...words] = line.split(" ");
    return this.run(`queue.${verb}`, "q", ...words, ...more);
  }

  take(count = 100, lease = 1000): readonly TakenJob[] {
    return this.ask(queueCalls.take({ count, lease })).jobs;
  }

  /** Takes and completes what there is, and answers the data. */
  work(): string[] {
    return this.take().map((job) => {
      this.ask(queueCalls.ack(job));
      return binaryString(job.data);
    });
  }

  /** Without its jobs a queue is one record. */
  expectNoLeak(): void {
    checkRecords(this);
    this.ask(queueCalls.limit({ rate: null }));
    while (this.ask(queueCalls.drain(JOB_STATES)).left > 0);
    checkRecords(this);
    const elements = [...this.records.spaces].filter(([space]) => space.startsWith("e"));
    expect(elements.flatMap(([, records]) => [...records.keys()])).toEqual(["m"]);
  }
}
