/** Encodes a protocol machine's log records and outgoing messages, and decodes its incoming messages. */
import { CodecError } from "../../../core/bytes.ts";
import type { Bytes } from "../../../core/encoding/pieces.ts";
import { type GroupId, type NodeId, type WriteId, writeId } from "../../../core/ids.ts";
import type { Codec, Vocabulary } from "../../../core/replication/machine.ts";
import { encodeEra } from "../era.ts";
import type { ReplicaHost } from "../host.ts";
import type { PersistSink } from "./persister.ts";

type AnyCodec = Pick<Codec<Vocabulary>, "encodeMessage" | "decodeMessage" | "encodeRecord">;

export class MachineIo {
  readonly #group: GroupId;
  readonly #host: ReplicaHost;
  readonly #codec: AnyCodec;
  readonly #frameStart: Uint8Array;
  readonly #sink: PersistSink;
  readonly #checkpointSink: PersistSink;
  /** The last message sent, cached because most messages go to several peers. */
  #sent: { readonly message: unknown; readonly frame: Bytes } | null = null;

  constructor(group: GroupId, host: ReplicaHost, codec: AnyCodec, onPersisted: (upTo: WriteId) => void) {
    this.#group = group;
    this.#host = host;
    this.#codec = codec;
    this.#frameStart = host.frameStart(group, host.era);
    this.#sink = { group, onPersisted };
    this.#checkpointSink = { group, onPersisted: () => undefined };
  }

  /** Returns null if the message is malformed. */
  read(from: NodeId, bytes: Uint8Array): unknown {
    try {
      return this.#codec.decodeMessage(bytes);
    } catch (error) {
      if (!(error instanceof CodecError)) throw error;
      const problem = error.message;
      this.#host.logger.warn({ group: this.#group, from, problem }, "dropped a malformed message");
      return null;
    }
  }

  send(to: NodeId, message: unknown): void {
    let sent = this.#sent;
    if (sent === null || sent.message !== message) {
      const frame = this.#codec.encodeMessage(message, this.#frameStart);
      sent = this.#sent = { message, frame };
    }
    this.#host.send(to, sent.frame);
  }

  /** Drops the cached message. */
  forget(): void {
    this.#sent = null;
  }

  persist(id: WriteId, records: readonly unknown[]): void {
    this.#host.persister.add(this.#sink, id, this.#encoded(records));
  }

  /** Rewrites the replica's whole durable state, so that older log segments can be freed. */
  checkpoint(records: readonly unknown[]): void {
    const { era = 0 } = this.#host;
    const encoded = this.#encoded(records);
    if (era > 0) encoded.unshift(encodeEra(era));
    this.#host.persister.add(this.#checkpointSink, writeId(0), encoded, true);
  }

  #encoded(records: readonly unknown[]): Bytes[] {
    return records.map((record) => this.#codec.encodeRecord(record));
  }
}
