// SPDX-License-Identifier: Apache-2.0
/**
 * The last configuration that was in force, kept in the state folder beside the saved table: if
 * azimuth.yaml has an error at a start, this configuration is used, as after a failed reload.
 *
 * It contains cookie secrets, so only the user of the server may read it. It is ignored if it comes
 * from another configuration file.
 *
 * All versions share the file, so that it survives an upgrade and a rollback. It has the decoded
 * configuration and not its text, because another version may refuse that text. So members of
 * NodeConfig and DesiredState are only added, and a new one is optional or is filled in by `adopt`.
 * V8's format is used within the process; src/state/files/value-file.ts has that of the file.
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
import { changeState, type StateChanges, stateChanges } from "../../steering/resource/changes.ts";
import { packedZones, unpackedZones } from "../../steering/resource/steered-names.ts";
import { hasLargeFolders } from "./large-folders.ts";
import { withAllNames, withEqualParts, withoutEqualNames } from "./saved-names.ts";
import { fromRuns, toRuns } from "./zone-runs.ts";

export const LAST_GOOD_NAME = "configuration.last";
/** The other rows, while that file has only edited ones. */
export const LAST_BASE_NAME = "configuration.last-base";

/** Names the format of the file. Release 0.2.0 reads it only with this value. */
const FORMAT = "0.1.0";

/** Of a file with packed steered names (src/steering/resource/steered-names.ts), which release 0.2.0 must ignore. */
const PACKED_FORMAT = "0.3.0";

/** The same with the zones of large folders in `runs`. Release 0.2.0 ignores such a file. */
const FORMAT_WITH_RUNS = "runs";
/** The format is the first field of the file. Octets. */
const FORMAT_END_MAX = 32;

/** Stands within the first WRITER_END_MAX octets of the file, so that a start finds it without decoding the rest. */
const WRITER = `<azimuth ${version}>`;
const WRITER_END_MAX = 128;

/** What holds only for the program that read the text: another one may judge it differently. */
interface Verdict {
  readonly digest: string;
  readonly faults: readonly Fault[];
}

/** No text has this digest, so the file is read again. */
const NO_VERDICT: Verdict = { digest: "", faults: [] };

interface Saved {
  /** FORMAT. */
  readonly version: string;
  /** WRITER; missing before release 0.5.0. */
  readonly writer?: string;
  readonly configFile: string;
  /** Written with NO_VERDICT, because release 0.2.0 would trust it, and fail on unknown faults. */
  readonly lastGood: LastGood;
  /** With FORMAT_WITH_RUNS: the zones, of which `lastGood` has none. */
  readonly runs?: ReturnType<typeof toRuns>;
  /** Missing in files of release 0.2.0. */
  readonly verdict?: Verdict | undefined;
  /** The program that read it, and where; missing in older files. */
  readonly reader?: string;
  /** Its edit has the same. */
  readonly id?: string;
}

/** A configuration as the changes to an earlier one, whose octets follow or are in their own file. */
interface SavedEdit extends Verdict {
  readonly writer?: string;
  readonly baseSize: number;
  /** Missing in older files, which contain the octets themselves. */
  readonly baseId?: string;
  readonly nodes?: number | undefined;
  readonly changes: StateChanges;
  readonly verdict?: Verdict;
}

/** With more changed rows, the whole configuration is packed again. */
const CHANGES_MAX = 256;

let reader: string | undefined;

/** Two that are equal read the same in one text: the program, and what defaults come from. */
function thisReader(): string {
  try {
    reader ??= digestOfReader();
    return reader;
  } catch {
    // The program was removed, or no descriptor is free. This value equals no other.
    return randomUUID();
  }
}

function digestOfReader(): string {
  const program = import.meta.url.endsWith(".ts")
    ? ["state/config", "steering/resource", "steering/geo"].flatMap((folder) =>
        stampsIn(`../../${folder}/`),
      )
    : readdirSync(new URL("../../src/shared/", import.meta.url)).sort(); // Each name has a digest.
  return octetsDigest(
    Buffer.from(
      JSON.stringify([program, hostname(), availableParallelism(), defaultCountryFile()]),
    ),
  );
}

function stampsIn(path: string): readonly string[] {
  const folder = new URL(path, import.meta.url);
  return readdirSync(folder, { recursive: true, encoding: "utf8" }).map((name) => {
    const { size, mtimeMs } = statSync(new URL(name, folder));
    return `${name} ${size} ${mtimeMs}`;
  });
}

/** As octets, for the file and for the main thread, which stores them unread. */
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
  const zones = unpackedZones(state.zones);
  const own = {
    node,
    state: zones === null ? state : { ...state, zones },
    files,
    folders,
    ...NO_VERDICT,
    ...(nodes && { nodes }),
  };
  const saved: Saved = {
    version: zones === null ? PACKED_FORMAT : FORMAT,
    writer: WRITER,
    configFile,
    lastGood: { ...own, ...(revision && { revision }), ...(awaitsRevision && { awaitsRevision }) },
    verdict: { digest, faults },
    reader: thisReader(),
    id,
  };
  if (!hasLargeFolders(lastGood)) return serialize(saved);
  const bare = { ...saved.lastGood, state: { ...state, zones: [] } };
  return serialize({
    ...saved,
    version: FORMAT_WITH_RUNS,
    lastGood: bare,
    runs: toRuns(state.zones),
  });
}

/**
 * The same for one configuration after the other: of one with a few other rows only these are packed.
 * The others stay in shared memory, because copies of megabytes would cause a collection of garbage.
 */
export function createPacker(configFile: string): (lastGood: LastGood) => Packed {
  let whole: { lastGood: LastGood; octets: Uint8Array; id: string } | null = null;
  return (lastGood) => {
    const changes = whole && fewChanges(whole.lastGood, withEqualParts(whole.lastGood, lastGood));
    if (whole === null || changes === null) {
      const id = randomUUID();
      const packed = packLastGood(configFile, lastGood, id);
      whole = { lastGood, id, octets: new Uint8Array(new SharedArrayBuffer(packed.length)) };
      whole.octets.set(packed);
      return [whole.octets];
    }
    const { digest, nodes, faults = [] } = lastGood;
    const base = { writer: WRITER, baseSize: whole.octets.length, baseId: whole.id };
    const edit: SavedEdit = { ...base, ...NO_VERDICT, changes, nodes, verdict: { digest, faults } };
    return [serialize(edit), whole.octets];
  };
}

function fewChanges(before: LastGood, after: LastGood): StateChanges | null {
  const isAlike = (["node", "files", "folders"] as const).every(
    (key) => before[key] === after[key],
  );
  const changes = isAlike ? stateChanges(before.state, after.state) : null;
  const lists = changes === null ? [] : [changes.zones, changes.policies];
  const count = lists.reduce((sum, { removed, put }) => sum + removed.length + put.length, 0);
  return changes === null || count > CHANGES_MAX ? null : withoutEqualNames(before.state, changes);
}

/** Null if they are none for this file. */
export function openLastGood(octets: Uint8Array, configFile: string): LastGood | null {
  return open(unpack(octets), configFile);
}

/** The whole configuration, and the edit of it if there is one. */
type Found = readonly [Saved, SavedEdit?];

/** The configuration that an edit refers to follows it. */
function unpack(octets: Uint8Array): Found {
  const found = deserialize(octets) as Saved | SavedEdit;
  return "baseSize" in found ? [deserialize(octets.subarray(-found.baseSize)), found] : [found];
}

function withZones({ runs, ...saved }: Saved): Saved {
  if (saved.version !== FORMAT_WITH_RUNS) return saved;
  const state = { ...saved.lastGood.state, zones: fromRuns(runs!) };
  return { ...saved, version: FORMAT, lastGood: { ...saved.lastGood, state } };
}

function open([whole, edit]: Found, configFile: string): LastGood | null {
  const saved = edit === undefined ? withZones(whole) : edited(edit, withZones(whole));
  const isKnown = saved.version === FORMAT || saved.version === PACKED_FORMAT;
  if (!isKnown || saved.configFile !== configFile) return null;
  const { state } = saved.lastGood;
  const lastGood = { ...saved.lastGood, state: { ...state, zones: packedZones(state.zones) } };
  const isOwn = saved.reader === thisReader();
  return isOwn ? { ...lastGood, ...saved.verdict } : adopt(lastGood);
}

/** A configuration that another program has read. The folder of that program may be gone. */
function adopt(lastGood: LastGood): LastGood {
  const { state } = lastGood;
  const maps = state.maps.map((map) => ({
    ...map,
    countryFile: movedCountryFile(map.countryFile),
  }));
  const files = lastGood.files.map(movedCountryFile).sort();
  return { ...lastGood, ...NO_VERDICT, state: { ...state, maps }, files };
}

function edited({ baseId, changes, nodes, verdict }: SavedEdit, saved: Saved): Saved {
  if (saved.id !== baseId) throw new Error("the edit belongs to another configuration");
  const state = changeState(saved.lastGood.state, withAllNames(saved.lastGood.state, changes));
  return { ...saved, verdict, lastGood: { ...saved.lastGood, state, ...(nodes && { nodes }) } };
}

/** Throws if it cannot be written. */
export function writeLastGood(folder: string, whole: Uint8Array): void {
  writePieces(join(folder, LAST_GOOD_NAME), encodeValueFile(whole));
  rmSync(join(folder, LAST_BASE_NAME), { force: true });
}

/**
 * Writes what a packer gives, and the rows that edits refer to only once. The edit is in the main file,
 * so if a file is lost there is no configuration, and never an older one. Throws like `writeLastGood`.
 */
export function createLastGoodWriter(folder: string): (pieces: Packed) => void {
  const baseFile = join(folder, LAST_BASE_NAME);
  let written: Uint8Array | null = null;
  return ([first, base]) => {
    if (base === undefined) return writeLastGood(folder, first!);
    if (base !== written || !existsSync(baseFile)) writePieces(baseFile, encodeValueFile(base));
    written = base;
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
    return open(readFound(folder), configFile);
  } catch (error) {
    const file = join(folder, LAST_GOOD_NAME);
    if (existsSync(file))
      report?.(`the last good configuration in ${file} cannot be read: ${reasonOf(error)}`);
    return null;
  }
}

function readFound(folder: string): Found {
  const octets = readFileSync(join(folder, LAST_GOOD_NAME));
  const found = decodeValueFile(octets) as Saved | SavedEdit;
  if (!("baseSize" in found)) return [found];
  if (found.baseId === undefined) return unpack(octets);

  return [decodeValueFile(readFileSync(join(folder, LAST_BASE_NAME))) as Saved, found];
}

/**
 * Whether the last good configuration has large folders. Only the start of its file is read. A wrong "no" costs
 * nothing but time.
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
    const [whole] = readFound(folder);
    if (whole.writer !== undefined) return findRelease(whole.writer)!;
    return whole.verdict === undefined ? "0.2.0" : "0.3.0 or 0.4.0";
  } catch {
    return null;
  }
}

const findRelease = (text: string): string | undefined => /<azimuth (\S+?)>/.exec(text)?.[1];

/**
 * What `configFile` says, if `folder` has it from an equal text; null if it must be read. What a
 * configuration says also depends on the machine, on the folders that it names, and in a cluster on
 * what the servers share.
 */
export function readUnchanged(folder: string, configFile: string): LastGood | null {
  try {
    const lastGood = hadLargeFolders(folder) ? null : readLastGood(folder, configFile);
    if (lastGood === null) return null;
    const { folders, node, digest } = lastGood;
    const isWhole = folders.length === 0 && !node.cluster && node.stateFolder === folder;
    return isWhole && octetsDigest(readConfig(configFile)) === digest ? lastGood : null;
  } catch {
    return null;
  }
}
