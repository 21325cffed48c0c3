// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps the key files of a signer in line with the rows of the store, in the background. It fetches
 * the keys that a row names, shares those that the cluster lacks, retires those that have left the row,
 * and saves a copy of the row.
 *
 * Invariant
 *   K1  A key is retired only if the copy names it and the row does not. So a row that is missing or
 *       damaged changes nothing, and a key whose row is on its way stays.
 */
import { setTimeout as pause } from "node:timers/promises";
import { sameOctets } from "../../base/common/octets.ts";
import { reasonOf } from "../../base/common/reason.ts";
import {
  readKey,
  readStateCopy,
  retireKey,
  writeKey,
  writeStateCopy,
} from "../../runtime/keys/key-folder.ts";
import type { PublicKey } from "../../serving/sign/types.ts";
import { decodeKeyState, readKeyOctets } from "../../state/store/key-rows.ts";
import type { StoreReader } from "../../state/store/reader.ts";
import type { KeySharing, ZoneKey, ZoneKeyPair } from "./key-sharing.ts";

export interface KeyKeeper {
  /** These zones get a look soon. */
  visit(apexes: Iterable<string>): void;
  /** Some of those that have failed get another one. */
  retry(): void;
  /** The zones whose last look has failed, with the reasons. */
  readonly failures: ReadonlyMap<string, string>;
  isIdle(): boolean;
  close(): void;
}

export interface KeyKeeperOptions {
  readonly stateFolder: string;
  readonly reader: Pick<StoreReader, "get">;
  /** Null on a single server. */
  readonly sharing: KeySharing | null;
  /** For all writes to the folder of the keys. */
  readonly inTurn: (work: () => Promise<void>) => Promise<void>;
  readonly onVisited: (apexes: readonly string[]) => void;
}

/** A zone takes a fifth of a millisecond, and probes and plans need this thread too. */
const ZONES_AT_ONCE = 32;
const PAUSE_MS = 5;

export function createKeyKeeper(options: KeyKeeperOptions): KeyKeeper {
  const waiting = new Set<string>();
  const failures = new Map<string, string>();
  let isRunning = false;
  let isClosed = false;
  const retry = (): void => {
    if (!isRunning) visit(firstOf(failures.keys()));
  };
  const run = async (): Promise<void> => {
    for (await pause(0); waiting.size > 0 && !isClosed; await pause(PAUSE_MS)) {
      const apexes = firstOf(waiting);
      for (const apex of apexes) waiting.delete(apex);
      const failed = await keepZones(options, apexes);
      // Each one that fails again goes to the end, so all get their turn.
      const repaired = apexes.filter((apex) => failures.delete(apex) && !failed.has(apex));
      // What has helped these may help the others.
      if (repaired.length > 0) for (const apex of firstOf(failures.keys())) waiting.add(apex);
      for (const [apex, reason] of failed) failures.set(apex, reason);
      if (!isClosed) options.onVisited(apexes);
    }
  };
  const visit = (apexes: Iterable<string>): void => {
    for (const apex of apexes) waiting.add(apex);
    if (isRunning || waiting.size === 0) return;
    isRunning = true;
    void run().finally(() => {
      isRunning = false;
    });
  };
  return {
    visit,
    retry,
    failures,
    isIdle: () => !isRunning,
    close() {
      isClosed = true;
    },
  };
}

function firstOf(apexes: Iterable<string>): string[] {
  return Iterator.from(apexes).take(ZONES_AT_ONCE).toArray();
}

/** Gives the reason for each zone that is not in line yet. Never rejects. */
async function keepZones(
  options: KeyKeeperOptions,
  apexes: readonly string[],
): Promise<Map<string, string>> {
  const { stateFolder, reader, sharing, inTurn } = options;
  const failed = new Map<string, string>();
  const attempt = (zones: readonly { readonly apex: string }[], work: () => Promise<unknown>) =>
    work().catch((error) => {
      for (const { apex } of zones) if (!failed.has(apex)) failed.set(apex, reasonOf(error));
    });
  const missing: ZoneKey[] = [];
  const unshared: ZoneKeyPair[] = [];
  const rows: Row[] = [];
  for (const apex of apexes) {
    await attempt([{ apex }], async () => {
      const row = rowOf(apex, readKeyOctets(reader, apex));
      if (row !== null) rows.push(row);
      for (const key of row?.keys ?? []) {
        const found = readKey(stateFolder, apex, key.id);
        if (!("key" in found)) {
          if (sharing?.isShared({ apex, key }) === false)
            unshared.push({ apex, key, pkcs8: found });
        } else if (found.key === "DNSSEC_KEY_MISSING" && sharing) missing.push({ apex, key });
        else failed.set(apex, found.detail);
      }
    });
  }
  if (missing.length > 0) {
    await attempt(missing, async () => {
      const pairs = await sharing!.fetch(missing);
      for (const one of missing) {
        const pair = pairs.find(({ key }) => key === one.key);
        if (pair === undefined) failed.set(one.apex, NO_COPY);
        else await attempt([one], () => inTurn(() => writeKey(stateFolder, one.apex, pair)));
      }
    });
  }
  for (const row of rows) await attempt([row], () => keepCopy(options, row));
  if (unshared.length > 0) await attempt(unshared, () => sharing!.share(unshared));
  return failed;
}

const NO_COPY =
  "the cluster has no copy of a key: start the server that has the key file, with node.signing.secretFile set";

interface Row {
  readonly apex: string;
  readonly octets: Uint8Array;
  readonly keys: readonly PublicKey[];
}

function rowOf(apex: string, octets: Uint8Array | null): Row | null {
  const state = octets && decodeKeyState(apex, octets);
  if (state === null || !("keys" in state)) return null;
  return { apex, octets: octets!, keys: state.keys.filter((key) => !key.isPublicOnly) };
}

/** K1. The copy is written last, so that a crash repeats the rest. */
async function keepCopy(
  { stateFolder, sharing, inTurn }: KeyKeeperOptions,
  { apex, octets, keys }: Row,
): Promise<void> {
  const copy = readStateCopy(stateFolder, apex);
  if (copy !== null && sameOctets(copy, octets)) return;
  const earlier = rowOf(apex, copy)?.keys ?? [];
  const gone = earlier.filter(({ id }) => !keys.some((key) => key.id === id));
  await inTurn(async () => {
    for (const { id } of gone) await retireKey(stateFolder, apex, id);
    await writeStateCopy(stateFolder, apex, octets);
  });
  // A copy that stays does no harm.
  if (gone.length > 0) await sharing?.remove(gone.map((key) => ({ apex, key }))).catch(() => {});
}
