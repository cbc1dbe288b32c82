/**
 * Loaded into a node by `--import`: counts the frames that it sends to its peers. A message to the process asks for
 * the count.
 */
import { pathToFileURL } from "node:url";

/** @type {typeof import("../../dist/io/transport/peer-link.js")} */
const { PeerLink } = await import(
  new URL("../io/transport/peer-link.js", pathToFileURL(process.argv[1])).href
);

let frames = 0;
const { send } = PeerLink.prototype;
PeerLink.prototype.send = function (frame) {
  frames++;
  return send.call(this, frame);
};
process.on("message", () => process.send?.(frames));
process.channel?.unref();
