// SPDX-License-Identifier: Apache-2.0
/**
 * Plans one transaction from the `rrsets` of a request to the PowerDNS API. Ordinary RRsets become
 * records of the zone, LUA records become steered names (steering.ts), and comments and disabled
 * records become extras (extras.ts). A dynamic record is a LUA record of octoDNS, with pools and
 * geographic rules.
 */

import { Type, typeNumber, typeText } from "../../dns/protocol/iana.ts";
import { nameFromText, nameToText } from "../../dns/protocol/names.ts";
import type { RRset } from "../../dns/zone/records.ts";
import { resourceService } from "../../reconciler/resources/service.ts";
import type { ChangeOptions } from "../../reconciler/resources/types.ts";
import { endsTransfers, SECONDARIES_REFUSED } from "../../reconciler/review/zone-settings.ts";
import { refuseWrite } from "../../runtime/http/rights.ts";
import { finishInSlices } from "../../runtime/http/work-queue.ts";
import { Refusal } from "../../runtime/powerdns/fields.ts";
import { type Edit, LUA } from "../../runtime/powerdns/rrsets.ts";
import { VALUE_SIZE_MAX } from "../../runtime/telemetry/audit-entry.ts";
import type { Range, Write } from "../../state/store/transaction.ts";
import { ownerKeys, zoneScope } from "../../state/store/zone-rows.ts";
import { findZoneByApex } from "../../steering/resource/changes.ts";
import { findSteeredRows } from "../../steering/resource/steered-names.ts";
import type { SteeredNames } from "../../steering/resource/types.ts";
import { type Call, requireRight } from "./call.ts";
import {
  listChallengeRdatas,
  readServedRRsets,
  typeToPowerDnsText,
  withoutRdatas,
} from "./contents.ts";
import { type ExtraEdit, extraKey, planExtraWrites } from "./extras.ts";
import { listSteeredNamesOfZone, planSteering, type SteeringPlan } from "./steering.ts";

/**
 * The rows of extras and steering, which join the transaction of the records. `base` is the version
 * of the store that they were planned on.
 */
export interface OtherRows {
  readonly base: number;
  readonly reads: readonly Range[];
  readonly writes: readonly Write[];
}

export interface Plan {
  readonly sets: readonly RRset[];
  readonly also: OtherRows;
  /** The steered names of the zone, if they change. */
  readonly steered: SteeredNames | null;
}

/**
 * Checks the edits and the caller's rights, and returns the plan. `isNew` means that the same
 * transaction creates the zone.
 */
export async function planEdits(
  { host, zones, request }: Call,
  apex: string,
  edits: readonly Edit[],
  isNew: boolean,
): Promise<Plan> {
  const base = host.store.head().version;
  const ordinaryEdits = edits.filter(({ type }) => type !== LUA);
  requireRight(refuseWrite(request, apex, ordinaryEdits));
  const steering = await planSteering(host, apex, edits, request.rights !== undefined);
  // Rights are checked on the names and types that begin or cease to be steered. Other LUA edits,
  // such as comments or the deletion of nothing, are checked as they are.
  const nonDynamicLuaEdits = edits.filter(({ type, records }) => type === LUA && !records?.dynamic);
  const steeredOwners = new Set(steering.targets.map(({ owner }) => nameToText(owner)));
  const otherLuaEdits = nonDynamicLuaEdits.filter(
    ({ owner }) => !steeredOwners.has(nameToText(owner)),
  );
  requireRight(refuseWrite(request, apex, [...steering.targets, ...otherLuaEdits]));

  const steeredBefore = listSteeredNamesOfZone(host, apex);
  const servedAt = (owner: Uint8Array) => (isNew ? [] : readServedRRsets(host, apex, owner));
  const hasRecords = ({ owner, type }: Edit): boolean =>
    type === LUA
      ? findSteeredRows(steeredBefore, nameToText(owner)).length > 0
      : servedAt(owner).some((rrset) => rrset.type === type);

  const applicableEdits = ordinaryEdits.filter((edit) => !removesEssential(edit, apex));
  const challengeRdatas = listChallengeRdatas(host, apex);
  const sets = await finishInSlices(
    editsToRRsets(applicableEdits, steering, steeredBefore, challengeRdatas),
  );
  await finishInSlices(checkDynamics(edits, sets, servedAt));
  if (!isNew) checkDnames(apex, sets, servedAt);

  const reader = isNew ? null : host.store.reader;
  const extraEdits = edits.map((edit): ExtraEdit => {
    const keepsServers = edit.type === Type.NS && removesEssential(edit, apex);
    return keepsServers ? { ...edit, keptRdatas: listKeptServers(host, apex, isNew) } : edit;
  });
  const writes = await finishInSlices(planExtraWrites(reader, apex, extraEdits, hasRecords));
  if (steering.changes.length === 0) {
    return { sets, also: { base, reads: [], writes }, steered: null };
  }

  // These clients cannot send `force`, so what they order is forced. They do not order this.
  const zone = findZoneByApex(host.loop.core.desired, apex);
  const steered = steering.steered ?? steeredBefore;
  if (zone && zones.refusesHarm(false) && endsTransfers(zone, { ...zone, steered }))
    throw new Refusal(`Nothing has changed. With this dynamic record, ${SECONDARIES_REFUSED}`);

  const options = {
    force: true,
    replacesRecords: true,
    setsRecords: true,
    newZones: isNew ? [apex] : [],
  };
  const rows = await prepareSteering(host, steering, options);
  // The transaction reads all rows of these names, so that no record can be added beside a dynamic
  // one meanwhile.
  const ownerRanges = steering.targets.map(({ owner }) => ({
    scope: zoneScope(apex),
    prefix: ownerKeys(owner),
  }));
  const also = {
    base,
    reads: [...rows.reads, ...ownerRanges],
    writes: [...writes, ...rows.writes],
  };
  return { sets, also, steered: steering.steered };
}

/**
 * Whether an edit deletes the SOA or the NS records of the apex. Such an edit is skipped, as in an
 * UPDATE (RFC 2136 §3.4.2.3): Terraform deletes them before it deletes the zone, and some clients
 * before each change.
 */
function removesEssential({ owner, type, records }: Edit, apex: string): boolean {
  const isEssential = (type === Type.SOA || type === Type.NS) && nameToText(owner) === apex;
  if (!isEssential || records?.contents.length !== 0) return false;
  if (records.disabled.length === 0) return true;
  throw new Refusal(`${apex} ${typeText(type)} cannot be disabled: the zone needs it`);
}

/** Lists the RDATA of the NS records that the apex has if the request gives none. */
function listKeptServers(host: Call["host"], apex: string, isNew: boolean): readonly Uint8Array[] {
  if (isNew) {
    const names = host.configuration.desired().zoneTemplate?.nameservers ?? [];
    return names.map((name) => nameFromText(name)!);
  }
  const served = readServedRRsets(host, apex, nameFromText(apex)!);
  return served.find(({ type }) => type === Type.NS)?.rdatas ?? [];
}

export async function prepareSteering(
  { services }: Call["host"],
  { changes }: SteeringPlan,
  options: ChangeOptions,
): Promise<Omit<OtherRows, "base">> {
  const prepared = await services.get(resourceService).prepare(changes, options);
  if (!("refusal" in prepared)) return prepared;
  const { status, detail, errors } = prepared.refusal;
  const reasons = errors.map((error) => `${error.field}: ${error.detail}`);
  throw new Refusal([detail, ...reasons].join(" "), status === 503 ? status : 422);
}

/**
 * Converts edits to RRsets, and refuses those that a policy answers. The records of ACME challenges
 * are kept, because the client does not know of them.
 */
function* editsToRRsets(
  edits: readonly Edit[],
  steering: SteeringPlan,
  before: SteeredNames,
  challengeRdatas: ReadonlyMap<string, Uint8Array[]>,
): Generator<void, RRset[]> {
  const after = steering.steered;
  const sets: RRset[] = [];
  for (const { owner, type, records } of edits) {
    yield;
    if (records === null) continue;

    const name = nameToText(owner);
    const isSteeredIn = (names: typeof before): boolean =>
      findSteeredRows(names, name).at(-1)?.types.includes(typeText(type)) === true;
    // A steered type cannot be edited. The exception is to delete the records in the request that
    // begins to steer them.
    if (isSteeredIn(after) && (isSteeredIn(before) || records.rdatas.length > 0)) {
      const { policy } = findSteeredRows(after, name).at(-1)!;
      throw new Refusal(`${name} ${typeText(type)} is answered by the policy ${policy}`);
    }

    const set = { owner, type, ttl: records.ttl, rdatas: records.rdatas };
    const challenges = type === Type.TXT ? challengeRdatas.get(extraKey(name, type)) : undefined;
    sets.push(
      challenges
        ? { ...set, rdatas: [...withoutRdatas(set, challenges).rdatas, ...challenges] }
        : set,
    );
  }
  return sets;
}

/** Refuses a DNAME at a delegation (RFC 6672 §2.3). Other records there are only hidden. */
function checkDnames(
  apex: string,
  sets: readonly RRset[],
  servedAt: (owner: Uint8Array) => readonly RRset[],
): void {
  const isNs = ({ type }: RRset): boolean => type === Type.NS;
  const cuts = new Map(sets.filter(isNs).map((set) => [nameToText(set.owner), set]));
  for (const { owner } of sets.filter(
    ({ type, rdatas }) => type === Type.DNAME && rdatas.length > 0,
  )) {
    const name = nameToText(owner);
    // The NS records of this request count before the served ones.
    const servers = cuts.get(name) ?? servedAt(owner).find(isNs);
    if (name !== apex && servers?.rdatas.length)
      throw new Refusal(`${name} cannot have both NS and DNAME records`);
  }
}

/**
 * Refuses a dynamic record beside an RRset of its own type, and any combination in which one of the
 * two is a CNAME.
 */
function* checkDynamics(
  edits: readonly Edit[],
  sets: readonly RRset[],
  servedAt: (owner: Uint8Array) => readonly RRset[],
): Generator<void> {
  const dynamics = edits.filter(({ records }) => records?.dynamic !== undefined);
  const byName = new Map<string, RRset[]>(dynamics.map(({ owner }) => [nameToText(owner), []]));
  for (const set of dynamics.length === 0 ? [] : sets) {
    byName.get(nameToText(set.owner))?.push(set);
    yield;
  }

  for (const { owner, records } of dynamics) {
    const name = nameToText(owner);
    const dynamicType = typeNumber(records!.dynamic!.type);
    // The types that the name has after the request.
    const types = new Set(servedAt(owner).map(({ type }) => type));
    for (const set of byName.get(name)!) {
      if (set.rdatas.length > 0) types.add(set.type);
      else types.delete(set.type);
    }

    const conflictingType = [...types].find(
      (type) => type === dynamicType || [type, dynamicType].includes(Type.CNAME),
    );
    if (conflictingType !== undefined) {
      const both = `${typeToPowerDnsText(conflictingType)} records and a dynamic ${typeToPowerDnsText(dynamicType)} record`;
      throw new Refusal(`${name} cannot have both ${both}`);
    }
    yield;
  }
}

/**
 * Describes the edits for the audit log. A text that the log would cut begins with all names, so
 * that long contents cannot hide any of them.
 */
export function describeEditsForAudit(edits: readonly Edit[]): string {
  const count = edits.length > 1 ? `${edits.length} RRsets: ` : "";
  // More RRsets than this can never fit into the log entry.
  const shownEdits = edits.slice(0, VALUE_SIZE_MAX);
  const text = shownEdits.map(describeEdit).join("; ");
  if (count.length + Buffer.byteLength(JSON.stringify(text)) <= VALUE_SIZE_MAX) return count + text;

  return `${count}${shownEdits.map(nameEdit).join("; ")}. In full: ${text}`;
}

const nameEdit = ({ owner, type }: Edit): string =>
  `${nameToText(owner)} ${typeToPowerDnsText(type)}`;

function describeEdit(edit: Edit): string {
  const { records } = edit;
  const head = nameEdit(edit);
  if (records === null) return `${head} (comments)`;
  if (records.dynamic !== undefined) return `${head} (dynamic ${records.dynamic.type})`;

  const { ttl, disabled } = records;
  const contents = [...records.contents, ...disabled.map((content) => `${content} (disabled)`)];
  return contents.length === 0 ? `${head} (deleted)` : `${head} ${ttl} ${contents.join(", ")}`;
}
