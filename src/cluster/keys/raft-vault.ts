// SPDX-License-Identifier: Apache-2.0
/**
 * The vault over Raft: each server keeps a copy of each key, whether it can open it or not. A key counts
 * as saved when a majority has it, so the cluster has it whenever it has the row that names it.
 */
import { randomUUID } from "node:crypto";
import type { ClusterView } from "../thread/status.ts";
import { openFileVault } from "./file-vault.ts";
import { answerVault, remoteVault, type Vault, type VaultQuestion } from "./vault.ts";

export interface RaftVault extends Vault {
  /** A question of another server. */
  answer(from: string, question: VaultQuestion): Promise<Reply>;
}

/** Earlier versions answer an unknown question with nothing, which must not count as success. */
interface Reply {
  readonly result: unknown;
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
  const own = openFileVault(stateFolder);
  const life = randomUUID();
  const vaultOf = (server: string): Vault =>
    server === view().name
      ? own
      : remoteVault(async (question) => {
          if (!view().statuses.has(server)) throw new Error("it cannot be reached");
          const reply = (await ask(server, question)) as Reply | null | undefined;
          if (!reply) throw new Error("it has an earlier version");
          return reply.result;
        });
  const everywhere = async <T>(call: (vault: Vault) => Promise<T>): Promise<T[]> => {
    const all = await Promise.allSettled(view().servers.map(({ name }) => call(vaultOf(name))));
    return all.flatMap((one) => (one.status === "fulfilled" ? [one.value] : []));
  };
  return {
    put(shelf, keys) {
      const names = view().servers.map(({ name }) => name);
      return majorityOf(names, (name) => vaultOf(name).put(shelf, keys));
    },
    async get(shelf, names, isThorough) {
      const here = isThorough ? [] : await own.get(shelf, names, false);
      if (here.length === names.length) return here;
      return (await everywhere((vault) => vault.get(shelf, names, false))).flat();
    },
    async held(shelf) {
      const lists = await everywhere((vault) => vault.held(shelf));
      const sets = lists.slice(1).map((list) => new Set(list));
      return (lists[0] ?? []).filter((name) => sets.every((set) => set.has(name)));
    },
    remove: async (shelf, names) => void (await everywhere((vault) => vault.remove(shelf, names))),
    keepOnly: async (shelf) => void (await everywhere((vault) => vault.keepOnly(shelf))),
    async stamp() {
      const { statuses, since } = view();
      return [life, ...[...statuses.keys()].sort().map((name) => name + since.get(name))].join();
    },
    async answer(from, question) {
      if (view().foreign.includes(from)) throw new Error("it belongs to another cluster");
      return { result: (await answerVault(own, question)) ?? null };
    },
  };
}

/** Does not wait for the slowest servers. */
function majorityOf(
  servers: readonly string[],
  save: (name: string) => Promise<void>,
): Promise<void> {
  const { promise, resolve, reject } = Promise.withResolvers<void>();
  const reasons: string[] = [];
  let saved = 0;
  const all = servers.map((name) =>
    save(name).then(
      () => {
        saved += 1;
        if (2 * saved > servers.length) resolve();
      },
      (error: Error) => void reasons.push(`${name}: ${error.message}`),
    ),
  );
  void Promise.all(all).then(() =>
    reject(new Error(`no majority of the servers has saved it (${reasons.sort().join("; ")})`)),
  );
  return promise;
}
