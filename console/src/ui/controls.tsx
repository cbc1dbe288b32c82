/** Buttons and the fields of forms. */
import { type ReactNode, type Ref, useId } from "react";
import * as Aria from "react-aria-components";

export interface ButtonProps extends Omit<Aria.ButtonProps, "className"> {
  readonly variant?: "normal" | "primary" | "danger" | "quiet";
  readonly small?: boolean;
}

export function Button({ variant = "normal", small = false, ...rest }: ButtonProps): ReactNode {
  return <Aria.Button {...rest} className={`button ${variant}${small ? " small" : ""}`} />;
}

interface Labelled {
  readonly label: string;
  /** Only screen readers get the label. */
  readonly hideLabel?: boolean;
}

interface FieldProps extends Labelled, Omit<Aria.TextFieldProps, "className" | "children"> {
  readonly description?: string;
  readonly error?: string | null | undefined;
  readonly placeholder?: string;
  readonly mono?: boolean;
  /** Makes it a text area. */
  readonly rows?: number;
  readonly inputRef?: Ref<HTMLInputElement>;
}

export function Field({
  label,
  hideLabel,
  description,
  error,
  placeholder = "",
  mono,
  rows,
  inputRef,
  ...rest
}: FieldProps): ReactNode {
  const input = {
    className: mono ? "input mono" : "input",
    placeholder,
    spellCheck: false,
    autoCapitalize: "off",
  };
  return (
    <Aria.TextField autoComplete="off" {...rest} {...(error ? { isInvalid: true } : {})} className="field">
      <Aria.Label className={hideLabel ? "sr-only" : "label"}>{label}</Aria.Label>
      {rows === undefined ? (
        <Aria.Input {...input} ref={inputRef} />
      ) : (
        <Aria.TextArea {...input} rows={rows} />
      )}
      {description && <Aria.Text slot="description">{description}</Aria.Text>}
      <Aria.FieldError className="field-error">{error ?? undefined}</Aria.FieldError>
    </Aria.TextField>
  );
}

interface SelectProps<T extends string> extends Labelled {
  readonly value: T;
  readonly onChange: (value: T) => void;
  readonly options: readonly (T | { readonly value: T; readonly label: string })[];
  readonly isDisabled?: boolean;
}

/** A native select, because phones have a better picker than a page can draw. */
export function Select<T extends string>({
  label,
  hideLabel,
  value,
  onChange,
  options,
  isDisabled,
}: SelectProps<T>): ReactNode {
  const id = useId();
  const choices = options.map((each) => (typeof each === "string" ? { value: each, label: each } : each));
  return (
    <div className="field">
      <label htmlFor={id} className={hideLabel ? "sr-only" : "label"}>
        {label}
      </label>
      <select
        id={id}
        className="input"
        value={value}
        disabled={isDisabled}
        onChange={({ target }) => onChange(target.value as T)}
      >
        {choices.map((each) => (
          <option key={each.value} value={each.value}>
            {each.label}
          </option>
        ))}
      </select>
    </div>
  );
}

interface CheckboxProps {
  readonly isSelected: boolean;
  readonly onChange: (selected: boolean) => void;
  readonly children: ReactNode;
}

export function Checkbox({ isSelected, onChange, children }: CheckboxProps): ReactNode {
  return (
    <label className="checkbox">
      <input type="checkbox" checked={isSelected} onChange={({ target }) => onChange(target.checked)} />
      {children}
    </label>
  );
}

interface TabsProps<T extends string> {
  readonly label: string;
  readonly tabs: readonly { readonly id: T; readonly label: ReactNode }[];
  readonly value: T;
  readonly onChange: (id: T) => void;
  /** The content of the selected tab. */
  readonly children: ReactNode;
}

export function Tabs<T extends string>({ label, tabs, value, onChange, children }: TabsProps<T>): ReactNode {
  return (
    <Aria.Tabs className="stack" selectedKey={value} onSelectionChange={(key) => onChange(key as T)}>
      <Aria.TabList aria-label={label} className="tabs">
        {tabs.map((tab) => (
          <Aria.Tab key={tab.id} id={tab.id} className="tab">
            {tab.label}
          </Aria.Tab>
        ))}
      </Aria.TabList>
      <Aria.TabPanel key={value} id={value} className="stack">
        {children}
      </Aria.TabPanel>
    </Aria.Tabs>
  );
}
