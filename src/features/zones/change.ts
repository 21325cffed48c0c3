// SPDX-License-Identifier: Apache-2.0
/**
 * Changes a zone for an UPDATE (update-in.ts) or the HTTP API. Both are checked, stored, served and
 * sent to secondaries in the same way.
 *
 * Invariants
 *   D2  Each change sees all accepted changes before it, published or not.
 *   D3  A change after which the zone would have an error is refused and changes nothing. Errors
 *       always concern one owner, so only the changed owners are checked. A strict zone is checked
 *       as a whole, since warnings may concern others.
 */

import { severityOf } from "../../base/faults.ts";
import { steeredOwner } from "../../compile/zone.ts";
import type { ChangeResult } from "../../control/documents.ts";
import type { WantedZone, ZoneChange } from "../../dataplane/transfer-link.ts";
import { Class, Rcode, rcodeText, Type, typeText } from "../../dns/iana.ts";
import type { ResourceRecord } from "../../dns/message.ts";
import {
  equalName,
  isSubdomain,
  lowerName,
  nameFromText,
  nameToText,
  parentName,
} from "../../dns/names.ts";
import { equalRdata } from "../../dns/rdata.ts";
import { findZoneHeader } from "../../table/find-zone.ts";
import { readNames } from "../../table/shard-nodes.ts";
import type { ZoneHeader } from "../../table/table-image.ts";
import { servedZone, zoneNode, zoneRRsets } from "../../table/zone-records.ts";
import type { TransferContext } from "../../threads/transfer/context.ts";
import { patchRRsets } from "../../transfer/steps.ts";
import { evaluateUpdate, type UpdateView } from "../../transfer/update.ts";
import { checkZone } from "../../zone/check.ts";
import type { ZoneDiff } from "../../zone/diff.ts";
import { indexZone } from "../../zone/owner-index.ts";
import { type RRset, zoneOfRRsets } from "../../zone/records.ts";
import { soaSerial } from "../../zone/serial.ts";
import { refusesStrict } from "../../zone/strict.ts";
import type { ServedUpdates } from "./update-served.ts";
import type { UpdateStore } from "./update-store.ts";

/** What is asked of a zone: `sets` and `records` as a ZoneChange has them. */
export interface ChangeRequest extends Pick<ZoneChange, "serial" | "sets" | "onlyNew" | "records"> {
  /** What must be so (RFC 2136 §2.4). */
  readonly prerequisites: readonly ResourceRecord[];
  /** What an UPDATE passes over in silence, such as an address beside a CNAME, refuses the change. */
  readonly isStrict: boolean;
  /** The requester, for the log. */
  readonly by: Readonly<Record<string, string | null>>;
}

/** What came of it; `serial` is the version that must be in force for it to be true, null for any. */
export interface Applied {
  readonly rcode: number;
  readonly outcome: ChangeResult["outcome"];
  readonly serial: number | null;
  /** The serial that the zone has with it; 0 if it was refused. */
  readonly version: number;
  /** Why it was refused; "" if it was not. */
  readonly reason: string;
}

export interface Journals {
  readonly store: UpdateStore;
  readonly served: ServedUpdates;
}

/**
 * Evaluates a change and, if it changes the zone, appends it to the journal. Nothing else runs
 * meanwhile (D2).
 */
export function applyChange(
  context: TransferContext,
  { store, served }: Journals,
  zone: WantedZone,
  request: ChangeRequest,
): Applied {
  const done = (serial: number | null, version: number): Applied => ({
    rcode: Rcode.NOERROR,
    outcome: "done",
    serial,
    version,
    reason: "",
  });
  const apex = nameFromText(zone.apex)!;
  const { table } = context.memory;
  return context.watch.read((root) => {
    const header = servedZone(table, root, apex);
    if (header === null) return refuse(Rcode.SERVFAIL, "the zone has no data", "unavailable");
    const closed = whyClosed(context, zone, header, request);
    if (closed !== null) return refuse(Rcode.REFUSED, closed);
    const waits = store.waiting(zone, header);
    if (typeof waits === "string") {
      context.log.warn({ zone: zone.apex, reason: waits }, "an update cannot be accepted");
      return refuse(Rcode.SERVFAIL, waits, "unavailable");
    }
    const serial = serialIn(waits) ?? header.serial;
    if (request.serial !== null && request.serial !== serial) {
      return refuse(Rcode.NXRRSET, `the serial is ${serial}, not ${request.serial}`, "conflict");
    }
    const view = viewOf(context, header, [waits]);
    const taken =
      request.onlyNew && request.sets.find(({ owner, type }) => view.rrset(owner, type));
    if (taken) return refuse(Rcode.YXRRSET, `${setText(taken)} exists already`, "conflict");
    const records = [...recordsOfSets(view, request.sets), ...request.records];
    const { rcode, diff } = evaluateUpdate(view, request.prerequisites, records);
    if (rcode !== Rcode.NOERROR) return refuse(rcode, REASONS[rcode] ?? rcodeText(rcode));
    const after = viewOf(context, header, [waits, diff]);
    const isZone = (name: Uint8Array): boolean => findZoneHeader(table, root, name) !== 0;
    const undone = request.isStrict
      ? (findUndone(after, records) ?? findHidden(after, request.sets, isZone))
      : null;
    if (undone !== null) return refuse(Rcode.REFUSED, undone);
    // What it asks for may be there, and wait to be served.
    if (diff.added.length + diff.removed.length === 0) return done(serialIn(waits), serial);
    const wrong = findError(context, zone, header, [waits, diff]);
    if (wrong !== null) return refuse(Rcode.SERVFAIL, wrong);
    const failed = store.append(zone, header, diff);
    if (failed !== null) return refuse(Rcode.SERVFAIL, failed, "unavailable");
    const version = serialIn(diff)!;
    context.log.info({ zone: zone.apex, serial: version, ...request.by }, "zone updated");
    served.check(zone, header, true);
    return done(version, version);
  });
}

const refuse = (
  rcode: number,
  reason: string,
  outcome: ChangeResult["outcome"] = "refused",
): Applied => ({ rcode, outcome, serial: null, version: 0, reason });

/** The RCODEs of `evaluateUpdate` in words, for clients of the API. */
const REASONS: Readonly<Record<number, string>> = {
  [Rcode.NOTZONE]: "a name is not in the zone",
  [Rcode.FORMERR]: "the data of a record is not valid for its type",
  [Rcode.REFUSED]:
    "RRSIG, NSEC, NSEC3 and NSEC3PARAM cannot be changed, and a DNAME would hide records",
};

/** Why nothing of it may be changed so; null if it may. */
function whyClosed(
  { memory }: TransferContext,
  zone: WantedZone,
  header: ZoneHeader,
  { sets, records }: ChangeRequest,
): string | null {
  if (zone.transfer.primaries.length > 0) return "the zone is received from a primary server";
  // Signatures made elsewhere would no longer hold; nor is a steered name anybody else's to write.
  // Keys alone sign nothing, and an update may have brought them: the next one may remove them.
  if (header.signed) return "the zone is signed elsewhere, and its signatures would no longer hold";
  if (header.policies.length === 0) return null;
  const steered = [...sets, ...records].find(({ owner }) => {
    const node = zoneNode(memory.table, header, lowerName(owner));
    return node !== null && node.steered.length > 0;
  });
  return steered === undefined ? null : `${nameToText(steered.owner)} is answered by a policy`;
}

/**
 * Whole RRsets as an update section: what goes as a whole comes first, since a CNAME may take its
 * place. Old records go after new ones have come, so that the apex keeps an NS.
 */
function recordsOfSets(view: UpdateView, sets: readonly RRset[]): readonly ResourceRecord[] {
  const gone = sets.filter(({ rdatas }) => rdatas.length === 0);
  const removals = gone.map(({ owner, type }) => {
    return { owner, type, class: Class.ANY, ttl: 0, rdata: new Uint8Array(0) };
  });
  const changes = sets.flatMap(({ owner, type, ttl, rdatas }) => {
    const old = view.rrset(lowerName(owner), type)?.rdatas ?? [];
    const stale = old.filter((one) => !rdatas.some((other) => equalRdata(type, one, other)));
    return [
      ...rdatas.map((rdata) => ({ owner, type, class: Class.IN, ttl, rdata })),
      ...(rdatas.length === 0
        ? []
        : stale.map((rdata) => ({ owner, type, class: Class.NONE, ttl: 0, rdata }))),
    ];
  });
  return [...removals, ...changes];
}

/** A change that was asked for and not made, in words; null if all were. */
function findUndone(after: UpdateView, records: readonly ResourceRecord[]): string | null {
  for (const { owner, type, class: cls, rdata } of records) {
    const now = after.rrset(lowerName(owner), type)?.rdatas ?? [];
    const text = setText({ owner, type });
    const has = now.some((one) => equalRdata(type, one, rdata));
    if (cls === Class.IN && !has) {
      return type === Type.SOA
        ? "the new SOA needs a newer serial, and is allowed at the apex only"
        : `${text} cannot be added beside a CNAME, nor a CNAME beside other records`;
    }
    const isGone = cls === Class.ANY ? now.length === 0 : !has;
    if (cls !== Class.IN && !isGone) return `${text} cannot be removed: the zone needs it`;
  }
  return null;
}

/**
 * A set that no query would get, in words; null if there is none. At and below a zone cut a zone
 * serves only the delegation and the addresses of name servers (RFC 1034 §4.2.1).
 */
function findHidden(
  after: UpdateView,
  sets: readonly RRset[],
  isZone: (name: Uint8Array) => boolean,
): string | null {
  for (const set of sets.filter(({ rdatas }) => rdatas.length > 0)) {
    const { owner, type } = set;
    const isAddress = type === Type.A || type === Type.AAAA;
    for (let cut = owner; cut.length > after.apex.length; cut = parentName(cut)!) {
      if (cut === owner && (type === Type.NS || type === Type.DS)) continue;
      const servers = after.rrset(cut, Type.NS)?.rdatas ?? [];
      if (isZone(cut)) {
        if (isAddress && servers.some((one) => equalName(lowerName(one), owner))) continue;
        return `${setText(set)} belongs into the zone ${nameToText(cut)} of this server`;
      }
      // Any address may be glue, for another delegation too.
      if (servers.length > 0 && !isAddress) {
        return `${setText(set)} would not be served: ${nameToText(cut)} is delegated`;
      }
    }
  }
  return null;
}

const setText = ({ owner, type }: Pick<RRset, "owner" | "type">): string =>
  `${nameToText(owner)} ${typeText(type)}`;

/** The serial that a difference leads to; null if it is empty. */
function serialIn({ added }: ZoneDiff): number | null {
  const soa = added.find((one) => one.type === Type.SOA);
  return soa === undefined ? null : soaSerial(soa.rdatas[0]!);
}

/** The zone in the table with differences on top of it. */
function viewOf(
  { memory }: TransferContext,
  header: ZoneHeader,
  diffs: readonly ZoneDiff[],
): UpdateView {
  /** RRsets by owner and type, null for those that went; and owners of the table as they are read. */
  const changed = new Map<string, Map<number, RRset | null>>();
  const nodes = new Map<string, ReadonlyMap<number, RRset>>();
  const change = (owner: Uint8Array, type: number, rrset: RRset | null): void => {
    const name = nameToText(owner);
    const ofOwner = changed.get(name) ?? new Map<number, RRset | null>();
    changed.set(name, ofOwner.set(type, rrset));
  };
  for (const { removed, added } of diffs) {
    for (const { owner, type } of removed) change(owner, type, null);
    for (const rrset of added) change(rrset.owner, rrset.type, rrset);
  }
  const inTable = (owner: Uint8Array, name: string): ReadonlyMap<number, RRset> => {
    const known = nodes.get(name);
    if (known !== undefined) return known;
    const read = zoneNode(memory.table, header, owner)?.rrsets ?? new Map<number, RRset>();
    nodes.set(name, read);
    return read;
  };
  const rrset = (owner: Uint8Array, type: number): RRset | null => {
    const name = nameToText(owner);
    const over = changed.get(name)?.get(type);
    return over !== undefined ? over : (inTable(owner, name).get(type) ?? null);
  };
  return {
    apex: header.apex,
    rrset,
    types(owner) {
      const name = nameToText(owner);
      const over = changed.get(name) ?? new Map<number, RRset | null>();
      const types = new Set([...inTable(owner, name).keys(), ...over.keys()]);
      return [...types].filter((type) => rrset(owner, type) !== null);
    },
    *below(owner) {
      for (const ref of header.shardRefs) {
        for (const labels of readNames(memory.table, ref)) {
          const name = new Uint8Array([...labels, ...header.apex]);
          if (name.length > owner.length && isSubdomain(name, owner)) yield name;
        }
      }
      for (const text of changed.keys()) {
        const name = nameFromText(text)!;
        if (name.length > owner.length && isSubdomain(name, owner)) yield name;
      }
    },
  };
}

/** D3. What would be wrong with the zone after these differences; null if nothing would. */
function findError(
  context: TransferContext,
  { apex, file, strict = false, steeredNames = [] }: WantedZone,
  header: ZoneHeader,
  diffs: readonly [ZoneDiff, ZoneDiff],
): string | null {
  const [waits, diff] = diffs;
  const { table } = context.memory;
  const rrsets = strict
    ? patchRRsets(patchRRsets(zoneRRsets(table, header), waits), diff)
    : touchedRRsets(viewOf(context, header, diffs), diff);
  const value = zoneOfRRsets(header.apex, rrsets, file);
  const faults = checkZone(value, indexZone(value), steeredNames.map(steeredOwner));
  const wrong = faults.find((one) => (strict ? refusesStrict(one) : severityOf(one) === "error"));
  if (wrong !== undefined) {
    context.log.warn(
      { zone: apex, detail: wrong.detail },
      "an update was refused, because the zone would have an error",
    );
  }
  return wrong?.detail ?? null;
}

/** All records of the owners that a difference touches, and of the apex. */
function* touchedRRsets(view: UpdateView, { removed, added }: ZoneDiff): Generator<RRset> {
  const owners = new Map([[nameToText(view.apex), view.apex]]);
  for (const { owner } of [...removed, ...added]) owners.set(nameToText(owner), owner);
  for (const owner of owners.values()) {
    for (const type of view.types(owner)) yield view.rrset(owner, type)!;
  }
}
