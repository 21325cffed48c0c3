// SPDX-License-Identifier: Apache-2.0
/**
 * Converts the RRsets that the API of PowerDNS returns to a zone file, and the LUA records among
 * them to policies. A LUA record that octoDNS wrote (a dynamic record) is converted from the
 * description in its comment. Any other is run as a script.
 *
 * Invariant
 *   Z1  Each record is served, or is both a comment in the file and a note.
 */
import { OCTODNS } from "../../../base/common/limited-endpoint.ts";
import { Type, typeNumber } from "../../../dns/protocol/iana.ts";
import {
  equalName,
  isSubdomain,
  lowerName,
  nameFromText,
  nameToText,
  ROOT_NAME,
} from "../../../dns/protocol/names.ts";
import { rdataFromText } from "../../../dns/protocol/rdata-text.ts";
import { rrsetToLines } from "../../../dns/zone/master.ts";
import { soaWithSerial } from "../../../dns/zone/serial.ts";
import { parseDynamicRecord } from "../../../steering/translate/octodns/dynamic.ts";
import {
  buildDynamicPolicyId,
  buildDynamicRows,
  POP_ROW,
} from "../../../steering/translate/octodns/dynamic-rows.ts";
import { SharedMaps } from "../../../steering/translate/octodns/shared-maps.ts";
import { type Draft, type Effect, normalizeImportedName, note } from "../draft.ts";
import type { ZoneSource } from "./access.ts";
import type { ZoneData } from "./client.ts";
import type { Converter } from "./converter.ts";
import { convertLuaNames } from "./lua/names.ts";
import { toAbsolutePdnsName } from "./zone-text.ts";

/**
 * The types that are left out of a signed zone. PowerDNS keeps no NSEC of a zone that was signed
 * elsewhere, so its signatures would be of no use.
 */
export const SIGNING_TYPES: ReadonlySet<string> = new Set(["RRSIG", "NSEC", "NSEC3", "NSEC3PARAM"]);

export interface ZoneFile {
  readonly text: string;
  readonly steer: Readonly<Record<string, string | object>>;
}

type RRset = ZoneData["rrsets"][number];

/** Returns null if the zone has no SOA, in which case PowerDNS does not serve it either. */
export async function convertRecords(
  converter: Converter,
  source: ZoneSource,
  apex: Uint8Array,
  zone: ZoneData,
): Promise<ZoneFile | null> {
  const { draft } = source;
  const isSoa = ({ name, type, records }: RRset): boolean =>
    type === "SOA" &&
    equalName(lowerName(nameFromText(name) ?? ROOT_NAME), apex) &&
    records.some(({ disabled }) => !disabled);
  if (!zone.rrsets.some(isSoa)) return null;

  const steer: Record<string, object> = {};
  const hasDynamics = zone.rrsets.some(({ type }) => type === "LUA");
  // The policies of dynamic records share their maps, which `finish` completes below.
  const maps = hasDynamics ? new SharedMaps(draft.steering.maps, draft.steering.policies) : null;
  const lines = zone.account ? [`; account: ${JSON.stringify(zone.account)}\n`] : [];

  // PowerDNS lists the RRsets in reverse order. The SOA must come first.
  const rrsets = zone.rrsets.toReversed().sort((a, b) => Number(isSoa(b)) - Number(isSoa(a)));
  const addressed = listNamesWithAddresses(rrsets);
  const scripts = await convertLuaNames(converter, source, listServed(source, apex, rrsets));

  const serial = zone.edited_serial;
  const output = { source, apex, serial, addressed, scripts, maps, lines, steer };
  for (const rrset of rrsets) addRRset(output, rrset);

  const changed = maps?.finish();
  for (const map of changed?.maps ?? []) draft.steering.maps.set(...map);
  for (const policy of changed?.policies ?? []) draft.steering.policies.set(...policy);
  return { text: [...lines, ...scripts.lines].join(""), steer: { ...scripts.steer, ...steer } };
}

/** Lists the enabled records in the zone, without those of octoDNS. */
function listServed({ at }: ZoneSource, apex: Uint8Array, rrsets: readonly RRset[]) {
  const served = rrsets.flatMap(({ name, type, ttl, records }) =>
    records
      .filter(({ content, disabled }) => !disabled && !isOfOctoDns(content))
      .map(({ content }) => ({ at, owner: toAbsolutePdnsName(name, "."), type, ttl, content })),
  );
  return served.filter(({ owner }) => isSubdomain(nameFromText(owner) ?? ROOT_NAME, apex));
}

/** The state of the conversion of one zone. Records are added to `lines`, `steer` and `maps`. */
interface Output {
  readonly source: ZoneSource;
  readonly apex: Uint8Array;
  /** With SOA-EDIT, secondaries have seen this serial instead of the stored one. */
  readonly serial: ZoneData["edited_serial"];
  /** The names that have A or AAAA records. */
  readonly addressed: ReadonlySet<string>;
  /**
   * The result for the scripts. `replaces` is true for a record that it takes the place of, and
   * `steers` for a name that it has steered.
   */
  readonly scripts: Awaited<ReturnType<typeof convertLuaNames>>;
  /** Null if the zone has no LUA record. */
  readonly maps: SharedMaps | null;
  readonly lines: string[];
  readonly steer: Record<string, object>;
}

function addRRset(output: Output, rrset: RRset): void {
  for (const { account, content } of rrset.comments) {
    output.lines.push(`; ${JSON.stringify(account === "" ? content : `${account}: ${content}`)}\n`);
  }

  const owner = lowerName(nameFromText(rrset.name) ?? ROOT_NAME);
  const type = typeNumber(rrset.type);
  for (const { content, disabled } of rrset.records) {
    const why = disabled ? "it is disabled" : addRecord(output, rrset, owner, type, content);
    if (why === null) continue;

    output.lines.push(`; left out: ${quoteRecord(rrset, content)}\n`);
    noteLeftOut(output, rrset, disabled, why);
  }
}

/** Adds one record. Returns the reason if it is left out, and otherwise null. */
function addRecord(
  output: Output,
  rrset: RRset,
  owner: Uint8Array,
  type: number,
  content: string,
): string | null {
  const { source, apex, serial, addressed, scripts, maps, lines, steer } = output;
  const { name, type: typeName, ttl } = rrset;
  if (!isSubdomain(owner, apex)) return "it is not in the zone";
  if (typeName === "LUA" && isOfOctoDns(content)) {
    if (scripts.steers(nameToText(owner))) return "the name has other LUA records";
    return addDynamic(source.draft, maps!, steer, { apex, owner, ttl, content });
  }

  // The record is served through `scripts`, so the file keeps it only as a comment.
  if (scripts.replaces({ owner: nameToText(owner), type: typeName })) {
    lines.push(`; ${quoteRecord(rrset, content)}\n`);
    return null;
  }

  if (type === Type.ALIAS && addressed.has(name)) return "the name has addresses of its own";
  if (type <= 0) return "Azimuth does not support this type";
  if (SIGNING_TYPES.has(typeName)) return "the zone is imported without signatures";

  const parsed = rdataFromText(type, content, ROOT_NAME);
  if ("error" in parsed) return parsed.error;
  const rdata = type === Type.SOA && serial ? soaWithSerial(parsed.rdata, serial) : parsed.rdata;
  lines.push(rrsetToLines({ owner, type, ttl, rdatas: [rdata] }));
  return null;
}

const quoteRecord = ({ name, ttl, type }: RRset, content: string): string =>
  JSON.stringify(`${name} ${ttl} ${type} ${content}`);

function noteLeftOut(
  { source, apex }: Output,
  { name, type }: RRset,
  disabled: boolean,
  why: string,
): void {
  const what = SIGNING_TYPES.has(type) ? `each ${type}` : `a record of ${name} ${type}`;
  const effect = judgeOmittedRecord(source, apex, { name, type, disabled });
  note(source.draft, source.at, `zone ${source.name}: ${what} is left out: ${why}`, effect);
}

/** Returns the effect on clients of leaving out this record. */
export function judgeOmittedRecord(
  source: ZoneSource,
  apex: Uint8Array,
  { name, type, disabled }: { name: string; type: string; disabled: boolean },
): Effect {
  const isInZone = isSubdomain(lowerName(nameFromText(name) ?? ROOT_NAME), apex);
  // PowerDNS does not answer with these either.
  if (disabled || !isInZone || SIGNING_TYPES.has(type)) return { kind: "none" };
  // A missing ALIAS counts as a changed answer, and any other record as lost.
  const kind = type === "ALIAS" ? "approximated" : "lost";
  return { kind, zone: source.name, name: normalizeImportedName(name) };
}

/** Whether a LUA record was written by octoDNS, which stores its pools and rules in a comment. */
const isOfOctoDns = (content: string): boolean => content.includes(`";-- octodns-dynamic:`);

/** Returns the names that have an enabled A or AAAA record. */
export function listNamesWithAddresses(rrsets: ZoneData["rrsets"]): ReadonlySet<string> {
  return new Set(
    rrsets.flatMap(({ name, type, records }) =>
      /^A(?:AAA)?$/.test(type) && records.some(({ disabled }) => !disabled) ? name : [],
    ),
  );
}

interface LuaRecord {
  readonly apex: Uint8Array;
  readonly owner: Uint8Array;
  readonly ttl: number;
  readonly content: string;
}

/**
 * Converts a dynamic record of octoDNS to a policy. Returns the reason if it is left out, and
 * otherwise null.
 */
function addDynamic(
  { steering }: Draft,
  maps: SharedMaps,
  steer: Record<string, object>,
  { apex, owner, ttl, content }: LuaRecord,
): string | null {
  const name = nameToText(owner);
  const dynamic = parseDynamicRecord(content);
  if (typeof dynamic === "string") return dynamic;
  if (Object.hasOwn(steer, name)) return "a name can have only one dynamic record";

  const policy = buildDynamicPolicyId(nameToText(apex), name);
  // Clients are located with the country database `default`, and the pools get no probe.
  const surroundings = { database: { country: "default" }, hasProbe: false };
  const rows = buildDynamicRows(policy, dynamic, ttl, surroundings);
  if (typeof rows === "string") return rows;

  steering.pops.set(OCTODNS, POP_ROW);
  maps.put(...rows.policy, rows.map);
  for (const pool of rows.pools) steering.pools.set(...pool);
  steer[name] = { policy, types: [dynamic.type] };
  return null;
}
