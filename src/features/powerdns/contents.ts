// SPDX-License-Identifier: Apache-2.0
/**
 * Reads the RRsets of a zone in the form in which the PowerDNS API returns them: the served
 * records, merged with their comments and disabled records (extras.ts).
 *
 * Tools that manage a whole zone delete every record that they do not know. So steered names and
 * the records of ACME challenges are left out. The exception is a dynamic record of octoDNS
 * (steering.ts), which is shown as the LUA record that was sent. NS records of the apex that the
 * client has deleted or never written are left out too, since PowerDNS would not have them.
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
import { requireRoomForText } from "../zones/records/records.ts";
import {
  extraKey,
  isUnlisted,
  listDisabledRecords,
  listRecordTexts,
  NO_EXTRA,
  readExtras,
} from "./extras.ts";
import { readSentDynamics } from "./steering.ts";

/**
 * An RRset in a reply. acme.sh reads it with a regular expression that needs this order of fields.
 */
export interface RRsetDocument {
  readonly comments: readonly Comment[];
  readonly name: string;
  readonly records: readonly { readonly content: string; readonly disabled: boolean }[];
  readonly ttl: number;
  readonly type: string;
}

export interface ZoneContents {
  /** The serial of the version that `rrsets` shows; null if the zone has no data. */
  readonly serial: number | null;
  /**
   * The RRsets are built as they are read. A null is a step without a result, which lets the reader
   * pause.
   */
  readonly rrsets: Iterable<RRsetDocument | null>;
}

/** Reads the current RRsets of a zone, or only those of `owner`. */
export async function readZoneContents(
  host: Host,
  apex: string,
  owner: Uint8Array | null = null,
): Promise<ZoneContents> {
  const name = owner === null ? null : nameToText(owner);
  // Without `owner`, all dynamic records pass the filter.
  const dynamics = (await readSentDynamics(host, apex)).filter(
    (dynamic) => (name ?? dynamic.name) === dynamic.name,
  );

  const { table, control } = host.memory;
  const header = sourceZone(table, currentRoot(control), nameFromText(apex)!);
  if (header === null) return { serial: null, rrsets: [] };

  const challengeRdatas = listChallengeRdatas(host, apex);
  if (owner === null) requireRoom(measureZone(table, header).octets);
  const served = owner === null ? copiedRRsets(table, header) : readServedRRsets(host, apex, owner);

  function* generateDocuments(): Generator<RRsetDocument | null> {
    // Run the reading to its end, and pass each of its pauses on.
    const reading = readExtras(host.store.reader, apex, name);
    let step = reading.next();
    for (; !step.done; step = reading.next()) yield null;
    const extras = step.value;

    // Returns the extras of an RRset and removes them, so that only those without served records
    // remain.
    const takeExtra = (key: string) => {
      const extra = extras.get(key) ?? NO_EXTRA;
      extras.delete(key);
      return extra;
    };

    for (const servedSet of served) {
      const ownerText = nameToText(servedSet.owner);
      const key = extraKey(ownerText, servedSet.type);
      const rrset = withoutRdatas(servedSet, challengeRdatas.get(key));
      if (rrset.rdatas.length === 0 || isUnlisted(rrset, extras.get(key))) continue;
      requireRoomForText(rrset);
      const extra = takeExtra(key);
      const records = listSortedRecords(
        listRecordTexts(rrset, extra),
        listDisabledRecords(rrset, extra),
      );
      yield makeRRsetDocument(ownerText, rrset.type, rrset.ttl, records, extra.comments);
    }

    for (const { name, ttl, content } of dynamics) {
      yield makeRRsetDocument(
        name,
        LUA,
        ttl,
        listSortedRecords([content]),
        takeExtra(extraKey(name, LUA)).comments,
      );
    }

    // The remaining extras have no served records. They are shown if they have disabled records, or
    // comments that were made without records.
    for (const [key, { isAlone, comments, disabled }] of extras) {
      const [name = "", type] = key.split(" ");
      const records = listSortedRecords([], disabled?.contents);
      yield isAlone || disabled
        ? makeRRsetDocument(name, Number(type), disabled?.ttl ?? 0, records, comments)
        : null;
    }
  }

  return { serial: header.serial, rrsets: generateDocuments() };
}

/** Reads the served RRsets of one name. */
export function readServedRRsets(
  { memory }: Host,
  apex: string,
  owner: Uint8Array,
): readonly RRset[] {
  const { table, control } = memory;
  const header = sourceZone(table, currentRoot(control), nameFromText(apex)!);
  const node = header === null ? null : zoneNode(table, header, owner);
  const rrsets = node === null ? [] : [...node.rrsets.values(), ...node.signatures];
  // The RDATA is copied, because it may be read after the table has changed.
  return rrsets.map((rrset) => ({
    ...rrset,
    owner,
    rdatas: rrset.rdatas.map((rdata) => rdata.slice()),
  }));
}

/** Lists the RDATA that ACME challenges have added to a zone, by `extraKey`. */
export function listChallengeRdatas(host: Host, apex: string): ReadonlyMap<string, Uint8Array[]> {
  const rdatasByKey = new Map<string, Uint8Array[]>();
  for (const { owner, type, rdata } of host.services.get(acmeService).temporary(apex)) {
    const key = extraKey(nameToText(owner), type);
    rdatasByKey.set(key, [...(rdatasByKey.get(key) ?? []), rdata]);
  }
  return rdatasByKey;
}

export function withoutRdatas(rrset: RRset, rdatas: readonly Uint8Array[] | undefined): RRset {
  if (rdatas === undefined) return rrset;
  const keys = new Set(rdatas.map((rdata) => rdataKey(rrset.type, rdata)));
  return {
    ...rrset,
    rdatas: rrset.rdatas.filter((rdata) => !keys.has(rdataKey(rrset.type, rdata))),
  };
}

export const typeToPowerDnsText = (type: number): string => (type === LUA ? "LUA" : typeText(type));

/**
 * Lists served and disabled records, sorted as text as by PowerDNS. PowerDNS-Admin pairs them with
 * the comments in that order.
 */
function listSortedRecords(served: readonly string[], disabled: readonly string[] = []) {
  return [
    ...served.map((content) => ({ content, disabled: false })),
    ...disabled.map((content) => ({ content, disabled: true })),
  ].sort((a, b) => (a.content < b.content ? -1 : 1));
}

function makeRRsetDocument(
  name: string,
  type: number,
  ttl: number,
  records: RRsetDocument["records"],
  comments: readonly Comment[],
): RRsetDocument {
  return { comments, name, records, ttl, type: typeToPowerDnsText(type) };
}
