/** Read-only viewers: highlighted, foldable JSON, and hex dumps. */
import { type ReactNode, useCallback, useMemo, useState } from "react";
import { plural, useFirst } from "../../ui/index.ts";
import { type Bytes, dumpOf } from "../text/bytes.ts";
import { type JsonLine, linesOf } from "../text/json.ts";
import "./viewers.css";

const FIRST_LINES = 400;
/** The width needed for a row of 16 bytes. */
const WIDE_PIXELS = 545;

function kindOf(token: string, next: string | undefined): string | undefined {
  if (token.startsWith('"')) return next === ":" ? "json-name" : "json-string";
  if (/^[-\d]/.test(token)) return "json-number";
  return /^[a-z]/.test(token) ? "json-word" : undefined;
}

const coloured = ({ tokens }: JsonLine): ReactNode =>
  tokens.map((token, at) => (
    <span key={at} className={kindOf(token, tokens[at + 1])}>
      {token === ":" ? ": " : token}
    </span>
  ));

interface JsonProps {
  readonly label: string;
  /** It must be valid. */
  readonly json: string;
  /** By default, numbers and strings are shown as they are written. */
  readonly format?: typeof linesOf | undefined;
}

export function JsonView({ label, json, format = linesOf }: JsonProps): ReactNode {
  const lines = useMemo(() => format(json), [json, format]);
  const [folded, setFolded] = useState<ReadonlySet<number>>(new Set());
  const visible: number[] = [];
  for (let at = 0; at < lines.length; at++) {
    visible.push(at);
    if (folded.has(at)) at = lines[at]!.block?.end ?? at;
  }
  const [shown, more] = useFirst(visible, FIRST_LINES, "lines");
  const toggle = (at: number): void =>
    setFolded(new Set(folded.has(at) ? [...folded].filter((each) => each !== at) : [...folded, at]));
  return (
    <div className="viewer" role="group" aria-label={`${label} as JSON`} tabIndex={0}>
      {shown.map((at) => {
        const line = lines[at]!;
        const { block, tokens, depth } = line;
        const isFolded = block !== undefined && folded.has(at);
        return (
          <div key={at} className="json-line">
            <span className="json-indent">{"  ".repeat(depth)}</span>
            <span className="json-fold">
              {block && (
                <button
                  type="button"
                  className="folds"
                  aria-label={`Contents of ${tokens.length > 1 ? tokens[0]! : `line ${at + 1}`}`}
                  aria-expanded={!isFolded}
                  onClick={() => toggle(at)}
                />
              )}
            </span>
            <span>
              {coloured(line)}
              {isFolded && (
                <>
                  <span className="muted">
                    {" "}
                    {plural(block.size, tokens.at(-1) === "{" ? "field" : "item")}{" "}
                  </span>
                  {coloured(lines[block.end]!)}
                </>
              )}
            </span>
          </div>
        );
      })}
      {more}
    </div>
  );
}

export function HexView({ label, bytes }: { readonly label: string; readonly bytes: Bytes }): ReactNode {
  const [width, setWidth] = useState(16);
  const measure = useCallback((element: HTMLElement | null) => {
    if (element === null) return undefined;
    const observer = new ResizeObserver(() => setWidth(element.offsetWidth >= WIDE_PIXELS ? 16 : 8));
    observer.observe(element);
    return () => observer.disconnect();
  }, []);
  const [rows, more] = useFirst(
    useMemo(() => dumpOf(bytes, width), [bytes, width]),
    FIRST_LINES,
    "rows",
  );
  return (
    <div ref={measure} className="viewer hex" role="group" aria-label={`${label} in hex`} tabIndex={0}>
      {rows.map(({ offset, hex, text }) => (
        <div key={offset}>
          <span className="muted">{offset}</span>
          {`  ${hex}  `}
          <span className="hex-text">{text}</span>
        </div>
      ))}
      {more}
    </div>
  );
}
