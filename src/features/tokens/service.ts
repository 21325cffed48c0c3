// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps the API tokens of the store in memory, to authenticate requests. The hashes of revoked
 * tokens are also saved in a file of this server.
 *
 * Invariant
 *   revoked-for-good  A token that this server has once seen revoked is refused, whatever the store
 *       contains later. If the store has it as valid, as after a restore, it is revoked there again.
 */
import { reasonOf } from "../../base/common/reason.ts";
import { defineService, type Host, type Service } from "../../reconciler/service-host/service.ts";
import { REVOKED_FILE_NAME, revokedFile, writeRevoked } from "../../state/files/revoked-tokens.ts";
import { logReadProblem } from "../../state/files/state-file.ts";
import { scheduleWrites } from "../../state/files/write-schedule.ts";
import type { Lag } from "../../state/store/progress.ts";
import {
  createTokenTransaction,
  isExpired,
  isRevoked,
  readTokens,
  TOKEN_SCOPE,
  type TokenRow,
  type TokenRows,
  withRevocation,
} from "../../state/store/token-rows.ts";

export interface StoredTokens {
  /**
   * Returns the token with this SHA-256 hash; null if there is none, or if it is revoked or
   * expired.
   */
  valid(hash: string): TokenRow | null;
  /** Returns all tokens, including revoked and expired ones. */
  rows(): TokenRows;
}

export interface TokenService extends Service, StoredTokens {
  readonly host: Host;
}

/** Delay after a failure to read or to write. */
const RETRY_MS = 2000;

export const service = defineService("tokens", (host): TokenService => {
  const { store, now } = host;
  const revocations = openRevocationFile(host);
  const isFollower = "follow" in (host.data.node.cluster ?? {});
  let rows: TokenRows = new Map();
  // Not empty while the tokens cannot be read. The rows that were read last then stay in use.
  let lags: readonly Lag[] = [];
  let hasRevivedTokens = false;
  // When `tick` may next read or revoke again. It is infinite while a revocation is being
  // committed.
  let retryAt = 0;

  const listRevived = (storedRows: TokenRows) =>
    [...storedRows].filter(([hash, row]) => !isRevoked(row) && revocations.has(hash));

  const loadTokens = (): void => {
    try {
      const stored = readTokens(store.reader);
      revocations.add(stored);
      const revived = listRevived(stored).map(
        ([hash, row]) => [hash, withRevocation(row)] as const,
      );
      [rows, lags, hasRevivedTokens] = [new Map([...stored, ...revived]), [], revived.length > 0];
    } catch (error) {
      const reason = `the stored tokens cannot be read: ${reasonOf(error)}`;
      // `since` is the first version of the store that is not in force; 1 stands for all of them.
      lags = [{ scope: TOKEN_SCOPE, since: 1, reason, isOfDisk: true }];
    }
  };

  // Writes the revocation of the revived tokens to the store. `declined` means that nothing is left
  // to write.
  const revokeAgain = () =>
    store.commit(() => {
      const revived = listRevived(readTokens(store.reader));
      if (revived.length === 0) return { declined: null };
      return {
        transaction: createTokenTransaction(
          revived.map(([hash, row]) => [hash, withRevocation(row)]),
        ),
      };
    });

  loadTokens();
  return {
    host,
    rows: () => rows,
    valid(hash) {
      const row = rows.get(hash);
      return row === undefined || isRevoked(row) || isExpired(row) ? null : row;
    },
    onStore(changes) {
      // Null means that any row may have changed.
      if (changes === null || changes.some(({ scope }) => scope === TOKEN_SCOPE)) loadTokens();
    },
    storeLags: () => lags,
    tick() {
      revocations.tick();
      if (now() < retryAt) return;
      retryAt = now() + RETRY_MS;
      if (lags.length > 0) loadTokens();

      // A follower cannot write to the store. It refuses the revived tokens all the same.
      if (!hasRevivedTokens || isFollower) return;
      retryAt = Number.POSITIVE_INFINITY;
      void revokeAgain().then(() => (retryAt = now() + RETRY_MS));
    },
    close: revocations.close,
  };
});

function openRevocationFile({ stateFolder, log, now }: Host) {
  const saved = revokedFile.read(stateFolder);
  logReadProblem(log, REVOKED_FILE_NAME, saved);
  const hashes = new Set(saved.value);
  // Hashes are only added, so equal counts mean that the file is up to date.
  let writtenCount = hashes.size;
  const writes = scheduleWrites({
    name: REVOKED_FILE_NAME,
    log,
    now,
    // A revocation is written at once, so that it is on disk before it is reported. Only a failed
    // write waits.
    intervalMs: () => (writtenCount === hashes.size ? 0 : RETRY_MS),
    isNeeded: () => writtenCount !== hashes.size,
    write() {
      writeRevoked(stateFolder, hashes);
      writtenCount = hashes.size;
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
