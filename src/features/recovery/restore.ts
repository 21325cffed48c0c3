// SPDX-License-Identifier: Apache-2.0
/**
 * `azimuth restore`: puts the files of a backup in place. It checks the archive, decides where each
 * file goes, warns of answers that would be lost, writes the files (unpack.ts), and then adjusts
 * serials and DNSSEC keys.
 *
 * Invariants
 *   T1  Nothing is written before the whole archive is checked, and nothing is replaced before all of it
 *       is on the disk.
 *   T2  Nothing is lost: what is replaced goes into a folder below the state folder.
 */

import { hash } from "node:crypto";
import { existsSync, rmSync, writeFileSync } from "node:fs";
import { basename, dirname, join, resolve } from "node:path";
import type { Fault } from "../../base/common/faults.ts";
import { listText } from "../../base/common/list-text.ts";
import { reasonOf } from "../../base/common/reason.ts";
import { textOf } from "../../base/common/text.ts";
import { defaultCountryFile } from "../../base/system/default-country.ts";
import { readRegular } from "../../base/system/file.ts";
import { makeFolder } from "../../base/system/folder.ts";
import { showRevision } from "../../cluster/saved-revisions.ts";
import { RESTORED_NAME, RESTORED_TEXT } from "../../reconciler/reload/first-start.ts";
import { CONTROL_SOCKET_NAME } from "../../runtime/http/socket.ts";
import type { Actions, Refusal } from "../../runtime/terminal/actions.ts";
import { claimFolder, findServerPid } from "../../runtime/threads/claim.ts";
import { loadConfig } from "../../state/config/load.ts";
import { readStateFolder, readStateOption } from "../../state/config/node/written.ts";
import { needsMigration } from "../../state/files/format.ts";
import { raiseSerials } from "../../state/store/raise-serials.ts";
import {
  planRenumbering,
  type Renumbering,
  saveRenumbering,
  warnOfMissingAddresses,
} from "../setup/renumber.ts";
import { type Access, NO_TOKENS, readValidTokens } from "./access.ts";
import {
  BadArchive,
  collectContent,
  type Manifest,
  type Member,
  memberName,
  readArchive,
} from "./archive.ts";
import { keepLaterKeys } from "./later-keys.ts";
import { findOriginal, listLackingFiles } from "./needed-files.ts";
import { reviewRestore } from "./review.ts";
import { planSerials, type SerialOptions } from "./serials.ts";
import { isAuditLog, isReplaced, listFolderNames } from "./state-files.ts";
import {
  CREDENTIALS,
  giveToOwner,
  type Placement,
  readFolderOwner,
  unpackBackup,
} from "./unpack.ts";

export interface RestoreOptions extends SerialOptions {
  /** The absolute path at which the configuration is written. */
  readonly config: string;
  readonly overwrites: boolean;
  /** Files may be written outside the folders of the configuration and the state. */
  readonly writesOutside: boolean;
  /** The new and the former address of the server, as for `azimuth move`. */
  readonly address?: string | undefined;
  readonly from?: string | undefined;
  readonly isDryRun: boolean;
  readonly migrate: Actions["migrateRestored"];
}

export interface RestoreReport extends Access, Pick<Manifest, "name" | "madeAt" | "version"> {
  readonly config: string;
  readonly stateFolder: string;
  readonly files: number;
  /** The folder with the files that were replaced; null if there were none. */
  readonly replaced: string | null;
  /** The number of zones whose serials were raised. */
  readonly raised: number;
  /** The role of the restored server; null after a dry run, or if its configuration has errors. */
  readonly role: "single" | "member" | "follower" | null;
  /** Files that the restored configuration needs, and this machine does not have. */
  readonly lacking: readonly string[];
  /** Lines that describe what a new address changes. */
  readonly moved: readonly string[];
  readonly warnings: readonly string[];
  readonly faults: readonly Fault[];
}

const NAMED_MAX = 5;
const SERIALS_STAY =
  "a restore raises no serials in a cluster: give --serials-from and --raise-serials to `azimuth fleet recover`";

export async function restoreBackup(
  archive: string,
  options: RestoreOptions,
): Promise<RestoreReport | Refusal> {
  try {
    // `text` is the configuration in the backup. `skipped` has warnings about files that are not
    // restored.
    const { manifest, placement, skipped, text } = await inspectArchive(archive, options);
    const error = findObstacle(placement, options);
    if (error !== "") return { error: `nothing was restored: ${error}` };

    const { name, madeAt, version } = manifest;
    // With --address: the edits of the configuration for the new address.
    const move =
      options.address === undefined
        ? null
        : await planRenumbering(text, name, options.address, options.from);
    // The errors of a configuration that cannot be parsed are reported below.
    const missing = await warnOfMissingAddresses(move?.text ?? text, name).catch(() => []);

    const summary = {
      moved: move?.lines ?? [],
      name,
      madeAt,
      version,
      config: options.config,
      stateFolder: placement.stateFolder,
    };
    const defaults = {
      replaced: null,
      raised: 0,
      role: null,
      lacking: [],
      warnings: [],
      faults: [],
    };
    const report = { ...summary, files: placement.targets.size, ...NO_TOKENS, ...defaults };

    // The state that a restore replaces is often damaged. A review that fails must not prevent the
    // repair.
    const harms = await reviewRestore(archive, options.config, placement).catch((error) => [
      `cannot tell which answers the restore would lose: ${reasonOf(error)}`,
    ]);

    const outcome: Partial<RestoreReport> = options.isDryRun
      ? {}
      : await writeRestoredFiles(archive, placement, options, move);
    return {
      ...report,
      ...outcome,
      warnings: [...harms, ...skipped, ...missing, ...(outcome.warnings ?? [])],
    };
  } catch (error) {
    if (!(error instanceof BadArchive)) return { error: reasonOf(error) };
    return { error: `nothing was restored from ${archive}: ${error.message}` };
  }
}

/** Checks the whole archive (T1), and finds the target path of each file that has to be written. */
async function inspectArchive(archive: string, options: RestoreOptions) {
  const { config } = options;
  const members: Member[] = [];
  const manifest = await readArchive(archive, async (member, content) => {
    members.push(member);
    // Each member must be read to its end, so that its digest is checked.
    for await (const _ of content);
  });

  const configMember = members.find(
    (member) => member.area !== "outside" && isConfig(member, manifest),
  );
  if (configMember === undefined) throw new BadArchive("it has no configuration");
  const octets = await readMember(archive, configMember);
  // The state goes where the restored configuration expects it.
  const stateFolder = resolve(dirname(config), readStateOption(configMember.path, octets));

  const backup = { manifest, members, configMember };
  const { targets, skipped } = chooseTargets(backup, stateFolder, options);
  const placement: Placement = {
    stateFolder,
    targets,
    digests: manifest.digests,
    folders: manifest.folders ?? {},
  };
  return { manifest, placement, skipped, text: textOf(octets) };
}

interface CheckedBackup {
  readonly manifest: Manifest;
  readonly members: readonly Member[];
  readonly configMember: Member;
}

function chooseTargets(
  { manifest, members, configMember }: CheckedBackup,
  stateFolder: string,
  options: RestoreOptions,
) {
  const { config } = options;
  const folders = { config: dirname(config), state: stateFolder, outside: "/" };
  const hasAudit = listFolderNames(stateFolder).some(isAuditLog);
  const targets = new Map<string, string>();
  const placed = new Set<string>();
  const optional = new Set(manifest.optional);
  const skipped: string[] = [];

  for (const member of members) {
    const { area, path } = member;
    const name = memberName(member);
    const file = member === configMember ? config : findOriginal(join(folders[area], path));
    // Two units may have had a copy of the same key file.
    if (placed.has(file)) continue;
    placed.add(file);

    const isMovedAside = area === "state" && isReplaced(path.split("/")[0]!);
    // An existing audit log stays, because it has later entries too.
    if (area === "state" && isAuditLog(path) && hasAudit) continue;
    // An identical file is left alone, unless the restore moves it aside with the rest of the
    // state.
    if (!isMovedAside && digestFile(file) === manifest.digests[name]) continue;

    const reason = findReasonToSkip(name, file, optional.has(name), options);
    if (reason === "") targets.set(name, file);
    else skipped.push(`${file} is not restored: ${reason}`);
  }
  return { targets, skipped };
}

/**
 * Returns why a file is left out, or "". Only systemd's copies and optional files are left out. For
 * any other file, a missing --outside or --force stops the whole restore (`findObstacle`).
 */
function findReasonToSkip(
  name: string,
  file: string,
  isOptional: boolean,
  options: RestoreOptions,
): string {
  if (file.startsWith(CREDENTIALS))
    return `systemd replaces it at each start. Give the unit this credential; the backup has it as ${name}`;
  if (!isOptional) return "";
  if (needsOutside(name, file, options)) return "use --outside to write it";
  return existsSync(file) && !options.overwrites ? "use --force to replace the existing file" : "";
}

function needsOutside(name: string, file: string, options: RestoreOptions): boolean {
  if (options.writesOutside || !name.startsWith("outside/")) return false;
  return !file.startsWith(`${dirname(options.config)}/`);
}

const isConfig = ({ area, path }: Member, { config }: Manifest): boolean =>
  area === "config" && path === basename(config);

async function readMember(archive: string, wanted: Member): Promise<Uint8Array> {
  let octets: Uint8Array = new Uint8Array();
  await readArchive(archive, async (member, content) => {
    if (memberName(member) === memberName(wanted)) octets = await collectContent(content);
    else for await (const _ of content);
  });
  return octets;
}

function digestFile(file: string): string | null {
  const octets = readRegular(file);
  return typeof octets === "string" ? null : hash("sha256", octets);
}

/** Returns why nothing may be written, or "". */
function findObstacle({ stateFolder, targets }: Placement, options: RestoreOptions): string {
  // A server may use the state folder of the backup, or that of the configuration which is there
  // now.
  for (const folder of [stateFolder, readStateFolder(options.config) ?? stateFolder]) {
    const pid = findServerPid(folder);
    if (pid !== null) return `a server (process ${pid}) uses ${folder}. Stop it first`;
  }

  const outside = [...targets].filter(([name, file]) => needsOutside(name, file, options));
  if (outside.length > 0) {
    const list = listText(
      outside.map(([, file]) => file),
      NAMED_MAX,
    );
    return `the backup has files outside the folders of the configuration and the state: ${list}. Use --outside to write them`;
  }

  const state = listFolderNames(stateFolder).filter(isReplaced);
  const files = [...targets.values()].filter((file) => existsSync(file));
  const present = [...new Set([...files, ...state.map((name) => join(stateFolder, name))])];
  if (present.length === 0 || options.overwrites) return "";
  return `it would replace ${listText(present, NAMED_MAX)}. Use --force to replace them; the old files are kept in the state folder`;
}

async function writeRestoredFiles(
  archive: string,
  placement: Placement,
  options: RestoreOptions,
  move: Renumbering | null,
): Promise<Partial<RestoreReport>> {
  const { stateFolder } = placement;
  const earlierOwner = readFolderOwner(stateFolder);
  makeFolder(stateFolder, 0o700);
  // Locks the state folder, so that no server starts meanwhile.
  const release = await claimFolder(stateFolder, CONTROL_SOCKET_NAME);
  try {
    const { replaced, owner } = await unpackBackup(archive, placement, earlierOwner);
    try {
      // The mark tells the next start that the state comes from a backup.
      const mark = join(stateFolder, RESTORED_NAME);
      rmSync(mark, { force: true });
      writeFileSync(mark, RESTORED_TEXT, { flag: "wx" });
      // Writes the files of the cluster's revision in force, if there is one, so that the
      // configuration can be loaded.
      await showRevision(stateFolder);
      const warnings = needsMigration(stateFolder)
        ? await options.migrate(options.config, stateFolder)
        : [];
      const adjusted = await adjustRestoredState(options);
      // Without a `role` the configuration has errors, and its address stays as it is.
      const moved = move && adjusted.role ? saveRenumbering(options.config, move) : [];
      return {
        replaced,
        moved,
        ...readValidTokens(stateFolder),
        ...adjusted,
        warnings: [...warnings, ...(adjusted.warnings ?? [])],
      };
    } finally {
      // The owner of an existing state folder wins over the one in the backup.
      giveToOwner(stateFolder, earlierOwner ?? owner);
    }
  } finally {
    release();
  }
}

/**
 * Raises serials and keeps later DNSSEC keys, on a single server only. In a cluster the store must
 * stay equal to that of the others; there `fleet recover` raises the serials.
 */
async function adjustRestoredState(options: RestoreOptions): Promise<Partial<RestoreReport>> {
  const loading = { defaultCountryFile: defaultCountryFile(), served: true };
  const { value, faults } = loadConfig(options.config, loading);
  if (value === null) {
    const warnings = ["the configuration has errors, so no serial was compared"];
    if (options.address)
      warnings.push("the address is unchanged: correct the errors, and run `azimuth move`");
    return { faults, warnings };
  }

  const { cluster, stateFolder } = value.node;
  const lacking = [...new Set(listLackingFiles(options.config, value))];
  if (cluster) {
    const hasSerialOptions = options.servers.length > 0 || options.step > 0;
    const warnings = hasSerialOptions ? [SERIALS_STAY] : [];
    return { role: "follow" in cluster ? "follower" : "member", lacking, warnings };
  }

  const { raises, warnings } = await planSerials(value, options);
  raiseSerials(stateFolder, raises);
  return {
    role: "single",
    lacking,
    raised: raises.length,
    warnings: [...warnings, ...keepLaterKeys(stateFolder)],
  };
}
