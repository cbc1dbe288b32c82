/** Navigation between the pages of a cursor-based list. */
import type { ReactNode } from "react";
import { Button } from "./controls.tsx";

interface PagerProps<Cursor> {
  readonly of: string;
  /** Where each page after the first began. */
  readonly trail: readonly Cursor[];
  readonly onChange: (trail: readonly Cursor[]) => void;
  readonly next: Cursor | null;
  readonly isPending: boolean;
}

/** Renders nothing if there is only one page. */
export function Pager<Cursor>({ of, trail, onChange, next, isPending }: PagerProps<Cursor>): ReactNode {
  if (trail.length === 0 && next === null) return null;
  return (
    <nav className="row end" aria-label={`Pages of ${of}`}>
      <span className="muted" aria-live="polite">
        Page {trail.length + 1}
      </span>
      <Button small isDisabled={trail.length === 0} onPress={() => onChange(trail.slice(0, -1))}>
        Previous
      </Button>
      <Button
        small
        isDisabled={next === null && !isPending}
        isPending={isPending}
        onPress={() => onChange([...trail, next!])}
      >
        Next
      </Button>
    </nav>
  );
}
