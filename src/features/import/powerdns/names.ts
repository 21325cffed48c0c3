// SPDX-License-Identifier: Apache-2.0
/**
 * Converts a PowerDNS name whose records depend on the client, on chance or on health: a service of
 * the geoip backend, weighted records, or LUA. Each type of the name becomes a steered name, or
 * plain records if it is the same for all clients. `classifyClients` finds the classes of clients
 * that get different results. A reflecting record answers with the client's own address.
 *
 * Invariant
 *   N1  Each type of the name is served, or the name is reported as lost with the reason.
 */

import { note } from "../draft.ts";
import { describeShorterDenial } from "../reflect.ts";
import { type Client, classifyClients, Unconvertible } from "./clients.ts";
import {
  type ConvertedName,
  type Converter,
  notePdnsName,
  type SourceName,
  type SourceZone,
} from "./converter.ts";
import type { Evaluate } from "./lua/evaluate.ts";
import type { SourceRecord } from "./record.ts";
import { convertType } from "./record-sets.ts";
import { isReflecting, writeReflectLine } from "./reflect.ts";

/**
 * Converts all types of one name. If it is a CNAME for some clients only, it starts again with the
 * CNAMEs resolved; without `flatFor`, that happens only once.
 */
export async function convertName(
  converter: Converter,
  zone: SourceZone,
  name: SourceName,
): Promise<ConvertedName> {
  const variants = listVariants(converter, zone, name);
  const { flatFor, ...plain } = name;
  if (flatFor && isCnameForSome(variants)) {
    return convertName(converter, zone, { ...plain, recordsFor: flatFor });
  }

  const hasLua = variants.flat().some(({ kind }) => kind === "lua");
  if (hasLua && !zone.hasLua) {
    const text = `zone ${zone.name}: its LUA records are left out: PowerDNS does not run them`;
    note(converter.draft, { ...name.at, line: 0 }, text, { kind: "none" });
  }

  const evaluate = hasLua && zone.hasLua ? await converter.evaluator() : null;
  const converted: ConvertedName = { lines: [], steered: [] };
  const reflecting: SourceRecord[] = [];
  const context = { converter, zone, name, variants, hasLua, evaluate, converted, reflecting };
  const types = listServedTypes(context);
  for (const type of types) addType(context, type, types.size > 1);

  addReflectLine(converter, zone, name, reflecting, converted);
  return converted;
}

/** The records of each class of clients. The first are those of the default class. */
type Variants = readonly (readonly SourceRecord[])[];

/** The state of the conversion of one name. */
interface NameContext {
  readonly converter: Converter;
  readonly zone: SourceZone;
  readonly name: SourceName;
  readonly variants: Variants;
  /** Whether the name has a LUA record, whether or not PowerDNS runs it. */
  readonly hasLua: boolean;
  /** Null if no script of the name is run. */
  readonly evaluate: Evaluate | null;
  readonly converted: ConvertedName;
  /** The records found so far that return the client's address. */
  readonly reflecting: SourceRecord[];
}

/** Runs `convert`. If it throws Unconvertible, notes that `what` is lost and returns false. */
function tryConvert(
  { converter, zone, name }: Pick<NameContext, "converter" | "zone" | "name">,
  what: string,
  convert: () => void,
): boolean {
  try {
    convert();
    return true;
  } catch (error) {
    if (!(error instanceof Unconvertible)) throw error;
    notePdnsName(converter, zone, name, "lost", `${what} is left out: ${error.message}`);
    return false;
  }
}

/**
 * Returns the records of each class of clients, before any script is run. It is empty if the name
 * is lost.
 */
function listVariants(converter: Converter, zone: SourceZone, name: SourceName): Variants {
  const variants: (readonly SourceRecord[])[] = [];
  tryConvert({ converter, zone, name }, "it", () => {
    variants.push(
      ...classifyClients(converter.databases, name.recordsFor, JSON.stringify).rows.values(),
    );
  });
  return variants;
}

/** Whether some clients get a CNAME, and others get other records. */
function isCnameForSome(variants: Variants): boolean {
  const hasCname = (records: readonly SourceRecord[]) =>
    records.some(({ type }) => type === "CNAME");
  return (
    variants.some(hasCname) && variants.some((records) => records.length > 0 && !hasCname(records))
  );
}

/** A LUA record is served only if scripts are run. */
const isServed = ({ kind }: SourceRecord, evaluate: Evaluate | null): boolean =>
  kind !== "lua" || evaluate !== null;

function listServedTypes({
  converter,
  zone,
  name,
  variants,
  evaluate,
}: NameContext): ReadonlySet<string> {
  const served = variants.flat().filter((record) => isServed(record, evaluate));
  const types = new Set(served.map(({ type }) => type));
  // A record with the answer type LUA exists only to be included by other scripts.
  if (types.delete("LUA") && types.size === 0) {
    const text =
      "it has only LUA code that other records include, so it gets NXDOMAIN instead of an empty answer";
    notePdnsName(converter, zone, name, "approximated", text);
  }
  return types;
}

/** Adds one type of the name to `converted` or `reflecting`, or notes why it is lost (N1). */
function addType(context: NameContext, type: string, hasOtherTypes: boolean): void {
  const { converter, zone, name, variants, hasLua, evaluate, converted } = context;
  const filterType = (records: readonly SourceRecord[]) =>
    records.filter((record) => record.type === type && isServed(record, evaluate));
  const isSameForAll =
    new Set(variants.map((records) => JSON.stringify(filterType(records)))).size === 1;
  const defaultRecords = filterType(variants[0]!);
  if (isSameForAll && defaultRecords.length === 1 && isReflecting(defaultRecords[0]!)) {
    addReflecting(context, defaultRecords[0]!);
    return;
  }

  // If the type is the same for all, do not ask about the client again, so that only scripts divide
  // the clients.
  const recordsFor = (client: Client) =>
    filterType(isSameForAll ? variants[0]! : name.recordsFor(client));
  const conversion = { converter, zone, type, evaluate };
  const isDone = tryConvert(context, type, () => {
    if (type === "CNAME" && hasOtherTypes) throw new Unconvertible("the name has other records");
    convertType(conversion, { ...name, recordsFor }, converted);
  });

  // If a script could not be converted, the plain records beside it are still served.
  const fixed = defaultRecords.filter(({ kind }) => kind !== "lua");
  const hasFallback = isSameForAll && hasLua && type !== "CNAME" && fixed.length > 0;
  if (isDone || !hasFallback) return;
  tryConvert(context, type, () =>
    convertType(conversion, { ...name, recordsFor: () => fixed }, converted),
  );
}

function addReflecting(
  { converter, zone, name, reflecting }: NameContext,
  record: SourceRecord,
): void {
  const loss = `${record.type} is left out: it uses ${record.content}, which cannot be signed in advance`;
  if (zone.isSigned) notePdnsName(converter, zone, name, "lost", loss);
  else reflecting.push(record);
}

/** Joins the records that return the client's address into one REFLECT record, and notes how its TTLs differ. */
function addReflectLine(
  converter: Converter,
  zone: SourceZone,
  name: SourceName,
  reflecting: readonly SourceRecord[],
  converted: ConvertedName,
): void {
  if (reflecting.length > 0)
    converted.lines.push(writeReflectLine(name.owner, reflecting, converter.settings));

  const ttls = reflecting.map(({ ttl }) => ttl);
  // Notes if the empty answers of the REFLECT record are cached for less time than the zone's. A
  // TXT record answers every client, so it has none.
  const denial = describeShorterDenial(Math.min(...ttls), zone.negativeTtlSecs);
  if (denial !== null && reflecting.some(({ type }) => type !== "TXT"))
    notePdnsName(converter, zone, name, "approximated", denial);
  if (new Set(ttls).size > 1) {
    const text = "all records that return the client's address get the lowest of their TTLs";
    notePdnsName(converter, zone, name, "approximated", text);
  }
}
