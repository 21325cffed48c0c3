// SPDX-License-Identifier: Apache-2.0
/**
 * The stored tokens that are in force on this server.
 *
 * Invariant
 *   revoked-for-good  A token that this server has once seen revoked is refused, whatever the store
 *       says later. If the store has it as valid, as after a restore, it is revoked there again.
 */
import { reasonOf } from "../../base/common/reason.ts";
import { defineService, type Host, type Service } from "../../reconciler/service-host/service.ts";
import { REVOKED_FILE_NAME, revokedFile, writeRevoked } from "../../state/files/revoked-tokens.ts";
import { logProblem } from "../../state/files/state-file.ts";
import { scheduleWrites } from "../../state/files/write-schedule.ts";
import type { Lag } from "../../state/store/progress.ts";
import {
  isExpired,
  isRevoked,
  readTokens,
  revoked,
  TOKEN_SCOPE,
  type TokenRow,
  type TokenRows,
  tokenChange,
} from "../../state/store/token-rows.ts";

export interface StoredTokens {
  /** Null if there is none with this SHA-256, or if it is revoked or expired. */
  valid(hash: string): TokenRow | null;
  /** Revoked and expired ones too. */
  rows(): TokenRows;
}

export interface TokenService extends Service, StoredTokens {
  readonly host: Host;
}

/** After a failure to read or to write. Milliseconds. */
const RETRY_MS = 2000;

export const service = defineService("tokens", (host): TokenService => {
  const { store, now } = host;
  const revocations = keepRevocations(host);
  const isFollower = "follow" in (host.data.node.cluster ?? {});
  let rows: TokenRows = new Map();
  let lags: readonly Lag[] = [];
  let hasReturned = false;
  let retryAt = 0;
  const returned = (all: TokenRows) =>
    [...all].filter(([hash, row]) => !isRevoked(row) && revocations.has(hash));
  const read = (): void => {
    try {
      const stored = readTokens(store.reader);
      revocations.add(stored);
      const again = returned(stored).map(([hash, row]) => [hash, revoked(row)] as const);
      [rows, lags, hasReturned] = [new Map([...stored, ...again]), [], again.length > 0];
    } catch (error) {
      const reason = `the stored tokens cannot be read: ${reasonOf(error)}`;
      lags = [{ scope: TOKEN_SCOPE, since: 1, reason, isOfDisk: true }];
    }
  };
  const revokeAgain = () =>
    store.commit(() => {
      const again = returned(readTokens(store.reader));
      if (again.length === 0) return { declined: null };
      return { transaction: tokenChange(again.map(([hash, row]) => [hash, revoked(row)])) };
    });
  read();
  return {
    host,
    rows: () => rows,
    valid(hash) {
      const row = rows.get(hash);
      return row === undefined || isRevoked(row) || isExpired(row) ? null : row;
    },
    onStore(changes) {
      if (changes === null || changes.some(({ scope }) => scope === TOKEN_SCOPE)) read();
    },
    storeLags: () => lags,
    tick() {
      revocations.tick();
      if (now() < retryAt) return;
      retryAt = now() + RETRY_MS;
      if (lags.length > 0) read();
      if (!hasReturned || isFollower) return;
      retryAt = Number.POSITIVE_INFINITY;
      void revokeAgain().then(() => (retryAt = now() + RETRY_MS));
    },
    close: revocations.close,
  };
});

function keepRevocations({ stateFolder, log, now }: Host) {
  const saved = revokedFile.read(stateFolder);
  logProblem(log, REVOKED_FILE_NAME, saved);
  const hashes = new Set(saved.value);
  let written = hashes.size;
  const writes = scheduleWrites({
    name: REVOKED_FILE_NAME,
    log,
    now,
    // Only a failure waits: a revocation is on disk before it is reported.
    intervalMs: () => (written === hashes.size ? 0 : RETRY_MS),
    isNeeded: () => written !== hashes.size,
    write() {
      writeRevoked(stateFolder, hashes);
      written = hashes.size;
    },
  });
  return {
    ...writes,
    has: (hash: string): boolean => hashes.has(hash),
    add(rows: TokenRows): void {
      for (const [hash, row] of rows) if (isRevoked(row)) hashes.add(hash);
      writes.tick();
    },
  };
}
