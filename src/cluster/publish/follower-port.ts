// SPDX-License-Identifier: Apache-2.0
/**
 * Opens the TLS port that followers connect to, on a relay or on a server whose cluster uses etcd.
 * A Raft server accepts followers on its cluster port instead (../raft/listener.ts).
 */
import type { SecureContext } from "node:tls";
import { createTlsContextCache } from "../../runtime/net/authorities.ts";
import type { ListenAddress } from "../../state/config/listen.ts";
import type { WithRoster } from "../identity/roster.ts";
import type { OtherVersions } from "../protocol.ts";
import { listenToPeers } from "../raft/listener.ts";
import type { FollowerBoard } from "./followers.ts";

export interface ServerFiles {
  readonly certificate: string;
  readonly key: string;
  readonly ca: string;
}

/** The other servers of the same etcd. They use this port to request signed zones and databases. */
export interface OtherServers {
  has(name: string): boolean;
  answer(question: unknown): Promise<unknown>;
}

/**
 * Returns a function that provides the TLS context for a connection, and throws if the files are
 * unusable.
 */
export function createIdentity({ ca, certificate, key }: ServerFiles): () => SecureContext {
  const authorities = createTlsContextCache();
  return () => {
    const context = authorities(ca, certificate, key);
    if (typeof context === "string") throw new Error(context);
    return context;
  };
}

/**
 * Starts listening, and returns a function that closes the port. If `listen` is null, no port is
 * opened.
 */
export async function listenToFollowers(
  name: string,
  { listen: address, roster }: WithRoster<{ readonly listen: ListenAddress | null }>,
  context: () => SecureContext,
  onFollower: FollowerBoard["add"],
  otherVersions: OtherVersions,
  servers?: OtherServers,
): Promise<() => Promise<void>> {
  if (address === null) return async () => {};

  // Fail now if the certificate is unusable. Later, the last good one is used instead.
  context();

  const options = {
    name,
    cluster: { listen: address, roster },
    onFollower,
    otherVersions,
    onMessage: () => {},
    onLeft: () => {},
    onQuestion: (_: string, question: unknown) => servers!.answer(question),
  };
  return (await listenToPeers(context, options, (caller) => servers?.has(caller) ?? false)).close;
}
