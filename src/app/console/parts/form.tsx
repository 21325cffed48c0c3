// SPDX-License-Identifier: Apache-2.0
/** Forms that show a refusal of the API at the field that it names. */
import { type ComponentChildren, createContext } from "preact";
import { useContext, useEffect, useId, useLayoutEffect, useRef, useState } from "preact/hooks";
import { type Refusal, refusalOf } from "../data/client.ts";
import { Problem } from "./problem.tsx";

export interface Action {
  /** Does nothing while another one runs, so a double click is one change. */
  run(work: () => Promise<unknown>): void;
  readonly isBusy: boolean;
  readonly error: Refusal | null;
}

export function useAction(): Action {
  const running = useRef(false);
  const [state, setState] = useState({ isBusy: false, error: null as Refusal | null });
  const finish = async (work: () => Promise<unknown>): Promise<void> => {
    let error: Refusal | null = null;
    try {
      await work();
    } catch (thrown) {
      error = refusalOf(thrown);
    }
    running.current = false;
    setState({ isBusy: false, error });
  };
  const run = (work: () => Promise<unknown>): void => {
    if (running.current) return;
    running.current = true;
    setState({ isBusy: true, error: null });
    void finish(work);
  };
  return { ...state, run };
}

const LastRefusal = createContext<Refusal | null>(null);

/** By the names of the fields. A box that is not ticked is missing. */
export type Values = Readonly<Record<string, string>>;

export function valuesOf(form: HTMLFormElement): Values {
  return Object.fromEntries([...new FormData(form)].map(([name, one]) => [name, String(one)]));
}

export interface FormProps {
  /** The text of its button. */
  readonly submit: string;
  /** A `Refusal` that it throws is shown. */
  readonly onSubmit: (values: Values) => Promise<unknown>;
  readonly onChange?: (values: Values) => void;
  readonly onCancel?: () => void;
  /** The text of that button. */
  readonly cancel?: string;
  readonly isDangerous?: boolean;
  readonly isBlocked?: boolean;
  /** Fields and button side by side. */
  readonly isInline?: boolean;
  readonly children?: ComponentChildren;
}

export function Form(props: FormProps) {
  const { run, isBusy, error } = useAction();
  const form = useRef<HTMLFormElement>(null);
  const [isAtFields, setAtFields] = useState(false);
  useLayoutEffect(() => {
    const element = form.current!;
    // A field inside another component is drawn after the form.
    queueMicrotask(() => {
      const wrong = element.querySelectorAll<HTMLElement>("[aria-invalid=true]");
      if (error !== null) wrong[0]?.focus();
      setAtFields(wrong.length > 0 && wrong.length >= (error?.reasons.length ?? 0));
    });
  }, [error]);
  return (
    <form
      ref={form}
      class={props.isInline ? "form form-inline" : "form"}
      onInput={({ currentTarget }) => props.onChange?.(valuesOf(currentTarget))}
      onSubmit={(event) => {
        event.preventDefault();
        const values = valuesOf(event.currentTarget);
        if (!props.isBlocked) run(() => props.onSubmit(values));
      }}
    >
      <LastRefusal.Provider value={error}>{props.children}</LastRefusal.Provider>
      <Problem error={error} isBrief={isAtFields} />
      <div class="buttons">
        {props.onCancel && (
          <button type="button" onClick={props.onCancel}>
            {props.cancel ?? "Cancel"}
          </button>
        )}
        <button
          type="submit"
          class={props.isDangerous ? "danger" : "primary"}
          aria-disabled={isBusy || props.isBlocked === true}
        >
          {isBusy ? "Working…" : props.submit}
        </button>
      </div>
    </form>
  );
}

export interface Choice {
  readonly value: string;
  readonly title: string;
}

export interface FieldProps {
  readonly label: string;
  /** Its key in the values. Errors of the API about this field, or about a part of it, are shown here. */
  readonly name: string;
  /** In place of that: whether an error about `field` belongs here. */
  readonly owns?: (field: string) => boolean;
  /** An error that was found without the form's own request. */
  readonly error?: string;
  /** What it has at first. With `value` the parent decides at all times. */
  readonly initial?: string;
  readonly value?: string;
  readonly onInput?: (value: string) => void;
  readonly hint?: ComponentChildren;
  readonly placeholder?: string;
  readonly isRequired?: boolean;
  /** Makes it a list to choose from. */
  readonly choices?: readonly (string | Choice)[];
  /** Offered while typing. */
  readonly suggestions?: readonly (string | Choice)[];
  /** Makes it a field of several lines. */
  readonly rows?: number;
}

export function Field(props: FieldProps) {
  const { name, hint, suggestions } = props;
  const id = useId();
  const [own, setOwn] = useState(props.initial);
  const owns = props.owns ?? ((field: string) => field === name || field.startsWith(`${name}.`));
  const found = useContext(LastRefusal)?.errors.filter(({ field }) => owns(field)) ?? [];
  const error = props.error || found.map(({ detail }) => detail).join("; ");
  const choices = props.choices?.map(choiceOf);
  const common = {
    id,
    name,
    value: props.value ?? own ?? choices?.[0]?.value ?? "",
    required: props.isRequired === true,
    "aria-invalid": error !== "",
    "aria-describedby": `${id}-note`,
    onInput({ currentTarget: { value } }: { currentTarget: { value: string } }) {
      setOwn(value);
      props.onInput?.(value);
    },
  };
  const typed = { ...common, ...LITERAL, placeholder: props.placeholder };
  return (
    <div class="field">
      <label for={id}>{props.label}</label>
      {choices && (
        <select {...common}>
          {choices.map(({ value, title }) => (
            <option key={value} value={value}>
              {title}
            </option>
          ))}
        </select>
      )}
      {props.rows !== undefined && <textarea {...typed} rows={props.rows} />}
      {!choices && props.rows === undefined && <input {...typed} list={`${id}-list`} />}
      {suggestions && (
        <datalist id={`${id}-list`}>
          {suggestions.map(choiceOf).map(({ value, title }) => (
            <option key={value} value={value} label={title} />
          ))}
        </datalist>
      )}
      <div id={`${id}-note`}>
        {error !== "" && <p class="field-error">{error}</p>}
        {hint && <p class="hint">{hint}</p>}
      </div>
    </div>
  );
}

const choiceOf = (one: string | Choice): Choice =>
  typeof one === "string" ? { value: one, title: one } : one;

/** Names and addresses are no words: a phone must not correct them. */
const LITERAL = { autocomplete: "off", autocapitalize: "none", spellcheck: false } as const;

interface CheckProps {
  readonly label: ComponentChildren;
  readonly name: string;
  readonly initial?: boolean;
  readonly onInput?: (isTicked: boolean) => void;
}

export function Check({ label, name, initial = false, onInput }: CheckProps) {
  return (
    <label class="check">
      <input
        type="checkbox"
        name={name}
        defaultChecked={initial}
        onInput={({ currentTarget }) => onInput?.(currentTarget.checked)}
      />
      <span>{label}</span>
    </label>
  );
}

/** From the last key to the search. */
const TYPING_MS = 200;

interface SearchProps {
  readonly label: string;
  readonly value: string;
  readonly onSearch: (text: string) => void;
}

export function Search({ label, value, onSearch }: SearchProps) {
  const [typed, setTyped] = useState(value);
  const sent = useRef(value);
  useEffect(() => {
    if (value !== sent.current) setTyped(value);
    sent.current = value;
  }, [value]);
  useEffect(() => {
    if (typed.trim() === sent.current) return undefined;
    const timer = setTimeout(() => onSearch((sent.current = typed.trim())), TYPING_MS);
    return () => clearTimeout(timer);
  }, [typed]);
  return (
    <input
      {...LITERAL}
      type="search"
      aria-label={label}
      placeholder={label}
      value={typed}
      onInput={({ currentTarget }) => setTyped(currentTarget.value)}
    />
  );
}

interface SwitchProps {
  readonly label: string;
  readonly choices: readonly Choice[];
  readonly value: string;
  readonly onChoose: (value: string) => void;
}

/** One of a few choices, side by side. */
export function Switch({ label, choices, value, onChoose }: SwitchProps) {
  return (
    <fieldset class="switch" aria-label={label}>
      {choices.map((one) => (
        <button
          key={one.value}
          type="button"
          aria-pressed={one.value === value}
          onClick={() => onChoose(one.value)}
        >
          {one.title}
        </button>
      ))}
    </fieldset>
  );
}

/** One of many choices, outside a form. */
export function Select({ label, choices, value, onChoose }: SwitchProps) {
  return (
    <select
      aria-label={label}
      value={value}
      onInput={({ currentTarget }) => onChoose(currentTarget.value)}
    >
      {choices.map((one) => (
        <option key={one.value} value={one.value}>
          {one.title}
        </option>
      ))}
    </select>
  );
}
