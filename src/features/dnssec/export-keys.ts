// SPDX-License-Identifier: Apache-2.0
/**
 * Writes the DNSSEC keys of a zone as BIND key files, for `azimuth dnssec export --private`. Knot,
 * PowerDNS and ldns read that format too. It reads the state folder directly, so the server need
 * not run.
 */
import { accessSync, constants, existsSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { reasonOf } from "../../base/common/reason.ts";
import { algorithmOf } from "../../runtime/keys/algorithms.ts";
import { readKey, readStateCopy, zoneFileName } from "../../runtime/keys/key-folder.ts";
import { privateKeyObject } from "../../runtime/keys/key-pair.ts";
import type { Refusal } from "../../runtime/terminal/actions.ts";
import { dnskeyOf, dnskeyText } from "../../serving/sign/key-records.ts";
import { isKeyState, signs, type ZoneKey } from "../../serving/sign/key-state.ts";
import { dateText } from "../../serving/sign/key-status.ts";
import { readStateFolder } from "../../state/config/node/written.ts";
import { decodeKeyState, readKeyRow } from "../../state/store/key-rows.ts";
import { openStoreReader } from "../../state/store/reader.ts";
import { RSA_FIELDS } from "./import/private-text.ts";

/** Writes nothing unless all keys that sign can be read. Never replaces an existing file. */
export function exportKeys(
  config: string,
  apex: string,
  folder: string,
): { readonly files: readonly string[] } | Refusal {
  try {
    // Throws with the reason if the file is unreadable; `readStateFolder` would only return null.
    accessSync(config, constants.R_OK);
    const stateFolder = readStateFolder(config);
    if (stateFolder === null) return { error: `${config} cannot be read` };

    const state = readKeyState(stateFolder, apex);
    if (state !== null && !isKeyState(state)) return { error: state.detail };
    if (!state?.keys.length) return { error: `${stateFolder} has no keys of ${apex}` };

    const texts = new Map<string, string>();
    for (const key of state.keys) {
      const pkcs8 = readKey(stateFolder, apex, key.id);
      if ("detail" in pkcs8 && signs(key)) return { error: pkcs8.detail };
      const stem = join(folder, formatFileStem(apex, key));
      texts.set(`${stem}.key`, `${apex} IN DNSKEY ${dnskeyText(dnskeyOf(key))}\n`);
      if (!("detail" in pkcs8)) texts.set(`${stem}.private`, formatBindPrivateKey(key, pkcs8));
    }

    const existingFile = texts.keys().find((file) => existsSync(file));
    if (existingFile !== undefined) return { error: `${existingFile} exists already` };

    mkdirSync(folder, { recursive: true, mode: 0o700 });
    for (const [file, text] of texts) writeFileSync(file, text, { flag: "wx", mode: 0o600 });
    return { files: [...texts.keys()] };
  } catch (error) {
    const { path = folder } = error as NodeJS.ErrnoException;
    return { error: `the keys of ${apex} cannot be exported: ${path}: ${reasonOf(error)}` };
  }
}

function readKeyState(stateFolder: string, apex: string) {
  const reader = openStoreReader(stateFolder);
  try {
    const row = readKeyRow(reader, apex);
    if (row !== null) return row.state;
  } finally {
    reader.close();
  }

  const copy = readStateCopy(stateFolder, apex);
  return copy && decodeKeyState(apex, copy);
}

function formatFileStem(apex: string, { algorithm, tag }: ZoneKey): string {
  const padded = (number: number, size: number): string => `${number}`.padStart(size, "0");
  return `K${apex === "." ? "" : zoneFileName(apex)}.+${padded(algorithm, 3)}+${padded(tag, 5)}`;
}

export function formatBindPrivateKey(key: ZoneKey, pkcs8: Uint8Array): string {
  const { name, kind } = algorithmOf(key.algorithm);
  const jwk = privateKeyObject(pkcs8).export({ format: "jwk" });
  const since = dateText(key.since).replaceAll(/\D/g, "");

  return [
    "Private-key-format: v1.3",
    `Algorithm: ${key.algorithm} (${name})`,
    ...Object.entries(kind === "rsa" ? RSA_FIELDS : { d: "PrivateKey" }).map(
      ([field, word]) => `${word}: ${Buffer.from(`${jwk[field]}`, "base64url").toString("base64")}`,
    ),
    `Created: ${since}`,
    ...(key.isPublished ? [`Publish: ${since}`] : []),
    ...(signs(key) ? [`Activate: ${since}`] : []),
    "",
  ].join("\n");
}
