// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps the vault, the encrypted private keys of zones (vault.ts), in etcd under
 * `PREFIX/keys/SHELF/NAME`.
 */
import { randomUUID } from "node:crypto";
import type { EtcdClient } from "../etcd/client.ts";
import type { SealedKey, Vault } from "./vault.ts";

/** A transaction of etcd has 128 operations at most. */
const KEYS_AT_ONCE = 100;

export interface EtcdVault extends Vault {
  /**
   * Call this when a session begins. It changes the stamp, because etcd may be empty or restored.
   */
  connected(): void;
}

export function openEtcdVault(client: EtcdClient, prefix: string): EtcdVault {
  const root = `${prefix}/keys/`;
  const etcdKey = (shelf: string, name = ""): string => `${root}${shelf}/${name}`;
  let sessionId = randomUUID();

  return {
    async put(shelf, keys) {
      const puts = keys.map(({ name, sealed }) => ({ key: etcdKey(shelf, name), value: sealed }));
      for (const batch of splitIntoBatches(puts)) await client.change({ puts: batch });
    },
    async get(shelf, names) {
      const copies: SealedKey[] = [];
      for (const name of names) {
        const [key] = (await client.get(etcdKey(shelf, name))).keys;
        if (key !== undefined) copies.push({ name, sealed: key.value });
      }
      return copies;
    },
    async held(shelf) {
      const { keys } = await client.list(etcdKey(shelf), true);
      return keys.map(({ key }) => key.slice(etcdKey(shelf).length));
    },
    async remove(shelf, names) {
      for (const batch of splitIntoBatches(names.map((name) => etcdKey(shelf, name)))) {
        await client.change({ puts: [], removedRanges: batch.map((key) => [key, `${key}\0`]) });
      }
    },
    async keepOnly(shelf) {
      // "0" is the character after "/".
      const before = [root, etcdKey(shelf)] as const;
      const after = [`${root}${shelf}0`, `${prefix}/keys0`] as const;
      await client.change({ puts: [], removedRanges: [before, after] });
    },
    stamp: async () => sessionId,
    connected() {
      sessionId = randomUUID();
    },
  };
}

function* splitIntoBatches<T>(list: readonly T[]): Generator<readonly T[]> {
  for (let start = 0; start < list.length; start += KEYS_AT_ONCE)
    yield list.slice(start, start + KEYS_AT_ONCE);
}
