// SPDX-License-Identifier: Apache-2.0
/**
 * Applies the zones and steering resources of the store to a configuration, for commands that run
 * without a server. `loaded` has the configuration files as they were read.
 */

import { dirname, resolve } from "node:path";
import { type Fault, fault } from "../../base/common/faults.ts";
import { reasonOf } from "../../base/common/reason.ts";
import { defaultCountryFile } from "../../base/system/default-country.ts";
import type { LastGood } from "../../runtime/threads/messages.ts";
import type { NodeConfig } from "../../state/config/node.ts";
import { applyServerLocation } from "../../state/config/site.ts";
import type { Exported } from "../../state/merge/settings/zone-row.ts";
import { ignoredZoneText } from "../../state/merge/settings/zone-row.ts";
import {
  describeSteeringConflicts,
  listOverridden,
  type Merged,
  mergeSteering,
} from "../../state/merge/steering/merge.ts";
import { hasChanges, readStoredOverrides } from "../../state/merge/steering/merge-rows.ts";
import { openStoreReader, type StoreReader } from "../../state/store/reader.ts";
import { apexOf, plainState } from "../../steering/resource/changes.ts";
import {
  CombineCache,
  type CombineContext,
  withCombined,
} from "../../steering/resource/overlay/combine.ts";
import { viewOfFiles } from "../../steering/resource/overlay/view.ts";
import type { PlainState } from "../../steering/resource/types.ts";
import type { ZoneSettings } from "../../steering/resource/zone-settings.ts";
import { withStoredKeys } from "./stored-keys.ts";
import { createStoredZones } from "./stored-zones.ts";

/** `node` is called each time, since a reload may change the location of the server. */
export function createCombineContext(configFile: string, node: () => NodeConfig): CombineContext {
  const folder = dirname(resolve(configFile));
  return {
    resolvePath: (path) => resolve(folder, path),
    get defaultCountryFile() {
      return defaultCountryFile();
    },
    get learnedFolder() {
      return node().stateFolder;
    },
    place: (decoded, placeOf, faults) => applyServerLocation(decoded, node(), placeOf, faults),
    cache: new CombineCache(),
  };
}

export interface StoredConfiguration {
  /** What a server with these files and this store would serve. */
  readonly state: PlainState;
  /** Null if no steering resource was changed by API. */
  readonly merged: Merged | null;
  /** The settings of a zone of the API, or null for any other. */
  settingsOf(apex: string): ZoneSettings | null;
  /** The record of the export that has brought a zone of the API into the files, if one has. */
  exportedOf(apex: string): Exported | undefined;
  /** Zones of the files that the API has deleted. It may have created them again. */
  readonly deleted: readonly string[];
  /** One line for each zone setting of the API that these files override. */
  readonly overridden: readonly string[];
}

/** Throws if the store cannot be read. */
export function readStoredConfiguration(
  configFile: string,
  loaded: LastGood,
  reader: StoreReader,
): StoredConfiguration {
  const { node } = loaded;
  // A server would log that the store cannot be read, and go on. This "log" throws instead.
  const error = (fields: object): never => {
    throw new Error((fields as { readonly reason: string }).reason);
  };

  const { stateFolder } = node;
  const zones = createStoredZones({
    reader: () => reader,
    stateFolder,
    log: { error },
    served: () => [],
  });
  const state = plainState(withStoredKeys(zones, () => reader).extend(loaded.state));
  const settingsOf = (apex: string) => zones.rowOf(apex)?.settings ?? null;

  const overrides = readStoredOverrides(reader);
  const zoneFacts = {
    settingsOf,
    exportedOf: (apex: string) => zones.rowOf(apex)?.exported,
    deleted: loaded.state.zones.map(apexOf).filter((apex) => zones.rowOf(apex)?.isDeleted),
    overridden: [...zones.unsettled.values().flatMap(({ overridden }) => overridden)],
  };

  if (!hasChanges(overrides)) return { state, merged: null, ...zoneFacts };
  const context = createCombineContext(configFile, () => node);
  const merged = mergeSteering(viewOfFiles(state), overrides, context, reader);
  return { state: plainState(withCombined(state, merged)), merged, ...zoneFacts };
}

/**
 * Like `readStoredConfiguration`, but opens the store in a state folder. It adds a warning for each change by
 * API that these files override.
 */
export function applyStoredChanges(
  configFile: string,
  loaded: LastGood,
  stateFolder: string,
): { readonly state: PlainState; readonly faults: readonly Fault[] } {
  const warn = (detail: string): Fault =>
    fault("CONFIG_OVERRIDE", { file: resolve(configFile), line: 0, column: 0 }, detail);
  const reader = openStoreReader(stateFolder);
  try {
    const { state, merged, deleted, overridden, settingsOf } = reader.consistently(() =>
      readStoredConfiguration(configFile, loaded, reader),
    );
    const lines =
      merged === null ? [] : [...listOverridden(merged), ...describeSteeringConflicts(merged)];
    const unserved = deleted.map((apex) =>
      settingsOf(apex) === null
        ? `the zone ${apex} is in the files, but is not served, because it was deleted by API`
        : ignoredZoneText(apex),
    );
    return { state, faults: [...unserved, ...overridden, ...lines].map(warn) };
  } catch (error) {
    const detail = `the changes by API in ${stateFolder} cannot be read: ${reasonOf(error)}`;
    return { state: loaded.state, faults: [warn(detail)] };
  } finally {
    reader.close();
  }
}
