/** Messages in flight: the only part of the stage that is drawn in every frame. */
import type { ReactNode } from "react";
import { isBackground, type MessageView } from "../../../../src/sim/playground/frame.ts";
import { reducedMotion } from "../player.ts";
import { classes, shorten } from "../words.ts";
import {
  along,
  findRoom,
  heading,
  type Label,
  LABEL_HEIGHT,
  lane,
  type Layout,
  translate,
} from "./geometry.ts";
import type { Select } from "./selection.ts";

interface Props {
  readonly layout: Layout;
  readonly messages: readonly MessageView[];
  readonly time: number;
  readonly selected: number | null;
  /** The lesson asks for something to be done to these. */
  readonly hinted: readonly number[];
  readonly select: Select;
}

const MAX_DRAWN_MESSAGES = 150;
const MAX_LABELS = 12;
/** Beyond this many messages, a label is only the type. */
const MAX_FULL_LABELS = 6;
/** The width of a monospaced letter in labels. Measuring text would force a layout. */
const LETTER_WIDTH = 6.7;

function progress({ sentAt, arrivesAt }: MessageView, time: number): number {
  if (reducedMotion.matches) return 0.4;
  // A message starts clear of its sender, so that a single step shows its direction.
  return 0.15 + 0.85 * Math.min(1, (time - sentAt) / (arrivesAt - sentAt || 1));
}

/** Hidden from screen readers, which get the inspector's list of messages. */
export function Messages({ layout, messages, time, selected, hinted, select }: Props): ReactNode {
  const foreground = messages.filter((message) => !isBackground(message));
  const labels: Label[] = [];
  const shapes = [...foreground, ...messages.filter(isBackground)]
    .slice(0, MAX_DRAWN_MESSAGES)
    .map((message) => {
      const [from, to] = [layout.places.get(message.from), layout.places.get(message.to)];
      if (from === undefined || to === undefined) return null;
      const way = lane(from, to, 6);
      const point = along(way, progress(message, time));
      // Only one copy of a broadcast gets a full label.
      const isBrief =
        foreground.length > MAX_FULL_LABELS ||
        (message.topic !== "client" && foreground.find(({ label }) => label === message.label) !== message);
      const text = shorten(isBrief ? message.type : message.label, 26);
      const width = text.length * LETTER_WIDTH + 12;
      const x = Math.max(width / 2, Math.min(layout.width - width / 2, point.x));
      const label =
        isBackground(message) || labels.length >= MAX_LABELS
          ? null
          : findRoom({ x, y: point.y, width }, labels);
      if (label !== null) labels.push(label);
      return (
        <g
          key={message.id}
          className={classes(
            "message",
            `topic-${message.topic}`,
            message.lostAt !== null && "doomed",
            hinted.includes(message.id) && "hinted",
            message.id === selected && "selected",
          )}
          transform={translate(point)}
          // Select on pointer down: the message would have moved on by the end of a click.
          onPointerDown={() => select({ kind: "message", message })}
        >
          <circle className="reach" r={13} />
          {isBackground(message) ? (
            <circle r={3.5} />
          ) : (
            <path d="M8 0-6 6-3 0-6-6z" transform={`rotate(${heading(way)})`} />
          )}
          {label !== null && (
            <g transform={translate({ x: label.x - point.x, y: label.y - point.y })}>
              <rect x={-width / 2} y={-LABEL_HEIGHT / 2} width={width} height={LABEL_HEIGHT - 1} rx={8} />
              <text y={3.5}>{text}</text>
            </g>
          )}
        </g>
      );
    });
  return <g aria-hidden>{shapes.reverse()}</g>;
}
