// SPDX-License-Identifier: Apache-2.0
/**
 * Converts a PowerDNS name whose records depend on the client, on chance or on health: a service of
 * the geoip backend, weighted records, or LUA. Each type of the name becomes a steered name, or
 * plain records if it is the same for all clients. `classifyClients` finds the classes of clients
 * that get different results. A tier is one step of failover. A reflecting record answers with the
 * client's own address.
 *
 * Invariant
 *   N1  Each type of the name is served, or the name is reported as lost with the reason.
 */

import { resolve } from "node:path";
import { typeNumber } from "../../../dns/protocol/iana.ts";
import { ROOT_NAME } from "../../../dns/protocol/names.ts";
import { rdataToText } from "../../../dns/protocol/rdata.ts";
import { rdataFromText } from "../../../dns/protocol/rdata-text.ts";
import { parseAddress } from "../../../steering/geo/prefix.ts";
import {
  type ImportedPop,
  type Member,
  memberFromRecord,
  type RecordSet,
  recordSetFromData,
  type SteeredName,
} from "../../../steering/translate/form.ts";
import {
  type Draft,
  type DraftZone,
  ImportError,
  normalizeImportedName,
  note,
  type Place,
  readIncluded,
} from "../draft.ts";
import { readText } from "../read.ts";
import { describeShorterDenial } from "../reflect.ts";
import { isOn, type Settings } from "./access.ts";
import { type Client, classifyClients, Unconvertible } from "./clients.ts";
import { listPdnsFiles } from "./conf.ts";
import { type Databases, readPdnsDatabases } from "./geography.ts";
import {
  type Answer,
  type Evaluate,
  openEvaluator,
  type Selection,
  selectAllValues,
  summarizeSelection,
} from "./lua/evaluate.ts";
import { normalizeAddressText } from "./lua/functions.ts";
import { joinLuaScript, type SourceRecord } from "./record.ts";
import { isReflecting, writeReflectLine } from "./reflect.ts";

/** What all zones of a server share. */
export interface Converter {
  readonly draft: Draft;
  readonly settings: Settings;
  /** Where relative paths begin. */
  readonly folder: string;
  /** Reads the GeoIP databases at its first call. */
  readonly databases: () => Databases;
  /** Loads Lua at its first call. */
  readonly evaluator: () => Promise<Evaluate>;
}

export function createConverter(draft: Draft, settings: Settings, folder: string): Converter {
  let databases: Databases | undefined;
  let evaluator: Promise<Evaluate> | undefined;
  return {
    draft,
    settings,
    folder,
    databases: () =>
      (databases ??= readPdnsDatabases(settings.get("geoip-database-files"), folder)),
    evaluator: () =>
      (evaluator ??= openEvaluator(
        readLuaLibrary(draft, settings, folder),
        settings.get("lua-health-checks-interval"),
      )),
  };
}

/**
 * Reads the scripts of `lua-global-include-dir`. If that fails, only the records that need them are
 * lost.
 */
function readLuaLibrary(draft: Draft, settings: Settings, folder: string): readonly string[] {
  const includeFolder = settings.get("lua-global-include-dir");
  try {
    const files = includeFolder ? listPdnsFiles(resolve(folder, includeFolder), /\.lua$/) : [];
    return files.map((file) => readIncluded(file, readText, 0, { file, line: 0 }));
  } catch (error) {
    if (!(error instanceof ImportError)) throw error;
    note(draft, error.at, `lua-global-include-dir: ${error.message}`);
    return [];
  }
}

export interface SourceZone {
  /** Without its final dot. */
  readonly name: string;
  /** Whether PowerDNS runs its LUA records. */
  readonly hasLua: boolean;
  readonly isSigned?: boolean;
  readonly negativeTtlSecs: number;
  /** Returns the LUA records of a name, for `include`. */
  luaRecordsOf(owner: string): readonly SourceRecord[];
}

/** Returns the TTL of negative answers. The SOA's times must be plain numbers. */
export const readPdnsNegativeTtl = (soa: SourceRecord | undefined): number =>
  Math.min(soa?.ttl ?? 0, Number(soa?.content.trim().split(/\s+/).at(-1)) || 0);

export const toSteerField = (steer: NonNullable<DraftZone["steer"]>): DraftZone =>
  Object.keys(steer).length > 0 ? { steer } : {};

export interface SourceName {
  readonly at: Place;
  /** Absolute, lower case, with the final dot. */
  readonly owner: string;
  /** Throws Unconvertible. */
  recordsFor(client: Client): readonly SourceRecord[];
  /**
   * Like `recordsFor`, but with CNAMEs resolved. It is used if the name is a CNAME for some clients
   * only.
   */
  flatFor?(client: Client): readonly SourceRecord[];
}

export interface ConvertedName {
  /** For the zone file. */
  readonly lines: string[];
  readonly steered: SteeredName[];
}

export function notePdnsName(
  { draft }: Converter,
  zone: SourceZone,
  { at, owner }: Pick<SourceName, "at" | "owner">,
  kind: "lost" | "approximated",
  text: string,
): void {
  const name = normalizeImportedName(owner);
  note(draft, at, `${name}: ${text}`, { kind, zone: zone.name, name });
}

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

interface Conversion {
  readonly converter: Converter;
  readonly zone: SourceZone;
  readonly type: string;
  readonly evaluate: Evaluate | null;
}

/** The answer for one class of clients. */
interface Outcome extends Answer {
  readonly ttl: number;
  /** Whether the values are host names, whose addresses are resolved at run time. */
  readonly isHost: boolean;
}

/** The note for each kind of choice that Azimuth makes differently. */
const APPROXIMATIONS: Readonly<Record<string, string>> = {
  sticky:
    "the hash function is different, so clients may get another address than from PowerDNS, and then keep it",
  name: "the hash function is different, so names may get another address than from PowerDNS, and then keep it",
  nearest: "distances are measured in another way, so some clients get another address",
};

/** Converts one type of a name, and adds the plain records or the steered name to `out`. */
function convertType(conversion: Conversion, name: SourceName, out: ConvertedName): void {
  const { converter, zone, type } = conversion;
  const { at, owner } = name;
  const outcomeFor = (client: Client) =>
    computeOutcome(conversion, name.recordsFor(client), client);
  const classes = classifyClients(converter.databases, outcomeFor, serializeOutcome);
  const outcomes = [...classes.rows.values()];
  const defaultOutcome = outcomes[0]!;

  // Plain records suffice if all clients get the same single tier, with all its values in each
  // answer.
  const isPlain =
    defaultOutcome.tiers.length === 1 &&
    defaultOutcome.tiers[0]!.kind === "all" &&
    !defaultOutcome.isHost;
  const selections = outcomes.flatMap(({ tiers }) => tiers);
  if (
    isPlain &&
    outcomes.every((outcome) => serializeOutcome(outcome) === serializeOutcome(defaultOutcome))
  ) {
    const data = defaultOutcome.tiers[0]!.items.map(({ value }) => contentToRdata(type, value));
    out.lines.push(...data.map((rdata) => `${owner} ${defaultOutcome.ttl} IN ${type} ${rdata}\n`));
  } else {
    if (UNSTEERED.test(type)) throw new Unconvertible("this type cannot be steered");
    // The last tier is the answer when all addresses are down. `endsEmpty`: for some clients,
    // failover ends without any answer.
    const isEmpty = ({ tiers }: Outcome): boolean => tiers.at(-1)!.items.length === 0;
    const endsEmpty = outcomes.some((outcome) => outcome.tiers.length > 1 && isEmpty(outcome));
    const rows = [...classes.rows].map(
      ([row, outcome]) => [row, buildRecordSets(conversion, outcome, endsEmpty)] as const,
    );
    const isNearest = selections.some(({ kind }) => kind === "nearest");
    out.steered.push({
      at,
      owner,
      types: [type],
      route: { rows: new Map(rows) },
      geography: { ...classes.geography, ...(isNearest && converter.databases().files) },
      ttlSecs: (outcomes.find((outcome) => outcome.tiers[0]!.items.length > 0) ?? defaultOutcome)
        .ttl,
      ...(outcomes.some(isEmpty) && { negativeTtlSecs: zone.negativeTtlSecs }),
      ...(endsEmpty && { allDown: "none" }),
      byResolver: !isOn(converter.settings, "edns-subnet-processing"),
    });
  }

  const differences = [
    ...classes.differences,
    ...outcomes.flatMap((outcome) => outcome.differences),
    ...selections.flatMap(({ kind }) => APPROXIMATIONS[kind] ?? []),
  ];
  for (const text of differences) notePdnsName(converter, zone, name, "approximated", text);
}

/** The types that cannot be steered. */
const UNSTEERED = /^(?:NS|SOA|DNAME|ALIAS|C?DS|C?DNSKEY|RRSIG|NSEC.*)$/;

/** Caches the JSON of tiers, because thousands of regions share a few answers of a script. */
const tierTexts = new WeakMap<Answer["tiers"], string>();

function serializeOutcome({ tiers, ttl, isHost, differences }: Outcome): string {
  if (!tierTexts.has(tiers)) tierTexts.set(tiers, JSON.stringify(tiers));
  return `${ttl} ${isHost} ${differences} ${tierTexts.get(tiers)}`;
}

/**
 * Computes one client's answer from the records of one type. Each script is one partial answer, the
 * weighted records together are one, and so are the fixed records. Several can be joined only if
 * none has failover or a choice.
 */
function computeOutcome(
  { converter, zone, type, evaluate }: Conversion,
  records: readonly SourceRecord[],
  client: Client,
): Outcome {
  for (const { problem } of records) if (problem !== undefined) throw new Unconvertible(problem);

  const readCode = (record: SourceRecord) => joinLuaScript(record, converter.settings);
  const include = (label: string) =>
    zone.luaRecordsOf(`${normalizeImportedName(label)}.${zone.name}.`).map(readCode);
  const answers = records.flatMap((record): Answer | [] => {
    if (record.kind !== "lua") return [];
    return evaluate!({ code: readCode(record), zone: zone.name, include }, client);
  });

  const weighted = records.filter(({ weight }) => weight !== undefined);
  if (weighted.some(({ kind }) => kind === "lua"))
    throw new Unconvertible("weights on LUA records are not supported");
  const fixed = records.filter(({ kind, weight }) => kind !== "lua" && weight === undefined);
  const items = weighted.map(({ content, weight = 1 }) => ({ value: content, weight }));
  const answerWithTier = (tier: Selection) => ({ tiers: [tier], differences: [] });
  if (weighted.length > 0) answers.push(answerWithTier({ kind: "random", count: 1, items }));
  if (fixed.length > 0)
    answers.push(answerWithTier(selectAllValues(fixed.map(({ content }) => content))));

  const ttl = Math.min(...records.map((record) => record.ttl));
  const isHost = records.some(({ kind }) => kind === "host");
  if (answers.length === 1) return { ...answers[0]!, ttl, isHost };

  const tiers = answers.flatMap((answer) => answer.tiers);
  if (tiers.length > answers.length || tiers.some(({ kind }) => kind !== "all")) {
    throw new Unconvertible(`it joins the answers of several ${type} records, of which one varies`);
  }
  const values = tiers.flatMap((tier) => tier.items.map(({ value }) => value));
  const differences = answers.flatMap((answer) => answer.differences);
  return { tiers: [selectAllValues(values)], differences, ttl, isHost };
}

/**
 * Converts the tiers to record sets. `endsEmpty` means that the name has no answer when all
 * addresses are down. Otherwise Azimuth falls back on the first tier, so a last tier that repeats
 * it is dropped.
 */
function buildRecordSets(
  conversion: Conversion,
  outcome: Outcome,
  endsEmpty: boolean,
): RecordSet[] {
  const { tiers, ttl: ttlSecs, isHost } = outcome;
  const isLastImplied =
    !endsEmpty &&
    tiers.length > 1 &&
    summarizeSelection(tiers[0]!) === summarizeSelection(tiers.at(-1)!);
  const usedTiers = (isLastImplied ? tiers.slice(0, -1) : tiers).filter(
    ({ items }) => items.length > 0,
  );

  return usedTiers.map((tier, i): RecordSet => {
    // Sorted, because rows may have the same set in different orders, and should share their pool.
    const items = tier.items.toSorted((a, b) => (a.value < b.value ? -1 : 1));
    const label = chooseLabel(items, i, usedTiers.length);
    const set = tierToSet(conversion, { ...tier, items }, isHost);
    return { ...set, ttlSecs, ...(label !== null && { label }) };
  });
}

const hasChecks = (items: Selection["items"]): boolean =>
  items.some(({ checks }) => checks !== undefined);

/**
 * Chooses the suffix for the id of a tier's pool, or null for none. A checked tier among more than
 * two is named after its first address. An unchecked tier after the first is the last resort.
 */
function chooseLabel(
  items: Selection["items"],
  tierIndex: number,
  tierCount: number,
): string | null {
  if (hasChecks(items)) return tierCount > 2 ? items[0]!.value : null;
  return tierIndex > 0 ? "last-resort" : null;
}

/** Converts one tier to a record set. `count` is the number of members in an answer. */
function tierToSet(
  { type, converter }: Conversion,
  { kind, count, items }: Selection,
  isHost: boolean,
): RecordSet {
  if (kind === "all" && !isHost && !hasChecks(items)) {
    const data = items.map(({ value }) => contentToRdata(type, value));
    return recordSetFromData(type, data);
  }

  const isNearest = kind === "nearest";
  const members = items.map(({ value, ...rest }): Member => {
    const site = isNearest && { site: locateSite(converter.databases(), value) };
    const data = isHost
      ? { host: normalizeImportedName(value) }
      : memberFromRecord(type, contentToRdata(type, value));
    return { ...data, ...rest, ...site };
  });
  return { members, choice: isNearest ? "random" : kind, answers: count, isNearest };
}

/**
 * Locates an address for `pickclosest`. PowerDNS assumes 0°, 0° for an address that its databases
 * lack.
 */
function locateSite(databases: Databases, address: string): ImportedPop {
  if (parseAddress(address) === null) throw new Unconvertible(`${address} is not an address`);
  const record = databases.lookUp(address).find(({ latitude }) => latitude !== null);
  if (record === undefined && databases.problem !== null) {
    throw new Unconvertible(`the place of ${address} is unknown, since ${databases.problem}`);
  }
  if (record === undefined) return { name: "unknown" };

  const name = (record.city || record.country || address).toLowerCase();
  return { name, latitude: record.latitude!, longitude: record.longitude! };
}

/** Converts the content of a PowerDNS record to zone file syntax. Throws Unconvertible. */
function contentToRdata(type: string, content: string): string {
  // Addresses take a fast path: each row repeats them, and the general parser is slow to start.
  const family = parseAddress(content)?.family;
  if (family !== undefined && type === (family === 4 ? "A" : "AAAA"))
    return normalizeAddressText(content);

  const number = typeNumber(type);
  if (number <= 0) throw new Unconvertible("Azimuth does not support this type");
  const text = type === "TXT" && !content.startsWith('"') ? `"${content}"` : content;
  const parsed = rdataFromText(number, text, ROOT_NAME);
  if ("error" in parsed) throw new Unconvertible(parsed.error);
  return rdataToText(number, parsed.rdata);
}
