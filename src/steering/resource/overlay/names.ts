// SPDX-License-Identifier: Apache-2.0
/**
 * The steered names of a zone: those of the files, with the changes by API on top.
 *
 * Either may be a million, so the result is derived from the last one, by what differs.
 */
import {
  differences,
  entriesOf,
  lookUp,
  type PackedMap,
  sizeOf,
  withEntries,
} from "../../../base/common/packed-map.ts";
import { compactNames, packedNames } from "../steered-names.ts";
import type { SteeredNames, Steering } from "../types.ts";

export interface ZoneNames {
  readonly files: PackedMap<Steering>;
  /** A name without rows is deleted. */
  readonly api: PackedMap<Steering>;
  readonly all: PackedMap<Steering>;
  /** The same, for the zone. The object stays while the names do. */
  readonly steered: SteeredNames;
}

export function combineNames(
  ofFiles: SteeredNames,
  api: PackedMap<Steering>,
  last: ZoneNames | undefined,
): ZoneNames {
  const files = packedNames(ofFiles);
  const before = last ?? largerPart(files, api);
  const changes = new Map<string, Steering | undefined>();
  for (const [owner] of [...differences(before.files, files), ...differences(before.api, api)]) {
    const steering = lookUp(api, owner) ?? lookUp(files, owner);
    changes.set(owner, steering?.length ? steering : undefined);
  }
  const all = withEntries(before.all, changes);
  return { files, api, all, steered: all === last?.all ? last.steered : compactNames(all) };
}

/** The result for one of the two alone. */
function largerPart(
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
