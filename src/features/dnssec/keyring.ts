// SPDX-License-Identifier: Apache-2.0
/**
 * The keyring gives the control thread access to this server's private DNSSEC keys: it reads, adds
 * and retires them. In a cluster it also shares them with the other signers (key-sharing.ts). The
 * keeper (key-keeper.ts) fetches, shares and retires key files in the background, as each zone's
 * key state (its row in the store) requires.
 *
 * Keys are read from their files each time they are needed. So none stays in memory, and a file
 * that is lost is noticed while the server runs, not at its next start.
 */

import type { Fault } from "../../base/common/faults.ts";
import { reasonOf, TRANSIENT_RETRY_MS } from "../../base/common/reason.ts";
import { getCluster } from "../../cluster/access.ts";
import { openRemoteVault } from "../../cluster/keys/vault.ts";
import type { StoreChanges } from "../../reconciler/desired/store.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import { createTurns } from "../../runtime/http/turns.ts";
import {
  createUnsavedKeyError,
  type FoundKeys,
  findKeys,
  KeyError,
  keyFault,
  placeKey,
  readKey,
  retireKey,
  syncKeysFolder,
  zoneFolder,
} from "../../runtime/keys/key-folder.ts";
import type { KeyPair } from "../../runtime/keys/key-pair.ts";
import type { PrivateKeys } from "../../serving/sign/types.ts";
import { apexOfKeyRow, KEY_SCOPES, readKeyRow } from "../../state/store/key-rows.ts";
import { createKeyKeeper, type KeyKeeper } from "./key-keeper.ts";
import { createKeySharing, type KeySharing, readClusterFingerprint } from "./key-sharing.ts";
import { isSigner, secretFileOf } from "./signer-role.ts";

export interface Keyring {
  /** False on followers, and on servers of a cluster without `node.signing.secretFile`. */
  isSigner(): boolean;
  /**
   * Reads the keys with these ids. After a fault the zone is watched, and `onChange` reports when
   * the fault has changed or ended.
   */
  privateKeysOf(apex: string, ids: Iterable<string>): PrivateKeys | Fault;
  /**
   * Saves and shares new keys. Only after it resolves may a key state name them. Rejects with a
   * `KeyError`.
   */
  add(apex: string, keys: readonly KeyPair[]): Promise<void>;
  /** Moves keys that no key state names to the folder of retired keys. Never rejects. */
  retire(apex: string, ids: Iterable<string>): Promise<void>;
  /**
   * Finds the key files of a zone that has no row in the store, such as those left by an earlier
   * row.
   */
  find(apex: string): FoundKeys;
  /** Calls the listener with the zones for which `privateKeysOf` or `isSigner` may have changed. */
  onChange(listener: (apexes: readonly string[]) => void): void;
  onStore(changes: StoreChanges): void;
  warnings(): readonly string[];
  close(): void;
}

interface Ring {
  readonly host: Host;
  /** Null on a single server. */
  readonly sharing: KeySharing | null;
  readonly keeper: KeyKeeper;
  readonly inTurn: (work: () => Promise<void>) => Promise<void>;
  /** By zone: the fault that was last returned, and the ids of the requested keys. */
  readonly faulted: Map<string, { readonly fault: Fault; readonly ids: readonly string[] }>;
  readonly listeners: ((apexes: readonly string[]) => void)[];
}

export function openKeyring(host: Host, pollMs = TRANSIENT_RETRY_MS): Keyring {
  const { stateFolder, store } = host;
  const sharing = host.data.node.cluster ? openSharing(host) : null;

  // One write at a time: the threads that wait for the disk also look up names for probes.
  const turns = createTurns();
  const inTurn: Ring["inTurn"] = (work) => turns("", work);
  const onVisited = (apexes: readonly string[]): void => reportRepairs(ring, apexes);
  const keeper = createKeyKeeper({ stateFolder, reader: store.reader, sharing, inTurn, onVisited });
  const ring: Ring = { host, sharing, keeper, inTurn, faulted: new Map(), listeners: [] };

  const poller = createPoller(ring);
  const timer = setInterval(poller.poll, pollMs).unref();

  return {
    isSigner: () => isSigner(host),
    privateKeysOf(apex, wanted) {
      const ids = [...wanted];
      const keysOrFault = readKeys(ring, apex, ids);

      // Only a fault has the field `key`, which is its kind. The keeper may be able to fetch the
      // key; if it has failed already, the poller retries.
      if ("key" in keysOrFault) {
        if (!keeper.failures.has(apex)) keeper.visit([apex]);
        ring.faulted.set(apex, { fault: keysOrFault, ids });
      } else {
        ring.faulted.delete(apex);
      }
      return keysOrFault;
    },
    add: createAdder(ring),
    retire: (apex, ids) => retireKeys(ring, apex, [...ids]).catch(() => {}),
    find: (apex) => findKeys(stateFolder, apex),
    onChange: (listener) => void ring.listeners.push(listener),
    onStore(changes) {
      // Null means that anything in the store may have changed.
      if (changes === null) poller.beginAgain();
      else if (isSigner(host)) keeper.visit(changes.flatMap((row) => apexOfKeyRow(row) ?? []));
    },
    warnings: () => listWarnings(ring),
    close() {
      clearInterval(timer);
      keeper.close();
    },
  };
}

function openSharing(host: Host): KeySharing {
  const vault = openRemoteVault(async (question) => {
    const reply = await getCluster(host.services).ask(question);
    if (reply.kind !== "answer") throw new Error(reply.detail);
    return reply.value;
  });
  return createKeySharing({ vault, store: host.store, secretFile: () => secretFileOf(host) });
}

/**
 * Returns all the keys, or the fault of the first that cannot be read. A missing key counts as
 * awaited until the keeper has failed to fetch it.
 */
function readKeys(ring: Ring, apex: string, ids: readonly string[]): PrivateKeys | Fault {
  const keys = new Map<string, Uint8Array>();
  for (const id of ids) {
    const result = readKey(ring.host.stateFolder, apex, id);
    if (!("key" in result)) {
      keys.set(id, result);
      continue;
    }

    if (ring.sharing === null || result.key !== "DNSSEC_KEY_MISSING") return result;

    const failure = ring.keeper.failures.get(apex);
    return failure === undefined
      ? keyFault("DNSSEC_KEY_AWAITED", result.place.file, `a key of ${apex} is being fetched`)
      : { ...result, detail: `${result.detail}. It cannot be fetched: ${failure}` };
  }
  return keys;
}

function reportRepairs(ring: Ring, apexes: readonly string[]): void {
  const changed = apexes.filter((apex) => {
    const before = ring.faulted.get(apex);
    if (before === undefined) return false;
    const keysOrFault = readKeys(ring, apex, before.ids);
    const isSame = "key" in keysOrFault && keysOrFault.detail === before.fault.detail;
    if (!isSame) ring.faulted.delete(apex);
    return !isSame;
  });
  if (changed.length > 0) for (const listener of ring.listeners) listener(changed);
}

interface Addition extends PromiseWithResolvers<void> {
  readonly apex: string;
  readonly keys: readonly KeyPair[];
}

/**
 * The most zones whose keys are saved and shared together. They then share transactions and
 * publications too.
 */
const BATCH_MAX = 128;

/** Returns `add`. Calls that arrive during a batch are collected for the next one. */
function createAdder(ring: Ring): Keyring["add"] {
  const waiting: Addition[] = [];
  let isRunning = false;
  const drainQueue = async (): Promise<void> => {
    isRunning = true;
    while (waiting.length > 0) await addKeys(ring, waiting.splice(0, BATCH_MAX));
    isRunning = false;
  };
  return (apex, keys) => {
    const addition = { apex, keys, ...Promise.withResolvers<void>() };
    waiting.push(addition);
    if (!isRunning) void drainQueue();
    return addition.promise;
  };
}

/**
 * Writes the key files, flushes the folder once, and shares the keys with the cluster. Settles each
 * addition, and never rejects.
 */
async function addKeys({ host, sharing, inTurn }: Ring, batch: readonly Addition[]): Promise<void> {
  const { stateFolder } = host;
  const saved: Addition[] = [];
  const save = async (addition: Addition): Promise<void> => {
    for (const pair of addition.keys) await placeKey(stateFolder, addition.apex, pair);
    if (addition.keys.length > 0) saved.push(addition);
    else addition.resolve();
  };

  try {
    // Check the secret first. A server with the wrong one must not pile up key files that no key
    // state will name.
    await sharing?.check();
    await inTurn(async () => {
      for (const addition of batch) await save(addition).catch(addition.reject);
      if (saved.length === 0) return;
      await syncKeysFolder(stateFolder).catch((error) => {
        for (const { apex, reject } of saved.splice(0)) {
          reject(createUnsavedKeyError(apex, zoneFolder(stateFolder, apex), error));
        }
      });
    });

    const pairs = saved.flatMap(({ apex, keys }) => keys.map((pair) => ({ apex, ...pair })));
    if (pairs.length > 0) await sharing?.share(pairs);
    for (const { resolve } of saved) resolve();
  } catch (error) {
    // The cluster has failed. Additions that are settled already ignore this.
    for (const { apex, reject } of batch) {
      const detail = `a key of ${apex} cannot be stored in the cluster: ${reasonOf(error)}`;
      reject(new KeyError(keyFault("DNSSEC_KEY_UNSAVED", zoneFolder(stateFolder, apex), detail)));
    }
  }
}

async function retireKeys(ring: Ring, apex: string, ids: readonly string[]): Promise<void> {
  const { host, sharing, inTurn } = ring;
  // Keep the keys that the zone's state names, because another signer may have adopted them. If the
  // state is a fault, keep all.
  const state = readKeyRow(host.store.reader, apex)?.state ?? { keys: [] };
  if (!("keys" in state)) return;

  const unused = ids.filter((id) => !state.keys.some((key) => key.id === id));
  await inTurn(async () => {
    for (const id of unused) await retireKey(host.stateFolder, apex, id);
  });
  await sharing?.remove(unused.map((id) => ({ apex, key: { id } })));
}

/**
 * Has the keeper check all zones after the start, and again when the cluster may lack keys. After a
 * complete pass, copies sealed with an earlier secret are dropped.
 */
function createPoller(ring: Ring) {
  const { host, sharing, keeper } = ring;
  let wasSigner = isSigner(host);
  // "due": a pass over all zones must begin. "visiting": the keeper is at it, or retries its
  // failures. "done": all zones have passed.
  let phase: "due" | "visiting" | "done" = "due";
  let isPolling = false;

  const listZonesWithRows = (): string[] =>
    host.store.reader.scopes(KEY_SCOPES).map((scope) => scope.slice(KEY_SCOPES.length));

  const poll = async (): Promise<void> => {
    // The server has become a signer, or ceased to be one. That concerns every zone with keys or
    // with `dnssec`.
    if (isSigner(host) !== wasSigner) {
      const zones = [...host.loop.core.zones.values()].filter(({ zone }) => zone.dnssec);
      const apexes = [...new Set([...listZonesWithRows(), ...zones.map(({ zone }) => zone.apex)])];
      [wasSigner, phase] = [!wasSigner, "due"];
      for (const listener of ring.listeners) listener(apexes);
    }

    // `wasSigner` is up to date here.
    if (!wasSigner) return;
    keeper.retry();
    if ((await sharing?.refresh()) === true) phase = "due";

    if (phase === "due") {
      keeper.visit(listZonesWithRows());
      phase = "visiting";
    } else if (phase === "visiting" && keeper.isIdle() && keeper.failures.size === 0) {
      await sharing?.dropEarlier();
      phase = "done";
    }
  };

  return {
    beginAgain() {
      phase = "due";
    },
    poll(): void {
      if (isPolling) return;
      isPolling = true;
      // Errors are ignored here, because the store, the cluster and the secret each report their
      // own.
      void poll()
        .catch(() => {})
        .finally(() => {
          isPolling = false;
        });
    },
  };
}

/**
 * Returns the trouble with the secret, and the first failure of the keeper that is not reported
 * elsewhere.
 */
function listWarnings({ host, sharing, keeper, faulted }: Ring): string[] {
  if (!isSigner(host)) return hasHadSigner(host) ? [] : [NO_SIGNER];

  const trouble = sharing?.trouble() ?? "";
  const warnings = trouble === "" ? [] : [trouble];
  for (const [apex, reason] of keeper.failures) {
    // Faults are reported with their zones.
    if (faulted.has(apex) || reason === trouble) continue;
    return [...warnings, `the key files of ${apex} could not be updated or shared: ${reason}`];
  }
  return warnings;
}

const NO_SIGNER =
  "no server of the cluster has node.signing.secretFile yet, so zones with `dnssec` are not signed";

function hasHadSigner({ store }: Host): boolean {
  try {
    return readClusterFingerprint(store) !== "";
  } catch {
    // The store reports that it cannot be read.
    return true;
  }
}
