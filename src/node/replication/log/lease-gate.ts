/** Where the protocol has views: holds answers back while this node has no lease (rule V5 of core/views.ts). */
import type { NodeId } from "../../../core/ids.ts";
import type { View } from "../../../core/views.ts";
import type { Request } from "../request.ts";

export class LeaseGate {
  readonly #self: NodeId;
  readonly #isOpen: () => boolean;
  /** Done, and not to be answered yet. */
  #writes: { readonly requests: readonly Request[]; readonly answer: () => void }[] = [];
  #reads: Request[] = [];

  constructor(self: NodeId, isOpen: () => boolean) {
    this.#self = self;
    this.#isOpen = isOpen;
  }

  /** To be asked after the state was read or written. */
  get isOpen(): boolean {
    return this.#isOpen();
  }

  get holdsWrites(): boolean {
    return this.#writes.length > 0;
  }

  answerWrites(requests: readonly Request[], answer: () => void): void {
    if (this.#isOpen()) answer();
    else this.#writes.push({ requests, answer });
  }

  holdReads(reads: readonly Request[]): void {
    this.#reads.push(...reads);
  }

  /** There is a lease again, or for longer. The state may have changed at others meanwhile: reads are to be read anew. */
  release(readAnew: (read: Request) => void): void {
    if (this.#writes.length + this.#reads.length === 0 || !this.#isOpen()) return;
    const reads = this.#reads;
    this.#reads = [];
    for (const { answer } of this.#writes.splice(0)) answer();
    for (const read of reads) readAnew(read);
  }

  /** Who took writes, and does not any more, cannot know what the others have of what it has done without a lease. */
  onView({ members }: View, allTakeWrites: boolean): void {
    if (allTakeWrites ? members.includes(this.#self) : members[0] === this.#self) return;
    for (const { requests } of this.#writes.splice(0))
      for (const request of requests) request.fail("unknown");
    for (const read of this.#reads.splice(0)) read.fail("not-leader", "", members[0]);
  }

  /** All replicas are known to have what was done here. */
  answerHeldWrites(): void {
    for (const { answer } of this.#writes.splice(0)) answer();
  }

  takeAll(): readonly Request[] {
    return [...this.#writes.splice(0).flatMap(({ requests }) => requests), ...this.#reads.splice(0)];
  }
}
