// SPDX-License-Identifier: Apache-2.0
/**
 * Flattens the schema of `azimuth.yaml` into a list of options, from which the reference page and
 * the sample are generated.
 *
 * The list is made from the JSON schema and not from zod's definitions, because the former is a
 * standard and the latter are internals of a library.
 */
import * as z from "zod";
import { fileFields } from "./schema.ts";

export interface OptionRow {
  /** The path within the section: `limits.tcpIdleSecs`, `<id>.endpoints.<id>.v4`, `[].folder`. */
  readonly key: string;
  readonly type: string;
  /** As YAML; "" if the key must be given, "none" if it may be left out. */
  readonly default: string;
  /** `512..4096`, a list of words, or "". */
  readonly bounds: string;
  readonly unit: string;
  readonly doc: string;
}

export interface OptionSection {
  /** Key at the top of the file. */
  readonly key: string;
  readonly doc: string;
  readonly rows: readonly OptionRow[];
}

/** The subset of JSON Schema that occurs here. */
interface Schema {
  readonly type?: string;
  readonly description?: string;
  readonly default?: unknown;
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly required?: readonly string[];
  readonly additionalProperties?: Schema | boolean;
  readonly items?: Schema;
  readonly anyOf?: readonly Schema[];
  readonly enum?: readonly string[];
  readonly minimum?: number;
  readonly maximum?: number;
  readonly "x-unit"?: string;
  readonly "x-type"?: string;
}

export function listOptionSections(): readonly OptionSection[] {
  const file = z.toJSONSchema(fileFields, { io: "input" }) as Schema;
  return Object.entries(file.properties ?? {}).map(([key, schema]) => {
    const rows: OptionRow[] = [];
    collectRows("", schema, rows);
    // A section without nested options is one option itself, and is not required.
    if (rows.length === 0) rows.push(createRow(key, schema, false));
    return { key, doc: schema.description ?? "", rows };
  });
}

function collectRows(prefix: string, schema: Schema, rows: OptionRow[]): void {
  // `additionalProperties` describes the values of a mapping whose keys the operator chooses, and
  // `items` those of a list.
  const valueSchema = schema.additionalProperties;
  if (typeof valueSchema === "object" && hasNestedOptions(pickLongForm(valueSchema))) {
    collectRows(`${prefix}<id>.`, pickLongForm(valueSchema), rows);
  } else if (schema.items !== undefined && hasNestedOptions(pickLongForm(schema.items))) {
    collectRows(`${prefix}[].`, pickLongForm(schema.items), rows);
  }

  for (const [key, row] of Object.entries(schema.properties ?? {})) {
    const isRequired = schema.required?.includes(key) ?? false;
    // A mapping with fixed keys gets no row of its own, only rows for its keys.
    if (row.properties === undefined) rows.push(createRow(`${prefix}${key}`, row, isRequired));
    const longForm = pickLongForm(row);
    if (hasNestedOptions(longForm)) collectRows(`${prefix}${key}.`, longForm, rows);
  }
}

function hasNestedOptions(schema: Schema): boolean {
  if (schema.properties !== undefined) return true;
  const { items, additionalProperties: inner } = schema;
  if (items !== undefined) return hasNestedOptions(items);
  return typeof inner === "object" && hasNestedOptions(pickLongForm(inner));
}

function pickLongForm(schema: Schema): Schema {
  return schema.anyOf?.find((branch) => branch.properties !== undefined) ?? schema;
}

function createRow(key: string, schema: Schema, isRequired: boolean): OptionRow {
  return {
    key,
    type: describeType(schema),
    default: isRequired
      ? ""
      : schema.default === undefined
        ? "none"
        : formatFlowYaml(schema.default),
    bounds: describeBounds(schema),
    unit: schema["x-unit"] ?? "",
    doc: schema.description ?? "",
  };
}

function describeType(schema: Schema): string {
  if (schema["x-type"] !== undefined) return schema["x-type"];
  if (schema.enum !== undefined) return "word";
  const words: Readonly<Record<string, string>> = {
    integer: "integer",
    number: "number",
    boolean: "true or false",
    object: "mapping",
    array: "list",
    string: "text",
  };
  return words[schema.type ?? ""] ?? "";
}

function describeBounds(schema: Schema): string {
  if (schema.enum !== undefined) return schema.enum.join(", ");
  if (schema.minimum === undefined || schema.maximum === undefined) return "";
  return `${schema.minimum}..${schema.maximum}`;
}

/** Formats a value in YAML's flow style, which is JSON without the quotes around plain words. */
export function formatFlowYaml(value: unknown): string {
  if (Array.isArray(value)) return `[${value.map(formatFlowYaml).join(", ")}]`;
  if (typeof value === "object" && value !== null) {
    const pairs = Object.entries(value).map(([key, v]) => `${key}: ${formatFlowYaml(v)}`);
    return pairs.length === 0 ? "{}" : `{ ${pairs.join(", ")} }`;
  }
  if (typeof value === "string" && !/^[A-Za-z./][\w./-]*$/.test(value))
    return JSON.stringify(value);
  return String(value);
}
