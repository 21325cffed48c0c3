// SPDX-License-Identifier: Apache-2.0
/**
 * `azimuth restore`: puts the files of a backup in place.
 *
 * Invariants
 *   T1  Nothing is written before the whole archive is checked, and nothing is replaced before all of it
 *       is on the disk.
 *   T2  Nothing is lost: what is replaced goes into a folder below the state folder.
 */
import { hash } from "node:crypto";
import { existsSync, writeFileSync } from "node:fs";
import { basename, dirname, join, resolve } from "node:path";
import type { Fault } from "../../base/faults.ts";
import { reasonOf } from "../../base/reason.ts";
import { loadConfig } from "../../config/load.ts";
import { stateFolderOf, stateOption } from "../../config/node/written.ts";
import { CONTROL_SOCKET_NAME } from "../../http/socket.ts";
import { RESTORED_NAME } from "../../reload/first-start.ts";
import { raiseSerials } from "../../store/raise-serials.ts";
import { defaultCountryFile } from "../../system/default-country.ts";
import { readRegular } from "../../system/file.ts";
import { makeFolder } from "../../system/folder.ts";
import type { Refusal } from "../../terminal/actions.ts";
import { claimFolder, serverIn } from "../../threads/claim.ts";
import { showRevision } from "../cluster/saved-revisions.ts";
import {
  BadArchive,
  contentOf,
  type Manifest,
  type Member,
  memberName,
  readArchive,
} from "./archive.ts";
import { keepLaterKeys } from "./later-keys.ts";
import { reviewRestore } from "./review.ts";
import { planSerials, type SerialOptions } from "./serials.ts";
import { isAuditLog, isReplaced, namesIn } from "./state-files.ts";
import { giveToOwner, ownerOf, type Placement, unpack } from "./unpack.ts";

export interface RestoreOptions extends SerialOptions {
  /** Where the configuration is to be; absolute. */
  readonly config: string;
  readonly overwrites: boolean;
  /** Files may be written outside the folders of the configuration and the state. */
  readonly writesOutside: boolean;
  readonly isDryRun: boolean;
}

export interface RestoreReport extends Pick<Manifest, "name" | "madeAt" | "version"> {
  readonly config: string;
  readonly stateFolder: string;
  readonly files: number;
  /** Has what was there before; null if nothing was. */
  readonly replaced: string | null;
  /** Zones whose serials were raised. */
  readonly raised: number;
  /** Of the restored server; null after a dry run, or if its configuration has errors. */
  readonly role: "single" | "member" | "follower" | null;
  readonly warnings: readonly string[];
  readonly faults: readonly Fault[];
}

const NAMED_MAX = 5;

export async function restoreBackup(
  archive: string,
  options: RestoreOptions,
): Promise<RestoreReport | Refusal> {
  try {
    const { manifest, placement } = await inspect(archive, options.config);
    const error = obstacleOf(placement, options);
    if (error !== "") return { error: `nothing was restored: ${error}` };
    const { name, madeAt, version } = manifest;
    const about = {
      name,
      madeAt,
      version,
      config: options.config,
      stateFolder: placement.stateFolder,
    };
    const nothing = { replaced: null, raised: 0, role: null, warnings: [], faults: [] };
    const report = { ...about, files: placement.targets.size, ...nothing };
    // What is restored is often damaged, and that must not stop its repair.
    const harms = await reviewRestore(archive, options.config, placement).catch((error) => [
      `cannot tell what the backup lacks: ${reasonOf(error)}`,
    ]);
    const done: Partial<RestoreReport> = options.isDryRun
      ? {}
      : await restore(archive, placement, options);
    return { ...report, ...done, warnings: [...harms, ...(done.warnings ?? [])] };
  } catch (error) {
    if (!(error instanceof BadArchive)) return { error: reasonOf(error) };
    return { error: `nothing was restored from ${archive}: ${error.message}` };
  }
}

/** T1. Reads the whole archive, and finds the place of each file that is not there yet. */
async function inspect(archive: string, config: string) {
  const members: Member[] = [];
  const manifest = await readArchive(archive, async (member, content) => {
    members.push(member);
    for await (const _ of content);
  });
  const own = members.find((one) => one.area !== "outside" && isConfig(one, manifest));
  if (own === undefined) throw new BadArchive("it has no configuration");
  const stateFolder = resolve(dirname(config), await archivedState(archive, own));
  const folders = { config: dirname(config), state: stateFolder, outside: "/" };
  const hasAudit = namesIn(stateFolder).some(isAuditLog);
  const targets = new Map<string, string>();
  for (const member of members) {
    const { area, path } = member;
    const name = memberName(member);
    const file = member === own ? config : join(folders[area], path);
    const isMoved = area === "state" && isReplaced(path.split("/")[0]!);
    if (area === "state" && isAuditLog(path) && hasAudit) continue;
    if (isMoved || digestAt(file) !== manifest.digests[name]) targets.set(name, file);
  }
  const placement: Placement = { stateFolder, targets, digests: manifest.digests };
  return { manifest, placement };
}

const isConfig = ({ area, path }: Member, { config }: Manifest): boolean =>
  area === "config" && path === basename(config);

/** `node.state` as it is written, whatever errors the rest of the file has. */
async function archivedState(archive: string, own: Member): Promise<string> {
  let octets: Uint8Array = new Uint8Array();
  await readArchive(archive, async (member, content) => {
    if (memberName(member) === memberName(own)) octets = await contentOf(content);
    else for await (const _ of content);
  });
  return stateOption(own.path, octets);
}

function digestAt(file: string): string | null {
  const octets = readRegular(file);
  return typeof octets === "string" ? null : hash("sha256", octets);
}

/** Why nothing may be written; "" if it may. */
function obstacleOf({ stateFolder, targets }: Placement, options: RestoreOptions): string {
  for (const folder of [stateFolder, stateFolderOf(options.config) ?? stateFolder]) {
    const pid = serverIn(folder);
    if (pid !== null) return `a server (process ${pid}) uses ${folder}. Stop it first`;
  }
  const outside = [...targets].filter(([name]) => name.startsWith("outside/"));
  if (outside.length > 0 && !options.writesOutside) {
    const list = listText(outside.map(([, file]) => file));
    return `the backup has files outside the folders of the configuration and the state: ${list}. --outside writes them`;
  }
  const state = namesIn(stateFolder).filter(isReplaced);
  const files = [...targets.values()].filter((file) => existsSync(file));
  const present = [...new Set([...files, ...state.map((name) => join(stateFolder, name))])];
  if (present.length === 0 || options.overwrites) return "";
  return `it would replace ${listText(present)}. --force does that, and keeps them in the state folder`;
}

function listText(files: readonly string[]): string {
  const more = files.length - NAMED_MAX;
  return `${files.slice(0, NAMED_MAX).join(", ")}${more > 0 ? ` and ${more} more` : ""}`;
}

async function restore(
  archive: string,
  placement: Placement,
  options: RestoreOptions,
): Promise<Partial<RestoreReport>> {
  const { stateFolder } = placement;
  const earlierOwner = ownerOf(stateFolder);
  makeFolder(stateFolder, 0o700);
  // No server starts meanwhile.
  const release = await claimFolder(stateFolder, CONTROL_SOCKET_NAME);
  try {
    const { replaced, owner } = await unpack(archive, placement);
    try {
      const mark = join(stateFolder, RESTORED_NAME);
      if (!existsSync(mark)) writeFileSync(mark, "", { flag: "wx" });
      await showRevision(stateFolder);
      return { replaced, ...(await adjust(options)) };
    } finally {
      giveToOwner(stateFolder, earlierOwner ?? owner);
    }
  } finally {
    release();
  }
}

/** In a cluster the store must stay as the others have it: `fleet recover` raises the serials. */
async function adjust(options: RestoreOptions): Promise<Partial<RestoreReport>> {
  const loading = { defaultCountryFile: defaultCountryFile(), served: true };
  const { value, faults } = loadConfig(options.config, loading);
  if (value === null) {
    return { faults, warnings: ["the configuration has errors, so no serial was compared"] };
  }
  const { cluster, stateFolder } = value.node;
  if (cluster) return { role: "follow" in cluster ? "follower" : "member" };
  const { raises, warnings } = await planSerials(value, options);
  raiseSerials(stateFolder, raises);
  return {
    role: "single",
    raised: raises.length,
    warnings: [...warnings, ...keepLaterKeys(stateFolder)],
  };
}
