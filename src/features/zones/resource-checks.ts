// SPDX-License-Identifier: Apache-2.0
/**
 * Checks the properties that a request gives to a zone, and builds the refusals. The invariants are
 * listed in resource-changes.ts.
 */
import { resolve } from "node:path";
import { NEW_RECORDS_MAX } from "../../base/common/new-zone.ts";
import { estimateNewZone } from "../../base/system/budget/estimates.ts";
import { requireRoom } from "../../base/system/budget/room.ts";
import { nameFromText } from "../../dns/protocol/names.ts";
import type { RRset } from "../../dns/zone/records.ts";
import type { StoredZone } from "../../reconciler/desired/stored-zone-rows.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import { computeSignatureBudget, describeBudgetExcess } from "../../serving/sign/budget.ts";
import { currentRoot } from "../../serving/table/publish.ts";
import { copiedRRsets, sourceZone } from "../../serving/table/zone-records.ts";
import { measureZone } from "../../serving/table/zone-volume.ts";
import type { Range } from "../../state/store/transaction.ts";
import { SERIAL_KEY, zoneScope } from "../../state/store/zone-rows.ts";
import { withZones } from "../../steering/resource/changes.ts";
import { requirementText } from "../../steering/resource/issues.ts";
import { type Path, valueAt } from "../../steering/resource/place.ts";
import { isToBeSigned } from "../../steering/resource/signing.ts";
import type { Zone } from "../../steering/resource/types.ts";
import { decodeApiZoneSettings, hasPrimaries } from "../../steering/resource/zone-settings.ts";
import { buildNewRecords, DEFAULT_TEMPLATE } from "./new-records.ts";
import {
  makeZoneRefusal,
  type ZoneFailure,
  type ZoneProperties,
  type ZoneResource,
} from "./resource.ts";
import type { Plan } from "./resource-commit.ts";
import { propertiesShape } from "./schemas.ts";

export const INVALID_SETTINGS = "The settings of the zone are not valid";

/** Valid settings and attributes, as a row of the store and as the zone that this row defines. */
export interface CheckedProperties {
  readonly row: StoredZone;
  readonly zone: Zone;
}

export function checkProperties(
  host: Host,
  apex: string,
  properties: ZoneProperties,
): CheckedProperties | ZoneFailure {
  const parsed = propertiesShape.safeParse(properties);
  if (!parsed.success) {
    const errors = parsed.error.issues.map((issue) => ({
      field: issue.path.join("."),
      detail: requirementText(issue, valueAt(properties, issue.path as Path)),
    }));
    return makeZoneRefusal(INVALID_SETTINGS, errors);
  }

  const { settings, attributes } = parsed.data;
  if (!hasPrimaries(settings)) delete settings.primaries;
  const { errors, ...decoded } = decodeApiZoneSettings(settings, host.configuration.desired());
  if (errors.length > 0) {
    return makeZoneRefusal(
      INVALID_SETTINGS,
      errors.map(({ field, detail }) => ({ field: `settings.${field}`, detail })),
    );
  }

  const zone: Zone = { apex, file: "", steered: [], ...decoded, isFromApi: true };
  return { row: { settings, attributes }, zone };
}

/** Refuses to turn signing on if the steered names would need more signatures than `variantsMax`. */
export function checkSigningBudget(
  { configuration }: Host,
  before: Zone,
  after: Zone,
): ZoneFailure | null {
  const startsSigning = !isToBeSigned(before) && isToBeSigned(after);
  if (before.steered.length === 0 || !startsSigning) return null;

  const state = withZones(configuration.desired(), [{ ...after, steered: before.steered }]);
  const { variantsMax } = configuration.state.loaded.node.signing;
  const detail = describeBudgetExcess(computeSignatureBudget(state), variantsMax);
  return detail === null
    ? null
    : makeZoneRefusal(INVALID_SETTINGS, [{ field: "settings.dnssec", detail }]);
}

/**
 * Refuses to turn `strict` on while the records have warnings. The next compilation would refuse the zone,
 * and its old version would be served for good.
 */
export function checkStrict(host: Host, { apex }: Zone, plan: Plan): Plan | ZoneFailure {
  if (plan.resource.role !== "primary") return plan;

  const sets = readServedRecords(host, apex);
  if ("outcome" in sets) return sets;

  // The records are built only for their strict check, and are not stored.
  const records = buildNewRecords(
    apex,
    { sets, wereServed: true },
    { template: DEFAULT_TEMPLATE, strict: true, lastSerial: null },
  );
  return "outcome" in records ? records : { ...plan, reads: [serialRow(apex)] };
}

export function readServedRecords({ memory }: Host, apex: string): readonly RRset[] | ZoneFailure {
  const header = sourceZone(memory.table, currentRoot(memory.control), nameFromText(apex)!);
  if (header === null) return [];
  if (header.ownerCount > NEW_RECORDS_MAX)
    return makeZoneRefusal(
      `This change is not possible for a zone of more than ${NEW_RECORDS_MAX} names`,
    );

  requireRoom(estimateNewZone(measureZone(memory.table, header)));
  return [...copiedRRsets(memory.table, header)];
}

/** Every change of a record writes this row, so a transaction that reads it conflicts with any such change. */
export const serialRow = (apex: string): Range => ({ scope: zoneScope(apex), key: SERIAL_KEY });

/**
 * Refuses a change of a zone that is defined elsewhere, and names the place where the operator can
 * make it (one-home).
 */
export function refuseForeignZone(
  host: Host,
  { zone, origin }: ZoneResource,
  action: string,
): ZoneFailure {
  const { configFile, node } = host.data;
  const file = node.cluster ? "azimuth.yaml, and run `azimuth apply`" : resolve(configFile);
  if (origin === "file") {
    return makeZoneRefusal(
      `The zone ${zone} comes from the configuration: ${action} in section zones of ${file}`,
    );
  }

  // The caller may lack rights in the catalog, so only the status of the zone names it.
  const where = `at the primary of that catalog, or change its entry in section zones of ${file}`;
  return makeZoneRefusal(`The zone ${zone} comes from a catalog: ${action} ${where}`);
}

export function refuseMissing(apex: string): ZoneFailure {
  return { outcome: "missing", reason: `There is no zone ${apex}` };
}
