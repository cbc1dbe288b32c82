/** Shows a long list incrementally. */
import { type ReactNode, useState } from "react";
import { Button } from "./controls.tsx";
import { formatCount } from "./format.ts";

const STEP = 100;

/** The beginning of a long list, and the button that shows more of it. */
export function useFirst<T>(items: readonly T[], first: number, noun: string): [readonly T[], ReactNode] {
  const [count, setCount] = useState(first);
  const more = items.length > count && (
    <div className="row">
      <Button small onPress={() => setCount(count + Math.max(first, STEP))}>
        More {noun}
      </Button>
      <span className="muted">
        {formatCount(count)} of {formatCount(items.length)}
      </span>
    </div>
  );
  return [items.slice(0, count), more];
}
