// SPDX-License-Identifier: Apache-2.0
/** The dialog that creates or changes a resource: a form for its common keys, and text for all. */

import { useState } from "preact/hooks";
import type { ResourceDocument } from "../../../state/documents/schema-resources.ts";
import { go } from "../data/address.ts";
import { apiPath, Refusal, request } from "../data/client.ts";
import { openDialog } from "../parts/dialog.tsx";
import { Field, Switch, useAction, type Values } from "../parts/form.tsx";
import { Problem } from "../parts/problem.tsx";
import { isMapping, type Mapping, withPart } from "./difference.ts";
import { ChangeForm } from "./edit.tsx";
import {
  FIELDS,
  FIRST_ENDPOINT,
  type FieldRow,
  fieldText,
  PROPOSED,
  rowsOf,
  withTyped,
} from "./fields.ts";
import { pageOf, useIds } from "./frame.tsx";
import { hasOnlyPlainRules, type Rule, Rules, rulesOf, withRules } from "./rules.tsx";
import { KIND_WORDS, type Kind } from "./trial.ts";
import { yamlText } from "./yaml.ts";

/** The server reads YAML of twice this length. JSON is read here. */
const YAML_MAX = 8192;

const MODES = [
  { value: "form", title: "Form" },
  { value: "text", title: "Text" },
];

/** `given`: what the fields of a new one have at first. */
export function openEditor(kind: Kind, before: ResourceDocument | null, given: Values = {}): void {
  const word = KIND_WORDS[kind];
  openDialog({
    title: before === null ? `New ${word}` : `Edit ${word} ${before.id}`,
    isWide: true,
    content: (close) => <Editor kind={kind} before={before} given={given} close={close} />,
  });
}

function textOf(value: Mapping): string {
  const yaml = yamlText(value);
  return yaml.length <= YAML_MAX ? yaml : JSON.stringify(value, null, 2);
}

async function parsed(yaml: string): Promise<Mapping> {
  let value: unknown;
  try {
    value = JSON.parse(yaml);
  } catch {
    const path = apiPath(["resources", "parse"]);
    value = (await request<Mapping>("POST", path, { body: { yaml } })).data["value"] ?? {};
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
  // The endpoints of a pool are edited one by one.
  const endpoints = kind === "pools" ? written["endpoints"] : undefined;
  const [base, setBase] = useState(() => withPart(written, ["endpoints"], undefined) as Mapping);
  const [typed, setTyped] = useState(before === null ? { ...PROPOSED[kind], ...given } : given);
  const [rules, setRules] = useState<readonly Rule[] | null>(null);
  const [text, setText] = useState<string | null>(null);
  const rows = rowsOf(kind, typed["kind"] ?? base["kind"]);
  const { run, error } = useAction();
  const type = (key: string) => (value: string) => setTyped((all) => ({ ...all, [key]: value }));
  const present = async () => {
    if (text !== null) return parsed(text);
    const value = withTyped(kind, base, typed);
    return rules === null ? value : withRules(value, rules);
  };
  const choose = (mode: string): void =>
    run(async () => {
      const value = await present();
      setBase(value);
      setRules(null);
      setTyped(({ id = "", pool = "" }) => ({ id, pool }));
      setText(mode === "text" ? textOf(value) : null);
    });
  const newId = [...(kind === "endpoints" ? [typed["pool"]] : []), typed["id"]];
  const id = before?.id ?? newId.map((part) => part?.trim()).join("/");
  const editOf = async () => {
    const own = await present();
    const more = own["endpoints"] ?? {};
    const isJoined = isMapping(endpoints) && isMapping(more);
    const value = isJoined ? { ...own, endpoints: { ...endpoints, ...more } } : own;
    return { kind, id, before, value };
  };
  const isOpened = before === null && (kind === "pools" || kind === "policies" || kind === "pops");
  const onDone = () => isOpened && go(pageOf(kind, id));
  const field = (row: FieldRow) => (
    <KeyField key={row.key} row={row} base={base} typed={typed[row.key]} onInput={type(row.key)} />
  );
  return (
    <ChangeForm editOf={editOf} close={close} onDone={onDone}>
      {before === null && <div class="steering-fields">{idRows(kind).map(field)}</div>}
      <div>
        <Switch
          label="Edit as"
          choices={MODES}
          value={text === null ? "form" : "text"}
          onChoose={choose}
        />
      </div>
      {text === null ? (
        <>
          <div class="steering-fields">{rows.map(field)}</div>
          {kind === "policies" && <Rules rules={rules ?? rulesOf(base)} onChange={setRules} />}
          {kind === "pools" && before === null && base["endpoints"] === undefined && (
            <div class="steering-fields">{FIRST_ENDPOINT.map(field)}</div>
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
  const rest = kind === "pools" ? " The endpoints that the pool has are kept." : "";
  return (
    <Field
      label="YAML"
      name="yaml"
      rows={Math.min(22, Math.max(8, text.split("\n").length + 1))}
      value={text}
      owns={(field) => field !== "id"}
      error={error?.errors.map(({ detail }) => detail).join("; ") || (error?.message ?? "")}
      hint={`The keys of a ${KIND_WORDS[kind]} in azimuth.yaml. Comments are not kept.${rest}`}
      onInput={onInput}
    />
  );
}

function OtherKeys({ base, rows }: { base: Mapping; rows: readonly FieldRow[] }) {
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
  readonly typed: string | undefined;
  readonly onInput: (text: string) => void;
}

function KeyField({ row, base, typed, onInput }: KeyFieldProps) {
  const { key, label, type, hint, otherwise = "", isRequired = false, choices, refers, owns } = row;
  const ids = useIds(refers);
  const written = key === "id" || key === "pool" ? "" : fieldText(row, base);
  const isInRules =
    isMapping(base["match"]) &&
    "default" in base["match"] &&
    ["pools", "shares", "overflow"].includes(key);
  if (written === null || (isInRules && written === "")) return null;
  const value = typed ?? written;
  const head = type === "list" ? value.replace(/[^\s,]*$/, "") : "";
  // The default needs no key.
  const titles = Object.entries(choices ?? {}).map(([one, title], i) => {
    return { value: i === 0 && written !== one && !isRequired ? "" : one, title };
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
      {...(refers && { suggestions: ids.map((id) => head + id) })}
      {...(owns && { owns: (field: string) => owns.test(field) })}
    />
  );
}
