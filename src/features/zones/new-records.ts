// SPDX-License-Identifier: Apache-2.0
/**
 * The records of a new zone: those of the request, with a SOA and NS records from the template if it has
 * none. They are checked like a zone file, so a zone that is accepted can be compiled.
 */

import { isAscii, notAscii } from "../../dns/formats/record-data.ts";
import type { RecordNote } from "../../dns/formats/records.ts";
import { isMetaType, Type, typeText } from "../../dns/protocol/iana.ts";
import { equalName, nameFromText, nameToText, ROOT_NAME } from "../../dns/protocol/names.ts";
import { rdataFromText } from "../../dns/protocol/rdata-text.ts";
import { AS_NAMED, AS_STORED, checkRecords } from "../../dns/zone/check-records.ts";
import { linesOf } from "../../dns/zone/master.ts";
import { indexZone, rrsetsOf } from "../../dns/zone/owner-index.ts";
import { equalRecords, type RRset, zoneOfRRsets } from "../../dns/zone/records.ts";
import { serialNewer, soaSerial, soaWithSerial } from "../../dns/zone/serial.ts";
import { steeredIndex } from "../../reconciler/compile/steered-owners.ts";
import { nextCount } from "../../state/store/transaction.ts";
import { zoneTemplateFields } from "../../steering/resource/schema/schema-template.ts";
import type { ZoneTemplate } from "../../steering/resource/types.ts";
import { givenRecords, INVALID, refusalOf, warningsOf } from "./given-records.ts";
import { type NewZone, refused, type ZoneFailure } from "./resource.ts";

const LINES_MAX = 200;
/** Serial, refresh, retry, expire and minimum end its data (RFC 1035 §3.3.13). */
const SOA_NUMBERS_SIZE = 20;

export const DEFAULT_TEMPLATE: ZoneTemplate = zoneTemplateFields.parse({});

export interface NewRecords {
  readonly sets: readonly RRset[];
  readonly serial: number;
  readonly warnings: readonly string[];
  readonly notes: readonly RecordNote[];
}

export interface RecordRules {
  readonly template: ZoneTemplate;
  readonly strict: boolean;
  /** The last serial of an earlier zone of this name, which secondaries may still have; null for none. */
  readonly lastSerial: number | null;
}

export function newRecords(...given: Parameters<typeof newRecordSteps>): NewRecords | ZoneFailure {
  const steps = newRecordSteps(...given);
  for (let step = steps.next(); ; step = steps.next()) if (step.done) return step.value;
}

/** Yields between its passes over the records, so that failover can go on. */
export function* newRecordSteps(
  zone: string,
  request: Omit<NewZone, "settings" | "attributes">,
  { template, strict, lastSerial }: RecordRules,
): Generator<void, NewRecords | ZoneFailure> {
  const apex = nameFromText(zone)!;
  const read = yield* givenRecords(apex, request, strict);
  if ("outcome" in read) return read;
  // In a text the scanner has refused them. An OPT or TSIG among the answers makes a reply unreadable.
  const meta = !request.wereServed && read.sets.find(({ type }) => isKnownMetaType(type));
  if (meta) {
    const detail = `${nameToText(meta.owner)} has ${typeText(meta.type)}, a type that a zone cannot contain`;
    return refused(INVALID, [{ field: "records", detail }]);
  }

  const { nameservers = [], converted } = request;
  const own = withNameservers(apex, read.sets, converted ? nameservers : [], template);
  if ("outcome" in own) return own;
  const given = own.sets;
  const whole = withTemplate(apex, given, template, {
    ...request,
    ...(own.isSet && { nameservers: [] }),
  });
  if ("outcome" in whole) return whole;
  yield;
  const value = zoneOfRRsets(apex, whole);
  yield;
  const index = indexZone(value);
  yield;
  // The ALIAS records of a text were judged with their lines.
  const spelling = request.text !== undefined || request.wereServed ? AS_STORED : AS_NAMED;
  const steered = steeredIndex(request.steered ?? []);
  const faults = checkRecords(value, index, { steered, spelling });
  yield;
  const unreported = faults.filter(({ detail }) => !read.reported.has(detail));
  const warnings = [...read.warnings, ...warningsOf(unreported, request)];
  const notes = [...read.notes, ...own.notes];
  const serial = firstSerial(given, request, lastSerial);
  const withSerial = (set: RRset): RRset =>
    set.type === Type.SOA
      ? { ...set, rdatas: [soaWithSerial(Uint8Array.from(set.rdatas[0]!), serial)] }
      : set;
  const sets = Array.from(rrsetsOf(value, index), withSerial);
  return refusalOf(faults, request, strict) ?? { sets, serial, warnings, notes };
}

/** Unassigned numbers in the range of meta types do no harm, and release 0.4.0 served them. */
function isKnownMetaType(type: number): boolean {
  return isMetaType(type) && typeText(type) !== `TYPE${type}`;
}

/** What a dry run shows of the records. */
export function contentsOf(zone: string, sets: readonly RRset[]) {
  const apex = nameFromText(zone)!;
  const counts = new Map<number, number>();
  for (const { type, rdatas } of sets) counts.set(type, (counts.get(type) ?? 0) + rdatas.length);
  const types = Array.from(counts, ([type, records]) => ({ type: typeText(type), records }));
  const rank = ({ owner, type }: RRset) => (type === Type.SOA ? 0 : equalName(owner, apex) ? 1 : 2);
  const first = sets.toSorted((a, b) => rank(a) - rank(b)).values();
  const lines = first.flatMap((set) => linesOf(set).trimEnd().split("\n")).take(LINES_MAX);
  return {
    records: types.reduce((sum, { records }) => sum + records, 0),
    types: types.sort((a, b) => b.records - a.records),
    lines: [...lines],
  };
}

const REPLACED = "Replaced, because the zone gets new name servers";

/**
 * Puts these name servers in the place of those that the sets have, also in the SOA, whose numbers stay.
 * `isSet`: there were some to replace.
 */
export function withNameservers(
  apex: Uint8Array,
  sets: readonly RRset[],
  names: readonly string[],
  template: ZoneTemplate,
): { sets: readonly RRset[]; notes: readonly RecordNote[]; isSet: boolean } | ZoneFailure {
  const atApex = (type: number) =>
    sets.find((one) => one.type === type && equalName(one.owner, apex));
  const [ns, soa] = [atApex(Type.NS), atApex(Type.SOA)];
  if (ns === undefined || names.length === 0) return { sets, notes: [], isSet: false };
  const made = withTemplate(apex, [], template, { nameservers: names });
  if ("outcome" in made) return made;
  const [newNs, newSoa] = made as [RRset, RRset];
  if (equalRecords(ns, newNs)) return { sets, notes: [], isSet: true };
  const withNumbers = (old: RRset): RRset => {
    const rdata = Uint8Array.from(newSoa.rdatas[0]!);
    rdata.set(old.rdatas[0]!.subarray(-SOA_NUMBERS_SIZE), rdata.length - SOA_NUMBERS_SIZE);
    return { ...old, rdatas: [rdata] };
  };
  const lines = [ns, soa].flatMap((set) => (set ? linesOf(set).trimEnd().split("\n") : []));
  return {
    sets: sets.map((set) => (set === ns ? newNs : set === soa ? withNumbers(set) : set)),
    notes: lines.map((record) => ({ reason: REPLACED, record })),
    isSet: true,
  };
}

function withTemplate(
  apex: Uint8Array,
  given: readonly RRset[],
  template: ZoneTemplate,
  { nameservers = [], mayLackNs = false }: NewZone,
): readonly RRset[] | ZoneFailure {
  const refuse = (field: string, detail: string): ZoneFailure =>
    refused(INVALID, [{ field, detail }]);
  const atApex = (type: number): RRset | undefined =>
    given.find((one) => one.type === type && equalName(one.owner, apex));
  const made = (type: number, rdatas: readonly Uint8Array[]): RRset => {
    return { owner: apex, type, ttl: template.ttlSecs, rdatas };
  };
  const own = atApex(Type.NS);
  if (own !== undefined && nameservers.length > 0) {
    return refuse("nameservers", "cannot be combined with NS records at the apex");
  }
  for (const [i, name] of nameservers.entries()) {
    if (nameFromText(name) === null) return refuse(`nameservers.${i}`, "is not a domain name");
    if (!isAscii(name)) return refuse(`nameservers.${i}`, notAscii(name));
  }
  const names = nameservers.length > 0 ? nameservers : template.nameservers;
  const ns =
    own ??
    made(
      Type.NS,
      names.map((name) => nameFromText(name)!),
    );
  if (ns.rdatas.length === 0 && !mayLackNs) {
    const detail = "is missing, and neither the records nor zoneTemplate have name servers";
    return refuse("nameservers", detail);
  }
  const withNs = own === undefined && ns.rdatas.length > 0 ? [...given, ns] : given;
  if (atApex(Type.SOA) !== undefined) return withNs;
  const primary = template.primary ? nameFromText(template.primary)! : (ns.rdatas[0] ?? apex);
  const soa = rdataFromText(Type.SOA, soaText(apex, primary, template), ROOT_NAME);
  if ("error" in soa)
    return refuse("records", `needs a SOA, because none can be generated: ${soa.error}`);
  return [...withNs, made(Type.SOA, [soa.rdata])];
}

function soaText(apex: Uint8Array, primary: Uint8Array, template: ZoneTemplate): string {
  const { contact, refreshSecs, retrySecs, expireSecs, negativeTtlSecs } = template;
  const mailbox = contact ?? `hostmaster@${nameToText(apex)}`;
  // RFC 1035 §8: the local part is one label.
  const name = mailbox.replace(
    /^([^@]*)@\.?/,
    (_, local: string) => `${local.replaceAll(".", "\\.")}.`,
  );
  const times = [refreshSecs, retrySecs, expireSecs, negativeTtlSecs];
  return `${nameToText(primary)} ${name} 1 ${times.join(" ")}`;
}

function firstSerial(given: readonly RRset[], { serialOf }: NewZone, last: number | null): number {
  const soa = given.find(({ type }) => type === Type.SOA);
  const own = soa === undefined ? null : soaSerial(soa.rdatas[0]!);
  // Serial 0 stands for a zone without data.
  const wanted = (serialOf?.(own) ?? own) || 1;
  return last === null || serialNewer(wanted, last) ? wanted : nextCount(last);
}
