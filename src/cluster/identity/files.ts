// SPDX-License-Identifier: Apache-2.0
/**
 * Reads and writes the identity of a server: the certificate, keys and roster with which it proves
 * that it belongs to its cluster. Only their owner can read these files.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { writePieces } from "../../state/files/write-file.ts";

/** Relative to the state folder. */
export const IDENTITY_FOLDER = "identity";

const NAMES = {
  certificate: "server.pem",
  key: "server.key",
  ca: "ca.pem",
  members: "members.json",
  /** Only voters have `caKey` and `signingSecret`. */
  caKey: "ca.key",
  signingSecret: "signing.secret",
} as const;

export type IdentityFile = keyof typeof NAMES;

export const identityPath = (stateFolder: string, file: IdentityFile): string =>
  join(stateFolder, IDENTITY_FOLDER, NAMES[file]);

export const readIdentity = (stateFolder: string, file: IdentityFile): string =>
  readFileSync(identityPath(stateFolder, file), "utf8");

export function writeIdentity(
  stateFolder: string,
  texts: { readonly [File in IdentityFile]?: string | undefined },
): void {
  for (const [file, text] of Object.entries(texts))
    if (text) writePieces(identityPath(stateFolder, file as IdentityFile), [Buffer.from(text)]);
}

/** True if the cluster has issued the certificate, false if the operator has provided it. */
export const isIssued = (stateFolder: string, files: { readonly certificate: string }): boolean =>
  files.certificate === identityPath(stateFolder, "certificate");
