// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps the private key files of a signer consistent with the key states in the store, in the
 * background. A zone's key state is called its row here. For each zone it fetches missing keys from
 * the cluster, shares those that the cluster lacks, retires those that have left the row, and saves
 * a copy of the row beside the keys. Retiring moves a key file to the folder of retired keys.
 *
 * Invariant
 *   K1  A key is retired only if the saved copy names it and the row does not. So a missing or
 *       damaged row changes nothing, and a key whose row has not arrived yet stays.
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
  /** Queues these zones for a check. */
  visit(apexes: Iterable<string>): void;
  /** Queues one batch of the failed zones again. */
  retry(): void;
  readonly failures: ReadonlyMap<string, string>;
  isIdle(): boolean;
  close(): void;
}

export interface KeyKeeperOptions {
  readonly stateFolder: string;
  readonly reader: Pick<StoreReader, "get">;
  /** Null on a single server. */
  readonly sharing: KeySharing | null;
  /** Runs writes to the key folder one at a time. */
  readonly inTurn: (work: () => Promise<void>) => Promise<void>;
  /** Called after each batch, also with the zones that have failed. */
  readonly onVisited: (apexes: readonly string[]) => void;
}

/**
 * Zones are checked in batches with pauses. One zone takes 0.2 ms, and probes and plans need this
 * thread too.
 */
const ZONES_AT_ONCE = 32;
const PAUSE_MS = 5;

export function createKeyKeeper(options: KeyKeeperOptions): KeyKeeper {
  const waiting = new Set<string>();
  const failures = new Map<string, string>();
  let isRunning = false;
  let isClosed = false;

  const retry = (): void => {
    if (!isRunning) visit(takeBatch(failures.keys()));
  };

  const drainQueue = async (): Promise<void> => {
    for (await pause(0); waiting.size > 0 && !isClosed; await pause(PAUSE_MS)) {
      const apexes = takeBatch(waiting);
      for (const apex of apexes) waiting.delete(apex);
      const failed = await syncZoneKeys(options, apexes);

      // Remove the whole batch from `failures`, and note the zones that have recovered. A zone that
      // fails again is added below, at the end, so that all get their turn.
      const repaired = apexes.filter((apex) => failures.delete(apex) && !failed.has(apex));
      // If some zones have recovered, the other failed ones may succeed too.
      if (repaired.length > 0) for (const apex of takeBatch(failures.keys())) waiting.add(apex);
      for (const [apex, reason] of failed) failures.set(apex, reason);
      if (!isClosed) options.onVisited(apexes);
    }
  };

  const visit = (apexes: Iterable<string>): void => {
    for (const apex of apexes) waiting.add(apex);
    if (isRunning || waiting.size === 0) return;
    isRunning = true;
    void drainQueue().finally(() => {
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

function takeBatch(apexes: Iterable<string>): string[] {
  return Iterator.from(apexes).take(ZONES_AT_ONCE).toArray();
}

/**
 * Brings the key files of these zones up to date. Returns the reason for each zone that has failed.
 * Never rejects.
 */
async function syncZoneKeys(
  options: KeyKeeperOptions,
  apexes: readonly string[],
): Promise<Map<string, string>> {
  const { stateFolder, sharing, inTurn } = options;
  const failed = new Map<string, string>();
  const attempt = (zones: readonly { readonly apex: string }[], work: () => Promise<unknown>) =>
    work().catch((error) => {
      for (const { apex } of zones) if (!failed.has(apex)) failed.set(apex, reasonOf(error));
    });

  const survey: KeySurvey = { rows: [], missing: [], unshared: [], failed };
  for (const apex of apexes)
    await attempt([{ apex }], async () => surveyZoneKeys(options, apex, survey));
  const { rows, missing, unshared } = survey;

  // Keys are listed as missing or unshared only in a cluster, so `sharing` is not null then.
  if (missing.length > 0) {
    await attempt(missing, async () => {
      const pairs = await sharing!.fetch(missing);
      for (const wanted of missing) {
        const pair = pairs.find(({ key }) => key === wanted.key);
        if (pair === undefined) failed.set(wanted.apex, NO_COPY);
        else await attempt([wanted], () => inTurn(() => writeKey(stateFolder, wanted.apex, pair)));
      }
    });
  }

  for (const row of rows) await attempt([row], () => updateStateCopy(options, row));
  if (unshared.length > 0) await attempt(unshared, () => sharing!.share(unshared));
  return failed;
}

interface KeySurvey {
  readonly rows: Row[];
  /** The keys to fetch from the cluster. */
  readonly missing: ZoneKey[];
  /** The keys that the cluster lacks. */
  readonly unshared: ZoneKeyPair[];
  /** The reason of each failure, by apex. */
  readonly failed: Map<string, string>;
}

function surveyZoneKeys(
  { stateFolder, reader, sharing }: KeyKeeperOptions,
  apex: string,
  survey: KeySurvey,
): void {
  const row = decodeRow(apex, readKeyOctets(reader, apex));
  if (row === null) return;
  survey.rows.push(row);

  for (const key of row.keys) {
    const pkcs8OrFault = readKey(stateFolder, apex, key.id);
    // Only a fault has the field `key`, which is its kind. A readable key may need sharing, a
    // missing one can be fetched in a cluster, and any other fault is a failure.
    if (!("key" in pkcs8OrFault)) {
      if (sharing?.isShared({ apex, key }) === false)
        survey.unshared.push({ apex, key, pkcs8: pkcs8OrFault });
    } else if (pkcs8OrFault.key === "DNSSEC_KEY_MISSING" && sharing) {
      survey.missing.push({ apex, key });
    } else {
      survey.failed.set(apex, pkcs8OrFault.detail);
    }
  }
}

const NO_COPY =
  "the cluster has no copy of a key: start the server that has the key file, with node.signing.secretFile set";

/**
 * A zone's key state. `octets` is its encoded form, and `keys` are those that have a private part.
 */
interface Row {
  readonly apex: string;
  readonly octets: Uint8Array;
  readonly keys: readonly PublicKey[];
}

/** Null if there is no row, or if it is damaged. */
function decodeRow(apex: string, octets: Uint8Array | null): Row | null {
  const state = octets && decodeKeyState(apex, octets);
  if (state === null || !("keys" in state)) return null;
  return { apex, octets: octets!, keys: state.keys.filter((key) => !key.isPublicOnly) };
}

/**
 * Retires the keys that have left the row (K1), and saves the new copy. The copy is written last,
 * so that the work is repeated after a crash.
 */
async function updateStateCopy(
  { stateFolder, sharing, inTurn }: KeyKeeperOptions,
  { apex, octets, keys }: Row,
): Promise<void> {
  const copy = readStateCopy(stateFolder, apex);
  if (copy !== null && sameOctets(copy, octets)) return;

  const earlier = decodeRow(apex, copy)?.keys ?? [];
  const gone = earlier.filter(({ id }) => !keys.some((key) => key.id === id));
  await inTurn(async () => {
    for (const { id } of gone) await retireKey(stateFolder, apex, id);
    await writeStateCopy(stateFolder, apex, octets);
  });
  // A failure is ignored, because a key that remains in the cluster's vault does no harm.
  if (gone.length > 0) await sharing?.remove(gone.map((key) => ({ apex, key }))).catch(() => {});
}
