// SPDX-License-Identifier: Apache-2.0
/**
 * Handles a change whose steered names take the place of records (`replacesRecords`).
 */

import { listText } from "../../base/common/list-text.ts";
import { attempts } from "../../base/system/attempts.ts";
import { Type } from "../../dns/protocol/iana.ts";
import type { RRset } from "../../dns/zone/records.ts";
import { rrsetText } from "../../state/merge/records/zone-file.ts";
import { findZoneByApex } from "../../steering/resource/changes.ts";
import { isSecondary } from "../../steering/resource/roles.ts";
import { findSteeredRows } from "../../steering/resource/steered-names.ts";
import type { Host } from "../service-host/service.ts";
import type { Prepare } from "./commit.ts";
import { listReplacedRRsets } from "./fit.ts";
import {
  type Changed,
  type PreparedChange,
  type Refused,
  type ResourceChange,
  refused,
} from "./types.ts";

/** How often a change is tried if it keeps conflicting with others. */
const TRIES_MAX = 20;

/** The most RRsets that a warning lists. */
const NAMED_MAX = 10;

/**
 * Commits a change whose steered names replace records. The records are deleted in the same
 * transaction, so the name never lacks an answer.
 */
export async function commitReplacing(
  host: Host,
  changes: readonly ResourceChange[],
  prepare: Prepare,
  commitAlone: () => Promise<Changed | Refused>,
): Promise<Changed | Refused> {
  // Without records to delete, the change is committed alone. Otherwise it becomes part (`also`) of
  // a change of that zone. After a conflict, the loop tries again.
  for await (const _ of attempts({ count: TRIES_MAX })) {
    host.store.poll();
    const prepared = prepare();
    if ("refusal" in prepared) return prepared;

    const { base, reads, writes, resources, warnings } = prepared;
    const zones = listReplacedRecords(host, changes, prepared);
    const covered = zones.filter(({ isCovered }) => isCovered).map(describeReplacement);
    const [zone, secondZone] = zones.filter(({ isCovered }) => !isCovered);
    if (zone === undefined) {
      const result = await commitAlone();
      return "refusal" in result
        ? result
        : { ...result, warnings: [...result.warnings, ...covered] };
    }

    if (secondZone !== undefined)
      return replaceRefusal("One change can replace records of one zone only.");

    const { apex, steered, sets } = zone;
    // The RRsets in `sets` have no RDATA, which deletes them. A `serial` of null accepts any serial. With an `author`,
    // even a nameless one, the deletion is reviewed and enters the history.
    const change = {
      steered,
      sets,
      serial: null,
      records: [],
      by: "API",
      author: { by: "" },
      also: { base, reads, writes },
    };

    const { outcome, reason, isSaved, unserved = [] } = await host.transfer.change(apex, change);
    const isPartlyServed = isSaved && unserved.length > 0;
    if (outcome === "done" || isPartlyServed)
      return {
        resources,
        warnings: [...warnings, ...covered, describeReplacement(zone)],
        unserved,
      };
    if (outcome === "refused") return replaceRefusal(`The records cannot be replaced: ${reason}.`);
    if (outcome === "unavailable") return refused(503, `The change failed: ${reason}.`);
  }
  return refused(503, "Too many concurrent changes: try again.");
}

/**
 * Lists, for each zone, the RRsets that the steered names replace. On a secondary they are only
 * covered (hidden), and not deleted.
 */
export function listReplacedRecords(
  { memory, loop }: Host,
  changes: readonly ResourceChange[],
  prepared: PreparedChange,
) {
  const owners = new Set(changes.flatMap(({ kind, id }) => (kind === "names" ? id : [])));
  return [...prepared.steered].flatMap(([apex, steered]) => {
    const steeredNames = [...owners].flatMap((owner) => findSteeredRows(steered, owner));
    const sets = listReplacedRRsets(memory, apex, steeredNames);
    const zone = findZoneByApex(loop.core.desired, apex);
    const isCovered = zone !== undefined && isSecondary(zone);
    // Only a primary resolves an ALIAS, so on a secondary it does not conflict with steering.
    const replaced = isCovered ? sets.filter(({ type }) => type !== Type.ALIAS) : sets;
    return replaced.length === 0 ? [] : { apex, steered, sets: replaced, isCovered };
  });
}

export function describeReplacement(zone: { sets: readonly RRset[]; isCovered: boolean }): string {
  const records = listText(zone.sets.map(rrsetText), NAMED_MAX);
  return zone.isCovered
    ? `steering answers in place of these records of the primary: ${records}`
    : `these records are deleted: ${records}`;
}

const replaceRefusal = (detail: string): Refused =>
  refused(422, detail, [{ field: "replace", detail }]);
