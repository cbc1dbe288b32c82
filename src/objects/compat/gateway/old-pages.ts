/** Serves the pages of 0.4.0 (../README.md). */
import { REVISION } from "../../protocol/messages.ts";
import type { Acceptor, Handshake, PageSocket, ResponseListener } from "../../gateway/socket.ts";
import { Branch, isBranch, sizeOf, type Tree } from "../../views/tree.ts";

export interface PageFeatures {
  /** For `welcome`. */
  readonly revision: number | undefined;
  readonly hasParts: boolean;
  readonly hasSpareCalls: boolean;
  readonly meansAllArguments: boolean;
  readonly expectsBusyPings: boolean;
  readonly resumesStreams: boolean;
  readonly hasGetters: boolean;
}

/** What a page with this `revision` in its `hello` can do. */
export function featuresOf(named = 0): PageFeatures {
  const [revision, isNew] = [Math.min(named, REVISION) || undefined, named > 0];
  return {
    revision,
    hasParts: isNew,
    hasSpareCalls: isNew,
    meansAllArguments: isNew,
    expectsBusyPings: isNew,
    resumesStreams: isNew,
    hasGetters: isNew,
  };
}

const plainTrees = new WeakMap<Branch, Tree>();

/** The tree as this page can read it. Equal branches stay equal, so that differences stay cheap. */
export function treeFor(page: PageFeatures, tree: Tree): Tree {
  if (page.hasGetters || !isBranch(tree)) return tree;
  if (tree.kind === "instance") return treeFor(page, tree.slots[0]!);
  if (!plainTrees.has(tree)) {
    const slots = tree.slots.map((slot) => treeFor(page, slot));
    const size = slots.reduce<number>((sum, slot) => sum + sizeOf(slot), 3);
    const isSame = slots.every((slot, at) => slot === tree.slots[at]);
    plainTrees.set(tree, isSame ? tree : new Branch(tree.kind, slots, size));
  }
  return plainTrees.get(tree)!;
}

/** Without a WebSocket, such a page sends one frame in each request, which is a connection of its own. */
export function serveOneWay(
  acceptor: Acceptor,
  handshake: Handshake,
  frame: string,
  response: PageSocket,
): ResponseListener {
  const socket: PageSocket = {
    isOneWay: true,
    send: (text) => response.send(text),
    close: () => response.close(),
    get bufferedAmount() {
      return response.bufferedAmount;
    },
  };
  const listener = acceptor.accept(socket, handshake);
  listener.onFrame(frame);
  return listener;
}
