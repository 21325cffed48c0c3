// SPDX-License-Identifier: Apache-2.0
/**
 * A port for followers alone: of relays, and of servers whose cluster is kept by an etcd. Other
 * servers take them on the port of the cluster (peers.ts).
 */
import type { SecureContext } from "node:tls";
import { createAuthorities } from "../../runtime/net/authorities.ts";
import type { ListenAddress } from "../../state/config/listen.ts";
import type { WithRoster } from "../identity/roster.ts";
import { listen } from "../raft/peers.ts";
import type { FollowerBoard } from "./followers.ts";

export interface ServerFiles {
  readonly certificate: string;
  readonly key: string;
  readonly ca: string;
}

/** Those of the same etcd, which ask for signed zones and databases. */
export interface OtherServers {
  has(name: string): boolean;
  answer(question: unknown): Promise<unknown>;
}

/** Gives the context for a connection, or throws what is wrong with the files. */
export function createIdentity({ ca, certificate, key }: ServerFiles): () => SecureContext {
  const authorities = createAuthorities();
  return () => {
    const found = authorities(ca, certificate, key);
    if (typeof found === "string") throw new Error(found);
    return found;
  };
}

/** Gives what closes it; `listen` null: there is none. */
export async function listenToFollowers(
  name: string,
  { listen: address, roster }: WithRoster<{ readonly listen: ListenAddress | null }>,
  context: () => SecureContext,
  onFollower: FollowerBoard["add"],
  servers?: OtherServers,
): Promise<() => Promise<void>> {
  if (address === null) return async () => {};
  // From here on the last good certificate is used if there is no other.
  context();
  const options = {
    name,
    cluster: { listen: address, roster },
    onFollower,
    onMessage: () => {},
    onLeft: () => {},
    onQuestion: (_: string, question: unknown) => servers!.answer(question),
  };
  return (await listen(context, options, (caller) => servers?.has(caller) ?? false)).close;
}
