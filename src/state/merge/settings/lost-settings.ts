// SPDX-License-Identifier: Apache-2.0
/**
 * Describes which settings of a zone are lost where the API and the configuration files disagree.
 * The head of exported-zones.ts explains the fields of the zone's row.
 */

import { hasOwnFile } from "../../../steering/resource/roles.ts";
import type { DesiredState, Zone } from "../../../steering/resource/types.ts";
import {
  decodeApiZoneSettings,
  hasPrimaries,
  type ZoneSettings,
} from "../../../steering/resource/zone-settings.ts";
import { resumeExport, settleHome } from "./exported-zones.ts";
import { dropRestoredEdit, findChange } from "./field-changes.ts";
import { FIELDS, type Field, fieldText, isAlike } from "./fields.ts";
import { type FieldChange, type ZoneHome, zoneOfFiles } from "./home.ts";

/** Returns one message for each change by API that these files override. */
export function listOverriddenSettings(files: DesiredState, apex: string, row: ZoneHome): string[] {
  const { settings, exported } = settleHome(files, apex, row);
  const before = row.exported ?? resumeExport(files, row);
  const zone = zoneOfFiles(files, apex, row);

  // A change is lost if the files own the zone, settling has dropped the change, and the files do
  // not have its value anyway.
  const isInFiles = (field: Field): boolean =>
    zone !== undefined &&
    isAlike(files, zone, decodeApiZoneSettings(before!.settings, files), field);
  const isLost = ({ field }: FieldChange): boolean =>
    settings === null && !(exported && findChange(exported, field)) && !isInFiles(field);
  // No export up to the number of these files has taken the change up.
  const isUnseen = ({ takenBy, wasTakenBy }: FieldChange): boolean =>
    (takenBy ?? wasTakenBy ?? Number.POSITIVE_INFINITY) > (files.exportNumber ?? 0);

  return (before?.changes ?? [])
    .filter((change) => isLost(change) && isUnseen(change))
    .map(({ field }) => describeReplacedField(field, apex));
}

/** The versions of one zone that show what an export overrides. */
export interface ZoneVersions {
  /** Before the API's first change after the export was written. */
  readonly atExport: ZoneSettings;
  /** As served so far. Undefined if that is not known. */
  readonly inForce?: Zone | undefined;
  /** As served with the export. Undefined if it removes the zone. */
  readonly next: Zone | undefined;
}

/**
 * Returns one message for each change that an export overrides, although the change counts as taken
 * up. Such a change is later than the export. Example: the files have `.1`, and the API sets `.2`.
 * An export is edited to `.3`, and the API sets `.1` again. The files in force take that up at
 * once, so the export seems to have seen it.
 */
export function listSettingsLostToExport(
  files: DesiredState,
  apex: string,
  row: ZoneHome,
  versions: ZoneVersions,
): string[] {
  const exported = row.exported ?? resumeExport(files, row);
  if (exported === undefined) return [];

  // An edit of the files that the API has only restored is not a change by API.
  const withoutEdit = dropRestoredEdit(files, exported);
  if (withoutEdit !== exported)
    return listSettingsLostToExport(files, apex, { ...row, exported: withoutEdit }, versions);

  const { atExport, inForce, next } = versions;
  const apiZone = decodeApiZoneSettings(exported.settings, files);
  const exportedZone = decodeApiZoneSettings(atExport, files);
  // Whether the API's value was served so far. If the served zone is unknown, whether the files had
  // that value.
  const wasServed = ({ field, base }: FieldChange): boolean =>
    inForce ? isAlike(files, inForce, apiZone, field) : base === fieldText(files, apiZone, field);
  // The API has changed the field since the export, and the export removes the zone or has a third
  // value.
  const isConflict = ({ field }: FieldChange): boolean =>
    !isAlike(files, apiZone, exportedZone, field) &&
    (next === undefined ||
      [apiZone, exportedZone].every((side) => !isAlike(files, next, side, field)));

  return exported.changes
    .filter((change) => wasServed(change) && isConflict(change))
    .map(({ field }) => describeReplacedField(field, apex));
}

/**
 * Returns one message for each setting that is lost when the files adopt a zone of the API that
 * their author has not seen.
 */
export function listSettingsLostByAdoption(
  files: DesiredState,
  apex: string,
  row: ZoneHome,
): string[] {
  const { settings } = row;
  const zone = zoneOfFiles(files, apex, row);
  if (settings === null || zone === undefined || resumeExport(files, row)) return [];

  const apiZone = decodeApiZoneSettings(settings, files);
  const lost = FIELDS.filter((field) => field in settings && !isAlike(files, zone, apiZone, field));
  const lines = lost.map((field) => describeReplacedField(field, apex));
  if (apiZone.transfer.catalog && !zone.transfer.catalog)
    lines.push(describeReplacedField("catalog", apex));
  if (!hasOwnFile(zone) && !hasPrimaries(settings))
    lines.push(
      `all records of the zone ${apex}, set by API, are not served until the zone is removed from the files`,
    );
  return lines;
}

const describeReplacedField = (field: Field | "catalog", apex: string): string =>
  `${field} of the zone ${apex}, set by API, is replaced by the files`;

export const ignoredZoneText = (apex: string): string =>
  `${apex}: its file and settings in the new revision are ignored, because the zone is managed by API. To edit it as a file, run \`azimuth export\` and edit that export`;
