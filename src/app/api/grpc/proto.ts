// SPDX-License-Identifier: Apache-2.0
/**
 * Derives the API's Protocol Buffers definition from the same routes and zod schemas as its JSON: a
 * method for each route that takes no file, and a message for each schema.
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
  /** `optional`: zero is distinguished from not set. `map`: its keys are strings. */
  readonly label: "plain" | "optional" | "repeated" | "map";
  /** The JSON schema requires this key. */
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

/** The part of zod's JSON Schema output that the API's schemas use. */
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
  /** The streaming method. It sends the items that the route of its row lists. */
  readonly watch: ProtoMethod;
}

const WATCH_DOC =
  "Changes of state from now on, each when it happens. The stream ends after an hour: call again with the last `sequence`.";
const AFTER_DOC =
  "First send the changes with a larger `sequence` than this, as far as they are kept.";

/**
 * Builds all messages and methods. `fieldsOf` returns the field names of a message in the order of
 * their numbers. It gets the names that the schema has now.
 */
export function buildProtoFile(
  fieldsOf: (message: string, names: readonly string[]) => readonly string[] = listRecordedFields,
): ProtoFile {
  const messages = new Map<string, ProtoMessage>();
  // Returns the message of that name, and defines it at the first call. A nested object becomes a
  // message that is named by parent and key: `zone` in `Foo` gives `FooZone`.
  const defineMessage = (name: string, schema: Schema, isInput = false): ProtoMessage => {
    const existing = messages.get(name);
    if (existing !== undefined) return existing;

    const properties = Object.entries(schema.properties ?? {});
    const order = fieldsOf(
      name,
      properties.map(([key]) => key),
    );

    const fields = properties.map(([key, property]): ProtoField => {
      const { label, of: valueSchema } = chooseLabel(property);
      const isJson = property["x-json"];
      const type = isJson
        ? "string"
        : (findScalarType(valueSchema) ?? defineMessage(name + capitalize(key), valueSchema));
      // In a request, a scalar that is not set must differ from zero.
      const isOptional = isInput && label === "plain" && typeof type === "string";
      const number = order.indexOf(key) + 1;
      const doc = property.description ?? "";
      const isRequired = schema.required?.includes(key) ?? false;
      const field = { name: key, number, type, isRequired, doc, ...(isJson && { isJson }) };
      return { ...field, label: isOptional ? "optional" : label };
    });

    const message = { name, fields: fields.toSorted((a, b) => a.number - b.number) };
    messages.set(name, message);
    return message;
  };

  for (const [name, shape] of Object.entries(documentShapes))
    defineMessage(name, zodToSchema(shape));

  const defineListMessage = (itemName: string): ProtoMessage => {
    const name = `${itemName}List`;
    const items = { name: "items", number: 1, type: messages.get(itemName)!, doc: "" };
    const doc = "Cursor of the next part; empty for the last one.";
    const next = { name: "next", number: 2, type: "string", label: "plain", doc } as const;
    const list = messages.get(name) ?? { name, fields: [{ ...items, label: "repeated" }, next] };
    messages.set(name, list);
    return list;
  };

  const text = defineMessage("Text", { properties: { text: { type: "string" } } });
  // Routes that take a file are left out, because a message cannot hold a whole database.
  const callable = routes.filter(({ upload }) => upload === undefined);
  const methods = callable.map((row) => {
    const name = capitalize(row.id);
    // The first reply is that of success. Its body is a media type for text, or names a schema as
    // `one` or `list`.
    const { body } = row.replies[0]!;
    const findSingleOutput = (): ProtoMessage =>
      typeof body === "string" ? text : messages.get((body as { one: string }).one)!;
    const output =
      typeof body !== "string" && "list" in body
        ? defineListMessage(body.list)
        : findSingleOutput();
    return {
      name,
      row,
      input: defineMessage(`${name}Request`, buildInputSchema(row), true),
      output,
    };
  });

  const after: Schema = { type: "integer", description: AFTER_DOC };
  const watch: ProtoMethod = {
    name: "Watch",
    output: messages.get("Transition")!,
    row: { ...routes.find(({ id }) => id === "listTransitions")!, doc: WATCH_DOC },
    input: defineMessage("WatchRequest", { properties: { after } }, true),
  };

  const usedMessages = [...methods, watch].flatMap(({ input, output }) => [
    ...listReachableMessages(input),
    ...listReachableMessages(output),
  ]);
  return { messages: [...new Set(usedMessages)], methods, watch };
}

function* listReachableMessages(message: ProtoMessage): Generator<ProtoMessage> {
  yield message;
  for (const { type } of message.fields)
    if (typeof type !== "string") yield* listReachableMessages(type);
}

function listRecordedFields(message: string, names: readonly string[]): readonly string[] {
  return protoFields[message] ?? names;
}

/**
 * Merges the parameters of path and query, and the keys of the body. No route has two of the same
 * name.
 */
function buildInputSchema({ params, query, body }: RouteRow): Schema {
  const pathFields = Object.entries(params).map(([name, description]) => {
    return [name, { type: "string", description }] as const;
  });
  const others = [query, ...(body === null ? [] : [body])].map(zodToSchema);
  return {
    properties: Object.assign(
      Object.fromEntries(pathFields),
      ...others.map((schema) => schema.properties),
    ),
    required: others.flatMap((schema) => schema.required ?? []),
  };
}

function zodToSchema(shape: z.ZodType): Schema {
  return z.toJSONSchema(shape, { io: "output" }) as Schema;
}

/** Returns the label of a field, and in `of` the schema of its single value. */
function chooseLabel(schema: Schema): { readonly label: ProtoField["label"]; readonly of: Schema } {
  const { type, anyOf, items, additionalProperties: values, properties } = schema;
  // A list of types, or `anyOf`, is how zod writes a value that may be null.
  if (Array.isArray(type)) {
    return { label: "optional", of: { type: type.find((name) => name !== "null") } };
  }
  const nonNull = anyOf?.find((variant) => variant.type !== "null");
  if (nonNull !== undefined) return { label: "optional", of: nonNull };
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
function findScalarType({ type }: Schema): ProtoScalar | null {
  return typeof type === "string" ? (SCALARS[type] ?? null) : null;
}

function capitalize(text: string): string {
  return text[0]!.toUpperCase() + text.slice(1);
}
