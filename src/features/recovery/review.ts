// SPDX-License-Identifier: Apache-2.0
/**
 * What a restore would end of the answers of a single server. A member of a cluster gets the later changes again.
 * The backup is read in a temporary folder, and only zones with other files or other rows are compared.
 */

import { readFileSync, statSync } from "node:fs";
import { appendFile } from "node:fs/promises";
import { basename, dirname, join, relative } from "node:path";
import { append } from "../../base/append.ts";
import type { ChainEnd, Repointed } from "../../base/chain-end.ts";
import { sameValue } from "../../base/same-value.ts";
import { addEnds, reviewNextZone, type ServedTable, zonesAfter } from "../../compile/next-zone.ts";
import { createScratch } from "../../compile/revision-files.ts";
import { loadConfig, loadConfigText } from "../../config/load.ts";
import { createMemory } from "../../dataplane/memory.ts";
import { readTable } from "../../dataplane/saved/read-table.ts";
import { SAVED_TABLE_NAME } from "../../dataplane/saved/saved-name.ts";
import type { PresentHealth } from "../../planning/lost-addresses.ts";
import { readLastGood } from "../../reload/last-good.ts";
import { apexOf, zoneAbove, zoneAt, zoneChanges } from "../../resource/changes.ts";
import { isPrimary } from "../../resource/roles.ts";
import type { DesiredState, Zone } from "../../resource/types.ts";
import {
  lostTargets,
  ownersToKnow,
  reviewAddresses,
  reviewRepointed,
} from "../../review/addresses.ts";
import { addEffects, noEffects, strandedAliases, targetsIn } from "../../review/aliases.ts";
import { namesAtRoot } from "../../review/served-names.ts";
import { createZoneTree } from "../../review/zone-tree.ts";
import { endedCatalogs, idleSettings, reviewZones, unknownZones } from "../../review/zones.ts";
import { withLookups } from "../../runtime-config/stored-lookups.ts";
import { withStored } from "../../runtime-config/stored-steering.ts";
import { STORE_FILE } from "../../store/database.ts";
import { openStoreReader } from "../../store/reader.ts";
import { readZoneHead, zoneScope } from "../../store/zone-rows.ts";
import { defaultCountryFile } from "../../system/default-country.ts";
import type { LastGood } from "../../threads/messages.ts";
import { readArchive } from "./archive.ts";
import type { Placement } from "./unpack.ts";

const LINES_MAX = 100;
const ALL_UP: PresentHealth = { statusOf: () => "up", forced: [] };

/** Nothing on a new machine. */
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
    const folders = { config: dirname(config), outside: "/" };
    const copyOf = (file: string): string => scratch.pathOf(join("files", file));
    const copies = new Map<string, string>();
    const manifest = await readArchive(archive, async ({ area, path }, content) => {
      const isWanted = area !== "state" || path === STORE_FILE;
      const name = area === "state" ? path : join("files", folders[area], path);
      if (isWanted) scratch.write(name, new Uint8Array());
      if (area !== "state") copies.set(join(folders[area], path), scratch.pathOf(name));
      for await (const part of content) if (isWanted) await appendFile(scratch.pathOf(name), part);
    });
    const text = readFileSync(copyOf(join(dirname(config), basename(manifest.config))));
    const { value: restored } = loadConfigText(config, text, options);
    if (restored === null) return [];
    const stateOf = (loaded: LastGood, folder: string): DesiredState =>
      withLookups(config, withStored(config, loaded, folder).state, loaded.node, folder).state;
    const backup = scratch.pathOf("");
    const states = [stateOf(present, stateFolder), stateOf(restored, backup)] as const;
    const written = new Set(targets.values());
    const sources = { folders: [stateFolder, backup], written, copies } as const;
    const harms = compare({ views: memory.table, root }, states, sources);
    const more = harms.length - LINES_MAX;
    return more > 0 ? [...harms.slice(0, LINES_MAX), `and ${more} more`] : harms;
  } finally {
    scratch.remove();
  }
}

interface Sources {
  /** Of the two stores. */
  readonly folders: readonly [present: string, backup: string];
  /** The files that the restore writes. */
  readonly written: ReadonlySet<string>;
  /** By the path that it is restored to: each file of the backup. */
  readonly copies: ReadonlyMap<string, string>;
}

function compare(
  table: ServedTable,
  [before, after]: readonly [DesiredState, DesiredState],
  sources: Sources,
): readonly string[] {
  const served = namesAtRoot(table.views, table.root);
  const changes = zoneChanges(before, after);
  const harms = [
    ...reviewZones(before, changes, served),
    ...endedCatalogs(before, changes, () => undefined),
    ...idleSettings(before, changes.put, served),
  ];
  const apexes = Array.from(after.zones, apexOf);
  const lost = lostTargets(before, changes, () => targetsIn(table, apexes));
  const asked = [...ownersToKnow(before, after), ...lost.owners];
  const owners = Map.groupBy(asked, (one) => zoneAbove(after, one)?.apex);
  const types = new Map<string, readonly number[]>();
  const aliases = noEffects();
  const childZones = createZoneTree();
  const jobOf = (zone: Zone) => ({
    ...zone,
    children: childZones(after, zone.apex).map(apexOf),
    copies: sources.copies,
    store: { stateFolder: sources.folders[1] },
  });
  const changed = changedZones(before, after, sources);
  const added = changes.put.filter(({ apex }) => !zoneAt(before, apex));
  const jobs = new Map([...changed, ...added].map((zone) => [zone.apex, jobOf(zone)]));
  const steering = new Map(changes.put.map((zone) => [zone.apex, zone]));
  const others = zonesAfter(
    { served: table, unknown: unknownZones(before, changes), steering },
    jobs,
  );
  const ends = new Map<string, ChainEnd>();
  const repointed: Repointed[] = [];
  for (const { apex } of changed) {
    const found = reviewNextZone(table, jobs.get(apex)!, owners.get(apex) ?? [], others);
    harms.push(...found.harms);
    addEffects(aliases, found.aliases);
    for (const [owner, own] of found.types) types.set(owner, own);
    for (const [owner, end] of found.ends) ends.set(owner, end);
    append(repointed, found.repointed);
  }
  const recordTypes = (owner: string) =>
    types.get(owner) ?? (zoneAbove(after, owner) ? served.recordTypes(owner) : []);
  addEffects(aliases, lost.effects(recordTypes));
  harms.push(...strandedAliases(table, () => apexes, aliases));
  addEnds(ends, asked, others);
  const endOf = (owner: string) => ends.get(owner);
  const [old, next] = [
    { ...served, state: before },
    { state: after, recordTypes, endOf },
  ];
  return [
    ...harms,
    ...reviewRepointed(repointed, [before, after], () => ALL_UP, Date.now()),
    ...reviewAddresses(old, next, ALL_UP, Date.now()),
  ];
}

function changedZones(
  before: DesiredState,
  after: DesiredState,
  { folders, written }: Sources,
): Zone[] {
  const readers = folders.map((folder) => openStoreReader(folder));
  const zoneFiles = new Set([...after.zones].map(({ file }) => file));
  // Any zone may include a file that is no zone itself.
  const mayBeIncluded = [...written].some(
    (file) =>
      !zoneFiles.has(file) &&
      relative(folders[0], file).startsWith("..") &&
      !/\.(ya?ml|json)$/.test(file),
  );
  try {
    return [...after.zones].filter((zone) => {
      const old = zoneAt(before, zone.apex);
      if (old === undefined || !isPrimary(zone)) return false;
      if (mayBeIncluded || written.has(zone.file) || old.file !== zone.file) return true;
      const [present, backup] = readers.map((one) => readZoneHead(one, zoneScope(zone.apex)));
      return !sameValue(present, backup);
    });
  } finally {
    for (const reader of readers) reader.close();
  }
}
