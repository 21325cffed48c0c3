// SPDX-License-Identifier: Apache-2.0
/** The copies that one server of a cluster keeps: `cluster/keys/<shelf>/<name>` in its state folder. */
import { existsSync } from "node:fs";
import { mkdir, readdir, readFile, rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import { reasonOf } from "../../base/common/reason.ts";
import { syncFolderAsync, writeSynced } from "../../state/files/write-file.ts";
import { createTurns } from "../thread/notifier.ts";
import type { SealedKey, Vault } from "./vault.ts";

const NAME = /^[0-9a-f]{1,64}$/;

export function openFileVault(stateFolder: string): Vault {
  const top = join(stateFolder, "cluster/keys");
  const pathOf = (...names: string[]): string => {
    if (!names.every((name) => NAME.test(name))) throw new Error("that is not a key name");
    return join(top, ...names);
  };
  const namesIn = async (folder: string): Promise<string[]> =>
    (await readdir(folder).catch(() => [])).filter((name) => NAME.test(name));
  // One file at a time: the log of the cluster needs the same threads and the same disk.
  const inTurn = createTurns();
  const change = (work: () => Promise<void>): Promise<void> =>
    inTurn(work).catch((error) => Promise.reject(new Error(reasonOf(error))));
  return {
    put: (shelf, keys) =>
      change(async () => {
        await mkdir(pathOf(shelf), { recursive: true, mode: 0o700 });
        for (const { name, sealed } of keys) {
          // All servers are sent what one of them lacks.
          if (!existsSync(pathOf(shelf, name))) await writeSynced(pathOf(shelf, name), sealed);
        }
        for (const folder of [pathOf(shelf), top, dirname(top)]) await syncFolderAsync(folder);
      }),
    async get(shelf, names) {
      const found: SealedKey[] = [];
      for (const name of names) {
        const sealed = await readFile(pathOf(shelf, name)).catch(() => null);
        if (sealed !== null) found.push({ name, sealed });
      }
      return found;
    },
    held: async (shelf) => namesIn(pathOf(shelf)),
    remove: (shelf, names) =>
      change(async () => {
        for (const name of names) await rm(pathOf(shelf, name), { force: true });
      }),
    keepOnly: (shelf) =>
      change(async () => {
        for (const other of await namesIn(top)) {
          if (other !== shelf) await rm(pathOf(other), { recursive: true, force: true });
        }
      }),
    stamp: async () => "",
  };
}
