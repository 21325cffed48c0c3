// SPDX-License-Identifier: Apache-2.0
/**
 * The hashes of all revoked tokens that this server has seen: `revoked-tokens.json` in the state
 * folder. A restore leaves this file alone, so an older store cannot make them valid again.
 */
import { defineStateFile, parseRows } from "./state-file.ts";

export const REVOKED_FILE_NAME = "revoked-tokens.json";
const VERSION = 1;

export const revokedFile = defineStateFile(REVOKED_FILE_NAME, {
  sizeMax: 64 * 1024 * 1024,
  parse: (document) =>
    parseRows(document, "tokens", ({ sha256 }) => (typeof sha256 === "string" ? sha256 : null)),
});

/** Throws errors of the file system. */
export function writeRevoked(folder: string, hashes: Iterable<string>): void {
  const tokens = Array.from(hashes, (sha256) => ({ sha256 }));
  revokedFile.write(folder, { version: VERSION, tokens });
}
