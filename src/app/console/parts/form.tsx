// SPDX-License-Identifier: Apache-2.0
/**
 * Forms, fields and other inputs that all views share. When the API refuses a form, each error is
 * shown at the field that it names.
 */
import { type ComponentChildren, createContext } from "preact";
import { useContext, useEffect, useId, useLayoutEffect, useRef, useState } from "preact/hooks";
import { errorToRefusal, type Refusal } from "../data/client.ts";
import { Problem } from "./problem.tsx";
import { fieldErrorToSentence } from "./words.ts";

export interface Action {
  /** Starts `work`, unless earlier work is still running. So a double click makes one change. */
  run(work: () => Promise<unknown>): void;
  readonly isBusy: boolean;
  readonly error: Refusal | null;
}

/**
 * Runs the asynchronous action of a button or form, and tracks whether it is running and how it
 * failed.
 */
export function useAction(): Action {
  // A ref beside `isBusy`, because a second click may come before the state has been rendered.
  const running = useRef(false);
  const [state, setState] = useState({ isBusy: false, error: null as Refusal | null });

  const runToEnd = async (work: () => Promise<unknown>): Promise<void> => {
    let error: Refusal | null = null;
    try {
      await work();
    } catch (thrown) {
      error = errorToRefusal(thrown);
    }
    running.current = false;
    setState({ isBusy: false, error });
  };

  const run = (work: () => Promise<unknown>): void => {
    if (running.current) return;
    running.current = true;
    setState({ isBusy: true, error: null });
    void runToEnd(work);
  };

  return { ...state, run };
}

/** Passes the error of a form's last submission to its fields. */
const LastRefusal = createContext<Refusal | null>(null);

/** The values of a form, by field name. An unticked checkbox is missing. */
export type Values = Readonly<Record<string, string>>;

export function readFormValues(form: HTMLFormElement): Values {
  return Object.fromEntries([...new FormData(form)].map(([name, value]) => [name, String(value)]));
}

export interface FormProps {
  /** The text of the submit button. */
  readonly submit: string;
  /** A `Refusal` that it throws is shown. */
  readonly onSubmit: (values: Values) => Promise<unknown>;
  readonly onChange?: (values: Values) => void;
  readonly onCancel?: () => void;
  /** The text of the cancel button. */
  readonly cancel?: string;
  readonly isDangerous?: boolean;
  /** Prevents submitting. */
  readonly isBlocked?: boolean;
  /** Fields and button side by side. */
  readonly isInline?: boolean;
  readonly children?: ComponentChildren;
}

export function Form(props: FormProps) {
  const { run, isBusy, error } = useAction();
  const form = useRef<HTMLFormElement>(null);
  // If the fields show all reasons of an error, the notice below them leaves the reasons out.
  const [fieldsShowErrors, setFieldsShowErrors] = useState(false);

  useLayoutEffect(() => {
    const element = form.current!;
    // Waits for a microtask, because a field inside another component is rendered after the form.
    queueMicrotask(() => {
      const invalidFields = element.querySelectorAll<HTMLElement>("[aria-invalid=true]");
      if (error !== null) invalidFields[0]?.focus();
      // Each invalid field is taken to show one reason.
      setFieldsShowErrors(
        invalidFields.length > 0 && invalidFields.length >= (error?.reasons.length ?? 0),
      );
    });
  }, [error]);

  return (
    <form
      ref={form}
      class={props.isInline ? "form form-inline" : "form"}
      onInput={({ currentTarget }) => props.onChange?.(readFormValues(currentTarget))}
      onSubmit={(event) => {
        event.preventDefault();
        const values = readFormValues(event.currentTarget);
        if (!props.isBlocked) run(() => props.onSubmit(values));
      }}
    >
      <LastRefusal.Provider value={error}>{props.children}</LastRefusal.Provider>
      <Problem error={error} isBrief={fieldsShowErrors} />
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
  /** Replaces matching by `name`: decides whether an error about `field` is shown here. */
  readonly owns?: (field: string) => boolean;
  /** An error to show that does not come from submitting the form. */
  readonly error?: string;
  /** The initial text. If `value` is given, the parent controls the text instead. */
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
  const [typedValue, setTypedValue] = useState(props.initial);

  // The field `a` owns the errors about `a` and about its parts, such as `a.b`.
  const owns = props.owns ?? ((field: string) => field === name || field.startsWith(`${name}.`));
  const apiErrors = useContext(LastRefusal)?.errors.filter(({ field }) => owns(field)) ?? [];
  const details = props.error ? [props.error] : apiErrors.map(({ detail }) => detail);
  const error = details.map(fieldErrorToSentence).join(" ");

  // The field is a list if it has `choices`, a text area if it has `rows`, and otherwise a single
  // line.
  const choices = props.choices?.map(toChoice);
  const common = {
    id,
    name,
    value: props.value ?? typedValue ?? choices?.[0]?.value ?? "",
    required: props.isRequired === true,
    "aria-invalid": error !== "",
    "aria-describedby": `${id}-note`,
    onInput({ currentTarget: { value } }: { currentTarget: { value: string } }) {
      setTypedValue(value);
      props.onInput?.(value);
    },
  };
  const textProps = { ...common, ...NO_AUTOCORRECT, placeholder: props.placeholder };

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
      {props.rows !== undefined && <textarea {...textProps} rows={props.rows} />}
      {!choices && props.rows === undefined && <input {...textProps} list={`${id}-list`} />}
      {suggestions && (
        <datalist id={`${id}-list`}>
          {suggestions.map(toChoice).map(({ value, title }) => (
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

const toChoice = (choice: string | Choice): Choice =>
  typeof choice === "string" ? { value: choice, title: choice } : choice;

/** Keeps a phone from correcting names and addresses as if they were words. */
const NO_AUTOCORRECT = { autocomplete: "off", autocapitalize: "none", spellcheck: false } as const;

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

/** The delay from the last keystroke to the search. */
const TYPING_MS = 200;

interface SearchProps {
  readonly label: string;
  readonly value: string;
  readonly onSearch: (text: string) => void;
}

/** A search box that calls `onSearch` once the user pauses typing. */
export function Search({ label, value, onSearch }: SearchProps) {
  const [typed, setTyped] = useState(value);
  // The last text passed to `onSearch`. When it comes back as `value`, it must not overwrite newer
  // typing.
  const sent = useRef(value);

  // A value that changes from outside, as by a link, replaces the typed text.
  useEffect(() => {
    if (value !== sent.current) setTyped(value);
    sent.current = value;
  }, [value]);
  // Each keystroke cancels the timer and starts a new one.
  useEffect(() => {
    if (typed.trim() === sent.current) return undefined;
    const timer = setTimeout(() => onSearch((sent.current = typed.trim())), TYPING_MS);
    return () => clearTimeout(timer);
  }, [typed]);

  return (
    <input
      {...NO_AUTOCORRECT}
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
      {choices.map((choice) => (
        <button
          key={choice.value}
          type="button"
          aria-pressed={choice.value === value}
          onClick={() => onChoose(choice.value)}
        >
          {choice.title}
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
      {choices.map((choice) => (
        <option key={choice.value} value={choice.value}>
          {choice.title}
        </option>
      ))}
    </select>
  );
}
