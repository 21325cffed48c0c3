// SPDX-License-Identifier: Apache-2.0
/**
 * Loads a configuration that differs from the last one in a few zones or policies, without parsing
 * its other rows again. They are only compared as text.
 *
 * Only edits without a finding are loaded here. For all others the result is null, and load.ts reads
 * the whole text, so errors and warnings have one source.
 *
 * Invariants
 *   D1  The result is what load.ts gives for the new text; tests compare the two.
 *   D2  Rows that have not changed are the same objects as before (src/resource/changes.ts).
 */
import { dirname, join, resolve } from "node:path";
import type { Fault } from "../base/faults.ts";
import { changesOf } from "../base/sorted-list.ts";
import { changeState, resourceOf } from "../resource/changes.ts";
import { type EditOptions, editPolicies, editZones, type Rows } from "../resource/edit.ts";
import { type PlaceOf, placeNowhere, placesWhenAsked } from "../resource/place.ts";
import { isToBeSigned } from "../resource/signing.ts";
import type { PlainState } from "../resource/types.ts";
import { writtenRows } from "../resource/written.ts";
import { budgetOf } from "../sign/budget.ts";
import {
  countLines,
  type EditedRows,
  editedRows,
  plainText,
  type Span,
  sectionsAfter,
  sectionsIn,
} from "./edited-rows.ts";
import { exportMarkOf, isSameExport } from "./export-mark.ts";
import { expandFolders, updateFiles, zoneOfFile } from "./folders.ts";
import { type Loaded, SAVED_ZONES_FOLDER } from "./load.ts";
import { signingOf } from "./node/section.ts";
import { octetsDigest } from "./text-digest.ts";
import { NODES_MAX, parseYaml } from "./yaml.ts";

/** A configuration without errors, and the text that it was loaded from. */
export interface LoadedText {
  readonly octets: Uint8Array;
  /** Kept from one edit to the next. */
  readonly sections?: ReadonlyMap<string, Span>;
  readonly value: Loaded;
  readonly faults: readonly Fault[];
}

/** Octets of rows that are always loaded here; of more, only a quarter of the text. */
const SMALL_SIZE = 4096;
/** What the meaning of a zone depends on. */
const ZONE_SECTIONS = ["keys", "remotes", "signing", "zoneDefaults"];
/** Anchors and merge keys connect rows with other parts of the text. Whatever may be one counts. */
const LINK = /&|<</;

/**
 * What `file` says with the content `octets`, and with what its zone folders have now. `members`: the
 * only paths in them that may have come or gone; null if any may have.
 */
export function loadEdit(
  file: string,
  before: LoadedText,
  octets: Uint8Array,
  members: ReadonlySet<string> | null = null,
): LoadedText | null {
  const { value: loaded } = before;
  // In a cluster the sections are in another text, and paths depend on the files of a revision.
  if (loaded.node.cluster || loaded.nodes === undefined) return null;
  const [old, text] = [plainText(before.octets), plainText(octets)];
  const sections = old && (before.sections ?? sectionsIn(old));
  if (old === null || text === null || sections === null) return null;
  const rows = old.equals(text) ? undefined : editedRows(old, text, sections);
  if (rows === null || (rows !== undefined && !isSmall(rows, text))) return null;
  if (rows && !isSameExport(exportMarkOf(octets), loaded.state)) return null;

  const reading = createReading(file, old, sections);
  const edited = editedState(file, loaded, reading, rows, members);
  const faults = edited && movedWarnings(before.faults, old, reading.spans, rows);
  const nodes = loaded.nodes + reading.moreNodes;
  if (edited === null || faults === null || nodes > NODES_MAX) return null;
  if (Buffer.compare(octets, before.octets) === 0) {
    const value = edited.state === loaded.state ? loaded : { ...loaded, ...edited };
    return { octets: before.octets, sections, value, faults };
  }
  const digest = octetsDigest(octets);
  const placeOf = placesOfText(file, octets, digest);
  const value = { ...loaded, ...edited, digest, nodes, placeOf };
  return { octets, sections: rows ? sectionsAfter(sections, rows) : sections, value, faults };
}

/** The caller may read another text into `octets` when this one is replaced. */
function placesOfText(file: string, octets: Uint8Array, digest: string): PlaceOf {
  return placesWhenAsked(() =>
    octetsDigest(octets) === digest ? parseYaml(file, octets).placeOf : placeNowhere(file),
  );
}

function isSmall({ section, span, rows }: EditedRows, text: Buffer): boolean {
  const size = Math.max(span.end - span.at, rows.length);
  return ["zones", "policies"].includes(section) && size <= Math.max(SMALL_SIZE, text.length / 4);
}

/** Parses parts of a text. Each method gives null for a part that cannot be read by itself. */
interface Reading {
  sections(names: readonly string[]): Rows | null;
  rows(edited: EditedRows): readonly [before: Rows, after: Rows] | null;
  /** What was read of the old text. */
  readonly spans: readonly Span[];
  /** How many nodes the new rows have more than the old ones. */
  moreNodes: number;
}

function createReading(file: string, old: Buffer, sections: ReadonlyMap<string, Span>): Reading {
  const spans: Span[] = [];
  const take = (span: Span | undefined): string => {
    if (span === undefined) return "";
    spans.push(span);
    return old.toString("utf8", span.at, span.end);
  };
  const parse = (text: string, countsAs = 0): Rows | null => {
    if (LINK.test(text)) return null;
    const { value, faults, nodes = 0 } = parseYaml(file, Buffer.from(text));
    reading.moreNodes += countsAs * nodes;
    return faults.length > 0 ? null : ((value ?? {}) as Rows);
  };
  const reading: Reading = {
    spans,
    moreNodes: 0,
    sections(names) {
      // In the order of the text, since only its last line may lack an end.
      const wanted = [...sections].filter(([name]) => names.includes(name));
      return wanted.length === 0 ? {} : parse(wanted.map(([, span]) => take(span)).join(""));
    },
    rows({ section, span, rows }) {
      const was = parse(`${section}:\n${take(span)}`, -1);
      const is = parse(`${section}:\n${rows}`, 1);
      if (!was || !is || typeof is[section] !== "object") return null;
      return [(was[section] ?? {}) as Rows, is[section] as Rows];
    },
  };
  return reading;
}

function editedState(
  file: string,
  loaded: Loaded,
  reading: Reading,
  edited: EditedRows | undefined,
  members: ReadonlySet<string> | null,
): Pick<Loaded, "state" | "zoneFiles"> | null {
  const folder = dirname(resolve(file));
  const options: EditOptions = {
    resolvePath: (path) => resolve(folder, path),
    zonesFolder: join(loaded.node.stateFolder, SAVED_ZONES_FOLDER),
  };
  const zoneFiles = listFolders(file, loaded, reading, options, members);
  const rows = edited === undefined ? ([{}, {}] as const) : reading.rows(edited);
  if (zoneFiles === null || rows === null) return null;
  let state: PlainState = loaded.state;
  const isPolicies = edited?.section === "policies";
  if (isPolicies) {
    const policies = editPolicies(state, ...rows, options);
    if (policies === null) return null;
    const put = writtenRows({ policies: rows[1] }).filter(
      ({ id, text }) => resourceOf(state.written ?? [], id)?.text !== text,
    );
    state = changeState(state, { policies, written: { removed: [], put } });
    if (isOverBudget(state, loaded)) return null;
  }
  const files = changesOf(loaded.zoneFiles ?? [], zoneFiles, (one) => one);
  if (edited?.section !== "zones" && files.removed.length + files.put.length === 0) {
    return { state, zoneFiles };
  }
  const shared = reading.sections(ZONE_SECTIONS);
  const [before, after] = isPolicies ? [{}, {}] : rows;
  const edit = { before, after, files: { ...files, all: zoneFiles, zoneOf: zoneOfFile } };
  const zones = shared && editZones(state, edit, shared, options);
  if (zones === null) return null;
  const next = changeState(state, { zones });
  const mayGrow = zones.put.some((zone) => zone.steered.length > 0 && isToBeSigned(zone));
  return mayGrow && isOverBudget(next, loaded) ? null : { state: next, zoneFiles };
}

function isOverBudget(state: PlainState, { node }: Loaded): boolean {
  return budgetOf(state).signatures > signingOf(node).variantsMax;
}

/** The files that the zone folders have now; null if that cannot be compared with what they had. */
function listFolders(
  file: string,
  { folders, zoneFiles }: Loaded,
  reading: Reading,
  { resolvePath }: EditOptions,
  members: ReadonlySet<string> | null,
): readonly string[] | null {
  if (folders.length === 0) return [];
  const raw = zoneFiles && reading.sections(["zoneFolders"]);
  if (!raw) return null;
  const updated = members && updateFiles(raw["zoneFolders"], resolvePath, zoneFiles, members);
  if (updated !== null) return updated;
  const found = expandFolders(raw["zoneFolders"], resolvePath, placeNowhere(file));
  return found.faults.length === 0 && `${found.folders}` === `${folders}` ? found.files : null;
}

/** The warnings at their new lines; null if one is about what was read, and so may hold no longer. */
function movedWarnings(
  faults: readonly Fault[],
  old: Buffer,
  read: readonly Span[],
  edited: EditedRows | undefined,
): readonly Fault[] | null {
  if (faults.length === 0) return faults;
  const linesOf = ({ at, end }: Span) => {
    const first = 1 + countLines(old, 0, at);
    return [first, first + countLines(old, at, end - 1)] as const;
  };
  const isAbout = ([first, last]: readonly [number, number]): boolean =>
    faults.some(({ place }) => place.line >= first && place.line <= last);
  if (read.map(linesOf).some(isAbout)) return null;
  if (edited === undefined) return faults;
  const { span, rows } = edited;
  const [, last] = linesOf(span);
  const more = countLines(rows) - countLines(old, span.at, span.end);
  return faults.map((one) => {
    const { line } = one.place;
    return line > last ? { ...one, place: { ...one.place, line: line + more } } : one;
  });
}
