// SPDX-License-Identifier: Apache-2.0
/**
 * The private keys of a signer on their way to and from the vault of its cluster (../cluster/keys).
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
  /** Reads the secret again. True if the vault may lack keys that it had: all zones need a look then. */
  refresh(): Promise<boolean>;
  /** Rejects unless this server has the secret of the cluster. */
  check(): Promise<void>;
  /** As far as this server knows. */
  isShared(key: ZoneKeyId): boolean;
  share(pairs: readonly ZoneKeyPair[]): Promise<void>;
  /** Those that the vault has. */
  fetch(keys: readonly ZoneKey[]): Promise<ZoneKeyPair[]>;
  remove(keys: readonly ZoneKeyId[]): Promise<void>;
  /** All keys are sealed with the present secret: removes the copies that earlier ones can open. */
  dropEarlier(): Promise<void>;
  /** What is wrong with the secret; "" if nothing is. */
  trouble(): string;
}

export interface KeySharingOptions {
  readonly vault: Vault;
  readonly store: Pick<ControlStore, "reader" | "commit">;
  readonly secretFile: () => string;
}

/** A server that was away for a moment may have missed a key. Milliseconds. */
const COMPARE_MS = 3_600_000;

export function createKeySharing(options: KeySharingOptions): KeySharing {
  const { vault } = options;
  const secrets = watchSecret(options);
  let held = { shelf: "", stamp: "", until: 0, names: new Set<string>() };
  const note = (shelf: string, names: readonly string[]): void => {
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
    isShared: (key) => held.names.has(nameOf(key)),
    async share(pairs) {
      const secret = await secrets.agreed();
      const keys = pairs.map((one) => {
        return { name: nameOf(one), sealed: seal(secret, one.apex, one.key.id, one.pkcs8) };
      });
      await vault.put(secret.fingerprint, keys);
      note(secret.fingerprint, pairs.map(nameOf));
    },
    async fetch(keys) {
      const secret = await secrets.agreed();
      const found = new Map<string, ZoneKeyPair>();
      // The first copy may be damaged.
      for (const isThorough of [false, true]) {
        const wanted = new Map(keys.map((one) => [nameOf(one), one]));
        const names = [...wanted.keys()].filter((name) => !found.has(name));
        if (names.length === 0) break;
        for (const { name, sealed } of await vault.get(secret.fingerprint, names, isThorough)) {
          const pair = open(secret, wanted.get(name)!, sealed);
          if (pair !== null) found.set(name, pair);
        }
      }
      note(secret.fingerprint, [...found.keys()]);
      return [...found.values()];
    },
    async remove(keys) {
      for (const key of keys) held.names.delete(nameOf(key));
      await vault.remove((await secrets.agreed()).fingerprint, keys.map(nameOf));
    },
    async dropEarlier() {
      const { fingerprint, replaces } = await secrets.agreed();
      if (replaces !== "" && fingerprint === held.shelf) await vault.keepOnly(fingerprint);
    },
    trouble: secrets.trouble,
  };
}

function nameOf({ apex, key }: ZoneKeyId): string {
  return hash("sha256", apex).slice(0, 16) + key.id;
}

function open(secret: Secret, { apex, key }: ZoneKey, sealed: Uint8Array): ZoneKeyPair | null {
  const pkcs8 = unseal(secret, apex, key.id, sealed);
  // Its file gets a checksum, and is not compared with the id again.
  const isRight = pkcs8 !== null && publicKeyOf(pkcs8, key.algorithm, 0).id === key.id;
  return isRight ? { apex, key, pkcs8 } : null;
}

/** The fingerprint of the cluster's secret; "" while it has had no signer. Throws errors of SQLite. */
export function clusterFingerprint({ reader }: Pick<ControlStore, "reader">): string {
  return textOf(reader.get(SECRET_ROW)?.value ?? new Uint8Array(0));
}

/** S2. A file that cannot be read leaves the previous secret in use. */
function watchSecret({ store, secretFile }: KeySharingOptions) {
  let secret: Secret | null = null;
  let unreadable = "";
  let mismatch = "";
  let claiming: Promise<void> | null = null;
  /** Two files that name each other would replace each other without end. */
  let replaced = "";
  const read = (): void => {
    const found = readSecret(secretFile());
    unreadable = typeof found === "string" ? `${secretFile()} has no secret: ${found}` : "";
    if (typeof found === "string") return;
    if (found.fingerprint !== secret?.fingerprint) replaced = "";
    secret = found;
  };
  const mayClaim = ({ replaces }: Secret, present: string): boolean =>
    present === "" || (present === replaces && present !== replaced);
  const claim = async (own: Secret): Promise<void> => {
    const value = new TextEncoder().encode(own.fingerprint);
    const transaction = { reads: [], writes: [{ kind: "put", ...SECRET_ROW, value }] } as const;
    const result = await store.commit(() =>
      mayClaim(own, clusterFingerprint(store)) ? { transaction } : { declined: null },
    );
    if (result.kind === "unavailable") throw new Error(result.reason);
  };
  read();
  return {
    read,
    trouble: () => unreadable || mismatch,
    /** The secret of this server, if it is or becomes that of the cluster. */
    async agreed(): Promise<Secret> {
      if (secret === null) read();
      const own = secret;
      if (own === null) throw new Error(unreadable);
      if (mayClaim(own, clusterFingerprint(store))) {
        claiming ??= claim(own).finally(() => {
          claiming = null;
        });
        await claiming;
      }
      const present = clusterFingerprint(store);
      mismatch = present === own.fingerprint ? "" : mismatchText(secretFile(), present);
      if (mismatch !== "") throw new Error(mismatch);
      replaced = own.replaces;
      return own;
    },
  };
}

function mismatchText(file: string, present: string): string {
  return `${file} does not have the secret of the cluster, so this server cannot exchange keys. Copy the file from another signer; or, to change the secret, add the line \`replaces ${present}\` to it`;
}
