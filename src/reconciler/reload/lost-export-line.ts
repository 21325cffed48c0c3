// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps what the API has made if azimuth.yaml replaces an export, and has no export line. It may be an edit of that export,
 * which removes these things. Or it is an edit of an older file, whose author has never seen them. Only an operator can tell.
 */
import { type Fault, fault } from "../../base/common/faults.ts";
import { listText } from "../../base/common/list-text.ts";
import { sameValue } from "../../base/common/same-value.ts";
import type { LastGood } from "../../runtime/threads/messages.ts";
import {
  lacksExportLine,
  STEERING_PAST_SCOPE,
  ZONES_PAST_SCOPE,
} from "../../state/merge/configuration.ts";
import { isSame } from "../../state/merge/fields.ts";
import { PAST_KEYS } from "../../state/merge/past.ts";
import { rowValueIn } from "../../state/merge/steering/values.ts";
import { openStoreReader, type StoreReader } from "../../state/store/reader.ts";
import { readInPages } from "../../state/store/zone-rows.ts";
import { apexOf, diffZones, findZoneByApex } from "../../steering/resource/changes.ts";
import { resourceKeyFromText, resourceText } from "../../steering/resource/overlay/keys.ts";
import { viewOfFiles } from "../../steering/resource/overlay/view.ts";
import type { DesiredState } from "../../steering/resource/types.ts";
import { HOW_TO_GO_ON } from "../core/removals.ts";
import { decodeStoredZone, ZONES_SCOPE } from "../desired/stored-zone-rows.ts";
import type { ConfigurationOptions } from "./config-state.ts";

const NAMED_MAX = 5;

/**
 * `findBefore` returns the files in force, and is called only if the line is lost. A cluster is exempt, because `apply`
 * reviews its files.
 */
export function refuseLostExportLine(
  findBefore: () => DesiredState | undefined,
  { node, state }: LastGood,
  {
    configFile: file,
    node: { stateFolder },
  }: Pick<ConfigurationOptions["data"], "configFile" | "node">,
): Fault | null {
  const hasExportLine = state.exportPoint !== undefined;
  if (node.cluster || hasExportLine) return null;

  const reader = openStoreReader(stateFolder);
  try {
    const forZones = lacksExportLine(reader, ZONES_PAST_SCOPE, state);
    const forSteering = lacksExportLine(reader, STEERING_PAST_SCOPE, state);
    const before = forZones || forSteering ? findBefore() : undefined;
    if (before === undefined) return null;

    const lost = [
      ...(forZones ? listLostZones(reader, before, state) : []),
      ...(forSteering ? listLostSteering(reader, before, state) : []),
    ];
    if (lost.length === 0) return null;

    const detail = `this file replaces an export, but lacks its first line. It would take back changes by API: ${listText(lost, NAMED_MAX)}. ${HOW_TO_GO_ON}`;
    return fault("CONFIG_EXPORT_LINE_LOST", { file, line: 1, column: 1 }, detail);
  } catch {
    // While the store cannot be read, no merge is stored, so nothing is lost for good.
    return null;
  } finally {
    reader.close();
  }
}

/** The zones of the API that would go, return, or get other settings. */
function listLostZones(reader: StoreReader, before: DesiredState, next: DesiredState): string[] {
  // A zone has a row if the API has changed it, and `wasInFiles` if some files have had it too.
  const isOfApi = (apex: string): boolean => {
    const row = reader.get({ scope: ZONES_SCOPE, key: apex })?.value;
    return row ? decodeStoredZone(row).wasInFiles === true : false;
  };
  // The fields "file" and "steered" are left out of the comparison.
  const differs = (apex: string): boolean =>
    !sameValue(findZoneByApex(before, apex), findZoneByApex(next, apex), "file", "steered");

  const { removed, put } = diffZones(before, next);
  return [...removed, ...put.map(apexOf).filter(differs)]
    .filter(isOfApi)
    .map((apex) => `zone ${apex}`);
}

/** The resources that the API has changed, and the new file changes again. Each has a row "past <resource>". */
function listLostSteering(reader: StoreReader, before: DesiredState, next: DesiredState): string[] {
  const [exported, edited] = [viewOfFiles(before), viewOfFiles(next)];
  return readInPages(reader, STEERING_PAST_SCOPE, PAST_KEYS)
    .map(({ key }) => resourceKeyFromText(key.slice(PAST_KEYS.length)))
    .filter((key) => !isSame(rowValueIn(exported, key), rowValueIn(edited, key)))
    .map(resourceText)
    .toArray();
}
