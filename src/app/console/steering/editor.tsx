// SPDX-License-Identifier: Apache-2.0
/**
 * The dialog that creates or changes a steering resource, such as a pool or a policy. The user can
 * switch between a form for the common keys and YAML text for all keys.
 */

import { useState } from "preact/hooks";
import { apiCall } from "../../../base/common/api.ts";
import type { ResourceDocument } from "../../../state/documents/schema-resources.ts";
import { navigateTo } from "../data/address.ts";
import { Refusal, request } from "../data/client.ts";
import { openDialog } from "../parts/dialog.tsx";
import { Field, Switch, useAction, type Values } from "../parts/form.tsx";
import { Problem } from "../parts/problem.tsx";
import { isMapping, type Mapping, withValueAtPath } from "./difference.ts";
import { ChangeForm } from "./edit.tsx";
import {
  applyTypedFields,
  FIELDS,
  FIRST_ENDPOINT,
  type FieldRow,
  fieldText,
  listResourceFields,
  PROPOSED,
} from "./fields.ts";
import { resourcePageParts, useIds } from "./frame.tsx";
import { hasOnlyPlainRules, listPlainRules, type Rule, Rules, withRules } from "./rules.tsx";
import { KIND_WORDS, type Kind } from "./trial.ts";
import { yamlText } from "./yaml.ts";

/**
 * Longer values are shown as JSON, which the browser parses itself. YAML is parsed by the server,
 * which accepts twice this length.
 */
const YAML_MAX = 8192;

const MODES = [
  { value: "form", title: "Form" },
  { value: "text", title: "Text" },
];

/**
 * Opens the editor. `before` is null for a new resource, and `given` holds initial values of its
 * fields.
 */
export function openResourceEditor(
  kind: Kind,
  before: ResourceDocument | null,
  given: Values = {},
): void {
  const word = KIND_WORDS[kind];
  openDialog({
    title: before === null ? `New ${word}` : `Edit ${word} ${before.id}`,
    isWide: true,
    content: (close) => <Editor kind={kind} before={before} given={given} close={close} />,
  });
}

function resourceToText(value: Mapping): string {
  const yaml = yamlText(value);
  return yaml.length <= YAML_MAX ? yaml : JSON.stringify(value, null, 2);
}

async function parseResourceText(yaml: string): Promise<Mapping> {
  let value: unknown;
  try {
    value = JSON.parse(yaml);
  } catch {
    value = (await request(apiCall("parseResource", { body: { yaml } }))).data.value ?? {};
  }

  if (isMapping(value)) return value;
  const detail = "Write keys with their values, such as ttlSecs: 60.";
  throw new Refusal({ detail: "The text is not a mapping.", errors: [{ field: "yaml", detail }] });
}

interface EditorProps {
  readonly kind: Kind;
  readonly before: ResourceDocument | null;
  readonly given: Values;
  readonly close: () => void;
}

function Editor({ kind, before, given, close }: EditorProps) {
  const written = isMapping(before?.value) ? before.value : {};
  // The endpoints of a pool are edited one by one. So they are left out of `base`, and `editOf`
  // puts them back.
  const endpoints = kind === "pools" ? written["endpoints"] : undefined;

  // The form shows `base`, with the edits in `typed` (the text of each field, by key) and `rules`
  // on top. `rules` are a policy's rules by region; null until they are edited. `text` is null
  // unless the resource is edited as text.
  const [base, setBase] = useState(
    () => withValueAtPath(written, ["endpoints"], undefined) as Mapping,
  );
  const [typed, setTyped] = useState(before === null ? { ...PROPOSED[kind], ...given } : given);
  const [rules, setRules] = useState<readonly Rule[] | null>(null);
  const [text, setText] = useState<string | null>(null);
  // The fields of a probe depend on its key `kind`, such as "http".
  const rows = listResourceFields(kind, typed["kind"] ?? base["kind"]);
  const { run, error } = useAction();

  const setFieldText = (key: string) => (value: string) =>
    setTyped((current) => ({ ...current, [key]: value }));
  const readEditedValue = async () => {
    if (text !== null) return parseResourceText(text);
    const value = applyTypedFields(kind, base, typed);
    return rules === null ? value : withRules(value, rules);
  };

  // The edits so far become the new `base`. Only `id` and `pool` stay typed, because they name the
  // resource and are not part of its value.
  const switchMode = (mode: string): void =>
    run(async () => {
      const value = await readEditedValue();
      setBase(value);
      setRules(null);
      setTyped(({ id = "", pool = "" }) => ({ id, pool }));
      setText(mode === "text" ? resourceToText(value) : null);
    });

  // The id of an endpoint is `pool/name`.
  const newIdParts = [...(kind === "endpoints" ? [typed["pool"]] : []), typed["id"]];
  const id = before?.id ?? newIdParts.map((part) => part?.trim()).join("/");
  const editOf = async () => {
    const edited = await readEditedValue();
    const addedEndpoints = edited["endpoints"] ?? {};
    const isJoined = isMapping(endpoints) && isMapping(addedEndpoints);
    const value = isJoined ? { ...edited, endpoints: { ...endpoints, ...addedEndpoints } } : edited;
    return { kind, id, before, value };
  };

  const opensPageAfterwards =
    before === null && (kind === "pools" || kind === "policies" || kind === "pops");
  const onDone = () => opensPageAfterwards && navigateTo(resourcePageParts(kind, id));

  const renderField = (row: FieldRow) => (
    <KeyField
      key={row.key}
      row={row}
      base={base}
      typed={typed[row.key]}
      onInput={setFieldText(row.key)}
    />
  );
  return (
    <ChangeForm editOf={editOf} close={close} onDone={onDone}>
      {before === null && <div class="steering-fields">{idRows(kind).map(renderField)}</div>}
      <div>
        <Switch
          label="Edit as"
          choices={MODES}
          value={text === null ? "form" : "text"}
          onChoose={switchMode}
        />
      </div>
      {text === null ? (
        <>
          <div class="steering-fields">{rows.map(renderField)}</div>
          {kind === "policies" && (
            <Rules rules={rules ?? listPlainRules(base)} onChange={setRules} />
          )}
          {kind === "pools" && before === null && base["endpoints"] === undefined && (
            <div class="steering-fields">{FIRST_ENDPOINT.map(renderField)}</div>
          )}
          <OtherKeys base={base} rows={FIELDS[kind]} />
          <Problem error={error} />
        </>
      ) : (
        <TextField kind={kind} text={text} error={error} onInput={setText} />
      )}
    </ChangeForm>
  );
}

/**
 * The fields that name a new resource. The field Pool shows errors about the pool itself, whose
 * paths begin with a slash because it is another resource.
 */
function idRows(kind: Kind): readonly FieldRow[] {
  const id = { key: "id", label: "Name", isRequired: true, hint: "Letters, digits, . - and _" };
  if (kind !== "endpoints") return [id];
  return [
    id,
    { key: "pool", label: "Pool", refers: "pools", isRequired: true, owns: /^\/pools\.[^.]+$/ },
  ];
}

function TextField(props: {
  kind: Kind;
  text: string;
  error: Refusal | null;
  onInput(text: string): void;
}) {
  const { kind, text, error, onInput } = props;
  const poolHint = kind === "pools" ? " The endpoints that the pool has are kept." : "";
  return (
    <Field
      label="YAML"
      name="yaml"
      rows={Math.min(22, Math.max(8, text.split("\n").length + 1))}
      value={text}
      owns={(field) => field !== "id"}
      error={error?.errors.map(({ detail }) => detail).join("; ") || (error?.message ?? "")}
      hint={`The keys of a ${KIND_WORDS[kind]} in azimuth.yaml. Comments are not kept.${poolHint}`}
      onInput={onInput}
    />
  );
}

function OtherKeys({ base, rows }: { base: Mapping; rows: readonly FieldRow[] }) {
  // A key is shown if the form's rules can represent it (`match`), or if a field can. The key
  // `pool` is shown in the field `pools`.
  const isShown = (key: string): boolean =>
    (key === "match" && hasOnlyPlainRules(base)) ||
    rows.some(
      (row) => row.key === (key === "pool" ? "pools" : key) && fieldText(row, base) !== null,
    );
  const others = Object.keys(base).filter((key) => !isShown(key));
  if (others.length === 0) return null;
  return (
    <p class="hint">These keys are kept, and can only be edited as text: {others.join(", ")}.</p>
  );
}

interface KeyFieldProps {
  readonly row: FieldRow;
  readonly base: Mapping;
  /** Undefined until the user types. */
  readonly typed: string | undefined;
  readonly onInput: (text: string) => void;
}

function KeyField({ row, base, typed, onInput }: KeyFieldProps) {
  const { key, label, type, hint, otherwise = "", isRequired = false, choices, refers, owns } = row;
  const ids = useIds(refers);
  // The text of the stored value; null if the field cannot represent it, and is then hidden.
  const written = key === "id" || key === "pool" ? "" : fieldText(row, base);
  // A policy with a default rule under `match` does not need these fields.
  const isInRules =
    isMapping(base["match"]) &&
    "default" in base["match"] &&
    ["pools", "shares", "overflow"].includes(key);
  if (written === null || (isInRules && written === "")) return null;

  const value = typed ?? written;
  // A suggestion replaces the whole text, so in a list it must begin with the items before the
  // last: "a, b" gives "a, ".
  const completedItems = type === "list" ? value.replace(/[^\s,]*$/, "") : "";
  // Choosing the default, which is the first choice, gives "" so that no key is written. It keeps
  // its value if the resource spells it out, or if the field is required.
  const titles = Object.entries(choices ?? {}).map(([choice, title], i) => {
    return { value: i === 0 && written !== choice && !isRequired ? "" : choice, title };
  });

  return (
    <Field
      label={label}
      name={key}
      value={value}
      hint={hint}
      isRequired={isRequired}
      onInput={onInput}
      placeholder={otherwise}
      {...(choices && { choices: titles })}
      {...(refers && { suggestions: ids.map((id) => completedItems + id) })}
      {...(owns && { owns: (field: string) => owns.test(field) })}
    />
  );
}
