// SPDX-License-Identifier: Apache-2.0
/**
 * Converts a name whose records depend on the client, on chance or on health: a service of the geoip
 * backend, weighted records, or LUA. A type that is the same for all clients becomes plain records.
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
  memberOf,
  type RecordSet,
  type SteeredName,
  setOf,
} from "../../../steering/translate/form.ts";
import {
  type Draft,
  type DraftZone,
  ImportError,
  note,
  type Place,
  readIncluded,
  wireName,
} from "../draft.ts";
import { readText } from "../read.ts";
import { describeShorterDenial } from "../reflect.ts";
import { isOn, type Settings } from "./access.ts";
import { type Client, classify, Unconvertible } from "./clients.ts";
import { filesIn } from "./conf.ts";
import { type Databases, readDatabases } from "./geography.ts";
import {
  type Answer,
  allOf,
  type Evaluate,
  openEvaluator,
  outlineOf,
  type Selection,
} from "./lua/evaluate.ts";
import { plainAddress } from "./lua/functions.ts";
import { type SourceRecord, scriptOf } from "./record.ts";
import { isReflecting, writeReflectLine } from "./reflect.ts";

/** What all zones of a server share. */
export interface Converter {
  readonly draft: Draft;
  readonly settings: Settings;
  /** Where relative paths begin. */
  readonly folder: string;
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
    databases: () => (databases ??= readDatabases(settings.get("geoip-database-files"), folder)),
    evaluator: () =>
      (evaluator ??= openEvaluator(
        libraryOf(draft, settings, folder),
        settings.get("lua-health-checks-interval"),
      )),
  };
}

/** Without it, the scripts that need it are lost. */
function libraryOf(draft: Draft, settings: Settings, folder: string): readonly string[] {
  const own = settings.get("lua-global-include-dir");
  try {
    const files = own ? filesIn(resolve(folder, own), /\.lua$/) : [];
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
  /** Those of a name, for `include`. */
  luaRecordsOf(owner: string): readonly SourceRecord[];
}

/** From an SOA whose times are numbers. */
export const negativeTtlOf = (soa: SourceRecord | undefined): number =>
  Math.min(soa?.ttl ?? 0, Number(soa?.content.trim().split(/\s+/).at(-1)) || 0);

export const steeredRow = (steer: NonNullable<DraftZone["steer"]>): DraftZone =>
  Object.keys(steer).length > 0 ? { steer } : {};

export interface SourceName {
  readonly at: Place;
  /** Absolute, lower case, with the final dot. */
  readonly owner: string;
  /** Throws Unconvertible. */
  recordsFor(client: Client): readonly SourceRecord[];
  /** The same without CNAMEs, for a name that is one for some clients only. */
  flatFor?(client: Client): readonly SourceRecord[];
}

export interface ConvertedName {
  /** For the zone file. */
  readonly lines: string[];
  readonly steered: SteeredName[];
}

export function say(
  { draft }: Converter,
  zone: SourceZone,
  { at, owner }: Pick<SourceName, "at" | "owner">,
  kind: "lost" | "approximated",
  text: string,
): void {
  const name = wireName(owner);
  note(draft, at, `${name}: ${text}`, { kind, zone: zone.name, name });
}

export async function convertName(
  converter: Converter,
  zone: SourceZone,
  name: SourceName,
): Promise<ConvertedName> {
  const converted: ConvertedName = { lines: [], steered: [] };
  const attempt = (what: string, convert: () => void): boolean => {
    try {
      convert();
      return true;
    } catch (error) {
      if (!(error instanceof Unconvertible)) throw error;
      say(converter, zone, name, "lost", `${what} is left out: ${error.message}`);
      return false;
    }
  };
  const variants: (readonly SourceRecord[])[] = [];
  attempt("it", () => {
    variants.push(...classify(converter.databases, name.recordsFor, JSON.stringify).rows.values());
  });
  const isAlias = (all: readonly SourceRecord[]) => all.some(({ type }) => type === "CNAME");
  const { flatFor, ...plain } = name;
  if (
    flatFor &&
    variants.some(isAlias) &&
    variants.some((all) => all.length > 0 && !isAlias(all))
  ) {
    return convertName(converter, zone, { ...plain, recordsFor: flatFor });
  }
  const hasLua = variants.flat().some(({ kind }) => kind === "lua");
  if (hasLua && !zone.hasLua) {
    const text = `zone ${zone.name}: its LUA records are left out: PowerDNS does not run them`;
    note(converter.draft, { ...name.at, line: 0 }, text, { kind: "none" });
  }
  const evaluate = hasLua && zone.hasLua ? await converter.evaluator() : null;
  const isServed = ({ kind }: SourceRecord): boolean => kind !== "lua" || evaluate !== null;
  const types = new Set(variants.flatMap((all) => all.filter(isServed).map(({ type }) => type)));
  // Such a record is only there to be included.
  if (types.delete("LUA") && types.size === 0) {
    const text =
      "it has only LUA code that other records include, so it gets NXDOMAIN instead of an empty answer";
    say(converter, zone, name, "approximated", text);
  }
  const reflecting: SourceRecord[] = [];
  for (const type of types) {
    const own = (all: readonly SourceRecord[]) =>
      all.filter((one) => one.type === type && isServed(one));
    const isAlike = new Set(variants.map((all) => JSON.stringify(own(all)))).size === 1;
    const usual = own(variants[0]!);
    if (isAlike && usual.length === 1 && isReflecting(usual[0]!)) {
      const loss = `${type} is left out: it uses ${usual[0]!.content}, which cannot be signed in advance`;
      if (zone.isSigned) say(converter, zone, name, "lost", loss);
      else reflecting.push(usual[0]!);
      continue;
    }
    const recordsFor = (client: Client) => own(isAlike ? variants[0]! : name.recordsFor(client));
    const conversion = { converter, zone, type, evaluate };
    const isDone = attempt(type, () => {
      if (type === "CNAME" && types.size > 1) throw new Unconvertible("the name has other records");
      convertType(conversion, { ...name, recordsFor }, converted);
    });
    const fixed = usual.filter(({ kind }) => kind !== "lua");
    if (isDone || !isAlike || !hasLua || type === "CNAME" || fixed.length === 0) continue;
    attempt(type, () => convertType(conversion, { ...name, recordsFor: () => fixed }, converted));
  }
  if (reflecting.length > 0)
    converted.lines.push(writeReflectLine(name.owner, reflecting, converter.settings));
  const ttls = reflecting.map(({ ttl }) => ttl);
  const denial = describeShorterDenial(Math.min(...ttls), zone.negativeTtlSecs);
  if (denial !== null && reflecting.some(({ type }) => type !== "TXT"))
    say(converter, zone, name, "approximated", denial);
  if (new Set(ttls).size > 1)
    say(
      converter,
      zone,
      name,
      "approximated",
      "all records that return the client's address get the lowest of their TTLs",
    );
  return converted;
}

interface Conversion {
  readonly converter: Converter;
  readonly zone: SourceZone;
  readonly type: string;
  readonly evaluate: Evaluate | null;
}

interface Outcome extends Answer {
  readonly ttl: number;
  readonly isHost: boolean;
}

const APPROXIMATIONS: Readonly<Record<string, string>> = {
  sticky:
    "the hash function is different, so clients may get another address than from PowerDNS, and then keep it",
  name: "the hash function is different, so names may get another address than from PowerDNS, and then keep it",
  nearest: "distances are measured in another way, so some clients get another address",
};

function convertType(conversion: Conversion, name: SourceName, out: ConvertedName): void {
  const { converter, zone, type } = conversion;
  const { at, owner } = name;
  const outcomeFor = (client: Client) => outcomeOf(conversion, name.recordsFor(client), client);
  const classes = classify(converter.databases, outcomeFor, keyOf);
  const outcomes = [...classes.rows.values()];
  const usual = outcomes[0]!;
  const isPlain = usual.tiers.length === 1 && usual.tiers[0]!.kind === "all" && !usual.isHost;
  const selections = outcomes.flatMap(({ tiers }) => tiers);
  if (isPlain && outcomes.every((one) => keyOf(one) === keyOf(usual))) {
    const data = usual.tiers[0]!.items.map(({ value }) => dataOf(type, value));
    out.lines.push(...data.map((one) => `${owner} ${usual.ttl} IN ${type} ${one}\n`));
  } else {
    if (UNSTEERED.test(type)) throw new Unconvertible("this type cannot be steered");
    const isEmpty = ({ tiers }: Outcome): boolean => tiers.at(-1)!.items.length === 0;
    const endsEmpty = outcomes.some((one) => one.tiers.length > 1 && isEmpty(one));
    const rows = [...classes.rows].map(
      ([row, one]) => [row, setsOf(conversion, one, endsEmpty)] as const,
    );
    const isNearest = selections.some(({ kind }) => kind === "nearest");
    out.steered.push({
      at,
      owner,
      types: [type],
      route: { rows: new Map(rows) },
      geography: { ...classes.geography, ...(isNearest && converter.databases().files) },
      ttlSecs: (outcomes.find((one) => one.tiers[0]!.items.length > 0) ?? usual).ttl,
      ...(outcomes.some(isEmpty) && { negativeTtlSecs: zone.negativeTtlSecs }),
      ...(endsEmpty && { allDown: "none" }),
      byResolver: !isOn(converter.settings, "edns-subnet-processing"),
    });
  }
  const differences = [
    ...classes.differences,
    ...outcomes.flatMap((one) => one.differences),
    ...selections.flatMap(({ kind }) => APPROXIMATIONS[kind] ?? []),
  ];
  for (const text of differences) say(converter, zone, name, "approximated", text);
}

const UNSTEERED = /^(?:NS|SOA|DNAME|ALIAS|C?DS|C?DNSKEY|RRSIG|NSEC.*)$/;

/** Thousands of regions share a few answers of a script. */
const keys = new WeakMap<Answer["tiers"], string>();

function keyOf({ tiers, ttl, isHost, differences }: Outcome): string {
  if (!keys.has(tiers)) keys.set(tiers, JSON.stringify(tiers));
  return `${ttl} ${isHost} ${differences} ${keys.get(tiers)}`;
}

function outcomeOf(
  { converter, zone, type, evaluate }: Conversion,
  records: readonly SourceRecord[],
  client: Client,
): Outcome {
  for (const { problem } of records) if (problem !== undefined) throw new Unconvertible(problem);
  const codeOf = (record: SourceRecord) => scriptOf(record, converter.settings);
  const include = (label: string) =>
    zone.luaRecordsOf(`${wireName(label)}.${zone.name}.`).map(codeOf);
  const answers = records.flatMap((record): Answer | [] => {
    if (record.kind !== "lua") return [];
    return evaluate!({ code: codeOf(record), zone: zone.name, include }, client);
  });
  const drawn = records.filter(({ weight }) => weight !== undefined);
  if (drawn.some(({ kind }) => kind === "lua"))
    throw new Unconvertible("weights on LUA records are not supported");
  const fixed = records.filter(({ kind, weight }) => kind !== "lua" && weight === undefined);
  const items = drawn.map(({ content, weight = 1 }) => ({ value: content, weight }));
  const only = (tier: Selection) => ({ tiers: [tier], differences: [] });
  if (drawn.length > 0) answers.push(only({ kind: "random", count: 1, items }));
  if (fixed.length > 0) answers.push(only(allOf(fixed.map(({ content }) => content))));
  const ttl = Math.min(...records.map((record) => record.ttl));
  const isHost = records.some(({ kind }) => kind === "host");
  if (answers.length === 1) return { ...answers[0]!, ttl, isHost };
  const tiers = answers.flatMap((answer) => answer.tiers);
  if (tiers.length > answers.length || tiers.some(({ kind }) => kind !== "all")) {
    throw new Unconvertible(`it joins the answers of several ${type} records, of which one varies`);
  }
  const values = tiers.flatMap((tier) => tier.items.map(({ value }) => value));
  const differences = answers.flatMap((answer) => answer.differences);
  return { tiers: [allOf(values)], differences, ttl, isHost };
}

/** `endsEmpty`: the name has no answer when all is down. Otherwise that is the first tier. */
function setsOf(conversion: Conversion, outcome: Outcome, endsEmpty: boolean): RecordSet[] {
  const { type, converter } = conversion;
  const { tiers, ttl: ttlSecs, isHost } = outcome;
  const isImplied =
    !endsEmpty && tiers.length > 1 && outlineOf(tiers[0]!) === outlineOf(tiers.at(-1)!);
  const own = (isImplied ? tiers.slice(0, -1) : tiers).filter(({ items }) => items.length > 0);
  return own.map(({ kind, count, items: listed }, i): RecordSet => {
    // Rows have the same sets in other orders, and should share their pools.
    const items = listed.toSorted((a, b) => (a.value < b.value ? -1 : 1));
    const isChecked = items.some(({ checks }) => checks !== undefined);
    const isAmongMany = isChecked && own.length > 2;
    const label = isAmongMany ? items[0]!.value : i > 0 && !isChecked ? "last-resort" : null;
    const common = { ttlSecs, ...(label !== null && { label }) };
    if (kind === "all" && !isHost && !isChecked) {
      const data = items.map(({ value }) => dataOf(type, value));
      return { ...setOf(type, data), ...common };
    }
    const members = items.map(({ value, ...rest }): Member => {
      const site = kind === "nearest" && { site: siteOf(converter.databases(), value) };
      const data = isHost ? { host: wireName(value) } : memberOf(type, dataOf(type, value));
      return { ...data, ...rest, ...site };
    });
    const isNearest = kind === "nearest";
    return { members, choice: isNearest ? "random" : kind, answers: count, isNearest, ...common };
  });
}

/** PowerDNS takes an address that its databases lack to be at 0°, 0°. */
function siteOf(databases: Databases, address: string): ImportedPop {
  if (parseAddress(address) === null) throw new Unconvertible(`${address} is not an address`);
  const found = databases.lookUp(address).find(({ latitude }) => latitude !== null);
  if (found === undefined && databases.problem !== null) {
    throw new Unconvertible(`the place of ${address} is unknown, since ${databases.problem}`);
  }
  if (found === undefined) return { name: "unknown" };
  const name = (found.city || found.country || address).toLowerCase();
  return { name, latitude: found.latitude!, longitude: found.longitude! };
}

/** A content as the data of a zone file. Throws Unconvertible. */
function dataOf(type: string, content: string): string {
  // Each row of a script repeats its addresses, and the reader of all types is slow to start.
  const family = parseAddress(content)?.family;
  if (family !== undefined && type === (family === 4 ? "A" : "AAAA")) return plainAddress(content);
  const number = typeNumber(type);
  if (number <= 0) throw new Unconvertible("Azimuth does not support this type");
  const text = type === "TXT" && !content.startsWith('"') ? `"${content}"` : content;
  const read = rdataFromText(number, text, ROOT_NAME);
  if ("error" in read) throw new Unconvertible(read.error);
  return rdataToText(number, read.rdata);
}
