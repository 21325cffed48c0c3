// SPDX-License-Identifier: Apache-2.0
/**
 * Writes the configuration in force, with all changes of the store, into a folder.
 *
 * Invariants
 *   X1  Everything is read before anything is written, so an error leaves the folder as it was.
 *   X2  No secret gets more readers: the configuration keeps its mode, and other files are linked.
 */
import {
  chownSync,
  existsSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  realpathSync,
  renameSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { basename, dirname, join, relative, resolve } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { textOf } from "../../base/text.ts";
import { withExportMark } from "../../config/export-mark.ts";
import { type Loaded, loadConfig } from "../../config/load.ts";
import { readConfig } from "../../config/read-text.ts";
import { nodeText } from "../../config/shared.ts";
import { parseYaml } from "../../config/yaml.ts";
import { readStored } from "../../desired/stored-steering.ts";
import { isChange, keyOf, resourceText } from "../../resource/overlay/keys.ts";
import { conflictLines } from "../../resource/overlay/merge.ts";
import { valueAt } from "../../resource/place.ts";
import { isPrimary } from "../../resource/roles.ts";
import type { Written } from "../../resource/written.ts";
import { isInside, SHARED_CONFIG_NAME, SHARED_FOLDER } from "../../revision/revision.ts";
import { pointAt } from "../../store/history-rows.ts";
import { openStoreReader, type StoreReader } from "../../store/reader.ts";
import { defaultCountryFile } from "../../system/default-country.ts";
import type { Refusal } from "../../terminal/actions.ts";
import { serverIn } from "../../threads/claim.ts";
import { whyBehind } from "./behind.ts";
import { addKeys, addSteering, addZones, createDraft } from "./sections.ts";
import { editYaml } from "./yaml-edit.ts";
import { zoneFiles } from "./zone-files.ts";

export interface ExportReport {
  /** The configuration that was written. */
  readonly config: string;
  /** How many differ from the files. */
  readonly resources: number;
  readonly zones: number;
  /** Databases, secrets and other files that the configuration names by a relative path. */
  readonly links: readonly string[];
  readonly warnings: readonly string[];
}

/** Milliseconds. */
const MERGE_WAIT_MS = 20_000;
const MERGE_POLL_MS = 500;

/** A running server merges its rows with new files a moment after it serves them. Edits of an earlier export could be lost. */
export async function exportWhenMerged(config: string, folder: string, force: boolean) {
  const behind = await whyBehind(config);
  for (const end = performance.now() + MERGE_WAIT_MS; ; await pause(MERGE_POLL_MS)) {
    const report = exportFiles(config, folder, force, performance.now() < end);
    if (report === MERGING) continue;
    if (behind === "" || "error" in report) return report;
    const warning = `this export may lack the latest changes of the cluster: ${behind}`;
    return { ...report, warnings: [warning, ...report.warnings] };
  }
}

const MERGING: Refusal = { error: "the server is still merging its changes with the files" };

export function exportFiles(
  config: string,
  folder: string,
  force: boolean,
  needsMerged = false,
): ExportReport | Refusal {
  if (!force && existsSync(folder) && readdirSync(folder).length > 0) {
    return { error: `${folder} is not empty: name another folder, or use --force` };
  }
  const file = resolve(config);
  const { value: loaded, faults } = loadConfig(file, {
    defaultCountryFile: defaultCountryFile(),
    served: true,
  });
  if (loaded === null) return { error: `${config} has errors`, faults };
  if (loaded.awaitsRevision) return { error: "this server has no revision of its cluster yet" };
  const { stateFolder } = loaded.node;
  // Throws for a user who may not read it, who would otherwise export the files alone.
  if (existsSync(stateFolder)) readdirSync(stateFolder);
  const reader = openStoreReader(stateFolder);
  let content: ReturnType<typeof readContent>;
  try {
    content = reader.consistently(() => readContent(file, loaded, reader));
  } finally {
    reader.close();
  }
  if ("error" in content) return content;
  const { files, text, isMerging, ...counts } = content;
  if (needsMerged && isMerging && serverIn(stateFolder) !== null) return MERGING;
  for (const [path, octets] of files) write(join(folder, path), octets, 0o644);
  // Last, for a server that watches this folder.
  const written = join(folder, basename(file));
  write(written, Buffer.from(text), statSync(file).mode & 0o777);
  return { config: written, ...counts, links: linkFiles(dirname(file), folder, loaded) };
}

function readContent(file: string, loaded: Loaded, reader: StoreReader) {
  const { stateFolder } = loaded.node;
  const isShared = loaded.revision !== undefined;
  const folder = isShared ? join(stateFolder, SHARED_FOLDER) : dirname(file);
  const own = textOf(readConfig(file));
  const before = isShared
    ? nodeText(own) + textOf(readConfig(join(folder, SHARED_CONFIG_NAME)))
    : own;
  const { value, faults } = parseYaml(file, Buffer.from(before));
  // Long lists of steered names, which a server reads without the parser.
  if (value === null && faults.length > 0)
    return { error: `${file} is too large to be exported`, faults };
  const raw = value as Written;
  const stored = readStored(file, loaded, reader);
  const { state, merged } = stored;
  const draft = createDraft(raw);
  const hasZones = addZones(
    draft,
    stored,
    valueAt(raw, ["zoneDefaults", "allowUpdate"]) !== undefined,
  );
  // A produced catalog is made anew from the configuration.
  const primaries = state.zones.filter(
    (zone) => isPrimary(zone) && (zone.isFromApi || !zone.isFromStore),
  );
  const point = pointAt(reader, reader.head().version);
  const zones = zoneFiles(primaries, { folder, stateFolder, reader, point, raw }, draft);
  if ("error" in zones) return zones;
  const keyWarnings = addKeys(draft, raw, state.keys);
  if (merged !== null) addSteering(draft, merged);
  const resources =
    merged === null ? 0 : [...merged.rows.values().filter(isChange)].length + merged.held.size;
  const next = {
    exportNumber: stored.lastExport + 1,
    exportPoint: point,
    exportOmits: [...(merged?.suspended.keys() ?? [])].map((key) => resourceText(keyOf(key))),
  };
  const mark = hasZones || resources > 0 ? next : state;
  return {
    text: withExportMark(editYaml(before, raw, draft.result()), mark),
    files: zones.files,
    resources,
    zones: zones.changed,
    isMerging: zones.isMerging,
    warnings: [
      ...(merged === null ? [] : conflictLines({ ...merged, held: new Map() })),
      ...zones.warnings,
      ...keyWarnings,
    ],
  };
}

/** By a rename, so that a server never reads half of it. A file that is equal is left alone. */
function write(path: string, octets: Uint8Array, mode: number): void {
  const exists = existsSync(path);
  if (exists && readFileSync(path).equals(octets)) return;
  mkdirSync(dirname(path), { recursive: true });
  const target = exists ? realpathSync(path) : path;
  const aside = join(dirname(target), `.${basename(target)}.tmp`);
  const old = exists ? statSync(target) : null;
  writeFileSync(aside, octets, { mode: old === null ? mode : old.mode & 0o777 });
  if (old !== null && process.geteuid?.() === 0) chownSync(aside, old.uid, old.gid);
  renameSync(aside, target);
}

/** X2. `check` reads these files, so the new folder needs them too. */
function linkFiles(from: string, to: string, { files, folders, node }: Loaded): readonly string[] {
  const named = [...files.filter((one) => !folders.includes(one)), node.strategiesFolder ?? ""];
  return named.flatMap((file) => {
    const path = relative(from, file);
    const link = join(to, path);
    const isNeeded = file !== "" && isInside(path) && existsSync(file);
    if (!isNeeded || lstatSync(link, { throwIfNoEntry: false }) !== undefined) return [];
    mkdirSync(dirname(link), { recursive: true });
    symlinkSync(file, link);
    return [link];
  });
}
