/**
 * Native controls: with the nodes' code, the console's component library would exceed the page's size limit.
 */
import { type ReactNode, useId } from "react";
import type { Facts } from "../../../src/sim/playground/frame.ts";

interface ChoiceProps<T> {
  readonly label: string;
  readonly value: T;
  readonly options: readonly T[];
  readonly onChange: (value: T) => void;
  readonly wording?: (value: T) => string;
}

export function Choice<T>({
  label,
  value,
  options,
  onChange,
  wording = (option) => String(option ?? "default"),
}: ChoiceProps<T>): ReactNode {
  const id = useId();
  // A link or a lesson may bring a value that is not on offer.
  const all = options.includes(value) ? options : [value, ...options];
  return (
    <div className="field">
      <label htmlFor={id}>{label}</label>
      <select
        id={id}
        value={wording(value)}
        onChange={({ target }) => onChange(all[target.selectedIndex] as T)}
      >
        {all.map(wording).map((text) => (
          <option key={text}>{text}</option>
        ))}
      </select>
    </div>
  );
}

export const upTo = (most: number): number[] => Array.from({ length: most }, (_, i) => i + 1);

interface ToggleProps {
  readonly label: string;
  readonly checked: boolean;
  readonly onChange: (checked: boolean) => void;
}

export const Toggle = ({ label, checked, onChange }: ToggleProps): ReactNode => (
  <label className="toggle">
    <input type="checkbox" checked={checked} onChange={({ target }) => onChange(target.checked)} />
    {label}
  </label>
);

export const Panel = ({
  title,
  children,
}: {
  readonly title: string;
  readonly children: ReactNode;
}): ReactNode => (
  <section className="panel" aria-label={title}>
    <h2>{title}</h2>
    {children}
  </section>
);

export const FactList = ({ facts }: { readonly facts: Facts }): ReactNode => (
  <dl className="facts">
    {Object.entries(facts).map(([name, value]) => (
      <div key={name}>
        <dt>{name}</dt>
        <dd>{value}</dd>
      </div>
    ))}
  </dl>
);

/** Text in which `backticks` mark code. */
export const Prose = ({ text }: { readonly text: string }): ReactNode =>
  text.split("`").map((part, i) => (i % 2 === 0 ? part : <code key={i}>{part}</code>));
