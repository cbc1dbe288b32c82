/** Decodes frames between nodes with the protocols' own codecs and describes them in words. */
import { ByteReader } from "../../core/bytes.ts";
import { type GroupId, SYSTEM_GROUP } from "../../core/ids.ts";
import type { PlainData } from "../../core/replication/machine.ts";
import type { OwnReplication } from "../../core/replication/replications.ts";
import { atOnce } from "../../data/engine/work.ts";
import { MEMBER, splitAddress, STAMPED } from "../../data/merging/address.ts";
import { type Cell, textOf as cellText } from "../../data/merging/cells.ts";
import { decodeDelta, type Item } from "../../data/merging/delta.ts";
import { isPresent } from "../../data/merging/stamped.ts";
import { GUARANTEES } from "../../node/network/channels/guarantees.ts";
import { RUMORS } from "../../node/network/channels/broadcast/rumors.ts";
import { decodePacket } from "../../node/network/mesh/packet.ts";
import { decodePeerFrame, MESH_FRAME } from "../../node/network/peers/frames.ts";
import { activeCodec, decodeNote } from "../../protocols/active/codec.ts";
import type { ActiveMessage } from "../../protocols/active/messages.ts";
import { decodeBroadcastMessage } from "../../protocols/broadcast/codec.ts";
import type { BroadcastMessage } from "../../protocols/broadcast/messages.ts";
import { chainCodec } from "../../protocols/chain/codec.ts";
import type { ChainMessage } from "../../protocols/chain/messages.ts";
import { gossipCodec } from "../../protocols/gossip/codec.ts";
import type { GossipMessage } from "../../protocols/gossip/gossip.ts";
import { epochOf } from "../../protocols/log-shipping/terms.ts";
import { paxosCodec } from "../../protocols/paxos/codec.ts";
import type { Part } from "../../protocols/paxos/messages.ts";
import { primaryCodec } from "../../protocols/primary/codec.ts";
import { quorumCodec } from "../../protocols/quorum/codec.ts";
import type { QuorumMessage } from "../../protocols/quorum/messages.ts";
import { raftCodec } from "../../protocols/raft/codec.ts";
import type { RaftMessage } from "../../protocols/raft/messages.ts";
import { decodeSwimMessage } from "../../protocols/swim/codec.ts";
import type { MessageView } from "./frame.ts";
import {
  ballotText,
  batchText,
  clip,
  entryText,
  keyText,
  type NameOf,
  operationText,
  replyText,
  textOf,
} from "./text.ts";
import { contentText } from "./values.ts";

export type Wording = Pick<MessageView, "topic" | "type" | "label" | "shard" | "fields">;

/** The one keyspace has the groups after the system group. */
export const shardOfGroup = (group: GroupId): number => group - 1;

const HEARTBEATS: ReadonlySet<string> = new Set([
  "heartbeat",
  "heartbeat-response",
  "sleep",
  "asleep",
  "status",
]);
const MAX_ELEMENTS = 64;

function plain(value: unknown): PlainData {
  if (value instanceof Uint8Array) return `${value.length} bytes`;
  if (value instanceof Uint32Array) return `${value.length / 2} hashes`;
  if (Array.isArray(value)) return value.slice(0, MAX_ELEMENTS).map(plain);
  return typeof value === "object" && value !== null ? plainFields(value) : ((value ?? null) as PlainData);
}

function plainFields(object: object): Wording["fields"] {
  const fields: Record<string, PlainData> = {};
  for (const key in object) fields[key] = plain(Reflect.get(object, key));
  return fields;
}

function worded<M extends { readonly type: string }>(
  { type, ...fields }: M,
  gist = "",
  title = type,
): Wording {
  return {
    topic: HEARTBEATS.has(type) ? "heartbeat" : "protocol",
    type,
    label: clip(`${title} ${gist}`.trim(), 60),
    shard: null,
    fields: plainFields(fields),
  };
}

/**
 * The message's type is the name of the node's subsystem, so that an intercept of `append` does not match the
 * system group.
 */
const housekeeping = (type: string, fields: object, gist = ""): Wording => ({
  ...worded({ ...fields, type }, gist),
  topic: "housekeeping",
});

/** A frame that is relayed around a broken link is shown as itself, with its two ends. */
function describePacket(bytes: Uint8Array, protocol: OwnReplication, nameOf: NameOf): Wording {
  const packet = decodePacket(bytes);
  if (packet.type !== "routed" || packet.frame.length === 0) return housekeeping("mesh", packet, packet.type);
  const wording = describeFrame(packet.frame, protocol, nameOf);
  return { ...wording, label: `${wording.label} (${nameOf(packet.from)} to ${nameOf(packet.to)})` };
}

export function describeFrame(bytes: Uint8Array, protocol: OwnReplication, nameOf: NameOf): Wording {
  if (bytes[0] === MESH_FRAME) return describePacket(bytes, protocol, nameOf);
  const frame = decodePeerFrame(bytes);
  switch (frame.kind) {
    case "protocol": {
      if (frame.group !== SYSTEM_GROUP)
        return { ...BY_PROTOCOL[protocol](frame.message, nameOf), shard: shardOfGroup(frame.group) };
      const message = raftCodec.decodeMessage(frame.message);
      return housekeeping("system", message, message.type);
    }
    case "requests": {
      const requests = frame.requests.map(({ operation }) => operationText(operation));
      return {
        ...worded({ type: "forward", requests }, requests.join(", ")),
        shard: shardOfGroup(frame.requests[0]!.group),
      };
    }
    case "responses": {
      const outcomes = frame.responses.map(({ outcome }) =>
        outcome === null ? "working" : outcome.ok ? clip(replyText(outcome.reply)) : outcome.error,
      );
      return worded({ type: "outcome", outcomes }, outcomes.join(", "));
    }
    case "membership": {
      const message = decodeSwimMessage(frame.message);
      return housekeeping("swim", message, message.type);
    }
    case "channel":
      return frame.guarantee < GUARANTEES.length
        ? broadcast(decodeBroadcastMessage(frame.message), publishedText, nameOf)
        : housekeeping(frame.guarantee === RUMORS ? "channel rumors" : "subscriptions", {});
    default: {
      const { kind, ...fields } = frame;
      return housekeeping(kind, fields);
    }
  }
}

const BY_PROTOCOL: Readonly<Record<OwnReplication, (bytes: Uint8Array, nameOf: NameOf) => Wording>> = {
  raft: (bytes, nameOf) => ordered(raftCodec.decodeMessage(bytes), nameOf),
  primary: (bytes, nameOf) => inView(primaryCodec.decodeMessage(bytes), nameOf),
  chain: (bytes, nameOf) => inView(chainCodec.decodeMessage(bytes), nameOf),
  active: (bytes, nameOf) => inView(activeCodec.decodeMessage(bytes), nameOf),
  gossip: (bytes, nameOf) => merging(gossipCodec.decodeMessage(bytes), nameOf),
  quorum: (bytes, nameOf) => merging(quorumCodec.decodeMessage(bytes), nameOf),
  paxos: (bytes, nameOf) => {
    const [first, ...others] = paxosCodec.decodeMessage(bytes).parts.map((part) => paxos(part, nameOf));
    if (first === undefined) return housekeeping("acceptors", {});
    if (others.length === 0) return first;
    const more = others.slice(0, MAX_ELEMENTS).map(({ label }) => label);
    return { ...first, label: `${first.label} +${others.length}`, fields: { ...first.fields, more } };
  },
};

function inView(message: ActiveMessage | ChainMessage, nameOf: NameOf): Wording {
  const wording = ordered(message, nameOf);
  return { ...wording, fields: { view: epochOf(message.term), ...wording.fields } };
}

function ordered(message: RaftMessage | ActiveMessage | ChainMessage, nameOf: NameOf): Wording {
  switch (message.type) {
    case "append": {
      const entries = message.entries.map((entry) => entryText(entry, nameOf));
      return entries.length === 0
        ? worded(message, `#${message.commit}`, "commit")
        : worded({ ...message, entries }, entries.join(", "));
    }
    case "vote-request":
      return worded(message, `term ${message.term}`, message.pre ? "pre-vote?" : "vote?");
    case "vote-response":
      return worded(message, message.granted ? "yes" : "no", message.pre ? "pre-vote:" : "vote:");
    case "append-accepted":
    case "have":
      return worded(message, `#${message.match}`, "have");
    case "commit":
    case "answer":
      return worded(message, `#${message.commit}`);
    case "held":
      return worded(message, `#${message.upTo}`);
    case "cast": {
      const wording = broadcast(message.message, noteText, (seat) => `member ${seat}`);
      // Here they are the acknowledgements that a write may wait for.
      return { ...wording, topic: "protocol" };
    }
    default:
      return worded(message);
  }
}

function broadcast(
  message: BroadcastMessage,
  payloadText: (payload: Uint8Array) => string,
  nameOf: NameOf,
): Wording {
  if (message.type === "status") {
    const receipts = message.receipts.filter(({ lane, have }) => lane === "data" && have > 0);
    const have = receipts.map((it) => `${nameOf(it.origin.node)}'s #${it.have}`).join(", ");
    return worded({ type: message.type, asks: message.asks, have });
  }
  const items = message.items.map((item) =>
    item.lane === "data"
      ? payloadText(item.payload)
      : `order: ${item.places.map(({ node, number }) => `${nameOf(node)}'s #${number}`).join(", ")}`,
  );
  return worded({ ...message, items }, items.join(", "), "");
}

function publishedText(payload: Uint8Array): string {
  const reader = new ByteReader(payload);
  reader.bytes();
  return `"${textOf(reader.raw(reader.remaining))}"`;
}

function noteText(payload: Uint8Array): string {
  const note = decodeNote(payload);
  if (note.type !== "offer") return `${note.type} ${note.priority}`;
  return `offer ${note.request.type === "write" ? batchText(note.request.command) : "read"}`;
}

function merging(message: GossipMessage | QuorumMessage, nameOf: NameOf): Wording {
  if (message.type === "rumors") {
    const rumors = message.rumors.flatMap(({ payload }) => deltaTexts(payload));
    return worded({ ...message, rumors }, rumors.join(", "), "rumor");
  }
  if (message.type === "feedback")
    return worded(message, message.needed.length > 0 ? "news to me" : "knew it", "");
  if (!("delta" in message)) return worded(message);
  if (message.delta === null) return worded(message, "same");
  const delta = deltaTexts(message.delta);
  if (message.type !== "hint") return worded({ ...message, delta }, delta.join(", "));
  const holder = nameOf(message.for);
  return worded({ ...message, delta, for: holder }, `for ${holder}: ${delta.join(", ")}`);
}

function deltaTexts(bytes: Uint8Array): readonly string[] {
  return atOnce(decodeDelta(bytes)).items.slice(0, MAX_ELEMENTS).map(itemText);
}

function itemText({ address, kind, store }: Item): string {
  const { key, part } = splitAddress(address);
  if (kind === MEMBER || kind === STAMPED) {
    const isMember = "writes" in store ? isPresent(store) : store.length > 0;
    return keyText(`${key} ${isMember ? "+" : "-"}${part}`);
  }
  return clip(
    `${keyText(part === "" ? key : `${key}.${part}`)} = ${replyText(cellText(store as Cell) ?? null)}`,
  );
}

function paxos({ body }: Part, nameOf: NameOf): Wording {
  const gist = {
    ...("key" in body && { key: keyText(body.key) }),
    ...("ballot" in body && { ballot: ballotText(body.ballot, nameOf) }),
    ...("accepted" in body && { accepted: ballotText(body.accepted, nameOf) }),
    ...("promised" in body && { promised: ballotText(body.promised, nameOf) }),
    ...("value" in body && body.value !== null && { value: contentText(body.value.content) ?? "(nil)" }),
  };
  const words = Object.entries(gist).map(([name, text]) => (name === "value" ? `= ${text}` : text));
  return worded({ type: body.type, ...gist }, words.join(" "));
}
