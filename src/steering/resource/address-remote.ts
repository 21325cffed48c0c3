// SPDX-License-Identifier: Apache-2.0
/**
 * A zone that is created through the API may give a remote (another name server) by address instead
 * of by id. The id of such a remote encodes its address and key. So it needs no row in `remotes`,
 * and that list does not change when a zone is created.
 */
import { parseServer, printServer } from "./server-address.ts";
import type { Remote } from "./types.ts";

/** An export of the configuration gives such a remote a row, whose id has this prefix. */
export const EXPORTED_REMOTES = "at-";

/**
 * Returns `192.0.2.1:53` or `192.0.2.1:53 key`; null if `text` is not an address. No id of a row
 * has a colon.
 */
export function addressToRemoteId(text: string, key: string | undefined): string | null {
  const server = parseServer(text, 53);
  if (typeof server === "string") return null;
  return key === undefined ? printServer(server) : `${printServer(server)} ${key}`;
}

/** Builds the remote that such an id encodes. Undefined for any other id. */
export function remoteFromAddressId(id: string): Remote | undefined {
  const [address = "", key = null] = id.split(" ");
  const server = address.includes(":") ? parseServer(address, 53) : "";
  if (typeof server === "string") return undefined;
  return { id, addresses: [server], key, source: null, tls: null };
}
