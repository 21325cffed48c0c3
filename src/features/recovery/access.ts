// SPDX-License-Identifier: Apache-2.0
/**
 * Lists the tokens that are valid according to a restored or recovered store, so that the operator
 * can check them. Such a store lacks later revocations, so a revoked token may be valid again.
 */

import { revokedFile } from "../../state/files/revoked-tokens.ts";
import {
  decodeRow,
  INVITATIONS_SCOPE,
  type Invitation,
  isUsable,
} from "../../state/store/member-rows.ts";
import { openStoreReader } from "../../state/store/reader.ts";
import { isExpired, isRevoked, readTokens, type TokenRow } from "../../state/store/token-rows.ts";

export interface Access {
  readonly tokens: readonly Pick<TokenRow, "name" | "role">[];
  readonly joinTokens: number;
}

export const NO_TOKENS: Access = { tokens: [], joinTokens: 0 };

export function readValidTokens(stateFolder: string): Access {
  const revokedHere = new Set(revokedFile.peek(stateFolder));
  const reader = openStoreReader(stateFolder);
  try {
    const tokens = [...readTokens(reader)]
      .filter(([hash, row]) => !isRevoked(row) && !isExpired(row) && !revokedHere.has(hash))
      .map(([, { name, role }]) => ({ name, role }))
      .sort((a, b) => a.name.localeCompare(b.name));
    const invitations = reader
      .list(INVITATIONS_SCOPE)
      .filter(({ value }) => isUsable(decodeRow<Invitation>(value), Date.now()));
    return { tokens, joinTokens: invitations.length };
  } finally {
    reader.close();
  }
}
