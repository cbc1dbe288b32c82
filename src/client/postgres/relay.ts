/**
 * The relay's loop: scheduling and recovery from outages. Exactly-once enqueueing is in `delivery.ts`, and
 * does not depend on it.
 */
import { Client, type ClientConfig } from "pg";
import { type Backoff, pauseAfter } from "../../core/algorithms/backoff.ts";
import { KvorumError } from "../../core/errors.ts";
import type { Millis } from "../../core/replication/machine.ts";
import { onAbort } from "../calls/abort-signal.ts";
import { checkOptions, type OptionNames } from "../calls/check-options.ts";
import { BOUNDS } from "../calls/options.ts";
import { INLET } from "../queues/remote.ts";
import { logError, notify } from "../user-code.ts";
import { STOP_WAIT_MS } from "../watch/waiting.ts";
import { deliver, type Destination, keyOf, standardGroupOf } from "./delivery.ts";
import { CHANNEL, type Claim, HELD, type OutboxTables, QUERY_TIMEOUT_MS } from "./outbox-tables.ts";
import { duration } from "./sql.ts";

export interface RelayOptions {
  /** Milliseconds between polls of the table when no notification arrives. Default 5000. */
  readonly poll?: Millis;
  /** Milliseconds for which a batch is left to the relay that opened it. Default 1000. */
  readonly takeover?: Millis;
  /** Where to connect for LISTEN; false: only poll. Default: as the pool does. */
  readonly listen?: ClientConfig | string | false;
  /** Stops the relay, as `stop` and closing the client do. */
  readonly signal?: AbortSignal;
  /**
   * Receives refused rows, and the errors of an outage except repeats. If it throws, the relay stops and
   * `done` rejects. Default: `console.error`.
   */
  readonly onError?: (error: unknown) => void;
  /** Awaited between enqueueing rows and deleting them. For logs and counters: a crash can skip it. */
  readonly onEnqueued?: (ids: readonly string[], queue: string) => void | Promise<void>;
}

const RELAY_OPTIONS: OptionNames<RelayOptions> = {
  poll: "interval pollInterval pollingInterval",
  takeover: "",
  listen: "",
  signal: BOUNDS.signal,
  onError: "",
  onEnqueued: "",
};

const BACKOFF: Backoff = { base: 50, cap: 5000 };

export class Relay {
  /** Settles when the relay has stopped. */
  readonly done: Promise<void>;
  readonly #tables: OutboxTables;
  readonly #options: RelayOptions;
  readonly #poll: Millis;
  readonly #takeover: Millis;
  readonly #stopping = new AbortController();
  #failure: { readonly error: unknown } | null = null;

  constructor(
    tables: OutboxTables,
    queues: readonly Destination[],
    config: ClientConfig,
    options: RelayOptions,
  ) {
    checkOptions(options, RELAY_OPTIONS);
    if (queues.length === 0 || !queues.every((queue) => INLET in Object(queue)))
      throw new KvorumError("bad-request", "A relay needs queues of the typed client, such as db.jobs.");
    this.#tables = tables;
    this.#options = options;
    this.#poll = duration("poll", options.poll ?? 5000);
    this.#takeover = duration("takeover", options.takeover ?? 1000);
    this.done = this.#run(new Map(queues.map((queue) => [keyOf(queue), queue])), options.listen ?? config);
  }

  /** Stops the relay. The next relay finishes any batch that it leaves open. */
  stop(): Promise<void> {
    this.#stopping.abort();
    return this.done;
  }

  async #run(queues: ReadonlyMap<string, Destination>, config: ClientConfig | string | false): Promise<void> {
    const { signal } = this.#options;
    const stop = (): void => this.#stopping.abort();
    const drivers = [...queues.values()].map((queue) => queue[INLET]().remote.caller.driver);
    const subscriptions = drivers.map((driver) => driver.onClose(stop));
    const unlisten = onAbort(signal, stop);
    if (signal?.aborted === true || drivers.some(({ closed }) => closed)) stop();

    const alarms = new Map([...queues.keys()].map((key) => [key, new Alarm()]));
    const loops = [...queues].map(([key, queue]) => this.#serve(queue, alarms.get(key)!));
    if (config !== false) loops.push(this.#listen(config, alarms));
    await Promise.all(loops);

    unlisten();
    for (const unsubscribe of subscriptions) unsubscribe();
    if (this.#failure !== null) throw this.#failure.error;
  }

  #listen(config: ClientConfig | string, alarms: ReadonlyMap<string, Alarm>): Promise<void> {
    return this.#repeat((recovered) => {
      const onListening = (): void => {
        recovered();
        // Rows may have come while nobody listened.
        for (const alarm of alarms.values()) alarm.ring();
      };
      return listen(config, { onListening, onRows: (key) => alarms.get(key)?.ring() }, this.#stopping.signal);
    });
  }

  #serve(queue: Destination, alarm: Alarm): Promise<void> {
    let turn = { batch: "", at: 0 };
    return this.#repeat(async (recovered) => {
      const claim = await this.#claim(queue);
      const { batch, state } = claim;
      if (batch !== turn.batch || state === "empty")
        turn = { batch, at: state === "opened" ? 0 : performance.now() + this.#takeover };
      const wait = state === "empty" ? this.#poll : turn.at - performance.now();
      if (wait > 0) await alarm.sleep(wait, this.#stopping.signal);
      else await this.#move(queue, claim);
      recovered();
    });
  }

  /** A stop does not wait for PostgreSQL: if this opens a batch after all, the next relay takes it over. */
  #claim(queue: Destination): Promise<Claim> {
    const { signal } = this.#stopping;
    return new Promise((resolve, reject) => {
      const unlisten = onAbort(signal, () => reject(signal.reason));
      void this.#tables.claim(keyOf(queue), standardGroupOf(queue)).then(resolve, reject).finally(unlisten);
    });
  }

  async #move(queue: Destination, claim: Claim): Promise<void> {
    const key = keyOf(queue);
    const { ids, refusals } = await deliver(this.#tables, queue, claim, this.#stopping.signal);
    if (ids.length > 0) await this.#options.onEnqueued?.(ids, key);
    await this.#tables.close(key, standardGroupOf(queue), claim.batch, refusals);
    for (const [id, why] of Object.entries(refusals))
      if (why !== HELD)
        this.#report(
          new KvorumError("invalid-value", `The queue ${JSON.stringify(key)} refuses the row ${id}: ${why}`),
        );
  }

  /** Retries every error: a missing table or privilege can be fixed while the relay runs. */
  async #repeat(step: (recovered: () => void) => Promise<void>): Promise<void> {
    const { signal } = this.#stopping;
    let outage = { failures: 0, reported: "" };
    const recovered = (): void => void (outage = { failures: 0, reported: "" });
    while (!signal.aborted) {
      try {
        await step(recovered);
      } catch (error) {
        if (signal.aborted) return;
        if (String(error) !== outage.reported) this.#report(error);
        outage = { failures: outage.failures + 1, reported: String(error) };
        await new Alarm().sleep(pauseAfter(outage.failures, BACKOFF, Math.random()), signal);
      }
    }
  }

  #report(error: unknown): void {
    const { onError = () => logError("%s", `Outbox ${this.#tables.rows}:`, error) } = this.#options;
    notify(
      () => onError(error),
      (thrown) => {
        this.#failure ??= { error: thrown };
        this.#stopping.abort();
      },
    );
  }
}

const HEARTBEAT_MS = 10_000;

/**
 * Wakes relays through LISTEN/NOTIFY when rows are inserted. Wakes a single sleeper. Ringing while it is
 * awake ends its next sleep.
 */
class Alarm {
  #hasRung = false;
  #wake: (() => void) | undefined;

  ring(): void {
    this.#hasRung = true;
    this.#wake?.();
  }

  async sleep(ms: Millis, signal: AbortSignal): Promise<void> {
    if (!this.#hasRung && !signal.aborted) {
      const ring = (): void => this.ring();
      const timer = setTimeout(ring, ms);
      const unlisten = onAbort(signal, ring);
      await new Promise<void>((resolve) => void (this.#wake = resolve));
      clearTimeout(timer);
      unlisten();
    }
    this.#hasRung = false;
  }
}

interface Listener {
  onListening(): void;
  onRows(queue: string): void;
}

/**
 * Listens until the signal aborts, and throws if the connection fails. Uses its own connection, so that
 * relays cannot exhaust the pool.
 */
async function listen(config: ClientConfig | string, listener: Listener, signal: AbortSignal): Promise<void> {
  const client = new Client(config);
  const alarm = new Alarm();
  let failure: Error | undefined;
  client.on("error", (error) => {
    failure ??= error;
    alarm.ring();
  });
  client.on("notification", ({ payload = "" }) => listener.onRows(payload));
  // A connection that only listens would never notice that its peer is gone.
  const giveUp = (): void =>
    void client.connection.stream.destroy(
      new Error("PostgreSQL does not answer on the connection for LISTEN."),
    );
  const watchdog = setTimeout(giveUp, HEARTBEAT_MS + QUERY_TIMEOUT_MS);
  let stopTimer: NodeJS.Timeout | undefined;
  const unlisten = onAbort(signal, () => (stopTimer = setTimeout(giveUp, STOP_WAIT_MS)));
  try {
    await client.connect();
    await client.query(`LISTEN ${CHANNEL}`);
    listener.onListening();
    for (;;) {
      watchdog.refresh();
      await alarm.sleep(HEARTBEAT_MS, signal);
      if (signal.aborted) return;
      if (failure !== undefined) throw failure;
      await client.query(`LISTEN ${CHANNEL}`);
    }
  } finally {
    await client.end();
    unlisten();
    clearTimeout(watchdog);
    clearTimeout(stopTimer);
  }
}
