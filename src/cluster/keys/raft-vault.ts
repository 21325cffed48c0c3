// SPDX-License-Identifier: Apache-2.0
/**
 * Replicates the vault, the encrypted private keys of zones (vault.ts), in a Raft cluster. Each
 * server keeps a copy of each key, even if it cannot decrypt it. A key counts as saved when a
 * majority has it, so a key survives whenever the row that refers to it does.
 */
import { randomUUID } from "node:crypto";
import type { ClusterView } from "../thread/status.ts";
import { openFileVault } from "./file-vault.ts";
import { answerVault, openRemoteVault, type Vault, type VaultQuestion } from "./vault.ts";

export interface RaftVault extends Vault {
  /** Answers another server's request from the local copy. */
  answer(from: string, question: VaultQuestion): Promise<unknown>;
}

type View = Pick<ClusterView, "name" | "foreign" | "since"> & {
  readonly servers: readonly { readonly name: string }[];
  readonly statuses: ReadonlyMap<string, unknown>;
};

export function openRaftVault(
  stateFolder: string,
  view: () => View,
  ask: (to: string, question: VaultQuestion) => Promise<unknown>,
): RaftVault {
  const localVault = openFileVault(stateFolder);
  const runId = randomUUID();

  const openServerVault = (server: string): Vault =>
    server === view().name
      ? localVault
      : openRemoteVault(async (question) => {
          if (!view().statuses.has(server)) throw new Error("it cannot be reached");
          return ask(server, question);
        });

  const callAllServers = async <T>(call: (vault: Vault) => Promise<T>): Promise<T[]> => {
    const results = await Promise.allSettled(
      view().servers.map(({ name }) => call(openServerVault(name))),
    );
    return results.flatMap((result) => (result.status === "fulfilled" ? [result.value] : []));
  };

  return {
    put(shelf, keys) {
      const names = view().servers.map(({ name }) => name);
      return saveOnMajority(names, (name) => openServerVault(name).put(shelf, keys));
    },
    async get(shelf, names, isThorough) {
      const localCopies = isThorough ? [] : await localVault.get(shelf, names, false);
      if (localCopies.length === names.length) return localCopies;
      return (await callAllServers((vault) => vault.get(shelf, names, false))).flat();
    },
    async held(shelf) {
      const lists = await callAllServers((vault) => vault.held(shelf));
      const sets = lists.slice(1).map((list) => new Set(list));
      return (lists[0] ?? []).filter((name) => sets.every((set) => set.has(name)));
    },
    remove: async (shelf, names) =>
      void (await callAllServers((vault) => vault.remove(shelf, names))),
    keepOnly: async (shelf) => void (await callAllServers((vault) => vault.keepOnly(shelf))),
    async stamp() {
      const { statuses, since } = view();
      return [runId, ...[...statuses.keys()].sort().map((name) => name + since.get(name))].join();
    },
    async answer(from, question) {
      if (view().foreign.includes(from)) throw new Error("it belongs to another cluster");
      return answerVault(localVault, question);
    },
  };
}

/**
 * Resolves as soon as `save` has succeeded on a majority. Rejects if all have answered without one.
 */
function saveOnMajority(
  servers: readonly string[],
  save: (name: string) => Promise<void>,
): Promise<void> {
  const { promise, resolve, reject } = Promise.withResolvers<void>();
  const reasons: string[] = [];
  let savedCount = 0;

  const attempts = servers.map((name) =>
    save(name).then(
      () => {
        savedCount += 1;
        if (2 * savedCount > servers.length) resolve();
      },
      (error: Error) => void reasons.push(`${name}: ${error.message}`),
    ),
  );

  void Promise.all(attempts).then(() =>
    reject(new Error(`no majority of the servers has saved it (${reasons.sort().join("; ")})`)),
  );
  return promise;
}
