// SPDX-License-Identifier: Apache-2.0
/**
 * The row of a zone that the API has created. An export writes such a zone into the files, where the API can still change
 * its settings and delete it. Files that have not seen its creation give it back to the API.
 */

import { sameValue } from "../../../base/common/same-value.ts";
import { findZoneByApex } from "../../../steering/resource/changes.ts";
import { hasOwnFile, isSecondary } from "../../../steering/resource/roles.ts";
import type { DesiredState, Zone } from "../../../steering/resource/types.ts";
import {
  decodeApiZoneSettings,
  hasPrimaries,
  type ZoneSettings,
} from "../../../steering/resource/zone-settings.ts";
import {
  FIELDS,
  type Field,
  type FieldTexts,
  fieldText,
  isAlike,
  withValues,
  writtenField,
} from "./fields.ts";

export interface ZoneRow {
  /** Set while the zone belongs to the API. */
  readonly settings: ZoneSettings | null;
  /** Set while the files have it from an export. */
  readonly exported?: Exported | undefined;
  /** The API has deleted the zone that the files have. With `settings`, it has created another one since. */
  readonly isDeleted?: true | undefined;
  /** Some files have had the zone, so the row has a past, and must stay. */
  readonly wasInFiles?: true | undefined;
}

export interface Exported {
  /** As the API has written them. */
  readonly settings: ZoneSettings;
  /** The fields that are served from `settings`, with the value that the files have. */
  readonly bases: FieldTexts;
}

export const changedFields = (exported: Exported | undefined): Field[] =>
  Object.keys(exported?.bases ?? {}) as Field[];

/** Returns the zone as the files have it, unless the API has deleted it. */
export function zoneOfFiles(
  files: DesiredState,
  apex: string,
  row: ZoneRow | undefined,
): Zone | undefined {
  return row?.isDeleted ? undefined : findZoneByApex(files, apex);
}

/** The fields of the row after the API has deleted the zone. Only a zone that files have had could return, and needs a mark. */
export const recordDeletion = (row: ZoneRow | undefined): Omit<ZoneRow, "settings"> =>
  row?.wasInFiles ? { isDeleted: true, wasInFiles: true } : {};

/** The fields that a new row keeps from the old one. */
export function inheritPast(row: ZoneRow | undefined): Omit<ZoneRow, "settings"> {
  return {
    ...(row?.isDeleted && { isDeleted: true }),
    ...(row?.wasInFiles && { wasInFiles: true }),
  };
}

/** Whether both are a primary, or both a secondary. */
export function hasSameRole(zone: Zone, settings: ZoneSettings): boolean {
  return hasPrimaries(settings) ? isSecondary(zone) : hasOwnFile(zone);
}

/** Returns the settings of `zone` for an API client: as the API has written them, unless the files have changed them. */
export function buildShownSettings(
  files: DesiredState,
  zone: Zone,
  { settings }: Exported,
): ZoneSettings {
  const apiZone = decodeApiZoneSettings(settings, files);
  const edits = FIELDS.filter((field) => !isAlike(files, zone, apiZone, field)).map(
    (field) => [field, writtenField(files, zone, field)] as const,
  );
  // The zone is shown as a catalog only while the files make it one.
  const catalog = zone.transfer.catalog === null ? undefined : settings.catalog;
  return withValues({ ...settings, catalog }, edits);
}

/** Records a request that has changed the settings from `shown`, which the client got, to `wanted`. `zone` is that of the files. */
export function recordSettingsEdit(
  files: DesiredState,
  zone: Zone,
  { bases }: Exported,
  [shown, wanted]: readonly [ZoneSettings, ZoneSettings],
): Exported {
  const before = decodeApiZoneSettings(shown, files);
  const after = decodeApiZoneSettings(wanted, files);
  const edited = FIELDS.filter(
    (field) => !sameValue(shown[field], wanted[field]) || !isAlike(files, before, after, field),
  );
  const newBases = edited.map((field) => [field, fieldText(files, zone, field)]);
  return { settings: wanted, bases: { ...bases, ...Object.fromEntries(newBases) } };
}

export const ignoredZoneText = (apex: string): string =>
  `${apex}: its file and settings are ignored, because the zone is managed by API. To edit it as a file, run \`azimuth export\` and edit that export`;

export const deletedZoneText = (apex: string): string =>
  `${apex}: its file and settings are ignored, because the zone was deleted by API. To get it back, run \`azimuth export\` again and add the zone to that export`;

/** Says why the entry of a zone in the files has no effect; null if it has one. */
export function explainIgnoredZone(apex: string, row: ZoneRow | undefined): string | null {
  if (!row?.isDeleted) return null;
  return row.settings === null ? deletedZoneText(apex) : ignoredZoneText(apex);
}
