// SPDX-License-Identifier: Apache-2.0
/**
 * Resolves the host names of other name servers to addresses. It caches the results, because
 * thousands of zones mostly share a few names.
 *
 * It uses c-ares and not getaddrinfo, whose few threads also write the files of this process.
 */

import type { Resolver } from "node:dns/promises";
import { createCache } from "../../base/common/cache.ts";
import { parseServer, type ServerAddress } from "../../steering/resource/server-address.ts";

export interface AddressLookup {
  /**
   * Returns IPv4 and IPv6 addresses, or none if the lookup fails. With empty `resolvers` it uses
   * those of the system.
   */
  addressesOf(name: string, resolvers: readonly string[]): Promise<readonly string[]>;
  /** Cancels running lookups. Their promises never settle. */
  close(): void;
}

/**
 * Bounds for the time that a result is cached, whatever its TTL. Failures are cached for the
 * minimum.
 */
const CACHE_SECS = { min: 5, max: 3600 } as const;
const CACHE_ENTRIES_MAX = 10_000;
/** More lookups wait for their turn, so that a start with many zones does not flood the resolver. */
const RUNNING_MAX = 64;
/**
 * The next resolver is asked after `timeout` milliseconds, as in upstream.ts. That time doubles with
 * each round, so a single slow resolver has 12 seconds.
 */
const RESOLVER_OPTIONS = { timeout: 400, tries: 5 } as const;

interface Entry {
  readonly hosts: Promise<readonly string[]>;
  /** When the entry expires, on the clock `now`; infinite while the lookup runs. */
  until: number;
}

export function createAddressLookup(now = () => performance.now()): AddressLookup {
  const cache = createCache<Entry>(CACHE_ENTRIES_MAX);
  const running = new Set<Resolver>();
  const waiting = new Set<() => void>();
  let freeSlots = RUNNING_MAX;
  let isClosed = false;

  const resolve = async (name: string, resolvers: readonly string[]) => {
    if (freeSlots > 0) freeSlots -= 1;
    else await new Promise<void>((begin) => waiting.add(begin));

    const resolver = createStubResolver(resolvers);
    running.add(resolver);
    const results = await Promise.allSettled([
      resolver.resolve4(name, { ttl: true }),
      resolver.resolve6(name, { ttl: true }),
    ]);
    running.delete(resolver);
    if (isClosed) return new Promise<never>(() => {});

    const [next] = waiting;
    if (next === undefined) freeSlots += 1;
    else if (waiting.delete(next)) next();

    return results.flatMap((result) => (result.status === "fulfilled" ? result.value : []));
  };

  return {
    addressesOf(name, resolvers) {
      const key = `${name} ${resolvers}`;
      const cached = cache.get(key);
      if (cached !== undefined && cached.until > now()) return cached.hosts;

      const hosts = resolve(name, resolvers).then((records) => {
        const ttl = records.length === 0 ? 0 : Math.min(...records.map((record) => record.ttl));
        entry.until = now() + 1000 * Math.min(Math.max(ttl, CACHE_SECS.min), CACHE_SECS.max);
        return records.map(({ address }) => address);
      });
      const entry: Entry = { hosts, until: Number.POSITIVE_INFINITY };
      cache.set(key, entry);
      return hosts;
    },
    close() {
      isClosed = true;
      for (const resolver of running) resolver.cancel();
    },
  };
}

/** With empty `resolvers` it uses those that resolv.conf has now. */
export function createStubResolver(resolvers: readonly string[]): Resolver {
  const resolver = new (process.getBuiltinModule("node:dns").promises.Resolver)(RESOLVER_OPTIONS);
  if (resolvers.length > 0) resolver.setServers(resolvers.map(formatResolverAddress));
  return resolver;
}

function formatResolverAddress(text: string): string {
  const { host, port } = parseServer(text, 53) as ServerAddress;
  return `${host.includes(":") ? `[${host}]` : host}:${port}`;
}
