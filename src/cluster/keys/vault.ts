// SPDX-License-Identifier: Apache-2.0
/**
 * The vault of a cluster: the private keys of zones, encrypted by its signers.
 *
 * It is no part of the log, the store or a revision, because followers get all of those, also from
 * servers of earlier versions. A name always stands for the same key, so no order has to be agreed on.
 */

export interface SealedKey {
  /** Hexadecimal digits. */
  readonly name: string;
  readonly sealed: Uint8Array;
}

/** `shelf`: the fingerprint of the secret, in hexadecimal digits. All methods may reject with a reason. */
export interface Vault {
  /** Resolves when a majority of the servers has them on disk, or etcd has them. */
  put(shelf: string, keys: readonly SealedKey[]): Promise<void>;
  /** The copies that are found. Without `isThorough` the search ends with one copy of each. */
  get(shelf: string, names: readonly string[], isThorough: boolean): Promise<readonly SealedKey[]>;
  /** The keys that no server lacks, of those that can be reached. */
  held(shelf: string): Promise<readonly string[]>;
  /** Servers that cannot be reached keep their copies. */
  remove(shelf: string, names: readonly string[]): Promise<void>;
  /** Removes all other shelves. */
  keepOnly(shelf: string): Promise<void>;
  /** Changes when `held` may give less than before: a server has come, or etcd was away. */
  stamp(): Promise<string>;
}

/** A call of one method, as a message. */
export type VaultQuestion = {
  [Method in keyof Vault]: {
    readonly kind: "vault";
    readonly method: Method;
    readonly args: Parameters<Vault[Method]>;
  };
}[keyof Vault];

const METHODS: readonly string[] = ["put", "get", "held", "remove", "keepOnly", "stamp"];

export function answerVault(vault: Vault, { method, args }: VaultQuestion): Promise<unknown> {
  if (!METHODS.includes(method)) throw new Error(`the vault has no method ${method}`);
  return (vault[method] as (...all: readonly unknown[]) => Promise<unknown>)(...args);
}

/** A vault in another thread or on another server. */
export function remoteVault(ask: (question: VaultQuestion) => Promise<unknown>): Vault {
  const callOf = (method: string) => [
    method,
    (...args: unknown[]) => ask({ kind: "vault", method, args } as VaultQuestion),
  ];
  return Object.fromEntries(METHODS.map(callOf));
}
