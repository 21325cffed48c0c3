// SPDX-License-Identifier: Apache-2.0
/**
 * Makes the copies of zones from which outgoing transfers are sent. All transfers of one version
 * share a copy, so a zone for twenty secondaries is copied once. After a NOTIFY the requests arrive
 * one after the other, so the last copy is kept for a moment: making one is a fifth of the work of
 * a transfer.
 */

import { requireRoom } from "../../base/system/budget/room.ts";
import { nameToText } from "../../dns/protocol/names.ts";
import { findZoneHeader } from "../../serving/table/find-zone.ts";
import { segmentDigestAt, type TableViews } from "../../serving/table/reader.ts";
import { readZoneHeader } from "../../serving/table/table-image.ts";
import { copyZone, type ZoneCopy } from "../../serving/table/zone-copy.ts";
import { measureZone } from "../../serving/table/zone-volume.ts";

/** How long the last copy is kept after its last user. Milliseconds. */
const KEEP_MS = 5000;

export interface HeldCopy {
  readonly copy: ZoneCopy;
  release(): void;
}

export interface Copies {
  /**
   * Takes a copy of the zone from the table version `root`. Returns null if the zone is missing or
   * has no data. Throws if a copy does not fit into memory.
   */
  take(root: number, apex: Uint8Array): HeldCopy | null;
  /** The number of copies in memory. */
  readonly size: number;
}

export function createCopies(views: TableViews, keepMs = KEEP_MS): Copies {
  const copies = new Map<string, { readonly copy: ZoneCopy; users: number }>();
  /** The key of the copy that was released last. */
  let lastKey = "";
  let timer: NodeJS.Timeout | undefined;
  const forgetLast = (): void => {
    if (copies.get(lastKey)?.users === 0) copies.delete(lastKey);
  };

  return {
    get size() {
      return copies.size;
    },
    take(root, apex) {
      const ref = findZoneHeader(views, root, apex);
      if (ref === 0 || readZoneHeader(views, ref).negativeSoa.length === 0) return null;

      const digest = Buffer.from(segmentDigestAt(views, ref)).toString("hex");
      const key = `${nameToText(apex)} ${digest}`;
      if (!copies.has(key)) requireRoom(measureZone(views, readZoneHeader(views, ref)).octets);
      const shared = copies.get(key) ?? { copy: copyZone(views, ref), users: 0 };
      shared.users += 1;
      copies.set(key, shared);

      let released = false;
      return {
        copy: shared.copy,
        release() {
          if (released) return;
          released = true;
          shared.users -= 1;
          if (shared.users > 0) return;

          if (lastKey !== key) forgetLast();
          lastKey = key;
          clearTimeout(timer);
          timer = setTimeout(forgetLast, keepMs).unref();
        },
      };
    },
  };
}
