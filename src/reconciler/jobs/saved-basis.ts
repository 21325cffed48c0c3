// SPDX-License-Identifier: Apache-2.0
/**
 * Lets a zone take record changes although its file has errors at the start. Such a zone is served
 * from the saved table, and no build gives it the basis that a change needs. So the basis is
 * inferred from the serials, each of which identifies one content.
 */

import { serialNewer } from "../../dns/zone/serial.ts";
import type { Row } from "../../state/store/transaction.ts";
import { type ZoneHead, zoneScope } from "../../state/store/zone-rows.ts";
import { isPrimary } from "../../steering/resource/roles.ts";
import { isInCluster, sourceInForce } from "./parts.ts";
import { isStoreEmpty, queueChangedRows, type RowParts, tryReadZoneHead } from "./wanted-rows.ts";

/**
 * Example: the rows belong to a file with serial 10, and the store has serial 14. A saved zone with 14 is up to date.
 * One with 10 to 13, as after a crash, gets all rows again, which is safe because each is a whole
 * RRset. One with any other serial gets no basis.
 */
export function adoptSavedBasis(parts: RowParts, apex: string): void {
  const record = parts.core.zones.get(apex);
  if (parts.bases.served.has(apex)) return;
  const isServedPrimary = record?.inForce === true && isPrimary(record.zone);
  if (!isServedPrimary || isStoreEmpty(parts)) return;

  const head = tryReadZoneHead(parts, apex);
  const serial = sourceInForce(parts, apex)?.header.serial;
  if (!head?.file || serial === undefined) return;
  const basis = {
    file: head.file.digest,
    resets: parts.store.head().resets,
    counter: serial,
    serial,
  };
  if (serial === head.serial)
    return void parts.bases.serve(apex, { ...basis, version: head.version });

  // A server of a cluster may have missed whole files, so its saved zone may come from another one.
  if (isInCluster(parts)) return;
  const isBetweenFileAndStore =
    !serialNewer(head.file.serial, serial) && serialNewer(head.serial, serial);
  if (!isBetweenFileAndStore) return;

  const rows = readRowsOnFile(parts, apex, head);
  if (rows.length === 0) return;
  // Version 0 means that no row is served yet, so all are applied again.
  parts.bases.serve(apex, { ...basis, version: 0 });
  // The rows may be marked as missed or attempted already, which would prevent the edit.
  parts.queue.want([apex], (work) => {
    work.rows = null;
  });
  queueChangedRows(parts, rows);
}

/**
 * Reads the zone's rows that apply on top of its file. A deleted row (null) counts only if it was
 * deleted after the store took that file. Returns none if the store cannot be read.
 */
function readRowsOnFile({ store }: RowParts, apex: string, { fileVersion }: ZoneHead): Row[] {
  try {
    const rows = store.reader.range(zoneScope(apex), "");
    return rows.filter(({ value, version }) => value !== null || version > fileVersion);
  } catch {
    return [];
  }
}
