// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the name servers of a zone's parent through a recursive resolver, so that they can be
 * queried for the DS. Results are cached, and zones with the same parent share a lookup.
 */

import type { Resolver } from "node:dns/promises";
import { createCache } from "../../../base/common/cache.ts";
import { withTimeout } from "../../../base/system/timeout.ts";
import { nameFromText, nameToText, parentName } from "../../../dns/protocol/names.ts";
import { createAddressLookup, createStubResolver } from "../../../runtime/net/address-lookup.ts";
import type { ServerAddress } from "../../../steering/resource/server-address.ts";

export interface NamedServer {
  readonly name: string;
  /** In the order in which they are tried. */
  readonly addresses: readonly ServerAddress[];
}

export interface UnknownServers {
  /** Why the servers are not known. */
  readonly trouble: string;
  /** There is no parent, and so no DS. */
  readonly lacksParent?: true;
}

export interface ParentServers {
  find(apex: string): Promise<readonly NamedServer[] | UnknownServers>;
  close(): void;
}

/** No parent on the Internet delegates these (RFC 6761, 6762, 8375, 9476). */
const RESERVED =
  /(?:^|\.)(?:test|example|invalid|localhost|local|internal|alt|home\.arpa|example\.(?:com|net|org))\.$/;
const NAME_RESERVED = "the name is reserved, so its parent is not looked up";

const SERVERS_MAX = 20;
const NAMES_KEPT_MAX = 10_000;
/** How long a result is cached. Milliseconds. */
const KEPT_MS = { found: 600_000, failed: 10_000 } as const;
const LOOKUP_MS = 3000;

/**
 * If `resolvers` returns none, those of the system are used. `port` is that of the servers that are
 * found.
 */
export function createParentServers(resolvers: () => readonly string[], port = 53): ParentServers {
  const addresses = createAddressLookup();
  const running = new Set<Resolver>();
  const cache = createCache<{ found: Promise<NamedServer[] | string | null>; until: number }>(
    NAMES_KEPT_MAX,
  );
  /** After a timeout of the resolver, lookups fail at once until this time. */
  let silentUntil = 0;

  /**
   * Returns the name servers of `zone`, null if that name is not a zone, or a string with the
   * reason for a failure.
   */
  const lookUp = async (
    zone: string,
    resolver: Resolver,
  ): Promise<NamedServer[] | string | null> => {
    try {
      const names = (await resolver.resolveNs(zone)).sort().slice(0, SERVERS_MAX);
      return names.length === 0 ? null : await Promise.all(names.map(resolveServer));
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      if (code === "ENODATA" || code === "ENOTFOUND") return null;
      // `lookUpCached` cancels the resolver when its time is over.
      if (code === "ECANCELLED") silentUntil = performance.now() + KEPT_MS.failed;
      return describeFailedLookup(zone);
    }
  };

  const resolveServer = async (name: string): Promise<NamedServer> => {
    const hosts = await addresses.addressesOf(name, resolvers());
    // One address of each family, since this machine may have only IPv4 or only IPv6.
    const firsts = [false, true].flatMap(
      (v6) => hosts.find((host) => host.includes(":") === v6) ?? [],
    );
    return { name, addresses: firsts.map((host) => ({ host, port })) };
  };

  // Like `lookUp`, with a time limit. A running lookup is cached too, so that callers share it.
  const lookUpCached = (zone: string): Promise<NamedServer[] | string | null> => {
    const cached = cache.get(zone);
    if (cached !== undefined && performance.now() < cached.until) return cached.found;
    if (performance.now() < silentUntil) return Promise.resolve(describeFailedLookup(zone));

    const resolver = createStubResolver(resolvers());
    running.add(resolver);
    const lookup = lookUp(zone, resolver).then((servers) => ({ servers }));
    const found = withTimeout(lookup, LOOKUP_MS, { ref: false }).then((inTime) => {
      const result = inTime === null ? describeFailedLookup(zone) : inTime.servers;
      running.delete(resolver);
      resolver.cancel();
      // Only servers that all have an address are kept for long. A failure, or a name that is no
      // zone, is tried again soon.
      const isComplete =
        typeof result !== "string" && result?.every((server) => server.addresses.length);
      entry.until = performance.now() + (isComplete ? KEPT_MS.found : KEPT_MS.failed);
      return result;
    });

    const entry = { found, until: Number.POSITIVE_INFINITY };
    cache.set(zone, entry);
    return found;
  };

  return {
    async find(apex) {
      if (RESERVED.test(apex)) return { trouble: NAME_RESERVED, lacksParent: true };

      // The parent is the closest ancestor that is a zone.
      for (
        let ancestor = parentName(nameFromText(apex)!);
        ancestor !== null;
        ancestor = parentName(ancestor)
      ) {
        const found = await lookUpCached(nameToText(ancestor));
        if (found !== null) return typeof found === "string" ? { trouble: found } : found;
      }
      return { trouble: "the zone has no parent", lacksParent: true };
    },
    close() {
      addresses.close();
      for (const resolver of running) resolver.cancel();
    },
  };
}

const describeFailedLookup = (zone: string): string =>
  `the resolver does not give the servers of ${zone}`;
