// SPDX-License-Identifier: Apache-2.0
/** Uses the store of a cluster as the transfer thread of each server does, with texts as values. */
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { parseLog } from "../../../src/cluster/raft/log-file.ts";
import { createClusterBackend } from "../../../src/cluster/store-backend.ts";
import type { StoreBackend } from "../../../src/runtime/threads/transfer/store-log.ts";
import { openStoreReader, type StoreReader } from "../../../src/state/store/reader.ts";
import type { Result, Transaction } from "../../../src/state/store/transaction.ts";
import { until } from "../daemon.ts";

/** The last entry that the Raft log in this state folder has dropped. */
export function compactedUpTo(folder: string): number {
  const name = readdirSync(join(folder, "cluster/log")).findLast((one) => one.endsWith(".log"))!;
  return parseLog(readFileSync(join(folder, "cluster/log", name)), name, () => {}).snapshot.index;
}

export type ClusterStore = ReturnType<typeof useClusterStore>;

/** `folder`: the state folder of a server. */
export function useClusterStore(t: TestContext, folder: (name: string) => string) {
  const backends = new Map<string, StoreBackend>();
  t.after(() => {
    for (const one of backends.values()) one.close();
  });
  const backend = (name: string): StoreBackend => {
    if (!backends.has(name)) backends.set(name, createClusterBackend(folder(name)));
    return backends.get(name)!;
  };
  const read = <T>(name: string, use: (reader: StoreReader) => T): T => {
    const reader = openStoreReader(folder(name));
    try {
      return use(reader);
    } finally {
      reader.close();
    }
  };
  const head = (name: string) => read(name, (reader) => reader.head());
  const keys = (name: string) => read(name, (reader) => reader.list("s").map(({ key }) => key));
  const commit = async (name: string, change: Partial<Transaction>): Promise<Result> => {
    await until(`${name} is up to date`, () =>
      backend(name)
        .confirm()
        .then(() => true),
    );
    const transaction = { base: head(name).version, reads: [], writes: [], ...change };
    return (await backend(name).apply([transaction]))[0]!;
  };
  return {
    backend,
    head,
    keys,
    commit,
    /** Gives the version. */
    async put(name: string, key: string, value: Uint8Array = Buffer.from(key)): Promise<number> {
      const result = await commit(name, { writes: [{ kind: "put", scope: "s", key, value }] });
      assert.ok(result.kind === "done");
      return result.version;
    },
    /** Resolves when these servers have just these keys, and the same head. */
    allHave: (names: readonly string[], wanted: readonly string[]) =>
      until(`${names} have ${wanted}`, () => {
        for (const name of names) assert.deepEqual(keys(name), wanted.toSorted(), name);
        return new Set(names.map(head).map((one) => `${one.version} ${one.digest}`)).size === 1;
      }),
  };
}
