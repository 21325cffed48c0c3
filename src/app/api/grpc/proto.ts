// SPDX-License-Identifier: Apache-2.0
/**
 * The API in Protocol Buffers, made from the same rows as its JSON: a method for each route that
 * takes no file, a message for each shape.
 *
 * Numbers of fields must never change, whatever order the keys of a shape have. So they are kept in
 * gen/proto-fields.ts, to which `npm run gen` only appends.
 *
 * JSON is mapped to messages as follows: null and a missing key are a field that is not set;
 * enumerated values are strings, since a newer server may send others; texts such as metrics are
 * the message Text; a value of any shape (`x-json`) is a string with its JSON.
 */
import * as z from "zod";
import type { RouteRow } from "../../../runtime/http/route.ts";
import { protoFields } from "../gen/proto-fields.ts";
import { documentShapes, routes } from "../routes.ts";

export type ProtoScalar = "string" | "int64" | "double" | "bool" | "bytes" | "int32";

export interface ProtoField {
  readonly name: string;
  readonly number: number;
  readonly type: ProtoScalar | ProtoMessage;
  /** optional: zero is told from not set. map: its keys are strings. */
  readonly label: "plain" | "optional" | "repeated" | "map";
  /** Its document must have it. */
  readonly isRequired?: boolean;
  /** A string with the JSON text of any value. */
  readonly isJson?: true;
  readonly doc: string;
}

export interface ProtoMessage {
  /** Without the package. */
  readonly name: string;
  readonly fields: readonly ProtoField[];
}

export interface ProtoMethod {
  readonly name: string;
  readonly row: RouteRow;
  readonly input: ProtoMessage;
  readonly output: ProtoMessage;
}

export const PROTO_PACKAGE = "azimuth.v1";
export const PROTO_SERVICE = "Azimuth";

/** What zod writes, as far as the shapes have it. */
interface Schema {
  readonly type?: string | readonly string[];
  readonly description?: string;
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly required?: readonly string[];
  readonly items?: Schema;
  readonly anyOf?: readonly Schema[];
  readonly additionalProperties?: Schema | boolean;
  readonly "x-json"?: true;
}

export interface ProtoFile {
  readonly messages: readonly ProtoMessage[];
  readonly methods: readonly ProtoMethod[];
  /** Streams what the route of its row lists. */
  readonly watch: ProtoMethod;
}

const WATCH_DOC =
  "Changes of state from now on, each when it happens. The stream ends after an hour: call again with the last `sequence`.";
const AFTER_DOC =
  "First send the changes with a larger `sequence` than this, as far as they are kept.";

/** `fieldsOf` gives the fields of a message in the order of their numbers. */
export function protoFile(
  fieldsOf: (message: string, names: readonly string[]) => readonly string[] = keptFields,
): ProtoFile {
  const messages = new Map<string, ProtoMessage>();
  const messageOf = (name: string, schema: Schema, isInput = false): ProtoMessage => {
    const known = messages.get(name);
    if (known !== undefined) return known;
    const properties = Object.entries(schema.properties ?? {});
    const order = fieldsOf(
      name,
      properties.map(([key]) => key),
    );
    const fields = properties.map(([key, each]): ProtoField => {
      const { label, of } = labelOf(each);
      const isJson = each["x-json"];
      const type = isJson ? "string" : (scalarOf(of) ?? messageOf(name + capital(key), of));
      const isOptional = isInput && label === "plain" && typeof type === "string";
      const number = order.indexOf(key) + 1;
      const doc = each.description ?? "";
      const isRequired = schema.required?.includes(key) ?? false;
      const field = { name: key, number, type, isRequired, doc, ...(isJson && { isJson }) };
      return { ...field, label: isOptional ? "optional" : label };
    });
    const message = { name, fields: fields.toSorted((a, b) => a.number - b.number) };
    messages.set(name, message);
    return message;
  };
  for (const [name, shape] of Object.entries(documentShapes)) messageOf(name, schemaOf(shape));
  const listOf = (of: string): ProtoMessage => {
    const name = `${of}List`;
    const items = { name: "items", number: 1, type: messages.get(of)!, doc: "" };
    const doc = "Cursor of the next part; empty for the last one.";
    const next = { name: "next", number: 2, type: "string", label: "plain", doc } as const;
    const list = messages.get(name) ?? { name, fields: [{ ...items, label: "repeated" }, next] };
    messages.set(name, list);
    return list;
  };
  const text = messageOf("Text", { properties: { text: { type: "string" } } });
  // A message holds no whole database.
  const callable = routes.filter(({ upload }) => upload === undefined);
  const methods = callable.map((row) => {
    const name = capital(row.id);
    const { body } = row.replies[0]!;
    const one = (): ProtoMessage =>
      typeof body === "string" ? text : messages.get((body as { one: string }).one)!;
    const output = typeof body !== "string" && "list" in body ? listOf(body.list) : one();
    return { name, row, input: messageOf(`${name}Request`, inputOf(row), true), output };
  });
  const after: Schema = { type: "integer", description: AFTER_DOC };
  const watch: ProtoMethod = {
    name: "Watch",
    output: messages.get("Transition")!,
    row: { ...routes.find(({ id }) => id === "listTransitions")!, doc: WATCH_DOC },
    input: messageOf("WatchRequest", { properties: { after } }, true),
  };
  const all = [...methods, watch].flatMap(({ input, output }) => [
    ...reached(input),
    ...reached(output),
  ]);
  return { messages: [...new Set(all)], methods, watch };
}

function* reached(message: ProtoMessage): Generator<ProtoMessage> {
  yield message;
  for (const { type } of message.fields) if (typeof type !== "string") yield* reached(type);
}

function keptFields(message: string, names: readonly string[]): readonly string[] {
  return protoFields[message] ?? names;
}

/** Parameters of path and query, and keys of the body: no route has two of the same name. */
function inputOf({ params, query, body }: RouteRow): Schema {
  const ofPath = Object.entries(params).map(([name, description]) => {
    return [name, { type: "string", description }] as const;
  });
  const others = [query, ...(body === null ? [] : [body])].map(schemaOf);
  return {
    properties: Object.assign(Object.fromEntries(ofPath), ...others.map((one) => one.properties)),
    required: others.flatMap((one) => one.required ?? []),
  };
}

function schemaOf(shape: z.ZodType): Schema {
  return z.toJSONSchema(shape, { io: "output" }) as Schema;
}

function labelOf(schema: Schema): { readonly label: ProtoField["label"]; readonly of: Schema } {
  const { type, anyOf, items, additionalProperties: values, properties } = schema;
  if (Array.isArray(type)) {
    return { label: "optional", of: { type: type.find((one) => one !== "null") } };
  }
  const some = anyOf?.find((one) => one.type !== "null");
  if (some !== undefined) return { label: "optional", of: some };
  if (items !== undefined) return { label: "repeated", of: items };
  if (properties === undefined && typeof values === "object") return { label: "map", of: values };
  return { label: "plain", of: schema };
}

const SCALARS: Readonly<Record<string, ProtoScalar>> = {
  string: "string",
  integer: "int64",
  number: "double",
  boolean: "bool",
};

/** Null for a message. */
function scalarOf({ type }: Schema): ProtoScalar | null {
  return typeof type === "string" ? (SCALARS[type] ?? null) : null;
}

function capital(text: string): string {
  return text[0]!.toUpperCase() + text.slice(1);
}
