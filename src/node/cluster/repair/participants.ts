/** The replicas that take part in a round, as their leader asks them. Lists have one item for each replica. */
import type { LogIndex, Millis } from "../../../core/replication/machine.ts";
import { awaited, type BackgroundTask } from "../../moving/ranges/background-task.ts";
import {
  type Page,
  PAUSE_TIMEOUT_MS,
  type Paused,
  type Step,
  type StepAnswer,
  type Steps,
} from "./messages.ts";
import type { Path } from "./records.ts";

/** Ends a round. Changes that were not committed are dropped. */
export class Interrupted extends Error {}

export interface Member {
  readonly name: string;
  readonly votes: boolean;
  /** See `StateStore.copiedAt`. It counts as a voter, but not towards a majority. */
  readonly isCopy: boolean;
  readonly leads: boolean;
}

type Answers = readonly (StepAnswer | undefined)[];

export class LeaderChanged extends Interrupted {}

/** A replica did not answer a step in time, or was not paused with the others. */
export class MissedStep extends Interrupted {}

export interface Link {
  ask(steps: readonly Step[], timeout: Millis, done: (answers: Answers) => void): void;
  /** As `OrderedReplica.mark`. Announces null if this node no longer leads. */
  mark(announce: (index: LogIndex | null) => void): void;
}

/** The hash of one record on each replica; null where it is absent. */
export type Hashes = readonly (string | null)[];

export const areEqual = (all: readonly unknown[]): boolean => all.every((each) => each === all[0]);

const WAIT: Step = { name: "wait", argument: null };
/** These wait for a disk, and keep no other replica paused. */
const TIMEOUTS: Partial<Record<keyof Steps, Millis>> = {
  page: 60_000,
  collections: Infinity,
  commit: 60_000,
};

export class Participants {
  readonly members: readonly Member[];
  readonly #link: Link;

  constructor(members: readonly Member[], link: Link) {
    this.members = members;
    this.#link = link;
  }

  /** A replica whose argument is undefined only waits, and its result means nothing. */
  *ask<Name extends keyof Steps>(
    name: Name,
    argumentOf: (at: number) => Steps[Name][0] | undefined,
  ): BackgroundTask<Steps[Name][1][]> {
    const steps = this.members.map((_, at) => {
      const argument = argumentOf(at);
      return argument === undefined ? WAIT : ({ name, argument } as Step);
    });
    const timeout = TIMEOUTS[name] ?? PAUSE_TIMEOUT_MS;
    return this.#results(yield* awaited<Answers>((_, done) => this.#link.ask(steps, timeout, done)));
  }

  /** Pauses all replicas at the same entry of the same log. */
  *pause(): BackgroundTask<Paused[]> {
    const answers = yield* awaited<Answers | null>((_, done) =>
      this.#link.mark((index) => {
        if (index === null) return done(null);
        this.#link.ask(
          this.members.map(() => ({ name: "pause", argument: index })),
          PAUSE_TIMEOUT_MS,
          done,
        );
      }),
    );
    const paused = answers && this.#results<Paused>(answers);
    if (paused === null || !areEqual(paused.map(({ term }) => term)))
      throw new LeaderChanged("its leader has changed");
    return paused;
  }

  /** Visits the records of all replicas side by side, until `visit` returns false. Returns whether it saw all. */
  *walk(
    range: Steps["range"][0] | "snapshot",
    visit: (path: Path, hashes: Hashes) => boolean,
  ): BackgroundTask<boolean> {
    const start: Page = { hashes: [], next: range === "snapshot" ? "" : range.from };
    const readers = this.members.map(() => ({ page: start, at: 0 }));
    for (;;) {
      const cursors = readers.map(({ page, at }) => (at < page.hashes.length ? null : page.next));
      if (cursors.some((cursor) => cursor !== null)) {
        const pages = yield* range === "snapshot"
          ? this.ask("page", (at) => cursors[at] ?? undefined)
          : this.ask("range", (at) => (cursors[at] === null ? undefined : { ...range, from: cursors[at]! }));
        for (const [at, page] of pages.entries()) if (cursors[at] !== null) readers[at] = { page, at: 0 };
        continue;
      }
      const heads = readers.map(({ page, at }) => page.hashes[at]);
      const path = heads.reduce((first, head) =>
        head && (!first || head[0] < first[0]) ? head : first,
      )?.[0];
      if (path === undefined) return true;
      const hashes = heads.map((head) => (head?.[0] === path ? head[1] : null));
      for (const [at, hash] of hashes.entries()) if (hash !== null) readers[at]!.at++;
      if (!visit(path, hashes)) return false;
    }
  }

  /** A replica that holds what most voters hold; null if there is no majority. */
  majority(held: readonly unknown[]): number | null {
    const voters = this.members.filter(({ votes }) => votes).length;
    const votes = held.filter((_, at) => this.members[at]!.votes && !this.members[at]!.isCopy);
    const at = held.findIndex((each) => 2 * votes.filter((vote) => vote === each).length > voters);
    return at < 0 ? null : at;
  }

  #results<T>(answers: Answers): T[] {
    return answers.map((answer, at) => {
      if (answer?.result !== undefined) return answer.result as T;
      const message = `${this.members[at]!.name}: ${answer?.problem ?? "it did not answer"}`;
      throw answer === undefined || answer.again === true
        ? new MissedStep(message)
        : new Interrupted(message);
    });
  }
}
