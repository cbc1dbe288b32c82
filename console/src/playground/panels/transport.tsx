/** Playback controls: play, step, speed and the scrubber. */
import { memo, type ReactNode } from "react";
import { Choice, Toggle } from "../controls.tsx";
import { type PlayerProps, usePlayer } from "../player.ts";
import { useShortcuts } from "../shortcuts.ts";
import { seconds } from "../words.ts";

const ICONS = {
  "To the start": "M2 3h2v10H2zM9 3v10L4 8zM14 3v10L9 8z",
  "Step back": "M11 3h2v10h-2zM9 3v10L2 8z",
  Play: "M4 2l10 6-10 6z",
  Stop: "M4 3h3v10H4zM9 3h3v10H9z",
  "Step forward": "M3 3h2v10H3zM7 3v10l7-5z",
};

/** Virtual milliseconds per second. */
const SPEEDS = [null, 5, 10, 20, 50, 100, 250, 1000];
const speedName = (speed: number | null): string => (speed === null ? "auto" : `1:${1000 / speed}`);

function Key({ name, press }: { readonly name: keyof typeof ICONS; readonly press: () => void }): ReactNode {
  return (
    <button
      className={name === "Play" || name === "Stop" ? "icon primary" : "icon"}
      aria-label={name}
      title={name}
      onClick={press}
    >
      <svg viewBox="0 0 16 16" aria-hidden>
        <path d={ICONS[name]} />
      </svg>
    </button>
  );
}

export function Transport({ player }: PlayerProps): ReactNode {
  const playing = usePlayer(player, "playing");
  const settings = usePlayer(player, "settings");
  const toggle = (): void => (playing ? player.stop() : player.play());
  useShortcuts({ " ": toggle, ArrowLeft: () => player.stepBack(), ArrowRight: () => player.step() });
  return (
    <section className="transport" aria-label="Time">
      <Scrubber player={player} />
      <div className="row">
        <Key name="To the start" press={() => player.seek(0)} />
        <Key name="Step back" press={() => player.stepBack()} />
        <Key name={playing ? "Stop" : "Play"} press={toggle} />
        <Key name="Step forward" press={() => player.step()} />
        <Choice
          label="Speed"
          value={settings.speed}
          options={SPEEDS}
          wording={speedName}
          onChange={(speed) => player.set({ speed })}
        />
        <Toggle
          label="All traffic"
          checked={settings.allTraffic}
          onChange={(allTraffic) => player.set({ allTraffic })}
        />
      </div>
    </section>
  );
}

function Scrubber({ player }: PlayerProps): ReactNode {
  const time = usePlayer(player, "time");
  const end = usePlayer(player, "end");
  // The scale grows in jumps, so that its marks stand still.
  const scale = 250 * 2 ** Math.ceil(Math.log2(Math.max(1, end / 250)));
  return (
    <div className="scrubber">
      <div>
        <Marks player={player} scale={scale} />
        <input
          type="range"
          aria-label="Position in time"
          aria-valuetext={seconds(time)}
          max={scale}
          value={Math.round(time)}
          onChange={({ target }) => player.seek(target.valueAsNumber)}
        />
      </div>
      <span role="timer">{seconds(time)}</span>
    </div>
  );
}

const Marks = memo(function Marks({ player, scale }: PlayerProps & { readonly scale: number }): ReactNode {
  return (
    <div className="marks" aria-hidden>
      {usePlayer(player, "actions").map(({ at, action }, i) => (
        <i key={i} className={action.type} style={{ left: `${Math.min(100, (100 * at) / scale)}%` }} />
      ))}
    </div>
  );
});
