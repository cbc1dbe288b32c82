/**
 * Slow RPCs with large results between nodes, built on inquiries, which must be answered immediately and in
 * one frame.
 */
import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { Interruption } from "../errors.ts";
import type { NodeId } from "../../../core/ids.ts";
import type { KvorumNode } from "../../../node/api.ts";

const SLICE_BYTES = 1024 * 1024;
const MAX_POLL_MS = 50;
const TIMEOUT_MS = 20_000;

interface Question<Call> {
  readonly id: string;
  /** Absent: the result is no longer needed. */
  readonly call?: Call;
  readonly from?: number;
}

/** If neither field is set, the call is still running. */
interface Answer {
  readonly error?: string;
  readonly slice?: string;
}

interface Job {
  outcome: Uint8Array | Error | null;
  readonly timer: NodeJS.Timeout;
}

export class PeerCalls<Call extends object> {
  readonly #node: KvorumNode;
  readonly #perform: (call: Call) => Promise<Uint8Array>;
  readonly #topic: string;
  readonly #jobs = new Map<string, Job>();

  constructor(node: KvorumNode, perform: (call: Call) => Promise<Uint8Array>, topic = "backup") {
    this.#topic = topic;
    this.#node = node;
    this.#perform = perform;
    node.inquiries.serve<Question<Call>>(topic, (question) => this.#answer(question));
  }

  async call(to: NodeId, call: Call): Promise<Uint8Array> {
    const id = randomUUID();
    const deadline = performance.now() + TIMEOUT_MS;
    const peer = () => this.#node.nodes().find((node) => node.id === to);
    const failure = (why: string) => new Interruption(`node ${peer()?.name ?? to} ${why}`);
    const slices: Buffer[] = [];
    try {
      for (let polls = 1; performance.now() < deadline; polls++) {
        const answer = await this.#ask(to, { id, call, from: slices.length * SLICE_BYTES });
        if (answer === null && peer()?.up !== true) throw failure("is down");
        if (answer?.error !== undefined) throw failure(`says: ${answer.error}`);
        if (answer?.slice === undefined) await sleep(Math.min(polls, MAX_POLL_MS));
        else {
          slices.push(Buffer.from(answer.slice, "base64"));
          if (slices.at(-1)!.length < SLICE_BYTES) return Buffer.concat(slices);
        }
      }
      throw failure("did not answer in time");
    } finally {
      void this.#ask(to, { id });
    }
  }

  #ask(to: NodeId, question: Question<Call>): Promise<Answer | null> {
    return new Promise((done) => this.#node.inquiries.ask(to, this.#topic, question, done));
  }

  #answer(question: Question<Call>): Answer {
    const { id, from = 0 } = question;
    if (question.call === undefined) {
      clearTimeout(this.#jobs.get(id)?.timer);
      this.#jobs.delete(id);
      return {};
    }
    const { outcome } = this.#jobs.get(id) ?? this.#begin(id, question.call);
    if (outcome === null) return {};
    if (outcome instanceof Error) return { error: outcome.message };
    return {
      slice: Buffer.from(outcome.subarray(from, from + SLICE_BYTES)).toString("base64"),
    };
  }

  #begin(id: string, call: Call): Job {
    const job: Job = {
      outcome: null,
      timer: setTimeout(() => this.#jobs.delete(id), 2 * TIMEOUT_MS).unref(),
    };
    const end = (outcome: Uint8Array | Error): void => void (job.outcome = outcome);
    this.#jobs.set(id, job);
    this.#perform(call).then(end, end);
    return job;
  }
}
