// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the answers that a single server would lose by a restore, such as zones, names and addresses.
 * A member of a cluster needs no such review, because it gets the later changes from the cluster again.
 *
 * The saved table has what is served now. The backup is unpacked in a temporary folder, and only the zones
 * whose files or rows may differ are read.
 */

import { readFileSync, statSync } from "node:fs";
import { appendFile } from "node:fs/promises";
import { basename, dirname, join, relative } from "node:path";
import { append } from "../../base/common/append.ts";
import type { ChainEnd, Repointed } from "../../base/common/chain-end.ts";
import { sameValue } from "../../base/common/same-value.ts";
import { defaultCountryFile } from "../../base/system/default-country.ts";
import {
  addChainEnds,
  createZonesAfterChange,
  reviewNextZone,
  type ServedTable,
} from "../../reconciler/compile/next-zone.ts";
import { createScratch } from "../../reconciler/compile/revision-files.ts";
import { addStoredLookups } from "../../reconciler/desired/stored-lookups.ts";
import { applyStoredChanges } from "../../reconciler/desired/stored-steering.ts";
import { listZonesStaleAtSecondaries } from "../../reconciler/desired/wanted-transfers.ts";
import { readLastGood } from "../../reconciler/reload/last-good.ts";
import {
  createAliasEffects,
  indexAliasTargets,
  mergeAliasEffects,
} from "../../reconciler/review/aliases.ts";
import { listFindings } from "../../reconciler/review/candidate.ts";
import { beginReview } from "../../reconciler/review/review.ts";
import { createZoneTree } from "../../reconciler/review/zone-tree.ts";
import { listZonesWithUnknownRecords } from "../../reconciler/review/zones.ts";
import { createMemory } from "../../runtime/dataplane/memory.ts";
import { readTable } from "../../runtime/dataplane/saved/read-table.ts";
import { SAVED_TABLE_NAME } from "../../runtime/dataplane/saved/saved-name.ts";
import type { LastGood } from "../../runtime/threads/messages.ts";
import { loadConfig, loadConfigText } from "../../state/config/load.ts";
import { STORE_FILE } from "../../state/store/database.ts";
import { openStoreReader } from "../../state/store/reader.ts";
import { readZoneHead, zoneScope } from "../../state/store/zone-rows.ts";
import type { PresentHealth } from "../../steering/planning/answer-sources.ts";
import {
  apexOf,
  diffZones,
  findEnclosingZone,
  findZoneByApex,
} from "../../steering/resource/changes.ts";
import { isPrimary } from "../../steering/resource/roles.ts";
import type { DesiredState, Zone } from "../../steering/resource/types.ts";
import { readArchive } from "./archive.ts";
import type { Placement } from "./unpack.ts";

const LINES_MAX = 100;
/** The server is stopped during a restore, so the health of endpoints is not known. */
const ALL_UP: PresentHealth = { statusOf: () => "up", forced: [] };

/** Returns one line for each harm. A new machine has no saved table, and so nothing to lose. */
export async function reviewRestore(
  archive: string,
  config: string,
  { stateFolder, targets }: Placement,
): Promise<readonly string[]> {
  if (!statSync(join(stateFolder, SAVED_TABLE_NAME), { throwIfNoEntry: false })) return [];

  const options = { defaultCountryFile: defaultCountryFile() };
  const present = loadConfig(config, options).value ?? readLastGood(stateFolder, config);
  if (present === null)
    throw new Error("there is no valid configuration to compare the backup with");
  if (present.node.cluster) return [];

  const memory = createMemory(present.node.limits.tableMiB);
  const root = readTable(memory, stateFolder).header?.root;
  if (root === undefined) return [];

  const scratch = createScratch(stateFolder);
  try {
    const { configCopy, copies } = await unpackForReview(archive, config, scratch);
    const { value: restored } = loadConfigText(config, readFileSync(configCopy), options);
    if (restored === null) return [];

    // Adds to a configuration what the store in `folder` has: the changes by API, and discovered
    // endpoints.
    const addStore = (loaded: LastGood, folder: string): DesiredState =>
      addStoredLookups(
        config,
        applyStoredChanges(config, loaded, folder).state,
        loaded.node,
        folder,
      ).state;
    const backupFolder = scratch.pathOf("");
    const states = [addStore(present, stateFolder), addStore(restored, backupFolder)] as const;

    const written = new Set(targets.values());
    const sources = { folders: [stateFolder, backupFolder], written, copies } as const;
    const harms = findHarms({ views: memory.table, root }, states, sources);

    const more = harms.length - LINES_MAX;
    return more > 0 ? [...harms.slice(0, LINES_MAX), `and ${more} more`] : harms;
  } finally {
    scratch.remove();
  }
}

/**
 * Unpacks the configuration, the files that it names, and the store. The rest of the state is not
 * needed. Returns the temporary path of the configuration, and of each file by the path that it is
 * restored to.
 */
async function unpackForReview(
  archive: string,
  config: string,
  scratch: ReturnType<typeof createScratch>,
) {
  const folders = { config: dirname(config), outside: "/" };
  const copies = new Map<string, string>();

  const manifest = await readArchive(archive, async ({ area, path }, content) => {
    const isWanted = area !== "state" || path === STORE_FILE;
    // The store goes to the top of the temporary folder, and all other files below "files".
    const name = area === "state" ? path : join("files", folders[area], path);
    if (isWanted) scratch.write(name, new Uint8Array());
    if (area !== "state") copies.set(join(folders[area], path), scratch.pathOf(name));

    for await (const part of content) if (isWanted) await appendFile(scratch.pathOf(name), part);
  });

  const configCopy = scratch.pathOf(join("files", dirname(config), basename(manifest.config)));
  return { configCopy, copies };
}

interface Sources {
  readonly folders: readonly [present: string, backup: string];
  readonly written: ReadonlySet<string>;
  /** The temporary copy of each file of the backup, by the path that it is restored to. */
  readonly copies: ReadonlyMap<string, string>;
}

function findHarms(
  table: ServedTable,
  [before, after]: readonly [DesiredState, DesiredState],
  sources: Sources,
): readonly string[] {
  const changes = diffZones(before, after);
  const aliasTargets = indexAliasTargets(table, Array.from(after.zones, apexOf));
  const served = {
    state: before,
    nowMs: Date.now(),
    readTable: () => table,
    readHealth: () => ALL_UP,
    forced: [],
    listAliasTargets: () => aliasTargets,
    countMembers: () => undefined,
  };
  const review = beginReview(served, {
    zones: changes,
    steering: [before, after],
    catalogs: after.catalogs,
    staleAtSecondaries: listZonesStaleAtSecondaries(before, after),
  });
  const owners = Map.groupBy(review.owners, (owner) => findEnclosingZone(after, owner)?.apex);

  // The zones as the backup has them. A CNAME may lead from one of them into another.
  const childZones = createZoneTree();
  const describeZone = (zone: Zone) => ({
    ...zone,
    children: childZones(after, zone.apex).map(apexOf),
    copies: sources.copies,
    store: { stateFolder: sources.folders[1] },
  });
  const changed = listChangedZones(before, after, sources);
  const added = changes.put.filter(({ apex }) => !findZoneByApex(before, apex));
  const jobs = new Map([...changed, ...added].map((zone) => [zone.apex, describeZone(zone)]));
  const steering = new Map(changes.put.map((zone) => [zone.apex, zone]));
  const zonesAfterRestore = createZonesAfterChange(
    { served: table, unknown: listZonesWithUnknownRecords(before, changes), steering },
    jobs,
  );

  // Compare the records of each zone that may differ. This also collects the record `types` of the
  // names to check, the `ends` of their CNAME chains, and the names that get another target
  // (`repointed`).
  const types = new Map<string, readonly number[]>();
  const aliases = createAliasEffects();
  const harms: string[] = [];
  const ends = new Map<string, ChainEnd>();
  const repointed: Repointed[] = [];
  for (const { apex } of changed) {
    const findings = reviewNextZone(
      table,
      jobs.get(apex)!,
      owners.get(apex) ?? [],
      zonesAfterRestore,
    );
    harms.push(...findings.harms);
    mergeAliasEffects(aliases, findings.aliases);
    for (const [owner, ownerTypes] of findings.types) types.set(owner, ownerTypes);
    for (const [owner, end] of findings.ends) ends.set(owner, end);
    append(repointed, findings.repointed);
  }

  addChainEnds(ends, review.owners, zonesAfterRestore);
  const [endOf, outdated] = [(owner: string) => ends.get(owner), new Set(jobs.keys())];
  return listFindings(review.finish({ harms, aliases, repointed, types, endOf, outdated }));
}

function listChangedZones(
  before: DesiredState,
  after: DesiredState,
  { folders, written }: Sources,
): Zone[] {
  const readers = folders.map((folder) => openStoreReader(folder));
  const zoneFiles = new Set([...after.zones].map(({ file }) => file));

  // Any zone may include a file that is neither a zone file, nor state, nor configuration.
  const mayBeIncluded = (file: string): boolean => {
    const isOutsideState = relative(folders[0], file).startsWith("..");
    return !zoneFiles.has(file) && isOutsideState && !/\.(ya?ml|json)$/.test(file);
  };
  const writesIncludedFile = [...written].some(mayBeIncluded);

  try {
    return [...after.zones].filter((zone) => {
      const old = findZoneByApex(before, zone.apex);
      if (old === undefined || !isPrimary(zone)) return false;
      if (writesIncludedFile || written.has(zone.file) || old.file !== zone.file) return true;

      // The head of a zone in the store has its file and serial, so it differs after any change of
      // records.
      const scope = zoneScope(zone.apex);
      const [presentHead, backupHead] = readers.map((reader) => readZoneHead(reader, scope));
      return !sameValue(presentHead, backupHead);
    });
  } finally {
    for (const reader of readers) reader.close();
  }
}
