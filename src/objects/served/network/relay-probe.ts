/** Finds out whether a node's relay would serve this client, before a link that works is given up for it. */
import type { ChannelLink, ClientTransport } from "../../../api/transport.ts";
import { decodeRelayNotice, encodeRelayMessage } from "../../../api/wire/relay-messages.ts";
import type { NodeId } from "../../../core/ids.ts";

/** Says hello as a caller of an unused name. Returns a function that cancels the probe. */
export function probeRelay(
  transport: ClientTransport,
  node: NodeId,
  keyspace: string,
  name: string,
  onServes: () => void,
): () => void {
  let link: ChannelLink | null = null;
  let isOver = false;
  const cancel = (): void => {
    if (!isOver) link?.close();
    isOver = true;
  };
  transport.relay!(node, {
    onOpen: (opened) => {
      if (isOver) return opened.close();
      link = opened;
      link.send(encodeRelayMessage({ type: "hello", keyspace, name, generation: 0, timeouts: null }));
    },
    onNotice: (bytes) => {
      const notice = decodeRelayNotice(bytes);
      cancel();
      if (notice.type === "welcome" && !notice.isCutOff) onServes();
    },
    onEnd: () => void (isOver = true),
  });
  return cancel;
}
