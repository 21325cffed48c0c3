// SPDX-License-Identifier: Apache-2.0
/**
 * Exchanges private DNSSEC keys with the other signers of a cluster, through its vault
 * (src/cluster/keys). Keys are sealed (encrypted) with a secret that all signers have in
 * `node.signing.secretFile`. The vault has one "shelf" of keys for each fingerprint of a secret.
 *
 * Invariants
 *   S1  Keys leave this thread only sealed.
 *   S2  One public row has the fingerprint of the cluster's secret. A server with another secret puts
 *       nothing into the vault, so no row names a key that only this server could open.
 */
import { hash } from "node:crypto";
import { textOf } from "../../base/common/text.ts";
import type { Vault } from "../../cluster/keys/vault.ts";
import type { ControlStore } from "../../reconciler/desired/store.ts";
import { type KeyPair, publicKeyOf } from "../../runtime/keys/key-pair.ts";
import { readSecret, type Secret, seal, unseal } from "../../runtime/keys/seal.ts";
import type { PublicKey } from "../../serving/sign/types.ts";

export const SECRET_ROW = { scope: "dnssec-secret", key: "fingerprint" } as const;

export interface ZoneKeyId {
  readonly apex: string;
  readonly key: Pick<PublicKey, "id">;
}
export type ZoneKey = { readonly apex: string; readonly key: PublicKey };
export type ZoneKeyPair = ZoneKey & KeyPair;

/** Methods that return a promise reject with a reason for the operator. */
export interface KeySharing {
  /**
   * Reads the secret again. True if the vault may have lost keys, so that all zones must be
   * checked.
   */
  refresh(): Promise<boolean>;
  /** Rejects unless this server has the secret of the cluster. */
  check(): Promise<void>;
  /** Whether the vault has the key, as far as this server knows. */
  isShared(key: ZoneKeyId): boolean;
  share(pairs: readonly ZoneKeyPair[]): Promise<void>;
  /** Returns those of the keys that the vault has. */
  fetch(keys: readonly ZoneKey[]): Promise<ZoneKeyPair[]>;
  remove(keys: readonly ZoneKeyId[]): Promise<void>;
  /**
   * Removes the copies that were sealed with earlier secrets. Call it once all keys are shared with
   * the present one.
   */
  dropEarlier(): Promise<void>;
  /** What is wrong with the secret; "" if nothing is. */
  trouble(): string;
}

export interface KeySharingOptions {
  readonly vault: Vault;
  readonly store: Pick<ControlStore, "reader" | "commit">;
  readonly secretFile: () => string;
}

/**
 * How often the vault's list of keys is read again, since a server that was briefly away may have
 * missed a key. Milliseconds.
 */
const COMPARE_MS = 3_600_000;

export function createKeySharing(options: KeySharingOptions): KeySharing {
  const { vault } = options;
  const secrets = watchSecret(options);
  // The cached names of the keys in the vault. The list is valid for this shelf until the time
  // `until`, and only while the vault's `stamp` stays the same. Another stamp means that the vault
  // may have lost keys.
  let held = { shelf: "", stamp: "", until: 0, names: new Set<string>() };
  const markAsHeld = (shelf: string, names: readonly string[]): void => {
    if (held.shelf === shelf) for (const name of names) held.names.add(name);
  };

  return {
    async refresh() {
      secrets.read();
      const shelf = (await secrets.agreed()).fingerprint;
      const stamp = await vault.stamp();
      const now = performance.now();
      if (shelf === held.shelf && stamp === held.stamp && now < held.until) return false;

      held = { shelf, stamp, until: now + COMPARE_MS, names: new Set(await vault.held(shelf)) };
      return true;
    },
    check: async () => void (await secrets.agreed()),
    isShared: (key) => held.names.has(toVaultName(key)),
    async share(pairs) {
      const secret = await secrets.agreed();
      const keys = pairs.map((pair) => {
        return {
          name: toVaultName(pair),
          sealed: seal(secret, pair.apex, pair.key.id, pair.pkcs8),
        };
      });
      await vault.put(secret.fingerprint, keys);
      markAsHeld(secret.fingerprint, pairs.map(toVaultName));
    },
    async fetch(keys) {
      const secret = await secrets.agreed();
      const fetched = new Map<string, ZoneKeyPair>();
      // The first copy that is found may be damaged. So keys that are still missing are requested
      // again with `isThorough`, which does not stop at the first copy.
      for (const isThorough of [false, true]) {
        const wanted = new Map(keys.map((zoneKey) => [toVaultName(zoneKey), zoneKey]));
        const names = [...wanted.keys()].filter((name) => !fetched.has(name));
        if (names.length === 0) break;
        for (const { name, sealed } of await vault.get(secret.fingerprint, names, isThorough)) {
          const pair = unsealKeyPair(secret, wanted.get(name)!, sealed);
          if (pair !== null) fetched.set(name, pair);
        }
      }

      markAsHeld(secret.fingerprint, [...fetched.keys()]);
      return [...fetched.values()];
    },
    async remove(keys) {
      for (const key of keys) held.names.delete(toVaultName(key));
      await vault.remove((await secrets.agreed()).fingerprint, keys.map(toVaultName));
    },
    async dropEarlier() {
      const { fingerprint, replaces } = await secrets.agreed();
      // `replaces` is the fingerprint of the previous secret, or "". Drop its shelf only if the
      // present one has been listed.
      if (replaces !== "" && fingerprint === held.shelf) await vault.keepOnly(fingerprint);
    },
    trouble: secrets.trouble,
  };
}

/** The name of a key in the vault: 16 hexadecimal digits for its zone, then its id. */
function toVaultName({ apex, key }: ZoneKeyId): string {
  return hash("sha256", apex).slice(0, 16) + key.id;
}

/** Null if the copy cannot be decrypted, or is another key. */
function unsealKeyPair(
  secret: Secret,
  { apex, key }: ZoneKey,
  sealed: Uint8Array,
): ZoneKeyPair | null {
  const pkcs8 = unseal(secret, apex, key.id, sealed);
  // Check here that the key matches its id, which does not depend on the flags (0). Its file gets a
  // checksum, and is not compared with the id again.
  const isRight = pkcs8 !== null && publicKeyOf(pkcs8, key.algorithm, 0).id === key.id;
  return isRight ? { apex, key, pkcs8 } : null;
}

/** The fingerprint of the cluster's secret; "" while it has had no signer. Throws errors of SQLite. */
export function readClusterFingerprint({ reader }: Pick<ControlStore, "reader">): string {
  return textOf(reader.get(SECRET_ROW)?.value ?? new Uint8Array(0));
}

/**
 * Reads this server's secret, and compares it with the cluster's (S2). The first signer claims the
 * cluster by writing its fingerprint; so does a secret that names the present one in `replaces`. An
 * unreadable file leaves the previous secret in use.
 */
function watchSecret({ store, secretFile }: KeySharingOptions) {
  let secret: Secret | null = null;
  // This and `mismatch` are texts for the operator, and "" while all is well.
  let unreadable = "";
  let mismatch = "";
  // The running write of the fingerprint, which concurrent callers share.
  let claiming: Promise<void> | null = null;
  /**
   * The fingerprint that this secret has already replaced. Without it, two files that name each
   * other would replace each other endlessly.
   */
  let replaced = "";

  const read = (): void => {
    const secretOrError = readSecret(secretFile());
    unreadable =
      typeof secretOrError === "string" ? `${secretFile()} has no secret: ${secretOrError}` : "";
    if (typeof secretOrError === "string") return;
    if (secretOrError.fingerprint !== secret?.fingerprint) replaced = "";
    secret = secretOrError;
  };

  // `present` is the cluster's fingerprint. A secret may claim a cluster that has none, or replace
  // the one that it names, but only once.
  const mayClaim = ({ replaces }: Secret, present: string): boolean =>
    present === "" || (present === replaces && present !== replaced);
  const claim = async (ownSecret: Secret): Promise<void> => {
    const value = new TextEncoder().encode(ownSecret.fingerprint);
    const transaction = { reads: [], writes: [{ kind: "put", ...SECRET_ROW, value }] } as const;
    const result = await store.commit(() =>
      mayClaim(ownSecret, readClusterFingerprint(store)) ? { transaction } : { declined: null },
    );
    if (result.kind === "unavailable") throw new Error(result.reason);
  };

  read();
  return {
    read,
    trouble: () => unreadable || mismatch,
    /**
     * Returns the secret of this server, if it is that of the cluster. It claims the cluster first
     * if it may. Otherwise it rejects.
     */
    async agreed(): Promise<Secret> {
      if (secret === null) read();
      const ownSecret = secret;
      if (ownSecret === null) throw new Error(unreadable);

      if (mayClaim(ownSecret, readClusterFingerprint(store))) {
        claiming ??= claim(ownSecret).finally(() => {
          claiming = null;
        });
        await claiming;
      }

      const present = readClusterFingerprint(store);
      mismatch = present === ownSecret.fingerprint ? "" : describeMismatch(secretFile(), present);
      if (mismatch !== "") throw new Error(mismatch);
      replaced = ownSecret.replaces;
      return ownSecret;
    },
  };
}

function describeMismatch(file: string, present: string): string {
  return `${file} does not have the secret of the cluster, so this server cannot exchange keys. Copy the file from another signer; or, to change the secret, add the line \`replaces ${present}\` to it`;
}
