// SPDX-License-Identifier: Apache-2.0
/**
 * Reads the last good configuration from the state folder. A start uses it if azimuth.yaml has an
 * error, and also if that is unchanged, which saves importing the parsers and the schema. It contains
 * cookie secrets, so only the user of the server may read it.
 *
 * It is the decoded configuration and not its text, because the next release may refuse that text.
 * So a new member of NodeConfig or DesiredState is optional, or needs a step in src/migrations.
 *
 * After a small change only an "edit" is saved: the changed rows, which refer to a "base" with the
 * others. Files are encoded by src/state/files/portable-value.ts; threads pass V8's format ("packed").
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
import { decodePortable, type ReportUnreadable } from "../../state/files/portable-value.ts";
import { changeState } from "../../steering/resource/changes.ts";
import type { Saved, SavedEdit } from "./last-good-format.ts";
import { getReaderId } from "./reader-id.ts";
import { withAllNames } from "./saved-names.ts";
import { zonesFromRuns } from "./zone-runs.ts";

export const LAST_GOOD_NAME = "configuration.last";

/** The file of the base configuration, while LAST_GOOD_NAME holds only an edit of it. */
export const LAST_BASE_NAME = "configuration.last-base";

/**
 * Deserializes the joined pieces of a packer: after an edit follow the octets of its base. Null if
 * they belong to another configuration file.
 */
export function openLastGood(octets: Uint8Array, configFile: string): LastGood | null {
  const readBase = ({ baseSize }: SavedEdit): Saved => deserialize(octets.subarray(-baseSize));
  return restoreConfiguration(deserialize(octets), readBase, configFile);
}

function restoreConfiguration(
  first: Saved | SavedEdit,
  readBase: (edit: SavedEdit) => Saved,
  configFile: string,
): LastGood | null {
  const isEdit = "baseId" in first;
  const saved = isEdit ? readBase(first) : first;
  if (isEdit && saved.id !== first.baseId)
    throw new Error("the edit belongs to another configuration");
  if (saved.configFile !== configFile) return null;

  const whole = expandRuns(saved);
  const lastGood = isEdit ? applyEdit(first, whole) : whole;
  return saved.reader === getReaderId() ? lastGood : adaptToThisReader(lastGood);
}

function expandRuns({ runs, lastGood }: Saved): LastGood {
  if (runs === undefined) return lastGood;
  return { ...lastGood, state: { ...lastGood.state, zones: zonesFromRuns(runs) } };
}

function applyEdit({ changes, text }: SavedEdit, base: LastGood): LastGood {
  return { ...base, ...text, state: changeState(base.state, withAllNames(base.state, changes)) };
}

/**
 * Adapts a configuration that another program or machine has read. Paths into the folder of that
 * program are updated, since it may be gone. This one may judge the text differently, so the digest
 * becomes one that no text has.
 */
function adaptToThisReader(lastGood: LastGood): LastGood {
  const { state } = lastGood;
  const maps = state.maps.map((map) => ({
    ...map,
    countryFile: movedCountryFile(map.countryFile),
  }));
  const files = lastGood.files.map(movedCountryFile).sort();
  return { ...lastGood, digest: "", faults: [], state: { ...state, maps }, files };
}

/** Null if there is none for this file. */
export function readLastGood(
  folder: string,
  configFile: string,
  report?: ReportUnreadable,
): LastGood | null {
  const read = (name: string) => decodePortable(readFileSync(join(folder, name), "utf8"));
  try {
    const first = read(LAST_GOOD_NAME) as Saved | SavedEdit;
    return restoreConfiguration(first, () => read(LAST_BASE_NAME) as Saved, configFile);
  } catch (error) {
    const file = join(folder, LAST_GOOD_NAME);
    if (existsSync(file))
      report?.(`the last good configuration in ${file} cannot be read: ${reasonOf(error)}`);
    return null;
  }
}

/**
 * Whether the last good configuration has large zone folders. Only the start of its file is read. A
 * wrong "no" costs nothing but time.
 */
export function hadLargeFolders(folder: string): boolean {
  // The encoded file begins with the field names of `Saved`, and "runs" comes first if it is there.
  const mark = '[[["runs"';
  return [LAST_GOOD_NAME, LAST_BASE_NAME].some(
    (name) => readFileStart(join(folder, name), mark.length).toString("latin1") === mark,
  );
}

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
