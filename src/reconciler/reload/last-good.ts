// SPDX-License-Identifier: Apache-2.0
/**
 * Saves and reads the last good configuration: the one that was last in force, kept in the state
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
 * src/state/files/value-file.ts has the format on disk.
 *
 * If the configuration file has not changed since, a start takes it from here, and saves the time to
 * import the parsers and the schema.
 */

import { randomUUID } from "node:crypto";
import { existsSync, readdirSync, readFileSync, rmSync, statSync } from "node:fs";
import { availableParallelism, hostname } from "node:os";
import { join } from "node:path";
import { deserialize, serialize } from "node:v8";
import type { Fault } from "../../base/common/faults.ts";
import { reasonOf } from "../../base/common/reason.ts";
import { defaultCountryFile, movedCountryFile } from "../../base/system/default-country.ts";
import { readFileStart } from "../../base/system/file.ts";
import { version } from "../../base/system/version.ts";
import type { LastGood, Packed } from "../../runtime/threads/messages.ts";
import { readConfig } from "../../state/config/read-text.ts";
import { octetsDigest } from "../../state/config/text-digest.ts";
import {
  decodeValueFile,
  encodeValueFile,
  type ReportUnreadable,
} from "../../state/files/value-file.ts";
import { writePieces } from "../../state/files/write-file.ts";
import { changeState, diffStates, type StateChanges } from "../../steering/resource/changes.ts";
import { packZoneNames, unpackZoneNames } from "../../steering/resource/steered-names.ts";
import { hasLargeFolders } from "./large-folders.ts";
import { withAllNames, withEqualParts, withoutEqualNames } from "./saved-names.ts";
import { zonesFromRuns, zonesToRuns } from "./zone-runs.ts";

export const LAST_GOOD_NAME = "configuration.last";
/** The file of the base configuration, while LAST_GOOD_NAME holds only an edit of it. */
export const LAST_BASE_NAME = "configuration.last-base";

/** Names the format of the file. Release 0.2.0 reads it only with this value. */
const FORMAT = "0.1.0";

/**
 * The format of a file with packed steered names (src/steering/resource/steered-names.ts), which
 * release 0.2.0 must ignore.
 */
const PACKED_FORMAT = "0.3.0";

/**
 * The format of a file that has the zones of large folders in `runs` (zone-runs.ts). Release 0.2.0
 * ignores it too.
 */
const FORMAT_WITH_RUNS = "runs";
/** The format is the first field, and ends within this many octets. */
const FORMAT_END_MAX = 32;

/**
 * A mark within the first WRITER_END_MAX octets of the file, so that a start finds the release
 * without decoding the rest.
 */
const WRITER = `<azimuth ${version}>`;
const WRITER_END_MAX = 128;

/**
 * The result of checking the configuration's text: the digest of that text, and its warnings. It is
 * valid only for the program that read the text, since another may judge differently.
 */
interface Verdict {
  readonly digest: string;
  readonly faults: readonly Fault[];
}

/** No text has this digest, so the file is read again. */
const NO_VERDICT: Verdict = { digest: "", faults: [] };

interface Saved {
  /** The format: FORMAT, PACKED_FORMAT or FORMAT_WITH_RUNS. */
  readonly version: string;
  /** WRITER; missing before release 0.5.0. */
  readonly writer?: string;
  readonly configFile: string;
  /**
   * The configuration. Its own `digest` and `faults` are those of NO_VERDICT, because release 0.2.0
   * would trust them, and fail on unknown faults.
   */
  readonly lastGood: LastGood;
  /** With FORMAT_WITH_RUNS: the zones, of which `lastGood` has none. */
  readonly runs?: ReturnType<typeof zonesToRuns>;
  /** The real digest and warnings. Missing in files of release 0.2.0. */
  readonly verdict?: Verdict | undefined;
  /** Identifies the program and the machine that read the text. Missing in older files. */
  readonly reader?: string;
  /** A random id, which an edit of this configuration has as its `baseId`. */
  readonly id?: string;
}

/**
 * A configuration as the changes to an earlier one, whose octets follow or are in their own file.
 * Its own `digest` and `faults` are those of NO_VERDICT, and the real ones are in `verdict`.
 */
interface SavedEdit extends Verdict {
  readonly writer?: string;
  /** The size of the base in octets. This field also tells an edit from a whole configuration. */
  readonly baseSize: number;
  /** Missing in older files, which contain the octets themselves. */
  readonly baseId?: string;
  /** The number of YAML nodes in the edited text, which replaces that of the base. */
  readonly nodes?: number | undefined;
  readonly changes: StateChanges;
  readonly verdict?: Verdict;
}

/** With more changed zones and policies than this, the whole configuration is packed again. */
const CHANGES_MAX = 256;

let readerId: string | undefined;

/**
 * Identifies the program, and the facts of the machine that defaults come from. Readers with equal
 * ids get the same configuration from the same text.
 */
function getReaderId(): string {
  try {
    readerId ??= digestOfReader();
    return readerId;
  } catch {
    // The program was removed, or no descriptor is free. This value equals no other.
    return randomUUID();
  }
}

function digestOfReader(): string {
  // Run from sources, the program is identified by the stamps of the code that reads a
  // configuration. A bundle is identified by the names of its files.
  const program = import.meta.url.endsWith(".ts")
    ? ["state/config", "steering/resource", "steering/geo"].flatMap((folder) =>
        listSourceStamps(`../../${folder}/`),
      )
    : readdirSync(new URL("../../src/shared/", import.meta.url)).sort(); // Each name has a digest.
  return octetsDigest(
    Buffer.from(
      JSON.stringify([program, hostname(), availableParallelism(), defaultCountryFile()]),
    ),
  );
}

function listSourceStamps(path: string): readonly string[] {
  const folder = new URL(path, import.meta.url);
  return readdirSync(folder, { recursive: true, encoding: "utf8" }).map((name) => {
    const { size, mtimeMs } = statSync(new URL(name, folder));
    return `${name} ${size} ${mtimeMs}`;
  });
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
  const {
    node,
    state,
    files,
    folders,
    digest,
    nodes,
    faults = [],
    revision,
    awaitsRevision,
  } = lastGood;
  // Steered names have a compact form that release 0.2.0 cannot read. If they can be converted to
  // the plain form, the file gets the old FORMAT. With null they stay compact, in PACKED_FORMAT.
  const plainZones = unpackZoneNames(state.zones);
  const essentials = {
    node,
    state: plainZones === null ? state : { ...state, zones: plainZones },
    files,
    folders,
    ...NO_VERDICT,
    ...(nodes && { nodes }),
  };

  const saved: Saved = {
    version: plainZones === null ? PACKED_FORMAT : FORMAT,
    writer: WRITER,
    configFile,
    lastGood: {
      ...essentials,
      ...(revision && { revision }),
      ...(awaitsRevision && { awaitsRevision }),
    },
    verdict: { digest, faults },
    reader: getReaderId(),
    id,
  };

  // The zones of large folders are saved compactly, as runs.
  if (!hasLargeFolders(lastGood)) return serialize(saved);
  const withoutZones = { ...saved.lastGood, state: { ...state, zones: [] } };
  return serialize({
    ...saved,
    version: FORMAT_WITH_RUNS,
    lastGood: withoutZones,
    runs: zonesToRuns(state.zones),
  });
}

/**
 * Returns a function that serializes one configuration after another. If only a few rows have
 * changed, it serializes just these as an edit. The base stays in shared memory, because copies of
 * megabytes would cause a garbage collection.
 */
export function createPacker(configFile: string): (lastGood: LastGood) => Packed {
  // The last configuration that was serialized whole.
  let baseline: { lastGood: LastGood; octets: Uint8Array; id: string } | null = null;
  return (lastGood) => {
    // A result has one piece, the whole configuration, or two: the edit and its base.
    // `withEqualParts` reuses the base's objects for equal parts, so that they do not count as
    // changed.
    const changes =
      baseline && findSmallChanges(baseline.lastGood, withEqualParts(baseline.lastGood, lastGood));
    if (baseline === null || changes === null) {
      const id = randomUUID();
      const packed = packLastGood(configFile, lastGood, id);
      baseline = { lastGood, id, octets: new Uint8Array(new SharedArrayBuffer(packed.length)) };
      baseline.octets.set(packed);
      return [baseline.octets];
    }

    const { digest, nodes, faults = [] } = lastGood;
    const base = { writer: WRITER, baseSize: baseline.octets.length, baseId: baseline.id };
    const edit: SavedEdit = { ...base, ...NO_VERDICT, changes, nodes, verdict: { digest, faults } };
    return [serialize(edit), baseline.octets];
  };
}

/** Returns the changes for an edit, or null if there are too many or other parts have changed. */
function findSmallChanges(before: LastGood, after: LastGood): StateChanges | null {
  const hasSameOtherParts = (["node", "files", "folders"] as const).every(
    (key) => before[key] === after[key],
  );
  const changes = hasSameOtherParts ? diffStates(before.state, after.state) : null;
  const lists = changes === null ? [] : [changes.zones, changes.policies];
  const count = lists.reduce((sum, { removed, put }) => sum + removed.length + put.length, 0);
  // `withoutEqualNames` replaces unchanged steered names with references to the base. It returns
  // null if the changes are still too large.
  return changes === null || count > CHANGES_MAX ? null : withoutEqualNames(before.state, changes);
}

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

/** Throws if it cannot be written. */
export function writeLastGood(folder: string, whole: Uint8Array): void {
  writePieces(join(folder, LAST_GOOD_NAME), encodeValueFile(whole));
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
    if (base !== writtenBase || !existsSync(baseFile)) writePieces(baseFile, encodeValueFile(base));
    writtenBase = base;
    writePieces(join(folder, LAST_GOOD_NAME), encodeValueFile(first!));
  };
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
