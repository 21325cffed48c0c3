// SPDX-License-Identifier: Apache-2.0
/**
 * Stores the DNSSEC key state of each zone as a row of JSON. These rows have their own scopes, so
 * nothing that clears or rolls back a zone touches them.
 *
 * A row that is damaged or of a later format becomes a fault. It must never be taken for a missing
 * one: the zone would get new keys, which its DS does not match.
 */
import { type Fault, fault } from "../../base/common/faults.ts";
import { KEY_STATE_FORMAT, type KeyState, PHASES, ROLES } from "../../serving/sign/key-state.ts";
import { STORE_FILE } from "./database.ts";
import type { StoreReader } from "./reader.ts";
import type { Key, Write } from "./transaction.ts";

export const KEY_SCOPES = "dnssec/";
export const keyScope = (apex: string): string => KEY_SCOPES + apex;
const STATE_KEY = "state";

/** Returns the zone whose key state this row is, or null for any other row. */
export function apexOfKeyRow({ scope, key }: Key): string | null {
  return key === STATE_KEY && scope.startsWith(KEY_SCOPES) ? scope.slice(KEY_SCOPES.length) : null;
}

export interface KeyRow {
  readonly state: KeyState | Fault;
  readonly version: number;
}

export function readKeyRow(reader: Pick<StoreReader, "get">, apex: string): KeyRow | null {
  const row = reader.get({ scope: keyScope(apex), key: STATE_KEY });
  if (row === null || row.value === null) return null;
  return { state: decodeKeyState(apex, row.value), version: row.version };
}

export function readKeyOctets(reader: Pick<StoreReader, "get">, apex: string): Uint8Array | null {
  return reader.get({ scope: keyScope(apex), key: STATE_KEY })?.value ?? null;
}

export function keyRowWrite(apex: string, state: KeyState | null): Write {
  const value = state === null ? null : new TextEncoder().encode(JSON.stringify(state));
  return { kind: "put", scope: keyScope(apex), key: STATE_KEY, value };
}

export function unreadableKeyState(detail: string): Fault {
  return fault("DNSSEC_STATE_UNREADABLE", { file: STORE_FILE, line: 0, column: 0 }, detail);
}

export function decodeKeyState(apex: string, value: Uint8Array): KeyState | Fault {
  let row: { format?: unknown } | null = null;
  try {
    row = JSON.parse(new TextDecoder().decode(value));
  } catch {
    // `row` stays null, and is reported as damaged below.
  }

  if (isValidKeyState(row)) return row as KeyState;
  const isLater = typeof row?.format === "number" && row.format > KEY_STATE_FORMAT;
  return unreadableKeyState(
    isLater
      ? `the state of the keys of ${apex} was written by a later version: upgrade this server`
      : `the state of the keys of ${apex} is damaged: restore the store from a backup`,
  );
}

// The validators are written by hand, because these rows are read at the start, before zod is
// loaded.
type Test = (value: unknown) => boolean;
const count: Test = (value) => Number.isFinite(value) && (value as number) >= 0;
const text: Test = (value) => typeof value === "string";
const flag: Test = (value) => typeof value === "boolean";
const base64: Test = (value) =>
  text(value) && /^(?:[\w+/]{4})+(?:[\w+/]{2}[\w+/=]=)?$/.test(`${value}`);
const oneOf =
  (...values: readonly unknown[]): Test =>
  (value) =>
    values.includes(value);
const listOf =
  (test: Test): Test =>
  (value) =>
    Array.isArray(value) && value.every(test);
const countOrNull: Test = (value) => value === null || count(value);
const optionalCount: Test = (value) => value === undefined || count(value);

function fields(tests: Readonly<Record<string, Test>>): Test {
  const entries = Object.entries(tests);
  return (value) =>
    typeof value === "object" &&
    value !== null &&
    entries.every(([name, test]) => test((value as Record<string, unknown>)[name]));
}

/** Tests a TTL with the time until which resolvers may cache it. */
const isCached = fields({ ttlSecs: count, until: count });
const hasFields = fields({
  format: oneOf(KEY_STATE_FORMAT),
  step: count,
  policy: fields({
    id: text,
    algorithm: optionalCount,
    validitySecs: count,
    renewSecs: count,
    zskSecs: optionalCount,
    kskSecs: optionalCount,
    dnskeyTtlSecs: count,
    marginSecs: count,
    parentCheckSecs: count,
    parents: listOf(text),
    providers: listOf(text),
  }),
  denial: oneOf("nsec", "nsec3"),
  schedule: fields({ validitySecs: count, renewSecs: count, since: count, serialOffset: count }),
  keys: listOf(
    fields({
      id: text,
      algorithm: count,
      tag: count,
      dnskey: base64,
      isPublished: flag,
      signsKeys: flag,
      signsZone: flag,
      isForParent: flag,
      role: oneOf(...ROLES),
      since: count,
      side: oneOf(undefined, "new", "old"),
      restingSide: oneOf(undefined, "new", "old"),
      isPublicOnly: oneOf(undefined, true),
    }),
  ),
  removed: listOf(fields({ id: text, tag: count })),
  phase: oneOf(...PHASES),
  since: count,
  isLeaving: flag,
  isHandedOver: oneOf(undefined, true),
  shape: oneOf(null, "single", "pair"),
  servedAt: countOrNull,
  staleUntil: count,
  zoneTtl: isCached,
  dnskeyTtl: isCached,
  ds: fields({
    standing: oneOf("early", "wanted", "seen"),
    ttlSecs: countOrNull,
    changedAt: countOrNull,
    isConfirmed: flag,
  }),
  obstacles: fields({ servers: listOf(text), parent: text, keys: text }),
} satisfies Record<keyof KeyState, Test>);

/**
 * A state has keys unless its phase is "off". A row that has lost its keys must not make the zone
 * unsigned.
 */
function isValidKeyState(row: unknown): boolean {
  if (!hasFields(row)) return false;
  const { phase, keys } = row as KeyState;
  return (phase === "off") === (keys.length === 0);
}
