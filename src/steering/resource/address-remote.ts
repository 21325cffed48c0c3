// SPDX-License-Identifier: Apache-2.0
/**
 * Remotes that a zone of the API gives by their address. The id of such a remote describes all of it,
 * so it needs no row, and no list of remotes changes when a zone is made.
 */
import { parseServer, printServer } from "./server-address.ts";
import type { Remote } from "./types.ts";

/** An export gives such a remote a row, whose id begins with this. */
export const EXPORTED_REMOTES = "at-";

/** `192.0.2.1:53`, or `192.0.2.1:53 key`; null if `text` is no address. No id of a row has a colon. */
export function addressId(text: string, key: string | undefined): string | null {
  const server = parseServer(text, 53);
  if (typeof server === "string") return null;
  return key === undefined ? printServer(server) : `${printServer(server)} ${key}`;
}

/** The remote of such an id; undefined for any other id. */
export function remoteAt(id: string): Remote | undefined {
  const [address = "", key = null] = id.split(" ");
  const server = address.includes(":") ? parseServer(address, 53) : "";
  if (typeof server === "string") return undefined;
  return { id, addresses: [server], key, source: null, tls: null };
}
