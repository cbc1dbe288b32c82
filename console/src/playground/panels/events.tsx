/** The history in sentences. Screen readers announce each as it is added. */
import { memo, type ReactNode, useLayoutEffect, useRef } from "react";
import type { Narration } from "../../../../src/sim/playground/frame.ts";
import { Panel } from "../controls.tsx";
import { type PlayerProps, usePlayer } from "../player.ts";
import { seconds } from "../words.ts";

export function Events({ player }: PlayerProps): ReactNode {
  const narration = usePlayer(player, "narration");
  const box = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => {
    if (narration.length > 0) box.current!.scrollTop = box.current!.scrollHeight;
  }, [narration]);
  // Keyed by content: when old lines fall off, the others must not be announced again.
  const lines = new Map(narration.map((line) => [`${line.at} ${line.text}`, line]));
  return (
    <Panel title="Events">
      <div className="events" role="log" aria-label="Narration" tabIndex={0} ref={box}>
        {lines.size === 0 && <small>Nothing has happened yet.</small>}
        {[...lines].map(([key, line]) => (
          <Line key={key} {...line} />
        ))}
      </div>
    </Panel>
  );
}

const Line = memo(function Line({ at, kind, text }: Narration): ReactNode {
  return (
    <p className={`by-${kind}`}>
      <small aria-hidden>{seconds(at)}</small>
      {text}
    </p>
  );
});
