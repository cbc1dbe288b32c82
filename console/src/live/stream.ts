/** The page's one connection to `/v1/live`, for the topics that are on the screen. */
import type { ServerEvent } from "../api/event-parser.ts";

export interface Live<T> {
  /** The latest snapshot. It is kept while the stream is disconnected. */
  readonly data: T | undefined;
  readonly error: string | null;
  readonly state: "connecting" | "live" | "offline";
}

type Open = (topics: string, signal: AbortSignal) => AsyncIterable<ServerEvent>;

const NOTHING_YET: Live<never> = { data: undefined, error: null, state: "connecting" };
const FIRST_RETRY_MS = 500;
const MAX_RETRY_MS = 5000;

export class LiveStream {
  readonly #open: Open;
  readonly #listeners = new Set<{ readonly topic: string; readonly changed: () => void }>();
  readonly #values = new Map<string, Live<unknown>>();
  #connection = { topics: "", controller: new AbortController() };
  #isHidden = false;

  constructor(open: Open) {
    this.#open = open;
  }

  get(topic: string): Live<unknown> {
    return this.#values.get(topic) ?? NOTHING_YET;
  }

  subscribe(topic: string, changed: () => void): () => void {
    const listener = { topic, changed };
    this.#listeners.add(listener);
    // Deferred, so that a change of page reconnects only once.
    queueMicrotask(() => this.#adjust());
    return () => {
      this.#listeners.delete(listener);
      queueMicrotask(() => this.#adjust());
    };
  }

  setHidden(isHidden: boolean): void {
    this.#isHidden = isHidden;
    this.#adjust();
  }

  #adjust(): void {
    const wanted = new Set([...this.#listeners].map(({ topic }) => topic));
    for (const topic of this.#values.keys()) if (!wanted.has(topic)) this.#values.delete(topic);
    const topics = this.#isHidden ? "" : [...wanted].sort().join(",");
    if (topics === this.#connection.topics) return;
    this.#connection.controller.abort();
    this.#connection = { topics, controller: new AbortController() };
    if (topics !== "") void this.#follow(topics, this.#connection.controller.signal);
  }

  async #follow(topics: string, signal: AbortSignal): Promise<void> {
    let delay = FIRST_RETRY_MS;
    while (!signal.aborted) {
      let error = "The node does not answer.";
      try {
        for await (const event of this.#open(topics, signal)) {
          delay = FIRST_RETRY_MS;
          if (event.event === "end") error = (event.data as { readonly message: string }).message;
          else if (!signal.aborted) this.#take(event);
        }
      } catch (thrown) {
        error = (thrown as Error).message;
      }
      if (signal.aborted) return;
      for (const topic of topics.split(",")) this.#update(topic, { error, state: "offline" });
      await new Promise((done) => setTimeout(done, delay * (0.5 + Math.random())));
      delay = Math.min(2 * delay, MAX_RETRY_MS);
    }
  }

  #take({ event: name, data }: ServerEvent): void {
    if (name === "failed") {
      const { topic, message } = data as { readonly topic: string; readonly message: string };
      this.#update(topic, { error: message, state: "live" });
    } else this.#update(name, { data, error: null, state: "live" });
  }

  #update(topic: string, news: Partial<Live<unknown>>): void {
    this.#values.set(topic, { ...this.get(topic), ...news });
    for (const listener of this.#listeners) if (listener.topic === topic) listener.changed();
  }
}
