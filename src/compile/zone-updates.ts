// SPDX-License-Identifier: Apache-2.0
/**
 * Accepted updates, put straight into the zone in force: the control thread's part of an UPDATE.
 *
 * The transfer thread has checked them and made them durable, so nothing but the touched shards is
 * left to be written, whatever the size of the zone. What cannot be done this way is compiled from
 * the file and its journal like any other change.
 *
 * What the first update stands on is the file, whose digest the journal names. It is noted when the
 * zone is compiled, so that it need not be compiled again to find out.
 *
 * Invariants
 *   U1  An update is put on the very version that it speaks of, or not at all.
 *   U2  What is known of a zone's nodes is used for the version that it was counted in alone.
 *   U3  A base is that of the last result; there is none once an update is on top of the file.
 */
import { sameOctets } from "../base/octets.ts";
import type { UpdateBase, ZoneUpdate } from "../dataplane/transfer-link.ts";
import { sha256 } from "../system/digest.ts";
import type { BuiltZone } from "../table/build-zone.ts";
import type { Children } from "../table/edit-tree.ts";
import { editZone } from "../table/edit-zone.ts";
import type { ZoneResult } from "./zone.ts";
import type { ZoneInForce } from "./zone-source.ts";

export interface ZoneUpdates {
  /** The zone in force with the update; null if it is to be compiled as a whole. */
  put(update: ZoneUpdate, inForce: ZoneInForce | null): BuiltZone | null;
  /** Notes what an update of the zone would stand on, now that this came of it. */
  note(result: Pick<ZoneResult, "apex" | "built" | "base">): void;
  /** U3; null if it is not known. */
  baseOf(apex: string): UpdateBase | null;
  /** Forgets all zones but these. */
  retain(isWanted: (apex: string) => boolean): void;
}

const NOTHING_FIXED: ReadonlySet<string> = new Set();

export function createZoneUpdates(): ZoneUpdates {
  const known = new Map<string, { readonly digests: Uint8Array; readonly children: Children }>();
  const bases = new Map<string, UpdateBase>();
  return {
    note({ apex, built, base }) {
      if (built === null || base === undefined) bases.delete(apex);
      else bases.set(apex, { file: base, shards: built.shards.digests.slice() });
    },
    baseOf: (apex) => bases.get(apex) ?? null,
    put({ apex, base, diff }, inForce) {
      if (inForce === null || !sameOctets(base, inForce.header.shardDigests)) return null;
      const last = known.get(apex);
      const isSame = last !== undefined && sameOctets(last.digests, base);
      const children: Children = isSame ? last.children : { counts: null };
      const built = editZone({
        ...inForce,
        ...diff,
        children,
        fixed: NOTHING_FIXED,
        digest: sha256,
      });
      if (built === null) known.delete(apex);
      else known.set(apex, { digests: built.shards.digests, children });
      return built;
    },
    retain(isWanted) {
      for (const one of [known, bases]) {
        for (const apex of [...one.keys()]) if (!isWanted(apex)) one.delete(apex);
      }
    },
  };
}
