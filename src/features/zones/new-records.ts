// SPDX-License-Identifier: Apache-2.0
/**
 * Builds the records of a new zone: those of the request, plus a SOA and NS records from the zone
 * template if the request has none. They are checked like a zone file, so an accepted zone can be
 * compiled.
 */

import { describeNonAsciiName, isAscii } from "../../dns/formats/record-data.ts";
import type { RecordNote } from "../../dns/formats/records.ts";
import { isMetaType, Type, typeText } from "../../dns/protocol/iana.ts";
import { equalName, nameFromText, nameToText, ROOT_NAME } from "../../dns/protocol/names.ts";
import { rdataFromText } from "../../dns/protocol/rdata-text.ts";
import { AS_NAMED, AS_STORED, checkRecords } from "../../dns/zone/check-records.ts";
import { rrsetToLines } from "../../dns/zone/master.ts";
import { indexZone, iterateRRsets } from "../../dns/zone/owner-index.ts";
import { equalRecords, type RRset, zoneOfRRsets } from "../../dns/zone/records.ts";
import { serialNewer, soaSerial, soaWithSerial } from "../../dns/zone/serial.ts";
import { buildIndexOfSteeredNames } from "../../reconciler/compile/steered-owners.ts";
import { nextCount } from "../../state/store/transaction.ts";
import { zoneTemplateFields } from "../../steering/resource/schema/schema-template.ts";
import type { ZoneTemplate } from "../../steering/resource/types.ts";
import { faultsToWarnings, INVALID, readGivenRecords, refuseZoneFaults } from "./given-records.ts";
import { makeZoneRefusal, type NewZone, type ZoneFailure } from "./resource.ts";

const LINES_MAX = 200;
/**
 * The octets of serial, refresh, retry, expire and minimum, which end the SOA RDATA (RFC 1035
 * §3.3.13).
 */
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

export function buildNewRecords(
  ...args: Parameters<typeof buildNewRecordsInSteps>
): NewRecords | ZoneFailure {
  const steps = buildNewRecordsInSteps(...args);
  for (let step = steps.next(); ; step = steps.next()) if (step.done) return step.value;
}

/**
 * Builds and checks the records, or returns a refusal. It yields between its passes over the
 * records, so that failover is not blocked.
 */
export function* buildNewRecordsInSteps(
  zone: string,
  request: Omit<NewZone, "settings" | "attributes">,
  { template, strict, lastSerial }: RecordRules,
): Generator<void, NewRecords | ZoneFailure> {
  const apex = nameFromText(zone)!;
  const supplied = yield* readGivenRecords(apex, request, strict);
  if ("outcome" in supplied) return supplied;

  // A meta type such as OPT or TSIG in the answer section makes a reply unreadable. In a text, the
  // scanner has already refused them.
  const metaSet = !request.wereServed && supplied.sets.find(({ type }) => isKnownMetaType(type));
  if (metaSet) {
    const detail = `${nameToText(metaSet.owner)} has ${typeText(metaSet.type)}, a type that a zone cannot contain`;
    return makeZoneRefusal(INVALID, [{ field: "records", detail }]);
  }

  // For an uploaded file, `nameservers` replace its NS records. Otherwise they may only supply
  // missing ones, in the next step. `isSet` means that they are already in the records.
  const { nameservers = [], converted } = request;
  const withNewServers = withNameservers(
    apex,
    supplied.sets,
    converted ? nameservers : [],
    template,
  );
  if ("outcome" in withNewServers) return withNewServers;
  const requestSets = withNewServers.sets;
  const completeSets = withTemplateRecords(apex, requestSets, template, {
    ...request,
    ...(withNewServers.isSet && { nameservers: [] }),
  });
  if ("outcome" in completeSets) return completeSets;
  yield;

  const value = zoneOfRRsets(apex, completeSets);
  yield;
  const index = indexZone(value);
  yield;
  // With `AS_NAMED`, an ALIAS that cannot be followed may be an error; with `AS_STORED` it is a
  // warning. The ALIAS records of a text have already been checked, together with their lines.
  const spelling = request.text !== undefined || request.wereServed ? AS_STORED : AS_NAMED;
  const steered = buildIndexOfSteeredNames(request.steered ?? []);
  const faults = checkRecords(value, index, { steered, spelling });
  yield;

  const unreported = faults.filter(({ detail }) => !supplied.reported.has(detail));
  const warnings = [...supplied.warnings, ...faultsToWarnings(unreported, request)];
  const notes = [...supplied.notes, ...withNewServers.notes];

  const serial = chooseFirstSerial(requestSets, request, lastSerial);
  const withSerial = (set: RRset): RRset =>
    set.type === Type.SOA
      ? { ...set, rdatas: [soaWithSerial(Uint8Array.from(set.rdatas[0]!), serial)] }
      : set;
  const sets = Array.from(iterateRRsets(value, index), withSerial);
  return refuseZoneFaults(faults, request, strict) ?? { sets, serial, warnings, notes };
}

/** Unassigned numbers in the range of meta types do no harm. */
function isKnownMetaType(type: number): boolean {
  return isMetaType(type) && typeText(type) !== `TYPE${type}`;
}

export function summarizeZoneContents(zone: string, sets: readonly RRset[]) {
  const apex = nameFromText(zone)!;
  const counts = new Map<number, number>();
  for (const { type, rdatas } of sets) counts.set(type, (counts.get(type) ?? 0) + rdatas.length);
  const types = Array.from(counts, ([type, records]) => ({ type: typeText(type), records }));

  const rank = ({ owner, type }: RRset) => (type === Type.SOA ? 0 : equalName(owner, apex) ? 1 : 2);
  const sortedSets = sets.toSorted((a, b) => rank(a) - rank(b)).values();
  const lines = sortedSets
    .flatMap((set) => rrsetToLines(set).trimEnd().split("\n"))
    .take(LINES_MAX);

  return {
    records: types.reduce((sum, { records }) => sum + records, 0),
    types: types.sort((a, b) => b.records - a.records),
    lines: [...lines],
  };
}

const REPLACED = "Replaced, because the zone gets new name servers";

/**
 * Replaces the NS records of the apex with `names`, and rebuilds the SOA from the template but
 * keeps its numbers. `isSet` is true if `names` is not empty and the sets had NS records to
 * replace.
 */
export function withNameservers(
  apex: Uint8Array,
  sets: readonly RRset[],
  names: readonly string[],
  template: ZoneTemplate,
): { sets: readonly RRset[]; notes: readonly RecordNote[]; isSet: boolean } | ZoneFailure {
  const findAtApex = (type: number) =>
    sets.find((set) => set.type === type && equalName(set.owner, apex));
  const [ns, soa] = [findAtApex(Type.NS), findAtApex(Type.SOA)];
  if (ns === undefined || names.length === 0) return { sets, notes: [], isSet: false };

  // From no records, the template makes exactly an NS set and a SOA, in this order.
  const fromTemplate = withTemplateRecords(apex, [], template, { nameservers: names });
  if ("outcome" in fromTemplate) return fromTemplate;
  const [newNs, newSoa] = fromTemplate as [RRset, RRset];
  if (equalRecords(ns, newNs)) return { sets, notes: [], isSet: true };

  const withOldNumbers = (old: RRset): RRset => {
    const rdata = Uint8Array.from(newSoa.rdatas[0]!);
    rdata.set(old.rdatas[0]!.subarray(-SOA_NUMBERS_SIZE), rdata.length - SOA_NUMBERS_SIZE);
    return { ...old, rdatas: [rdata] };
  };
  const lines = [ns, soa].flatMap((set) => (set ? rrsetToLines(set).trimEnd().split("\n") : []));
  return {
    sets: sets.map((set) => (set === ns ? newNs : set === soa ? withOldNumbers(set) : set)),
    notes: lines.map((record) => ({ reason: REPLACED, record })),
    isSet: true,
  };
}

function withTemplateRecords(
  apex: Uint8Array,
  sets: readonly RRset[],
  template: ZoneTemplate,
  { nameservers = [], mayLackNs = false }: NewZone,
): readonly RRset[] | ZoneFailure {
  const refuse = (field: string, detail: string): ZoneFailure =>
    makeZoneRefusal(INVALID, [{ field, detail }]);
  const findAtApex = (type: number): RRset | undefined =>
    sets.find((set) => set.type === type && equalName(set.owner, apex));
  const makeApexSet = (type: number, rdatas: readonly Uint8Array[]): RRset => {
    return { owner: apex, type, ttl: template.ttlSecs, rdatas };
  };

  const givenNs = findAtApex(Type.NS);
  if (givenNs !== undefined && nameservers.length > 0) {
    return refuse("nameservers", "cannot be combined with NS records at the apex");
  }
  for (const [i, name] of nameservers.entries()) {
    if (nameFromText(name) === null) return refuse(`nameservers.${i}`, "is not a domain name");
    if (!isAscii(name)) return refuse(`nameservers.${i}`, describeNonAsciiName(name));
  }

  const names = nameservers.length > 0 ? nameservers : template.nameservers;
  const ns =
    givenNs ??
    makeApexSet(
      Type.NS,
      names.map((name) => nameFromText(name)!),
    );
  if (ns.rdatas.length === 0 && !mayLackNs) {
    const detail = "is required, because a zone needs at least one name server";
    return refuse("nameservers", detail);
  }
  const withNs = givenNs === undefined && ns.rdatas.length > 0 ? [...sets, ns] : sets;

  if (findAtApex(Type.SOA) !== undefined) return withNs;
  const primary = template.primary ? nameFromText(template.primary)! : (ns.rdatas[0] ?? apex);
  const soa = rdataFromText(Type.SOA, formatSoa(apex, primary, template), ROOT_NAME);
  if ("error" in soa)
    return refuse("records", `needs a SOA, because none can be generated: ${soa.error}`);
  return [...withNs, makeApexSet(Type.SOA, [soa.rdata])];
}

function formatSoa(apex: Uint8Array, primary: Uint8Array, template: ZoneTemplate): string {
  const { contact, refreshSecs, retrySecs, expireSecs, negativeTtlSecs } = template;
  const mailbox = contact ?? `hostmaster@${nameToText(apex)}`;
  // The local part is one label, so its dots are escaped (RFC 1035 §8): `john.doe@example.org`
  // becomes `john\.doe.example.org`.
  const name = mailbox.replace(
    /^([^@]*)@\.?/,
    (_, local: string) => `${local.replaceAll(".", "\\.")}.`,
  );
  const times = [refreshSecs, retrySecs, expireSecs, negativeTtlSecs];
  // The serial 1 is a placeholder; see `chooseFirstSerial`.
  return `${nameToText(primary)} ${name} 1 ${times.join(" ")}`;
}

/**
 * Chooses the serial of a new zone. It must be newer than `last`, the serial of an earlier zone of
 * this name.
 */
function chooseFirstSerial(
  sets: readonly RRset[],
  { serialOf }: NewZone,
  last: number | null,
): number {
  const soa = sets.find(({ type }) => type === Type.SOA);
  const givenSerial = soa === undefined ? null : soaSerial(soa.rdatas[0]!);
  // Serial 0 is reserved for a zone without data.
  const wanted = (serialOf?.(givenSerial) ?? givenSerial) || 1;
  return last === null || serialNewer(wanted, last) ? wanted : nextCount(last);
}
