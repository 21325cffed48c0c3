// SPDX-License-Identifier: Apache-2.0
/**
 * Applies an UPDATE to a zone: checks the prerequisites, then returns the changes as a difference
 * of whole RRsets.
 *
 * The zone is read through two functions and never copied: an update affects a handful of owners,
 * and the zone may have a million. The result is a ZoneDiff, because journals and transfers use
 * that form. The zone itself does not change until the difference is applied.
 *
 * Invariants
 *   U1  All or nothing: any RCODE but NOERROR comes with an empty difference (RFC 2136 §3.7).
 *   U2  The apex keeps its SOA and at least one NS (§3.4.2.3, §3.4.2.4).
 *   U3  A difference that is not empty raises the serial, unless the update raised it (§3.6).
 *   U4  An RRset has one TTL: that of the last record added (RFC 2181 §5.2).
 *   U5  Records that only the signer of a zone can write are not added: the zone is unsigned, and
 *       they would not make it signed. Keys are data of the operator, who may publish them before
 *       signing.
 *   U6  No DNAME is added above names that have records, and no record below a DNAME: the DNAME
 *       would hide them (RFC 6672 §2.4, §5.2). One at the apex would hide the whole zone.
 *   U7  A delegation that loses its last NS loses its DS too, where the caller allows it: a DS
 *       exists only at a delegation (RFC 4035 §2.4). BIND does the same.
 *
 * RFC 2136 §2.4 to §3.6. The sender's permission was checked before (RFC 3007).
 */
import { Class, isMetaType, Rcode, Type } from "../../dns/protocol/iana.ts";
import type { ResourceRecord } from "../../dns/protocol/message.ts";
import { equalName, isSubdomain, lowerName, parentName } from "../../dns/protocol/names.ts";
import { awaitsHints, equalRdata, validRdata } from "../../dns/protocol/rdata.ts";
import { diffOfPairs, type ZoneDiff } from "../../dns/zone/diff.ts";
import { equalRecords, type RRset, rrsetKey, TTL_MAX } from "../../dns/zone/records.ts";
import { serialAdd, serialNewer, soaSerial, soaWithSerial } from "../../dns/zone/serial.ts";

/** The zone that is updated, an unsigned one. Owners are lower case. */
export interface UpdateView {
  readonly apex: Uint8Array;
  /** Types that an owner has; none if it has no records. */
  types(owner: Uint8Array): readonly number[];
  /** Null if the owner has no records of the type. */
  rrset(owner: Uint8Array, type: number): RRset | null;
  /** Names below `owner`, of which some may have no records. Looks at the whole zone. */
  below(owner: Uint8Array): Iterable<Uint8Array>;
}

/** An RCODE, and the difference, which is empty if nothing changes. */
export interface UpdateResult {
  readonly rcode: number;
  readonly diff: ZoneDiff;
}

const NO_DIFF: ZoneDiff = { removed: [], added: [] };

/** Types that may coexist with a CNAME (RFC 4034 §4, §3; RFC 2181 §10.1). */
const BESIDE_CNAME: ReadonlySet<number> = new Set([Type.RRSIG, Type.NSEC, Type.KEY]);

/** Types that only the signer of a zone can write, and that an update may not add (U5). */
export const SIGNER_TYPES: ReadonlySet<number> = new Set([
  Type.RRSIG,
  Type.NSEC,
  Type.NSEC3,
  Type.NSEC3PARAM,
]);

/**
 * Evaluates an UPDATE whose zone section names this zone: `prerequisites` and `changes` are its
 * next two sections. It returns FORMERR, NOTZONE, NXDOMAIN, YXDOMAIN, NXRRSET or YXRRSET as §3.2
 * and §3.4 say. It returns REFUSED for a record that only a signer may write (U5), or that
 * conflicts with a DNAME (U6). `areFromText`: the records were written as text, so they may have
 * `auto` address hints, which no message can carry. `mayDeleteDs`: whether the DS of this
 * delegation is deleted with its last NS (U7).
 */
export function evaluateUpdate(
  view: UpdateView,
  prerequisites: readonly ResourceRecord[],
  changes: readonly ResourceRecord[],
  areFromText = false,
  mayDeleteDs: (owner: Uint8Array) => boolean = () => false,
): UpdateResult {
  const required = checkPrerequisites(view, prerequisites);
  if (required !== Rcode.NOERROR) return { rcode: required, diff: NO_DIFF };
  const scanned = prescan(view, changes, areFromText);
  if (scanned !== Rcode.NOERROR) return { rcode: scanned, diff: NO_DIFF };

  const draft = createDraft(view);
  for (const record of changes) applyUpdateRecord(draft, record);
  for (const owner of listEndedDelegations(draft)) {
    if (mayDeleteDs(owner)) deleteRRset(draft, owner, Type.DS);
  }

  if (changes.some((record) => conflictsWithDname(draft, record))) {
    return { rcode: Rcode.REFUSED, diff: NO_DIFF };
  }
  return { rcode: Rcode.NOERROR, diff: finishDiff(draft) };
}

/**
 * RFC 2136 §3.2.5. Prerequisites of class IN list the exact records that an RRset must have. They
 * are gathered, and each RRset is compared as a whole.
 */
function checkPrerequisites(view: UpdateView, records: readonly ResourceRecord[]): number {
  const wanted = new Map<string, RRset>();
  for (const record of records) {
    const { owner, type, class: cls, ttl, rdata } = record;
    if (ttl !== 0) return Rcode.FORMERR;
    if (!isSubdomain(lowerName(owner), view.apex)) return Rcode.NOTZONE;
    const name = lowerName(owner);
    if (cls === Class.IN) {
      if (isMetaType(type)) return Rcode.FORMERR;
      const key = rrsetKey({ owner: name, type });
      const before = wanted.get(key)?.rdatas ?? [];
      wanted.set(key, { owner: name, type, ttl: 0, rdatas: [...before, rdata] });
      continue;
    }

    const rcode = checkExistence(view, name, record);
    if (rcode !== Rcode.NOERROR) return rcode;
  }

  for (const rrset of wanted.values()) {
    const present = view.rrset(rrset.owner, rrset.type);
    if (present === null || !equalRecords(present, rrset)) return Rcode.NXRRSET;
  }
  return Rcode.NOERROR;
}

/** Checks a prerequisite that a name or an RRset exists (class ANY), or does not (class NONE). */
function checkExistence(
  view: UpdateView,
  name: Uint8Array,
  { type, class: cls, rdata }: ResourceRecord,
): number {
  if (rdata.length > 0 || (cls !== Class.ANY && cls !== Class.NONE)) return Rcode.FORMERR;
  if (type !== Type.ANY && isMetaType(type)) return Rcode.FORMERR;

  const exists = type === Type.ANY ? view.types(name).length > 0 : view.rrset(name, type) !== null;
  if (cls === Class.ANY && !exists) return type === Type.ANY ? Rcode.NXDOMAIN : Rcode.NXRRSET;
  if (cls === Class.NONE && exists) return type === Type.ANY ? Rcode.YXDOMAIN : Rcode.YXRRSET;
  return Rcode.NOERROR;
}

/** RFC 2136 §3.4.1: the whole update section is validated before anything is applied. */
function prescan(
  view: UpdateView,
  records: readonly ResourceRecord[],
  areFromText: boolean,
): number {
  const isValid = (type: number, rdata: Uint8Array): boolean =>
    validRdata(type, rdata) || (areFromText && awaitsHints(type, rdata));
  for (const { owner, type, class: cls, ttl, rdata } of records) {
    if (!isSubdomain(lowerName(owner), view.apex)) return Rcode.NOTZONE;
    if (cls === Class.IN) {
      if (isMetaType(type) || !isValid(type, rdata)) return Rcode.FORMERR;
      if (SIGNER_TYPES.has(type)) return Rcode.REFUSED;
    } else if (cls === Class.ANY) {
      if (ttl !== 0 || rdata.length > 0) return Rcode.FORMERR;
      if (type !== Type.ANY && isMetaType(type)) return Rcode.FORMERR;
    } else if (cls === Class.NONE) {
      if (ttl !== 0 || isMetaType(type)) return Rcode.FORMERR;
    } else return Rcode.FORMERR;
  }
  return Rcode.NOERROR;
}

/**
 * An RRset that the update has touched: before the update, and so far. Null means that it does not
 * exist.
 */
interface Touched {
  readonly before: RRset | null;
  readonly now: RRset | null;
}

/**
 * The changes so far, by owner and then by type, since each record of an update needs the current
 * types of its owner.
 */
interface Draft {
  readonly view: UpdateView;
  readonly touched: Map<string, Map<number, Touched>>;
}

function createDraft(view: UpdateView): Draft {
  return { view, touched: new Map() };
}

function currentRRset(draft: Draft, owner: Uint8Array, type: number): RRset | null {
  const touched = draft.touched.get(ownerKey(owner))?.get(type);
  return touched === undefined ? draft.view.rrset(owner, type) : touched.now;
}

function listCurrentTypes(draft: Draft, owner: Uint8Array): number[] {
  const types = new Set(draft.view.types(owner));
  for (const type of draft.touched.get(ownerKey(owner))?.keys() ?? []) types.add(type);
  return [...types]
    .filter((type) => currentRRset(draft, owner, type) !== null)
    .sort((a, b) => a - b);
}

function putRRset(draft: Draft, owner: Uint8Array, type: number, rrset: RRset | null): void {
  const key = ownerKey(owner);
  const ofOwner = draft.touched.get(key) ?? new Map<number, Touched>();
  draft.touched.set(key, ofOwner);
  const existing = ofOwner.get(type);
  const before = existing === undefined ? draft.view.rrset(owner, type) : existing.before;
  ofOwner.set(type, { before, now: rrset });
}

/**
 * RFC 2136 §3.4.2. Class IN adds a record, ANY deletes an RRset or all RRsets of a name, and NONE
 * deletes one record.
 */
function applyUpdateRecord(draft: Draft, record: ResourceRecord): void {
  const owner = lowerName(record.owner);
  if (record.class === Class.IN) addRecord(draft, owner, record);
  else if (record.class === Class.ANY) {
    const types = record.type === Type.ANY ? listCurrentTypes(draft, owner) : [record.type];
    for (const type of types) deleteRRset(draft, owner, type);
  } else deleteRecord(draft, owner, record);
}

/** §3.4.2.2. A record that conflicts with the existing ones is ignored without an error. */
function addRecord(draft: Draft, owner: Uint8Array, record: ResourceRecord): void {
  const { type, rdata } = record;
  const ttl = Math.min(record.ttl, TTL_MAX);
  const before = currentRRset(draft, owner, type);
  if (type === Type.SOA) {
    if (!equalName(owner, draft.view.apex) || before === null) return;
    // §3.4.2.2: a SOA that is not newer is ignored.
    if (!serialNewer(soaSerial(rdata), soaSerial(before.rdatas[0]!))) return;
    putRRset(draft, owner, type, { owner, type, ttl, rdatas: [rdata] });
    return;
  }

  // A CNAME replaces a CNAME, but is not added beside other data. Other data is not added beside a
  // CNAME.
  const others = listCurrentTypes(draft, owner).filter((other) => !BESIDE_CNAME.has(other));
  if (type === Type.CNAME) {
    if (others.some((other) => other !== Type.CNAME)) return;
    putRRset(draft, owner, type, { owner, type, ttl, rdatas: [rdata] });
    return;
  }
  if (!BESIDE_CNAME.has(type) && others.includes(Type.CNAME)) return;

  const isSingleton = type === Type.DNAME;
  const kept = isSingleton
    ? []
    : (before?.rdatas ?? []).filter((other) => !equalRdata(type, other, rdata));
  putRRset(draft, owner, type, { owner, type, ttl, rdatas: [...kept, rdata] });
}

/** §3.4.2.3: at the apex SOA and NS stay. */
function deleteRRset(draft: Draft, owner: Uint8Array, type: number): void {
  const atApex = equalName(owner, draft.view.apex);
  if (atApex && (type === Type.SOA || type === Type.NS)) return;
  if (currentRRset(draft, owner, type) !== null) putRRset(draft, owner, type, null);
}

/** §3.4.2.4: the SOA is never deleted, nor the last NS of the apex. */
function deleteRecord(draft: Draft, owner: Uint8Array, { type, rdata }: ResourceRecord): void {
  if (type === Type.SOA) return;
  const before = currentRRset(draft, owner, type);
  if (before === null) return;
  const rdatas = before.rdatas.filter((existing) => !equalRdata(type, existing, rdata));
  if (rdatas.length === before.rdatas.length) return;
  const atApex = equalName(owner, draft.view.apex);
  if (rdatas.length === 0 && atApex && type === Type.NS) return;
  putRRset(draft, owner, type, rdatas.length === 0 ? null : { ...before, rdatas });
}

/**
 * The delegations that lost their last NS (U7). It runs after all changes, so that one update can
 * replace the name servers and keep the DS.
 */
function listEndedDelegations({ touched }: Draft): Uint8Array[] {
  return [...touched.values()].flatMap((ofOwner) => {
    const servers = ofOwner.get(Type.NS);
    return servers?.before && servers.now === null ? [servers.before.owner] : [];
  });
}

/**
 * Whether the added `record` is below a DNAME, or is a DNAME above other records (U6). It runs
 * after all changes.
 */
function conflictsWithDname(draft: Draft, record: ResourceRecord): boolean {
  if (record.class !== Class.IN) return false;
  const { apex } = draft.view;
  const owner = lowerName(record.owner);
  for (let above = parentName(owner); above !== null; above = parentName(above)) {
    if (!isSubdomain(above, apex)) break;
    if (currentRRset(draft, above, Type.DNAME) !== null) return true;
  }

  // A DNAME that existed before may be replaced, whatever the master file has below it.
  if (record.type !== Type.DNAME || draft.view.rrset(owner, Type.DNAME) !== null) return false;
  // The DNAME was ignored, or the same update has deleted it again.
  if (currentRRset(draft, owner, Type.DNAME) === null) return false;
  for (const name of draft.view.below(owner))
    if (listCurrentTypes(draft, name).length > 0) return true;
  return false;
}

/**
 * The difference of all changes. If there are any, it raises the serial, unless the update did
 * (U3).
 */
function finishDiff(draft: Draft): ZoneDiff {
  const { view } = draft;
  const soaBefore = view.rrset(view.apex, Type.SOA);
  if (soaBefore === null) return NO_DIFF;

  const soa = currentRRset(draft, view.apex, Type.SOA)!;
  const isRaised = soaSerial(soa.rdatas[0]!) !== soaSerial(soaBefore.rdatas[0]!);
  const diff = collectDiff(draft);
  if (isRaised || diff.added.length + diff.removed.length === 0) return diff;
  putRRset(draft, view.apex, Type.SOA, { ...soa, rdatas: [withNextSerial(soa.rdatas[0]!)] });
  return collectDiff(draft);
}

function collectDiff({ touched }: Draft): ZoneDiff {
  return diffOfPairs([...touched.values()].flatMap((ofOwner) => [...ofOwner.values()]));
}

/** The SOA with the next serial. It skips 0, which some programs take for no serial. */
function withNextSerial(rdata: Uint8Array): Uint8Array {
  return soaWithSerial(rdata, serialAdd(soaSerial(rdata), 1) || 1);
}

function ownerKey(owner: Uint8Array): string {
  return String.fromCharCode(...owner);
}
