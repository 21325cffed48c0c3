// SPDX-License-Identifier: Apache-2.0
/**
 * Loads a configuration that differs from the last one in a few zones or policies, without parsing
 * its other rows again. They are only compared as text.
 *
 * Only edits without a finding are loaded here. For all others the result is null, and load.ts reads
 * the whole text, so errors and warnings have one source.
 *
 * Invariants
 *   D1  The result is what load.ts gives for the new text; tests compare the two. Only the limit on
 *       the nodes of a text is not applied: it bounds the parser, which does not see the whole text.
 *   D2  Rows that have not changed are the same objects as before (src/resource/changes.ts).
 */
import { dirname, join, resolve } from "node:path";
import type { Fault } from "../base/faults.ts";
import { good, type Result } from "../base/result.ts";
import { changesOf } from "../base/sorted-list.ts";
import { textOf } from "../base/text.ts";
import { changeState } from "../resource/changes.ts";
import { type EditOptions, editPolicies, editZones, type Rows } from "../resource/edit.ts";
import { type PlaceOf, placeNowhere } from "../resource/place.ts";
import type { DesiredState } from "../resource/types.ts";
import { type EditedRows, editedRows, type Span, sectionsIn } from "./edited-rows.ts";
import { expandFolders, zoneOfFile } from "./folders.ts";
import { KEPT_ZONES_FOLDER, type Loaded } from "./load.ts";
import { octetsDigest } from "./text-digest.ts";
import { parseYaml } from "./yaml.ts";
import { placesIn } from "./yaml-places.ts";

/** A configuration without errors, and the text that it was loaded from. */
export interface LoadedText {
  readonly octets: Uint8Array;
  readonly value: Loaded;
  readonly faults: readonly Fault[];
}

/** Characters of rows that are always loaded here; of more, only a quarter of the text. */
const SMALL_SIZE = 4096;
/** What the meaning of a zone depends on. */
const ZONE_SECTIONS = ["keys", "remotes", "zoneDefaults"];
/** Anchors and merge keys connect rows with other parts of the text. Whatever may be one counts. */
const LINK = /&|<</;

/** What `file` says with the content `octets`, and with what its zone folders have now. */
export function loadEdit(
  file: string,
  before: LoadedText,
  octets: Uint8Array,
): Result<Loaded> | null {
  const { value: loaded } = before;
  // In a cluster the sections are in another text, and paths depend on the files of a revision.
  if (loaded.node.cluster) return null;
  const [old, text] = [textOf(before.octets), textOf(octets)];
  const sections = text.includes("\ufffd") ? null : sectionsIn(old);
  if (sections === null) return null;
  const rows = old === text ? undefined : editedRows(old, text, sections);
  if (rows === null || (rows !== undefined && !isSmall(rows, text))) return null;

  const reading = createReading(file, old, sections);
  const edited = editedState(file, loaded, reading, rows);
  const faults = edited && movedWarnings(file, before.faults, old, reading.spans, rows);
  if (edited === null || faults === null) return null;
  const digest = octetsDigest(octets);
  if (digest === loaded.digest && edited.state === loaded.state) return before;
  return good({ ...loaded, ...edited, digest, placeOf: placesWhenAsked(file, octets) }, faults);
}

/** Finds places in a text that is parsed when the first one is needed. */
function placesWhenAsked(file: string, octets: Uint8Array): PlaceOf {
  let placeOf: PlaceOf | null = null;
  return (path, part) => (placeOf ??= parseYaml(file, octets).placeOf)(path, part);
}

function isSmall({ section, span, rows }: EditedRows, text: string): boolean {
  const size = Math.max(span.end - span.at, rows.length);
  return ["zones", "policies"].includes(section) && size <= Math.max(SMALL_SIZE, text.length / 4);
}

/** Parses parts of a text. Each method gives null for a part that cannot be read by itself. */
interface Reading {
  sections(names: readonly string[]): Rows | null;
  rows(edited: EditedRows): readonly [before: Rows, after: Rows] | null;
  /** What was read of the old text. */
  readonly spans: readonly Span[];
}

function createReading(file: string, old: string, sections: ReadonlyMap<string, Span>): Reading {
  const spans: Span[] = [];
  const take = (span: Span | undefined): string => {
    if (span === undefined) return "";
    spans.push(span);
    return old.slice(span.at, span.end);
  };
  const parse = (text: string): Rows | null => {
    if (LINK.test(text)) return null;
    const { value, faults } = parseYaml(file, Buffer.from(text));
    return faults.length > 0 ? null : ((value ?? {}) as Rows);
  };
  return {
    spans,
    sections(names) {
      // In the order of the text, since only its last line may lack an end.
      const wanted = [...sections].filter(([name]) => names.includes(name));
      return wanted.length === 0 ? {} : parse(wanted.map(([, span]) => take(span)).join(""));
    },
    rows({ section, span, rows }) {
      const [was, is] = [take(span), rows].map((one) => parse(`${section}:\n${one}`));
      if (!was || !is || typeof is[section] !== "object") return null;
      return [(was[section] ?? {}) as Rows, is[section] as Rows];
    },
  };
}

function editedState(
  file: string,
  loaded: Loaded,
  reading: Reading,
  edited: EditedRows | undefined,
): Pick<Loaded, "state" | "zoneFiles"> | null {
  const folder = dirname(resolve(file));
  const options: EditOptions = {
    resolvePath: (path) => resolve(folder, path),
    zonesFolder: join(loaded.node.stateFolder, KEPT_ZONES_FOLDER),
  };
  const zoneFiles = listFolders(file, loaded, reading, options);
  const rows = edited === undefined ? ([{}, {}] as const) : reading.rows(edited);
  if (zoneFiles === null || rows === null) return null;
  let state: DesiredState = loaded.state;
  const isPolicies = edited?.section === "policies";
  if (isPolicies) {
    const policies = editPolicies(state, ...rows, options);
    if (policies === null) return null;
    state = changeState(state, { policies });
  }
  const files = changesOf(loaded.zoneFiles ?? [], zoneFiles, (one) => one);
  if (edited?.section !== "zones" && files.removed.length + files.put.length === 0) {
    return { state, zoneFiles };
  }
  const shared = reading.sections(ZONE_SECTIONS);
  const [before, after] = isPolicies ? [{}, {}] : rows;
  const edit = { before, after, files: { ...files, all: zoneFiles, zoneOf: zoneOfFile } };
  const zones = shared && editZones(state, edit, shared, options);
  return zones && { state: changeState(state, { zones }), zoneFiles };
}

/** The files that the zone folders have now; null if that cannot be compared with what they had. */
function listFolders(
  file: string,
  { folders, zoneFiles }: Loaded,
  reading: Reading,
  { resolvePath }: EditOptions,
): readonly string[] | null {
  if (folders.length === 0) return [];
  const raw = zoneFiles && reading.sections(["zoneFolders"]);
  if (!raw) return null;
  const found = expandFolders(raw["zoneFolders"], resolvePath, placeNowhere(file));
  return found.faults.length === 0 && `${found.folders}` === `${folders}` ? found.files : null;
}

/** The warnings at their new lines; null if one is about what was read, and so may hold no longer. */
function movedWarnings(
  file: string,
  faults: readonly Fault[],
  old: string,
  read: readonly Span[],
  edited: EditedRows | undefined,
): readonly Fault[] | null {
  if (faults.length === 0) return faults;
  const placeAt = placesIn(file, old);
  const linesOf = ({ at, end }: Span) => [placeAt(at).line, placeAt(end - 1).line] as const;
  const isAbout = ([first, last]: readonly [number, number]): boolean =>
    faults.some(({ place }) => place.line >= first && place.line <= last);
  if (read.map(linesOf).some(isAbout)) return null;
  if (edited === undefined) return faults;
  const { span, rows } = edited;
  const [, last] = linesOf(span);
  const more = rows.split("\n").length - old.slice(span.at, span.end).split("\n").length;
  return faults.map((one) => {
    const { line } = one.place;
    return line > last ? { ...one, place: { ...one.place, line: line + more } } : one;
  });
}
