// SPDX-License-Identifier: Apache-2.0
/**
 * Converts documents to Protocol Buffers messages and back, with protobufjs.
 *
 * Invariants
 *   E1  Bytes that are not a valid message give null; nothing throws.
 *   E2  Unknown fields are skipped, since a newer client may send them.
 *   E3  proto3 does not send zero, "" or an empty list. A required field gets that value back; any
 *       other one stays unset, so that the default of its route applies.
 */
import protobuf from "protobufjs/light.js";
import type { ProtoField, ProtoMessage, ProtoScalar } from "./proto.ts";

type Document = Record<string, unknown>;

export function encodeMessage(message: ProtoMessage, document: Readonly<Document>): Buffer {
  const type = compileType(message);
  const octets = type
    .encode(type.fromObject(convertJsonFields(message, document, JSON.stringify)))
    .finish();
  return Buffer.from(octets.buffer, octets.byteOffset, octets.length);
}

/**
 * Returns the document in these octets, or null if they are not a valid message of this kind (E1).
 */
export function decodeMessage(message: ProtoMessage, octets: Uint8Array): Document | null {
  const type = compileType(message);
  try {
    const document = type.toObject(type.decode(octets), { longs: Number });
    fillRequired(message, document);
    return convertJsonFields(message, document, JSON.parse);
  } catch {
    return null;
  }
}

const jsonMessages = new WeakMap<ProtoMessage, boolean>();

function hasJson(message: ProtoMessage): boolean {
  if (!jsonMessages.has(message)) {
    // A message may contain itself.
    jsonMessages.set(message, false);
    const { fields } = message;
    const has = fields.some(
      ({ isJson, type }) => isJson || (typeof type !== "string" && hasJson(type)),
    );
    jsonMessages.set(message, has);
  }
  return jsonMessages.get(message)!;
}

/** Applies `convert` to every field, at any depth, that travels as JSON text. */
function convertJsonFields(
  message: ProtoMessage,
  document: Readonly<Document>,
  convert: (value: string) => unknown,
): Document {
  if (!hasJson(message)) return document;

  const converted = { ...document };
  for (const { name, type, label, isJson } of message.fields) {
    const value = document[name];
    if (value === undefined) continue;
    if (isJson) converted[name] = convert(value as string);
    if (typeof type === "string" || value === null || label === "map") continue;
    const inner = (part: unknown): Document => convertJsonFields(type, part as Document, convert);
    converted[name] = Array.isArray(value) ? value.map(inner) : inner(value);
  }
  return converted;
}

const ZEROS: Readonly<Record<ProtoScalar, unknown>> = {
  string: "",
  int64: 0,
  int32: 0,
  double: 0,
  bool: false,
  bytes: Buffer.alloc(0),
};

/** Gives each missing required field its zero value, which proto3 does not send (E3). */
function fillRequired({ fields }: ProtoMessage, document: Document): void {
  for (const { name, type, label, isRequired } of fields) {
    const value = document[name];
    if (value === undefined) {
      if (!isRequired) continue;
      if (label === "repeated") document[name] = [];
      else if (label === "map") document[name] = {};
      else if (label === "plain" && typeof type === "string") document[name] = ZEROS[type];
    } else if (typeof type !== "string") {
      const parts = label === "repeated" || label === "map" ? Object.values(value!) : [value];
      for (const part of parts) fillRequired(type, part as Document);
    }
  }
}

const types = new WeakMap<ProtoMessage, protobuf.Type>();

function compileType(message: ProtoMessage): protobuf.Type {
  const cached = types.get(message);
  if (cached !== undefined) return cached;

  // The wire format is that of proto3, but a zero that is set is written and read: descriptors
  // and optional fields need that.
  const nested = { [message.name]: { edition: "2023", ...defineType(message) } };
  const type = protobuf.Root.fromJSON({ nested }).lookupType(message.name);
  types.set(message, type);
  return type;
}

/** The type of each field is nested under a name of its own, since names of messages may repeat. */
function defineType({ fields }: ProtoMessage): protobuf.IType {
  const nested = fields.flatMap(({ number, type }) =>
    typeof type === "string" ? [] : [[`Field${number}`, defineType(type)] as const],
  );
  return {
    fields: Object.fromEntries(fields.map((field) => [field.name, defineField(field)])),
    nested: Object.fromEntries(nested),
  };
}

function defineField({ number, type, label }: ProtoField): protobuf.IField | protobuf.IMapField {
  const field = { id: number, type: typeof type === "string" ? type : `Field${number}` };
  if (label === "map") return { ...field, keyType: "string" };
  return label === "repeated" ? { ...field, rule: "repeated" } : field;
}
