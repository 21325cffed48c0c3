// SPDX-License-Identifier: Apache-2.0
/**
 * The fast path for reloading a large configuration after a small edit.
 *
 * The old and the new file are compared as text. If they differ only in a few rows (entries) of
 * `zones` or of `policies`, only those rows are parsed, and the previous result is patched. For example,
 * adding one zone to a file with 100,000 parses the new row and the sections that zones depend on.
 *
 * Null always means "use the full loader", load.ts. That includes every edit that would cause an error
 * or a warning, so that only the full loader reports them.
 *
 * Invariants
 *   D1  The result is what load.ts gives for the new text; tests compare the two.
 *   D2  Rows that have not changed are the same objects as before (src/steering/resource/changes.ts).
 */

import { dirname, join, resolve } from "node:path";
import type { Fault } from "../../base/common/faults.ts";
import { sameValue } from "../../base/common/same-value.ts";
import { diffSortedLists } from "../../base/common/sorted-list.ts";
import { computeSignatureBudget } from "../../serving/sign/budget.ts";
import { changeState, findResource } from "../../steering/resource/changes.ts";
import {
  type EditOptions,
  editPolicies,
  editZones,
  type Rows,
} from "../../steering/resource/edit.ts";
import { createLazyPlaceOf, type PlaceOf, placeNowhere } from "../../steering/resource/place.ts";
import { isToBeSigned } from "../../steering/resource/signing.ts";
import type { PlainState } from "../../steering/resource/types.ts";
import { extractWrittenRows } from "../../steering/resource/written.ts";
import {
  countLines,
  type EditedRows,
  findEditedRows,
  findSectionSpans,
  type Span,
  shiftSectionSpans,
  toPlainUtf8,
} from "./edited-rows.ts";
import { describeConfigText } from "./export-mark.ts";
import { expandFolders, updateZoneFileList, zoneOfFile } from "./folders.ts";
import type { Loaded } from "./load.ts";
import { SAVED_ZONES_FOLDER } from "./load-sections.ts";
import { octetsDigest } from "./text-digest.ts";
import { parseYaml } from "./yaml.ts";
import { NODES_MAX } from "./yaml-values.ts";

/** A configuration without errors, and the text that it was loaded from. */
export interface LoadedText {
  readonly octets: Uint8Array;
  /** The position of each top-level section in the text, cached for the next edit. */
  readonly sections?: ReadonlyMap<string, Span>;
  readonly value: Loaded;
  readonly faults: readonly Fault[];
}

const SMALL_SIZE = 4096;
/** The other sections that are needed to decode a zone. */
const ZONE_SECTIONS = ["keys", "remotes", "signing", "zoneDefaults"];
/**
 * A fragment with a YAML anchor or merge key cannot be parsed alone. A false match, such as `&` in a
 * string, only costs a full load.
 */
const ANCHOR_OR_MERGE_KEY = /&|<</;

/**
 * Loads `octets`, the new content of `file`, and the current files of its zone folders.
 *
 * `changedPaths` lists the only paths in zone folders that may have been added or removed. With null, the
 * folders are listed again.
 */
export function loadEdit(
  file: string,
  before: LoadedText,
  octets: Uint8Array,
  changedPaths: ReadonlySet<string> | null = null,
): LoadedText | null {
  const { value: loaded } = before;
  // In a cluster the sections are in another text, and paths depend on the files of a revision.
  if (loaded.node.cluster || loaded.nodes === undefined) return null;

  const oldText = toPlainUtf8(before.octets);
  const newText = toPlainUtf8(octets);
  const sections = oldText && (before.sections ?? findSectionSpans(oldText));
  if (oldText === null || newText === null || sections === null) return null;

  // `rows` is null if the edit is more than a change of rows in one section. It is undefined if the
  // text is unchanged; the zone folders may still have changed.
  const rows = oldText.equals(newText) ? undefined : findEditedRows(oldText, newText, sections);
  if (rows === null) return null;
  if (rows !== undefined && !isSmallEdit(rows, newText)) return null;

  const parser = createFragmentParser(file, oldText, sections);
  const edited = applyEdit(file, loaded, parser, rows, changedPaths);
  if (edited === null) return null;

  const faults = carryOverWarnings(before.faults, oldText, parser.spans, rows);
  if (faults === null) return null;

  // Many small edits must not grow the file past the limit that the full loader enforces.
  const nodes = loaded.nodes + parser.addedNodes;
  if (nodes > NODES_MAX) return null;

  // The same bytes as before keep their digest and their places.
  if (Buffer.compare(octets, before.octets) === 0) {
    const value = edited.state === loaded.state ? loaded : { ...loaded, ...edited };
    return { octets: before.octets, sections, value, faults };
  }

  // Only the full loader takes over another export line.
  const { fileDigest, exportPoint, exportOmits } = describeConfigText(octets);
  if (exportPoint !== loaded.state.exportPoint || !sameValue(exportOmits, loaded.state.exportOmits))
    return null;

  const digest = octetsDigest(octets);
  const placeOf = locateLazily(file, octets, digest);
  const value = {
    ...loaded,
    ...edited,
    state: { ...edited.state, fileDigest },
    digest,
    nodes,
    placeOf,
  };
  return { octets, sections: rows ? shiftSectionSpans(sections, rows) : sections, value, faults };
}

/**
 * Finds lines and columns by parsing the whole text, but only when a finding needs them. The caller may
 * have reused `octets` for a newer text by then; the digest prevents positions from the wrong text.
 */
function locateLazily(file: string, octets: Uint8Array, digest: string): PlaceOf {
  return createLazyPlaceOf(() =>
    octetsDigest(octets) === digest ? parseYaml(file, octets).placeOf : placeNowhere(file),
  );
}

function isSmallEdit({ section, span, rows }: EditedRows, text: Buffer): boolean {
  if (section !== "zones" && section !== "policies") return false;

  const size = Math.max(span.end - span.at, rows.length);
  return size <= Math.max(SMALL_SIZE, text.length / 4);
}

/** Parses fragments of the file. Each method returns null if its fragment cannot be parsed alone. */
interface FragmentParser {
  /** Parses whole sections of the old text. */
  parseSections(names: readonly string[]): Rows | null;
  parseRows(edited: EditedRows): readonly [before: Rows, after: Rows] | null;
  /** The parts of the old text that have been parsed so far. */
  readonly spans: readonly Span[];
  /** YAML nodes in the new rows, minus those in the old rows. */
  addedNodes: number;
}

function createFragmentParser(
  file: string,
  oldText: Buffer,
  sections: ReadonlyMap<string, Span>,
): FragmentParser {
  const spans: Span[] = [];

  const readSpan = (span: Span | undefined): string => {
    if (span === undefined) return "";
    spans.push(span);
    return oldText.toString("utf8", span.at, span.end);
  };

  // `nodeSign` is 1 for text that the edit adds, -1 for text that it removes, and 0 for unchanged text.
  const parse = (text: string, nodeSign = 0): Rows | null => {
    if (ANCHOR_OR_MERGE_KEY.test(text)) return null;

    const { value, faults, nodes = 0 } = parseYaml(file, Buffer.from(text));
    parser.addedNodes += nodeSign * nodes;
    return faults.length > 0 ? null : ((value ?? {}) as Rows);
  };

  const parser: FragmentParser = {
    spans,
    addedNodes: 0,
    parseSections(names) {
      // Keep the file's order: its last line may lack a newline, and would run into a following section.
      const wanted = [...sections].filter(([name]) => names.includes(name));
      return wanted.length === 0 ? {} : parse(wanted.map(([, span]) => readSpan(span)).join(""));
    },
    parseRows({ section, span, rows }) {
      const before = parse(`${section}:\n${readSpan(span)}`, -1);
      const after = parse(`${section}:\n${rows}`, 1);
      if (!before || !after || typeof after[section] !== "object") return null;

      return [(before[section] ?? {}) as Rows, after[section] as Rows];
    },
  };
  return parser;
}

function applyEdit(
  file: string,
  loaded: Loaded,
  parser: FragmentParser,
  edited: EditedRows | undefined,
  changedPaths: ReadonlySet<string> | null,
): Pick<Loaded, "state" | "zoneFiles"> | null {
  const folder = dirname(resolve(file));
  const options: EditOptions = {
    resolvePath: (path) => resolve(folder, path),
    zonesFolder: join(loaded.node.stateFolder, SAVED_ZONES_FOLDER),
  };

  const zoneFiles = listZoneFiles(file, loaded, parser, options, changedPaths);
  const rows = edited === undefined ? ([{}, {}] as const) : parser.parseRows(edited);
  if (zoneFiles === null || rows === null) return null;

  let state: PlainState = loaded.state;
  const isPolicyEdit = edited?.section === "policies";
  if (isPolicyEdit) {
    const policies = editPolicies(state, ...rows, options);
    if (policies === null) return null;

    // The edited span may include rows that did not change. They must stay the same objects (D2).
    const put = extractWrittenRows({ policies: rows[1] }).filter(
      ({ id, text }) => findResource(state.written ?? [], id)?.text !== text,
    );
    state = changeState(state, { policies, written: { removed: [], put } });
    if (isOverBudget(state, loaded)) return null;
  }

  const files = diffSortedLists(loaded.zoneFiles ?? [], zoneFiles, (path) => path);
  const haveFilesChanged = files.removed.length + files.put.length > 0;
  if (edited?.section !== "zones" && !haveFilesChanged) return { state, zoneFiles };

  // The zones have changed, in the text or in the folders. `shared` has the sections that they
  // refer to.
  const shared = parser.parseSections(ZONE_SECTIONS);
  const [before, after] = isPolicyEdit ? [{}, {}] : rows;
  const edit = { before, after, files: { ...files, all: zoneFiles, zoneOf: zoneOfFile } };
  const zones = shared && editZones(state, edit, shared, options);
  if (zones === null) return null;

  const next = changeState(state, { zones });
  const mayNeedMoreSignatures = zones.put.some(
    (zone) => zone.steered.length > 0 && isToBeSigned(zone),
  );
  return mayNeedMoreSignatures && isOverBudget(next, loaded) ? null : { state: next, zoneFiles };
}

/** Whether the steered names of signed zones need more signatures than `node.signing.variantsMax`. */
function isOverBudget(state: PlainState, { node }: Loaded): boolean {
  return computeSignatureBudget(state).signatures > node.signing.variantsMax;
}

/** Lists the files in the zone folders. Returns null after a finding, or if the set of folders has changed. */
function listZoneFiles(
  file: string,
  { folders, zoneFiles }: Loaded,
  parser: FragmentParser,
  { resolvePath }: EditOptions,
  changedPaths: ReadonlySet<string> | null,
): readonly string[] | null {
  if (folders.length === 0) return [];

  const raw = zoneFiles && parser.parseSections(["zoneFolders"]);
  if (!raw) return null;

  // `updated` is null if no paths are given, or if they are not enough to update the list.
  const updated =
    changedPaths && updateZoneFileList(raw["zoneFolders"], resolvePath, zoneFiles, changedPaths);
  if (updated !== null) return updated;

  const expanded = expandFolders(raw["zoneFolders"], resolvePath, placeNowhere(file));
  const areSameFolders = `${expanded.folders}` === `${folders}`;
  return expanded.faults.length === 0 && areSameFolders ? expanded.files : null;
}

/**
 * Moves the earlier warnings to their new lines: if two lines are inserted at line 10, a warning at
 * line 30 moves to line 32. Returns null if a warning is in a fragment that was parsed again,
 * because it may no longer apply.
 */
function carryOverWarnings(
  faults: readonly Fault[],
  oldText: Buffer,
  parsedSpans: readonly Span[],
  edited: EditedRows | undefined,
): readonly Fault[] | null {
  if (faults.length === 0) return faults;

  const findLineRange = ({ at, end }: Span) => {
    const first = 1 + countLines(oldText, 0, at);
    return [first, first + countLines(oldText, at, end - 1)] as const;
  };
  const hasWarning = ([first, last]: readonly [number, number]): boolean =>
    faults.some(({ place }) => place.line >= first && place.line <= last);
  if (parsedSpans.map(findLineRange).some(hasWarning)) return null;
  if (edited === undefined) return faults;

  const { span, rows } = edited;
  const [, lastEditedLine] = findLineRange(span);
  const addedLines = countLines(rows) - countLines(oldText, span.at, span.end);
  return faults.map((warning) => {
    const { place } = warning;
    if (place.line <= lastEditedLine) return warning;
    return { ...warning, place: { ...place, line: place.line + addedLines } };
  });
}
