// SPDX-License-Identifier: Apache-2.0
/**
 * Reads the JSON fields of a request to the PowerDNS API as PowerDNS does: unknown fields are
 * ignored, and null counts as missing, because clients in Go send whole structures. Each `...At`
 * function returns a value of its type, or throws a Refusal.
 */
import { lowerName, nameFromText, nameToText } from "../../dns/protocol/names.ts";

/** Ends a request that cannot be carried out. */
export class Refusal extends Error {
  readonly status: number;
  constructor(message: string, status = 422) {
    super(message);
    this.status = status;
  }
}

export type Fields = Readonly<Record<string, unknown>>;

/** `path` names the value in refusals, such as `rrsets.0.ttl`. */
export function objectAt(value: unknown, path: string): Fields {
  if (typeof value === "object" && value !== null && !Array.isArray(value)) return value as Fields;
  throw new Refusal(`${path}: must be an object`);
}

export function textAt(value: unknown, path: string): string {
  if (typeof value === "string") return value;
  throw new Refusal(`${path}: ${isMissing(value) ? "is missing" : "must be a string"}`);
}

/** PowerDNS also takes digits in a string. */
export function countAt(value: unknown, path: string, max: number): number {
  const count = typeof value === "string" && /^\d+$/.test(value) ? Number(value) : value;
  if (typeof count === "number" && Number.isInteger(count) && count >= 0 && count <= max) {
    return count;
  }
  const complaint = isMissing(value) ? "is missing" : `must be a whole number from 0 to ${max}`;
  throw new Refusal(`${path}: ${complaint}`);
}

/** Returns null if it is missing. Like a number, it may be given as a string. */
export function flagAt(value: unknown, path: string): boolean | null {
  if (isMissing(value)) return null;
  if (value === true || value === "true") return true;
  if (value === false || value === "false") return false;
  throw new Refusal(`${path}: must be true or false`);
}

/** Null if it is missing. */
export function listAt(value: unknown, path: string): readonly unknown[] | null {
  if (isMissing(value)) return null;
  if (Array.isArray(value)) return value;
  throw new Refusal(`${path}: must be a list`);
}

/** More than any list of a zone's settings may have. */
const TEXTS_MAX = 1000;

export function textsAt(value: unknown, path: string): readonly string[] | null {
  const list = listAt(value, path);
  if (list !== null && list.length > TEXTS_MAX) {
    throw new Refusal(`${path}: has more than ${TEXTS_MAX} entries`);
  }
  return list?.map((entry, i) => textAt(entry, `${path}.${i}`)) ?? null;
}

export const isMissing = (value: unknown): value is null | undefined =>
  value === undefined || value === null;

const PLAIN_NAME = /^(?:\*\.)?[\w/.-]*$/;

/** An absolute name, in lower case. */
export function nameAt(value: unknown, path: string): Uint8Array {
  const text = textAt(value, path);
  if (!text.endsWith(".")) throw new Refusal(`${path}: ${quoted(text)} lacks its final dot`);
  if (!PLAIN_NAME.test(text)) {
    throw new Refusal(`${path}: ${quoted(text)} may have only letters, digits and _ / . -`);
  }

  const name = nameFromText(text);
  if (name === null) throw new Refusal(`${path}: ${quoted(text)} is not a domain name`);
  return lowerName(name);
}

/** The most characters of a value that an error message quotes. */
const QUOTED_MAX = 100;

export const quoted = (text: string): string =>
  `'${text.length > QUOTED_MAX ? `${text.slice(0, QUOTED_MAX)}…` : text}'`;

/**
 * Converts the name of a zone or key to its id in paths, which escapes special characters: `=2F`
 * for a slash.
 */
export function nameToPowerDnsId(name: string): string {
  if (name === ".") return "=2E";
  const hex = (character: string): string => character.charCodeAt(0).toString(16).toUpperCase();
  return name.replaceAll(/[^A-Za-z0-9.-]/g, (character) => `=${hex(character)}`);
}

/** Converts an id back to a name in lower case. The id may lack the final dot. */
export function nameOfId(id: string): string {
  if (/=(?![0-9A-F]{2})/.test(id)) throw new Refusal(`${quoted(id)} is not an id`, 400);
  const text = id.replaceAll(/=(..)/g, (_, hex) => String.fromCharCode(Number.parseInt(hex, 16)));
  const name = nameFromText(text);
  if (name === null) throw new Refusal(`${quoted(text)} is not a domain name`);
  return nameToText(lowerName(name));
}
