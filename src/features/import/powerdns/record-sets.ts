// SPDX-License-Identifier: Apache-2.0
/**
 * Converts one type of a PowerDNS name to the record sets of a steered name, or to plain records if
 * it is the same for all clients. A tier is one step of failover.
 */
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
} from "../../../steering/translate/form.ts";
import { normalizeImportedName } from "../draft.ts";
import { isOn } from "./access.ts";
import { type Client, classifyClients, Unconvertible } from "./clients.ts";
import {
  type ConvertedName,
  type Converter,
  notePdnsName,
  type SourceName,
  type SourceZone,
} from "./converter.ts";
import type { Databases } from "./geography.ts";
import {
  type Answer,
  type Evaluate,
  type Selection,
  selectAllValues,
  summarizeSelection,
} from "./lua/evaluate.ts";
import { normalizeAddressText } from "./lua/functions.ts";
import { joinLuaScript, type SourceRecord } from "./record.ts";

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
export function convertType(conversion: Conversion, name: SourceName, out: ConvertedName): void {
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
