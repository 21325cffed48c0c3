// SPDX-License-Identifier: Apache-2.0
/** Writes the keys of a zone as the files of BIND, which Knot, PowerDNS and ldns read too. */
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
import { stateFolderOf } from "../../state/config/node/written.ts";
import { decodeKeyState, readKeyRow } from "../../state/store/key-rows.ts";
import { openStoreReader } from "../../state/store/reader.ts";
import { RSA_FIELDS } from "./import/private-text.ts";

/** Writes nothing unless all keys that sign can be read. Replaces no file. */
export function exportKeys(
  config: string,
  apex: string,
  folder: string,
): { readonly files: readonly string[] } | Refusal {
  try {
    // For the reason, which stateFolderOf does not give.
    accessSync(config, constants.R_OK);
    const stateFolder = stateFolderOf(config);
    if (stateFolder === null) return { error: `${config} cannot be read` };
    const state = stateIn(stateFolder, apex);
    if (state !== null && !isKeyState(state)) return { error: state.detail };
    if (!state?.keys.length) return { error: `${stateFolder} has no keys of ${apex}` };
    const texts = new Map<string, string>();
    for (const key of state.keys) {
      const pkcs8 = readKey(stateFolder, apex, key.id);
      if ("detail" in pkcs8 && signs(key)) return { error: pkcs8.detail };
      const stem = join(folder, fileStem(apex, key));
      texts.set(`${stem}.key`, `${apex} IN DNSKEY ${dnskeyText(dnskeyOf(key))}\n`);
      if (!("detail" in pkcs8)) texts.set(`${stem}.private`, privateText(key, pkcs8));
    }
    const taken = texts.keys().find((file) => existsSync(file));
    if (taken !== undefined) return { error: `${taken} exists already` };
    mkdirSync(folder, { recursive: true, mode: 0o700 });
    for (const [file, text] of texts) writeFileSync(file, text, { flag: "wx", mode: 0o600 });
    return { files: [...texts.keys()] };
  } catch (error) {
    const { path = folder } = error as NodeJS.ErrnoException;
    return { error: `the keys of ${apex} cannot be exported: ${path}: ${reasonOf(error)}` };
  }
}

/** Without a row, the copy that lies beside the keys. */
function stateIn(stateFolder: string, apex: string) {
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

function fileStem(apex: string, { algorithm, tag }: ZoneKey): string {
  const padded = (number: number, size: number): string => `${number}`.padStart(size, "0");
  return `K${apex === "." ? "" : zoneFileName(apex)}.+${padded(algorithm, 3)}+${padded(tag, 5)}`;
}

export function privateText(key: ZoneKey, pkcs8: Uint8Array): string {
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
