// SPDX-License-Identifier: Apache-2.0
/**
 * The input fields of the record editor. `Head` has the name, type and TTL of an RRset, and
 * `Values` a row of fields for each of its records.
 */
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { Field } from "../parts/form.tsx";
import { type Draft, recordFieldName } from "./draft.ts";
import {
  createBlankRecordValue,
  isSingle,
  listRecordParts,
  TYPES,
  typedTextOfPart,
  type Value,
} from "./types.ts";

const OTHER = "Other…";

interface FieldsProps {
  readonly draft: Draft;
  /** Changes the draft: `change` returns the fields to replace. */
  readonly edit: (change: (current: Draft) => Partial<Draft>) => void;
}

export function Head({ draft, edit, usualTtl }: FieldsProps & { readonly usualTtl: string }) {
  // A type that is not in the list is typed into an extra field. That field then takes the name
  // "type", so that it shows the errors.
  const [isOther, setOther] = useState(!TYPES.includes(draft.type));
  const choose = (type: string): void => {
    setOther(type === OTHER);
    edit(() => ({ type: type === OTHER ? "" : type }));
  };
  return (
    <div class="rec-fields">
      <div class="rec-wide">
        <Field
          label="Name"
          name="name"
          placeholder="e.g. www, or @ for the zone itself"
          value={draft.name}
          onInput={(name) => edit(() => ({ name }))}
        />
      </div>
      <div class="rec-narrow">
        <Field
          label="Type"
          name={isOther ? "choice" : "type"}
          choices={[...TYPES, OTHER]}
          value={isOther ? OTHER : draft.type}
          onInput={choose}
        />
      </div>
      {isOther && (
        <div class="rec-narrow">
          <Field
            label="Other type"
            name="type"
            placeholder="e.g. TYPE65280"
            value={draft.type}
            onInput={(type) => edit(() => ({ type }))}
          />
        </div>
      )}
      <div class="rec-narrow">
        <Field
          label="TTL"
          name="ttl"
          placeholder={usualTtl}
          value={draft.ttl}
          onInput={(ttl) => edit(() => ({ ttl }))}
        />
      </div>
    </div>
  );
}

export function Values({ draft, edit }: FieldsProps) {
  const type = draft.type.trim().toUpperCase();
  const list = useRef<HTMLDivElement>(null);
  // The row to focus. It is an object, so that choosing the same row again repeats the effect.
  const [focus, setFocus] = useState<{ readonly at: number } | null>(null);
  useLayoutEffect(() => {
    if (focus !== null)
      list.current!.children[focus.at]?.querySelector<HTMLElement>("input, textarea")?.focus();
  }, [focus]);

  // Sets the text of one field (a "part") of one record. Typing drops `kept`, the record's original
  // data, so the record is then built from its fields.
  const setPartText = ({ id }: Value, key: string, text: string): void =>
    edit(({ values }) => ({
      values: values.map((value) =>
        value.id === id
          ? { id, isOpaque: value.isOpaque === true, typed: { ...value.typed, [key]: text } }
          : value,
      ),
    }));
  const remove = (index: number): void => {
    edit(({ values }) => ({ values: values.toSpliced(index, 1) }));
    setFocus({ at: Math.max(0, index - 1) });
  };
  const add = (): void => {
    edit(({ values }) => ({ values: [...values, createBlankRecordValue()] }));
    setFocus({ at: draft.values.length });
  };

  return (
    <div class="rec-values" ref={list}>
      {draft.values.map((value, i) => (
        <fieldset key={value.id} class="rec-fields" aria-label={`Record ${i + 1}`}>
          {listRecordParts(type, value).map((part) => (
            <div key={part.key} class={part.width === "narrow" ? "rec-narrow" : "rec-wide"}>
              <Field
                label={part.label}
                name={recordFieldName(value, part.key)}
                placeholder={part.example ? `e.g. ${part.example}` : ""}
                value={typedTextOfPart(value, part)}
                onInput={(text) => setPartText(value, part.key, text)}
                {...(part.suggestions && { suggestions: part.suggestions })}
                {...(part.width === "lines" && {
                  rows: countTextRows(typedTextOfPart(value, part)),
                })}
              />
            </div>
          ))}
          {draft.values.length > 1 && (
            <button
              type="button"
              class="quiet rec-remove"
              aria-label={`Remove record ${i + 1}`}
              onClick={() => remove(i)}
            >
              ×
            </button>
          )}
        </fieldset>
      ))}
      {!isSingle(type) && (
        <button type="button" class="link" onClick={add}>
          + Another value
        </button>
      )}
    </div>
  );
}

const countTextRows = ({ length }: string): number => Math.min(6, 1 + Math.floor(length / 80));
