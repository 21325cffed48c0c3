// SPDX-License-Identifier: Apache-2.0
/**
 * Copies of zones for transfers. All transfers of one version share a copy, so a zone for twenty
 * secondaries is copied once. After a NOTIFY they arrive one after the other, so the last copy is
 * kept for a moment: making one is a fifth of the work of a transfer.
 */

import { requireRoom } from "../../base/system/budget/room.ts";
import { nameToText } from "../../dns/protocol/names.ts";
import { findZoneHeader } from "../../serving/table/find-zone.ts";
import { segmentDigestAt, type TableViews } from "../../serving/table/reader.ts";
import { readZoneHeader } from "../../serving/table/table-image.ts";
import { copyZone, type ZoneCopy } from "../../serving/table/zone-copy.ts";
import { measureZone } from "../../serving/table/zone-volume.ts";

/** Milliseconds. */
const KEEP_MS = 5000;

export interface HeldCopy {
  readonly copy: ZoneCopy;
  release(): void;
}

export interface Copies {
  /** The zone as the table of `root` has it; null if it is not there, or has no data. Throws if a copy does not fit. */
  take(root: number, apex: Uint8Array): HeldCopy | null;
  /** Copies that there are. */
  readonly size: number;
}

export function createCopies(views: TableViews, keepMs = KEEP_MS): Copies {
  const held = new Map<string, { readonly copy: ZoneCopy; users: number }>();
  /** Key of the copy that was used last. */
  let last = "";
  let timer: NodeJS.Timeout | undefined;
  const forgetLast = (): void => {
    if (held.get(last)?.users === 0) held.delete(last);
  };
  return {
    get size() {
      return held.size;
    },
    take(root, apex) {
      const ref = findZoneHeader(views, root, apex);
      if (ref === 0 || readZoneHeader(views, ref).negativeSoa.length === 0) return null;
      const digest = Buffer.from(segmentDigestAt(views, ref)).toString("hex");
      const key = `${nameToText(apex)} ${digest}`;
      if (!held.has(key)) requireRoom(measureZone(views, readZoneHeader(views, ref)).octets);
      const known = held.get(key) ?? { copy: copyZone(views, ref), users: 0 };
      known.users += 1;
      held.set(key, known);
      let released = false;
      return {
        copy: known.copy,
        release() {
          if (released) return;
          released = true;
          known.users -= 1;
          if (known.users > 0) return;
          if (last !== key) forgetLast();
          last = key;
          clearTimeout(timer);
          timer = setTimeout(forgetLast, keepMs).unref();
        },
      };
    },
  };
}
