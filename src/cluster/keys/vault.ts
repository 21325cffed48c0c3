// SPDX-License-Identifier: Apache-2.0
/**
 * The interface of a cluster's vault, which stores the private keys of zones. The signers encrypt
 * ("seal") them with a shared secret. A "shelf" holds the keys that were sealed with one secret.
 *
 * The vault is not part of the log, the store or a revision, because followers receive all of
 * those. A name always refers to the same key, so the servers need not agree on an order of writes.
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
  /**
   * Returns the copies that are found. Without `isThorough`, the search may stop once it has one
   * copy of each key.
   */
  get(shelf: string, names: readonly string[], isThorough: boolean): Promise<readonly SealedKey[]>;
  /** Lists the names of the keys that every reachable server has. */
  held(shelf: string): Promise<readonly string[]>;
  /** Servers that cannot be reached keep their copies. */
  remove(shelf: string, names: readonly string[]): Promise<void>;
  /** Removes all other shelves. */
  keepOnly(shelf: string): Promise<void>;
  /**
   * Returns a value that changes whenever `held` may have shrunk: a server has connected, or the
   * session with etcd has restarted.
   */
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
export function openRemoteVault(ask: (question: VaultQuestion) => Promise<unknown>): Vault {
  const createStub = (method: string) => [
    method,
    (...args: unknown[]) => ask({ kind: "vault", method, args } as VaultQuestion),
  ];
  return Object.fromEntries(METHODS.map(createStub));
}
