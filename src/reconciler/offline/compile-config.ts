// SPDX-License-Identifier: Apache-2.0
/**
 * The command `compile`, which builds a table without a server and saves it. It is the table of a
 * server that has just started and has not probed anything yet.
 */

import { existsSync, lchownSync, statSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { type Fault, hasError } from "../../base/common/faults.ts";
import { makeFolder } from "../../base/system/folder.ts";
import { saveTable } from "../../runtime/dataplane/saved/save-table.ts";
import { SAVED_TABLE_NAME } from "../../runtime/dataplane/saved/saved-name.ts";
import { KEYS_FOLDER } from "../../runtime/keys/key-folder.ts";
import { findServerPid } from "../../runtime/threads/claim.ts";
import { digestText } from "../../serving/table/digest.ts";
import type { Loaded } from "../../state/config/load.ts";
import { STORE_FILE } from "../../state/store/database.ts";
import { isToBeSigned } from "../../steering/resource/signing.ts";
import {
  digestAccessSettings,
  markSavedTableBehind,
  VOUCHER_NAME,
  writeVoucher,
} from "../reload/table-voucher.ts";
import { compileAll } from "./compiled.ts";

/**
 * The result of `azimuth compile`. `written` is null if errors prevented the file from being
 * written.
 */
export interface CompileReport {
  readonly faults: readonly Fault[];
  readonly written: null | {
    readonly file: string;
    readonly octets: number;
    /** Hex digest of the table. */
    readonly digest: string;
  };
}

/**
 * `azimuth compile`: writes the saved table that a server would start from. It goes into the state
 * folder, unless `output` names a file or another folder.
 */
export async function compileConfig(config: string, output: string | null): Promise<CompileReport> {
  const { compiled, faults } = compileAll(config, { served: true });
  if (compiled === null || hasError(faults)) return { faults, written: null };

  const { publisher, loaded } = compiled;
  refuseSignedZones(loaded);

  const file =
    output === null
      ? prepareSavedTablePath(loaded.node.stateFolder)
      : resolveOutputFile(resolve(output));
  const octets = (await saveTable(file, publisher, Math.floor(Date.now() / 1000)))?.octets ?? 0;
  if (octets > 0 && dirname(file) === loaded.node.stateFolder) {
    chownToFolderOwner(file);
    vouchForTable(loaded);
  }

  const digest = publisher.image.directory?.digest;
  return {
    faults,
    written: { file, octets, digest: digest === undefined ? "" : digestText(digest) },
  };
}

/**
 * Throws if the server signs zones. The table would hold them without signatures, and validators
 * would reject them.
 */
function refuseSignedZones({ node, state }: Loaded): void {
  const hasKeys = existsSync(join(node.stateFolder, KEYS_FOLDER));
  if (!hasKeys && !state.zones.some(isToBeSigned)) return;
  const text =
    "this server signs zones, so it must build its table itself: start it without `azimuth compile`";
  throw Object.assign(new Error(text), { code: "ZONES_SIGNED" });
}

/**
 * Writes the voucher, a small file from which a start learns whether it may answer from the saved table at once.
 * If there is a store, the table may lack changes by API, so the start must wait until those are served.
 */
function vouchForTable(loaded: Loaded): void {
  const folder = loaded.node.stateFolder;
  if (existsSync(join(folder, STORE_FILE))) markSavedTableBehind(folder);
  else writeVoucher(folder, digestAccessSettings(loaded));
  chownToFolderOwner(join(folder, VOUCHER_NAME));
}

/** A file that root writes into the state folder must be readable for the user of the server. */
function chownToFolderOwner(file: string): void {
  const { uid, gid } = statSync(dirname(file));
  if (process.geteuid?.() === 0 && uid !== 0) lchownSync(file, uid, gid);
}

/**
 * Creates the state folder, and returns the path of its saved table. Throws if a server is using
 * the folder.
 */
function prepareSavedTablePath(folder: string): string {
  const pid = findServerPid(folder);
  if (pid !== null) {
    const text = `process ${pid} is a server that uses ${folder} and saves its own table there; stop it, or give another file with --output`;
    // The code marks the error as a refusal and not as a bug. It differs from all codes of the
    // operating system.
    throw Object.assign(new Error(text), { code: "STATE_IN_USE" });
  }
  makeFolder(folder, 0o700);
  return join(folder, SAVED_TABLE_NAME);
}

function resolveOutputFile(path: string): string {
  const isFolder = statSync(path, { throwIfNoEntry: false })?.isDirectory() === true;
  return isFolder ? join(path, SAVED_TABLE_NAME) : path;
}
