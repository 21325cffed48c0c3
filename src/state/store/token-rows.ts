// SPDX-License-Identifier: Apache-2.0
/**
 * Stores the tokens of the API, as JSON under the SHA-256 of each token. The token itself is kept
 * nowhere.
 *
 * A revoked token keeps its row. The store forgets deleted rows after a while, and a server that
 * joins with an old copy would then add the token again.
 */

import type { Rights } from "../../steering/resource/types.ts";
import { type Role, roles } from "../documents/roles.ts";
import type { StoreReader } from "./reader.ts";
import type { Put, Transaction } from "./transaction.ts";

export const TOKEN_SCOPE = "api-tokens";

/** Times are ISO 8601. */
export interface TokenRow {
  readonly name: string;
  readonly role: Role;
  readonly rights?: Rights | undefined;
  readonly createdAt: string;
  readonly expiresAt?: string | undefined;
  readonly revokedAt?: string;
}

/** By the hash in hexadecimal. */
export type TokenRows = ReadonlyMap<string, TokenRow>;

/** Leaves out rows that this version cannot read, so their tokens are refused. */
export function readTokens(reader: StoreReader): TokenRows {
  const rows = new Map<string, TokenRow>();
  for (const { key, value } of reader.list(TOKEN_SCOPE)) {
    const row = parseRow(value);
    if (row !== null) rows.set(key, row);
  }
  return rows;
}

function parseRow(value: Uint8Array): TokenRow | null {
  try {
    const row = JSON.parse(new TextDecoder().decode(value)) as TokenRow;
    return typeof row.name === "string" && roles.includes(row.role) ? row : null;
  } catch {
    return null;
  }
}

export const isRevoked = ({ revokedAt }: TokenRow): boolean => revokedAt !== undefined;

export const isExpired = ({ expiresAt }: TokenRow): boolean =>
  expiresAt !== undefined && Date.parse(expiresAt) <= Date.now();

export const hasName = (rows: TokenRows, name: string): boolean =>
  rows.values().some((row) => row.name === name && !isRevoked(row));

export const withRevocation = (row: TokenRow): TokenRow => ({
  revokedAt: new Date().toISOString(),
  ...row,
});

/**
 * Returns a transaction that writes these tokens. It counts as reading all tokens, so two servers
 * cannot give one name to two tokens.
 */
export function createTokenTransaction(
  rows: Iterable<readonly [hash: string, row: TokenRow]>,
): Pick<Transaction, "reads" | "writes"> {
  const writes = Array.from(rows, ([key, row]): Put => {
    const value = new TextEncoder().encode(JSON.stringify(row));
    return { kind: "put", scope: TOKEN_SCOPE, key, value };
  });
  return { reads: [{ scope: TOKEN_SCOPE, prefix: "" }], writes };
}

/**
 * Returns the tokens of a joining server that its cluster lacks. A token whose name is taken in the
 * cluster is revoked.
 */
export function listJoiningTokens(cluster: TokenRows, own: TokenRows): TokenRows {
  const missing = [...own].filter(([hash]) => !cluster.has(hash));
  return new Map(
    missing.map(([hash, row]) => [hash, hasName(cluster, row.name) ? withRevocation(row) : row]),
  );
}
