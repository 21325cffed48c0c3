// SPDX-License-Identifier: Apache-2.0
/**
 * Reads the last good configuration: the one that was last in force, kept in the state
 * folder beside the saved table. If azimuth.yaml has an error at a start, this configuration is
 * used, as after a failed reload. After a small change, only an "edit" is written: the changed
 * rows, which refer to a base file with the others.
 *
 * It contains cookie secrets, so only the user of the server may read it. It is ignored if it comes
 * from another configuration file.
 *
 * All releases share the file, so that it survives an upgrade and a rollback. It has the decoded
 * configuration and not its text, because another release may refuse that text. So members of
 * NodeConfig and DesiredState are only added, and a new one is optional or is filled in by `adopt`.
 * To "pack" is to serialize in V8's format, which is used within the process.
 * last-good-packer.ts saves it. last-good-format.ts has the fields, and
 * src/state/files/value-file.ts the format on disk.
 *
 * If the configuration file has not changed since, a start takes it from here, and saves the time to
 * import the parsers and the schema.
 */

import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { deserialize } from "node:v8";
import { reasonOf } from "../../base/common/reason.ts";
import { movedCountryFile } from "../../base/system/default-country.ts";
import { readFileStart } from "../../base/system/file.ts";
import type { LastGood } from "../../runtime/threads/messages.ts";
import { readConfig } from "../../state/config/read-text.ts";
import { octetsDigest } from "../../state/config/text-digest.ts";
import { decodeValueFile, type ReportUnreadable } from "../../state/files/value-file.ts";
import { changeState } from "../../steering/resource/changes.ts";
import { packZoneNames } from "../../steering/resource/steered-names.ts";
import {
  FORMAT,
  FORMAT_END_MAX,
  FORMAT_WITH_RUNS,
  NO_VERDICT,
  PACKED_FORMAT,
  type Saved,
  type SavedEdit,
  WRITER_END_MAX,
} from "./last-good-format.ts";
import { getReaderId } from "./reader-id.ts";
import { withAllNames } from "./saved-names.ts";
import { zonesFromRuns } from "./zone-runs.ts";

export const LAST_GOOD_NAME = "configuration.last";

/** The file of the base configuration, while LAST_GOOD_NAME holds only an edit of it. */
export const LAST_BASE_NAME = "configuration.last-base";

/**
 * Deserializes a configuration. Null if it belongs to another configuration file, or has an unknown
 * format.
 */
export function openLastGood(octets: Uint8Array, configFile: string): LastGood | null {
  return restoreConfiguration(unpack(octets), configFile);
}

/** The whole configuration, and the edit of it if there is one. */
type SavedParts = readonly [Saved, SavedEdit?];

/**
 * Deserializes the joined pieces of a packer. After an edit follow the `baseSize` octets of its
 * base.
 */
function unpack(octets: Uint8Array): SavedParts {
  const decoded = deserialize(octets) as Saved | SavedEdit;
  return "baseSize" in decoded
    ? [deserialize(octets.subarray(-decoded.baseSize)), decoded]
    : [decoded];
}

/** Converts a file with runs to the ordinary format. */
function expandRuns({ runs, ...saved }: Saved): Saved {
  if (saved.version !== FORMAT_WITH_RUNS) return saved;
  const state = { ...saved.lastGood.state, zones: zonesFromRuns(runs!) };
  return { ...saved, version: FORMAT, lastGood: { ...saved.lastGood, state } };
}

/**
 * Applies the edit, if any. The saved verdict counts only if this program on this machine has made
 * it.
 */
function restoreConfiguration([whole, edit]: SavedParts, configFile: string): LastGood | null {
  const saved = edit === undefined ? expandRuns(whole) : applyEdit(edit, expandRuns(whole));
  const isKnownFormat = saved.version === FORMAT || saved.version === PACKED_FORMAT;
  if (!isKnownFormat || saved.configFile !== configFile) return null;

  const { state } = saved.lastGood;
  const lastGood = { ...saved.lastGood, state: { ...state, zones: packZoneNames(state.zones) } };
  const isSameReader = saved.reader === getReaderId();
  return isSameReader ? { ...lastGood, ...saved.verdict } : adopt(lastGood);
}

/**
 * Adapts a configuration that another program has read. Paths into the folder of that program are
 * updated, since it may be gone.
 */
function adopt(lastGood: LastGood): LastGood {
  const { state } = lastGood;
  const maps = state.maps.map((map) => ({
    ...map,
    countryFile: movedCountryFile(map.countryFile),
  }));
  const files = lastGood.files.map(movedCountryFile).sort();
  return { ...lastGood, ...NO_VERDICT, state: { ...state, maps }, files };
}

function applyEdit({ baseId, changes, nodes, verdict }: SavedEdit, saved: Saved): Saved {
  if (saved.id !== baseId) throw new Error("the edit belongs to another configuration");
  // `withAllNames` puts back the steered names that the edit has as references to the base.
  const state = changeState(saved.lastGood.state, withAllNames(saved.lastGood.state, changes));
  return { ...saved, verdict, lastGood: { ...saved.lastGood, state, ...(nodes && { nodes }) } };
}

/** Null if there is none for this file. */
export function readLastGood(
  folder: string,
  configFile: string,
  report?: ReportUnreadable,
): LastGood | null {
  try {
    return restoreConfiguration(readSavedParts(folder), configFile);
  } catch (error) {
    const file = join(folder, LAST_GOOD_NAME);
    if (existsSync(file))
      report?.(`the last good configuration in ${file} cannot be read: ${reasonOf(error)}`);
    return null;
  }
}

function readSavedParts(folder: string): SavedParts {
  const octets = readFileSync(join(folder, LAST_GOOD_NAME));
  const decoded = decodeValueFile(octets) as Saved | SavedEdit;
  if (!("baseSize" in decoded)) return [decoded];
  // An older file has the octets of the base after the edit.
  if (decoded.baseId === undefined) return unpack(octets);

  return [decodeValueFile(readFileSync(join(folder, LAST_BASE_NAME))) as Saved, decoded];
}

/**
 * Whether the last good configuration has large zone folders, which shows in its format. Only the
 * start of its file is read. A wrong "no" costs nothing but time.
 */
export function hadLargeFolders(folder: string): boolean {
  // V8 writes the fields of an object in their order, and strings as they are.
  const mark = new RegExp(`version\\W{1,4}${FORMAT_WITH_RUNS}`);
  return [LAST_GOOD_NAME, LAST_BASE_NAME].some((name) =>
    mark.test(readFileStart(join(folder, name), FORMAT_END_MAX).toString("latin1")),
  );
}

/** The release that wrote the file; null without one. Only a file of a release before 0.5.0 is read whole. */
export function readLastGoodWriter(folder: string): string | null {
  const start = readFileStart(join(folder, LAST_GOOD_NAME), WRITER_END_MAX).toString("latin1");
  const release = findRelease(start);
  if (release !== undefined) return release;

  try {
    const [whole] = readSavedParts(folder);
    if (whole.writer !== undefined) return findRelease(whole.writer)!;
    // Older files are told apart by their fields.
    return whole.verdict === undefined ? "0.2.0" : "0.3.0 or 0.4.0";
  } catch {
    return null;
  }
}

const findRelease = (text: string): string | undefined => /<azimuth (\S+?)>/.exec(text)?.[1];

/**
 * Returns the saved configuration if it was made from the current text of `configFile`, and null if
 * that file must be parsed. It is also null with zone folders and in a cluster, because the result
 * then depends on more than the text.
 */
export function readUnchangedConfiguration(folder: string, configFile: string): LastGood | null {
  try {
    const lastGood = hadLargeFolders(folder) ? null : readLastGood(folder, configFile);
    if (lastGood === null) return null;
    const { folders, node, digest } = lastGood;
    const dependsOnTextAlone = folders.length === 0 && !node.cluster && node.stateFolder === folder;
    return dependsOnTextAlone && octetsDigest(readConfig(configFile)) === digest ? lastGood : null;
  } catch {
    return null;
  }
}
