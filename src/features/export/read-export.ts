// SPDX-License-Identifier: Apache-2.0
/**
 * Reads the content of an export from the files and one snapshot of the store. It writes nothing.
 * The invariants are listed in export.ts.
 */
import { existsSync, readdirSync } from "node:fs";
import { dirname, join, relative, resolve } from "node:path";
import { isTransientCode } from "../../base/common/reason.ts";
import { requireText, textOf } from "../../base/common/text.ts";
import { defaultCountryFile } from "../../base/system/default-country.ts";
import { tryReadRegular } from "../../base/system/file.ts";
import { readRevisions } from "../../cluster/saved-revisions.ts";
import {
  readStoredConfiguration,
  type StoredConfiguration,
} from "../../reconciler/desired/stored-steering.ts";
import { ZONES_SCOPE } from "../../reconciler/desired/stored-zone-rows.ts";
import type { Refusal } from "../../runtime/terminal/actions.ts";
import { findServerPid } from "../../runtime/threads/claim.ts";
import { findRevisionBounds } from "../../state/config/bounds.ts";
import { withCheckoutLine } from "../../state/config/checkout.ts";
import { withExportMark } from "../../state/config/export-mark.ts";
import { withoutSecrets } from "../../state/config/inline-secrets.ts";
import { type Loaded, loadConfig } from "../../state/config/load.ts";
import { readConfig } from "../../state/config/read-text.ts";
import { shortDigest, withRevisionLine } from "../../state/config/revision-line.ts";
import { extractNodeText, readSharedStamp, withoutNode } from "../../state/config/shared.ts";
import { parseYaml } from "../../state/config/yaml.ts";
import { editYaml } from "../../state/config/yaml-edit.ts";
import { explainOtherFormat } from "../../state/files/format.ts";
import { STEERING_PAST_SCOPE, ZONES_PAST_SCOPE } from "../../state/merge/configuration.ts";
import { describeSteeringConflicts } from "../../state/merge/steering/merge.ts";
import {
  isSafeRelativePath,
  parseStampNumbers,
  SHARED_CONFIG_NAME,
  SHARED_FOLDER,
  SHARED_INCOMPLETE,
} from "../../state/revision/revision.ts";
import {
  computeStorePoint,
  HISTORY_SCOPE,
  type StorePoint,
} from "../../state/store/history-rows.ts";
import { openStoreReader, type StoreReader } from "../../state/store/reader.ts";
import { STEERING_SCOPE } from "../../state/store/steering-rows.ts";
import { hasRRsetRows, ZONE_SCOPES } from "../../state/store/zone-rows.ts";
import {
  isChange,
  resourceKeyFromText,
  resourceText,
} from "../../steering/resource/overlay/keys.ts";
import { valueAt } from "../../steering/resource/place.ts";
import { isPrimary } from "../../steering/resource/roles.ts";
import type { Zone } from "../../steering/resource/types.ts";
import type { Written } from "../../steering/resource/written.ts";
import type { ExportContent } from "./folder.ts";
import { addKeys, addSteering, addZones, createDraft } from "./sections.ts";
import { buildExportedZoneFiles } from "./zone-files.ts";

export interface ExportReport {
  /** The path of the configuration file that was written. */
  readonly config: string;
  /** The cluster's revision on which the export is based; 0 if there is none. */
  readonly revision: number;
  /** The number of steering resources that differ from the files. */
  readonly resources: number;
  /** The number of zones whose records differ from their files. */
  readonly zones: number;
  /**
   * The symbolic links to databases, secrets and other files that the configuration names by a
   * relative path.
   */
  readonly links: readonly string[];
  readonly warnings: readonly string[];
}

/** A checkout has no section `node`. In a whole export of a cluster, that section comes from the file `nodeFrom`. */
type Form = "checkout" | { readonly nodeFrom: string };

interface Export extends ExportContent, Omit<ExportReport, "config" | "links"> {
  readonly loaded: Loaded;
}
export const MERGING: Refusal = { error: "the server is still merging its changes with the files" };

/** Reads the whole content of an export from one snapshot of the store, and writes nothing (X1). */
export function readExport(config: string, form: Form, needsMerged: boolean): Export | Refusal {
  const file = resolve(config);
  const { value: loaded, faults } = loadConfig(file, {
    defaultCountryFile: defaultCountryFile(),
    served: true,
  });
  if (loaded === null) return { error: `${config} has errors`, faults };
  if (loaded.awaitsRevision)
    return {
      error: "this server has no revision of its cluster yet, so there is nothing to export",
    };

  const { stateFolder, cluster } = loaded.node;
  const error = explainOtherFormat(stateFolder);
  if (error !== "") return { error };

  // A checkout gets no section `node`, and a single server its own.
  let nodeFile: string | null = null;
  if (form !== "checkout") nodeFile = cluster ? form.nodeFrom : file;

  // This throws for a user who may not read the state folder. Otherwise the export would silently
  // lack the changes in the store.
  if (existsSync(stateFolder)) readdirSync(stateFolder);
  const reader = openStoreReader(stateFolder);
  let content: ReturnType<typeof readContent>;
  try {
    content = reader.consistently(() => readContent(file, loaded, reader, nodeFile));
  } finally {
    reader.close();
  }
  if ("error" in content) return content;

  const { isMerging, ...rest } = content;
  const isUnsettled = isMerging || hasOtherRevision(loaded);
  if (needsMerged && isUnsettled && findServerPid(stateFolder) !== null) return MERGING;

  const { revision = 0 } = loaded;
  const commit = readRevisions(stateFolder).find(({ number }) => number === revision)?.commit;
  return { ...rest, loaded, revision, commit };
}

/**
 * Whether the next revision has arrived while the files were read, so that they may be a mixture of
 * both.
 */
function hasOtherRevision({ node: { stateFolder }, revision }: Loaded): boolean {
  if (revision === undefined) return false;
  if (existsSync(join(stateFolder, SHARED_INCOMPLETE))) return true;
  return parseStampNumbers(readSharedStamp(stateFolder)).revision !== revision;
}

/**
 * Builds the text of the configuration and all other files. `nodeFile` is the configuration whose
 * section `node` the export gets, or null for a checkout.
 */
function readContent(file: string, loaded: Loaded, reader: StoreReader, nodeFile: string | null) {
  const isCheckout = nodeFile === null;
  const { stateFolder } = loaded.node;
  // In a cluster the configuration comes from the revision, in the shared folder.
  const hasRevision = loaded.revision !== undefined;
  const folder = hasRevision ? join(stateFolder, SHARED_FOLDER) : dirname(file);
  const originalText = readOriginalText(file, hasRevision ? folder : null, nodeFile);

  const { value, faults } = parseYaml(file, Buffer.from(originalText));
  // The parser refuses very long lists of steered names, which a server reads without it.
  if (value === null && faults.length > 0)
    return { error: `${file} is too large to be exported`, faults };
  const raw = value as Written;

  const stored = readStoredConfiguration(file, loaded, reader);
  // `state` is the configuration with the changes of the store. `merged` has the steering, and is
  // null if the API has changed none.
  const { state, merged } = stored;
  const draft = createDraft(raw);
  const hasApiZones = addZones(
    draft,
    stored,
    valueAt(raw, ["zoneDefaults", "allowUpdate"]) !== undefined,
  );

  // A produced catalog is left out, because it is generated again from the configuration.
  const primaries = state.zones.filter(
    (zone) => isPrimary(zone) && (zone.isFromApi || !zone.isFromStore),
  );
  const point = computeStorePoint(reader, findLastExportedVersion(reader));
  const bounds = findRevisionBounds(loaded);
  const zones = buildExportedZoneFiles(
    primaries,
    { folder, stateFolder, bounds, reader, point, raw },
    draft,
  );
  if ("error" in zones) return zones;

  const keyWarnings = addKeys(draft, raw, state.keys);
  if (merged !== null) addSteering(draft, merged);

  const resources = countChangedResources(stored);
  // The export gets a new mark, which records the state of the store, only if it contains changes
  // of zones or steering. Otherwise it keeps the mark that `state` has from its files.
  const mark = hasApiZones || resources > 0 ? makeExportMark(stored, point) : state;
  const editedText = editYaml(originalText, raw, draft.result());

  // A whole export of a single server links its geofeeds instead, like its databases.
  const feeds = isCheckout || hasRevision ? readFeeds(loaded, folder) : [];
  if ("error" in feeds) return feeds;
  const files = new Map([...zones.files, ...feeds]);
  const removed = listDeletedZoneFiles(loaded, stored, folder).filter((path) => !files.has(path));

  const text = isCheckout ? withCheckoutLine(withoutSecrets(editedText)) : editedText;
  const digest = isCheckout ? undefined : shortDigest(withoutNode(originalText));
  const base = { number: loaded.revision ?? 0, digest };
  // The whole export of a single server is not for `apply`.
  const isForCluster = isCheckout || Boolean(loaded.node.cluster);

  return {
    text: withExportMark(isForCluster ? withRevisionLine(text, base) : text, mark),
    files,
    removed,
    resources,
    zones: zones.changed,
    isMerging: zones.isMerging,
    warnings: [
      ...(merged === null ? [] : describeSteeringConflicts({ ...merged, held: new Map() })),
      ...zones.warnings,
      ...warnOfDigests(primaries, reader),
      ...keyWarnings,
    ],
  };
}

/**
 * Reads the configuration that the export edits, with the section `node` of `nodeFile`.
 * `revisionFolder` is null if the server has no revision.
 */
function readOriginalText(
  file: string,
  revisionFolder: string | null,
  nodeFile: string | null,
): string {
  const localText = requireText(file, readConfig(file));
  const revisionText =
    revisionFolder === null ? null : textOf(readConfig(join(revisionFolder, SHARED_CONFIG_NAME)));
  const nodeSection =
    nodeFile === null ? "" : extractNodeText(requireText(nodeFile, readConfig(nodeFile)));
  // A whole export of a single server starts from its file as it is.
  if (revisionText === null && nodeFile === file) return localText;
  return nodeSection + (revisionText ?? withoutNode(localText));
}

function countChangedResources({ merged }: StoredConfiguration): number {
  if (merged === null) return 0;
  // `held` has the copies of resources that are served instead of those in the files.
  return [...merged.rows.values().filter(isChange)].length + merged.held.size;
}

function makeExportMark({ merged }: StoredConfiguration, point: StorePoint) {
  return {
    exportPoint: point,
    /** The changes by API that are suspended, and so are not in the export. */
    exportOmits: [...(merged?.suspended.keys() ?? [])].map((key) =>
      resourceText(resourceKeyFromText(key)),
    ),
  };
}

function listDeletedZoneFiles(
  loaded: Loaded,
  stored: StoredConfiguration,
  folder: string,
): string[] {
  const deleted = new Set(stored.deleted);
  return loaded.state.zones
    .filter((zone) => deleted.has(zone.apex) && isPrimary(zone))
    .map((zone) => relative(folder, zone.file))
    .filter((path) => isSafeRelativePath(path));
}

function warnOfDigests(primaries: Iterable<Zone>, reader: StoreReader): string[] {
  return [...primaries]
    .filter(({ transfer }) => transfer.zonemd === "verify" || transfer.zonemd === "both")
    .filter(({ apex }) => hasRRsetRows(reader, apex))
    .map(
      ({ apex, transfer }) =>
        `${apex} has zonemd: ${transfer.zonemd}, so its exported file needs a new ZONEMD`,
    );
}

const LATEST_ROWS = 10_000;

/**
 * Returns the store version of the last change that an export contains. The latest version would
 * break X3: keys, tokens and lookups raise it all the time, and no export has them.
 */
function findLastExportedVersion(reader: StoreReader): number {
  const isExported = (scope: string): boolean =>
    scope.startsWith(ZONE_SCOPES) ||
    [ZONES_SCOPE, STEERING_SCOPE, HISTORY_SCOPE, ZONES_PAST_SCOPE, STEERING_PAST_SCOPE].includes(
      scope,
    );
  const latest = reader.latest(LATEST_ROWS);
  const lastExported = latest.find(({ scope }) => isExported(scope));
  return lastExported?.version ?? reader.head().version;
}

/**
 * Reads the geofeeds that `azimuth apply` sends with the configuration. A server downloads the
 * others itself.
 */
function readFeeds({ state, node }: Loaded, folder: string): [string, Uint8Array][] | Refusal {
  const downloaded = new Set(node.databases?.map(({ file }) => file));
  const feeds: [string, Uint8Array][] = [];
  for (const file of state.maps.flatMap(({ feedFiles = [] }) => feedFiles)) {
    const path = relative(folder, file);
    if (!isSafeRelativePath(path) || downloaded.has(file)) continue;

    const read = tryReadRegular(file);
    if (read instanceof Uint8Array) feeds.push([path, read]);
    else if (isTransientCode(read.code)) return { error: `${file}: ${read.reason}` };
  }
  return feeds;
}
