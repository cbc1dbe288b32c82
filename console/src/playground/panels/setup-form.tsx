/** The form that configures the simulated cluster. */
import { type ReactNode, useState } from "react";
import {
  ACKS,
  ANSWERS,
  CONFLICTS,
  ORDERINGS,
  promisesOf,
  REPLICATIONS,
} from "../../../../src/core/replication/replications.ts";
import { LIMITS, type Setup } from "../../../../src/sim/playground/history.ts";
import { Choice, Panel, upTo } from "../controls.tsx";
import { freePlayLink, go } from "../route.ts";

const CHANNELS = [["fifo:chat"], ["causal:chat"], ["total:chat"]];

export function SetupForm({ setup }: { readonly setup: Setup }): ReactNode {
  const [draft, setDraft] = useState(setup);
  const { protocol, nodes, seed } = draft;
  const promises = promisesOf(protocol);
  const option = <K extends keyof Setup>(key: K, label: string, values: readonly Setup[K][]): ReactNode => (
    <Choice
      label={label}
      value={values.find((value) => String(value) === String(draft[key])) ?? draft[key]}
      options={[undefined, ...values]}
      onChange={(value) => setDraft({ ...draft, [key]: value })}
    />
  );
  return (
    <Panel title="Setup">
      <form
        className="stack"
        onSubmit={(event) => {
          event.preventDefault();
          go(freePlayLink(draft));
        }}
      >
        <div className="fields">
          <Choice
            label="Protocol"
            value={protocol}
            options={REPLICATIONS}
            onChange={(value) => setDraft({ protocol: value, nodes, seed })}
          />
          <Choice
            label="Nodes"
            value={nodes}
            options={upTo(LIMITS.nodes)}
            onChange={(value) => setDraft({ ...draft, nodes: value })}
          />
          <label className="field">
            Seed
            <input
              type="number"
              required
              min={0}
              max={2 ** 31 - 1}
              defaultValue={setup.seed}
              onChange={({ target }) => setDraft({ ...draft, seed: target.valueAsNumber })}
            />
          </label>
        </div>
        <details>
          <summary>More options</summary>
          <div className="fields">
            {option("replicas", "Replicas", upTo(nodes))}
            {option("shards", "Shards", [2, 4, 8])}
            {option("latency", "Latency, ms", [2, 5, 20, 40])}
            {promises.ordered && option("leases", "Reads by lease", [true, false])}
            {promises.acks && option("ack", "Wait for", ACKS)}
            {promises.frontEnds && option("answer", "Answer", ANSWERS)}
            {promises.frontEnds && option("order", "Order", ORDERINGS)}
            {promises.merges && option("conflicts", "Conflicts", CONFLICTS)}
            {protocol === "quorum" && option("r", "R", upTo(draft.replicas ?? nodes))}
            {protocol === "quorum" && option("w", "W", upTo(draft.replicas ?? nodes))}
            {protocol === "quorum" && option("sloppy", "Sloppy", [true, false])}
            {protocol === "gossip" && option("fanout", "Fanout", upTo(3))}
            {option("channels", "Channel", CHANNELS)}
          </div>
        </details>
        <button className={draft === setup ? "" : "primary"}>Start a new cluster</button>
      </form>
    </Panel>
  );
}
