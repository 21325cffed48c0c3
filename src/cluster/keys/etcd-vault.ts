// SPDX-License-Identifier: Apache-2.0
/** The vault over etcd: `PREFIX/keys/SHELF/NAME`. Earlier versions read none of these keys. */
import { randomUUID } from "node:crypto";
import type { EtcdClient } from "../etcd/client.ts";
import type { SealedKey, Vault } from "./vault.ts";

/** A transaction of etcd has 128 operations at most. */
const KEYS_AT_ONCE = 100;

export interface EtcdVault extends Vault {
  /** A session has begun, perhaps with an etcd that is empty or was restored. */
  connected(): void;
}

export function openEtcdVault(client: EtcdClient, prefix: string): EtcdVault {
  const top = `${prefix}/keys/`;
  const keyOf = (shelf: string, name = ""): string => `${top}${shelf}/${name}`;
  let session = randomUUID();
  return {
    async put(shelf, keys) {
      const puts = keys.map(({ name, sealed }) => ({ key: keyOf(shelf, name), value: sealed }));
      for (const part of partsOf(puts)) await client.change({ puts: part });
    },
    async get(shelf, names) {
      const found: SealedKey[] = [];
      for (const name of names) {
        const [key] = (await client.get(keyOf(shelf, name))).keys;
        if (key !== undefined) found.push({ name, sealed: key.value });
      }
      return found;
    },
    async held(shelf) {
      const { keys } = await client.list(keyOf(shelf), true);
      return keys.map(({ key }) => key.slice(keyOf(shelf).length));
    },
    async remove(shelf, names) {
      for (const part of partsOf(names.map((name) => keyOf(shelf, name)))) {
        await client.change({ puts: [], removedRanges: part.map((key) => [key, `${key}\0`]) });
      }
    },
    async keepOnly(shelf) {
      // "0" is the character after "/".
      const before = [top, keyOf(shelf)] as const;
      const after = [`${top}${shelf}0`, `${prefix}/keys0`] as const;
      await client.change({ puts: [], removedRanges: [before, after] });
    },
    stamp: async () => session,
    connected() {
      session = randomUUID();
    },
  };
}

function* partsOf<T>(list: readonly T[]): Generator<readonly T[]> {
  for (let at = 0; at < list.length; at += KEYS_AT_ONCE) yield list.slice(at, at + KEYS_AT_ONCE);
}
