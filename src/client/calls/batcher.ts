/** Batches the requests of one event loop turn into one command. */
import type { ClientDriver } from "../driver.ts";

type Send<Item, Answer> = (items: readonly Item[]) => Promise<readonly Answer[]>;

export class Batcher<Item, Answer> {
  readonly #driver: ClientDriver;
  readonly #maxItems: number;
  readonly #send: Send<Item, Answer>;
  #open: {
    readonly items: Item[];
    readonly answers: Promise<readonly Answer[]>;
    readonly leave: (send: Send<Item, Answer>) => void;
  } | null = null;

  constructor(driver: ClientDriver, maxItems: number, send: Send<Item, Answer>) {
    this.#driver = driver;
    this.#maxItems = maxItems;
    this.#send = send;
  }

  ask(item: Item): Promise<Answer> {
    if (this.#open === null) {
      const items: Item[] = [];
      const { promise: answers, resolve } = Promise.withResolvers<readonly Answer[]>();
      this.#open = { items, answers, leave: (send) => resolve(send(items)) };
      this.#driver.defer(() => this.flush());
    }
    const { items, answers } = this.#open;
    const index = items.push(item) - 1;
    if (items.length === this.#maxItems) this.flush();
    return answers.then((all) => all[index]!);
  }

  get isEmpty(): boolean {
    return this.#open === null;
  }

  /** `send` replaces the usual command for the items that are waiting. */
  flush(send: Send<Item, Answer> = this.#send): void {
    const open = this.#open;
    this.#open = null;
    open?.leave(send);
  }
}

/** For a command whose reply says nothing about single items. */
export const writeBatcher = <Item>(
  driver: ClientDriver,
  maxItems: number,
  write: (items: readonly Item[]) => Promise<unknown>,
): Batcher<Item, void> => new Batcher<Item, void>(driver, maxItems, (items) => write(items).then(() => []));
