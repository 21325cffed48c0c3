// SPDX-License-Identifier: Apache-2.0
/**
 * Serializes the last good configuration and writes it: whole, or after a small change as an edit
 * of the last whole one. last-good.ts explains the files, and reads them.
 */

import { randomUUID } from "node:crypto";
import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import { deserialize, serialize } from "node:v8";
import { reasonOf } from "../../base/common/reason.ts";
import type { LastGood, Packed } from "../../runtime/threads/messages.ts";
import { encodePortable } from "../../state/files/portable-value.ts";
import { writePieces } from "../../state/files/write-file.ts";
import { diffStates, type StateChanges } from "../../steering/resource/changes.ts";
import type { ConfigurationOptions } from "./config-state.ts";
import { hasLargeFolders } from "./large-folders.ts";
import { LAST_BASE_NAME, LAST_GOOD_NAME } from "./last-good.ts";
import type { Saved, SavedEdit } from "./last-good-format.ts";
import { getReaderId } from "./reader-id.ts";
import { withEqualParts, withoutEqualNames } from "./saved-names.ts";
import { zonesToRuns } from "./zone-runs.ts";

/** With more changed zones and policies than this, the whole configuration is packed again. */
const CHANGES_MAX = 256;
/** From a failure to save to the next attempt. */
const RETRY_MS = 10_000;

/** Returns the packed form, which a restart of this thread needs, or null if `loaded` is saved already. */
export type SaveLastGood = (loaded: LastGood) => Packed | null;

/** `onDisk` is a configuration that counts as saved already. */
export function createLastGoodSaver(
  { data, log }: ConfigurationOptions,
  onDisk: LastGood | null,
): SaveLastGood {
  const pack = createPacker(data.configFile);
  const write = createLastGoodWriter(data.node.stateFolder);
  let last = onDisk;
  let retry: NodeJS.Timeout | undefined;

  const save = (pieces: Packed, isRetry: boolean): void => {
    clearTimeout(retry);
    try {
      write(pieces);
    } catch (error) {
      const reason = reasonOf(error);
      if (!isRetry) log.error({ reason }, "the last good configuration could not be saved");
      retry = setTimeout(() => save(pieces, true), RETRY_MS).unref();
    }
  };

  return (loaded) => {
    if (last === loaded) return null;
    last = loaded;
    const pieces = pack(loaded);
    save(pieces, false);
    return pieces;
  };
}

/**
 * Serializes a configuration, for the file and for the main thread, which keeps the octets without
 * reading them.
 */
export function packLastGood(
  configFile: string,
  lastGood: LastGood,
  id = randomUUID(),
): Uint8Array {
  const { node, state, files, folders, digest, nodes, faults = [] } = lastGood;
  const { revision, awaitsRevision } = lastGood;
  const runs = hasLargeFolders(lastGood) ? zonesToRuns(state.zones) : null;

  const saved: Saved = {
    ...(runs && { runs }),
    configFile,
    lastGood: {
      node,
      state: runs ? { ...state, zones: [] } : state,
      files,
      folders,
      digest,
      faults,
      ...(nodes && { nodes }),
      ...(revision && { revision }),
      ...(awaitsRevision && { awaitsRevision }),
    },
    reader: getReaderId(),
    id,
  };
  return serialize(saved);
}

/**
 * Returns a function that serializes one configuration after another. If only a few rows have
 * changed, it serializes just these as an edit. The base stays in shared memory, because copies of
 * megabytes would cause a garbage collection.
 */
export function createPacker(configFile: string): (lastGood: LastGood) => Packed {
  let lastWhole: { lastGood: LastGood; octets: Uint8Array; id: string } | null = null;
  return (lastGood) => {
    const changes =
      lastWhole &&
      findSmallChanges(lastWhole.lastGood, withEqualParts(lastWhole.lastGood, lastGood));
    if (lastWhole === null || changes === null) {
      const id = randomUUID();
      const packed = packLastGood(configFile, lastGood, id);
      lastWhole = { lastGood, id, octets: new Uint8Array(new SharedArrayBuffer(packed.length)) };
      lastWhole.octets.set(packed);
      return [lastWhole.octets];
    }

    const { digest, nodes, faults = [] } = lastGood;
    const edit: SavedEdit = {
      baseSize: lastWhole.octets.length,
      baseId: lastWhole.id,
      changes,
      text: { digest, faults, ...(nodes && { nodes }) },
    };
    return [serialize(edit), lastWhole.octets];
  };
}

/** Returns the changes for an edit, or null if there are too many or other parts have changed. */
function findSmallChanges(before: LastGood, after: LastGood): StateChanges | null {
  const hasSameOtherParts = (["node", "files", "folders"] as const).every(
    (key) => before[key] === after[key],
  );
  if (!hasSameOtherParts) return null;
  const changes = diffStates(before.state, after.state);
  if (changes === null) return null;

  const lists = [changes.zones, changes.policies];
  const count = lists.reduce((sum, { removed, put }) => sum + removed.length + put.length, 0);
  if (count > CHANGES_MAX) return null;
  return withoutEqualNames(before.state, changes);
}

/** Throws if it cannot be written. */
export function writeLastGood(folder: string, whole: Uint8Array): void {
  writePiece(join(folder, LAST_GOOD_NAME), whole);
  rmSync(join(folder, LAST_BASE_NAME), { force: true });
}

/**
 * Returns a function that writes the pieces of a packer. It writes each base only once. The edit is
 * in the main file, so if a file is lost there is no configuration, and never an older one. Throws
 * like `writeLastGood`.
 */
export function createLastGoodWriter(folder: string): (pieces: Packed) => void {
  const baseFile = join(folder, LAST_BASE_NAME);
  let writtenBase: Uint8Array | null = null;
  // `first` is the whole configuration if there is no `base`, and otherwise the edit.
  return ([first, base]) => {
    if (base === undefined) return writeLastGood(folder, first!);
    if (base !== writtenBase || !existsSync(baseFile)) writePiece(baseFile, base);
    writtenBase = base;
    writePiece(join(folder, LAST_GOOD_NAME), first!);
  };
}

function writePiece(file: string, piece: Uint8Array): void {
  writePieces(file, [Buffer.from(encodePortable(deserialize(piece)))]);
}
