// SPDX-License-Identifier: Apache-2.0
/**
 * Presents the zone in the table in the form that the steps of a transfer use: every record at its
 * owner.
 *
 * The table stores signatures with the RRsets that they cover, and an NSEC3 chain by its hashes
 * (layout/table.ts). Steps do not have this structure, so each record is looked up where the table
 * stores it.
 */
import { Type } from "../../dns/protocol/iana.ts";
import { coveredBy } from "../../dns/zone/records.ts";
import type { TableViews } from "../table/reader.ts";
import { ownerRRsets, type ZonePlace } from "../table/zone-records.ts";
import type { StepView } from "./steps.ts";

export function viewForSteps(views: TableViews, zone: ZonePlace): StepView {
  return {
    rrset: (owner, type, covered = 0) =>
      ownerRRsets(views, zone, owner).find(
        (rrset) => rrset.type === type && (type !== Type.RRSIG || coveredBy(rrset) === covered),
      ) ?? null,
  };
}
