/** The stage layout: nodes on an ellipse, clients in a row below, messages on lanes between them. */

export interface Point {
  readonly x: number;
  readonly y: number;
}

export interface Size {
  readonly width: number;
  readonly height: number;
}

export interface Place extends Point {
  readonly radius: number;
  /** Captions go to the side that no link uses. */
  readonly captionAbove: boolean;
}

export interface Layout extends Size {
  readonly places: ReadonlyMap<string, Place>;
}

export interface Segment {
  readonly from: Point;
  readonly to: Point;
}

/**
 * Fixed slots, so that no client moves when another appears. Filled from the middle, which has the clearest
 * path to every node.
 */
const CLIENT_SLOTS = [2, 3, 1, 4, 0, 5];
const MARGIN = { top: 72, side: 72, bottom: 128 };

/** The point at this fraction of a turn, clockwise from the top. */
export const onCircle = (turn: number, radius: number): Point => ({
  x: radius * Math.sin(2 * Math.PI * turn),
  y: -radius * Math.cos(2 * Math.PI * turn),
});

/** The drawing has the proportions of its box, and units that grow with it: a projector gets large type. */
export function layOut(box: Size, nodes: readonly string[], clients: readonly string[]): Layout {
  const crowded = nodes.length > 5;
  const fit = Math.min(box.width / (crowded ? 480 : 420), box.height / (crowded ? 460 : 380));
  // Part of any spare room goes to longer links.
  const scale = Math.min(fit, 0.3 + 0.65 * fit);
  const [width, height] = [box.width / scale, box.height / scale];
  const first = nodes.length % 2 === 0 ? -0.5 : 0;
  const unit = nodes.map((_, i) => onCircle((i + first) / nodes.length, 1));
  const tall = height - MARGIN.top - MARGIN.bottom;
  const wide = Math.min(width - 2 * MARGIN.side, 1.9 * tall);
  const xs = stretch(
    unit.map(({ x }) => x),
    width / 2,
    wide,
  );
  const ys = stretch(
    unit.map(({ y }) => y),
    MARGIN.top + tall / 2,
    Math.min(tall, 1.1 * wide),
  );
  const places = new Map<string, Place>();
  nodes.forEach((name, i) =>
    places.set(name, { x: xs[i]!, y: ys[i]!, radius: crowded ? 25 : 30, captionAbove: unit[i]!.y < 0.01 }),
  );
  const slot = Math.min(width / CLIENT_SLOTS.length, 110);
  clients.forEach((name, i) => {
    const x = width / 2 + (CLIENT_SLOTS[i % CLIENT_SLOTS.length]! - 2.5) * slot;
    places.set(name, { x, y: height - 38, radius: 16, captionAbove: false });
  });
  return { width, height, places };
}

function stretch(values: readonly number[], middle: number, extent: number): number[] {
  const least = Math.min(...values);
  const range = Math.max(...values) - least;
  return values.map((value) => middle + (range < 1e-6 ? 0 : ((value - least) / range - 0.5) * extent));
}

/** From rim to rim, and `offset` to the right of the centre line, so that the two directions do not meet. */
export function lane(a: Place, b: Place, offset: number): Segment {
  const length = Math.hypot(b.x - a.x, b.y - a.y) || 1;
  const [dx, dy] = [(b.x - a.x) / length, (b.y - a.y) / length];
  const at = (distance: number): Point => ({
    x: a.x + dx * distance - dy * offset,
    y: a.y + dy * distance + dx * offset,
  });
  return { from: at(a.radius + 4), to: at(length - b.radius - 4) };
}

export const along = ({ from, to }: Segment, share: number): Point => ({
  x: from.x + (to.x - from.x) * share,
  y: from.y + (to.y - from.y) * share,
});

/** In degrees, clockwise from the x axis. */
export const heading = ({ from, to }: Segment): number =>
  (Math.atan2(to.y - from.y, to.x - from.x) * 180) / Math.PI;

export const translate = ({ x, y }: Point): string => `translate(${x.toFixed(1)} ${y.toFixed(1)})`;

export const pathOf = ({ from, to }: Segment): string => `M${from.x} ${from.y}L${to.x} ${to.y}`;

export const LABEL_HEIGHT = 18;

export interface Label extends Point {
  readonly width: number;
}

/** Moves a label up or down until it covers none of the others; null if there is no room nearby. */
export function findRoom(label: Label, others: readonly Label[]): Label | null {
  for (const rows of [-1, 1, -2, 2]) {
    const y = label.y + rows * LABEL_HEIGHT;
    const covers = (other: Label): boolean =>
      Math.abs(other.y - y) < LABEL_HEIGHT - 1 &&
      Math.abs(other.x - label.x) < (other.width + label.width) / 2;
    if (!others.some(covers)) return { ...label, y };
  }
  return null;
}
