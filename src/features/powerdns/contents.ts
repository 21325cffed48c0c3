// SPDX-License-Identifier: Apache-2.0
/**
 * The RRsets of a zone as clients of PowerDNS see them.
 *
 * Tools that own a zone delete what they do not know. So steered names and the records of ACME
 * challenges are left out; only a dynamic record of octoDNS is shown, as it was sent.
 */

import { requireRoom } from "../../base/system/budget/room.ts";
import { typeText } from "../../dns/protocol/iana.ts";
import { nameFromText, nameToText } from "../../dns/protocol/names.ts";
import type { RRset } from "../../dns/zone/records.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import { type Comment, LUA, rdataKey } from "../../runtime/powerdns/rrsets.ts";
import { currentRoot } from "../../serving/table/publish.ts";
import { copiedRRsets, sourceZone, zoneNode } from "../../serving/table/zone-records.ts";
import { measureZone } from "../../serving/table/zone-volume.ts";
import { service as acmeService } from "../acme/service.ts";
import { reserveNames } from "./copies.ts";
import { contentsOf, disabledBeside, extraKey, NO_EXTRA, readExtras } from "./extras.ts";
import { sentDynamics } from "./steering.ts";

/** acme.sh reads it with a regular expression that needs this order of fields. */
export interface RRsetDocument {
  readonly comments: readonly Comment[];
  readonly name: string;
  readonly records: readonly { readonly content: string; readonly disabled: boolean }[];
  readonly ttl: number;
  readonly type: string;
}

export interface ZoneContents {
  /** Of these RRsets; null if the zone has no data. */
  readonly serial: number | null;
  /** Made as they are read. Null stands for work without a result. */
  readonly rrsets: Iterable<RRsetDocument | null>;
  /** To be called when they are read. */
  readonly release: () => void;
}

/** The zone as it is now, or one name of it. */
export async function readContents(
  host: Host,
  apex: string,
  owner: Uint8Array | null = null,
): Promise<ZoneContents> {
  const name = owner === null ? null : nameToText(owner);
  const dynamics = (await sentDynamics(host, apex)).filter(
    (one) => (name ?? one.name) === one.name,
  );
  const { table, control } = host.memory;
  const header = sourceZone(table, currentRoot(control), nameFromText(apex)!);
  if (header === null) return { serial: null, rrsets: [], release: reserveNames(0) };
  const hidden = temporaryRecords(host, apex);
  if (owner === null) requireRoom(measureZone(table, header).octets);
  const release = reserveNames(owner === null ? header.ownerCount : 1);
  const served = owner === null ? copiedRRsets(table, header) : rrsetsAt(host, apex, owner);
  function* documents(): Generator<RRsetDocument | null> {
    const reading = readExtras(host.store.reader, apex, name);
    let step = reading.next();
    for (; !step.done; step = reading.next()) yield null;
    const extras = step.value;
    const take = (key: string) => {
      const extra = extras.get(key) ?? NO_EXTRA;
      extras.delete(key);
      return extra;
    };
    for (const whole of served) {
      const text = nameToText(whole.owner);
      const key = extraKey(text, whole.type);
      const rrset = without(whole, hidden.get(key));
      if (rrset.rdatas.length === 0) continue;
      const extra = take(key);
      const records = recordsOf(contentsOf(rrset, extra), disabledBeside(rrset, extra));
      yield documentOf(text, rrset.type, rrset.ttl, records, extra.comments);
    }
    for (const { name, ttl, content } of dynamics) {
      yield documentOf(name, LUA, ttl, recordsOf([content]), take(extraKey(name, LUA)).comments);
    }
    for (const [key, { isAlone, comments, disabled }] of extras) {
      const [name = "", type] = key.split(" ");
      const records = recordsOf([], disabled?.contents);
      yield isAlone || disabled
        ? documentOf(name, Number(type), disabled?.ttl ?? 0, records, comments)
        : null;
    }
  }
  return { serial: header.serial, rrsets: documents(), release };
}

/** The served RRsets of one name. */
export function rrsetsAt({ memory }: Host, apex: string, owner: Uint8Array): readonly RRset[] {
  const { table, control } = memory;
  const header = sourceZone(table, currentRoot(control), nameFromText(apex)!);
  const node = header === null ? null : zoneNode(table, header, owner);
  const rrsets = node === null ? [] : [...node.rrsets.values(), ...node.signatures];
  // They may be read after the table has changed.
  return rrsets.map((one) => ({ ...one, owner, rdatas: one.rdatas.map((rdata) => rdata.slice()) }));
}

/** The RDATA that ACME challenges have added to a zone, by `extraKey`. */
export function temporaryRecords(host: Host, apex: string): ReadonlyMap<string, Uint8Array[]> {
  const found = new Map<string, Uint8Array[]>();
  for (const { owner, type, rdata } of host.services.get(acmeService).temporary(apex)) {
    const key = extraKey(nameToText(owner), type);
    found.set(key, [...(found.get(key) ?? []), rdata]);
  }
  return found;
}

export function without(rrset: RRset, rdatas: readonly Uint8Array[] | undefined): RRset {
  if (rdatas === undefined) return rrset;
  const keys = new Set(rdatas.map((rdata) => rdataKey(rrset.type, rdata)));
  return { ...rrset, rdatas: rrset.rdatas.filter((one) => !keys.has(rdataKey(rrset.type, one))) };
}

export const typeWord = (type: number): string => (type === LUA ? "LUA" : typeText(type));

/** Sorted as text, as by PowerDNS: PowerDNS-Admin pairs them with the comments in that order. */
function recordsOf(served: readonly string[], disabled: readonly string[] = []) {
  return [
    ...served.map((content) => ({ content, disabled: false })),
    ...disabled.map((content) => ({ content, disabled: true })),
  ].sort((a, b) => (a.content < b.content ? -1 : 1));
}

function documentOf(
  name: string,
  type: number,
  ttl: number,
  records: RRsetDocument["records"],
  comments: readonly Comment[],
): RRsetDocument {
  return { comments, name, records, ttl, type: typeWord(type) };
}
