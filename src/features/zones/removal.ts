// SPDX-License-Identifier: Apache-2.0
/** Keeps the records of a zone that is removed, in the rows of src/state/store/removal-rows.ts. */

import { requireRoom } from "../../base/system/budget/room.ts";
import { nameFromText, nameToText } from "../../dns/protocol/names.ts";
import { isSteeredAway } from "../../dns/zone/exclusion.ts";
import { listSteeredTypesAt } from "../../reconciler/review/addresses.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import { currentRoot } from "../../serving/table/publish.ts";
import { copiedRRsets, sourceZone } from "../../serving/table/zone-records.ts";
import { measureZone } from "../../serving/table/zone-volume.ts";
import {
  createRemovalId,
  forgetOldRemovals,
  keepNotes,
  keepRRset,
  keepStoredRecords,
} from "../../state/store/removal-rows.ts";
import type { Write } from "../../state/store/transaction.ts";
import { readZoneHead, zoneScope } from "../../state/store/zone-rows.ts";
import { isPrimary } from "../../steering/resource/roles.ts";
import type { Zone } from "../../steering/resource/types.ts";
import { SIGNING_TYPES } from "./given-records.ts";
import type { ZoneFailure } from "./resource.ts";

export interface Removal {
  readonly id: string;
  /** They must precede the writes that delete the zone's rows. */
  readonly writes: readonly Write[];
}

/** The records of a zone with a file, copied ahead of its removal. */
export interface FileCopy {
  readonly id: string;
  /** See `describeFileVersion`. */
  readonly version: string;
}

/** The octets that one transaction of a copy takes, well below the limit of a cluster. */
const PAGE_SIZE = 512 * 1024;

export function planRemoval({ store }: Host, zone: Zone, fileCopy?: FileCopy): Removal {
  const id = fileCopy?.id ?? createRemovalId(Date.now());
  const records = isPrimary(zone) && !fileCopy ? [keepStoredRecords(zone.apex, id)] : [];
  const forgotten = forgetOldRemovals(store.reader, Date.now());
  return { id, writes: [...records, keepNotes(zone.apex, id), ...forgotten] };
}

/** Returns a text that differs after any change of the records. Null unless the zone is served from a file. */
export function describeFileVersion(host: Host, zone: Zone): string | null {
  if (!isPrimary(zone) || zone.isFromStore || findHeader(host, zone) === null) return null;

  const { version } = readZoneHead(host.store.reader, zoneScope(zone.apex));
  return `${host.loop.signing.sourceSerial(zone.apex)} ${version}`;
}

/** Copies the served records into the store, in as many transactions as they need. */
export async function copyFileRecords(host: Host, zone: Zone): Promise<FileCopy | ZoneFailure> {
  const copy = { id: createRemovalId(Date.now()), version: describeFileVersion(host, zone) ?? "" };
  for (const writes of listPages(host, zone, copy.id)) {
    const result = await host.store.commit(() => ({ transaction: { reads: [], writes } }));
    if (result.kind === "unavailable")
      return { outcome: "unavailable", reason: `Zones cannot be changed now: ${result.reason}` };
  }
  return copy;
}

function* listPages(host: Host, zone: Zone, id: string): Generator<Write[]> {
  const header = findHeader(host, zone);
  if (header === null) return;
  requireRoom(measureZone(host.memory.table, header).octets);

  let page: Write[] = [];
  let size = 0;
  for (const rrset of copiedRRsets(host.memory.table, header)) {
    // The zone returns without a file, and such a zone cannot have the signatures of another signer.
    if (rrset.rdatas.length === 0 || SIGNING_TYPES.has(rrset.type)) continue;
    if (isSteeredAway(listSteeredTypesAt(zone, nameToText(rrset.owner)), rrset.type)) continue;

    const write = keepRRset(id, rrset);
    page.push(write);
    size += write.key.length + write.value.length;
    if (size < PAGE_SIZE) continue;
    yield page;
    [page, size] = [[], 0];
  }
  if (page.length > 0) yield page;
}

const findHeader = ({ memory }: Host, { apex }: Zone) =>
  sourceZone(memory.table, currentRoot(memory.control), nameFromText(apex)!);
