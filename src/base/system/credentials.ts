// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the key file behind a credential of systemd.
 *
 * A configuration names /run/credentials/UNIT/keys_NAME. That is a copy of /etc/azimuth/keys/NAME, which
 * exists only while the unit runs and is replaced at each start (systemd.exec(5), LoadCredential=).
 */
import { existsSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";

export const KEYS_FOLDER = "/etc/azimuth/keys";

const CREDENTIAL = /^\/run\/credentials\/[^/]+\.service\/keys_(?!\.\.?$)([^/]+)$/;

/** The file from which systemd makes `path`, whether it exists or not. Null for any other path. */
export function findCredentialSource(path: string, keysFolder = KEYS_FOLDER): string | null {
  const name = CREDENTIAL.exec(path)?.[1];
  if (name === undefined) return null;

  return findInSubfolders(keysFolder, name) ?? join(keysFolder, name);
}

/**
 * Returns the file to read for `path`. That is the key file itself if systemd has made no copy, as
 * while the service is stopped.
 */
export function locateCredential(path: string): string {
  if (!CREDENTIAL.test(path) || existsSync(path)) return path;

  const source = findCredentialSource(path)!;
  return existsSync(source) ? source : path;
}

/** systemd joins the names of folders with underscores: tls/a.pem becomes keys_tls_a.pem. */
function findInSubfolders(folder: string, name: string): string | undefined {
  try {
    return readdirSync(folder, { recursive: true, encoding: "utf8" })
      .filter((entry) => entry.replaceAll("/", "_") === name)
      .map((entry) => join(folder, entry))
      .find((file) => statSync(file).isFile());
  } catch {
    // Only root may list the folder, and a new machine has none.
    return undefined;
  }
}
