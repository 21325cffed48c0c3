// SPDX-License-Identifier: Apache-2.0
/**
 * Lets a zone that is served from the saved table take record changes, although its file has
 * errors. The "basis" of a zone is the file and the version of the store that it was made from
 * (bases.ts). Its "head" is what the store has about it: the file that its rows were written for,
 * its serial and its latest version.
 */

import { serialNewer } from "../../dns/zone/serial.ts";
import type { Row } from "../../state/store/transaction.ts";
import { type ZoneHead, zoneScope } from "../../state/store/zone-rows.ts";
import { isPrimary } from "../../steering/resource/roles.ts";
import { sourceInForce } from "./parts.ts";
import { isStoreEmpty, queueChangedRows, type RowParts, tryReadZoneHead } from "./wanted-rows.ts";

/**
 * Finds a basis for a zone that is served from the saved table, because its file has errors at the
 * start. A serial identifies one content, so there are three cases. If the saved zone has the
 * store's serial, it is up to date. If its serial is older, as after a crash, all rows are applied
 * to it again, which is safe because each is a whole RRset. Otherwise it gets no basis.
 */
export function adoptSavedBasis(parts: RowParts, apex: string): void {
  const record = parts.core.zones.get(apex);
  if (parts.bases.served.has(apex)) return;
  const isServedPrimary = record?.inForce === true && isPrimary(record.zone);
  if (!isServedPrimary || isStoreEmpty(parts)) return;

  const [head, serial] = [tryReadZoneHead(parts, apex), sourceInForce(parts, apex)?.header.serial];
  if (!head?.file || serial === undefined) return;
  const basis = {
    file: head.file.digest,
    resets: parts.store.head().resets,
    counter: serial,
    serial,
  };
  if (serial === head.serial)
    return void parts.bases.serve(apex, { ...basis, version: head.version });

  // The saved zone must come from the file that the rows belong to, so its serial must lie between
  // that file's and the store's. A server of a cluster may have missed whole files, so this is not
  // tried there.
  const isNotOlderThanFile =
    parts.revision?.() === undefined && !serialNewer(head.file.serial, serial);
  if (!isNotOlderThanFile || !serialNewer(head.serial, serial)) return;

  const rows = readRowsOnFile(parts, apex, head);
  if (rows.length === 0) return;
  // Version 0 means that no row is served yet, so all are applied again.
  parts.bases.serve(apex, { ...basis, version: 0 });
  parts.queue.want([apex], (work) => void (work.rows = null));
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
