// SPDX-License-Identifier: Apache-2.0
/**
 * The records of a new zone: those of the request, with a SOA and NS records from the template if it has
 * none. They are checked like a zone file, so a zone that is accepted can be compiled.
 */

import { type Fault, severityOf } from "../../base/faults.ts";
import { NEW_RECORDS_MAX } from "../../base/new-zone.ts";
import { steeredIndex } from "../../compile/steered-owners.ts";
import { Type, typeText } from "../../dns/iana.ts";
import { equalName, isSubdomain, nameFromText, nameToText, ROOT_NAME } from "../../dns/names.ts";
import { rdataFromText } from "../../dns/rdata-text.ts";
import { zoneTemplateFields } from "../../resource/schema-template.ts";
import type { ZoneTemplate } from "../../resource/types.ts";
import { nextCount } from "../../store/transaction.ts";
import { checkZone } from "../../zone/check.ts";
import { withNewlines } from "../../zone/encoding.ts";
import { linesOf } from "../../zone/master.ts";
import { indexZone, rrsetsOf } from "../../zone/owner-index.ts";
import { type RRset, zoneOfRRsets } from "../../zone/records.ts";
import { scanZone } from "../../zone/scan.ts";
import { serialNewer, soaSerial, soaWithSerial } from "../../zone/serial.ts";
import { refusesStrict } from "../../zone/strict.ts";
import { isAscii, notAscii } from "./record-data.ts";
import { type NewZone, refused, type ZoneFailure } from "./resource.ts";

const WARNINGS_MAX = 20;
const LINES_MAX = 200;

/** Their signatures would not survive the first change. */
const SIGNING_TYPES: ReadonlySet<number> = new Set([Type.RRSIG, Type.NSEC, Type.NSEC3]);
const SIGNER_TYPES: ReadonlySet<number> = new Set([
  ...SIGNING_TYPES,
  Type.NSEC3PARAM,
  Type.DNSKEY,
  Type.CDS,
  Type.CDNSKEY,
  Type.ZONEMD,
]);
const FROM_TEMPLATE: ReadonlySet<string> = new Set(["ZONE_NO_SOA", "ZONE_NO_NS"]);
const OF_SIGNATURES = /^ZONE_(DENIAL|NSEC3|RRSIG|UNSIGNED)/;
const INVALID = "The records of the zone are not valid";

export const DEFAULT_TEMPLATE: ZoneTemplate = zoneTemplateFields.parse({});

export interface NewRecords {
  readonly sets: readonly RRset[];
  readonly serial: number;
  readonly warnings: readonly string[];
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
  const field = request.text === undefined ? "records" : "text";
  const refuse = (detail: string): ZoneFailure => refused(INVALID, [{ field, detail }]);
  const refusalOf = (faults: readonly Fault[]): ZoneFailure | null => {
    const wrong = faults.filter(
      (one) => severityOf(one) === "error" || (strict && refusesStrict(one)),
    );
    const errors = wrong.map((one) => ({ field, detail: faultText(one) }));
    return errors.length === 0 ? null : refused(INVALID, errors);
  };
  if (request.text !== undefined && request.sets?.length) return refuse("cannot go with records");
  const isUnsigned = request.dropSignatures === true;
  const read = request.text === undefined ? null : yield* readText(apex, request.text, isUnsigned);
  const unread = refusalOf(read?.faults ?? []);
  if (unread !== null) return unread;
  const given = (read?.sets ?? request.sets ?? []).filter(
    ({ type, rdatas }) => rdatas.length > 0 && !(isUnsigned && SIGNER_TYPES.has(type)),
  );
  const count = given.reduce((sum, { rdatas }) => sum + rdatas.length, 0);
  if (count > NEW_RECORDS_MAX) return refuse(`has more than ${NEW_RECORDS_MAX} records`);
  const signing = given.find(({ type }) => SIGNING_TYPES.has(type));
  if (signing !== undefined) {
    return refuse(
      `has ${typeText(signing.type)}: a signed zone needs a file or primaries, or dropSignatures`,
    );
  }
  const whole = withTemplate(apex, given, template, request);
  if ("outcome" in whole) return whole;
  yield;
  const value = zoneOfRRsets(apex, whole);
  yield;
  const index = indexZone(value);
  yield;
  const faults = checkZone(value, index, steeredIndex(request.steered ?? []));
  yield;
  const warnings = (read?.faults ?? faults).slice(0, WARNINGS_MAX).map(faultText);
  const serial = firstSerial(given, request, lastSerial);
  const withSerial = (set: RRset): RRset =>
    set.type === Type.SOA
      ? { ...set, rdatas: [soaWithSerial(Uint8Array.from(set.rdatas[0]!), serial)] }
      : set;
  return (
    refusalOf(faults) ?? { sets: Array.from(rrsetsOf(value, index), withSerial), serial, warnings }
  );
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

function faultText({ place, detail }: Fault): string {
  return place.line > 0 ? `line ${place.line}: ${detail}` : detail;
}

/** Checked as it is, because only here its faults have lines. */
function* readText(apex: Uint8Array, text: string, isUnsigned: boolean) {
  const options = { apex, file: "", recordsMax: NEW_RECORDS_MAX };
  const { value, faults } = scanZone(withNewlines(new TextEncoder().encode(text)), options);
  yield;
  const index = indexZone(value);
  yield;
  const found = checkZone(value, index).filter(
    ({ key }) => !FROM_TEMPLATE.has(key) && !(isUnsigned && OF_SIGNATURES.test(key)),
  );
  yield;
  const sets = [...rrsetsOf(value, index)].filter(({ owner }) => isSubdomain(owner, apex));
  return { sets, faults: [...faults, ...found] };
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
    return refuse("nameservers", "cannot go with NS records at the apex");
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
  if ("error" in soa) return refuse("records", `needs a SOA, as none can be made: ${soa.error}`);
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
