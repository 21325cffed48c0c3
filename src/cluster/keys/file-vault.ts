// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps one server's copy of the vault, the encrypted private keys of zones (vault.ts), as the
 * files `cluster/keys/<shelf>/<name>` in its state folder.
 */
import { existsSync } from "node:fs";
import { mkdir, readdir, readFile, rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import { reasonOf } from "../../base/common/reason.ts";
import { syncToDiskAsync, writeSynced } from "../../state/files/write-file.ts";
import { createTurns } from "../thread/notifier.ts";
import type { SealedKey, Vault } from "./vault.ts";

const NAME = /^[0-9a-f]{1,64}$/;

export function openFileVault(stateFolder: string): Vault {
  const root = join(stateFolder, "cluster/keys");
  const buildPath = (...names: string[]): string => {
    if (!names.every((name) => NAME.test(name))) throw new Error("that is not a key name");
    return join(root, ...names);
  };
  const listNames = async (folder: string): Promise<string[]> =>
    (await readdir(folder).catch(() => [])).filter((name) => NAME.test(name));

  // Write one file at a time, because the Raft log needs the same I/O threads and the same disk.
  const inTurn = createTurns();
  const change = (work: () => Promise<void>): Promise<void> =>
    inTurn(work).catch((error) => Promise.reject(new Error(reasonOf(error))));

  return {
    put: (shelf, keys) =>
      change(async () => {
        await mkdir(buildPath(shelf), { recursive: true, mode: 0o700 });
        for (const { name, sealed } of keys) {
          // If one server lacks a key, it is sent to all, so it may already be here.
          if (!existsSync(buildPath(shelf, name)))
            await writeSynced(buildPath(shelf, name), sealed);
        }
        for (const folder of [buildPath(shelf), root, dirname(root)]) await syncToDiskAsync(folder);
      }),
    async get(shelf, names) {
      const copies: SealedKey[] = [];
      for (const name of names) {
        const sealed = await readFile(buildPath(shelf, name)).catch(() => null);
        if (sealed !== null) copies.push({ name, sealed });
      }
      return copies;
    },
    held: async (shelf) => listNames(buildPath(shelf)),
    remove: (shelf, names) =>
      change(async () => {
        for (const name of names) await rm(buildPath(shelf, name), { force: true });
      }),
    keepOnly: (shelf) =>
      change(async () => {
        for (const other of await listNames(root)) {
          if (other !== shelf) await rm(buildPath(other), { recursive: true, force: true });
        }
      }),
    stamp: async () => "",
  };
}
