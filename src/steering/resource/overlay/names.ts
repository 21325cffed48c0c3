// SPDX-License-Identifier: Apache-2.0
/**
 * Combines the steered names of a zone: those of the files, with the changes by API on top.
 *
 * Either may have a million names, so the result is derived from the previous one, by their
 * differences.
 */
import {
  differences,
  entriesOf,
  lookUp,
  type PackedMap,
  sizeOf,
  withEntries,
} from "../../../base/common/packed-map.ts";
import { compactNames, toPackedNames } from "../steered-names.ts";
import type { SteeredNames, Steering } from "../types.ts";

export interface ZoneNames {
  readonly files: PackedMap<Steering>;
  /** The changes by API. An empty value means that the name is deleted. */
  readonly api: PackedMap<Steering>;
  readonly all: PackedMap<Steering>;
  /**
   * `all` in the form that a `Zone` has. It stays the same object while the names are unchanged.
   */
  readonly steered: SteeredNames;
}

export function combineNames(
  fileNames: SteeredNames,
  api: PackedMap<Steering>,
  last: ZoneNames | undefined,
): ZoneNames {
  const files = toPackedNames(fileNames);
  const before = last ?? startFromLargerInput(files, api);

  const changes = new Map<string, Steering | undefined>();
  for (const [owner] of [...differences(before.files, files), ...differences(before.api, api)]) {
    const steering = lookUp(api, owner) ?? lookUp(files, owner);
    changes.set(owner, steering?.length ? steering : undefined);
  }

  const all = withEntries(before.all, changes);
  return { files, api, all, steered: all === last?.all ? last.steered : compactNames(all) };
}

/**
 * Without a previous result, start from the larger input alone, so that only the smaller one has to
 * be applied.
 */
function startFromLargerInput(
  files: PackedMap<Steering>,
  api: PackedMap<Steering>,
): Omit<ZoneNames, "steered"> {
  if (sizeOf(files) >= sizeOf(api)) return { files, api: [], all: files };

  const isDeleted = ({ length }: Steering): boolean => length === 0;
  const deleted = entriesOf(api.filter(({ values }) => values.some(isDeleted)))
    .filter(([, steering]) => isDeleted(steering))
    .map(([owner]) => [owner, undefined] as const);
  return { files: [], api, all: withEntries(api, new Map(deleted)) };
}
