/**
 * A long frame travels in parts, each a frame of its own. A WebSocket delivers only whole frames, so without parts
 * a slow line would look silent to both ends. A part begins with "+", and the last one with "=".
 */

/** In UTF-16 units. A line of 64 kbit/s carries a part in about a second. */
export const PART_LENGTH = 8192;

export function sendInParts(frame: string, socket: { send(part: string): void }): void {
  if (frame.length <= PART_LENGTH) return socket.send(frame);
  for (let start = 0, end; start < frame.length; start = end) {
    end = start + PART_LENGTH;
    // UTF-8 cannot carry half of a surrogate pair.
    if (frame.codePointAt(end - 1)! > 0xffff) end++;
    socket.send((end < frame.length ? "+" : "=") + frame.slice(start, end));
  }
}

export class Parts {
  /** What has arrived of a frame that is not yet whole. */
  text = "";

  /** Returns the frame that is now whole, if any. */
  add(part: string): string | undefined {
    if (part[0] === "+") return void (this.text += part.slice(1));
    if (part[0] !== "=") return part;
    const frame = this.text + part.slice(1);
    this.text = "";
    return frame;
  }
}
