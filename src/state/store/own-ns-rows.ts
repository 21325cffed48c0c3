// SPDX-License-Identifier: Apache-2.0
/**
 * Records the delegations that Azimuth has added to signed zones, since the NS records themselves
 * do not show it. A row has the digest of the RRset (`baseOf`), so one that the operator has changed
 * no longer matches.
 */
import type { StoreReader } from "./reader.ts";
import { putText, type Write } from "./transaction.ts";

export const OWN_NS_SCOPE = "own-ns";

/** Returns the digests by the apex of the child. */
export function readOwnDelegations(reader: StoreReader, parent: string): Map<string, string> {
  const prefix = `${parent} `;
  const rows = reader.list(OWN_NS_SCOPE, prefix);
  return new Map(
    rows.map(({ key, value }) => [key.slice(prefix.length), new TextDecoder().decode(value)]),
  );
}

/** A null digest deletes the row. */
export function putOwnDelegation(parent: string, child: string, digest: string | null): Write {
  return putText(OWN_NS_SCOPE, `${parent} ${child}`, digest);
}
