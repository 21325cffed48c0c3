// SPDX-License-Identifier: Apache-2.0
/** Decides who may query a zone. */
import type { AccessRule, ZoneTransfer } from "./types.ts";

export function isCatalog({ catalog, isProduced }: ZoneTransfer): boolean {
  return catalog !== null || isProduced === true;
}

/**
 * Returns undefined if everybody may. A catalog names all its members, so without a list of its own
 * it is open only to the clients that may transfer it.
 */
export function findQueryRules(transfer: ZoneTransfer): readonly AccessRule[] | undefined {
  return transfer.allowQuery ?? (isCatalog(transfer) ? transfer.allowTransfer : undefined);
}
